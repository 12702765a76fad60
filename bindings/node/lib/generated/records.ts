// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

import type { Code, LibraftError } from '../index';

/** Something that a node has observed, and that needs attention if it lasts. */
export interface Problem {
  /** What was observed. Programs can match it. */
  kind: ProblemKind;
  /** Whether it keeps the node from being ready. It follows from the kind. */
  severity: Severity;
  /** The group that it concerns, unless it concerns the whole node. */
  groupId?: bigint;
  /** The other node that it concerns, if there is one. */
  nodeId?: bigint;
  /** When the node first observed it, in seconds since the Unix epoch. 0 in the error of a call. */
  sinceSeconds: number;
  /** The particulars, which may be empty. They may change between versions: do not parse them. */
  detail: string;
  /** The section of the manual that explains the causes, and what to do. */
  link: string;
  /** One line for people, with the group, the sentence of the kind, the detail and the link. */
  message: string;
}

/** Whether a node can serve, and whether it needs attention. `raftctl health` reports the same. */
export interface Health {
  /**
   * Whether the node can serve in all of its groups: its problems are at most warnings. If so, it
   * can take traffic, and a rolling restart can proceed to the next node.
   */
  ready: boolean;
  /** Whether the node has no problem at all. */
  healthy: boolean;
  /** Whether every group of the node remains available if the node stops now. */
  canStop: boolean;
  /** What the node has observed, beginning with the problems that keep it from being ready. */
  problems: Problem[];
}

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
  /** How many connections count towards `clientsMax` now. */
  connectedClients: number;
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

/** The answer to a query. Pass it as `after` to wait for a change. */
export interface QueryAnswer {
  /**
   * Identifies the group's history. A restore or a recovery begins another, whose indexes cannot be
   * compared with these.
   */
  formation: string;
  /**
   * The member had applied the log up to here before the query began. The answer includes all of
   * these entries, and may include later ones.
   */
  index: bigint;
  /** What the state machine has answered. */
  result: Buffer;
}

/**
 * A backup of a group. If it is encrypted and was listed without its key, only the fields that its
 * name reveals are set.
 */
export interface Backup {
  /** The group's id. */
  groupId: bigint;
  /** The index of the last entry that the state includes. */
  index: bigint;
  /** The term of that entry. */
  term: bigint;
  /** The `data` with which a catalog has created the group. */
  data: Buffer;
  /** The length of the state in bytes, as of the full backup of its chain. */
  bytes: number;
  /**
   * The bytes of the state or the entries that were written for it, after compression. 0 if nothing
   * was applied since an earlier backup; `backup` then returns that backup.
   */
  writtenBytes: number;
  /**
   * Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the state
   * after that entry. The folder is a group's id, or any longer part of a name.
   */
  name: string;
  /** The folder of its chain: a full backup and its increments, which are removed together. */
  chain: string;
  /** The name of the cluster. */
  cluster: string;
  /** The formation of the group: see `GroupStatus`. */
  formation: string;
  /** The group's generation; 0 unless a catalog has created it. */
  generation: number;
  /** How many voters the group had. */
  voters: number;
  /** The version of the state machine. */
  machineVersion: number;
  /** When it was made, in seconds since the Unix epoch; 0 if unknown. */
  madeAtSeconds: number;
  /** Whether a catalog has deleted this generation of the group since. */
  isDeleted: boolean;
}

