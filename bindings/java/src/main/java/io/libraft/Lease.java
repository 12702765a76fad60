// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/**
 * A lease that this process holds. Keys that are put with it are deleted when it ends.
 *
 * <p>It is held until it is revoked or lost, or the store closes, even if the program drops
 * this object.
 */
public final class Lease extends Held {
    Lease(Handle handle) {
        super(handle, "Lease");
    }

    static Lease read(ValueReader in) {
        return new Lease(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Lease withTimeout(Duration timeout) {
        return new Lease(handle.withTimeout(timeout));
    }

    /**
     * The lease's id, which is never reused.
     *
     * @return the value
     */
    public long id() {
        return handle.call("Lease.id", ValueReader::readLong);
    }

    /**
     * The TTL that was granted.
     *
     * @return the value
     */
    public Duration ttl() {
        return handle.call("Lease.ttl", ValueReader::readDuration);
    }

    /**
     * How much longer the lease is certain to exist, unless it is revoked, or the group is
     * restored or recovered. Zero once it is lost, and from then on.
     *
     * @return the value
     */
    public Duration validFor() {
        return handle.call("Lease.valid_for", ValueReader::readDuration);
    }

    /**
     * Renews the lease. Fails with {@link ErrorCode#LEASE_LOST} if it has ended, or the renewal
     * came too late.
     *
     * @return the call, which has begun
     */
    public Pending<Void> renew() {
        return handle.submit("Lease.renew", ValueReader::readVoid);
    }

    /**
     * Ends the lease, and deletes its keys. It counts as lost from the start of the call. The
     * call waits no longer than the lease was still valid. If it fails, the lease expires.
     *
     * @return the call, which has begun
     */
    public Pending<Void> revoke() {
        return handle.submit("Lease.revoke", ValueReader::readVoid);
    }
}
