package io.libraft;

import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.IntFunction;

/**
 * An open node: this process as a member of a cluster, with an identity, an address and a data
 * directory.
 *
 * <p>Close the node when you no longer need it. If the program refers neither to the node nor to
 * one of its groups, the node begins to close when it is garbage-collected. When the JVM shuts
 * down, it closes all open nodes, and waits for at most two seconds.
 *
 * <p><b>Threads.</b> Every method may be called from any thread. {@code open}, {@link #close},
 * {@link Group#waitReady}, {@link Catalog#waitReady} and {@link Group#stop} block, and interrupts
 * do not end them. No other method blocks. In a callback, the blocking methods fail with
 * {@link ErrorCode#WOULD_DEADLOCK}; {@code close} and {@code stop} begin anyway. A virtual thread
 * releases its carrier while it blocks.
 */
public final class Node implements AutoCloseable {
    private final NativeNode handle;
    private final Deliveries deliveries;
    private final RunningGroups groups = new RunningGroups(this::adopt);

    private Node(NativeNode handle, Deliveries deliveries) {
        this.handle = handle;
        this.deliveries = deliveries;
    }

    /**
     * Opens the data directory, recovers the log, and listens. No group runs yet.
     *
     * <p>A daemon thread of the node, its <em>delivery thread</em>, completes futures and calls
     * listeners. A continuation that runs on this thread must not wait for another call of libraft,
     * because that call would complete on the same thread: {@code join} and {@code get} fail there
     * with {@link ErrorCode#WOULD_DEADLOCK}. If a continuation or a listener takes more than a
     * second, a new thread makes the later deliveries, concurrently with it.
     *
     * @param options the options of the node
     * @return the open node
     * @throws LibraftException if an option or an address is wrong, or the data directory cannot be
     *     used
     */
    public static Node open(NodeOptions options) {
        return openWith(options, null);
    }

    /**
     * Opens a node whose futures are completed, and whose listeners are called, by an executor.
     * Give it one of its own: if all its threads wait for libraft's futures, they wait forever.
     *
     * @param options the options of the node
     * @param executor gets many completions in one task, and decides the order between futures. If
     *     it refuses a task, the delivery thread runs it.
     * @return the open node
     * @throws LibraftException as {@link #open(NodeOptions)} does
     */
    public static Node open(NodeOptions options, Executor executor) {
        return openWith(options, LibraftException.required(executor, "executor"));
    }

    private static Node openWith(NodeOptions options, Executor executor) {
        LibraftException.required(options, "options");
        LogThread log = OpenNodes.enter();
        NativeNode handle;
        Deliveries deliveries;
        try {
            FlatReader opened = FlatReader.answer(NativeNode.open(options, log.pointer()));
            handle = new NativeNode(opened.readLong());
            String name = Long.toString(options.nodeId());
            deliveries = new Deliveries(opened.readLong(), handle.collected(), name, executor);
        } catch (Throwable e) {
            OpenNodes.leave();
            throw e;
        }
        Node node = new Node(handle, deliveries);
        OpenNodes.add(node);
        return node;
    }

    /**
     * Starts a group, or resumes the one in the data directory. Returns at once. If something fails
     * later, such as {@code open} of the state machine, {@link Group#waitReady} and every other
     * call of the group report it.
     *
     * @param options the options of the group
     * @param machine the state machine; its {@code destroy} is called exactly once, even if this
     *     fails
     * @return the group
     * @throws LibraftException if an option is wrong, the group runs already, or the node is closed
     */
    public Group startGroup(GroupOptions options, StateMachine machine) {
        LibraftException.required(machine, "machine");
        MachineBridge bridge;
        try {
            LibraftException.required(options, "options");
            bridge = new MachineBridge(machine, options.groupId());
        } catch (Throwable error) {
            Blocking.run(machine::destroy);
            throw error;
        }
        // A refusal destroys the state machine, which may block.
        byte[] answer =
                Blocking.call(() -> handle.startGroup(options.write(), options.storages(), bridge));
        FlatReader started = FlatReader.answer(answer, bridge);
        NativeGroup group = new NativeGroup(started.readLong());
        CallLimit limit = new CallLimit(options.groupId(), started.readLong(), bridge);
        Group result = new Group(this, null, options.groupId(), group, limit, deliveries);
        groups.add(result);
        return result;
    }