/** The leader of a group, as far as this node knows. */
export interface Leader {
  /** The leader's node id. */
  nodeId: bigint;
  /** The address that the leader advertises to its peers. */
  address: string;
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
   * rises once every member's libraft supports a higher one.
   */
  featureLevel: number;
  /**
   * How many more voters may fail before the group becomes unavailable, as last reported by the
   * leader. 0 if there is no leader.
   */
  failuresTolerated: number;
  /**
   * Whether this replica can serve: it is a member, has a working leader, and has caught up. If
   * not, the node's health gives the reason.
   */
  ready: boolean;
  /** Whether this replica has no problem at all. */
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
   * The index of the newest backup that this member has seen in its `backupTo`; 0 if there is none.
   */
  backupIndex: bigint;
  /**
   * For how long that backup has lacked a change of the state, in milliseconds. It is 0 while the
   * group is idle. A member that does not lead reports this as of its last look.
   */
  backupAgeMs: number;
  /** Why the last scheduled backup or look at `backupTo` failed, if it did. It is retried. */
  backupFailure?: LibraftError;
  /**
   * Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside a
   * catalog. An earlier formation may then have acknowledged entries that this one lacks. False
   * until the replica knows its members.
   */
  hasPredecessor: boolean;
  /**
   * The term in which this member leads, once its state machine has applied the entries of all
   * earlier terms. Otherwise 0. Events announce its start and its stop.
   */
  leadingTerm: bigint;
}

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
  /**
   * It is a learner that was a voter until the group was recovered. It gets its vote back once it
   * has the state, and so does its node if that returns with an empty data directory.
   */
  awaitsVote: boolean;
}

/** What an archive holds. */
export interface BackupList {
  /** The backups of all formations, by group and oldest first. */
  backups: Backup[];
  /** One sentence for each manifest that cannot be read. */
  problems: string[];
}

/** A key and its value, at some revision. */
export interface Item {
  /** The key. Never empty. */
  key: Buffer;
  /** The value. Empty if only keys were asked for. */
  value: Buffer;
  /** The revision that created the key. A key that is deleted and put again gets a new one. */
  createRevision: bigint;
  /** The revision that last modified the key. */
  modRevision: bigint;
  /** How many times the key was put since it was created. */
  version: number;
  /** The lease whose end deletes the key; 0 if there is none. */
  lease: bigint;
}

/** The result of reading a range. */
export interface Page {
  /** In the order of their keys, compared as bytes: ascending, unless the read was in reverse. */
  items: Item[];
  /**
   * The number of items. If the read has asked for a count, the keys beyond the limit are included.
   */
  count: number;
  /** Whether the limit has cut off further items. */
  more: boolean;
  /**
   * The revision of the store when the read began. Unless the query named another, the items are
   * those of this revision, and a watch after it misses no change.
   */
  revision: bigint;
}

/** The result of a transaction. */
export interface TxnResult {
  /** Whether all comparisons held. */
  succeeded: boolean;
  /** One for each operation of the branch that was executed. */
  results: OperationResult[];
  /** The revision of the store after the transaction. */
  revision: bigint;
}

/** One change of one key. */
export interface WatchEvent {
  /** What happened to the key. */
  kind: EventKind;
  /**
   * The key after the change. Its `modRevision` is the revision of the change. After a deletion,
   * the value is empty and the other numbers are 0.
   */
  item: Item;
  /** The key before the change, if it existed. */
  previous?: Item;
}

/** A part of the history of a range. */
export interface Changes {
  /** In the order in which they were applied. A revision is never split between two results. */
  events: WatchEvent[];
  /** The revision through which the events are complete. Continue after it. */
  revision: bigint;
}

/** The status of a lease. */
export interface LeaseInfo {
  /** The lease's id. */
  id: bigint;
  /** The TTL that was granted. */
  ttlMs: number;
  /**
   * An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
   * the holder must use `validForMs`.
   */
  remainingMs: number;
  /** The keys that its end will delete, in order. */
  keys: Buffer[];
}

/**
 * The limits that decide results. They are replicated state, so that all members decide alike: see
 * `setLimits`.
 */
export interface Limits {
  /**
   * Puts and new leases are refused if the keys, their history and the leases would take more than
   * this, in memory or on disk. 1 GiB by default.
   */
  quotaBytes: number;
  /**
   * History is compacted when it is older than this, or earlier if it takes more than half of the
   * quota that the keys leave free. 0 means never by age. Five minutes by default.
   */
  historyMs: number;
  /** An idempotency key is kept for at least this long. Ten minutes by default. */
  idempotencyWindowMs: number;
  /**
   * New idempotency keys are refused if the keys and their results would take more memory than
   * this. 256 MiB by default, in addition to the quota.
   */
  idempotencyBytesMax: number;
  /**
   * The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long. 60
   * seconds by default.
   */
  lockTtlMsMax: number;
  /**
   * How many comparisons a transaction may have, and how many operations in each branch. 128 by
   * default, and at most 65,536.
   */
  operationsMax: number;
}

