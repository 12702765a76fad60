package io.libraft;

import java.time.Duration;
import java.util.List;

/**
 * The status of a lease.
 *
 * @param id the lease's id
 * @param ttl the TTL that was granted
 * @param remaining an estimate of the time until the lease expires, on this member's clock. It is
 *     no guarantee: the holder must use {@link Lease#validFor}.
 * @param keys the keys that its end will delete, in order
 */
public record LeaseInfo(long id, Duration ttl, Duration remaining, List<byte[]> keys) {

    /**
     * The keys as text.
     *
     * @return the keys, decoded as UTF-8
     */
    public List<String> keyTexts() {
        return keys.stream().map(Bytes::text).toList();
    }

    static LeaseInfo read(FlatReader reader) {
        return new LeaseInfo(
                reader.readLong(),
                reader.readDuration(),
                reader.readDuration(),
                reader.readList(FlatReader::readBytes));
    }

    @Override
    public String toString() {
        return "LeaseInfo[id=%d, ttl=%s, remaining=%s, keys=%s]"
                .formatted(id, ttl, remaining, keys.stream().map(Bytes::shown).toList());
    }
}
