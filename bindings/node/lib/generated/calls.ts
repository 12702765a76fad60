// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

import { call, submit, submitWithOptions } from '../call';
import { Handle, register } from '../handle';
import type {
  AnyLease,
  Backup,
  BackupList,
  Bytes,
  CallOptions,
  CatalogGroup,
  ChangeOptions,
  Changes,
  Client,
  Completion,
  Credentials,
  Events,
  FindOptions,
  Group,
  GroupOptions,
  GroupSpec,
  GroupStatus,
  Health,
  Id,
  Item,
  KeyRange,
  Lease,
  LeaseInfo,
  LeaseOptions,
  LimitChanges,
  Lock,
  LockOptions,
  Member,
  NodeStatus,
  Page,
  ProposeOptions,
  PutOptions,
  QueryAnswer,
  QueryOptions,
  QueryWatch,
  RangeOptions,
  Relation,
  Storage,
  Store,
  StoreStatus,
  Txn,
  TxnResult,
  Watch,
  WatchOptions,
  WriteOptions,
} from '../index';

/** Generates a secret for the option `clusterKey`. Give all nodes the same one. */
export function generateClusterKey(): string {
  return call('generate_cluster_key', []);
}

/**
 * Derives the key of a client from the cluster key. The result is a secret, but gives only its
 * role, only for a time, and can issue no other key.
 *
 * `role` is `read`, `write` or `admin`. `name` appears in the logs of the nodes: 1 to 64 letters,
 * digits and `-._~`.
 */
export function generateClientKey(
  clusterKey: string,
  cluster: string,
  name: string,
  role: string,
  validForMs: number,
): string {
  return call('generate_client_key', [clusterKey, cluster, name, role, validForMs]);
}

/**
 * Finds the newest backup of a group, if there is one. Those of a group that a catalog has deleted
 * do not count. Fails with `CORRUPTED`, or as the archive does. By default the call has no timeout.
 */
export function findBackup(
  archive: Storage | string,
  groupId: Id,
  options?: FindOptions & CallOptions,
): Promise<Backup | undefined> {
  return submitWithOptions('find_backup', [archive, groupId], options);
}

/** Lists all backups in an archive. By default the call has no timeout. */
export function listBackups(archive: Storage | string, options?: CallOptions): Promise<BackupList> {
  return submit('list_backups', [archive], options);
}

/**
 * Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id for all
 * of its chains. Fails with `NOT_FOUND` if there are none. By default the call has no timeout.
 */
export function removeBackups(
  archive: Storage | string,
  folder: string,
  options?: CallOptions,
): Promise<void> {
  return submit('remove_backups', [archive, folder], options);
}

/** An open node: the membership of this process in a cluster. It runs any number of groups. */
export abstract class NodeCalls extends Handle {
  /**
   * Starts a key-value store as a group of this node, beside any others. Returns at once. Other
   * processes of this host can attach to it.
   */
  startStore(options: GroupOptions): Store {
    return call('Node.start_store', [this, options]);
  }

  /**
   * Experimental: like `startCatalog`, for a catalog whose groups are all stores. Reach one by its
   * group id, with `connect`. A client key opens every store.
   *
   * The stores get the catalog's options. With `storeDirectory`, each has a folder of its own in
   * that, unless its `data` begins with "memory".
   */
  startStoreCatalog(options: GroupOptions): Catalog {
    return call('Node.start_store_catalog', [this, options]);
  }

  /** The group with this id, if it runs on this node. */
  group(groupId: Id): Group | undefined {
    return call('Node.group', [this, groupId]);
  }

  /** All groups that run on this node, sorted by id. */
  groups(): Group[] {
    return call('Node.groups', [this]);
  }

  /**
   * A client for the groups of this node, and for all groups of its catalog, wherever they run. It
   * connects as this node, and so needs neither a key nor `clientsMax`. Each call returns another
   * client, with connections of its own.
   */
  client(): Client {
    return call('Node.client', [this]);
  }

