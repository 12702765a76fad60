package io.libraft;

import java.time.Duration;
import java.util.concurrent.Executor;

/**
 * An open node: this process as a member of a cluster, with an identity, an address and a data
 * directory. Every method may be called from any thread.
 *
 * <p>A node stays open until you close it, even if the program no longer refers to it. When the JVM
 * shuts down, it closes all open nodes, and waits for at most three seconds.
 */
public final class Node extends NodeCalls implements AutoCloseable {
    Node(Handle handle) {
        super(handle);
    }

    /**
     * Opens the data directory, recovers the log, and listens. No group runs yet. This blocks,
     * without a timeout.
     *
     * @param options the options of the node
     * @return the open node
     * @throws LibraftException if an option or an address is wrong, or the directory cannot be
     *     used; {@link ErrorCode#CANCELLED} if the thread is interrupted, which it remains
     */
    public static Node open(NodeOptions options) {
        return open(options, null, Pending.FOREVER);
    }

    /**
     * Like {@link #open(NodeOptions)}, with an executor or a timeout.
     *
     * @param options the options of the node
     * @param executor completes each future of the node in a task, so not all of its threads may
     *     wait for such futures. If it throws, a thread of the library runs the task. Null means
     *     {@linkplain Pending the default}.
     * @param timeout the longest time that opening may take
     * @return the open node
     */
    public static Node open(NodeOptions options, Executor executor, Duration timeout) {
        Handle runtime = OpenNodes.CLOSED_AT_EXIT.withTimeout(timeout);
        LibraftException.required(options, "options");
        return Context.open(runtime, executor, "Runtime.open_node", Node::new, options);
    }

    /**
     * Starts a group, or resumes the one in the data directory. Returns at once. If something fails
     * later, such as {@code open} of the state machine, every call of the group reports it.
     *
     * @param options the options of the group
     * @param machine the state machine; its {@code destroy} is called exactly once, even if the
     *     library refuses the start
     * @return the group
     * @throws LibraftException if an option is wrong, the group runs already, or the node is closed
     */
    public Group startGroup(GroupOptions options, StateMachine machine) {
        Object start = MachineBridge.start(machine, options, handle.context().callbacks);
        return handle.call("Node.start_group", Group::read, start);
    }

    /**
     * Starts the {@link Catalog} on this node, and from then on the groups that it gives this node.
     * Returns at once. Experimental: this may change in any release.
     *
     * @param options those of the catalog's own group, the same on all nodes. The initial members
     *     are its voters, and {@code machineVersion} is ignored. Any other node waits until it is
     *     added to that group, usually as a learner.
     * @param factory supplies the state machines, and deletes their states
     * @return the catalog
     * @throws LibraftException as {@link #startGroup} does, or if the node has a catalog
     */
    public Catalog startCatalog(GroupOptions options, GroupFactory factory) {
        FactoryBridge bridge = new FactoryBridge(factory, handle.context().callbacks);
        return handle.call("Node.start_catalog", Catalog::read, bridge.register(false), options);
    }

    /**
     * Stops all groups, and releases the data directory. Pending calls fail with {@link
     * ErrorCode#CLOSED}. This blocks until running callbacks have returned, by default without a
     * timeout, and even if the thread is interrupted. Closing a closed node does nothing.
     *
     * @throws LibraftException the failure of a callback that stopped a group, unless a call has
     *     reported it; or an error of the disk. The node is closed anyway. In a callback this fails
     *     with {@link ErrorCode#WOULD_DEADLOCK}; the node has then only begun to close.
     */
    @Override
    public void close() {
        handle.context().close(handle, "Node.close");
    }

    /**
     * Like {@link #close}, without blocking.
     *
     * @return completes when the data directory can be opened again
     */
    public Pending<Void> closeAsync() {
        return handle.context().closeAsync(handle, "Node.close");
    }

    @Override
    void discard() {
        closeAsync();
    }
}
