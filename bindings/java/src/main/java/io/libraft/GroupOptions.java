// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The options of a group on one node. Set {@code groupId}, and set {@code initialMembers}
 * to form a new group; all others have defaults.
 */
public final class GroupOptions extends Options {
    /**
     * Begins with the defaults.
     *
     * @param groupId The group's id within the cluster.
     */
    public GroupOptions(long groupId) {
        set("groupId", groupId);
    }

    /**
     * The members that form the group. Give each of them the same full list, in any order, at
     * every start. The group serves no calls until all of them have started. Once it has
     * formed, its membership comes from the data directory, and this list only supplies
     * addresses.
     *
     * <p>With an empty list, the group resumes from the data directory, or waits until another
     * member adds this node. A list of one member is for a group that stays on one node: the
     * group refuses further members, and does not start if it has any. To grow such a group,
     * start it without a list.
     *
     * @param nodeId the id of one more member
     * @param address its address
     * @return this
     */
    public GroupOptions initialMember(long nodeId, String address) {
        addMember("initialMembers", nodeId, address);
        return this;
    }

    /**
     * The maximum size of a proposal, and of an effect of {@code evaluate} together with its
     * results.
     *
     * @param proposalBytesMax By default 8 MiB; from 1 byte to 32 MiB.
     * @return this
     */
    public GroupOptions proposalBytesMax(long proposalBytesMax) {
        set("proposalBytesMax", proposalBytesMax);
        return this;
    }

    /**
     * How many bytes of this node's proposals may be pending. Above that, calls fail with
     * {@link ErrorCode#BUSY}. Below it, they wait in a queue while the group is overloaded.
     *
     * @param pendingBytesMax By default 256 MiB; from 1 byte to 1 TiB.
     * @return this
     */
    public GroupOptions pendingBytesMax(long pendingBytesMax) {
        set("pendingBytesMax", pendingBytesMax);
        return this;
    }

    /**
     * How many calls of this node may be pending: proposals, reads and others. Above that,
     * calls fail with {@link ErrorCode#BUSY}.
     *
     * @param pendingCountMax By default 1,048,576; from 1 to 4,294,967,296.
     * @return this
     */
    public GroupOptions pendingCountMax(long pendingCountMax) {
        set("pendingCountMax", pendingCountMax);
        return this;
    }

    /**
     * How many bytes of committed entries may wait to be applied on the leader. Above that,
     * proposals wait.
     *
     * @param unappliedBytesMax By default 256 MiB.
     * @return this
     */
    public GroupOptions unappliedBytesMax(long unappliedBytesMax) {
        set("unappliedBytesMax", unappliedBytesMax);
        return this;
    }

    /**
     * How many bytes of entries the leader may send to a member before the member acknowledges
     * them.
     *
     * @param inflightBytesMax By default 16 MiB; from 64 KiB to 1 TiB.
     * @return this
     */
    public GroupOptions inflightBytesMax(long inflightBytesMax) {
        set("inflightBytesMax", inflightBytesMax);
        return this;
    }

    /**
     * How many bytes of entries are kept in memory, for followers and for the state machine.
     *
     * @param entryCacheBytes By default 32 MiB.
     * @return this
     */
    public GroupOptions entryCacheBytes(long entryCacheBytes) {
        set("entryCacheBytes", entryCacheBytes);
        return this;
    }

    /**
     * An automatic snapshot is taken after this many entries. 0 means that the entry count
     * never triggers one. At its default, this limit also waits until the log is as large as
     * the last snapshot, as long as the node has room for that log.
     *
     * @param snapshotEntries By default 100,000.
     * @return this
     */
    public GroupOptions snapshotEntries(long snapshotEntries) {
        set("snapshotEntries", snapshotEntries);
        return this;
    }

    /**
     * An automatic snapshot is taken after this many bytes of log. It comes sooner if that is
     * more than a quarter of the journal ({@code segmentBytes} times {@code segmentsMax}), if
     * the disk is small, or if the logs of all groups together grow too large. 0 means that the
     * size of the log never triggers one. At its default, this limit also waits until the log
     * is as large as the last snapshot, as long as the node has room for that log.
     *
     * @param snapshotLogBytes By default 128 MiB.
     * @return this
     */
    public GroupOptions snapshotLogBytes(long snapshotLogBytes) {
        set("snapshotLogBytes", snapshotLogBytes);
        return this;
    }

