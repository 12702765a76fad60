// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The options of a node. Set {@code cluster}, {@code nodeId} and {@code directory}; all
 * others have defaults.
 */
public final class NodeOptions extends Options {
    /**
     * Begins with the defaults.
     *
     * @param cluster The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections
     *     from nodes of other clusters.
     * @param nodeId The id of this node, unique within the cluster.
     * @param directory The data directory. The library creates it if it does not exist. Each
     *     node needs its own.
     */
    public NodeOptions(String cluster, long nodeId, Path directory) {
        set("cluster", cluster);
        set("nodeId", nodeId);
        set("directory", directory);
    }

    /**
     * The directory for snapshots, for example on another disk. By default, snapshots are kept
     * in the data directory.
     *
     * @param snapshotDirectory the value
     * @return this
     */
    public NodeOptions snapshotDirectory(Path snapshotDirectory) {
        set("snapshotDirectory", snapshotDirectory);
        return this;
    }

    /**
     * The address to listen on, as {@code host:port} or {@code [ipv6]:port}. With port 0, the
     * system chooses a free port. With "none", the node does not listen. It then needs {@code
     * connector} and {@code advertisedAddress}, and the program passes it the connections of
     * its peers.
     *
     * @param listenAddress By default {@code 127.0.0.1:0}.
     * @return this
     */
    public NodeOptions listenAddress(String listenAddress) {
        set("listenAddress", listenAddress);
        return this;
    }

    /**
     * The address that other nodes connect to, if it differs from the address that this node
     * listens on.
     *
     * @param advertisedAddress the value
     * @return this
     */
    public NodeOptions advertisedAddress(String advertisedAddress) {
        set("advertisedAddress", advertisedAddress);
        return this;
    }

    /**
     * The length of a tick. {@code electionTicks} and {@code heartbeatTicks} count these ticks.
     * The election timeout is {@code tick} times {@code electionTicks}.
     *
     * @param tick By default 100 ms; from 1 ms to 1 min.
     * @return this
     */
    public NodeOptions tick(Duration tick) {
        set("tick", tick);
        return this;
    }

    /**
     * How many ticks a follower waits for a heartbeat before it starts an election. The actual
     * time is random, between this value and twice this value, so that followers do not all
     * start elections at once.
     *
     * @param electionTicks By default 10; from 2 to 100,000.
     * @return this
     */
    public NodeOptions electionTicks(long electionTicks) {
        set("electionTicks", electionTicks);
        return this;
    }

    /**
     * How many ticks pass between two heartbeats of a leader. Must be less than {@code
     * electionTicks}.
     *
     * @param heartbeatTicks By default 1; from 1 to 10,000.
     * @return this
     */
    public NodeOptions heartbeatTicks(long heartbeatTicks) {
        set("heartbeatTicks", heartbeatTicks);
        return this;
    }

    /**
     * The number of threads that call state machines that are not quick. If callbacks block all
     * of these threads, the library starts more.
     *
     * @param applyThreads By default 2; from 1 to 1,024.
     * @return this
     */
    public NodeOptions applyThreads(long applyThreads) {
        set("applyThreads", applyThreads);
        return this;
    }

    /**
     * The maximum size of a journal segment. The journal holds the log of all groups, and a
     * segment is one of its files. Segments are smaller while the log is small, and on a small
     * disk.
     *
     * @param segmentBytes By default 64 MiB; from 1 MiB to 1 GiB.
     * @return this
     */
    public NodeOptions segmentBytes(long segmentBytes) {
        set("segmentBytes", segmentBytes);
        return this;
    }

    /**
     * The journal takes at most this many times {@code segmentBytes} on the disk, except
     * briefly after a large burst. When it is full, the library moves the entries that are
     * still needed from the oldest segment to the checkpoint store, and reuses the segment.
     *
     * @param segmentsMax By default 8; from 2 to 4,096.
     * @return this
     */
    public NodeOptions segmentsMax(long segmentsMax) {
        set("segmentsMax", segmentsMax);
        return this;
    }