/** The status of a store, as one member has applied it. */
export interface StoreStatus {
  /** The current revision. */
  revision: bigint;
  /** The oldest revision that can be read; 0 if nothing was compacted. */
  compactedRevision: bigint;
  /** The index of the last entry that the store has applied. */
  appliedIndex: bigint;
  /** How many keys exist. */
  keys: number;
  /** What the keys, their history and the leases count toward the quota. */
  usedBytes: number;
  /** The part of `usedBytes` that a compaction would free. */
  historyBytes: number;
  /** How many leases exist, including those of locks. */
  leases: number;
  /** How many watchers are waiting for a change on this member. */
  watchers: number;
  /** How many idempotency keys are kept. */
  idempotencyKeys: number;
  /** What they count toward `idempotencyBytesMax`. */
  idempotencyBytes: number;
  /** The limits in force. */
  limits: Limits;
}

/**
 * What the catalog records of a group.
 *
 * @experimental
 */
export interface CatalogGroup {
  /** The group's id. */
  groupId: bigint;
  /** Higher than that of any earlier group of the catalog, and less than 2^48. */
  generation: number;
  /** The nodes that have its voters, or are to get them, in ascending order. Empty in `delete`. */
  members: bigint[];
  /** The nodes that keep their replicas until a move is complete. */
  leaving: bigint[];
  /**
   * Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
   * back.
   */
  settled: boolean;
  /** Why the last attempt to settle has failed; empty if none has. It is repeated. */
  problem: string;
  /** The `data` with which it was created. */
  data: Buffer;
  /**
   * Whether a recovery has found no replica with its state. It then has no members, until it is
   * created again from a backup, or deleted.
   */
  lost: boolean;
}

