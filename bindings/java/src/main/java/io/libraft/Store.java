package io.libraft;

import io.libraft.Pending.Effect;
import io.libraft.StoreCalls.Kind;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * A replicated key-value store with etcd's data model, inside this process: revisions,
 * transactions, watches, leases, and locks with fencing tokens.
 *
 * <pre>{@code
 * try (Store store = Store.open(nodeOptions, groupOptions)) {
 *     store.put("flags/dark-mode", "on").await();
 *     try (Lock lock = store.lock("cron").await()) {
 *         runJobs(lock.token());
 *     }
 * }
 * }</pre>
 *
 * <p><b>Calls.</b> A method that returns a {@link Pending} makes the call, and neither blocks nor
 * throws. {@link Pending#await} blocks for the result. A call that is not awaited reports its error
 * to no one. Calls that are in flight together take effect in any order. Every method may be called
 * from any thread.
 *
 * <p><b>Keys and values</b> are bytes, which a call copies; text is encoded as UTF-8. A key has 1
 * byte to 8 KiB, a value at most 2 MiB.
 *
 * <p><b>Errors.</b> A call waits through elections, and retries where that is safe, for up to
 * {@link GroupOptions#proposalTimeout}. Then it fails with {@link ErrorCode#TIMEOUT}, or with
 * {@link ErrorCode#UNREACHABLE} if no process runs the node. A write without an idempotency key may
 * end with an {@link OutcomeUnknownException}.
 *
 * <p><b>Closing.</b> A store is closed when it is garbage-collected. Calls in flight, and leases
 * and locks that are held, prevent that. A store from {@code open} or {@code attach} works until
 * the JVM halts, so shutdown hooks can use it. One that is still open then ends as in a crash,
 * which loses nothing that was acknowledged. A store from {@link Node#startStore} is closed with
 * its node, as soon as the JVM begins to shut down.
 */
public final class Store extends StoreKeys implements AutoCloseable {
    Store(StoreCalls calls) {
        super(calls);
    }

    /**
     * Opens a node that runs this store and nothing else. Blocks until the node is open, not until
     * the group has a leader. The store has a delivery thread, as {@link Node#open(NodeOptions)}
     * describes.
     *
     * <p>Several processes of one host may open the same directory, with the same options. The
     * first runs the node, and the others reach it through its socket. When it ends, another takes
     * over.
     *
     * @param node the options of the node. Unless they have an address, the node listens on its
     *     address among the initial members. A single member may have port 0 there.
     * @param group the options of the store's group, such as
     *     {@code new GroupOptions(1).initialMember(1, "127.0.0.1:0")}
     * @return the open store
     * @throws LibraftException if an option or an address is wrong, or the data directory cannot be
     *     used
     */
    public static Store open(NodeOptions node, GroupOptions group) {
        LibraftException.required(node, "node");
        LibraftException.required(group, "group");
        LongFunction<byte[]> open = log -> NativeStore.open(node, group, log);
        return new Store(StoreCalls.open("" + node.nodeId(), group.groupId(), open));
    }

    /**
     * Like {@link #attach(Path, long)}, for group 1.
     *
     * @param directory the node's data directory
     * @return the store
     */
    public static Store attach(Path directory) {
        return attach(directory, 1);
    }

    /**
     * Uses a store that another process of this host runs, and never runs its node. Blocks until it
     * is connected. If that process ends, calls wait for its successor.
     *
     * @param directory the node's data directory
     * @param groupId the id of the store's group
     * @return the store
     * @throws LibraftException {@link ErrorCode#UNREACHABLE}, {@link ErrorCode#GROUP_NOT_FOUND} or
     *     {@link ErrorCode#PERMISSION_DENIED}
     */
    public static Store attach(Path directory, long groupId) {
        byte[] path = FlatWriter.path(directory, "directory");
        LibraftException.notNegative(groupId, "groupId");
        LongFunction<byte[]> attach =
                log -> Blocking.call(() -> NativeStore.attach(path, groupId, log));
        return new Store(StoreCalls.open("store", groupId, attach));
    }

    /**
     * Waits until this member has caught up with the leader. Other calls need not wait for this.
     *
     * @param timeout the longest time to wait
     * @return completes when the member serves; fails with {@link ErrorCode#TIMEOUT}
     */
    public Pending<Void> waitReady(Duration timeout) {
        return calls.call(
                Kind.WAIT_READY,
                request -> request.writeTimeout(timeout),
                none -> null);
    }

    /**
     * Reads the current revision, linearizably. An empty store has revision 1, and each transaction
     * that changes something adds 1.
     *
     * @return the revision
     */
    public Pending<Long> revision() {
        return calls.call(Kind.REVISION, FlatReader::readLong);
    }

    /**
     * Watches the changes of a range from now on.
     *
     * @param range the keys
     * @return a watch that has every change that begins after this call has completed
     */
    public Pending<Watch> watch(KeyRange range) {
        return calls.call(
                Kind.WATCH,
                request -> KeyRange.write(request, range),
                reader -> new Watch(this, range, reader.readLong()));
    }

    /**
     * Watches the changes of a range after a revision.
     *
     * @param range the keys
     * @param after a revision, such as {@link Page#revision} or {@link Watch#revision}
     * @return the watch, at once
     */
    public Pending<Watch> watch(KeyRange range, long after) {
        Pending<Watch> watch = new Pending<>(Effect.READ);
        try {
            LibraftException.required(range, "range");
            watch.complete(new Watch(this, range, LibraftException.notNegative(after, "after")));
        } catch (LibraftException error) {
            watch.fail(error);
        }
        return watch;
    }

    /**
     * Reads the next changes of a range, and waits if there are none. A {@link Watch} repeats this
     * call.
     *
     * @param range the keys
     * @param after the revision after which they begin
     * @param timeout after this time, the result has no events. It may have none earlier, to report
     *     how far other keys have advanced: continue after its revision
     * @return the changes; fails with {@link ErrorCode#COMPACTED}, with {@link ErrorCode#NO_LEADER}
     *     if this member has lost contact with its group, or with {@link ErrorCode#TOO_LARGE} if
     *     those of one transaction would take more than a third of the heap
     */
    public Pending<Changes> changes(KeyRange range, long after, Duration timeout) {
        return calls.cancellable(
                Kind.CHANGES,
                request ->
                        KeyRange.write(request, range)
                                .writeUnsigned(after, "after")
                                .writeTimeout(timeout)
                                .writeLong(RESULT_BYTES_MAX),
                Changes::read,
                null);
    }

    /**
     * Drops old history. This also happens automatically: see {@link Limits#history}.
     *
     * @param revision the oldest revision to keep
     * @return fails with {@link ErrorCode#COMPACTED} if that has already happened, or with
     *     {@link ErrorCode#FUTURE_REVISION}
     */
    public Pending<Void> compact(long revision) {
        return calls.call(
                Kind.COMPACT, request -> request.writeUnsigned(revision, "revision"), none -> null);
    }

    /**
     * Takes a lease that the library renews.
     *
     * @param ttl how long the lease lasts without a renewal; from 100 ms to a year. With less than
     *     five election timeouts, a change of leader may cost the lease.
     * @return the lease, which the caller closes
     */
    public Pending<Lease> lease(Duration ttl) {
        return lease(ttl, true);
    }

    /**
     * Takes a lease.
     *
     * @param ttl how long the lease lasts without a renewal
     * @param autoRenew if false, the program calls {@link Lease#renew}, and so loses the lease if
     *     it hangs
     * @return the lease, which the caller closes
     */
    public Pending<Lease> lease(Duration ttl, boolean autoRenew) {
        return calls.cancellable(
                Kind.LEASE,
                request -> request.writeDuration(ttl, "ttl").writeInt(autoRenew ? 1 : 0),
                reader -> new Lease(reader, calls),
                Lease::holder);
    }

    /**
     * Renews a lease for a holder elsewhere, such as a client of this program. This does not extend
     * {@link Lease#validFor}: only {@link Lease#renew} does.
     *
     * @param id the lease's id
     * @return its TTL; fails with {@link ErrorCode#LEASE_LOST}
     */
    public Pending<Duration> renewLease(long id) {
        return onLease(Kind.RENEW_LEASE, id, FlatReader::readDuration);
    }

    /**
     * Ends any lease, and deletes its keys. Its holder may count it as valid until its next
     * renewal.
     *
     * @param id the lease's id
     * @return the revision afterwards; fails with {@link ErrorCode#LEASE_LOST}
     */
    public Pending<Long> revokeLease(long id) {
        return onLease(Kind.REVOKE_LEASE, id, FlatReader::readLong);
    }

    /**
     * Reads the status of a lease, linearizably.
     *
     * @param id the lease's id
     * @return the status; empty if the lease has ended
     */
    public Pending<Optional<LeaseInfo>> leaseInfo(long id) {
        return calls.call(
                Kind.LEASE_INFO,
                request -> request.writeUnsigned(id, "id").writeLong(RESULT_BYTES_MAX),
                reader -> reader.readOptional(LeaseInfo::read));
    }

    /**
     * Lists all leases, linearizably.
     *
     * @return their ids, in ascending order
     */
    public Pending<List<Long>> leases() {
        return calls.call(Kind.LEASES, reader -> reader.readList(FlatReader::readLong));
    }

    /**
     * Waits until this call holds a lock, also through elections and outages. Waiters acquire it in
     * the order of their arrival, and a call that fails or is cancelled leaves the queue. A lock is
     * not reentrant. Each holder and each waiter has a key that begins with the name and a slash.
     * To limit the wait, use {@link LockOptions#timeout}; {@link Pending} describes cancellation.
     *
     * @param name the lock's name
     * @return the lock, which the caller closes
     */
    public Pending<Lock> lock(String name) {
        return lock(name, new LockOptions());
    }

    /**
     * Like {@link #lock(String)}, with options.
     *
     * @param name the lock's name
     * @param options the options
     * @return the lock; fails with {@link ErrorCode#TIMEOUT} after {@link LockOptions#timeout}
     */
    public Pending<Lock> lock(String name, LockOptions options) {
        return lock(lockRequest(() -> Bytes.of(name, "name"), options));
    }

    /**
     * Like {@link #lock(String, LockOptions)}, for bytes.
     *
     * @param name the lock's name
     * @param options the options
     * @return the lock
     */
    public Pending<Lock> lock(byte[] name, LockOptions options) {
        return lock(lockRequest(() -> name, options));
    }

    /**
     * Like {@link #lock(String)}, but does not wait for another holder.
     *
     * @param name the lock's name
     * @return the lock, or empty if it has another holder; fails with {@link ErrorCode#BUSY} while
     *     no lock is granted after a restore or a recovery
     */
    public Pending<Optional<Lock>> tryLock(String name) {
        return tryLock(name, new LockOptions());
    }

    /**
     * Like {@link #tryLock(String)}, with options.
     *
     * @param name the lock's name
     * @param options the options
     * @return the lock, or empty
     */
    public Pending<Optional<Lock>> tryLock(String name, LockOptions options) {
        return tryLock(lockRequest(() -> Bytes.of(name, "name"), options));
    }

    /**
     * Like {@link #tryLock(String, LockOptions)}, for bytes.
     *
     * @param name the lock's name
     * @param options the options
     * @return the lock, or empty
     */
    public Pending<Optional<Lock>> tryLock(byte[] name, LockOptions options) {
        return tryLock(lockRequest(() -> name, options));
    }

    /**
     * Reads the key that holds a lock, linearizably. Its value is the holder's
     * {@link LockOptions#value(String)}, and its {@code createRevision} the token.
     *
     * @param name the lock's name
     * @return the item; empty if the lock is free
     */
    public Pending<Optional<Item>> holder(String name) {
        return calls.call(
                Kind.HOLDER,
                request -> request.writeBytes(Bytes.of(name, "name")),
                Item::readOptional);
    }

    /**
     * Like {@link #holder(String)}, for bytes.
     *
     * @param name the lock's name
     * @return the item, or empty
     */
    public Pending<Optional<Item>> holder(byte[] name) {
        return calls.call(
                Kind.HOLDER,
                request -> request.writeBytes(LibraftException.required(name, "name")),
                Item::readOptional);
    }

    /**
     * The store's group: its members, status, listeners, snapshots and backups. Do not propose to
     * it.
     *
     * @return the group
     * @throws LibraftException {@link ErrorCode#NOT_FOUND} if another process runs the node
     */
    public Group group() {
        return calls.group();
    }

    /**
     * Reads the status of the store, as this member has applied it.
     *
     * @return the status
     */
    public Pending<StoreStatus> status() {
        return calls.call(Kind.STATUS, StoreStatus::read);
    }

    /**
     * Changes the limits on all members. Keys, leases and locks that exceed them stay. Of two
     * concurrent changes, one may undo the other.
     *
     * @param change gets the current limits, and must not block; such as
     *     {@code limits -> limits.withQuotaBytes(4L << 30)}
     * @return completes when the new limits are in force
     */
    public Pending<Void> setLimits(UnaryOperator<Limits> change) {
        // The linearizable read makes the status current.
        Pending<StoreStatus> current = new Pending<>(Effect.READ);
        current.follow(revision(), revision -> status());
        return new Pending<Void>(Effect.WRITE)
                .follow(current, status -> replaceLimits(change, status.limits()));
    }

    /**
     * Reads {@link Node#health} from whichever process runs the node.
     *
     * @return the health
     */
    public Pending<Health> health() {
        return calls.call(Kind.HEALTH, Health::read);
    }

    /**
     * Reads {@link Node#metrics} from whichever process runs the node.
     *
     * @return the text for Prometheus
     */
    public Pending<String> metrics() {
        return calls.call(Kind.METRICS, FlatReader::readText);
    }

    /**
     * Closes the store in this process, and blocks until it is closed: closes the node that
     * {@code open} has opened, or stops the group that {@link Node#startStore} has started. Waits
     * end with {@link ErrorCode#CLOSED}. Closing a closed store does nothing.
     *
     * <p>Leases and locks that are still held count as lost, and expire after their TTL. They are
     * not revoked, since another thread may still rely on them: close them first.
     *
     * @throws LibraftException as {@link Node#close} does
     */
    @Override
    public void close() {
        calls.close();
    }

    /**
     * Begins to close the store.
     *
     * @return completes when it is closed
     */
    public Pending<Void> closeAsync() {
        return calls.closeAsync();
    }

    private <T> Pending<T> onLease(Kind kind, long id, Function<FlatReader, T> decode) {
        return calls.call(kind, request -> request.writeUnsigned(id, "id"), decode);
    }

    private Pending<Lock> lock(Consumer<FlatWriter> request) {
        return calls.cancellable(Kind.LOCK, request, this::readLock, Lock::holder);
    }

    private Pending<Optional<Lock>> tryLock(Consumer<FlatWriter> request) {
        return calls.cancellable(
                Kind.TRY_LOCK,
                request,
                reader -> reader.readOptional(this::readLock),
                lock -> lock.map(Lock::holder).orElse(null));
    }

    private Lock readLock(FlatReader reader) {
        return new Lock(reader, calls);
    }

    private static Consumer<FlatWriter> lockRequest(Supplier<byte[]> name, LockOptions options) {
        return request -> {
            request.writeBytes(LibraftException.required(name.get(), "name"));
            LibraftException.required(options, "options").write(request);
        };
    }

    private Pending<Void> replaceLimits(UnaryOperator<Limits> change, Limits current) {
        Limits limits = LibraftException.required(change, "change").apply(current);
        LibraftException.required(limits, "the result of change");
        return calls.call(Kind.SET_LIMITS, limits::write, none -> null);
    }
}