    /**
     * How much free space the journal leaves on its disk when it grows. When space runs out,
     * proposals fail with {@link ErrorCode#NO_SPACE}. With the default segments, a value below
     * 40 MiB counts as 40 MiB. The log also allocates a reserve of about 60 MiB, and the disk
     * must have at least 256 MiB.
     *
     * @param freeBytesMin By default 64 MiB.
     * @return this
     */
    public NodeOptions freeBytesMin(long freeBytesMin) {
        set("freeBytesMin", freeBytesMin);
        return this;
    }

    /**
     * Without {@code clusterKey} or {@code certificate}, a node listens only on loopback, and
     * on Linux admits only its own user and root. This option lifts both limits. Connections
     * are then neither encrypted nor authenticated: anyone who can reach the port can read and
     * change the data.
     *
     * @param insecureTransport By default false.
     * @return this
     */
    public NodeOptions insecureTransport(boolean insecureTransport) {
        set("insecureTransport", insecureTransport);
        return this;
    }

    /**
     * The storage for snapshots, instead of {@code snapshotDirectory}: a path,
     * s3://bucket/prefix, or a storage that you implement. Nodes may share a storage, since
     * each uses its own object names.
     *
     * @param snapshotStorage the value
     * @return this
     */
    public NodeOptions snapshotStorage(String snapshotStorage) {
        set("snapshotStorage", snapshotStorage);
        return this;
    }

    /**
     * The storage for snapshots, instead of {@code snapshotDirectory}: a path,
     * s3://bucket/prefix, or a storage that you implement. Nodes may share a storage, since
     * each uses its own object names.
     *
     * @param snapshotStorage the value
     * @return this
     */
    public NodeOptions snapshotStorage(Storage snapshotStorage) {
        set("snapshotStorage", snapshotStorage);
        return this;
    }

    /**
     * How many bytes of snapshots per second this node may send, to all members together. 0
     * means no limit.
     *
     * @param snapshotSendBytesPerSecond By default 0.
     * @return this
     */
    public NodeOptions snapshotSendBytesPerSecond(long snapshotSendBytesPerSecond) {
        set("snapshotSendBytesPerSecond", snapshotSendBytesPerSecond);
        return this;
    }

    /**
     * How many bytes of snapshots per second this node may receive. 0 means no limit.
     *
     * @param snapshotReceiveBytesPerSecond By default 0.
     * @return this
     */
    public NodeOptions snapshotReceiveBytesPerSecond(long snapshotReceiveBytesPerSecond) {
        set("snapshotReceiveBytesPerSecond", snapshotReceiveBytesPerSecond);
        return this;
    }

    /**
     * The directory for the log, for example on a faster disk. By default, the log is kept in
     * the data directory. To move it, stop the node, and move (do not copy) the folder {@code
     * log} of the data directory.
     *
     * @param logDirectory the value
     * @return this
     */
    public NodeOptions logDirectory(Path logDirectory) {
        set("logDirectory", logDirectory);
        return this;
    }

    /**
     * The secret that all nodes of the cluster share. With it, connections between nodes are
     * encrypted, and only nodes that have it can connect. {@code raftctl cluster-key} generates
     * one. To change the key while the cluster runs, see {@code clusterKeys}. The value may
     * also list several keys, separated by spaces.
     *
     * @param clusterKey the value
     * @return this
     */
    public NodeOptions clusterKey(String clusterKey) {
        set("clusterKey", clusterKey);
        return this;
    }

    /**
     * An alternative to {@code clusterKey}: this node's certificate, issued by your own
     * certificate authority. This is the path of a PEM file, or its content. Set {@code
     * privateKey} and {@code authorities} too.
     *
     * @param certificate the value
     * @return this
     */
    public NodeOptions certificate(String certificate) {
        set("certificate", certificate);
        return this;
    }