    /**
     * How many entries stay in the log after a snapshot covers them, so that a slightly lagging
     * follower needs no snapshot. Fewer stay if they exceed {@code snapshotLogBytes}, or if the
     * logs of all groups together grow too large.
     *
     * @param retainedEntries By default 10,000.
     * @return this
     */
    public GroupOptions retainedEntries(long retainedEntries) {
        set("retainedEntries", retainedEntries);
        return this;
    }

    /**
     * The default timeout of proposals, reads, membership changes and the calls of a store.
     *
     * @param proposalTimeout By default 10 s; from 1 ms to 1 day.
     * @return this
     */
    public GroupOptions proposalTimeout(Duration proposalTimeout) {
        set("proposalTimeout", proposalTimeout);
        return this;
    }

    /**
     * An idempotency key of a proposal is kept for at least this long. The leader's value holds
     * for all members. A store has limits of its own.
     *
     * @param idempotencyWindow By default 10 min; from 1 s to 365 days.
     * @return this
     */
    public GroupOptions idempotencyWindow(Duration idempotencyWindow) {
        set("idempotencyWindow", idempotencyWindow);
        return this;
    }

    /**
     * How many idempotency keys the group keeps, at about 128 bytes of memory each. Above that,
     * new keys fail with {@link ErrorCode#QUOTA_EXCEEDED}. Generated keys count one for each
     * call that a process has had in flight at once. The leader's value holds for all members.
     *
     * @param idempotencyKeysMax By default 2,000,000; from 1 to 16,777,216.
     * @return this
     */
    public GroupOptions idempotencyKeysMax(long idempotencyKeysMax) {
        set("idempotencyKeysMax", idempotencyKeysMax);
        return this;
    }

    /**
     * How long the state machine or the storage may keep a snapshot waiting without progress.
     * After that, a save counts as failed, and a transfer is retried and resumes where it
     * stopped. A snapshot that makes progress has no time limit.
     *
     * @param snapshotTransferTimeout By default 10 min; from 1 ms to 365 days.
     * @return this
     */
    public GroupOptions snapshotTransferTimeout(Duration snapshotTransferTimeout) {
        set("snapshotTransferTimeout", snapshotTransferTimeout);
        return this;
    }

    /**
     * How long {@code restoreSnapshot} may run without reading from the snapshot. After that,
     * the group stops on this node with {@link ErrorCode#RESTORE_FAILED}. A restore that keeps
     * reading has no time limit.
     *
     * @param snapshotRestoreTimeout By default 10 min; from 1 ms to 365 days.
     * @return this
     */
    public GroupOptions snapshotRestoreTimeout(Duration snapshotRestoreTimeout) {
        set("snapshotRestoreTimeout", snapshotRestoreTimeout);
        return this;
    }

    /**
     * The leader transfers leadership to the member with the highest priority, once that member
     * is healthy and has caught up. The target of a requested transfer keeps the leadership,
     * whatever its priority.
     *
     * @param priority By default 0.
     * @return this
     */
    public GroupOptions priority(long priority) {
        set("priority", priority);
        return this;
    }

    /**
     * A new group begins with the newest backup in this archive, which may be of another
     * cluster. Give it to all initial members. It is ignored once the group exists, or if the
     * newest backup in {@code backupTo} is a different one. To restore a group from its own
     * {@code backupTo}, use {@code raftctl restore} instead.
     *
     * @param restoreFrom the value
     * @return this
     */
    public GroupOptions restoreFrom(String restoreFrom) {
        set("restoreFrom", restoreFrom);
        return this;
    }

    /**
     * A new group begins with the newest backup in this archive, which may be of another
     * cluster. Give it to all initial members. It is ignored once the group exists, or if the
     * newest backup in {@code backupTo} is a different one. To restore a group from its own
     * {@code backupTo}, use {@code raftctl restore} instead.
     *
     * @param restoreFrom the value
     * @return this
     */
    public GroupOptions restoreFrom(Storage restoreFrom) {
        set("restoreFrom", restoreFrom);
        return this;
    }

    /**
     * An automatic snapshot is taken when the last one is this old and entries have been
     * applied since. 0 means that age never triggers one. Whatever the trigger, automatic
     * snapshots that block {@code apply} take at most a tenth of the time, as long as the log
     * has room.
     *
     * @param snapshotInterval By default 0.
     * @return this
     */
    public GroupOptions snapshotInterval(Duration snapshotInterval) {
        set("snapshotInterval", snapshotInterval);
        return this;
    }

