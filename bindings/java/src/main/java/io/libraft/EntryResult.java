package io.libraft;

import java.util.Arrays;

/**
 * What {@link StateMachine#apply} gives the caller of one entry: an {@link Answer} or a {@link
 * Refusal}. {@link Entries#map} collects them.
 */
public sealed interface EntryResult permits EntryResult.Answer, Refusal {

    /**
     * Accepts an entry.
     *
     * @param bytes what its caller gets; null for an empty result
     * @return the result
     */
    static EntryResult of(byte[] bytes) {
        return new Answer(bytes);
    }

    /**
     * The result of an entry that is accepted.
     *
     * @param bytes what its caller gets; they are copied only when the library gets them
     */
    record Answer(byte[] bytes) implements EntryResult {
        /** Replaces null with an empty array. */
        public Answer {
            bytes = bytes == null ? Bytes.NONE : bytes;
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Answer it && Arrays.equals(bytes, it.bytes);
        }

        @Override
        public int hashCode() {
            return Arrays.hashCode(bytes);
        }
    }
}
