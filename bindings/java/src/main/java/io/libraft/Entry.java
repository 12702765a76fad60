package io.libraft;

import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * A committed entry, as a state machine gets it. You may keep it, because its bytes are never
 * overwritten. But it is a view of the bytes of its whole batch, and keeps all of them in memory.
 * To keep only the entry itself, use the copy that {@link #bytes()} returns.
 */
public final class Entry {
    private final Entries batch;
    private final long index;
    private final long term;
    private final int start;
    private final int size;
    private final long machineVersion;
    private final long timeMs;
    private final boolean isEffect;

    Entry(
            Entries batch,
            long index,
            long term,
            int start,
            int size,
            long machineVersion,
            long timeMs,
            boolean isEffect) {
        this.batch = batch;
        this.index = index;
        this.term = term;
        this.start = start;
        this.size = size;
        this.machineVersion = machineVersion;
        this.timeMs = timeMs;
        this.isEffect = isEffect;
    }

    /**
     * The entry's position in the group's log. Indexes ascend, but may leave gaps, because the
     * library has entries of its own.
     *
     * @return the index
     */
    public long index() {
        return index;
    }

    /**
     * The term in which the entry was proposed.
     *
     * @return the term
     */
    public long term() {
        return term;
    }

    /**
     * The active version of the state machine, the same on all members.
     *
     * @return the version
     * @see GroupOptions#machineVersion
     */
    public long machineVersion() {
        return machineVersion;
    }

    /**
     * The leader's clock when it made the entry: the same on all members, and at each replay. It
     * goes back if that clock does, or if the next leader's is behind.
     *
     * @return in milliseconds since the Unix epoch; 0 below feature level 3
     */
    public long timeMs() {
        return timeMs;
    }

    /**
     * Whether the payload is an effect of {@link EvaluatingStateMachine#evaluate}. Experimental:
     * this may change in any release.
     *
     * @return false for a command
     */
    public boolean isEffect() {
        return isEffect;
    }

    /**
     * The length of the payload.
     *
     * @return in bytes; 0 only in the entry that {@link Alarm#wakeAt} has asked for
     */
    public int size() {
        return size;
    }

    /**
     * The payload.
     *
     * @return a read-only view, without a copy
     */
    public ByteBuffer data() {
        return batch.view(start, size);
    }

    /**
     * The payload.
     *
     * @return a copy
     */
    public byte[] bytes() {
        return Arrays.copyOfRange(batch.flat(), start, start + size);
    }
}
