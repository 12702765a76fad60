// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * A replicated key-value store with revisions, transactions, watches, leases and locks.
 * Keys and values are bytes, and text is stored as UTF-8. See {@code docs/guides/store.md}.
 *
 * <p>A call waits through elections, and retries where that is safe, until its timeout: by
 * default {@code proposalTimeout}. A write may then have an unknown outcome. One with an
 * {@code idempotencyKey} can be repeated safely. Calls that are in flight together take
 * effect in any order.
 */
abstract class StoreCalls extends NativeObject {
    StoreCalls(Handle handle) {
        super(handle);
    }

    static Store read(ValueReader in) {
        return new Store(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Store withTimeout(Duration timeout) {
        return new Store(handle.withTimeout(timeout));
    }

    /**
     * Completes when this member has caught up with the leader. The default timeout is 30
     * seconds.
     *
     * @return the call, which has begun
     */
    public Pending<Void> waitReady() {
        return handle.submit("Store.wait_ready", ValueReader::readVoid);
    }

    /**
     * Reads one key linearizably, if it exists.
     *
     * @param key text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Optional<Item>> get(String key) {
        return handle.submit("Store.get", in -> in.readOptional(Item::read), key);
    }

    /**
     * Reads one key linearizably, if it exists.
     *
     * @param key bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Optional<Item>> get(byte[] key) {
        return handle.submit("Store.get", in -> in.readOptional(Item::read), key);
    }

    /**
     * Reads a range linearizably. All items belong to one revision. Fails with {@link
     * ErrorCode#COMPACTED} or {@link ErrorCode#FUTURE_REVISION}.
     *
     * @param range the range
     * @return the call, which has begun
     */
    public Pending<Page> range(KeyRange range) {
        return handle.submit("Store.range", Page::read, range);
    }

    /**
     * Reads a range linearizably. All items belong to one revision. Fails with {@link
     * ErrorCode#COMPACTED} or {@link ErrorCode#FUTURE_REVISION}.
     *
     * @param range the range
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Page> range(KeyRange range, RangeOptions options) {
        return handle.submit("Store.range", Page::read, range, options);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Long> put(String key, String value) {
        return handle.submit("Store.put", ValueReader::readLong, key, value);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param value bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Long> put(String key, byte[] value) {
        return handle.submit("Store.put", ValueReader::readLong, key, value);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param value bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Long> put(byte[] key, byte[] value) {
        return handle.submit("Store.put", ValueReader::readLong, key, value);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> put(String key, String value, PutOptions options) {
        return handle.submit("Store.put", ValueReader::readLong, key, value, options);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param value bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> put(String key, byte[] value, PutOptions options) {
        return handle.submit("Store.put", ValueReader::readLong, key, value, options);
    }

    /**
     * Creates or replaces a key. Returns the revision of the change. Fails as {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param value bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> put(byte[] key, byte[] value, PutOptions options) {
        return handle.submit("Store.put", ValueReader::readLong, key, value, options);
    }

    /**
     * Deletes a key. Returns whether it existed.
     *
     * @param key text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Boolean> delete(String key) {
        return handle.submit("Store.delete", ValueReader::readBoolean, key);
    }

    /**
     * Deletes a key. Returns whether it existed.
     *
     * @param key bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Boolean> delete(byte[] key) {
        return handle.submit("Store.delete", ValueReader::readBoolean, key);
    }

    /**
     * Deletes a key. Returns whether it existed.
     *
     * @param key text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Boolean> delete(String key, WriteOptions options) {
        return handle.submit("Store.delete", ValueReader::readBoolean, key, options);
    }

    /**
     * Deletes a key. Returns whether it existed.
     *
     * @param key bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Boolean> delete(byte[] key, WriteOptions options) {
        return handle.submit("Store.delete", ValueReader::readBoolean, key, options);
    }

    /**
     * Deletes a range. Returns how many keys it had.
     *
     * @param range the range
     * @return the call, which has begun
     */
    public Pending<Long> deleteRange(KeyRange range) {
        return handle.submit("Store.delete_range", ValueReader::readLong, range);
    }

    /**
     * Deletes a range. Returns how many keys it had.
     *
     * @param range the range
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> deleteRange(KeyRange range, WriteOptions options) {
        return handle.submit("Store.delete_range", ValueReader::readLong, range, options);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param expected text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(String key, String expected, String value) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param expected bytes, which are copied
     * @param value bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(String key, byte[] expected, byte[] value) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param expected bytes, which are copied
     * @param value bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(byte[] key, byte[] expected, byte[] value) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param expected text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(
            String key, String expected, String value, WriteOptions options) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value, options);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param expected bytes, which are copied
     * @param value bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(
            String key, byte[] expected, byte[] value, WriteOptions options) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value, options);
    }

    /**
     * Puts {@code value} if the key has the value {@code expected}; with {@code null}, if it
     * does not exist. Returns whether the key was put. Fails as {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param expected bytes, which are copied
     * @param value bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Boolean> compareAndSet(
            byte[] key, byte[] expected, byte[] value, WriteOptions options) {
        return handle.submit(
                "Store.compare_and_set", ValueReader::readBoolean, key, expected, value, options);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Long> increment(String key) {
        return handle.submit("Store.increment", ValueReader::readLong, key);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Long> increment(byte[] key) {
        return handle.submit("Store.increment", ValueReader::readLong, key);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param amount the amount
     * @return the call, which has begun
     */
    public Pending<Long> increment(String key, long amount) {
        return handle.submit("Store.increment", ValueReader::readLong, key, amount);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param amount the amount
     * @return the call, which has begun
     */
    public Pending<Long> increment(byte[] key, long amount) {
        return handle.submit("Store.increment", ValueReader::readLong, key, amount);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key text, stored as UTF-8
     * @param amount the amount
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> increment(String key, long amount, WriteOptions options) {
        return handle.submit("Store.increment", ValueReader::readLong, key, amount, options);
    }

    /**
     * Adds {@code amount}, by default 1, to a signed 64-bit integer in decimal text. Returns
     * the new value. A key that does not exist counts as 0. The key keeps its lease. Fails as
     * {@code txn} does.
     *
     * @param key bytes, which are copied
     * @param amount the amount
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Long> increment(byte[] key, long amount, WriteOptions options) {
        return handle.submit("Store.increment", ValueReader::readLong, key, amount, options);
    }

    /**
     * Atomically executes {@code then} if all comparisons hold, and {@code otherwise} if not.
     * All changes get the same revision.
     *
     * <p>Fails with {@link ErrorCode#TOO_LARGE} if a key exceeds 8 KiB, a value 2 MiB or the
     * transaction 4 MiB; {@link ErrorCode#LEASE_LOST} if a put names a lease that has ended;
     * {@link ErrorCode#IDEMPOTENCY_CONFLICT}; or {@link ErrorCode#QUOTA_EXCEEDED}. Nothing has
     * changed then.
     *
     * @return the call, which has begun
     */
    public Pending<TxnResult> txn() {
        return handle.submit("Store.txn", TxnResult::read);
    }

    /**
     * Atomically executes {@code then} if all comparisons hold, and {@code otherwise} if not.
     * All changes get the same revision.
     *
     * <p>Fails with {@link ErrorCode#TOO_LARGE} if a key exceeds 8 KiB, a value 2 MiB or the
     * transaction 4 MiB; {@link ErrorCode#LEASE_LOST} if a put names a lease that has ended;
     * {@link ErrorCode#IDEMPOTENCY_CONFLICT}; or {@link ErrorCode#QUOTA_EXCEEDED}. Nothing has
     * changed then.
     *
     * @param txn the txn
     * @return the call, which has begun
     */
    public Pending<TxnResult> txn(Txn txn) {
        return handle.submit("Store.txn", TxnResult::read, txn);
    }

    /**
     * The current revision, read linearizably. An empty store has revision 1.
     *
     * @return the call, which has begun
     */
    public Pending<Long> revision() {
        return handle.submit("Store.revision", ValueReader::readLong);
    }

    /**
     * Watches the changes of a range. The timeout is that of its start.
     *
     * @param range the range
     * @return the call, which has begun
     */
    public Pending<Watch> watch(KeyRange range) {
        return handle.submit("Store.watch", Watch::read, range);
    }

    /**
     * Watches the changes of a range. The timeout is that of its start.
     *
     * @param range the range
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Watch> watch(KeyRange range, WatchOptions options) {
        return handle.submit("Store.watch", Watch::read, range, options);
    }

    /**
     * The next changes of a range after the revision {@code after}, in whole revisions. If
     * there are none, it waits for up to {@code wait}. By default neither that nor the call has
     * a limit.
     *
     * <p>The result may have no events, also earlier, to report how far other keys have
     * advanced: continue after its revision. Fails with {@link ErrorCode#COMPACTED}, or with
     * {@link ErrorCode#NO_LEADER} if this member has lost contact with its group.
     *
     * @param range the range
     * @param after see above
     * @return the call, which has begun
     */
    public Pending<Changes> changes(KeyRange range, long after) {
        return handle.submit("Store.changes", Changes::read, range, after);
    }

    /**
     * The next changes of a range after the revision {@code after}, in whole revisions. If
     * there are none, it waits for up to {@code wait}. By default neither that nor the call has
     * a limit.
     *
     * <p>The result may have no events, also earlier, to report how far other keys have
     * advanced: continue after its revision. Fails with {@link ErrorCode#COMPACTED}, or with
     * {@link ErrorCode#NO_LEADER} if this member has lost contact with its group.
     *
     * @param range the range
     * @param after see above
     * @param wait the wait
     * @return the call, which has begun
     */
    public Pending<Changes> changes(KeyRange range, long after, Duration wait) {
        return handle.submit("Store.changes", Changes::read, range, after, wait);
    }

    /**
     * Drops the history before {@code revision}. This also happens automatically. Fails with
     * {@link ErrorCode#COMPACTED} if it has happened already, or with {@link
     * ErrorCode#FUTURE_REVISION}.
     *
     * @param revision the revision
     * @return the call, which has begun
     */
    public Pending<Void> compact(long revision) {
        return handle.submit("Store.compact", ValueReader::readVoid, revision);
    }

    /**
     * Takes a lease that ends when it has not been renewed for {@code ttl}, which is from 0.1
     * seconds to a year. Choose at least five election timeouts, or a change of leader may cost
     * the lease.
     *
     * @param ttl the ttl
     * @return the call, which has begun
     */
    public Pending<Lease> lease(Duration ttl) {
        return handle.submit("Store.lease", Lease::read, ttl);
    }

    /**
     * Takes a lease that ends when it has not been renewed for {@code ttl}, which is from 0.1
     * seconds to a year. Choose at least five election timeouts, or a change of leader may cost
     * the lease.
     *
     * @param ttl the ttl
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Lease> lease(Duration ttl, LeaseOptions options) {
        return handle.submit("Store.lease", Lease::read, ttl, options);
    }

    /**
     * Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL.
     * Fails with {@link ErrorCode#LEASE_LOST} if it has ended.
     *
     * @param lease the id of a lease
     * @return the call, which has begun
     */
    public Pending<Duration> renewLease(long lease) {
        return handle.submit("Store.renew_lease", ValueReader::readDuration, lease);
    }

    /**
     * Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may
     * count it as valid until its next renewal. Fails with {@link ErrorCode#LEASE_LOST} if it
     * has ended.
     *
     * @param lease the id of a lease
     * @return the call, which has begun
     */
    public Pending<Long> revokeLease(long lease) {
        return handle.submit("Store.revoke_lease", ValueReader::readLong, lease);
    }

    /**
     * The status of a lease, read linearizably, unless it has ended.
     *
     * @param lease the id of a lease
     * @return the call, which has begun
     */
    public Pending<Optional<LeaseInfo>> leaseInfo(long lease) {
        return handle.submit("Store.lease_info", in -> in.readOptional(LeaseInfo::read), lease);
    }

    /**
     * The ids of all leases in ascending order, read linearizably.
     *
     * @return the call, which has begun
     */
    public Pending<List<Long>> leases() {
        return handle.submit("Store.leases", in -> in.readList(ValueReader::readLong));
    }

    /**
     * Waits until this call holds the lock {@code name}, also through elections and outages.
     * Waiters acquire it in the order of their arrival. A lock is not reentrant.
     *
     * <p>By default the call has no timeout. A call that fails or is cancelled leaves the
     * queue.
     *
     * @param name text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Lock> lock(String name) {
        return handle.submit("Store.lock", Lock::read, name);
    }

    /**
     * Waits until this call holds the lock {@code name}, also through elections and outages.
     * Waiters acquire it in the order of their arrival. A lock is not reentrant.
     *
     * <p>By default the call has no timeout. A call that fails or is cancelled leaves the
     * queue.
     *
     * @param name bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Lock> lock(byte[] name) {
        return handle.submit("Store.lock", Lock::read, name);
    }

    /**
     * Waits until this call holds the lock {@code name}, also through elections and outages.
     * Waiters acquire it in the order of their arrival. A lock is not reentrant.
     *
     * <p>By default the call has no timeout. A call that fails or is cancelled leaves the
     * queue.
     *
     * @param name text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Lock> lock(String name, LockOptions options) {
        return handle.submit("Store.lock", Lock::read, name, options);
    }

    /**
     * Waits until this call holds the lock {@code name}, also through elections and outages.
     * Waiters acquire it in the order of their arrival. A lock is not reentrant.
     *
     * <p>By default the call has no timeout. A call that fails or is cancelled leaves the
     * queue.
     *
     * @param name bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Lock> lock(byte[] name, LockOptions options) {
        return handle.submit("Store.lock", Lock::read, name, options);
    }

    /**
     * Acquires the lock {@code name}, unless it has another holder. Fails with {@link
     * ErrorCode#BUSY} while no lock is granted after a restore or a recovery.
     *
     * @param name text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Optional<Lock>> tryLock(String name) {
        return handle.submit("Store.try_lock", in -> in.readOptional(Lock::read), name);
    }

    /**
     * Acquires the lock {@code name}, unless it has another holder. Fails with {@link
     * ErrorCode#BUSY} while no lock is granted after a restore or a recovery.
     *
     * @param name bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Optional<Lock>> tryLock(byte[] name) {
        return handle.submit("Store.try_lock", in -> in.readOptional(Lock::read), name);
    }

    /**
     * Acquires the lock {@code name}, unless it has another holder. Fails with {@link
     * ErrorCode#BUSY} while no lock is granted after a restore or a recovery.
     *
     * @param name text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Optional<Lock>> tryLock(String name, LockOptions options) {
        return handle.submit("Store.try_lock", in -> in.readOptional(Lock::read), name, options);
    }

    /**
     * Acquires the lock {@code name}, unless it has another holder. Fails with {@link
     * ErrorCode#BUSY} while no lock is granted after a restore or a recovery.
     *
     * @param name bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<Optional<Lock>> tryLock(byte[] name, LockOptions options) {
        return handle.submit("Store.try_lock", in -> in.readOptional(Lock::read), name, options);
    }

    /**
     * The key that holds the lock {@code name}, read linearizably, unless the lock is free. Its
     * value is the holder's {@code value}, and its {@code createRevision} the token.
     *
     * @param name text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<Optional<Item>> holder(String name) {
        return handle.submit("Store.holder", in -> in.readOptional(Item::read), name);
    }

    /**
     * The key that holds the lock {@code name}, read linearizably, unless the lock is free. Its
     * value is the holder's {@code value}, and its {@code createRevision} the token.
     *
     * @param name bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<Optional<Item>> holder(byte[] name) {
        return handle.submit("Store.holder", in -> in.readOptional(Item::read), name);
    }

    /**
     * The store's group: its members, status, snapshots and backups. Do not propose to it.
     * Fails with {@link ErrorCode#NOT_FOUND} if another process runs the node.
     *
     * @return the value
     */
    public Group group() {
        return handle.call("Store.group", Group::read);
    }

    /**
     * The status of the store, as this member has applied it.
     *
     * @return the call, which has begun
     */
    public Pending<StoreStatus> status() {
        return handle.submit("Store.status", StoreStatus::read);
    }

    /**
     * Changes the given limits on all members, atomically. Keys, leases and locks that exceed
     * them stay.
     *
     * @return the call, which has begun
     */
    public Pending<Void> setLimits() {
        return handle.submit("Store.set_limits", ValueReader::readVoid);
    }

    /**
     * Changes the given limits on all members, atomically. Keys, leases and locks that exceed
     * them stay.
     *
     * @param changes the changes
     * @return the call, which has begun
     */
    public Pending<Void> setLimits(LimitChanges changes) {
        return handle.submit("Store.set_limits", ValueReader::readVoid, changes);
    }

    /**
     * Whether the store's node can serve, from whichever process runs it. Use it as the probe
     * for traffic. {@code health} says why it is false.
     *
     * @return the call, which has begun
     */
    public Pending<Boolean> ready() {
        return handle.submit("Store.ready", ValueReader::readBoolean);
    }

    /**
     * The health of the store's node, from whichever process runs it.
     *
     * @return the call, which has begun
     */
    public Pending<Health> health() {
        return handle.submit("Store.health", Health::read);
    }

    /**
     * The metrics of the store's node in the Prometheus text format, from whichever process
     * runs it.
     *
     * @return the call, which has begun
     */
    public Pending<String> metrics() {
        return handle.submit("Store.metrics", ValueReader::readString);
    }
}
