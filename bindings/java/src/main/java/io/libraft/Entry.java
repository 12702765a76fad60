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

    Entry(Entries batch, long index, long term, int start, int size, long machineVersion) {
        this.batch = batch;
        this.index = index;
        this.term = term;
        this.start = start;
        this.size = size;
        this.machineVersion = machineVersion;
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
     * The length of the payload.
     *
     * @return in bytes, never 0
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
