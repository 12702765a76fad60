package io.libraft;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntFunction;

/**
 * The catalog of a cluster, on one node. It creates, moves and deletes groups. {@link
 * Node#startCatalog} starts it, and it runs until its {@link #group} is stopped or the node is
 * closed.
 *
 * <p><b>Threads.</b> Every method may be called from any thread. Only {@link #waitReady} blocks.
 * Futures complete as those of a {@link Group} do.
 *
 * <p><b>Errors.</b> Any node of the catalog can make any call, if a majority of its voters runs.
 * Otherwise the call fails as {@link Group#propose(byte[])} does. After an error whose outcome is
 * {@link Outcome#UNKNOWN}, the decision may be recorded. The nodes then carry it out, and keep
 * trying until another call replaces it.
 */
public final class Catalog {
    // The kinds of calls, as in `catalog.rs`.
    private static final int WAIT_READY = 0;
    private static final int CREATE_GROUP = 1;
    private static final int MOVE_REPLICA = 2;
    private static final int SET_MEMBERS = 3;
    private static final int DELETE_GROUP = 4;
    private static final int LIST_GROUPS = 5;

    private final NativeCatalog handle;
    private final Group group;
    private final CallLimit limit;
    private final PendingCalls calls;

    Catalog(NativeCatalog handle, Group group, CallLimit limit, PendingCalls calls) {
        this.handle = handle;
        this.group = group;
        this.limit = limit;
        this.calls = calls;
    }

    /**
     * The catalog's own group. Change its members to add a node to the cluster, or to remove one.
     * Do not propose to it. Stopping it leaves the other groups running.
     *
     * @return the group
     */
    public Group group() {
        return group;
    }

    /**
     * Blocks until the catalog has caught up on this node, and {@link Node#group} has each of the
     * node's groups. They may not have a leader yet.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @throws LibraftException {@link ErrorCode#TIMEOUT}, or {@link ErrorCode#OPEN_FAILED} if a
     *     callback of the factory has failed
     */
    public void waitReady(Duration timeout) {
        FlatReader.answer(handle.waitReady(LibraftException.timeoutMillis(timeout)));
    }

    /**
     * Waits as {@link #waitReady} does, without blocking.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @return completes when the catalog is ready
     */
    public CompletableFuture<Void> waitReadyAsync(Duration timeout) {
        return call(WAIT_READY, request -> request.writeTimeout(timeout), done -> null);
    }

    /**
     * Creates a group, which begins empty. Members that are down start it when they return.
     *
     * @param spec its id and members
     * @return completes when the group has a leader, and runs on this node if that is a member;
     *     fails with {@link ErrorCode#GROUP_EXISTS}, with {@link ErrorCode#UNKNOWN_MEMBER} for a
     *     node that is not in the catalog, with {@link ErrorCode#UNREACHABLE} if no majority of the
     *     members runs, or with {@link ErrorCode#NO_SPACE} if no majority of them, or of the
     *     catalog's voters, has space. The outcome is unknown after {@link ErrorCode#TIMEOUT}, if
     *     no majority has started it in time, and after {@link ErrorCode#OPEN_FAILED}, if its state
     *     machine has failed to open on this node.
     */
    public CompletableFuture<CatalogGroup> createGroup(GroupSpec spec) {
        return call(
                CREATE_GROUP,
                request -> LibraftException.required(spec, "spec").write(request),
                CatalogGroup::read);
    }

    /**
     * Moves a group's replica from one node to another. The old node deletes its replica
     * afterwards, or when it returns. The timeout is paused while the state is transferred.
     *
     * <p>The call may be repeated. To abandon a move that cannot complete, move the replica back,
     * or on to a third node.
     *
     * @param groupId the group
     * @param fromNodeId one of its members, or the call fails with {@link ErrorCode#UNKNOWN_MEMBER}
     * @param toNodeId a node of the catalog, or the call fails in the same way. If both are
     *     members, it fails with {@link ErrorCode#MEMBERSHIP_INVALID}.
     * @return completes when the new member has the state and votes, and the old one is removed;
     *     fails with {@link ErrorCode#GROUP_NOT_FOUND}, with {@link ErrorCode#TIMEOUT}, which says
     *     what is missing, or with {@link ErrorCode#OVERWRITTEN} if another call has undone the
     *     move
     */
    public CompletableFuture<CatalogGroup> moveReplica(
            long groupId, long fromNodeId, long toNodeId) {
        return call(
                MOVE_REPLICA,
                request ->
                        request.writeUnsigned(groupId, "groupId")
                                .writeUnsigned(fromNodeId, "fromNodeId")
                                .writeUnsigned(toNodeId, "toNodeId"),
                CatalogGroup::read);
    }

    /**
     * Like {@link #moveReplica}, for any new set of members, also a larger or a smaller one.
     *
     * @param groupId the group
     * @param members the nodes of its voters
     * @return completes when exactly these vote
     */
    public CompletableFuture<CatalogGroup> setMembers(long groupId, List<Long> members) {
        return call(
                SET_MEMBERS,
                request -> request.writeUnsigned(groupId, "groupId").writeIds(members, "members"),
                CatalogGroup::read);
    }

    /**
     * Deletes a group and its data for good. Members that are down delete their replicas when they
     * return. Backups stay.
     *
     * @param groupId the group
     * @return completes when every member that this node can reach has deleted its replica; fails
     *     with {@link ErrorCode#GROUP_NOT_FOUND}, or with {@link ErrorCode#TIMEOUT} if a member is
     *     late
     */
    public CompletableFuture<Void> deleteGroup(long groupId) {
        return call(
                DELETE_GROUP, request -> request.writeUnsigned(groupId, "groupId"), done -> null);
    }

    /**
     * Lists all groups of the cluster's catalog. The read is linearizable.
     *
     * @return completes with an unmodifiable list, sorted by id
     */
    public CompletableFuture<List<CatalogGroup>> listGroups() {
        return call(LIST_GROUPS, request -> {}, reader -> reader.readList(CatalogGroup::read));
    }

    /** If an argument is invalid, the future fails. */
    private <T> CompletableFuture<T> call(
            int kind, Consumer<FlatWriter> arguments, Function<FlatReader, T> decode) {
        FlatWriter request = new FlatWriter(64).writeByte(kind);
        IntFunction<byte[]> begin = token -> handle.call(token, request.finish());
        try {
            arguments.accept(request);
            return calls.begin(
                    kind == LIST_GROUPS
                            ? PendingCall.ofRead(limit, decode)
                            : new PendingCall<>(limit, 1, decode),
                    begin);
        } catch (LibraftException error) {
            return CallFuture.failed(error);
        }
    }

    @Override
    public String toString() {
        return "Catalog[" + group.groupId() + "]";
    }
}