  /**
   * Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
   * restart. The node keeps its votes. Completes when it leads no group that has another voter.
   *
   * The default timeout is 30 seconds. The node stays drained after it.
   */
  drain(options?: CallOptions): Promise<void> {
    return submit('Node.drain', [this], options);
  }

  /** Lets the node lead again. */
  undrain(): void {
    call('Node.undrain', [this]);
  }

  /**
   * Deletes this node's log and snapshots of a stopped group on which no other member relies: one
   * that could not form, one from which this node was removed, or one without other members. Delete
   * the files of an on-disk state machine afterwards.
   *
   * Fails with `GROUP_NOT_FOUND`; `GROUP_EXISTS` if the group runs; `MEMBERSHIP_INVALID` if others
   * may rely on it; `BUSY` if its data is in use.
   */
  forgetGroup(groupId: Id, options?: CallOptions): Promise<void> {
    return submit('Node.forget_group', [this, groupId], options);
  }

  /** Changes the limits on snapshot transfers, also for those in progress. 0 means no limit. */
  limitSnapshots(sendBytesPerSecond: number, receiveBytesPerSecond: number): void {
    call('Node.limit_snapshots', [this, sendBytesPerSecond, receiveBytesPerSecond]);
  }

  /**
   * Replaces the cluster keys or the certificate while the node runs, without an election. Nodes
   * that are no longer accepted are disconnected.
   *
   * Fails with `INVALID_ARGUMENT` if they are invalid, or the node was opened without any.
   */
  setCredentials(credentials: Credentials): void {
    call('Node.set_credentials', [this, credentials]);
  }

  /**
   * The node's metrics in the Prometheus text format. Serve them with the content type `text/plain;
   * version=0.0.4`.
   */
  metrics(): string {
    return call('Node.metrics', [this]);
  }

  /**
   * Whether the node can serve in all of its groups. Use it as the probe for traffic, and wait for
   * it in a rolling restart. `health` says why it is false.
   */
  ready(): boolean {
    return call('Node.ready', [this]);
  }

  /**
   * The problems that the node has observed, whether it is ready in spite of them, and whether its
   * groups remain available without it.
   */
  health(): Health {
    return call('Node.health', [this]);
  }

  /** The status of the node. Also works after it was closed. */
  status(): NodeStatus {
    return call('Node.status', [this]);
  }
}

/**
 * A group that was started on this node.
 *
 * A call fails with `BUSY` if too many are pending, and with `CLOSED`, `STOPPED` or the group's
 * failure if the group is out of service. Unless it says otherwise, its default timeout is
 * `proposalTimeoutMs`.
 */
export abstract class GroupCalls extends Handle {
  /** The id of the group. */
  get groupId(): bigint {
    return call('Group.group_id', [this]);
  }

  /**
   * Completes when the group has a leader, and this replica has applied every entry that was
   * committed before the call. The default timeout is 30 seconds.
   */
  waitReady(options?: CallOptions): Promise<void> {
    return submit('Group.wait_ready', [this], options);
  }

  /**
   * Makes a read of the program's own state linearizable. Completes once this replica has applied
   * every entry that was committed before the call: read the state after that. Returns the index up
   * to which it has applied the log.
   */
  readIndex(options?: CallOptions): Promise<bigint> {
    return submit('Group.read_index', [this], options);
  }

  /**
   * A linearizable read: returns what the query callback of the state machine answers on this node.
   * Fails with `QUERY_FAILED` or `TOO_LARGE`.
   */
  query(data: Bytes, options?: QueryOptions & CallOptions): Promise<QueryAnswer> {
    return submitWithOptions('Group.query', [this, data], options);
  }

  /** Follows the answer to a query, on this node. */
  watch(data: Bytes): QueryWatch {
    return call('Group.watch', [this, data]);
  }

  /**
   * Completes when it is worth proposing again after `BUSY` or `NO_SPACE`. The room is the group's,
   * so others may propose first. The default timeout is 30 seconds.
   */
  waitForRoom(options?: CallOptions): Promise<void> {
    return submit('Group.wait_for_room', [this], options);
  }

