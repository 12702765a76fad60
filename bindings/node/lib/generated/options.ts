// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

import type {
  AnyLease,
  Bytes,
  Compare,
  Id,
  InitialMembers,
  Operation,
  QueryPosition,
  Storage,
} from '../index';

/** The options of a node. Set `cluster`, `nodeId` and `directory`; all others have defaults. */
export interface NodeOptions {
  /**
   * The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from nodes of other
   * clusters.
   */
  cluster: string;
  /** The id of this node, unique within the cluster. From 1 to 2^62 - 1. */
  nodeId: Id;
  /** The data directory. The library creates it if it does not exist. Each node needs its own. */
  directory: string;
  /**
   * The directory for snapshots, for example on another disk. By default, snapshots are kept in the
   * data directory.
   */
  snapshotDirectory?: string | undefined;
  /**
   * The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
   * free port. With "none", the node does not listen. It then needs `connector` and
   * `advertisedAddress`, and the program passes it the connections of its peers. By default
   * `127.0.0.1:0`.
   */
  listenAddress?: string | undefined;
  /**
   * The address that other nodes connect to, if it differs from the address that this node listens
   * on.
   */
  advertisedAddress?: string | undefined;
  /**
   * The length of a tick. `electionTicks` and `heartbeatTicks` count these ticks. The election
   * timeout is `tickMs` times `electionTicks`. By default 100 ms; from 1 ms to 1 min.
   */
  tickMs?: number | undefined;
  /**
   * How many ticks a follower waits for a heartbeat before it starts an election. The actual time
   * is random, between this value and twice this value, so that followers do not all start
   * elections at once. By default 10; from 2 to 100,000.
   */
  electionTicks?: number | undefined;
  /**
   * How many ticks pass between two heartbeats of a leader. Must be less than `electionTicks`. By
   * default 1; from 1 to 10,000.
   */
  heartbeatTicks?: number | undefined;
  /**
   * The number of threads that call state machines that are not quick. If callbacks block all of
   * these threads, the library starts more. By default 2; from 1 to 1,024.
   */
  applyThreads?: number | undefined;
  /**
   * The maximum size of a journal segment. The journal holds the log of all groups, and a segment
   * is one of its files. Segments are smaller while the log is small, and on a small disk. By
   * default 64 MiB; from 1 MiB to 1 GiB.
   */
  segmentBytes?: number | undefined;
  /**
   * The journal takes at most this many times `segmentBytes` on the disk, except briefly after a
   * large burst. When it is full, the library moves the entries that are still needed from the
   * oldest segment to the checkpoint store, and reuses the segment. By default 8; from 2 to 4,096.
   */
  segmentsMax?: number | undefined;
  /**
   * How much free space the journal leaves on its disk when it grows. When space runs out,
   * proposals fail with `NO_SPACE`. With the default segments, a value below 40 MiB counts as 40
   * MiB. The log also allocates a reserve of about 60 MiB, and the disk must have at least 256 MiB.
   * By default 64 MiB.
   */
  freeBytesMin?: number | undefined;
  /**
   * Without `clusterKey` or `certificate`, a node listens only on loopback, and on Linux admits
   * only its own user and root. This option lifts both limits. Connections are then neither
   * encrypted nor authenticated: anyone who can reach the port can read and change the data. By
   * default false.
   */
  insecureTransport?: boolean | undefined;
  /**
   * The storage for snapshots, instead of `snapshotDirectory`: a path, s3://bucket/prefix, or a
   * storage that you implement. Nodes may share a storage, since each uses its own object names.
   */
  snapshotStorage?: Storage | string | undefined;
  /**
   * How many bytes of snapshots per second this node may send, to all members together. 0 means no
   * limit. By default 0.
   */
  snapshotSendBytesPerSecond?: number | undefined;
  /**
   * How many bytes of snapshots per second this node may receive. 0 means no limit. By default 0.
   */
  snapshotReceiveBytesPerSecond?: number | undefined;
  /**
   * The directory for the log, for example on a faster disk. By default, the log is kept in the
   * data directory. To move it, stop the node, and move (do not copy) the folder `log` of the data
   * directory.
   */
  logDirectory?: string | undefined;
  /**
   * The secret that all nodes of the cluster share. With it, connections between nodes are
   * encrypted, and only nodes that have it can connect. `raftctl cluster-key` generates one. To
   * change the key while the cluster runs, see `clusterKeys`. The value may also list several keys,
   * separated by spaces.
   */
  clusterKey?: string | undefined;
  /**
   * An alternative to `clusterKey`: this node's certificate, issued by your own certificate
   * authority. This is the path of a PEM file, or its content. Set `privateKey` and `authorities`
   * too.
   */
  certificate?: string | undefined;
  /** The private key of `certificate`: the path of a PEM file, or its content. */
  privateKey?: string | undefined;
  /**
   * The certificate authorities whose certificates this node accepts: the path of a PEM file, or
   * its content.
   */
  authorities?: string | undefined;
  /**
   * How certificates name the nodes of this cluster: a URI with `{node_id}` as a placeholder for
   * the node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
   * `libraft://{cluster}/node/{node_id}`.
   */
  certificateName?: string | undefined;
  /**
   * Replaces `clusterKey` during key rotation: up to 16 keys. The node authenticates with the
   * first, and accepts nodes that have any of them.
   */
  clusterKeys?: readonly string[] | undefined;
  /**
   * How many snapshots this node sends at a time, and how many it receives. Each transfer takes a
   * thread and up to 64 MiB of memory. A single peer gets only a share of them. By default 8; from
   * 1 to 256.
   */
  snapshotTransfersMax?: number | undefined;
  /**
   * The limit on the memory for the entry caches, pending proposals and unapplied entries of all
   * groups together. A quarter of it is for this node's pending proposals. Each group gets only a
   * share, so a busy group does not starve a quiet one. The memory of the state machines does not
   * count. By default 2 GiB; from 1 MiB to 1,024 TiB.
   */
  memoryBytesMax?: number | undefined;
  /**
   * How many remote clients may be connected to this node's port at a time. With 0, the node serves
   * none. Each client takes a file descriptor, and may connect to every node. Without `clusterKey`
   * or `certificate`, every client that gets in is an admin. By default 0; from 0 to 65,536.
   */
  clientsMax?: number | undefined;
  /**
   * Compresses the snapshots that this node stores or sends, with Zstandard. Every node reads both
   * forms, so you may change this at any start, node by node. What is already stored stays as it
   * is. Backups are compressed without it. By default false.
   */
  snapshotCompression?: boolean | undefined;
  /**
   * The name that nodes share if they may fail together, such as that of a rack or a data centre. A
   * catalog spreads the voters of each group over the zones. At most 64 bytes. By default, it is
   * the host of the node's address.
   */
  zone?: string | undefined;
  /**
   * How much stack a callback has on the threads of this node. It has more if the limit of the
   * process (`ulimit -s`) is higher. Only the part that is used takes memory. By default 8 MiB;
   * from 8 MiB to 1 GiB.
   */
  callbackStackBytes?: number | undefined;
}

