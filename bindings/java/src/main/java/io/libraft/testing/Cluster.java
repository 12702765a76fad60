package io.libraft.testing;

import static io.libraft.testing.Cleanup.closeAfter;
import static io.libraft.testing.Cleanup.closeAll;
import static io.libraft.testing.Cleanup.delete;

import io.libraft.LibraftException;
import io.libraft.Node;
import io.libraft.internal.ClusterCalls;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.LongStream;

/**
 * Nodes that can be stopped, emptied and restarted, with real logs and loopback connections.
 *
 * <p>The methods block, and one thread at a time may call them. A node id that the cluster does not
 * have causes an {@link IllegalArgumentException}. A node in the wrong state causes an {@link
 * IllegalStateException}, and a wait that times out or is interrupted a {@link LibraftException}.
 *
 * @param <T> what the {@link Starter} returns
 */
public final class Cluster<T> implements AutoCloseable {
    private final Starter<T> starter;
    private final Path folder;
    private final ClusterCalls calls;
    private final Map<Long, String> addresses = new TreeMap<>();
    private final Map<Long, ClusterNode> nodes = new TreeMap<>();
    private final Map<Long, T> programs = new HashMap<>();
    private boolean closed;

    private Cluster(Starter<T> starter, ClusterOptions options) {
        this.starter = Objects.requireNonNull(starter, "starter");
        try {
            folder = Files.createTempDirectory(options.directory, "libraft-");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        try {
            calls = ClusterCalls.create(options.size, folder, options.timeout, options.nodeOptions);
        } catch (RuntimeException error) {
            throw closeAfter(error, () -> delete(folder));
        }
        calls.addresses().forEach(address -> addresses.put(addresses.size() + 1L, address));
    }

    /**
     * Starts three nodes, and waits until their groups are ready.
     *
     * @param <T> what the starter returns
     * @param starter starts what runs on a node
     * @return the cluster, which the caller closes
     */
    public static <T> Cluster<T> open(Starter<T> starter) {
        return open(starter, new ClusterOptions());
    }

    /**
     * Starts a cluster, and waits until its groups are ready.
     *
     * @param <T> what the starter returns
     * @param starter starts what runs on a node
     * @param options the options of the cluster
     * @return the cluster, which the caller closes
     */
    public static <T> Cluster<T> open(Starter<T> starter, ClusterOptions options) {
        Cluster<T> cluster = new Cluster<>(starter, options);
        try {
            cluster.start(LongStream.rangeClosed(1, options.size).toArray());
            return cluster;
        } catch (Throwable error) {
            throw closeAfter(error, cluster);
        }
    }

    /**
     * What the starter has returned for a running node, at its latest start.
     *
     * @param nodeId its id
     * @return the starter's result
     */
    public T get(long nodeId) {
        return programs.get(node(nodeId).nodeId());
    }

    /**
     * A running node.
     *
     * @param nodeId its id
     * @return the node
     */
    public ClusterNode node(long nodeId) {
        checkState(true, nodeId);
        return nodes.get(nodeId);
    }

    /**
     * The ids of all nodes.
     *
     * @return the ids, in ascending order
     */
    public List<Long> nodeIds() {
        return List.copyOf(addresses.keySet());
    }

    /**
     * The ids of the running nodes.
     *
     * @return the ids, in ascending order
     */
    public List<Long> running() {
        return List.copyOf(nodes.keySet());
    }

    /**
     * Closes running nodes. They keep their data and their addresses.
     *
     * @param nodeIds their ids
     * @throws LibraftException the failure of a state machine that no call has reported, as {@link
     *     Node#close} does
     */
    public void stop(long... nodeIds) {
        checkState(true, nodeIds);
        // A cleanup may need a quorum, for example to release a lock.
        List<AutoCloseable> cleanups = new ArrayList<>();
        List<AutoCloseable> resources = new ArrayList<>();
        for (long id : LongStream.of(nodeIds).distinct().toArray()) {
            calls.run("remove", id);
            programs.remove(id);
            ClusterNode node = nodes.remove(id);
            cleanups.addAll(node.cleanups);
            resources.addAll(node.resources);
        }
        cleanups.addAll(resources);
        closeAll(cleanups);
    }

    /**
     * Deletes all data of nodes, as if their disks were lost. Stops those that run.
     *
     * @param nodeIds their ids
     */
    public void empty(long... nodeIds) {
        checkIds(nodeIds);
        stop(LongStream.of(nodeIds).filter(nodes::containsKey).toArray());
        for (long id : nodeIds) {
            calls.run("empty", id);
        }
    }

    /**
     * Starts stopped nodes. If a majority then runs, calls {@link #waitReady}. Use {@link
     * #startWithoutWaiting} if a group on only some of the nodes will still lack its own majority.
     *
     * @param nodeIds their ids
     */
    public void start(long... nodeIds) {
        startWithoutWaiting(nodeIds);
        if (2 * nodes.size() > addresses.size()) {
            waitReady();
        }
    }

    /**
     * Starts stopped nodes, and does not wait for their groups.
     *
     * @param nodeIds their ids
     */
    public void startWithoutWaiting(long... nodeIds) {
        checkState(false, nodeIds);
        LongStream.of(nodeIds).distinct().forEach(this::startNode);
    }

    /**
     * Stops running nodes, and starts them again.
     *
     * @param nodeIds their ids
     */
    public void restart(long... nodeIds) {
        stop(nodeIds);
        start(nodeIds);
    }

    /**
     * Waits until each running node has applied all that its groups have committed so far. Also
     * waits until emptied nodes have replaced their old members, so that another node may be
     * stopped next.
     *
     * @throws LibraftException the failure of a group, if it has one
     */
    public void waitReady() {
        calls.waitReady();
    }

    /**
     * Like {@link #leader(long)}, for a cluster with only one group.
     *
     * @return the id of the node that leads it
     */
    public long leader() {
        return calls.leader(null);
    }

    /**
     * Waits until a running node leads a group. On a busy host, the leadership can move at any
     * time.
     *
     * @param groupId the group's id
     * @return the node's id
     */
    public long leader(long groupId) {
        return calls.leader(groupId);
    }

    /** Stops all nodes, and deletes their data. Throws as {@link #stop} does, but closes anyway. */
    @Override
    public void close() {
        if (closed) {
            return;
        }
        List<AutoCloseable> resources = new ArrayList<>();
        resources.add(() -> stop(nodes.keySet().stream().mapToLong(id -> id).toArray()));
        resources.add(() -> calls.run("close"));
        resources.add(() -> delete(folder));
        try {
            closeAll(resources);
        } finally {
            closed = true;
        }
    }

    private void startNode(long id) {
        Path ownFiles = calls.directory(id);
        Map<Long, String> members = Collections.unmodifiableMap(addresses);
        ClusterNode node = new ClusterNode(id, calls, ownFiles, members);
        nodes.put(id, node);
        try {
            programs.put(id, starter.start(node));
        } catch (Throwable error) {
            throw closeAfter(error, () -> stop(id));
        }
    }

    private void checkIds(long... nodeIds) {
        if (closed) {
            throw new IllegalStateException("the cluster is closed");
        }
        for (long id : nodeIds) {
            if (!addresses.containsKey(id)) {
                throw new IllegalArgumentException(
                        "there is no node " + id + ": the ids are " + nodeIds());
            }
        }
    }

    private void checkState(boolean running, long... nodeIds) {
        checkIds(nodeIds);
        for (long id : nodeIds) {
            if (running != nodes.containsKey(id)) {
                String state = running ? "stopped" : "running already";
                throw new IllegalStateException("node " + id + " is " + state);
            }
        }
    }
}
