// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.UUID;

/**
 * A member of a group.
 *
 * @param raftId The replica's number within the group, which is never reused.
 * @param nodeId The node's id.
 * @param incarnation Identifies the node's data directory. If the directory is emptied, the
 *     node gets a new incarnation.
 * @param address The address that the node advertises.
 * @param role Whether the member votes.
 * @param matchIndex The index of the last entry that is known to be in the member's log.
 *     Only the leader knows it; on other members it is 0.
 * @param appliedIndex The index up to which the member's state machine has applied the log,
 *     as the member last reported. Only the leader knows it; on other members it is 0.
 * @param lastContact How long ago the leader last heard from the member, in milliseconds.
 *     Only the leader knows it; on other members it is 0.
 * @param sentSnapshotBytes How many bytes of a snapshot this node has sent to the member so
 *     far. 0 if no transfer is in progress.
 * @param sentSnapshotTotalBytes The size of that snapshot in bytes. 0 if it is unknown,
 *     because an on-disk state machine writes it while it is sent.
 * @param differentAtIndex The index at which the member's state was last found to differ
 *     from that of other members. 0 if there is none.
 * @param text The application-defined text of the member: its {@code memberText}.
 * @param machineVersion The newest version of the state machine that the member supports,
 *     as it last reported: its {@code machineVersion}.
 * @param featureLevel The highest feature level that the member's libraft supports, as the
 *     member last reported. Only the leader knows it; on other members it is 0.
 * @param problem The member's problem, as a human-readable phrase that follows its name:
 *     "is behind". Empty if there is none. Only the leader knows it; on other members it is
 *     empty.
 * @param awaitsVote It is a learner that was a voter until the group was recovered. It gets
 *     its vote back once it has the state, and so does its node if that returns with an
 *     empty data directory.
 */
public record Member(
        long raftId,
        long nodeId,
        UUID incarnation,
        String address,
        MemberRole role,
        long matchIndex,
        long appliedIndex,
        Duration lastContact,
        long sentSnapshotBytes,
        long sentSnapshotTotalBytes,
        long differentAtIndex,
        String text,
        long machineVersion,
        long featureLevel,
        String problem,
        boolean awaitsVote) {
    static Member read(ValueReader in) {
        in.readRecord();
        return new Member(
                in.readLong(),
                in.readLong(),
                in.readUUID(),
                in.readString(),
                Variants.readMemberRole(in),
                in.readLong(),
                in.readLong(),
                in.readDuration(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readString(),
                in.readLong(),
                in.readLong(),
                in.readString(),
                in.readBoolean());
    }
}