/** @internal */
export const nodeOptionNames = [
  'cluster',
  'nodeId',
  'directory',
  'snapshotDirectory',
  'listenAddress',
  'advertisedAddress',
  'tickMs',
  'electionTicks',
  'heartbeatTicks',
  'applyThreads',
  'segmentBytes',
  'segmentsMax',
  'freeBytesMin',
  'insecureTransport',
  'snapshotStorage',
  'snapshotSendBytesPerSecond',
  'snapshotReceiveBytesPerSecond',
  'logDirectory',
  'clusterKey',
  'certificate',
  'privateKey',
  'authorities',
  'certificateName',
  'clusterKeys',
  'checkpointStore',
  'snapshotTransfersMax',
  'connector',
  'memoryBytesMax',
  'clientsMax',
  'snapshotCompression',
  'zone',
  'callbackStackBytes',
  'logFileSystem',
];

/**
 * The options of a group on one node. Set `groupId`, and set `initialMembers` to form a new group;
 * all others have defaults.
 */
export interface GroupOptions {
  /** The group's id within the cluster. From 1 to 2^62 - 1. */
  groupId: Id;
  /**
   * The members that form the group. Give each of them the same full list, in any order, at every
   * start. The group serves no calls until all of them have started. Once it has formed, its
   * membership comes from the data directory, and this list only supplies addresses.
   *
   * With an empty list, the group resumes from the data directory, or waits until another member
   * adds this node. A list of one member is for a group that stays on one node: the group refuses
   * further members, and does not start if it has any. To grow such a group, start it without a
   * list.
   */
  initialMembers?: InitialMembers | undefined;
  /**
   * The maximum size of a proposal, and of an effect of `evaluate` together with its results. By
   * default 8 MiB; from 1 byte to 32 MiB.
   */
  proposalBytesMax?: number | undefined;
  /**
   * How many bytes of this node's proposals may be pending. Above that, calls fail with `BUSY`.
   * Below it, they wait in a queue while the group is overloaded. By default 256 MiB; from 1 byte
   * to 1 TiB.
   */
  pendingBytesMax?: number | undefined;
  /**
   * How many calls of this node may be pending: proposals, reads and others. Above that, calls fail
   * with `BUSY`. By default 1,048,576; from 1 to 4,294,967,296.
   */
  pendingCountMax?: number | undefined;
  /**
   * How many bytes of committed entries may wait to be applied on the leader. Above that, proposals
   * wait. By default 256 MiB.
   */
  unappliedBytesMax?: number | undefined;
  /**
   * How many bytes of entries the leader may send to a member before the member acknowledges them.
   * By default 16 MiB; from 64 KiB to 1 TiB.
   */
  inflightBytesMax?: number | undefined;
  /**
   * How many bytes of entries are kept in memory, for followers and for the state machine. By
   * default 32 MiB.
   */
  entryCacheBytes?: number | undefined;
  /**
   * An automatic snapshot is taken after this many entries. 0 means that the entry count never
   * triggers one. At its default, this limit also waits until the log is as large as the last
   * snapshot, as long as the node has room for that log. By default 100,000.
   */
  snapshotEntries?: number | undefined;
  /**
   * An automatic snapshot is taken after this many bytes of log. It comes sooner if that is more
   * than a quarter of the journal (`segmentBytes` times `segmentsMax`), if the disk is small, or if
   * the logs of all groups together grow too large. 0 means that the size of the log never triggers
   * one. At its default, this limit also waits until the log is as large as the last snapshot, as
   * long as the node has room for that log. By default 128 MiB.
   */
  snapshotLogBytes?: number | undefined;
  /**
   * How many entries stay in the log after a snapshot covers them, so that a slightly lagging
   * follower needs no snapshot. Fewer stay if they exceed `snapshotLogBytes`, or if the logs of all
   * groups together grow too large. By default 10,000.
   */
  retainedEntries?: number | undefined;
  /**
   * The default timeout of proposals, reads, membership changes and the calls of a store. By
   * default 10 s; from 1 ms to 1 day.
   */
  proposalTimeoutMs?: number | undefined;
  /**
   * An idempotency key of a proposal is kept for at least this long. The leader's value holds for
   * all members. A store has limits of its own. By default 10 min; from 1 s to 365 days.
   */
  idempotencyWindowMs?: number | undefined;
  /**
   * How many idempotency keys the group keeps, at about 128 bytes of memory each. Above that, new
   * keys fail with `QUOTA_EXCEEDED`. Generated keys count one for each call that a process has had
   * in flight at once. The leader's value holds for all members. By default 2,000,000; from 1 to
   * 16,777,216.
   */
  idempotencyKeysMax?: number | undefined;
  /**
   * How long the state machine or the storage may keep a snapshot waiting without progress. After
   * that, a save counts as failed, and a transfer is retried and resumes where it stopped. A
   * snapshot that makes progress has no time limit. By default 10 min; from 1 ms to 365 days.
   */
  snapshotTransferTimeoutMs?: number | undefined;
  /**
   * How long `restoreSnapshot` may run without reading from the snapshot. After that, the group
   * stops on this node with `RESTORE_FAILED`. A restore that keeps reading has no time limit. By
   * default 10 min; from 1 ms to 365 days.
   */
  snapshotRestoreTimeoutMs?: number | undefined;
  /**
   * The leader transfers leadership to the member with the highest priority, once that member is
   * healthy and has caught up. The target of a requested transfer keeps the leadership, whatever
   * its priority. By default 0.
   */
  priority?: bigint | number | undefined;
  /**
   * A new group begins with the newest backup in this archive, which may be of another cluster.
   * Give it to all initial members. It is ignored once the group exists, or if the newest backup in
   * `backupTo` is a different one. To restore a group from its own `backupTo`, use `raftctl
   * restore` instead.
   */
  restoreFrom?: Storage | string | undefined;
  /**
   * An automatic snapshot is taken when the last one is this old and entries have been applied
   * since. 0 means that age never triggers one. Whatever the trigger, automatic snapshots that
   * block `apply` take at most a tenth of the time, as long as the log has room. By default 0.
   */
  snapshotIntervalMs?: number | undefined;
  /**
   * How often the members compare their states, if entries have been applied since the last
   * comparison. 0 means never. Use it only if equal states produce identical snapshots, which is
   * not true of an unordered map. Each member writes its state as for a snapshot, and only the hash
   * is kept. If saving blocks `apply`, comparisons take at most a tenth of the time. Set the same
   * value on all members. By default 0.
   */
  stateComparisonIntervalMs?: number | undefined;
  /**
   * For on-disk state machines only: before this member receives a snapshot, it saves its current
   * state, so that only the differences are transferred. This pays off if the network is slower
   * than the disk, and needs space for the old state in the snapshot directory. By default false.
   */
  snapshotReuseState?: boolean | undefined;
  /**
   * Requires an operator to replace a member whose data directory was emptied. Otherwise, if
   * connections are authenticated (`clusterKey` or `certificate`), the group readmits the node as a
   * new member, which receives the state and then replaces the old member as a voter. By default
   * false.
   */
  refuseEmptiedNodes?: boolean | undefined;
  /**
   * If the leader has not heard from a voter for this long, a learner that has caught up replaces
   * it. The voter is demoted to a learner, and serves as a standby when it returns. 0 means never.
   * By default 0.
   */
  standbyAfterMs?: number | undefined;
  /**
   * Application-defined text that all members of the group can read, such as the address of an HTTP
   * server, so that a follower can redirect clients to the leader. At most 256 bytes.
   */
  memberText?: string | undefined;
  /**
   * The newest version that this state machine supports. The active version rises once all members
   * support it, at the same index on all of them, and `apply` sees it with each entry. This allows
   * a rolling upgrade that enables new behaviour only when all members are ready. A member that
   * does not support the active version is refused. By default 0; from 0 to 4,294,967,295.
   */
  machineVersion?: number | undefined;
  /**
   * The leader backs up the group to this archive every `backupIntervalMs`, and every member
   * reports whether the backups arrive there. Give all members the same archive, and the same
   * options for it. Several groups of a cluster may share an archive. It is a path,
   * s3://bucket/prefix, or a storage of your own.
   *
   * A new group does not form while the archive has backups of it, or cannot be read. It waits for
   * `raftctl restore` or `raftctl start-empty`.
   */
  backupTo?: Storage | string | undefined;
  /**
   * How often the entries that were applied since the last backup are added to `backupTo`. If all
   * disks are lost, so are the writes of about this long. By default 1 min; from 1 ms to 365 days.
   */
  backupIntervalMs?: number | undefined;
  /**
   * At least this many of the newest backups stay in `backupTo`, full ones and increments alike. A
   * chain is removed when a later one has been verified, and neither this option nor
   * `retainedBackupDays` nor `backupRetentionMs` keeps any of its backups. If all three are 0, all
   * chains stay. So do those from before a restore, a recovery or a deletion. By default 0; from 0
   * to 100,000.
   */
  retainedBackups?: number | undefined;
  /**
   * The last backup of each day (UTC) stays in `backupTo`, for this many of the most recent days
   * that have one. By default 0; from 0 to 100,000.
   */
  retainedBackupDays?: number | undefined;
  /**
   * The group stays restorable to any point within this time before its newest backup, even if a
   * clock jumps. It is 0, or at least `backupIntervalMs`. By default 0.
   */
  backupRetentionMs?: number | undefined;
  /**
   * Encrypts and authenticates the group's backups. `raftctl backup-key` generates a key. Older
   * keys may follow it, separated by spaces, and serve only for reading. Without the key, no backup
   * can be restored.
   */
  backupKey?: string | undefined;
  /**
   * Experimental, and for a store only: keeps its keys in a file in this directory, instead of in
   * memory. The directory is created if it does not exist. Members may differ in this option, but
   * one that has joined its group must be emptied before it adds or drops it.
   */
  storeDirectory?: string | undefined;
  /**
   * How much of that file a store keeps in its own memory. The system caches the rest. By default
   * 16 MiB; from 1 MiB to 1 TiB.
   */
  storeCacheBytes?: number | undefined;
  /**
   * Experimental: this member is a witness, which votes and keeps the log. Its state machine is
   * never called, and it serves no proposals or reads. A group with a witness needs two full
   * voters. A member that has joined its group must be emptied before it changes this option. By
   * default false.
   */
  witness?: boolean | undefined;
  /**
   * The addresses of some members, which need `clientsMax`. If this node is no member when the
   * group starts on it, it asks them to add it, as an admin client. It does so even if it was
   * removed. It never forms a group in this way.
   */
  join?: readonly string[] | undefined;
  /**
   * With `join`, the node becomes a voter if the group has fewer than this many. Otherwise it is a
   * learner, until it takes the vote of a voter that stops or stays silent, which is then removed.
   * With 0, it never takes a vote. By default 3; from 0 to 64.
   */
  joinVoters?: number | undefined;
  /**
   * The client key for `join`, with the role admin, or the path of a file that has it. By default,
   * one is derived from `clusterKey`.
   */
  joinKey?: string | undefined;
  /**
   * Experimental: how long one call of `evaluate` may take. After that, its requests fail with
   * `EVALUATE_FAILED`, and the leader hands over. By default 5 s; from 1 ms to 1 day.
   */
  evaluateTimeoutMs?: number | undefined;
}

