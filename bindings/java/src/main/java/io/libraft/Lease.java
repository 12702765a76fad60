package io.libraft;

import java.time.Duration;

/**
 * A lease that this process holds. Keys that are put with it are deleted when it ends.
 *
 * <p>It is held until it is revoked, closed or lost, or until its store is closed. The garbage
 * collector never ends it. The library renews it on a native thread, which a pause of the JVM's
 * garbage collector does not stop. Every method may be called from any thread.
 */
public final class Lease implements AutoCloseable {
    private final long id;
    private final Duration ttl;
    private final NativeHolder holder;

    Lease(FlatReader reader, StoreCalls calls) {
        id = reader.readLong();
        ttl = reader.readDuration();
        holder = new NativeHolder(reader.readLong(), calls);
    }

    NativeHolder holder() {
        return holder;
    }

    /**
     * The lease's id. Ids are never reused.
     *
     * @return the id
     */
    public long id() {
        return id;
    }

    /**
     * How long the lease lasts without a renewal.
     *
     * @return the TTL that was granted
     */
    public Duration ttl() {
        return ttl;
    }

    /**
     * How much longer the lease is certain to exist, unless it is revoked, or the group is restored
     * or recovered. Makes no call.
     *
     * @return the time; zero once the lease is lost, and from then on
     */
    public Duration validFor() {
        return holder.validFor();
    }

    /**
     * Renews the lease, and so extends {@link #validFor}.
     *
     * @return fails with {@link ErrorCode#LEASE_LOST} if the lease has ended, or if the renewal
     *     came too late
     */
    public Pending<Void> renew() {
        return holder.renew();
    }

    /**
     * Ends the lease, and deletes its keys. It counts as lost from the start of the call. Revoking
     * a lease that has ended does nothing.
     *
     * @return completes when the keys are deleted; if it fails, the lease expires
     */
    public Pending<Void> revoke() {
        return holder.revoke();
    }

    /**
     * Reports the end of the lease. All callers get the same future, so it cannot be cancelled, and
     * its {@code orTimeout} returns a copy.
     *
     * @return completes when {@link #validFor} has become zero, also by {@link #revoke}
     */
    public Pending<Void> lost() {
        return holder.lost();
    }

    /**
     * Blocks until {@link #validFor} has become zero, or until the timeout, as
     * {@link Lock#awaitLost} does.
     *
     * @param timeout the longest time to wait
     * @return whether the lease is lost
     * @throws InterruptedException if the thread is interrupted first
     */
    public boolean awaitLost(Duration timeout) throws InterruptedException {
        return holder.awaitLost(timeout);
    }

    /** Revokes the lease. Waits and treats errors as {@link Lock#close} does. */
    @Override
    public void close() {
        holder.close();
    }

    @Override
    public String toString() {
        return "Lease[id=" + id + ", validFor=" + validFor() + "]";
    }
}