  /**
   * Changes the membership, from any member. All steps take effect together. Returns the index of
   * the change. A node that is added must run the group, started without `initialMembers`.
   *
   * The call waits until the change is safe: until the new voters have caught up, and a majority of
   * the future voters responds. To add a voter with a large state, set a long timeout, or repeat
   * the call after `TIMEOUT`: the node stays a learner, and keeps what it has received. It also
   * fails with `MEMBERSHIP_INVALID` or `UNREACHABLE`.
   */
  changeMembership(changes: readonly Change[], options?: CallOptions): Promise<bigint> {
    return submit('Group.change_membership', [this, changes], options);
  }

  /**
   * Transfers the leadership to another voter, which keeps it whatever its `priority`. Fails with
   * `NOT_LEADER` on a follower. The default timeout is two election timeouts.
   */
  transferLeadership(to: Id, options?: CallOptions): Promise<void> {
    return submit('Group.transfer_leadership', [this, to], options);
  }

  /**
   * Takes a snapshot of this node's state machine, and returns its index once it is durable. After
   * `SAVE_FAILED` the group continues. By default a save that makes progress has no timeout.
   */
  takeSnapshot(options?: CallOptions): Promise<bigint> {
    return submit('Group.take_snapshot', [this], options);
  }

  /**
   * Backs up the state to `archive` while the group runs, from any replica. The backup includes
   * every entry that was committed before the call. Only data that the archive lacks is written,
   * and an archive may hold backups of many groups.
   *
   * A failed backup does not harm the group. By default one that makes progress has no timeout.
   */
  backup(archive: Storage | string, options?: CallOptions): Promise<Backup> {
    return submit('Group.backup', [this, archive], options);
  }

  /**
   * Experimental: asks for an entry without data once the leader's clock has reached `timeMs`, in
   * milliseconds since the Unix epoch. A state machine that evaluates gets an empty request
   * instead. Without a time, it cancels. It never blocks, so a callback may call it.
   *
   * Call it on every member, from the state: only the leader acts on it. The last call wins. The
   * time is cleared before a restore, and before `apply` gets what it has asked for.
   */
  wakeAt(timeMs?: number): void {
    call('Group.wake_at', [this, timeMs]);
  }

  /** The status of the group's replica on this node. Also works after the group was stopped. */
  status(): GroupStatus {
    return call('Group.status', [this]);
  }

  /** The members of the group, as far as this node knows them. */
  members(): Member[] {
    return call('Group.members', [this]);
  }

  /**
   * The group's events from now on, until it stops. To track the leader, call this first and then
   * read the status: no change is missed in between. If this member leads already, the first event
   * says so.
   */
  events(): Events {
    return call('Group.events', [this]);
  }

  /**
   * Stops the group on this node. A leader first transfers the leadership. Pending calls fail with
   * `STOPPED`. The data stays, so the group can be started again. By default the call has no
   * timeout. Stopping a stopped group does nothing.
   */
  stop(options?: CallOptions): Promise<void> {
    return submit('Group.stop', [this], options);
  }
}

/**
 * The events of a group, in order. A reader that is more than 1,024 events behind loses the oldest
 * ones, but the group's status is always current.
 */
export abstract class EventsCalls extends Handle {
  /** Ends the iteration, also where it is waiting. */
  close(): void {
    call('Events.close', [this]);
  }
}

/** One step of a membership change. */
export class Change extends Handle {
  declare private readonly brand: never;

  /** Adds a node as a learner: it receives all entries but does not vote. */
  static addLearner(nodeId: Id, address: string, options?: ChangeOptions): Change {
    return call('Change.add_learner', [nodeId, address, options]);
  }

  /** Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up. */
  static addVoter(nodeId: Id, address: string, options?: ChangeOptions): Change {
    return call('Change.add_voter', [nodeId, address, options]);
  }

  /** Makes a learner a voter, once it has caught up. */
  static promote(nodeId: Id, options?: ChangeOptions): Change {
    return call('Change.promote', [nodeId, options]);
  }

