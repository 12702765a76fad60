package io.libraft.testing;

import static io.libraft.testing.Cleanup.closeAfter;
import static io.libraft.testing.Cleanup.closeAll;
import static io.libraft.testing.Cleanup.delete;

import io.libraft.ClosedException;
import io.libraft.ErrorCode;
import io.libraft.Group;
import io.libraft.GroupStatus;
import io.libraft.Libraft;
import io.libraft.LibraftException;
import io.libraft.Member;
import io.libraft.MemberRole;
import io.libraft.Node;
import io.libraft.NodeOptions;
import io.libraft.Role;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Nodes that can be stopped, emptied and restarted, with real logs and loopback connections.
 *
 * <p>The methods block, and one thread at a time may call them. A node id that the cluster does not
 * have causes an {@link IllegalArgumentException}. A node in the wrong state, and a wait that times
 * out or is interrupted, cause an {@link IllegalStateException}.
 *
 * @param <T> what the {@link Starter} returns
 */
public final class Cluster<T> implements AutoCloseable {
    /** With the default of ten ticks, an election begins after 0.2 to 0.4 s. */
    private static final Duration TICK = Duration.ofMillis(20);

    private static final Duration POLL = Duration.ofMillis(10);

    private final Starter<T> starter;
    private final Duration timeout;
    private final Consumer<NodeOptions> nodeOptions;

    /** Only an authenticated node is readmitted after it was emptied. */
    private final String clusterKey = Libraft.generateClusterKey();

    private final Path folder;
    private final Map<Long, Integer> emptied = new TreeMap<>();
    private final Map<Long, String> addresses = new TreeMap<>();
    private final List<SocketChannel> portHolders = new ArrayList<>();
    private final Map<Long, ClusterNode> nodes = new TreeMap<>();
    private final Map<Long, T> programs = new HashMap<>();
    private boolean closed;

