// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.Optional;
import java.util.UUID;

/**
 * The status of a group's replica on this node. The term and the indexes are 0 until the
 * group has read its log, shortly after its start.
 *
 * @param groupId The group's id.
 * @param raftId This replica's number within the group, which is never reused. 0 while the
 *     node waits to be added.
 * @param formation Identifies this formation of the group. A group that is formed again
 *     gets a new one. Zero while the group forms.
 * @param term The current term.
 * @param firstIndex The index of the first entry in the log.
 * @param lastIndex The index of the last entry in the log.
 * @param commitIndex The index of the last committed entry, as far as this replica knows.
 * @param appliedIndex The index up to which the state machine has applied the log.
 * @param snapshotIndex The index of the newest snapshot; 0 if there is none.
 * @param pendingProposals How many calls of this node to the group are pending: proposals,
 *     reads and others.
 * @param pendingBytes Bytes of the pending proposals.
 * @param leader The leader, if it is known.
 * @param role The role of this replica in the group.
 * @param failure The error that stopped the group on this node, if there is one.
 * @param warning A problem that keeps this replica from working normally, if there is one.
 *     The replica keeps running, and the warning clears when the problem is resolved.
 * @param receivedSnapshotBytes How many bytes of a snapshot this node has received from
 *     another member so far. 0 if no transfer is in progress.
 * @param receivedSnapshotTotalBytes The size of that snapshot in bytes. 0 if it is unknown,
 *     because an on-disk state machine writes it while it is sent.
 * @param comparedIndex The last index at which the states of all members were compared and
 *     found equal. 0 if there is none.
 * @param machineVersion The active version of the state machine: see {@code
 *     machineVersion}.
 * @param featureLevel The feature level of the group: which extensions of the log and
 *     message formats it uses. It rises once every member's libraft supports a higher one.
 * @param failuresTolerated How many more voters may fail before the group becomes
 *     unavailable, as last reported by the leader. 0 if there is no leader.
 * @param ready Whether this replica can serve: it is a member, has a working leader, and
 *     has caught up. If not, the node's health gives the reason.
 * @param healthy Whether this replica has no problem at all.
 * @param canStop Whether the group remains available if this replica stops now. False for a
 *     voter that knows no leader.
 * @param pendingChange A human-readable description of the membership changes that were
 *     requested on this node or initiated by it, and of what they are waiting for. Empty if
 *     there are none. Only a leader has any.
 * @param backupIndex The index of the newest backup that this member has seen in its {@code
 *     backupTo}; 0 if there is none.
 * @param backupAge For how long that backup has lacked a change of the state, in
 *     milliseconds. It is 0 while the group is idle. A member that does not lead reports
 *     this as of its last look.
 * @param backupFailure Why the last scheduled backup or look at {@code backupTo} failed, if
 *     it did. It is retried.
 * @param hasPredecessor Whether this formation began with a restore, a recovery, or {@code
 *     raftctl start-empty} outside a catalog. An earlier formation may then have
 *     acknowledged entries that this one lacks. False until the replica knows its members.
 * @param leadingTerm The term in which this member leads, once its state machine has
 *     applied the entries of all earlier terms. Otherwise 0. Events announce its start and
 *     its stop.
 */
public record GroupStatus(
        long groupId,
        long raftId,
        UUID formation,
        long term,
        long firstIndex,
        long lastIndex,
        long commitIndex,
        long appliedIndex,
        long snapshotIndex,
        long pendingProposals,
        long pendingBytes,
        Optional<Leader> leader,
        Role role,
        Optional<LibraftException> failure,
        Optional<LibraftException> warning,
        long receivedSnapshotBytes,
        long receivedSnapshotTotalBytes,
        long comparedIndex,
        long machineVersion,
        long featureLevel,
        long failuresTolerated,
        boolean ready,
        boolean healthy,
        boolean canStop,
        String pendingChange,
        long backupIndex,
        Duration backupAge,
        Optional<LibraftException> backupFailure,
        boolean hasPredecessor,
        long leadingTerm) {
    static GroupStatus read(ValueReader in) {
        in.readRecord();
        return new GroupStatus(
                in.readLong(),
                in.readLong(),
                in.readUUID(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readOptional(Leader::read),
                Variants.readRole(in),
                in.readOptional(LibraftException::read),
                in.readOptional(LibraftException::read),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readBoolean(),
                in.readBoolean(),
                in.readBoolean(),
                in.readString(),
                in.readLong(),
                in.readDuration(),
                in.readOptional(LibraftException::read),
                in.readBoolean(),
                in.readLong());
    }
}
