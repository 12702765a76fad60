// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/**
 * The limits that decide results. They are replicated state, so that all members decide
 * alike: see {@code setLimits}.
 *
 * @param quotaBytes Puts and new leases are refused if the keys, their history and the
 *     leases would take more than this, in memory or on disk. 1 GiB by default.
 * @param history History is compacted when it is older than this, or earlier if it takes
 *     more than half of the quota that the keys leave free. 0 means never by age. Five
 *     minutes by default.
 * @param idempotencyWindow An idempotency key is kept for at least this long. Ten minutes
 *     by default.
 * @param idempotencyBytesMax New idempotency keys are refused if the keys and their results
 *     would take more memory than this. 256 MiB by default, in addition to the quota.
 * @param lockTtlMax The longest TTL of a lock. After a restore or a recovery, no lock is
 *     granted for this long. 60 seconds by default.
 * @param operationsMax How many comparisons a transaction may have, and how many operations
 *     in each branch. 128 by default, and at most 65,536.
 */
public record Limits(
        long quotaBytes,
        Duration history,
        Duration idempotencyWindow,
        long idempotencyBytesMax,
        Duration lockTtlMax,
        long operationsMax) {
    static Limits read(ValueReader in) {
        in.readRecord();
        return new Limits(
                in.readLong(),
                in.readDuration(),
                in.readDuration(),
                in.readLong(),
                in.readDuration(),
                in.readLong());
    }
}
