// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The status of a store, as one member has applied it.
 *
 * @param revision The current revision.
 * @param compactedRevision The oldest revision that can be read; 0 if nothing was
 *     compacted.
 * @param appliedIndex The index of the last entry that the store has applied.
 * @param keys How many keys exist.
 * @param usedBytes What the keys, their history and the leases count toward the quota.
 * @param historyBytes The part of {@code usedBytes} that a compaction would free.
 * @param leases How many leases exist, including those of locks.
 * @param watchers How many watchers are waiting for a change on this member.
 * @param idempotencyKeys How many idempotency keys are kept.
 * @param idempotencyBytes What they count toward {@code idempotencyBytesMax}.
 * @param limits The limits in force.
 */
public record StoreStatus(
        long revision,
        long compactedRevision,
        long appliedIndex,
        long keys,
        long usedBytes,
        long historyBytes,
        long leases,
        long watchers,
        long idempotencyKeys,
        long idempotencyBytes,
        Limits limits) {
    static StoreStatus read(ValueReader in) {
        in.readRecord();
        return new StoreStatus(
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                Limits.read(in));
    }
}
