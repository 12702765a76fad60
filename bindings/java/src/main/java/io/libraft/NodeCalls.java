// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * An open node: the membership of this process in a cluster. It runs any number of groups.
 */
abstract class NodeCalls extends NativeObject {
    NodeCalls(Handle handle) {
        super(handle);
    }

    static Node read(ValueReader in) {
        return new Node(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Node withTimeout(Duration timeout) {
        return new Node(handle.withTimeout(timeout));
    }

    /**
     * Starts a key-value store as a group of this node, beside any others. Returns at once.
     * Other processes of this host can attach to it.
     *
     * @param options the options
     * @return the result
     */
    public Store startStore(GroupOptions options) {
        return handle.call("Node.start_store", Store::read, options);
    }

    /**
     * Experimental: like {@code startCatalog}, for a catalog whose groups are all stores. Reach
     * one by its group id, with {@code connect}. A client key opens every store.
     *
     * <p>The stores get the catalog's options. With {@code storeDirectory}, each has a folder
     * of its own in that, unless its {@code data} begins with "memory".
     *
     * @param options the options
     * @return the result
     */
    public Catalog startStoreCatalog(GroupOptions options) {
        return handle.call("Node.start_store_catalog", Catalog::read, options);
    }

    /**
     * The group with this id, if it runs on this node.
     *
     * @param groupId the group id
     * @return the result
     */
    public Optional<Group> group(long groupId) {
        return handle.call("Node.group", in -> in.readOptional(Group::read), groupId);
    }

    /**
     * All groups that run on this node, sorted by id.
     *
     * @return the result
     */
    public List<Group> groups() {
        return handle.call("Node.groups", in -> in.readList(Group::read));
    }

    /**
     * A client for the groups of this node, and for all groups of its catalog, wherever they
     * run. It connects as this node, and so needs neither a key nor {@code clientsMax}. Each
     * call returns another client, with connections of its own.
     *
     * @return the result
     */
    public Client client() {
        return handle.call("Node.client", Client::read);
    }

    /**
     * Moves the leadership of all groups to other nodes, and keeps it away until {@code
     * undrain} or a restart. The node keeps its votes. Completes when it leads no group that
     * has another voter.
     *
     * <p>The default timeout is 30 seconds. The node stays drained after it.
     *
     * @return the call, which has begun
     */
    public Pending<Void> drain() {
        return handle.submit("Node.drain", ValueReader::readVoid);
    }

    /** Lets the node lead again. */
    public void undrain() {
        handle.call("Node.undrain", ValueReader::readVoid);
    }

    /**
     * Deletes this node's log and snapshots of a stopped group on which no other member relies:
     * one that could not form, one from which this node was removed, or one without other
     * members. Delete the files of an on-disk state machine afterwards.
     *
     * <p>Fails with {@link ErrorCode#GROUP_NOT_FOUND}; {@link ErrorCode#GROUP_EXISTS} if the
     * group runs; {@link ErrorCode#MEMBERSHIP_INVALID} if others may rely on it; {@link
     * ErrorCode#BUSY} if its data is in use.
     *
     * @param groupId the group id
     * @return the call, which has begun
     */
    public Pending<Void> forgetGroup(long groupId) {
        return handle.submit("Node.forget_group", ValueReader::readVoid, groupId);
    }

    /**
     * Changes the limits on snapshot transfers, also for those in progress. 0 means no limit.
     *
     * @param sendBytesPerSecond the send bytes per second
     * @param receiveBytesPerSecond the receive bytes per second
     */
    public void limitSnapshots(long sendBytesPerSecond, long receiveBytesPerSecond) {
        handle.call(
                "Node.limit_snapshots",
                ValueReader::readVoid,
                sendBytesPerSecond,
                receiveBytesPerSecond);
    }

    /**
     * Replaces the cluster keys or the certificate while the node runs, without an election.
     * Nodes that are no longer accepted are disconnected.
     *
     * <p>Fails with {@link ErrorCode#INVALID_ARGUMENT} if they are invalid, or the node was
     * opened without any.
     */
    public void setCredentials() {
        handle.call("Node.set_credentials", ValueReader::readVoid);
    }

    /**
     * Replaces the cluster keys or the certificate while the node runs, without an election.
     * Nodes that are no longer accepted are disconnected.
     *
     * <p>Fails with {@link ErrorCode#INVALID_ARGUMENT} if they are invalid, or the node was
     * opened without any.
     *
     * @param credentials the credentials
     */
    public void setCredentials(Credentials credentials) {
        handle.call("Node.set_credentials", ValueReader::readVoid, credentials);
    }

    /**
     * The node's metrics in the Prometheus text format. Serve them with the content type {@code
     * text/plain; version=0.0.4}.
     *
     * @return the result
     */
    public String metrics() {
        return handle.call("Node.metrics", ValueReader::readString);
    }

    /**
     * Whether the node can serve in all of its groups. Use it as the probe for traffic, and
     * wait for it in a rolling restart. {@code health} says why it is false.
     *
     * @return the result
     */
    public boolean ready() {
        return handle.call("Node.ready", ValueReader::readBoolean);
    }

    /**
     * The problems that the node has observed, whether it is ready in spite of them, and
     * whether its groups remain available without it.
     *
     * @return the result
     */
    public Health health() {
        return handle.call("Node.health", Health::read);
    }

    /**
     * The status of the node. Also works after it was closed.
     *
     * @return the result
     */
    public NodeStatus status() {
        return handle.call("Node.status", NodeStatus::read);
    }
}
