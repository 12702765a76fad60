package io.libraft;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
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

    private final byte[] bytes;

    /** Holds the exceptions that callbacks threw, which are the causes of errors. May be null. */
    private final MachineBridge machine;

    private int position;

    FlatReader(byte[] bytes) {
        this(bytes, null);
    }

    private FlatReader(byte[] bytes, MachineBridge machine) {
        this.bytes = bytes;
        this.machine = machine;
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
        return position < bytes.length;
    }

    int position() {
        return position;
    }

    void advance(int count) {
        position += count;
    }

    byte readByte() {
        return bytes[position++];
    }

    boolean readBoolean() {
        return readByte() != 0;
    }

    int readInt() {
        int value = intAt(bytes, position);
        position += 4;
        return value;
    }

    long readLong() {
        long value = longAt(bytes, position);
        position += 8;
        return value;
    }

    byte[] readBytes() {
        return readRaw(readInt());
    }

    /** Reads bytes whose length is known. */
    byte[] readRaw(int length) {
        int start = position;
        position += length;
        return length == 0 ? EMPTY : Arrays.copyOfRange(bytes, start, position);
    }

    byte[] readRest() {
        return readRaw(bytes.length - position);
    }

    String readText() {
        int length = readInt();
        int start = position;
        position += length;
        return new String(bytes, start, length, StandardCharsets.UTF_8);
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
