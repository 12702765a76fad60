// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/** The limits to change. Those that are not given keep their values. */
public final class LimitChanges extends Options {
    /** Begins with the defaults. */
    public LimitChanges() {}

    /**
     * The most bytes that the keys, their history and the leases may take.
     *
     * @param quotaBytes the value
     * @return this
     */
    public LimitChanges quotaBytes(long quotaBytes) {
        set("quotaBytes", quotaBytes);
        return this;
    }

    /**
     * The age at which history is compacted. 0 means never by age.
     *
     * @param history the value
     * @return this
     */
    public LimitChanges history(Duration history) {
        set("history", history);
        return this;
    }

    /**
     * How long an idempotency key is kept.
     *
     * @param idempotencyWindow the value
     * @return this
     */
    public LimitChanges idempotencyWindow(Duration idempotencyWindow) {
        set("idempotencyWindow", idempotencyWindow);
        return this;
    }

    /**
     * The most memory that idempotency keys and their results may take.
     *
     * @param idempotencyBytesMax the value
     * @return this
     */
    public LimitChanges idempotencyBytesMax(long idempotencyBytesMax) {
        set("idempotencyBytesMax", idempotencyBytesMax);
        return this;
    }

    /**
     * The longest TTL of a lock.
     *
     * @param lockTtlMax the value
     * @return this
     */
    public LimitChanges lockTtlMax(Duration lockTtlMax) {
        set("lockTtlMax", lockTtlMax);
        return this;
    }

    /**
     * How many comparisons a transaction may have, and how many operations in each branch.
     *
     * @param operationsMax the value
     * @return this
     */
    public LimitChanges operationsMax(long operationsMax) {
        set("operationsMax", operationsMax);
        return this;
    }
}
