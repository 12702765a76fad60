// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.List;

/**
 * A group that was started on this node.
 *
 * <p>A call fails with {@link ErrorCode#BUSY} if too many are pending, and with {@link
 * ErrorCode#CLOSED}, {@link ErrorCode#STOPPED} or the group's failure if the group is out
 * of service. Unless it says otherwise, its default timeout is {@code proposalTimeout}.
 */
abstract class GroupCalls extends NativeObject {
    GroupCalls(Handle handle) {
        super(handle);
    }

    static Group read(ValueReader in) {
        return new Group(in.readHandle());
    }

    /**
     * A view of this object whose calls have another timeout than their default. The objects
     * that they return do not inherit it.
     *
     * @param timeout of each call; {@link Pending#FOREVER} means no limit
     * @return the view, which is cheap to make and may be kept
     */
    public Group withTimeout(Duration timeout) {
        return new Group(handle.withTimeout(timeout));
    }

    /**
     * The id of the group.
     *
     * @return the value
     */
    public long groupId() {
        return handle.call("Group.group_id", ValueReader::readLong);
    }

    /**
     * Completes when the group has a leader, and this replica has applied every entry that was
     * committed before the call. The default timeout is 30 seconds.
     *
     * @return the call, which has begun
     */
    public Pending<Void> waitReady() {
        return handle.submit("Group.wait_ready", ValueReader::readVoid);
    }

    /**
     * Makes a read of the program's own state linearizable. Completes once this replica has
     * applied every entry that was committed before the call: read the state after that.
     * Returns the index up to which it has applied the log.
     *
     * @return the call, which has begun
     */
    public Pending<Long> readIndex() {
        return handle.submit("Group.read_index", ValueReader::readLong);
    }

    /**
     * A linearizable read: returns what the query callback of the state machine answers on this
     * node. Fails with {@link ErrorCode#QUERY_FAILED} or {@link ErrorCode#TOO_LARGE}.
     *
     * @param data text, stored as UTF-8
     * @return the call, which has begun
     */
    public Pending<QueryAnswer> query(String data) {
        return handle.submit("Group.query", QueryAnswer::read, data);
    }

    /**
     * A linearizable read: returns what the query callback of the state machine answers on this
     * node. Fails with {@link ErrorCode#QUERY_FAILED} or {@link ErrorCode#TOO_LARGE}.
     *
     * @param data bytes, which are copied
     * @return the call, which has begun
     */
    public Pending<QueryAnswer> query(byte[] data) {
        return handle.submit("Group.query", QueryAnswer::read, data);
    }

    /**
     * A linearizable read: returns what the query callback of the state machine answers on this
     * node. Fails with {@link ErrorCode#QUERY_FAILED} or {@link ErrorCode#TOO_LARGE}.
     *
     * @param data text, stored as UTF-8
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<QueryAnswer> query(String data, QueryOptions options) {
        return handle.submit("Group.query", QueryAnswer::read, data, options);
    }

    /**
     * A linearizable read: returns what the query callback of the state machine answers on this
     * node. Fails with {@link ErrorCode#QUERY_FAILED} or {@link ErrorCode#TOO_LARGE}.
     *
     * @param data bytes, which are copied
     * @param options the options
     * @return the call, which has begun
     */
    public Pending<QueryAnswer> query(byte[] data, QueryOptions options) {
        return handle.submit("Group.query", QueryAnswer::read, data, options);
    }

    /**
     * Follows the answer to a query, on this node.
     *
     * @param data text, stored as UTF-8
     * @return the result
     */
    public QueryWatch watch(String data) {
        return handle.call("Group.watch", QueryWatch::read, data);
    }

    /**
     * Follows the answer to a query, on this node.
     *
     * @param data bytes, which are copied
     * @return the result
     */
    public QueryWatch watch(byte[] data) {
        return handle.call("Group.watch", QueryWatch::read, data);
    }

    /**
     * Completes when it is worth proposing again after {@link ErrorCode#BUSY} or {@link
     * ErrorCode#NO_SPACE}. The room is the group's, so others may propose first. The default
     * timeout is 30 seconds.
     *
     * @return the call, which has begun
     */
    public Pending<Void> waitForRoom() {
        return handle.submit("Group.wait_for_room", ValueReader::readVoid);
    }