    /**
     * How often the members compare their states, if entries have been applied since the last
     * comparison. 0 means never. Use it only if equal states produce identical snapshots, which
     * is not true of an unordered map. Each member writes its state as for a snapshot, and only
     * the hash is kept. If saving blocks {@code apply}, comparisons take at most a tenth of the
     * time. Set the same value on all members.
     *
     * @param stateComparisonInterval By default 0.
     * @return this
     */
    public GroupOptions stateComparisonInterval(Duration stateComparisonInterval) {
        set("stateComparisonInterval", stateComparisonInterval);
        return this;
    }

    /**
     * For on-disk state machines only: before this member receives a snapshot, it saves its
     * current state, so that only the differences are transferred. This pays off if the network
     * is slower than the disk, and needs space for the old state in the snapshot directory.
     *
     * @param snapshotReuseState By default false.
     * @return this
     */
    public GroupOptions snapshotReuseState(boolean snapshotReuseState) {
        set("snapshotReuseState", snapshotReuseState);
        return this;
    }

    /**
     * Requires an operator to replace a member whose data directory was emptied. Otherwise, if
     * connections are authenticated ({@code clusterKey} or {@code certificate}), the group
     * readmits the node as a new member, which receives the state and then replaces the old
     * member as a voter.
     *
     * @param refuseEmptiedNodes By default false.
     * @return this
     */
    public GroupOptions refuseEmptiedNodes(boolean refuseEmptiedNodes) {
        set("refuseEmptiedNodes", refuseEmptiedNodes);
        return this;
    }

    /**
     * If the leader has not heard from a voter for this long, a learner that has caught up
     * replaces it. The voter is demoted to a learner, and serves as a standby when it returns.
     * 0 means never.
     *
     * @param standbyAfter By default 0.
     * @return this
     */
    public GroupOptions standbyAfter(Duration standbyAfter) {
        set("standbyAfter", standbyAfter);
        return this;
    }

    /**
     * Application-defined text that all members of the group can read, such as the address of
     * an HTTP server, so that a follower can redirect clients to the leader. At most 256 bytes.
     *
     * @param memberText the value
     * @return this
     */
    public GroupOptions memberText(String memberText) {
        set("memberText", memberText);
        return this;
    }

    /**
     * The newest version that this state machine supports. The active version rises once all
     * members support it, at the same index on all of them, and {@code apply} sees it with each
     * entry. This allows a rolling upgrade that enables new behaviour only when all members are
     * ready. A member that does not support the active version is refused.
     *
     * @param machineVersion By default 0; from 0 to 4,294,967,295.
     * @return this
     */
    public GroupOptions machineVersion(long machineVersion) {
        set("machineVersion", machineVersion);
        return this;
    }

    /**
     * The leader backs up the group to this archive every {@code backupInterval}, and every
     * member reports whether the backups arrive there. Give all members the same archive, and
     * the same options for it. Several groups of a cluster may share an archive. It is a path,
     * s3://bucket/prefix, or a storage of your own.
     *
     * <p>A new group does not form while the archive has backups of it, or cannot be read. It
     * waits for {@code raftctl restore} or {@code raftctl start-empty}.
     *
     * @param backupTo the value
     * @return this
     */
    public GroupOptions backupTo(String backupTo) {
        set("backupTo", backupTo);
        return this;
    }

    /**
     * The leader backs up the group to this archive every {@code backupInterval}, and every
     * member reports whether the backups arrive there. Give all members the same archive, and
     * the same options for it. Several groups of a cluster may share an archive. It is a path,
     * s3://bucket/prefix, or a storage of your own.
     *
     * <p>A new group does not form while the archive has backups of it, or cannot be read. It
     * waits for {@code raftctl restore} or {@code raftctl start-empty}.
     *
     * @param backupTo the value
     * @return this
     */
    public GroupOptions backupTo(Storage backupTo) {
        set("backupTo", backupTo);
        return this;
    }

    /**
     * How often the entries that were applied since the last backup are added to {@code
     * backupTo}. If all disks are lost, so are the writes of about this long.
     *
     * @param backupInterval By default 1 min; from 1 ms to 365 days.
     * @return this
     */
    public GroupOptions backupInterval(Duration backupInterval) {
        set("backupInterval", backupInterval);
        return this;
    }