  /** Makes a voter a learner. */
  static demote(nodeId: Id, options?: ChangeOptions): Change {
    return call('Change.demote', [nodeId, options]);
  }

  /** Removes a member. */
  static remove(nodeId: Id, options?: ChangeOptions): Change {
    return call('Change.remove', [nodeId, options]);
  }

  /** Changes the address of a member. */
  static setAddress(nodeId: Id, address: string, options?: ChangeOptions): Change {
    return call('Change.set_address', [nodeId, address, options]);
  }
}

/**
 * Calls the groups of a cluster, wherever they run. It needs no directory, and has no vote. See
 * `docs/guides/clients.md`.
 *
 * A call goes to a member that is ready. If that one dies, hangs, loses its leader or gives up its
 * replica, the client finds another. It repeats a query, and any call that was rejected, until the
 * timeout: by default 10 seconds. Calls that are in flight together take effect in any order.
 *
 * A call fails with `GROUP_NOT_FOUND` or `PERMISSION_DENIED`; with `BUSY` if the pending calls have
 * 128 MiB. At its timeout it has the error of its last attempt, such as `UNREACHABLE` or
 * `NO_LEADER`.
 */
export abstract class ClientCalls extends Handle {
  /**
   * Proposes an entry to a group, and completes when one member has applied it. It needs the role
   * `write`.
   *
   * If the member fails after it has got the entry, the outcome is unknown: only an entry with a
   * key is sent again. Fails as the proposal of a member does, and with `UNSUPPORTED` for a store
   * or the catalog.
   */
  propose(groupId: Id, data: Bytes, options?: ProposeOptions & CallOptions): Promise<Completion> {
    return submitWithOptions('Client.propose', [this, groupId, data], options);
  }

  /**
   * A linearizable read: returns what the query callback of the group's state machine answers on
   * one member. It needs the role `read`.
   *
   * Fails with `QUERY_FAILED` or `TOO_LARGE`, and with `UNSUPPORTED` for a store or the catalog.
   */
  query(groupId: Id, data: Bytes, options?: QueryOptions & CallOptions): Promise<QueryAnswer> {
    return submitWithOptions('Client.query', [this, groupId, data], options);
  }

  /** Follows the answer to a query, on any member. It needs the role `read`. */
  watch(groupId: Id, data: Bytes): QueryWatch {
    return call('Client.watch', [this, groupId, data]);
  }

  /**
   * Changes the membership of any group, also of a store or the catalog, as a member does. It needs
   * the role `admin`. So a new node can add itself.
   */
  changeMembership(groupId: Id, changes: readonly Change[], options?: CallOptions): Promise<void> {
    return submit('Client.change_membership', [this, groupId, changes], options);
  }
}

/**
 * The answers to a query: the current one, and then each whose bytes differ from the last. A slow
 * reader skips answers, but always gets the newest.
 *
 * It waits through failovers, restarts and restores without a limit, and so for a group that has
 * been deleted. After any other error it ends: for example `QUERY_FAILED`, `STOPPED` or `CLOSED`.
 */
export abstract class QueryWatchCalls extends Handle {
  /** Ends the iteration, also where it is waiting. */
  close(): void {
    call('QueryWatch.close', [this]);
  }
}

/**
 * A replicated key-value store with revisions, transactions, watches, leases and locks. Keys and
 * values are bytes, and text is stored as UTF-8. See `docs/guides/store.md`.
 *
 * A call waits through elections, and retries where that is safe, until its timeout: by default
 * `proposalTimeoutMs`. A write may then have an unknown outcome. One with an `idempotencyKey` can
 * be repeated safely. Calls that are in flight together take effect in any order.
 */
export abstract class StoreCalls extends Handle {
  /**
   * Completes when this member has caught up with the leader. The default timeout is 30 seconds.
   */
  waitReady(options?: CallOptions): Promise<void> {
    return submit('Store.wait_ready', [this], options);
  }

  /** Reads one key linearizably, if it exists. */
  get(key: Bytes, options?: CallOptions): Promise<Item | undefined> {
    return submit('Store.get', [this, key], options);
  }

