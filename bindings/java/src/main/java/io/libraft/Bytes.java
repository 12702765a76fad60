package io.libraft;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** Makes, converts and prints arrays of bytes. */
final class Bytes {
    static final byte[] NONE = {};
    static final int LENGTH_MAX = Integer.MAX_VALUE - 8;
    private static final int SHOWN_MAX = 64;

    private Bytes() {}

    /**
     * Refuses a text with an unpaired surrogate. {@code getBytes} would replace it, and so map
     * different keys to one.
     */
    static byte[] of(String text, String name) {
        if (LibraftException.required(text, name).codePoints().anyMatch(Bytes::isSurrogate)) {
            throw LibraftException.rejected(
                    ErrorCode.INVALID_UTF8,
                    "`" + name + "` has half of a surrogate pair, which UTF-8 cannot express");
        }
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static byte[] copy(byte[] bytes, String name) {
        return LibraftException.required(bytes, name).clone();
    }

    /** A little-endian buffer. */
    static ByteBuffer allocate(long length) {
        if (length > LENGTH_MAX) {
            throw LibraftException.rejected(
                    ErrorCode.TOO_LARGE, length + " bytes are more than a Java array can hold");
        }
        return ByteBuffer.allocate((int) length).order(ByteOrder.LITTLE_ENDIAN);
    }

    /** The usual text of a record, with the contents of its arrays. */
    static String describe(Record record, Object... fields) {
        var components = record.getClass().getRecordComponents();
        List<String> parts = new ArrayList<>();
        for (int i = 0; i < fields.length; i++) {
            Object value = fields[i] instanceof byte[] bytes ? shown(bytes) : fields[i];
            parts.add(components[i].getName() + "=" + value);
        }
        return record.getClass().getSimpleName() + parts;
    }

    /** The start of a key or a value, for {@code toString}. */
    static String shown(byte[] bytes) {
        StringBuilder text = new StringBuilder("'");
        for (int at = 0; at < Math.min(bytes.length, SHOWN_MAX); at++) {
            int code = bytes[at] & 0xff;
            boolean isPlain = code >= ' ' && code <= '~' && code != '\\';
            text.append(isPlain ? Character.toString(code) : String.format("\\x%02x", code));
        }
        return text.append(bytes.length > SHOWN_MAX ? "...'" : "'").toString();
    }

    private static boolean isSurrogate(int codePoint) {
        return codePoint >= Character.MIN_SURROGATE && codePoint <= Character.MAX_SURROGATE;
    }
}