/**
 * What a node has observed. Each kind has a section in `docs/problems.md`.
 *
 * - `'unknown'`: A newer version of libraft has reported a kind that this one does not know.
 * - `'node-failed'`: The node is out of service.
 * - `'node-closed'`: The node was closed.
 * - `'event-loop-stuck'`: The event loop of the node does not run.
 * - `'rolled-back'`: Another node has seen more of this data directory than it holds.
 * - `'no-groups'`: No group runs on this node.
 * - `'work-fails'`: Work has failed, and is being retried.
 * - `'job-hangs'`: Blocking work makes no progress.
 * - `'certificate-expired'`: The certificate of this node has expired.
 * - `'listens-on-loopback'`: This node listens on a loopback address, which other hosts cannot
 *   reach.
 * - `'log-full'`: The log has no space left, and refuses new entries.
 * - `'disk-hangs'`: The disk of this node does not answer.
 * - `'log-behind'`: The journal is full, and entries wait for the checkpoint store.
 * - `'log-unreadable'`: Older entries of the log cannot be read in time.
 * - `'snapshots-unavailable'`: The stored snapshots are not accessible.
 * - `'snapshot-lost'`: The stored snapshot is damaged or gone, so the state may exist only in
 *   memory.
 * - `'snapshots-fail'`: This node cannot save or send snapshots.
 * - `'snapshot-not-stored'`: A snapshot from another member was not stored.
 * - `'backups-fail'`: Scheduled backups fail.
 * - `'snapshot-refused'`: A member has no room for the snapshot that it needs from this node.
 * - `'backup-overdue'`: The state has changed, but this member's `backupTo` has no recent backup of
 *   it.
 * - `'backup-ahead'`: A backup has entries that a recovery of the group has lost.
 * - `'witness-log-grows'`: This witness keeps a growing log for a member that does not store it.
 * - `'group-failed'`: The replica is out of service.
 * - `'removed'`: This replica was removed from the group.
 * - `'group-not-running'`: This node is listed as a member, but the group does not run here.
 * - `'starting'`: The group is still starting on this node.
 * - `'stopping'`: The group is stopping on this node.
 * - `'forming'`: The group is still forming.
 * - `'formation-refused'`: An initial member refuses to form the group.
 * - `'not-joined'`: The group already exists, without this data directory.
 * - `'fetching'`: This node reads the archive, to find or copy the state with which the group
 *   begins.
 * - `'backup-unavailable'`: The group cannot begin, because its archive or its backup cannot be
 *   used.
 * - `'not-added'`: This node waits to be added to the group by its leader.
 * - `'returning'`: This node has not taken the place of its other member yet.
 * - `'second-group'`: The group has two histories.
 * - `'superseded'`: Another formation of the group has replaced this replica, which keeps its data.
 * - `'awaits-restore'`: The group has backups, so it does not begin empty by itself.
 * - `'inactive-second-group'`: Another node still has a replica of an earlier formation, which has
 *   no leader.
 * - `'join-fails'`: This node has asked to join the group, so far in vain.
 * - `'joining'`: This node has joined, but the group cannot lose a voter to it yet.
 * - `'no-leader'`: The group has no leader that this node knows.
 * - `'stalled'`: The leader commits nothing.
 * - `'unheard'`: The messages of this node do not reach the leader.
 * - `'proposals-wait'`: Proposals have waited for three election timeouts.
 * - `'unlinked'`: This node has no link to another voter, so an election may fail.
 * - `'member-emptied'`: The node of a voter runs with another data directory.
 * - `'opening'`: The state machine of this node is still opening.
 * - `'restoring'`: The state machine of this node is being restored from a snapshot.
 * - `'receiving'`: This node receives a snapshot.
 * - `'restore-delayed'`: A snapshot cannot be restored yet.
 * - `'lost-state'`: This node lacks the state of the group.
 * - `'machine-stuck'`: The state machine of this node makes no progress.
 * - `'lags'`: This node is behind.
 * - `'state-differs'`: A comparison has found that the members' states differ.
 * - `'machine-lingers'`: A callback of the previous state machine still runs, or has abandoned
 *   work.
 * - `'class-differs'`: The class of a replicated object does not match its state.
 * - `'timer-waits'`: The leader's class cannot run a timer of a replicated object.
 * - `'results-differ'`: `apply` has returned other results here than on another member.
 * - `'catalog-starting'`: The catalog has not started the groups of this node yet.
 * - `'groups-lost'`: The catalog has lost groups, and no node runs them.
 * - `'id-in-use'`: The catalog has a group with this id, but the program has started that id
 *   itself.
 * - `'not-given'`: This node holds a replica that the catalog has not given it, and has stopped it.
 * - `'not-deleted'`: A replica that the catalog has evicted is not deleted yet.
 * - `'catalog-full'`: The catalog refuses to create or move groups, for lack of space.
 * - `'no-replica'`: The catalog lists a group of which no node has a replica.
 * - `'zone-has-majority'`: Some groups have a majority of their voters in one zone, although that
 *   can be avoided.
 * - `'store-full'`: The store refuses writes that need more space.
 * - `'idempotency-full'`: The store refuses new idempotency keys.
 * - `'locks-withheld'`: The store grants no locks yet, since it was restored, recovered or started
 *   empty.
 */
export type ProblemKind =
  | 'unknown'
  | 'node-failed'
  | 'node-closed'
  | 'event-loop-stuck'
  | 'rolled-back'
  | 'no-groups'
  | 'work-fails'
  | 'job-hangs'
  | 'certificate-expired'
  | 'listens-on-loopback'
  | 'log-full'
  | 'disk-hangs'
  | 'log-behind'
  | 'log-unreadable'
  | 'snapshots-unavailable'
  | 'snapshot-lost'
  | 'snapshots-fail'
  | 'snapshot-not-stored'
  | 'backups-fail'
  | 'snapshot-refused'
  | 'backup-overdue'
  | 'backup-ahead'
  | 'witness-log-grows'
  | 'group-failed'
  | 'removed'
  | 'group-not-running'
  | 'starting'
  | 'stopping'
  | 'forming'
  | 'formation-refused'
  | 'not-joined'
  | 'fetching'
  | 'backup-unavailable'
  | 'not-added'
  | 'returning'
  | 'second-group'
  | 'superseded'
  | 'awaits-restore'
  | 'inactive-second-group'
  | 'join-fails'
  | 'joining'
  | 'no-leader'
  | 'stalled'
  | 'unheard'
  | 'proposals-wait'
  | 'unlinked'
  | 'member-emptied'
  | 'opening'
  | 'restoring'
  | 'receiving'
  | 'restore-delayed'
  | 'lost-state'
  | 'machine-stuck'
  | 'lags'
  | 'state-differs'
  | 'machine-lingers'
  | 'class-differs'
  | 'timer-waits'
  | 'results-differ'
  | 'catalog-starting'
  | 'groups-lost'
  | 'id-in-use'
  | 'not-given'
  | 'not-deleted'
  | 'catalog-full'
  | 'no-replica'
  | 'zone-has-majority'
  | 'store-full'
  | 'idempotency-full'
  | 'locks-withheld';