  /**
   * Reads a range linearizably. All items belong to one revision. Fails with `COMPACTED` or
   * `FUTURE_REVISION`.
   */
  range(range: KeyRange, options?: RangeOptions & CallOptions): Promise<Page> {
    return submitWithOptions('Store.range', [this, range], options);
  }

  /** Creates or replaces a key. Returns the revision of the change. Fails as `txn` does. */
  put(key: Bytes, value: Bytes, options?: PutOptions & CallOptions): Promise<bigint> {
    return submitWithOptions('Store.put', [this, key, value], options);
  }

  /** Deletes a key. Returns whether it existed. */
  delete(key: Bytes, options?: WriteOptions & CallOptions): Promise<boolean> {
    return submitWithOptions('Store.delete', [this, key], options);
  }

  /** Deletes a range. Returns how many keys it had. */
  deleteRange(range: KeyRange, options?: WriteOptions & CallOptions): Promise<number> {
    return submitWithOptions('Store.delete_range', [this, range], options);
  }

  /**
   * Puts `value` if the key has the value `expected`; with `undefined`, if it does not exist.
   * Returns whether the key was put. Fails as `txn` does.
   */
  compareAndSet(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: WriteOptions & CallOptions,
  ): Promise<boolean> {
    return submitWithOptions('Store.compare_and_set', [this, key, expected, value], options);
  }

  /**
   * Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the new value.
   * A key that does not exist counts as 0. The key keeps its lease. Fails as `txn` does.
   */
  increment(
    key: Bytes,
    amount?: bigint | number,
    options?: WriteOptions & CallOptions,
  ): Promise<bigint> {
    return submitWithOptions('Store.increment', [this, key, amount], options);
  }

  /**
   * Atomically executes `then` if all comparisons hold, and `otherwise` if not. All changes get the
   * same revision.
   *
   * Fails with `TOO_LARGE` if a key exceeds 8 KiB, a value 2 MiB or the transaction 4 MiB;
   * `LEASE_LOST` if a put names a lease that has ended; `IDEMPOTENCY_CONFLICT`; or
   * `QUOTA_EXCEEDED`. Nothing has changed then.
   */
  txn(txn: Txn, options?: CallOptions): Promise<TxnResult> {
    return submit('Store.txn', [this, txn], options);
  }

  /** The current revision, read linearizably. An empty store has revision 1. */
  revision(options?: CallOptions): Promise<bigint> {
    return submit('Store.revision', [this], options);
  }

  /** Watches the changes of a range. The timeout is that of its start. */
  watch(range: KeyRange, options?: WatchOptions & CallOptions): Promise<Watch> {
    return submitWithOptions('Store.watch', [this, range], options);
  }

  /**
   * The next changes of a range after the revision `after`, in whole revisions. If there are none,
   * it waits for up to `waitMs`. By default neither that nor the call has a limit.
   *
   * The result may have no events, also earlier, to report how far other keys have advanced:
   * continue after its revision. Fails with `COMPACTED`, or with `NO_LEADER` if this member has
   * lost contact with its group.
   */
  changes(range: KeyRange, after: Id, waitMs?: number, options?: CallOptions): Promise<Changes> {
    return submit('Store.changes', [this, range, after, waitMs], options);
  }

  /**
   * Drops the history before `revision`. This also happens automatically. Fails with `COMPACTED` if
   * it has happened already, or with `FUTURE_REVISION`.
   */
  compact(revision: Id, options?: CallOptions): Promise<void> {
    return submit('Store.compact', [this, revision], options);
  }

  /**
   * Takes a lease that ends when it has not been renewed for `ttlMs`, which is from 0.1 seconds to
   * a year. Choose at least five election timeouts, or a change of leader may cost the lease.
   */
  lease(ttlMs: number, options?: LeaseOptions & CallOptions): Promise<Lease> {
    return submitWithOptions('Store.lease', [this, ttlMs], options);
  }