    /**
     * Starts a {@link Store} as a group of this node, beside any other groups. Returns at once. The
     * store uses the node's delivery thread, and is closed with the node at the latest. Other
     * processes can {@linkplain Store#attach(java.nio.file.Path, long) attach} to it.
     *
     * <p>The node is closed as soon as the JVM begins to shut down. A store that the program's
     * shutdown hooks use must come from {@link Store#open} or {@link Store#attach} instead, unless
     * the JVM runs with {@code -Dio.libraft.shutdownHook=false}.
     *
     * @param options the options of the store's group
     * @return the store
     * @throws LibraftException as {@link #startGroup} does
     */
    public Store startStore(GroupOptions options) {
        long groupId = LibraftException.required(options, "options").groupId();
        LogThread log = OpenNodes.enter();
        byte[] answer;
        try {
            answer = handle.startStore(options.write(), options.storages(), log.pointer());
        } finally {
            OpenNodes.leave();
        }
        FlatReader started = FlatReader.answer(answer);
        NativeStore store = new NativeStore(started.readLong());
        StoreCalls calls = new StoreCalls(this, groupId, store, started.readLong(), deliveries);
        groups.add(calls.group());
        return new Store(calls);
    }

    /**
     * Starts the {@link Catalog} on this node, and from then on the groups that it gives this node.
     * Returns at once. A node has at most one catalog.
     *
     * @param options those of the catalog's own group, the same on all nodes. The initial members
     *     are its voters, and {@code machineVersion} is ignored. Any other node waits until it is
     *     added to that group, usually as a learner.
     * @param factory supplies the state machines, and deletes their states
     * @return the catalog
     * @throws LibraftException as {@link #startGroup} does, or if the node has a catalog
     */
    public Catalog startCatalog(GroupOptions options, GroupFactory factory) {
        long groupId = LibraftException.required(options, "options").groupId();
        FactoryBridge bridge =
                new FactoryBridge(LibraftException.required(factory, "factory"), groups);
        FlatReader started =
                FlatReader.answer(handle.startCatalog(options.write(), options.storages(), bridge));
        NativeCatalog catalog = new NativeCatalog(started.readLong());
        NativeGroup own = new NativeGroup(started.readLong());
        CallLimit limit = new CallLimit(groupId, started.readLong(), null);
        Group group = new Group(this, null, groupId, own, limit, deliveries);
        groups.add(group);
        return new Catalog(catalog, group, limit, deliveries.calls());
    }

    /**
     * A group that runs on this node. The program or the catalog may have started it.
     *
     * @param groupId its id
     * @return the group, or empty if there is none
     */
    public Optional<Group> group(long groupId) {
        return Optional.ofNullable(groups.find(groupId));
    }

    /**
     * All groups that run on this node. Those of stores and of the catalog itself are among them.
     *
     * @return an unmodifiable list, sorted by id
     */
    public List<Group> groups() {
        List<Long> ids = FlatReader.answer(handle.groupIds()).readList(FlatReader::readLong);
        return ids.stream().map(groups::find).filter(Objects::nonNull).toList();
    }

    /**
     * Moves the leadership of all groups to other nodes, and keeps it away until {@link #undrain}
     * or a restart. The node keeps its votes, and leads a group only if no other member can.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @return completes when the node leads no group that has another voter; fails with {@link
     *     ErrorCode#TIMEOUT}, which names a group that it still leads. The node stays drained.
     */
    public CompletableFuture<Void> drain(Duration timeout) {
        IntFunction<byte[]> begin =
                token -> handle.drain(token, LibraftException.timeoutMillis(timeout));
        return deliveries.calls().begin(new PendingCall<>(null, 0, done -> null), begin);
    }

    /**
     * Lets the node lead again. Returns at once.
     *
     * @throws ClosedException if the node is closed
     */
    public void undrain() {
        FlatReader.answer(handle.undrain());
    }

    /**
     * Deletes this node's log and snapshots of a group on which no other member relies. Stop the
     * group first. Delete the files of an on-disk state machine yourself, afterwards. These groups
     * can be forgotten:
     *
     * <ul>
     *   <li>One that could not form. It can then be formed again, with other initial members.
     *   <li>One from which this node was removed, if its status had {@code canStop} when it was
     *       last stopped. The node can be added again.
     *   <li>One whose only member is this node. Its id cannot form another group here.
     * </ul>
     *
     * @param groupId its id
     * @return completes when the deletion is durable; fails with {@link ErrorCode#GROUP_NOT_FOUND},
     *     with {@link ErrorCode#GROUP_EXISTS} if the group runs, with {@link
     *     ErrorCode#MEMBERSHIP_INVALID} if other members may rely on this node's data, or with
     *     {@link ErrorCode#BUSY} if its data is still in use: call again
     */
    public CompletableFuture<Void> forgetGroup(long groupId) {
        PendingCall<Void> call = new PendingCall<>(null, 0, done -> null);
        return deliveries
                .calls()
                .beginEnd(call, token -> handle.forgetGroup(groupId, token), () -> {});
    }

