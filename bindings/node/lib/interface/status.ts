// Generated from core/src/types/status.rs by `make generate`: edit that file.

import type { LibraftError } from '../error';
import type { Leader } from './error';

/** The status of a node. */
export interface NodeStatus {
  /** The cluster's name. */
  cluster: string;
  /** This node's id. */
  nodeId: bigint;
  /**
   * Identifies this data directory. If the directory is emptied, the node gets a new incarnation.
   */
  incarnation: string;
  /** How many times the data directory has been opened. */
  bootCounter: number;
  /** The address that other nodes connect to, with the actual port. */
  address: string;
  /** How many groups run on this node. */
  groups: number;
  /** How many other nodes are connected now. */
  connectedPeers: number;
  /** How many frames (messages between nodes) were refused since the node was opened. */
  refusedFrames: number;
  /** How many connections were refused since the node was opened. */
  refusedConnections: number;
  /** The size of the journal's files in bytes. */
  journalBytes: number;
  /**
   * The size of the checkpoint store in bytes. It holds the entries that were moved out of the
   * journal. 0 if the program has supplied a store of its own.
   */
  checkpointBytes: number;
  /** How many journal segments are in use. */
  segments: number;
  /** Whether new entries are refused because the disk is full. */
  full: boolean;
  /** The error that put the whole node out of service, if there is one. */
  failure?: LibraftError;
  /** Free space on the disk of the log in bytes, as last measured. */
  freeBytes: number;
  /**
   * The free space that the log leaves on its disk, in bytes. New entries are refused if they would
   * use it.
   */
  freeBytesMin: number;
  /** The size of the snapshots in bytes. */
  snapshotBytes: number;
  /**
   * How long the current write to the disk has taken so far, in milliseconds. 0 if there is none.
   */
  diskWaitMs: number;
  /**
   * When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never does,
   * as with `clusterKey`.
   */
  certificateExpiresSeconds: number;
  /** How many snapshots this node is sending. */
  sendingSnapshots: number;
  /** How many more wait for their turn: see `snapshotTransfersMax`. */
  waitingSnapshots: number;
  /** How many of its groups sleep, because they are idle. */
  sleepingGroups: number;
  /** How many of its groups this node leads. */
  ledGroups: number;
  /** Whether the node keeps leadership away from itself: see `drain`. */
  drained: boolean;
}

/**
 * The status of a group's replica on this node. The term and the indexes are 0 until the group has
 * read its log, shortly after its start.
 */
export interface GroupStatus {
  /** The group's id. */
  groupId: bigint;
  /**
   * This replica's number within the group, which is never reused. 0 while the node waits to be
   * added.
   */
  raftId: bigint;
  /**
   * Identifies this formation of the group. A group that is formed again gets a new one. Zero while
   * the group forms.
   */
  formation: string;
  /** The current term. */
  term: bigint;
  /** The index of the first entry in the log. */
  firstIndex: bigint;
  /** The index of the last entry in the log. */
  lastIndex: bigint;
  /** The index of the last committed entry, as far as this replica knows. */
  commitIndex: bigint;
  /** The index up to which the state machine has applied the log. */
  appliedIndex: bigint;
  /** The index of the newest snapshot; 0 if there is none. */
  snapshotIndex: bigint;
  /** How many calls of this node to the group are pending: proposals, reads and others. */
  pendingProposals: number;
  /** Bytes of the pending proposals. */
  pendingBytes: number;
  /** The leader, if it is known. */
  leader?: Leader;
  /** The role of this replica in the group. */
  role: Role;
  /** The error that stopped the group on this node, if there is one. */
  failure?: LibraftError;
  /**
   * A problem that keeps this replica from working normally, if there is one. The replica keeps
   * running, and the warning clears when the problem is resolved.
   */
  warning?: LibraftError;
  /**
   * How many bytes of a snapshot this node has received from another member so far. 0 if no
   * transfer is in progress.
   */
  receivedSnapshotBytes: number;
  /**
   * The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine writes
   * it while it is sent.
   */
  receivedSnapshotTotalBytes: number;
  /**
   * The last index at which the states of all members were compared and found equal. 0 if there is
   * none.
   */
  comparedIndex: bigint;
  /** The active version of the state machine: see `machineVersion`. */
  machineVersion: number;
  /**
   * The feature level of the group: which extensions of the log and message formats it uses. It
   * rises when the group first needs a newer one, and every member's libraft supports it.
   */
  featureLevel: number;
  /**
   * How many more voters may fail before the group becomes unavailable, as last reported by the
   * leader. 0 if there is no leader.
   */
  failuresTolerated: number;
  /**
   * Whether this replica is in service: it is a member, has a working leader, has caught up, and
   * has no warning. If not, the node's health gives the reason.
   */
  healthy: boolean;
  /**
   * Whether the group remains available if this replica stops now. False for a voter that knows no
   * leader.
   */
  canStop: boolean;
  /**
   * A human-readable description of the membership changes that were requested on this node or
   * initiated by it, and of what they are waiting for. Empty if there are none. Only a leader has
   * any.
   */
  pendingChange: string;
  /**
   * The index of the newest backup in `backupTo` that was verified. Only the leader knows it; on
   * other members it is 0.
   */
  backupIndex: bigint;
  /**
   * How long ago a verified backup in `backupTo` was last known to hold the current state, in
   * milliseconds. It stays low while the group is idle. If no backup is known, this is the time
   * since the member became the leader. Only the leader knows it; on other members it is 0.
   */
  backupAgeMs: number;
  /**
   * Why the last scheduled backup or prune failed, if it did. It is retried. Only the leader knows
   * it.
   */
  backupFailure?: LibraftError;
  /**
   * Whether this formation began with a restore or a recovery. An earlier formation may then have
   * acknowledged entries that this one lacks. False until the replica knows its members.
   */
  hasPredecessor: boolean;
}

