// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.List;

/**
 * Experimental: this may change in any release. The catalog of a cluster, which creates,
 * moves and deletes groups while the cluster runs. See {@code docs/guides/groups.md}.
 *
 * <p>Any node can make any call, if a majority of the catalog's voters runs. A call fails
 * if it makes no progress for {@code proposalTimeout}; by default it has no other timeout.
 * After an error with an unknown outcome, the decision may be recorded, and the nodes then
 * carry it out.
 */
public final class Catalog extends NativeObject {
    Catalog(Handle handle) {
        super(handle);
    }

    static Catalog read(ValueReader in) {
        return new Catalog(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Catalog withTimeout(Duration timeout) {
        return new Catalog(handle.withTimeout(timeout));
    }

    /**
     * The catalog's own group. Change its members to add a node to the cluster, or to remove
     * one that has no replicas.
     *
     * @return the value
     */
    public Group group() {
        return handle.call("Catalog.group", Group::read);
    }

    /**
     * Completes when the catalog has caught up on this node, and has started the node's groups.
     * Fails with {@link ErrorCode#OPEN_FAILED} if the factory has. The default timeout is 30
     * seconds.
     *
     * @return the call, which has begun
     */
    public Pending<Void> waitReady() {
        return handle.submit("Catalog.wait_ready", ValueReader::readVoid);
    }

    /**
     * Creates a group, which begins empty or from a backup. Completes when it has a leader, and
     * runs on this node if that is a member. Members that are down start it when they return.
     *
     * <p>Fails with {@link ErrorCode#BACKUPS_EXIST} if its id has backups but {@code backup} is
     * not the newest; with the error of the catalog's {@code backupTo} if that, or the backup,
     * cannot be read; {@link ErrorCode#GROUP_EXISTS}; {@link ErrorCode#UNKNOWN_MEMBER} for a
     * node outside the catalog; {@link ErrorCode#UNREACHABLE} if no majority of the members
     * runs; {@link ErrorCode#NO_SPACE}.
     *
     * @param spec the spec
     * @return the call, which has begun
     */
    public Pending<CatalogGroup> createGroup(GroupSpec spec) {
        return handle.submit("Catalog.create_group", CatalogGroup::read, spec);
    }

    /**
     * Moves a group's replica. Completes when the new member has the state and votes, and the
     * old one is removed. To abandon a move that cannot complete, move the replica back.
     *
     * <p>Fails with {@link ErrorCode#GROUP_NOT_FOUND}, {@link ErrorCode#UNKNOWN_MEMBER} or
     * {@link ErrorCode#MEMBERSHIP_INVALID}; {@link ErrorCode#OVERWRITTEN} if another call has
     * undone the move.
     *
     * @param groupId the group id
     * @param fromNode see above
     * @param toNode see above
     * @return the call, which has begun
     */
    public Pending<CatalogGroup> moveReplica(long groupId, long fromNode, long toNode) {
        return handle.submit(
                "Catalog.move_replica", CatalogGroup::read, groupId, fromNode, toNode);
    }

    /**
     * Like {@code moveReplica}, for any new set of members, also a larger or a smaller one.
     *
     * @param groupId the group id
     * @param members the members
     * @return the call, which has begun
     */
    public Pending<CatalogGroup> setMembers(long groupId, List<Long> members) {
        return handle.submit("Catalog.set_members", CatalogGroup::read, groupId, members);
    }

    /**
     * Deletes a group and its data for good. Completes when every member that this node can
     * reach has deleted its replica. Backups stay. Fails with {@link
     * ErrorCode#GROUP_NOT_FOUND}.
     *
     * @param groupId the group id
     * @return the call, which has begun
     */
    public Pending<Void> deleteGroup(long groupId) {
        return handle.submit("Catalog.delete_group", ValueReader::readVoid, groupId);
    }

    /**
     * All groups of the catalog, sorted by id. The read is linearizable.
     *
     * @return the call, which has begun
     */
    public Pending<List<CatalogGroup>> listGroups() {
        return handle.submit("Catalog.list_groups", in -> in.readList(CatalogGroup::read));
    }
}
