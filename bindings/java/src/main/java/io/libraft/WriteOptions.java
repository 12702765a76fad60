package io.libraft;

/** The lease and the idempotency key of a write. By default it has neither. */
public final class WriteOptions {
    long lease;
    byte[] idempotencyKey;

    /** Takes the defaults. */
    public WriteOptions() {}

    /**
     * Deletes the key when a lease ends. Only {@code put} and {@code compareAndSet} take a lease;
     * without one, they detach the key from any lease that it had.
     *
     * @param lease the lease
     * @return this
     */
    public WriteOptions lease(Lease lease) {
        return lease(LibraftException.required(lease, "lease").id());
    }

    /**
     * Deletes the key when a lock is released or lost.
     *
     * @param lock the lock
     * @return this
     */
    public WriteOptions lease(Lock lock) {
        return lease(LibraftException.required(lock, "lock").leaseId());
    }

    /**
     * Deletes the key when a lease ends, which another process may hold.
     *
     * @param id the lease's id; 0 for none
     * @return this
     */
    public WriteOptions lease(long id) {
        lease = LibraftException.notNegative(id, "lease");
        return this;
    }

    /**
     * Applies the write at most once: see {@link Txn#idempotencyKey(String)}.
     *
     * @param key identifies the request
     * @return this
     */
    public WriteOptions idempotencyKey(String key) {
        return idempotencyKey(Bytes.of(key, "idempotencyKey"));
    }

    /**
     * Like {@link #idempotencyKey(String)}, for bytes.
     *
     * @param key identifies the request
     * @return this
     */
    public WriteOptions idempotencyKey(byte[] key) {
        idempotencyKey = Bytes.copy(key, "idempotencyKey");
        return this;
    }
}