    /**
     * Limits how many bytes of snapshots this node sends and receives per second, in place of
     * {@link NodeOptions#snapshotSendBytesPerSecond} and
     * {@link NodeOptions#snapshotReceiveBytesPerSecond}. The limits apply immediately to transfers
     * in progress.
     *
     * @param sendBytesPerSecond to all members together; 0 for no limit
     * @param receiveBytesPerSecond from all members together; 0 for no limit
     * @throws LibraftException if a limit is negative
     */
    public void limitSnapshots(long sendBytesPerSecond, long receiveBytesPerSecond) {
        handle.limitSnapshots(
                LibraftException.notNegative(sendBytesPerSecond, "sendBytesPerSecond"),
                LibraftException.notNegative(receiveBytesPerSecond, "receiveBytesPerSecond"));
    }

    /**
     * The node's metrics in the Prometheus text format. Answer HTTP requests for {@code /metrics}
     * with it, with the content type {@code text/plain; version=0.0.4}.
     *
     * @return the text
     */
    public String metrics() {
        return FlatReader.answer(handle.metrics()).readText();
    }

    /**
     * Whether the node is healthy, why not, and whether its groups remain available without it. Use
     * it for a readiness probe. Never blocks, and also works after the node was closed.
     *
     * @return the health
     */
    public Health health() {
        return deliveries.addStall(Health.read(FlatReader.answer(handle.health())));
    }

    /**
     * Replaces the cluster key, or the certificate, while the node runs. Nodes that are no longer
     * accepted are disconnected. The connections to all others are renewed one after another,
     * without an election.
     *
     * @param credentials the new credentials
     * @throws UsageException if the credentials are invalid, or if the node was opened without any;
     *     then nothing changes
     */
    public void setCredentials(Credentials credentials) {
        byte[] parts = LibraftException.required(credentials, "credentials").parts();
        FlatReader.answer(handle.setCredentials(parts));
    }

    /**
     * Takes over a connection from another node that the program has accepted, for example on the
     * port of its own server. See {@link Connector} for the other end. The peer is authenticated
     * later, like one that connects to {@link NodeOptions#listenAddress}. Any client can make this
     * fail, so a loop that accepts connections must catch {@link LibraftException}.
     *
     * @param channel a connected TCP or Unix channel that no selector has. The object is closed,
     *     also if this fails.
     * @param alreadyRead the bytes of that node that the program has read from it, at most 64 KiB
     * @throws UsageException if the node has neither a key nor a certificate, for any other kind of
     *     channel, or if the peer has already reset the connection
     * @throws UnavailableException if file descriptors have run out
     * @throws ClosedException if the node is closed
     */
    public void accept(SocketChannel channel, byte[] alreadyRead) {
        FlatReader.answer(handle.accept(ConnectorBridge.detach(channel, "channel"), alreadyRead));
    }

    /**
     * The current status of the node.
     *
     * @return the status
     */
    public NodeStatus status() {
        return NodeStatus.read(FlatReader.answer(handle.status()));
    }

    /**
     * Stops all groups, and releases the data directory, which can be opened again when this
     * returns. Pending calls fail with {@link ErrorCode#CLOSED}. Waits for running callbacks, and
     * until all futures are completed, unless an executor completes them. Does not wait for a
     * continuation or a listener that takes more than a second. Closing a closed node does nothing.
     *
     * <p>It does not wait for the stages of a state machine. While one of an on-disk state machine
     * is incomplete, only this process can open the directory: see {@link StateMachine#destroy}.
     *
     * @throws LibraftException the failure of a callback that stopped one of the groups, unless a
     *     call has reported it; or {@link ErrorCode#STORAGE_FAILED} or {@link ErrorCode#IO} if the
     *     last data could not be written. The node is closed anyway. In a callback this fails with
     *     {@link ErrorCode#WOULD_DEADLOCK}; the node has then only begun to close.
     */
    @Override
    public void close() {
        closeNative();
        deliveries.join();
        groups.end();
    }

    /**
     * Begins to close the node.
     *
     * @return completes when the data directory can be opened again; fails as {@link #close} does
     */
    public CompletableFuture<Void> closeAsync() {
        PendingCall<Void> call =
                new PendingCall<>(
                        null,
                        0,
                        done -> {
                            groups.end();
                            return null;
                        });
        return deliveries.calls().beginEnd(call, handle::closeAsync, this::closeNative);
    }

    void beginClose() {
        closeAsync();
    }

    /** Closes without waiting for deliveries, and without reporting groups that failed. */
    void closeNative() {
        FlatReader.answer(handle.close());
    }

    void forget(Group group) {
        groups.remove(group);
    }

    /** Makes the object for a group that the catalog has started. Null if it does not run. */
    private Group adopt(long groupId, CallLimit limit) {
        FlatReader found = FlatReader.answer(handle.group(groupId));
        if (found == null) {
            return null;
        }
        return new Group(this, null, groupId, new NativeGroup(found.readLong()), limit, deliveries);
    }

    @Override
    public String toString() {
        return "Node[" + status().nodeId() + "]";
    }
}