/** How a node authenticates itself: with cluster keys, or with a certificate. */
export interface Credentials {
  /** The secret that all nodes of the cluster share. */
  clusterKey?: string | undefined;
  /**
   * Replaces `clusterKey` during key rotation. The node authenticates with the first, and accepts
   * nodes that have any of them.
   */
  clusterKeys?: readonly string[] | undefined;
  /** This node's certificate: the path of a PEM file, or its content. */
  certificate?: string | undefined;
  /** The private key of `certificate`: the path of a PEM file, or its content. */
  privateKey?: string | undefined;
  /** The authorities whose certificates are accepted: the path of a PEM file, or its content. */
  authorities?: string | undefined;
}

/** The options of a query. */
export interface QueryOptions {
  /**
   * An earlier answer. The query waits until `apply` has had a later entry. The wait also ends if
   * the group has another formation, if the member loses its leader, and shortly before the
   * timeout. The call then returns the current answer, which may be the same.
   */
  after?: QueryPosition | undefined;
}

/** The options of a step of a membership change. */
export interface ChangeOptions {
  /**
   * Selects the data directory of the node. A node whose directory was emptied appears as two
   * members until the old one is removed, and a removal or a demotion must then name one.
   */
  incarnation?: string | undefined;
  /**
   * Makes the change even if fewer than a majority of the new voters respond and have caught up.
   * That can stop the group: force it only if the missing members are permanently lost.
   */
  force?: boolean | undefined;
}

