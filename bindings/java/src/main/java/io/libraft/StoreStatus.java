package io.libraft;

/**
 * The status of a store, as one member has applied it.
 *
 * @param revision the current revision
 * @param compactedRevision the oldest revision that can be read; 0 if nothing was compacted
 * @param appliedIndex the index of the last entry that the store has applied
 * @param keys how many keys exist
 * @param usedBytes what the keys, their history and the leases count toward the quota
 * @param historyBytes the part of {@code usedBytes} that a compaction would free
 * @param leases how many leases exist, including those of locks
 * @param watchers how many watchers are waiting for a change on this member
 * @param idempotencyKeys how many idempotency keys are kept
 * @param idempotencyBytes what they count toward {@link Limits#idempotencyBytesMax}
 * @param limits the limits in force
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

    static StoreStatus read(FlatReader reader) {
        return new StoreStatus(
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                Limits.read(reader));
    }
}
