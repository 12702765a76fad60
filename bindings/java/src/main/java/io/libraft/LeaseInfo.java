// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.List;

/**
 * The status of a lease.
 *
 * @param id The lease's id.
 * @param ttl The TTL that was granted.
 * @param remaining An estimate of the time until the lease expires, on this member's clock.
 *     It is no guarantee: the holder must use {@code validFor}.
 * @param keys The keys that its end will delete, in order.
 */
public record LeaseInfo(long id, Duration ttl, Duration remaining, List<byte[]> keys) {
    static LeaseInfo read(ValueReader in) {
        in.readRecord();
        return new LeaseInfo(
                in.readLong(),
                in.readDuration(),
                in.readDuration(),
                in.readList(ValueReader::readBytes));
    }
}
