package io.libraft;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.ToIntFunction;

/** Decodes results. The caller knows their types, so most tags are skipped. */
final class ValueReader {
    private final ByteBuffer in;

    /** What the objects and errors that are read next belong to. */
    Context context;

    ValueReader(byte[] bytes, Context context) {
        in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        this.context = context;
    }

    boolean hasMore() {
        return in.hasRemaining();
    }

    /** Null unless a failure stands in place of the next value. */
    LibraftException readFailure() {
        return skip(ValueTag.FAILURE) ? LibraftException.read(this) : null;
    }

    ValueReader orThrow() {
        LibraftException failure = readFailure();
        if (failure != null) {
            throw failure;
        }
        return this;
    }

    Void readVoid() {
        content();
        return null;
    }

    boolean readBoolean() {
        return content().get() != 0;
    }

    long readLong() {
        return content().getLong();
    }

    Duration readDuration() {
        return Duration.ofMillis(readLong());
    }

    byte[] readBytes() {
        byte[] bytes = new byte[readCount()];
        in.get(bytes);
        return bytes;
    }

    String readString() {
        return new String(readBytes(), StandardCharsets.UTF_8);
    }

    UUID readUUID() {
        return UUID.fromString(readString());
    }

    Handle readHandle() {
        return new Handle(new NativeKey(readLong()), context, null);
    }

    /** Begins a record, and returns the number of its variant. */
    int readRecord() {
        return content().getInt();
    }

    /** Begins a list. */
    int readCount() {
        return content().getInt();
    }

    <T> T readConstant(T[] constants, ToIntFunction<T> numberOf) {
        int number = readRecord();
        for (T constant : constants) {
            if (numberOf.applyAsInt(constant) == number) {
                return constant;
            }
        }
        throw new AssertionError("there is no constant " + number);
    }

    <T> Optional<T> readOptional(Function<ValueReader, T> read) {
        return skip(ValueTag.NOTHING) ? Optional.empty() : Optional.of(read.apply(this));
    }

    <T> List<T> readList(Function<ValueReader, T> read) {
        List<T> items = new ArrayList<>();
        for (int left = readCount(); left > 0; left--) {
            items.add(read.apply(this));
        }
        return Collections.unmodifiableList(items);
    }

    private boolean skip(byte tag) {
        boolean isNext = in.get(in.position()) == tag;
        if (isNext) {
            in.get();
        }
        return isNext;
    }

    private ByteBuffer content() {
        in.get();
        return in;
    }
}