    /**
     * Changes the membership, from any member. All steps take effect together. Returns the
     * index of the change. A node that is added must run the group, started without {@code
     * initialMembers}.
     *
     * <p>The call waits until the change is safe: until the new voters have caught up, and a
     * majority of the future voters responds. To add a voter with a large state, set a long
     * timeout, or repeat the call after {@link ErrorCode#TIMEOUT}: the node stays a learner,
     * and keeps what it has received. It also fails with {@link ErrorCode#MEMBERSHIP_INVALID}
     * or {@link ErrorCode#UNREACHABLE}.
     *
     * @param changes the changes
     * @return the call, which has begun
     */
    public Pending<Long> changeMembership(Change... changes) {
        return handle.submit("Group.change_membership", ValueReader::readLong, (Object) changes);
    }

    /**
     * Transfers the leadership to another voter, which keeps it whatever its {@code priority}.
     * Fails with {@link ErrorCode#NOT_LEADER} on a follower. The default timeout is two
     * election timeouts.
     *
     * @param to see above
     * @return the call, which has begun
     */
    public Pending<Void> transferLeadership(long to) {
        return handle.submit("Group.transfer_leadership", ValueReader::readVoid, to);
    }

    /**
     * Takes a snapshot of this node's state machine, and returns its index once it is durable.
     * After {@link ErrorCode#SAVE_FAILED} the group continues. By default a save that makes
     * progress has no timeout.
     *
     * @return the call, which has begun
     */
    public Pending<Long> takeSnapshot() {
        return handle.submit("Group.take_snapshot", ValueReader::readLong);
    }

    /**
     * Backs up the state to {@code archive} while the group runs, from any replica. The backup
     * includes every entry that was committed before the call. Only data that the archive lacks
     * is written, and an archive may hold backups of many groups.
     *
     * <p>A failed backup does not harm the group. By default one that makes progress has no
     * timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @return the call, which has begun
     */
    public Pending<Backup> backup(String archive) {
        return handle.submit("Group.backup", Backup::read, archive);
    }

    /**
     * Backs up the state to {@code archive} while the group runs, from any replica. The backup
     * includes every entry that was committed before the call. Only data that the archive lacks
     * is written, and an archive may hold backups of many groups.
     *
     * <p>A failed backup does not harm the group. By default one that makes progress has no
     * timeout.
     *
     * @param archive the archive
     * @return the call, which has begun
     */
    public Pending<Backup> backup(Storage archive) {
        return handle.submit("Group.backup", Backup::read, archive);
    }

    /**
     * Experimental: asks for an entry without data once the leader's clock has reached {@code
     * timeMs}, in milliseconds since the Unix epoch. A state machine that evaluates gets an
     * empty request instead. Without a time, it cancels. It never blocks, so a callback may
     * call it.
     *
     * <p>Call it on every member, from the state: only the leader acts on it. The last call
     * wins. The time is cleared before a restore, and before {@code apply} gets what it has
     * asked for.
     */
    public void wakeAt() {
        handle.call("Group.wake_at", ValueReader::readVoid);
    }

    /**
     * Experimental: asks for an entry without data once the leader's clock has reached {@code
     * timeMs}, in milliseconds since the Unix epoch. A state machine that evaluates gets an
     * empty request instead. Without a time, it cancels. It never blocks, so a callback may
     * call it.
     *
     * <p>Call it on every member, from the state: only the leader acts on it. The last call
     * wins. The time is cleared before a restore, and before {@code apply} gets what it has
     * asked for.
     *
     * @param timeMs the time ms
     */
    public void wakeAt(long timeMs) {
        handle.call("Group.wake_at", ValueReader::readVoid, timeMs);
    }

    /**
     * The status of the group's replica on this node. Also works after the group was stopped.
     *
     * @return the result
     */
    public GroupStatus status() {
        return handle.call("Group.status", GroupStatus::read);
    }

    /**
     * The members of the group, as far as this node knows them.
     *
     * @return the result
     */
    public List<Member> members() {
        return handle.call("Group.members", in -> in.readList(Member::read));
    }

    /**
     * The group's events from now on, until it stops. To track the leader, call this first and
     * then read the status: no change is missed in between. If this member leads already, the
     * first event says so.
     *
     * @return the result
     */
    public Events events() {
        return handle.call("Group.events", Events::read);
    }

    /**
     * Stops the group on this node. A leader first transfers the leadership. Pending calls fail
     * with {@link ErrorCode#STOPPED}. The data stays, so the group can be started again. By
     * default the call has no timeout. Stopping a stopped group does nothing.
     *
     * @return the call, which has begun
     */
    public Pending<Void> stop() {
        return handle.submit("Group.stop", ValueReader::readVoid);
    }
}