/**
 * How a problem affects its node. A node with any problem is not healthy.
 *
 * - `'warning'`: The node serves, and stays ready.
 * - `'unready'`: The node is not ready: it cannot serve, or cannot take the place of another node.
 */
export type Severity = 'warning' | 'unready';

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
  | 'forming'
  | 'follower'
  | 'pre-candidate'
  | 'candidate'
  | 'leader'
  | 'learner'
  | 'stopped';

/**
 * Whether a member votes.
 *
 * - `'voter'`: Votes.
 * - `'learner'`: Receives all entries but does not vote.
 * - `'outgoing'`: Still votes. The membership change in progress demotes or removes it.
 * - `'witness'`: Experimental: votes and keeps the log, but has no state machine. See `witness`.
 */
export type MemberRole = 'voter' | 'learner' | 'outgoing' | 'witness';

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
  | StateDiffersEvent
  | LeaderStartEvent
  | LeaderStopEvent;

/** This replica's role changed. */
export interface RoleEvent {
  kind: 'role';
  /** The replica's new role. */
  role: Role;
  /** The current term; at the end of a leadership, the term of its start. */
  term: bigint;
}

/** The group has a new leader, or none that this replica knows of. */
export interface LeaderEvent {
  kind: 'leader';
  /** The leader; the node that sends or receives the snapshot; or the one whose state differs. */
  nodeId?: bigint;
  /** The current term; at the end of a leadership, the term of its start. */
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

/** A snapshot transfer to or from this node has made no progress for 10 seconds. */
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

/**
 * This member leads, and its state machine has applied the entries of all earlier terms. Begin a
 * leader's work here, and propose with this term as `expectedTerm`. A subscriber that comes later
 * gets this event first.
 */
export interface LeaderStartEvent {
  kind: 'leader-start';
  /** The current term; at the end of a leadership, the term of its start. */
  term: bigint;
}

/**
 * This member no longer leads, is out of service, or has to restore its state. For each subscriber,
 * exactly one such event follows each start, with the term of that start.
 */
export interface LeaderStopEvent {
  kind: 'leader-stop';
  /** The current term; at the end of a leadership, the term of its start. */
  term: bigint;
}

/** The result of the operation of the same name. */
export type OperationResult = GetResult | PutResult | DeleteResult | IncrementResult;

/** A range was read. */
export interface GetResult {
  kind: 'get';
  /** The items. */
  page: Page;
}

/** The key was put. */
export interface PutResult {
  kind: 'put';
}

/** A range was deleted. */
export interface DeleteResult {
  kind: 'delete';
  /** How many keys were deleted. */
  count: number;
}

/** An integer was changed. */
export interface IncrementResult {
  kind: 'increment';
  /** The new value. */
  value: bigint;
}

/**
 * Whether a key was put or deleted.
 *
 * - `'put'`: The key was created or modified.
 * - `'delete'`: The key was deleted, by a transaction or by the end of its lease.
 */
export type EventKind = 'put' | 'delete';

/**
 * Whether a call had an effect.
 *
 * - `'applied'`: The proposal was committed and has reached `apply`, which may have refused it.
 * - `'rejected'`: The call had no effect, and never will have one. It is safe to retry.
 * - `'unknown'`: The call may have taken effect, or may still do so. Check the state machine before
 *   you retry.
 */
export type Outcome = 'applied' | 'rejected' | 'unknown';