    /**
     * The private key of {@code certificate}: the path of a PEM file, or its content.
     *
     * @param privateKey the value
     * @return this
     */
    public NodeOptions privateKey(String privateKey) {
        set("privateKey", privateKey);
        return this;
    }

    /**
     * The certificate authorities whose certificates this node accepts: the path of a PEM file,
     * or its content.
     *
     * @param authorities the value
     * @return this
     */
    public NodeOptions authorities(String authorities) {
        set("authorities", authorities);
        return this;
    }

    /**
     * How certificates name the nodes of this cluster: a URI with {@code {node_id}} as a
     * placeholder for the node's id, for example {@code
     * spiffe://example.org/database/{node_id}}. By default it is {@code
     * libraft://{cluster}/node/{node_id}}.
     *
     * @param certificateName the value
     * @return this
     */
    public NodeOptions certificateName(String certificateName) {
        set("certificateName", certificateName);
        return this;
    }

    /**
     * Replaces {@code clusterKey} during key rotation: up to 16 keys. The node authenticates
     * with the first, and accepts nodes that have any of them.
     *
     * @param clusterKeys the value
     * @return this
     */
    public NodeOptions clusterKeys(List<String> clusterKeys) {
        set("clusterKeys", clusterKeys);
        return this;
    }

    /**
     * How many snapshots this node sends at a time, and how many it receives. Each transfer
     * takes a thread and up to 64 MiB of memory. A single peer gets only a share of them.
     *
     * @param snapshotTransfersMax By default 8; from 1 to 256.
     * @return this
     */
    public NodeOptions snapshotTransfersMax(long snapshotTransfersMax) {
        set("snapshotTransfersMax", snapshotTransfersMax);
        return this;
    }

    /**
     * The limit on the memory for the entry caches, pending proposals and unapplied entries of
     * all groups together. A quarter of it is for this node's pending proposals. Each group
     * gets only a share, so a busy group does not starve a quiet one. The memory of the state
     * machines does not count.
     *
     * @param memoryBytesMax By default 2 GiB; from 1 MiB to 1,024 TiB.
     * @return this
     */
    public NodeOptions memoryBytesMax(long memoryBytesMax) {
        set("memoryBytesMax", memoryBytesMax);
        return this;
    }

    /**
     * How many remote clients may be connected to this node's port at a time. With 0, the node
     * serves none. Each client takes a file descriptor, and may connect to every node. Without
     * {@code clusterKey} or {@code certificate}, every client that gets in is an admin.
     *
     * @param clientsMax By default 0; from 0 to 65,536.
     * @return this
     */
    public NodeOptions clientsMax(long clientsMax) {
        set("clientsMax", clientsMax);
        return this;
    }

    /**
     * Compresses the snapshots that this node stores or sends, with Zstandard. Every node reads
     * both forms, so you may change this at any start, node by node. What is already stored
     * stays as it is. Backups are compressed without it.
     *
     * @param snapshotCompression By default false.
     * @return this
     */
    public NodeOptions snapshotCompression(boolean snapshotCompression) {
        set("snapshotCompression", snapshotCompression);
        return this;
    }

    /**
     * The name that nodes share if they may fail together, such as that of a rack or a data
     * centre. A catalog spreads the voters of each group over the zones. At most 64 bytes. By
     * default, it is the host of the node's address.
     *
     * @param zone the value
     * @return this
     */
    public NodeOptions zone(String zone) {
        set("zone", zone);
        return this;
    }

    /**
     * How much stack a callback has on the threads of this node. It has more if the limit of
     * the process ({@code ulimit -s}) is higher. Only the part that is used takes memory.
     *
     * @param callbackStackBytes By default 8 MiB; from 8 MiB to 1 GiB.
     * @return this
     */
    public NodeOptions callbackStackBytes(long callbackStackBytes) {
        set("callbackStackBytes", callbackStackBytes);
        return this;
    }
}
