// Generated from core/src/options/mod.rs by `make generate`: edit that file.

import type { Id, Shape } from '../options';
import type { Storage } from '../storage';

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
   * free port. By default `127.0.0.1:0`.
   */
  listenAddress?: string | undefined;
  /**
   * The address that other nodes connect to, if it differs from the address that this node listens
   * on.
   */
  advertisedAddress?: string | undefined;
  /**
   * The length of a tick. `electionTicks` and `heartbeatTicks` count these ticks. By default 100
   * ms; from 1 ms to 1 min.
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
   * How many threads call the state machines that are not quick. While callbacks block all of these
   * threads, the library starts more. By default 2; from 1 to 1,024.
   */
  applyThreads?: number | undefined;
  /**
   * The largest size of a journal segment. The journal holds the log of all groups, and a segment
   * is one of its files. Segments are smaller while the log is small, and on a small disk. By
   * default 64 MiB; from 1 MiB to 1 GiB.
   */
  segmentBytes?: number | undefined;
  /**
   * How many journal segments may be in use. Above that, the library moves the entries that are
   * still needed from the oldest segment to the checkpoint store, and uses the segment again. By
   * default 8; from 2 to 4,096.
   */
  segmentsMax?: number | undefined;
  /**
   * How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
   * disk, but at least 36 MiB. Proposals that would use this space fail with `NO_SPACE`. The disk
   * must have at least 64 MiB. By default 64 MiB.
   */
  freeBytesMin?: number | undefined;
  /**
   * Allows the node to listen on an address that is not loopback without `clusterKey` or
   * `certificate`. Then connections are neither encrypted nor authenticated: anybody who can reach
   * the port can read and change the data. By default false.
   */
  insecureTransport?: boolean | undefined;
  /**
   * Where snapshots are kept, in place of `snapshotDirectory`: a database, a bucket, or whatever
   * you write a storage for. Nodes may share a storage, since each has names of its own in it.
   */
  snapshotStorage?: Storage | undefined;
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
   * encrypted, and only nodes that have it can connect. `raftctl cluster-key` makes one. To change
   * the key while the cluster runs, see `clusterKeys`. This text may list several keys too,
   * separated by spaces.
   */
  clusterKey?: string | undefined;
  /**
   * In place of `clusterKey`: the certificate of this node, from an authority of your own. This is
   * the path of a PEM file, or its content. Set `privateKey` and `authorities` too.
   */
  certificate?: string | undefined;
  /** The private key of `certificate`: the path of a PEM file, or its content. */
  privateKey?: string | undefined;
  /**
   * The authorities whose certificates this node accepts: the path of a PEM file, or its content.
   */
  authorities?: string | undefined;
  /**
   * How certificates name the nodes of this cluster: a URI with `{node_id}` in the place of the
   * node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
   * `libraft://{cluster}/node/{node_id}`.
   */
  certificateName?: string | undefined;
  /**
   * In place of `clusterKey`, while the key is being changed: up to 16 keys. The node proves itself
   * with the first, and accepts nodes that have any of them.
   */
  clusterKeys?: readonly string[] | undefined;
}

/**
 * The options of a group on one node. Set `groupId`, and set `initialMembers` to form a new group;
 * all others have defaults.
 */
