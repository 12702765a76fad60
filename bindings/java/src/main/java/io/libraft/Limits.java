package io.libraft;

import java.time.Duration;

/**
 * The limits of a store that decide results. They are replicated state, so that all members decide
 * alike: see {@link Store#setLimits}.
 *
 * @param quotaBytes puts and new leases are refused if the keys, their history and the leases would
 *     take more memory than this. 1 GiB by default. The memory is outside Java's heap.
 * @param history history is compacted when it is older than this, or earlier if it takes more than
 *     half of the quota that the keys leave free. Zero means never by age. Five minutes by default.
 * @param idempotencyWindow an idempotency key is kept for at least this long. Ten minutes by
 *     default.
 * @param idempotencyBytesMax new idempotency keys are refused if the keys and their results would
 *     take more memory than this. 256 MiB by default, in addition to the quota.
 * @param lockTtlMax the longest TTL of a lock. After a restore or a recovery, no lock is granted
 *     for this long. 60 seconds by default.
 */
public record Limits(
        long quotaBytes,
        Duration history,
        Duration idempotencyWindow,
        long idempotencyBytesMax,
        Duration lockTtlMax) {

    /**
     * Replaces {@link #quotaBytes}.
     *
     * @param bytes from 4 KiB to 64 TiB
     * @return the new limits
     */
    public Limits withQuotaBytes(long bytes) {
        return new Limits(bytes, history, idempotencyWindow, idempotencyBytesMax, lockTtlMax);
    }

    /**
     * Replaces {@link #history}.
     *
     * @param age at most a year
     * @return the new limits
     */
    public Limits withHistory(Duration age) {
        return new Limits(quotaBytes, age, idempotencyWindow, idempotencyBytesMax, lockTtlMax);
    }

    /**
     * Replaces {@link #idempotencyWindow}.
     *
     * @param window from 100 ms to a year
     * @return the new limits
     */
    public Limits withIdempotencyWindow(Duration window) {
        return new Limits(quotaBytes, history, window, idempotencyBytesMax, lockTtlMax);
    }

    /**
     * Replaces {@link #idempotencyBytesMax}.
     *
     * @param bytes from 1 KiB to 64 TiB
     * @return the new limits
     */
    public Limits withIdempotencyBytesMax(long bytes) {
        return new Limits(quotaBytes, history, idempotencyWindow, bytes, lockTtlMax);
    }

    /**
     * Replaces {@link #lockTtlMax}.
     *
     * @param ttl from 100 ms to a year
     * @return the new limits
     */
    public Limits withLockTtlMax(Duration ttl) {
        return new Limits(quotaBytes, history, idempotencyWindow, idempotencyBytesMax, ttl);
    }

    static Limits read(FlatReader reader) {
        return new Limits(
                reader.readLong(),
                reader.readDuration(),
                reader.readDuration(),
                reader.readLong(),
                reader.readDuration());
    }

    void write(FlatWriter writer) {
        writer.writeUnsigned(quotaBytes, "quotaBytes")
                .writeDuration(history, "history")
                .writeDuration(idempotencyWindow, "idempotencyWindow")
                .writeUnsigned(idempotencyBytesMax, "idempotencyBytesMax")
                .writeDuration(lockTtlMax, "lockTtlMax");
    }
}