/** The options of a proposal, from a member or a client. */
export interface ProposeOptions {
  /**
   * Makes the call safe to repeat, from any process: an entry whose key the group knows is not
   * applied, and its caller gets the first result. The same key with other bytes fails with
   * `IDEMPOTENCY_CONFLICT`. It is not empty.
   */
  idempotencyKey?: Bytes | undefined;
  /**
   * Without an `idempotencyKey`, the library generates one for this call. It then repeats the call
   * through failovers until its timeout, and the entry is applied at most once.
   */
  idempotent?: boolean | undefined;
  /**
   * The entry is appended in this term, or the call fails with `TERM_MISMATCH`. A leader passes its
   * `leadingTerm`, so that what it has decided takes no effect under another one.
   */
  expectedTerm?: Id | undefined;
}

/** Which backup to find. */
export interface FindOptions {
  /**
   * Considers only backups that were made no later than this, in seconds since the Unix epoch. 0
   * means no limit.
   */
  beforeSeconds?: number | undefined;
  /** Also reads the whole backup, and verifies the hash of each block. */
  verify?: boolean | undefined;
  /**
   * Finds the state after this entry instead, in the newest formation, even of a deleted group.
   * Fails with `NOT_FOUND` if that lacks it. 0 means no such entry.
   */
  index?: number | undefined;
  /** The group's option of this name. */
  backupKey?: string | undefined;
}

