// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/**
 * A lock that this process has acquired. The library renews it on its own thread, until it
 * is unlocked or lost, or the store closes, even if the program drops this object.
 *
 * <p>A holder can lose the lock at any time, for example while it is paused. So guard
 * writes to the store with {@code guard}, and let any other resource refuse a {@code token}
 * that is lower than one it has seen. Nothing else protects an outside resource.
 */
public final class Lock extends Held {
    Lock(Handle handle) {
        super(handle, "Lock");
    }

    static Lock read(ValueReader in) {
        return new Lock(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Lock withTimeout(Duration timeout) {
        return new Lock(handle.withTimeout(timeout));
    }

    /**
     * The fencing token. Every later holder of this lock has a higher one.
     *
     * @return the value
     */
    public long token() {
        return handle.call("Lock.token", ValueReader::readLong);
    }

    /**
     * The holder's key in the store.
     *
     * @return the value
     */
    public byte[] key() {
        return handle.call("Lock.key", ValueReader::readBytes);
    }

    /**
     * The lock's lease. Keys that are put with it are deleted when the lock is released or
     * lost.
     *
     * @return the value
     */
    public long leaseId() {
        return handle.call("Lock.lease_id", ValueReader::readLong);
    }

    /**
     * A comparison that holds as long as the store counts this holder as the current one.
     *
     * @return the value
     */
    public Compare guard() {
        return handle.call("Lock.guard", Compare::read);
    }

    /**
     * How much longer no one else can acquire the lock, unless its lease is revoked or its key
     * deleted. Zero once it is lost, and from then on.
     *
     * @return the value
     */
    public Duration validFor() {
        return handle.call("Lock.valid_for", ValueReader::readDuration);
    }

    /**
     * Releases the lock; never that of a later holder. Returns whether it was still valid. The
     * call waits no longer than that lasts. If it fails, the lock expires.
     *
     * @return the call, which has begun
     */
    public Pending<Boolean> unlock() {
        return handle.submit("Lock.unlock", ValueReader::readBoolean);
    }
}
