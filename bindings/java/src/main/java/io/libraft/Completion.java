package io.libraft;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * A proposal that was committed and applied.
 *
 * @param index the entry's index
 * @param term the entry's term
 * @param result what the state machine returned for the entry; the receiver owns the array
 */
public record Completion(long index, long term, byte[] result) {

    static Completion read(ValueReader in) {
        return new Completion(in.readLong(), in.readLong(), in.readBytes());
    }

    /**
     * The result as text.
     *
     * @return decoded as UTF-8
     */
    public String resultText() {
        return new String(result, StandardCharsets.UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Completion that
                && index == that.index
                && term == that.term
                && Arrays.equals(result, that.result);
    }

    @Override
    public int hashCode() {
        return Long.hashCode(31 * index + term);
    }

    @Override
    public String toString() {
        return Bytes.describe(this, index, term, result);
    }
}