  /**
   * Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL. Fails
   * with `LEASE_LOST` if it has ended.
   */
  renewLease(lease: AnyLease, options?: CallOptions): Promise<number> {
    return submit('Store.renew_lease', [this, lease], options);
  }

  /**
   * Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count it
   * as valid until its next renewal. Fails with `LEASE_LOST` if it has ended.
   */
  revokeLease(lease: AnyLease, options?: CallOptions): Promise<bigint> {
    return submit('Store.revoke_lease', [this, lease], options);
  }

  /** The status of a lease, read linearizably, unless it has ended. */
  leaseInfo(lease: AnyLease, options?: CallOptions): Promise<LeaseInfo | undefined> {
    return submit('Store.lease_info', [this, lease], options);
  }

  /** The ids of all leases in ascending order, read linearizably. */
  leases(options?: CallOptions): Promise<bigint[]> {
    return submit('Store.leases', [this], options);
  }

  /**
   * Waits until this call holds the lock `name`, also through elections and outages. Waiters
   * acquire it in the order of their arrival. A lock is not reentrant.
   *
   * By default the call has no timeout. A call that fails or is cancelled leaves the queue.
   */
  lock(name: Bytes, options?: LockOptions & CallOptions): Promise<Lock> {
    return submitWithOptions('Store.lock', [this, name], options);
  }

  /**
   * Acquires the lock `name`, unless it has another holder. Fails with `BUSY` while no lock is
   * granted after a restore or a recovery.
   */
  tryLock(name: Bytes, options?: LockOptions & CallOptions): Promise<Lock | undefined> {
    return submitWithOptions('Store.try_lock', [this, name], options);
  }

  /**
   * The key that holds the lock `name`, read linearizably, unless the lock is free. Its value is
   * the holder's `value`, and its `createRevision` the token.
   */
  holder(name: Bytes, options?: CallOptions): Promise<Item | undefined> {
    return submit('Store.holder', [this, name], options);
  }

  /**
   * The store's group: its members, status, snapshots and backups. Do not propose to it. Fails with
   * `NOT_FOUND` if another process runs the node.
   */
  get group(): Group {
    return call('Store.group', [this]);
  }

  /** The status of the store, as this member has applied it. */
  status(options?: CallOptions): Promise<StoreStatus> {
    return submit('Store.status', [this], options);
  }

  /**
   * Changes the given limits on all members, atomically. Keys, leases and locks that exceed them
   * stay.
   */
  setLimits(changes: LimitChanges, options?: CallOptions): Promise<void> {
    return submit('Store.set_limits', [this, changes], options);
  }

  /**
   * Whether the store's node can serve, from whichever process runs it. Use it as the probe for
   * traffic. `health` says why it is false.
   */
  ready(options?: CallOptions): Promise<boolean> {
    return submit('Store.ready', [this], options);
  }

  /** The health of the store's node, from whichever process runs it. */
  health(options?: CallOptions): Promise<Health> {
    return submit('Store.health', [this], options);
  }

  /**
   * The metrics of the store's node in the Prometheus text format, from whichever process runs it.
   */
  metrics(options?: CallOptions): Promise<string> {
    return submit('Store.metrics', [this], options);
  }
}

/**
 * The changes of a range, in order, each exactly once.
 *
 * After a timeout, a cancellation or an error that is retriable, such as `NO_LEADER`, the same
 * watch continues without a gap. After any other error it ends. `COMPACTED` means that it fell too
 * far behind: read the range, and watch after the revision of that read.
 */
export abstract class WatchCalls extends Handle {
  /**
   * The revision through which all events have been returned. A watch after it, on any member,
   * continues without a gap. It repeats the events of a revision that was returned in part.
   */
  get revision(): bigint {
    return call('Watch.revision', [this]);
  }

  /** Ends the iteration, also where it is waiting. */
  close(): void {
    call('Watch.close', [this]);
  }
}

/**
 * A condition on one key, for a transaction. The numbers of a key that does not exist are 0, and
 * every comparison of its value is false.
 */
export class Compare extends Handle {
  declare private readonly brand: never;