/**
 * The role of a replica in its group.
 *
 * - `'forming'`: The group is forming or starting, or this node waits to be added.
 * - `'follower'`: Follows a leader.
 * - `'pre-candidate'`: Asks the other voters whether they would vote for it.
 * - `'candidate'`: Asks the other voters for their votes.
 * - `'leader'`: Leads the group.
 * - `'learner'`: Receives all entries but does not vote.
 * - `'stopped'`: Stopped: by the program, by a failure, or because it was removed from the group.
 */
export type Role =
  'forming' | 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner' | 'stopped';

/** A member of a group. */
export interface Member {
  /** The replica's number within the group, which is never reused. */
  raftId: bigint;
  /** The node's id. */
  nodeId: bigint;
  /**
   * Identifies the node's data directory. If the directory is emptied, the node gets a new
   * incarnation.
   */
  incarnation: string;
  /** The address that the node advertises. */
  address: string;
  /** Whether the member votes. */
  role: MemberRole;
  /**
   * The index of the last entry that is known to be in the member's log. Only the leader knows it;
   * on other members it is 0.
   */
  matchIndex: bigint;
  /**
   * The index up to which the member's state machine has applied the log, as the member last
   * reported. Only the leader knows it; on other members it is 0.
   */
  appliedIndex: bigint;
  /**
   * How long ago the leader last heard from the member, in milliseconds. Only the leader knows it;
   * on other members it is 0.
   */
  lastContactMs: number;
  /**
   * How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is in
   * progress.
   */
  sentSnapshotBytes: number;
  /**
   * The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine writes
   * it while it is sent.
   */
  sentSnapshotTotalBytes: number;
  /**
   * The index at which the member's state was last found to differ from that of other members. 0 if
   * there is none.
   */
  differentAtIndex: bigint;
  /** The application-defined text of the member: its `memberText`. */
  text: string;
  /**
   * The newest version of the state machine that the member supports, as it last reported: its
   * `machineVersion`.
   */
  machineVersion: number;
  /**
   * The highest feature level that the member's libraft supports, as the member last reported. Only
   * the leader knows it; on other members it is 0.
   */
  featureLevel: number;
  /**
   * The member's problem, as a human-readable phrase that follows its name: "is behind". Empty if
   * there is none. Only the leader knows it; on other members it is empty.
   */
  problem: string;
}

/**
 * Whether a member votes.
 *
 * - `'voter'`: Votes.
 * - `'learner'`: Receives all entries but does not vote.
 * - `'outgoing'`: Still votes. The membership change in progress demotes or removes it.
 */
export type MemberRole = 'voter' | 'learner' | 'outgoing';