/** The options of a read. */
export interface RangeOptions {
  /** Reads the keys as they were at this revision. 0 means the current one. */
  revision?: Id | undefined;
  /** Returns at most this many items. 0 means no limit. */
  limit?: number | undefined;
  /** Omits the values. */
  keysOnly?: boolean | undefined;
  /** Also counts the keys beyond the limit, which takes time in proportion to their number. */
  count?: boolean | undefined;
  /**
   * Reads what this member has applied, without asking the leader. The result may be stale, and
   * after a restart older than an earlier one. Ignored within a transaction.
   */
  local?: boolean | undefined;
  /** Returns the items in descending order, so that a limit keeps the last keys of the range. */
  reverse?: boolean | undefined;
}

/** The options of a put. */
export interface PutOptions {
  /** The key is deleted when this lease ends. Without it, the key loses any lease that it had. */
  lease?: AnyLease | undefined;
  /** With a key, the put is applied at most once: a repetition returns the first result. */
  idempotencyKey?: Bytes | undefined;
  /**
   * The key is deleted after this long, from 0.1 seconds to a year, unless it is put again. It gets
   * a lease of its own, so this excludes `lease`.
   */
  ttlMs?: number | undefined;
}

/** The options of a write. */
export interface WriteOptions {
  /**
   * With a key, the write is applied at most once: a repetition through any member returns the
   * first result, for ten minutes by default. The same key with another request is an error.
   */
  idempotencyKey?: Bytes | undefined;
}

