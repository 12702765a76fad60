package io.libraft;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.Function;

/** Reads what the native half wrote: see {@code flat.rs}. */
final class FlatReader {
    private static final VarHandle INT =
            MethodHandles.byteArrayViewVarHandle(int[].class, ByteOrder.LITTLE_ENDIAN);
    private static final VarHandle LONG =
            MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.LITTLE_ENDIAN);
    private static final byte[] EMPTY = new byte[0];
    private static final int FAILED = 1;

    /** Little-endian. Its own position is not used. */
    private final ByteBuffer bytes;

    /** Holds the exceptions that callbacks threw, which are the causes of errors. May be null. */
    private final MachineBridge machine;

    private final int end;
    private int position;

    FlatReader(byte[] bytes) {
        this(bytes, null);
    }

    /** Reads a part of a little-endian buffer. */
    FlatReader(ByteBuffer bytes, int start, int end) {
        this(bytes, start, end, null);
    }

    private FlatReader(byte[] bytes, MachineBridge machine) {
        this(ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN), 0, bytes.length, machine);
    }

    private FlatReader(ByteBuffer bytes, int start, int end, MachineBridge machine) {
        this.bytes = bytes;
        this.end = end;
        this.machine = machine;
        position = start;
    }

    /**
     * Reads the answer of a native method. Returns null if it has no data, and throws its error.
     */
    static FlatReader answer(byte[] answer, MachineBridge machine) {
        if (answer == null) {
            return null;
        }
        FlatReader reader = new FlatReader(answer, machine);
        if (reader.readByte() == FAILED) {
            throw LibraftException.readOfCall(reader, machine);
        }
        return reader;
    }

    static FlatReader answer(byte[] answer) {
        return answer(answer, null);
    }

    static int intAt(byte[] bytes, int position) {
        return (int) INT.get(bytes, position);
    }

    static long longAt(byte[] bytes, int position) {
        return (long) LONG.get(bytes, position);
    }

    MachineBridge machine() {
        return machine;
    }

    boolean hasMore() {
        return position < end;
    }

    int position() {
        return position;
    }

    void advance(int count) {
        position += count;
    }

    int remaining() {
        return end - position;
    }

    byte readByte() {
        return bytes.get(position++);
    }

    boolean readBoolean() {
        return readByte() != 0;
    }

    int readInt() {
        int value = bytes.getInt(position);
        position += 4;
        return value;
    }

    long readLong() {
        long value = bytes.getLong(position);
        position += 8;
        return value;
    }

    byte[] readBytes() {
        return readRaw(readInt());
    }

    /** Reads bytes whose length is known. */
    byte[] readRaw(int length) {
        if (length == 0) {
            return EMPTY;
        }
        byte[] raw = new byte[length];
        bytes.get(position, raw);
        position += length;
        return raw;
    }

    byte[] readRest() {
        return readRaw(remaining());
    }

    String readText() {
        return new String(readBytes(), StandardCharsets.UTF_8);
    }

    Duration readDuration() {
        return Duration.ofMillis(readLong());
    }

    /** Reads a count, and then as many values. The list is unmodifiable. */
    <T> List<T> readList(Function<FlatReader, T> read) {
        int count = readInt();
        List<T> values = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            values.add(read.apply(this));
        }
        return Collections.unmodifiableList(values);
    }

    UUID readUuid() {
        return UUID.fromString(readText());
    }

    OptionalLong readOptionalId() {
        long id = readLong();
        return id == 0 ? OptionalLong.empty() : OptionalLong.of(id);
    }

    <T> Optional<T> readOptional(Function<FlatReader, T> read) {
        return readBoolean() ? Optional.of(read.apply(this)) : Optional.empty();
    }
}
