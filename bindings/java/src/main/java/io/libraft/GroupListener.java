// Generated from core/src/types/event.rs by `make generate`: edit that file.

package io.libraft;

import java.util.OptionalLong;

/**
 * Receives the events of a group on this node. Override the methods that you need.
 *
 * <p><b>Threads.</b> The node's delivery thread, or its executor, calls the listener with one event
 * of a group at a time, in order. While a listener blocks, up to 1,024 events wait for it; later
 * ones are lost. Exceptions of a listener are logged.
 */
public interface GroupListener {

    /**
     * This replica's role changed.
     *
     * @param role The replica's new role.
     * @param term The current term.
     */
    default void onRole(Role role, long term) {}

    /**
     * The group has a new leader, or none that this replica knows of.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs. Empty if there is none.
     * @param term The current term.
     */
    default void onLeader(OptionalLong nodeId, long term) {}

    /**
     * A new membership has taken effect.
     *
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     */
    default void onMembership(long index) {}

    /**
     * This node took a snapshot of its state machine.
     *
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     * @param bytes The size of the snapshot; during a transfer, the bytes sent or received so far.
     */
    default void onSnapshotTaken(long index, long bytes) {}

    /**
     * This node restored its state machine from a snapshot that another member sent.
     *
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     */
    default void onSnapshotInstalled(long index) {}

    /** The group is out of service on this node. The group's status says why. */
    default void onFailed() {}

    /**
     * This node is sending a snapshot to another node. The event is emitted at the start of the
     * transfer, then after every 16 MiB, and at the end.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs.
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     * @param bytes The size of the snapshot; during a transfer, the bytes sent or received so far.
     * @param totalBytes The size of the snapshot in transfer. 0 if it is unknown, because an
     *     on-disk state machine writes it while it is sent.
     */
    default void onSnapshotSending(long nodeId, long index, long bytes, long totalBytes) {}

    /**
     * This node is receiving a snapshot from another node. The event is emitted at the start of the
     * transfer, then after every 16 MiB, and at the end.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs.
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     * @param bytes The size of the snapshot; during a transfer, the bytes sent or received so far.
     * @param totalBytes The size of the snapshot in transfer. 0 if it is unknown, because an
     *     on-disk state machine writes it while it is sent.
     */
    default void onSnapshotReceiving(long nodeId, long index, long bytes, long totalBytes) {}

    /**
     * The warning in the group's status appeared, changed or disappeared. A warning is a problem
     * that keeps this replica from working normally.
     */
    default void onWarning() {}

    /**
     * A snapshot transfer to or from this node has made no progress for 10 seconds. It continues if
     * the other node responds within {@code snapshotTransferTimeout}.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs.
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     * @param bytes The size of the snapshot; during a transfer, the bytes sent or received so far.
     * @param totalBytes The size of the snapshot in transfer. 0 if it is unknown, because an
     *     on-disk state machine writes it while it is sent.
     */
    default void onSnapshotStalled(long nodeId, long index, long bytes, long totalBytes) {}

    /**
     * A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
     * from the data already received.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs.
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     * @param bytes The size of the snapshot; during a transfer, the bytes sent or received so far.
     * @param totalBytes The size of the snapshot in transfer. 0 if it is unknown, because an
     *     on-disk state machine writes it while it is sent.
     * @param code The cause. The log of the process has the message.
     */
    default void onSnapshotInterrupted(
            long nodeId, long index, long bytes, long totalBytes, ErrorCode code) {}

    /**
     * This member's state differs from that of other members after applying the same entries. If no
     * majority has equal states, the event is emitted for each member. See {@code
     * stateComparisonInterval}.
     *
     * @param nodeId The leader; the node that sends or receives the snapshot; or the one whose
     *     state differs.
     * @param index The index that the event is about: the snapshot's, the one since which the
     *     membership is in force, or the one at which states were compared.
     */
    default void onStateDiffers(long nodeId, long index) {}
}