/** An atomic "if, then, else". Each list has at most `operationsMax` items, by default 128. */
export interface Txn {
  /** The transaction succeeds if all of these hold. */
  compares?: readonly Compare[] | undefined;
  /**
   * Executed in order if it succeeds. Later operations see the effects of earlier ones. No key may
   * be written twice.
   */
  then?: readonly Operation[] | undefined;
  /** Executed instead if it does not succeed. */
  otherwise?: readonly Operation[] | undefined;
  /** With a key, the transaction is applied at most once: a repetition returns the first result. */
  idempotencyKey?: Bytes | undefined;
}

/** The options of a watch. */
export interface WatchOptions {
  /**
   * Watches the changes after this revision, such as that of a page. Without it, the watch sees
   * every change that begins after the call has completed.
   */
  after?: Id | undefined;
}

/** The options of a lease. */
export interface LeaseOptions {
  /**
   * Whether the library renews the lease, on its own thread. If not, the program calls `renew`, and
   * so loses the lease if it hangs. By default true.
   */
  autoRenew?: boolean | undefined;
}

/** How to take a lock. */
export interface LockOptions {
  /**
   * How long the lock outlives a holder that has crashed or is cut off. 10 seconds by default; at
   * most `lockTtlMsMax`.
   */
  ttlMs?: number | undefined;
  /** What `holder` shows to others, such as the address of an elected leader. */
  value?: Bytes | undefined;
}

/** The limits to change. Those that are not given keep their values. */
export interface LimitChanges {
  /** The most bytes that the keys, their history and the leases may take. */
  quotaBytes?: number | undefined;
  /** The age at which history is compacted. 0 means never by age. */
  historyMs?: number | undefined;
  /** How long an idempotency key is kept. */
  idempotencyWindowMs?: number | undefined;
  /** The most memory that idempotency keys and their results may take. */
  idempotencyBytesMax?: number | undefined;
  /** The longest TTL of a lock. */
  lockTtlMsMax?: number | undefined;
  /** How many comparisons a transaction may have, and how many operations in each branch. */
  operationsMax?: number | undefined;
}

/**
 * A group that is to be created.
 *
 * @experimental
 */
export interface GroupSpec {
  /** Its id, which no other group of the cluster has, in the catalog or outside. */
  groupId: Id;
  /**
   * The nodes of its voters. Each is a member of the catalog, and a majority must run. Without any,
   * the catalog chooses the nodes that run and have the fewest replicas.
   */
  members?: readonly Id[] | undefined;
  /**
   * Application-defined bytes that every node can read, such as the kind of the group or its range
   * of keys. At most 4 KiB. They never change.
   */
  data?: Bytes | undefined;
  /**
   * The version of its state machine from the first entry on. It rises later, as that of any group:
   * see `machineVersion` in `GroupOptions`. By default 0.
   */
  machineVersion?: number | undefined;
  /**
   * The name of a backup in the catalog's `backupTo`, with whose state the group begins. It may be
   * of another group id. The group has at least the backup's `machineVersion`, and the backup's
   * `data` if it is given none. Without a name, the group begins empty.
   */
  backup?: string | undefined;
  /** How many nodes the catalog chooses if `members` names none, at most 15. By default 3. */
  voters?: number | undefined;
}
