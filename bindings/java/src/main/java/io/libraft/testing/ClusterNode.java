package io.libraft.testing;

import io.libraft.Catalog;
import io.libraft.Group;
import io.libraft.GroupFactory;
import io.libraft.GroupOptions;
import io.libraft.Node;
import io.libraft.StateMachine;
import io.libraft.Store;
import io.libraft.internal.ClusterCalls;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import java.util.Objects;

/** One run of a node of a {@link Cluster}, from its start to its stop. */
public final class ClusterNode {
    /** In the order of closing: the node is last. */
    final Deque<AutoCloseable> resources = new ArrayDeque<>();

    /** What the program closes before the resources are. */
    final Deque<AutoCloseable> cleanups = new ArrayDeque<>();

    private final long nodeId;
    private final ClusterCalls calls;
    private final Node node;
    private final Path directory;
    private final Map<Long, String> initialMembers;

    ClusterNode(long nodeId, ClusterCalls calls, Path directory, Map<Long, String> members) {
        this.nodeId = nodeId;
        this.calls = calls;
        node = calls.open(nodeId);
        this.directory = directory;
        this.initialMembers = members;
        resources.push(node);
    }

    /**
     * The node's id.
     *
     * @return the id, from 1
     */
    public long nodeId() {
        return nodeId;
    }

    /**
     * The open node. The cluster closes it.
     *
     * @return the node
     */
    public Node node() {
        return node;
    }

    /**
     * A folder for the program's own files. It survives a restart, but not {@link Cluster#empty}.
     *
     * @return the folder, which exists
     */
    public Path directory() {
        return directory;
    }

    /**
     * The addresses of all nodes of the cluster.
     *
     * @return an unmodifiable map, by node id
     */
    public Map<Long, String> initialMembers() {
        return initialMembers;
    }

    /**
     * Like {@link Node#startGroup}, with all nodes as the initial members.
     *
     * @param options options without initial members; they are not changed, and may be reused
     * @param machine the state machine
     * @return the group
     */
    public Group startGroup(GroupOptions options, StateMachine machine) {
        return node.startGroup(withMembers(options), machine);
    }

    /**
     * Starts a store as group 1. So {@code Cluster.open(ClusterNode::startStore)} is a cluster of
     * stores.
     *
     * @return the store
     */
    public Store startStore() {
        return startStore(new GroupOptions(1));
    }

    /**
     * Like {@link Node#startStore}, with all nodes as the initial members.
     *
     * @param options options without initial members; they are not changed, and may be reused
     * @return the store, which is closed when the node stops
     */
    public Store startStore(GroupOptions options) {
        Store store = node.startStore(withMembers(options));
        resources.push(store);
        return store;
    }

    /**
     * Like {@link Node#startCatalog}, with all nodes as its voters.
     *
     * @param options options without initial members; they are not changed, and may be reused
     * @param factory supplies the state machines
     * @return the catalog
     */
    public Catalog startCatalog(GroupOptions options, GroupFactory factory) {
        return node.startCatalog(withMembers(options), factory);
    }

    /**
     * Closes something before the node is closed, and before any node that stops with it. The
     * newest is closed first.
     *
     * @param cleanup a resource, or a lambda
     */
    public void onStop(AutoCloseable cleanup) {
        cleanups.push(Objects.requireNonNull(cleanup, "cleanup"));
    }

    private GroupOptions withMembers(GroupOptions options) {
        GroupOptions copy = calls.copy(Objects.requireNonNull(options, "options"));
        initialMembers.forEach(copy::initialMember);
        return copy;
    }
}
