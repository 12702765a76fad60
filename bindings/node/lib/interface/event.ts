// Generated from core/src/types/event.rs by `make generate`: edit that file.

import type { Code } from './error';
import type { Role } from './status';

/** Something that happened to a group on this node. */
export type GroupEvent =
  | RoleEvent
  | LeaderEvent
  | MembershipEvent
  | SnapshotTakenEvent
  | SnapshotInstalledEvent
  | FailedEvent
  | SnapshotSendingEvent
  | SnapshotReceivingEvent
  | WarningEvent
  | SnapshotStalledEvent
  | SnapshotInterruptedEvent
  | StateDiffersEvent;

/** This replica's role changed. */
export interface RoleEvent {
  kind: 'role';
  /** The replica's new role. */
  role: Role;
  /** The current term. */
  term: bigint;
}

/** The group has a new leader, or none that this replica knows of. */
export interface LeaderEvent {
  kind: 'leader';
  /**
   * The leader; the node that sends or receives the snapshot; or the one whose state differs.
   * Missing if there is none.
   */
  nodeId?: bigint;
  /** The current term. */
  term: bigint;
}

/** A new membership has taken effect. */
export interface MembershipEvent {
  kind: 'membership';
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
}

/** This node took a snapshot of its state machine. */
export interface SnapshotTakenEvent {
  kind: 'snapshot-taken';
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
  /** The size of the snapshot; during a transfer, the bytes sent or received so far. */
  bytes: number;
}

/** This node restored its state machine from a snapshot that another member sent. */
export interface SnapshotInstalledEvent {
  kind: 'snapshot-installed';
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
}

/** The group is out of service on this node. The group's status says why. */
export interface FailedEvent {
  kind: 'failed';
}

/**
 * This node is sending a snapshot to another node. The event is emitted at the start of the
 * transfer, then after every 16 MiB, and at the end.
 */
export interface SnapshotSendingEvent {
  kind: 'snapshot-sending';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId: bigint;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
  /** The size of the snapshot; during a transfer, the bytes sent or received so far. */
  bytes: number;
  /**
   * The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  totalBytes: number;
}

/**
 * This node is receiving a snapshot from another node. The event is emitted at the start of the
 * transfer, then after every 16 MiB, and at the end.
 */
export interface SnapshotReceivingEvent {
  kind: 'snapshot-receiving';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId: bigint;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
  /** The size of the snapshot; during a transfer, the bytes sent or received so far. */
  bytes: number;
  /**
   * The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  totalBytes: number;
}

/**
 * The warning in the group's status appeared, changed or disappeared. A warning is a problem that
 * keeps this replica from working normally.
 */
export interface WarningEvent {
  kind: 'warning';
}

/**
 * A snapshot transfer to or from this node has made no progress for 10 seconds. It continues if the
 * other node responds within `snapshotTransferTimeoutMs`.
 */
export interface SnapshotStalledEvent {
  kind: 'snapshot-stalled';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId: bigint;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
  /** The size of the snapshot; during a transfer, the bytes sent or received so far. */
  bytes: number;
  /**
   * The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  totalBytes: number;
}

/**
 * A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
 * from the data already received.
 */
export interface SnapshotInterruptedEvent {
  kind: 'snapshot-interrupted';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId: bigint;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
  /** The size of the snapshot; during a transfer, the bytes sent or received so far. */
  bytes: number;
  /**
   * The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
   * writes it while it is sent.
   */
  totalBytes: number;
  /** The cause. The log of the process has the message. */
  code: Code;
}

/**
 * This member's state differs from that of other members after applying the same entries. If no
 * majority has equal states, the event is emitted for each member. See `stateComparisonIntervalMs`.
 */
export interface StateDiffersEvent {
  kind: 'state-differs';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId: bigint;
  /**
   * The index that the event is about: the snapshot's, the one since which the membership is in
   * force, or the one at which states were compared.
   */
  index: bigint;
}