    /**
     * At least this many of the newest backups stay in {@code backupTo}, full ones and
     * increments alike. A chain is removed when a later one has been verified, and neither this
     * option nor {@code retainedBackupDays} nor {@code backupRetention} keeps any of its
     * backups. If all three are 0, all chains stay. So do those from before a restore, a
     * recovery or a deletion.
     *
     * @param retainedBackups By default 0; from 0 to 100,000.
     * @return this
     */
    public GroupOptions retainedBackups(long retainedBackups) {
        set("retainedBackups", retainedBackups);
        return this;
    }

    /**
     * The last backup of each day (UTC) stays in {@code backupTo}, for this many of the most
     * recent days that have one.
     *
     * @param retainedBackupDays By default 0; from 0 to 100,000.
     * @return this
     */
    public GroupOptions retainedBackupDays(long retainedBackupDays) {
        set("retainedBackupDays", retainedBackupDays);
        return this;
    }

    /**
     * The group stays restorable to any point within this time before its newest backup, even
     * if a clock jumps. It is 0, or at least {@code backupInterval}.
     *
     * @param backupRetention By default 0.
     * @return this
     */
    public GroupOptions backupRetention(Duration backupRetention) {
        set("backupRetention", backupRetention);
        return this;
    }

    /**
     * Encrypts and authenticates the group's backups. {@code raftctl backup-key} generates a
     * key. Older keys may follow it, separated by spaces, and serve only for reading. Without
     * the key, no backup can be restored.
     *
     * @param backupKey the value
     * @return this
     */
    public GroupOptions backupKey(String backupKey) {
        set("backupKey", backupKey);
        return this;
    }

    /**
     * Experimental, and for a store only: keeps its keys in a file in this directory, instead
     * of in memory. The directory is created if it does not exist. Members may differ in this
     * option, but one that has joined its group must be emptied before it adds or drops it.
     *
     * @param storeDirectory the value
     * @return this
     */
    public GroupOptions storeDirectory(Path storeDirectory) {
        set("storeDirectory", storeDirectory);
        return this;
    }

    /**
     * How much of that file a store keeps in its own memory. The system caches the rest.
     *
     * @param storeCacheBytes By default 16 MiB; from 1 MiB to 1 TiB.
     * @return this
     */
    public GroupOptions storeCacheBytes(long storeCacheBytes) {
        set("storeCacheBytes", storeCacheBytes);
        return this;
    }

    /**
     * Experimental: this member is a witness, which votes and keeps the log. Its state machine
     * is never called, and it serves no proposals or reads. A group with a witness needs two
     * full voters. A member that has joined its group must be emptied before it changes this
     * option.
     *
     * @param witness By default false.
     * @return this
     */
    public GroupOptions witness(boolean witness) {
        set("witness", witness);
        return this;
    }

    /**
     * The addresses of some members, which need {@code clientsMax}. If this node is no member
     * when the group starts on it, it asks them to add it, as an admin client. It does so even
     * if it was removed. It never forms a group in this way.
     *
     * @param join the value
     * @return this
     */
    public GroupOptions join(List<String> join) {
        set("join", join);
        return this;
    }

    /**
     * With {@code join}, the node becomes a voter if the group has fewer than this many.
     * Otherwise it is a learner, until it takes the vote of a voter that stops or stays silent,
     * which is then removed. With 0, it never takes a vote.
     *
     * @param joinVoters By default 3; from 0 to 64.
     * @return this
     */
    public GroupOptions joinVoters(long joinVoters) {
        set("joinVoters", joinVoters);
        return this;
    }

    /**
     * The client key for {@code join}, with the role admin, or the path of a file that has it.
     * By default, one is derived from {@code clusterKey}.
     *
     * @param joinKey the value
     * @return this
     */
    public GroupOptions joinKey(String joinKey) {
        set("joinKey", joinKey);
        return this;
    }

    /**
     * Experimental: how long one call of {@code evaluate} may take. After that, its requests
     * fail with {@link ErrorCode#EVALUATE_FAILED}, and the leader hands over.
     *
     * @param evaluateTimeout By default 5 s; from 1 ms to 1 day.
     * @return this
     */
    public GroupOptions evaluateTimeout(Duration evaluateTimeout) {
        set("evaluateTimeout", evaluateTimeout);
        return this;
    }
}