  /** Holds if the key exists. */
  static exists(key: Bytes): Compare {
    return call('Compare.exists', [key]);
  }

  /** Holds if the key does not exist. */
  static absent(key: Bytes): Compare {
    return call('Compare.absent', [key]);
  }

  /** Compares the key's value, as bytes. */
  static value(key: Bytes, relation: Relation, value: Bytes): Compare {
    return call('Compare.value', [key, relation, value]);
  }

  /** Compares how many times the key was put since it was created. */
  static version(key: Bytes, relation: Relation, version: number): Compare {
    return call('Compare.version', [key, relation, version]);
  }

  /** Compares the revision that created the key. */
  static createRevision(key: Bytes, relation: Relation, revision: Id): Compare {
    return call('Compare.create_revision', [key, relation, revision]);
  }

  /** Compares the revision that last modified the key. */
  static modRevision(key: Bytes, relation: Relation, revision: Id): Compare {
    return call('Compare.mod_revision', [key, relation, revision]);
  }

  /** Compares the id of the key's lease, which is 0 if it has none. */
  static lease(key: Bytes, relation: Relation, lease: AnyLease): Compare {
    return call('Compare.lease', [key, relation, lease]);
  }
}

/** One step of a transaction. */
export class Operation extends Handle {
  declare private readonly brand: never;

  /** Reads a key or a range. */
  static get(range: KeyRange, options?: RangeOptions): Operation {
    return call('Operation.get', [range, options]);
  }

  /** Creates or replaces a key. With `lease`, the key is deleted when that ends. */
  static put(key: Bytes, value: Bytes, lease?: AnyLease): Operation {
    return call('Operation.put', [key, value, lease]);
  }

  /** Creates or replaces a key that is deleted after `ttlMs`, unless it is put again. */
  static putWithTtl(key: Bytes, value: Bytes, ttlMs: number): Operation {
    return call('Operation.put_with_ttl', [key, value, ttlMs]);
  }

  /** Deletes a key or a range. */
  static delete(range: KeyRange): Operation {
    return call('Operation.delete', [range]);
  }

  /** Adds `amount`, by default 1, to the integer in a key. */
  static increment(key: Bytes, amount?: bigint | number): Operation {
    return call('Operation.increment', [key, amount]);
  }
}

/**
 * A lease that this process holds. Keys that are put with it are deleted when it ends.
 *
 * It is held until it is revoked or lost, or the store closes, even if the program drops this
 * object.
 */
export abstract class LeaseCalls extends Handle {
  /** The lease's id, which is never reused. */
  get id(): bigint {
    return call('Lease.id', [this]);
  }

  /** The TTL that was granted. */
  get ttlMs(): number {
    return call('Lease.ttl', [this]);
  }

  /**
   * How much longer the lease is certain to exist, unless it is revoked, or the group is restored
   * or recovered. Zero once it is lost, and from then on.
   */
  get validForMs(): number {
    return call('Lease.valid_for', [this]);
  }

  /** Renews the lease. Fails with `LEASE_LOST` if it has ended, or the renewal came too late. */
  renew(options?: CallOptions): Promise<void> {
    return submit('Lease.renew', [this], options);
  }

  /**
   * Ends the lease, and deletes its keys. It counts as lost from the start of the call. The call
   * waits no longer than the lease was still valid. If it fails, the lease expires.
   */
  revoke(options?: CallOptions): Promise<void> {
    return submit('Lease.revoke', [this], options);
  }
}

/**
 * A lock that this process has acquired. The library renews it on its own thread, until it is
 * unlocked or lost, or the store closes, even if the program drops this object.
 *
 * A holder can lose the lock at any time, for example while it is paused. So guard writes to the
 * store with `guard`, and let any other resource refuse a `token` that is lower than one it has
 * seen. Nothing else protects an outside resource.
 */
export abstract class LockCalls extends Handle {
  /** The fencing token. Every later holder of this lock has a higher one. */
  get token(): bigint {
    return call('Lock.token', [this]);
  }