    private Cluster(Starter<T> starter, ClusterOptions options) {
        this.starter = Objects.requireNonNull(starter, "starter");
        timeout = options.timeout;
        nodeOptions = options.nodeOptions;
        try {
            folder = Files.createTempDirectory(options.directory, "libraft-");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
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
            for (long id = 1; id <= options.size; id++) {
                cluster.addresses.put(id, cluster.reserveAddress());
            }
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
            delete(folderOf(id));
            // A callback that has outlasted its node must not find the next files.
            emptied.merge(id, 1, Integer::sum);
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
        long deadline = System.nanoTime() + timeout.toNanos();
        for (ClusterNode node : nodes.values()) {
            if (node.catalog != null) {
                waitForGroup(node, node.catalog.group(), deadline);
                try {
                    node.catalog.waitReady(timeLeft(deadline));
                } catch (ClosedException e) {
                    // The test has stopped it.
                }
            }
            node.knownGroups().values().forEach(group -> waitForGroup(node, group, deadline));
        }
    }

    /**
     * Like {@link #leader(long)}, for a cluster with only one group.
     *
     * @return the id of the node that leads it
     */
    public long leader() {
        List<Long> known = groupIds();
        if (known.size() != 1) {
            throw new IllegalStateException("name one of the running nodes' groups: " + known);
        }
        return leader(known.get(0));
    }

    /**
     * Waits until a running node leads a group. On a busy host, the leadership can move at any
     * time.
     *
     * @param groupId the group's id
     * @return the node's id
     */
    public long leader(long groupId) {
        if (!groupIds().contains(groupId)) {
            throw new IllegalArgumentException(
                    "`groupId` must be one of the groups of the running nodes: " + groupIds());
        }
        long deadline = System.nanoTime() + timeout.toNanos();
        return waitFor("a leader of group " + groupId, deadline, () -> findLeader(groupId));
    }

    /** Stops all nodes, and deletes their data. Throws as {@link #stop} does, but closes anyway. */
    @Override
    public void close() {
        if (closed) {
            return;
        }
        List<AutoCloseable> resources = new ArrayList<>();
        resources.add(() -> stop(nodes.keySet().stream().mapToLong(id -> id).toArray()));
        resources.addAll(portHolders);
        resources.add(() -> delete(folder));
        try {
            closeAll(resources);
        } finally {
            closed = true;
        }
    }

    private void startNode(long id) {
        Path ownFiles = folderOf(id).resolve("program");
        NodeOptions options =
                new NodeOptions("test", id, folderOf(id).resolve("libraft"))
                        .listenAddress(addresses.get(id))
                        .clusterKey(clusterKey)
                        .tick(TICK);
        nodeOptions.accept(options);
        Map<Long, String> members = Collections.unmodifiableMap(addresses);
        ClusterNode node = new ClusterNode(id, Node.open(options), ownFiles, members);
        nodes.put(id, node);
        try {
            Files.createDirectories(ownFiles);
            programs.put(id, starter.start(node));
        } catch (Throwable error) {
            throw closeAfter(error, () -> stop(id));
        }
    }

    private void waitForGroup(ClusterNode node, Group group, long deadline) {
        waitFor(
                "group " + group.groupId() + " on node " + node.nodeId(),
                deadline,
                () -> Optional.of(group).filter(it -> isReady(node, it, deadline)));
    }

    private static Duration timeLeft(long deadline) {
        return Duration.ofNanos(Math.max(POLL.toNanos(), deadline - System.nanoTime()));
    }

    private static boolean isReady(ClusterNode node, Group group, long deadline) {
        try {
            group.waitReady(timeLeft(deadline));
        } catch (ClosedException e) {
            return true; // the test has stopped or removed the group
        } catch (LibraftException e) {
            if (e.retriable() || e.code() == ErrorCode.TIMEOUT) {
                return false;
            }
            throw e;
        }
        UUID incarnation = node.node().status().incarnation();
        for (Member member : group.members()) {
            boolean isOld =
                    member.nodeId() == node.nodeId() && !member.incarnation().equals(incarnation);
            if (isOld || member.role() == MemberRole.OUTGOING) {
                return false;
            }
        }
        return true;
    }

    private List<Long> groupIds() {
        Stream<Long> all =
                nodes.values().stream().flatMap(node -> node.knownGroups().keySet().stream());
        return all.distinct().sorted().toList();
    }

    private Optional<Long> findLeader(long groupId) {
        Map<Long, GroupStatus> statuses = new TreeMap<>();
        for (ClusterNode node : nodes.values()) {
            Group group = node.knownGroups().get(groupId);
            if (group != null) {
                statuses.put(node.nodeId(), group.status());
            }
        }
        long term = statuses.values().stream().mapToLong(GroupStatus::term).max().orElse(0);
        statuses.values().removeIf(status -> status.role() != Role.LEADER || status.term() < term);
        return statuses.keySet().stream().findFirst();
    }

    private <F> F waitFor(String what, long deadline, Supplier<Optional<F>> find) {
        while (true) {
            Optional<F> found = find.get();
            if (found.isPresent()) {
                return found.get();
            }
            if (System.nanoTime() - deadline >= 0) {
                throw new IllegalStateException(timeoutMessage(what));
            }
            try {
                Thread.sleep(POLL.toMillis());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted while waiting for " + what, e);
            }
        }
    }

    private String timeoutMessage(String what) {
        StringBuilder message = new StringBuilder();
        message.append("waited " + timeout.toMillis() + " ms for " + what);
        message.append("; the running nodes are " + running());
        for (ClusterNode node : nodes.values()) {
            for (String problem : node.node().health().problems()) {
                message.append("\nnode " + node.nodeId() + ": " + problem);
            }
        }
        return message.toString();
    }

    /** A bound socket that does not listen keeps the port while the node is stopped. */
    private String reserveAddress() throws IOException {
        SocketChannel holder = SocketChannel.open(StandardProtocolFamily.INET);
        portHolders.add(holder);
        holder.setOption(StandardSocketOptions.SO_REUSEADDR, true);
        holder.bind(new InetSocketAddress("127.0.0.1", 0));
        return "127.0.0.1:" + holder.socket().getLocalPort();
    }

    private Path folderOf(long nodeId) {
        return folder.resolve("node-" + nodeId + "-disk-" + emptied.getOrDefault(nodeId, 0));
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
