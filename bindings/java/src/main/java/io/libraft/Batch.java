package io.libraft;

import java.util.List;

/**
 * The requests that wait on the leader, for {@link EvaluatingStateMachine#evaluate}. You may keep
 * it. Experimental: this may change in any release.
 *
 * @param index the index that the entry with the effect gets, if it is appended
 * @param term the leader's term
 * @param machineVersion the active version of the state machine
 * @param timeMs the leader's clock, in milliseconds since the Unix epoch. The entry gets the same
 *     time.
 * @param requests the bytes that were proposed, in order; at least one request. An empty one is the
 *     request that {@link Alarm#wakeAt} has asked for, and has no caller.
 */
public record Batch(
        long index, long term, long machineVersion, long timeMs, List<byte[]> requests) {

    /**
     * Makes a batch for a test that calls {@code evaluate} directly. Its index is 2, its term 1,
     * and its machine version 0.
     *
     * @param timeMs in milliseconds since the Unix epoch
     * @param requests they are not copied
     * @return the batch
     */
    public static Batch of(long timeMs, byte[]... requests) {
        return new Batch(2, 1, 0, timeMs, List.of(requests));
    }

    static Batch read(ValueReader in) {
        return new Batch(
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readList(ValueReader::readBytes));
    }
}