export interface GroupOptions {
  /** The group's id within the cluster. From 1 to 2^62 - 1. */
  groupId: Id;
  /**
   * The members that form the group. Give each of them the same full list, in any order, at every
   * start. The group serves no calls until all of them have started. A list of one is for a group
   * that stays on one node: it refuses further members, and a group that has other members does not
   * start with it. To grow such a group, start it without a list. With an empty list, the group
   * continues with what the data directory holds, or waits until another member adds this node.
   * Once the group has formed, the data directory says who its members are, and this list only
   * helps to find them: this way, all nodes can move to new addresses at the same time.
   */
  initialMembers?: readonly InitialMember[] | undefined;
  /** The largest size of a proposal. By default 8 MiB; from 1 byte to 32 MiB. */
  proposalBytesMax?: number | undefined;
  /**
   * How many bytes of this node's proposals may be pending. Above that, calls fail with `BUSY`. By
   * default 256 MiB; from 1 byte to 1 TiB.
   */
  pendingBytesMax?: number | undefined;
  /**
   * How many calls of this node may be pending: proposals, reads and others. Above that, calls fail
   * with `BUSY`. By default 1,048,576; from 1 to 4,294,967,296.
   */
  pendingCountMax?: number | undefined;
  /**
   * How many bytes of committed entries the leader's state machine may still have to apply. Above
   * that, the leader refuses proposals with `BUSY`. By default 256 MiB.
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
   * An automatic snapshot is taken after this many entries. 0 means that the number of entries
   * never starts one. By default 100,000.
   */
  snapshotEntries?: number | undefined;
  /**
   * An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter of
   * the journal (`segmentBytes` times `segmentsMax`), and less on a small disk. 0 means that the
   * size of the log never starts one. By default 128 MiB.
   */
  snapshotLogBytes?: number | undefined;
  /**
   * How many entries stay in the log after a snapshot covers them, so that a follower that lags a
   * little needs no snapshot. They take no more than `snapshotLogBytes`. By default 10,000.
   */
  retainedEntries?: number | undefined;
  /**
   * How long a proposal or a read may be pending before it fails with `TIMEOUT`. A membership
   * change has as much time, which does not run while new voters catch up. By default 10 s; from 1
   * ms to 1 day.
   */
  proposalTimeoutMs?: number | undefined;
  /**
   * How long the transfer of a snapshot to another member may go without progress. After that, it
   * is begun again, and goes on where it stopped. A transfer that makes progress may take any time.
   * By default 10 min; from 1 ms to 365 days.
   */
  snapshotTransferTimeoutMs?: number | undefined;
  /**
   * How long `restoreSnapshot` may go on without reading from the snapshot. After that, the group
   * stops on this node with `RESTORE_FAILED`. A restore that goes on reading may take any time. By
   * default 10 min; from 1 ms to 365 days.
   */
  snapshotRestoreTimeoutMs?: number | undefined;
  /**
   * The leader hands leadership to the member with the highest priority, as soon as that member is
   * healthy and has caught up. By default 0.
   */
  priority?: number | undefined;
  /**
   * A new group begins with the state of a backup in this archive. Give all initial members the
   * same backup: one that was given another, or none, is refused. Members that are added later get
   * the state from the group. Ignored if the data directory holds the group already.
   */
  restoreFrom?: Storage | undefined;
  /** The index of the backup in `restoreFrom`. 0 means the newest one. By default 0. */
  restoreIndex?: Id | undefined;
  /**
   * An automatic snapshot is taken when the last one is this old and entries were applied since. 0
   * means that time never starts one. Whatever starts them: automatic snapshots of a state machine
   * that applies nothing while it is saved take at most a tenth of the time, as long as the log has
   * room. By default 0.
   */
  snapshotIntervalMs?: number | undefined;
  /**
   * How often the members compare their states, if entries were applied since. 0 means never. Use
   * it only if state machines with equal states write equal snapshots: a map without an order does
   * not. Each member writes its state as for a snapshot, and only its hash is kept. A state machine
   * that applies nothing meanwhile stands still for at most a tenth of the time. Set the same value
   * on all members. By default 0.
   */
  stateComparisonIntervalMs?: number | undefined;
  /**
   * Only for an on-disk state machine: before this member receives a snapshot, it saves the state
   * that it has, and then gets only what differs. This pays where the network is slower than the
   * disk, and needs space for the old state in the snapshot directory. By default false.
   */
  snapshotReuseState?: boolean | undefined;
  /**
   * Leaves it to a person to replace a member whose data directory was emptied. Otherwise the group
   * takes its node back, if connections are protected (`clusterKey` or `certificate`): as a new
   * member, which gets the state, and then the vote of the old one. By default false.
   */
  refuseEmptiedNodes?: boolean | undefined;
  /**
   * A learner that has caught up takes the vote of a member that the leader has not heard of for
   * this long. That one is a learner then, and stands by in turn when it returns. 0 means never. By
   * default 0.
   */
  standbyAfterMs?: number | undefined;
  /**
   * A text of the application that all members of the group can read, such as the address of its
   * HTTP server: then a follower can send clients to the leader. At most 256 bytes.
   */
  memberText?: string | undefined;
  /**
   * The newest version of itself that the state machine understands. The version in force rises
   * once all members understand it, at one index on all of them, and `apply` finds it at each
   * entry. So a new program can be installed on one member after the other, and do new things only
   * when all can. A member that is too old for the version in force is refused. By default 0; from
   * 0 to 4,294,967,295.
   */
  machineVersion?: number | undefined;
}

/** One of the members that form a group. */
export interface InitialMember {
  /** The node's id. */
  nodeId: Id;
  /** The address that the node advertises. */
  address: string;
}

/** @internal */
export const NODE_OPTIONS: Shape<NodeOptions> = {
  types: {
    cluster: 'text',
    nodeId: 'id',
    directory: 'text',
    snapshotDirectory: 'text',
    listenAddress: 'text',
    advertisedAddress: 'text',
    tickMs: 'number',
    electionTicks: 'number',
    heartbeatTicks: 'number',
    applyThreads: 'number',
    segmentBytes: 'number',
    segmentsMax: 'number',
    freeBytesMin: 'number',
    insecureTransport: 'flag',
    snapshotStorage: 'storage',
    snapshotSendBytesPerSecond: 'number',
    snapshotReceiveBytesPerSecond: 'number',
    logDirectory: 'text',
    clusterKey: 'text',
    certificate: 'text',
    privateKey: 'text',
    authorities: 'text',
    certificateName: 'text',
    clusterKeys: 'texts',
  },
  required: ['cluster', 'nodeId', 'directory'],
};

/** @internal */
export const GROUP_OPTIONS: Shape<GroupOptions> = {
  types: {
    groupId: 'id',
    initialMembers: 'members',
    proposalBytesMax: 'number',
    pendingBytesMax: 'number',
    pendingCountMax: 'number',
    unappliedBytesMax: 'number',
    inflightBytesMax: 'number',
    entryCacheBytes: 'number',
    snapshotEntries: 'number',
    snapshotLogBytes: 'number',
    retainedEntries: 'number',
    proposalTimeoutMs: 'number',
    snapshotTransferTimeoutMs: 'number',
    snapshotRestoreTimeoutMs: 'number',
    priority: 'number',
    restoreFrom: 'storage',
    restoreIndex: 'id',
    snapshotIntervalMs: 'number',
    stateComparisonIntervalMs: 'number',
    snapshotReuseState: 'flag',
    refuseEmptiedNodes: 'flag',
    standbyAfterMs: 'number',
    memberText: 'text',
    machineVersion: 'number',
  },
  required: ['groupId'],
};
