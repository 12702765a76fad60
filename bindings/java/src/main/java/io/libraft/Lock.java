package io.libraft;

import java.time.Duration;

/**
 * A lock that this process has acquired. It is held until it is unlocked, closed or lost, or until
 * its store is closed. The garbage collector never releases it.
 *
 * <p><b>A holder can lose the lock at any time</b>, for example while it is cut off from the group.
 * So guard writes to the store with {@link #guard}, and let any other resource refuse a
 * {@link #token} that is lower than one it has seen. Nothing else protects an outside resource.
 *
 * <p>The lock belongs to no thread, and is not reentrant. Every method may be called from any
 * thread.
 */
public final class Lock implements AutoCloseable {
    private final long token;
    private final byte[] key;
    private final long leaseId;
    private final NativeHolder holder;

    Lock(FlatReader reader, StoreCalls calls) {
        token = reader.readLong();
        key = reader.readBytes();
        leaseId = reader.readLong();
        holder = new NativeHolder(reader.readLong(), calls);
    }

    NativeHolder holder() {
        return holder;
    }

    /**
     * The fencing token. Every later holder of this lock has a higher one.
     *
     * @return the token
     */
    public long token() {
        return token;
    }

    /**
     * The holder's key in the store.
     *
     * @return a copy of the key
     */
    public byte[] key() {
        return key.clone();
    }

    /**
     * The lock's lease. Keys that are put with it are deleted when the lock is released or lost.
     *
     * @return the lease's id
     */
    public long leaseId() {
        return leaseId;
    }

    /**
     * A comparison that holds as long as the store counts this holder as the current one.
     *
     * @return the comparison, for {@link Txn#when}
     */
    public Compare guard() {
        return Compare.createRevision(key, Relation.EQUAL, token);
    }

    /**
     * How much longer no one else can acquire the lock, unless its lease is revoked or its key
     * deleted. Makes no call.
     *
     * @return the time; zero once the lock is lost, and from then on
     */
    public Duration validFor() {
        return holder.validFor();
    }

    /**
     * Reports the end of the lock. All callers get the same future, so it cannot be cancelled, and
     * its {@code orTimeout} returns a copy.
     *
     * @return completes when {@link #validFor} has become zero, also by {@link #unlock}
     */
    public Pending<Void> lost() {
        return holder.lost();
    }

    /**
     * Blocks until {@link #validFor} has become zero, or until the timeout. A periodic job is
     * {@code while (!lock.awaitLost(period)) run();}. Unlike {@link #lost}, this does not depend on
     * the delivery thread: if that is busy, it notices the loss within 50 ms.
     *
     * @param timeout the longest time to wait
     * @return whether the lock is lost
     * @throws InterruptedException if the thread is interrupted first
     */
    public boolean awaitLost(Duration timeout) throws InterruptedException {
        return holder.awaitLost(timeout);
    }

    /**
     * Releases the lock; never that of a later holder.
     *
     * @return whether the lock was still valid when the call began; if the call fails, the lock
     *     expires
     */
    public Pending<Boolean> unlock() {
        return holder.unlock();
    }

    /**
     * Unlocks, and blocks until that is committed. It only begins to unlock if the lock is lost
     * already, if the thread is interrupted, or where {@link Pending#await} cannot wait.
     *
     * <p>It never throws: a failure is logged, and the lock then expires. To learn whether the lock
     * was held to the end, call {@link #unlock} first.
     */
    @Override
    public void close() {
        holder.close();
    }

    @Override
    public String toString() {
        return "Lock[key=" + Bytes.shown(key) + ", token=" + token + "]";
    }
}
