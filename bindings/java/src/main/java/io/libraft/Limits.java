// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/**
 * The limits that decide results. They are replicated state, so that all members decide
 * alike: see {@code setLimits}.
 *
 * @param quotaBytes Puts and new leases are refused if the keys, their history and the
 *     leases would take more memory than this. 1 GiB by default.
 * @param history History is compacted when it is older than this, or earlier if it takes
 *     more than half of the quota that the keys leave free. 0 means never by age. Five
 *     minutes by default.
 * @param idempotencyWindow An idempotency key is kept for at least this long. Ten minutes
 *     by default.
 * @param idempotencyBytesMax New idempotency keys are refused if the keys and their results
 *     would take more memory than this. 256 MiB by default, in addition to the quota.
 * @param lockTtlMax The longest TTL of a lock. After a restore or a recovery, no lock is
 *     granted for this long. 60 seconds by default.
 */
public record Limits(
        long quotaBytes,
        Duration history,
        Duration idempotencyWindow,
        long idempotencyBytesMax,
        Duration lockTtlMax) {
    static Limits read(ValueReader in) {
        in.readRecord();
        return new Limits(
                in.readLong(),
                in.readDuration(),
                in.readDuration(),
                in.readLong(),
                in.readDuration());
    }
}
