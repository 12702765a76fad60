package io.libraft;

import java.nio.charset.StandardCharsets;

/** Converts the keys and values of a store, which are bytes or UTF-8 text. */
final class Bytes {
    private static final int SHOWN_MAX = 64;

    private Bytes() {}

    /**
     * Refuses a text with an unpaired surrogate. {@code getBytes} would replace it, and so map
     * different keys to one.
     */
    static byte[] of(String text, String name) {
        LibraftException.required(text, name);
        for (int at = 0; at < text.length(); at++) {
            if (Character.isSurrogate(text.charAt(at))) {
                return new FlatReader(new FlatWriter(0).writeText(text, name).finish()).readBytes();
            }
        }
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static byte[] copy(byte[] bytes, String name) {
        return LibraftException.required(bytes, name).clone();
    }

    static String text(byte[] bytes) {
        return new String(bytes, StandardCharsets.UTF_8);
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
}