  /** The holder's key in the store. */
  get key(): Buffer {
    return call('Lock.key', [this]);
  }

  /** The lock's lease. Keys that are put with it are deleted when the lock is released or lost. */
  get leaseId(): bigint {
    return call('Lock.lease_id', [this]);
  }

  /** A comparison that holds as long as the store counts this holder as the current one. */
  get guard(): Compare {
    return call('Lock.guard', [this]);
  }

  /**
   * How much longer no one else can acquire the lock, unless its lease is revoked or its key
   * deleted. Zero once it is lost, and from then on.
   */
  get validForMs(): number {
    return call('Lock.valid_for', [this]);
  }

  /**
   * Releases the lock; never that of a later holder. Returns whether it was still valid. The call
   * waits no longer than that lasts. If it fails, the lock expires.
   */
  unlock(options?: CallOptions): Promise<boolean> {
    return submit('Lock.unlock', [this], options);
  }
}

/**
 * Experimental: this may change in any release. The catalog of a cluster, which creates, moves and
 * deletes groups while the cluster runs. See `docs/guides/groups.md`.
 *
 * Any node can make any call, if a majority of the catalog's voters runs. A call fails if it makes
 * no progress for `proposalTimeoutMs`; by default it has no other timeout. After an error with an
 * unknown outcome, the decision may be recorded, and the nodes then carry it out.
 *
 * @experimental
 */
export class Catalog extends Handle {
  /**
   * The catalog's own group. Change its members to add a node to the cluster, or to remove one that
   * has no replicas.
   */
  get group(): Group {
    return call('Catalog.group', [this]);
  }

  /**
   * Completes when the catalog has caught up on this node, and has started the node's groups. Fails
   * with `OPEN_FAILED` if the factory has. The default timeout is 30 seconds.
   */
  waitReady(options?: CallOptions): Promise<void> {
    return submit('Catalog.wait_ready', [this], options);
  }

  /**
   * Creates a group, which begins empty or from a backup. Completes when it has a leader, and runs
   * on this node if that is a member. Members that are down start it when they return.
   *
   * Fails with `BACKUPS_EXIST` if its id has backups but `backup` is not the newest; with the error
   * of the catalog's `backupTo` if that, or the backup, cannot be read; `GROUP_EXISTS`;
   * `UNKNOWN_MEMBER` for a node outside the catalog; `UNREACHABLE` if no majority of the members
   * runs; `NO_SPACE`.
   */
  createGroup(spec: GroupSpec, options?: CallOptions): Promise<CatalogGroup> {
    return submit('Catalog.create_group', [this, spec], options);
  }

  /**
   * Moves a group's replica. Completes when the new member has the state and votes, and the old one
   * is removed. To abandon a move that cannot complete, move the replica back.
   *
   * Fails with `GROUP_NOT_FOUND`, `UNKNOWN_MEMBER` or `MEMBERSHIP_INVALID`; `OVERWRITTEN` if
   * another call has undone the move.
   */
  moveReplica(groupId: Id, fromNode: Id, toNode: Id, options?: CallOptions): Promise<CatalogGroup> {
    return submit('Catalog.move_replica', [this, groupId, fromNode, toNode], options);
  }

  /** Like `moveReplica`, for any new set of members, also a larger or a smaller one. */
  setMembers(groupId: Id, members: readonly Id[], options?: CallOptions): Promise<CatalogGroup> {
    return submit('Catalog.set_members', [this, groupId, members], options);
  }

  /**
   * Deletes a group and its data for good. Completes when every member that this node can reach has
   * deleted its replica. Backups stay. Fails with `GROUP_NOT_FOUND`.
   */
  deleteGroup(groupId: Id, options?: CallOptions): Promise<void> {
    return submit('Catalog.delete_group', [this, groupId], options);
  }

  /** All groups of the catalog, sorted by id. The read is linearizable. */
  listGroups(options?: CallOptions): Promise<CatalogGroup[]> {
    return submit('Catalog.list_groups', [this], options);
  }
}

register(Catalog);
