/** The store: keys, transactions, watches, leases and locks. */

import { throwIfAborted, untilAborted, type CallOptions, type WaitOptions } from '../abort';
import { ask, askToOpen, bridge, query } from '../bridge';
import { invalidArgument } from '../error';
import type { Group } from '../group';
import type { Health } from '../health';
import { withJson } from '../json';
import type { Awaitable } from '../machine';
import { checkWait, refuseSurplus, signalOf } from '../options';
import { toBytes, toFunction, toId, toSize, toText, type Id } from '../options';
import { toChanges, toPage, type Changes, type Item, type Page, type WatchEvent } from './item';
import { Lease } from './lease';
import { Lifetime } from './lifetime';
import { Lock } from './lock';
import { askCancellable } from './native';
import type { NativeChanges, NativeLease, NativeLock, NativeStore } from './native';
import { checkOptions, checkRange, checkStoreOptions, TYPES } from './options';
import type { Bytes, ChangesOptions, KeyRange, LeaseOptions, LockOptions } from './options';
import type { PutOptions, ReadOptions, StoreOptions, TryLockOptions } from './options';
import type { WatchOptions, WriteOptions } from './options';
import type { LeaseInfo, Limits, StoreStatus } from './status';
import { checkTxn, Compare, Operation, toLeaseId, toTxnResult } from './txn';
import type { OperationResult, Txn, TxnResult } from './txn';
import { Watch } from './watch';

/**
 * A replicated key-value store with etcd's data model, in this process. {@link Store.open} creates
 * one. `docs/store.md` has its guarantees and their limits.
 *
 * Calls that are in flight together take effect in any order. A call waits through elections, and
 * retries where that is safe, for up to `proposalTimeoutMs`. Then it rejects with `TIMEOUT`, or
 * with `UNREACHABLE` if no process runs the node. A write without an idempotency key may end with
 * the outcome `'unknown'`. Any call may also reject with `INVALID_ARGUMENT`, `TOO_LARGE`, `BUSY`,
 * `CLOSED`, or the failure of the group.
 *
 * Only pending calls keep the process alive, an open store does not: see {@link Store.ref}. If a
 * program or a worker thread ends while a store is open, the store is closed on the way out.
 */
export class Store implements AsyncDisposable {
  readonly #native: NativeStore;
  readonly #lifetime: Lifetime;

  /** @internal */
  constructor(native: NativeStore, lifetime: Lifetime) {
    if (!(lifetime instanceof Lifetime)) {
      throw invalidArgument('a store is not made by `new`, but by `await Store.open(options)`');
    }
    this.#native = native;
    this.#lifetime = lifetime;
  }

  /**
   * Opens a node that runs this store and nothing else. Resolves when the node is open; calls wait
   * until the group has a leader. Unless `listenAddress` or `advertisedAddress` is set, the node
   * listens on its address in `members`.
   *
   * Several processes or worker threads of one host may open the same directory, with the same
   * options. The first runs the node, and the others reach it through its socket. When it ends,
   * another takes over.
   *
   * Rejects as `Node.open` and `Node.startGroup` do.
   */
  static async open(options: StoreOptions, callOptions?: CallOptions): Promise<Store> {
    const signal = signalOf('open', callOptions, arguments[2]);
    const checked = checkStoreOptions(options);
    const lifetime = new Lifetime(checked);
    const given = { ...checked, ...lifetime.natives() };
    const begin = (call: number) => bridge.openStore(call, given);
    const release = (late: NativeStore) => lifetime.close(late);
    return new Store(await askToOpen(options.directory, begin, { signal, release }), lifetime);
  }

  /**
   * Uses a store that another process of this host runs, and never runs its node. If that process
   * ends, calls wait for its successor.
   *
   * Rejects with `UNREACHABLE`, `GROUP_NOT_FOUND` and `PERMISSION_DENIED`.
   */
  static async attach(directory: string, groupId: Id = 1, options?: CallOptions): Promise<Store> {
    const signal = signalOf('attach', options, arguments[3]);
    const [path, id] = [toText('the directory', directory), toId('groupId', groupId)];
    const lifetime = new Lifetime({ groupId: id });
    const begin = (call: number) => bridge.attachStore(call, path, id);
    const release = (late: NativeStore) => lifetime.close(late);
    return new Store(await ask(begin, { signal, release }), lifetime);
  }

  /** Resolves when this member has caught up with the leader. Rejects with `TIMEOUT`. */
  async waitReady(timeoutMs?: number | WaitOptions, options?: CallOptions): Promise<void> {
    const { milliseconds, signal } = checkWait('waitReady', [timeoutMs, options, arguments[2]], toSize);
    await query((call) => this.#native.waitReady(call, milliseconds), signal);
  }

  /**
   * Closes the store in this thread: stops its group, or closes the node that `open` has opened.
   * Watches and waits for locks reject with `CLOSED`. Leases and locks that are still held count as
   * lost, and expire: release them first if others should not wait. You may close a store again.
   */
  async close(options?: CallOptions): Promise<void> {
    const signal = signalOf('close', options, arguments[1]);
    await untilAborted(this.#lifetime.close(this.#native), signal);
  }

  /** Closes the store at the end of its scope: `await using store = await Store.open(...)`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Keeps the process alive until `close` is called. */
  ref(): this {
    this.#lifetime.setReferenced(true);
    return this;
  }

  /** Undoes `ref`. */
  unref(): this {
    this.#lifetime.setReferenced(false);
    return this;
  }

  /** A linearizable read of one key. Resolves to `undefined` if it does not exist. */
  async get(key: Bytes, options?: CallOptions): Promise<Item | undefined> {
    const signal = signalOf('get', options, arguments[2]);
    const keys = { key: toBytes('the key', key) };
    const [item] = (await query<Page>((call) => this.#native.range(call, keys), signal)).items;
    return item && withJson(item);
  }

  /**
   * Reads a range, such as `{ prefix: 'flags/', limit: 100 }`. All items belong to one revision.
   * Rejects with `COMPACTED` and `FUTURE_REVISION`.
   */
  async range(range: KeyRange & ReadOptions & CallOptions): Promise<Page> {
    refuseSurplus('range', arguments[1]);
    const { signal, ...checked } = checkRange('a read', range, TYPES.range);
    return toPage(await query((call) => this.#native.range(call, checked), signal));
  }

  /** Creates or replaces a key. Resolves to the revision of the change. Rejects as `txn` does. */
  async put(key: Bytes, value: Bytes, options: PutOptions & WriteOptions = {}): Promise<bigint> {
    refuseSurplus('put', arguments[3]);
    const { lease, ...write } = checkOptions('put', options, TYPES.keyedPut);
    const then = [Operation.put(key, value, { lease })];
    return (await this.#txn({ then, ...write })).revision;
  }

  /** Deletes a key. Resolves to whether it existed. */
  async delete(key: Bytes, options: WriteOptions = {}): Promise<boolean> {
    refuseSurplus('delete', arguments[2]);
    return (await this.#write('delete', Operation.delete(key), options)).count > 0;
  }

  /** Deletes a range. Resolves to how many keys it had. */
  async deleteRange(range: KeyRange & WriteOptions): Promise<number> {
    refuseSurplus('deleteRange', arguments[1]);
    const { idempotencyKey, signal, ...keys } = checkRange('deleteRange', range, TYPES.write);
    const operation = Operation.deleteRange(keys);
    return (await this.#write('delete', operation, { idempotencyKey, signal })).count;
  }

  /**
   * Puts `value` if the key has the value `expected`; with `undefined` or `null`, if it does not
   * exist. Resolves to whether the key was put.
   */
  async compareAndSet(
    key: Bytes,
    expected: Bytes | undefined | null,
    value: Bytes,
    options: WriteOptions = {},
  ): Promise<boolean> {
    refuseSurplus('compareAndSet', arguments[4]);
    const checked = checkOptions('compareAndSet', options, TYPES.write);
    const isAbsent = expected === undefined || expected === null;
    const compares = [isAbsent ? Compare.absent(key) : Compare.value(key, '==', expected)];
    return (await this.#txn({ compares, then: [Operation.put(key, value)], ...checked })).succeeded;
  }

  /** Executes {@link Operation.increment}. Resolves to the new value. */
  async increment(
    key: Bytes,
    amount: bigint | number = 1,
    options: WriteOptions = {},
  ): Promise<bigint> {
    refuseSurplus('increment', arguments[3]);
    return (await this.#write('increment', Operation.increment(key, amount), options)).value;
  }

  /**
   * Executes a transaction.
   *
   * Rejects with `QUOTA_EXCEEDED`; `LEASE_LOST` if a put names a lease that has ended;
   * `IDEMPOTENCY_CONFLICT`; `COMPACTED` and `FUTURE_REVISION` for its reads. Then nothing changes.
   */
  async txn(txn: Txn): Promise<TxnResult> {
    refuseSurplus('txn', arguments[1]);
    return toTxnResult(await this.#txn(txn));
  }

  /** The current revision, read linearizably. An empty store has revision 1. */
  async revision(options?: CallOptions): Promise<bigint> {
    const signal = signalOf('revision', options, arguments[1]);
    return query((call) => this.#native.revision(call), signal);
  }

  /**
   * Watches a range. Without `after`, the watch has every change that begins after the promise has
   * resolved. If you need neither that moment nor the {@link Watch}, iterate over the promise:
   * `for await (const event of store.watch({ prefix: 'flags/' }))`.
   */
  watch(range: KeyRange & WatchOptions): Promise<Watch> & AsyncIterable<WatchEvent> {
    const opening = this.#watch(range, arguments[1]);
    return Object.assign(opening, {
      async *[Symbol.asyncIterator]() {
        yield* await opening;
      },
    });
  }

  /**
   * The next changes of a range after a revision. Resolves without events after `timeoutMs`, or
   * earlier to report how far other keys have advanced: continue after the result's revision.
   * Rejects with `COMPACTED`, and with `NO_LEADER` if this member has lost contact with its group.
   */
  async changes(range: KeyRange & ChangesOptions): Promise<Changes> {
    refuseSurplus('changes', arguments[1]);
    const { after, timeoutMs, signal, ...keys } = checkRange('changes', range, TYPES.changes);
    const revision = toId('`after`', after);
    const begin = (call: number) =>
      this.#native.changes(call, keys, revision, timeoutMs ?? Infinity);
    return toChanges(await askCancellable<NativeChanges>(begin, [signal]));
  }

  /**
   * Drops the history before `revision`. This also happens automatically: see {@link Limits}.
   * Rejects with `COMPACTED` if it has already happened, and with `FUTURE_REVISION`.
   */
  async compact(revision: Id, options?: CallOptions): Promise<void> {
    const signal = signalOf('compact', options, arguments[2]);
    const checked = toId('the revision', revision);
    await ask((call) => this.#native.compact(call, checked), { signal });
  }

  /**
   * Takes a lease that ends when it has not been renewed for `ttlMs`, from 100 ms to a year. Choose
   * at least five election timeouts, or a change of leader may cost the lease.
   */
  async lease(ttlMs: number, options: LeaseOptions = {}): Promise<Lease> {
    refuseSurplus('lease', arguments[2]);
    const ttl = toSize('ttlMs', ttlMs);
    const { autoRenew = true, signal } = checkOptions('lease', options, TYPES.lease);
    const begin = (call: number) => this.#native.lease(call, ttl, autoRenew);
    const release = (late: NativeLease) => new Lease(late).revoke();
    return new Lease(await ask(begin, { signal, release }));
  }

  /**
   * Renews a lease for a holder elsewhere, such as a client of this program. Resolves to its TTL in
   * milliseconds. Rejects with `LEASE_LOST`.
   */
  async renewLease(lease: Lease | Lock | Id, options?: CallOptions): Promise<number> {
    const signal = signalOf('renewLease', options, arguments[2]);
    const id = toLeaseId(lease);
    return ask((call) => this.#native.renewLease(call, id), { signal });
  }

  /**
   * Ends any lease, and deletes its keys. Resolves to the revision afterwards. Its holder may count
   * it as valid until its next renewal. Rejects with `LEASE_LOST`.
   */
  async revokeLease(lease: Lease | Lock | Id, options?: CallOptions): Promise<bigint> {
    const signal = signalOf('revokeLease', options, arguments[2]);
    const id = toLeaseId(lease);
    return ask((call) => this.#native.revokeLease(call, id), { signal });
  }

  /** The status of a lease, read linearizably; `undefined` if it has ended. */
  async leaseInfo(lease: Lease | Lock | Id, options?: CallOptions): Promise<LeaseInfo | undefined> {
    const signal = signalOf('leaseInfo', options, arguments[2]);
    const id = toLeaseId(lease);
    const info = await query<LeaseInfo | null>((call) => this.#native.leaseInfo(call, id), signal);
    return info === null ? undefined : withJson(info);
  }

  /** The ids of all leases in ascending order, read linearizably. */
  async leases(options?: CallOptions): Promise<bigint[]> {
    const signal = signalOf('leases', options, arguments[1]);
    return withJson(await query<bigint[]>((call) => this.#native.leases(call), signal));
  }

  /**
   * Waits until this call holds the lock `name`, also through elections and outages. Waiters
   * acquire it in the order of their arrival. A lock is not reentrant: two calls of one program
   * exclude each other. Release it with `unlock` or `await using`, or use {@link Store.withLock}.
   *
   * Rejects with `TIMEOUT` and `QUOTA_EXCEEDED`. The call then leaves the queue.
   */
  async lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    refuseSurplus('lock', arguments[2]);
    const bytes = toBytes('the name', name);
    const { signal, ...checked } = checkOptions('lock', options, TYPES.lock);
    const begin = (call: number) => this.#native.lock(call, bytes, checked);
    return unlessAborted(new Lock(await askCancellable<NativeLock>(begin, [signal])), signal);
  }

  /**
   * Takes a lock as {@link Store.lock} does, awaits `work`, and unlocks, also if `work` fails.
   * Resolves or rejects as `work` does. If the lock is lost meanwhile, only the lock reports that:
   * use its `signal`, `guard` and `token`.
   */
  withLock<T>(name: Bytes, work: (lock: Lock) => Awaitable<T>): Promise<T>;
  /** The same, with the options of {@link Store.lock}. */
  withLock<T>(name: Bytes, options: LockOptions, work: (lock: Lock) => Awaitable<T>): Promise<T>;
  async withLock(name: Bytes, ...rest: unknown[]): Promise<unknown> {
    const work = toFunction('the last argument', rest.pop()) as (lock: Lock) => unknown;
    refuseSurplus('withLock', rest[1]);
    const options = rest[0] as LockOptions | undefined;
    const lock = await this.lock(name, options);
    try {
      return await work(lock);
    } finally {
      // If the unlock fails, the lock expires.
      await lock.unlock({ signal: options?.signal }).catch(() => undefined);
    }
  }

  /**
   * Like {@link Store.lock}, but resolves to `undefined` if the lock has another holder. Rejects
   * with `BUSY` while no lock is granted after a restore or a recovery.
   */
  async tryLock(name: Bytes, options: TryLockOptions = {}): Promise<Lock | undefined> {
    refuseSurplus('tryLock', arguments[2]);
    const bytes = toBytes('the name', name);
    const { signal, ...checked } = checkOptions('tryLock', options, TYPES.tryLock);
    const begin = (call: number) => this.#native.tryLock(call, bytes, checked);
    const lock = await askCancellable<NativeLock | null>(begin, [signal]);
    return unlessAborted(lock === null ? undefined : new Lock(lock), signal);
  }

  /**
   * The key that holds the lock `name`, read linearizably; `undefined` if the lock is free. Its
   * value is the holder's option `value`, and its `createRevision` the token.
   */
  async holder(name: Bytes, options?: CallOptions): Promise<Item | undefined> {
    const signal = signalOf('holder', options, arguments[2]);
    const bytes = toBytes('the name', name);
    const item = await query<Item | null>((call) => this.#native.holder(call, bytes), signal);
    return item === null ? undefined : withJson(item);
  }

  /**
   * The store's group: its members, status, events, snapshots and backups. Do not propose to it.
   * Throws `NOT_FOUND` if another process or thread runs the node.
   */
  get group(): Group {
    return this.#lifetime.group(this.#native);
  }

  /** The status of the store, as this member has applied it. */
  async status(options?: CallOptions): Promise<StoreStatus> {
    const signal = signalOf('status', options, arguments[1]);
    return withJson(await query<StoreStatus>((call) => this.#native.status(call), signal));
  }

  /**
   * Changes the given limits on all members. Keys, leases and locks that exceed them stay. It reads
   * the other limits first and writes them back, so do not make two such calls at a time.
   */
  async setLimits(limits: Partial<Limits>, options?: CallOptions): Promise<void> {
    const signal = signalOf('setLimits', options, arguments[2]);
    const changed = checkOptions('setLimits', limits, TYPES.limits);
    // After a linearizable read, the status is current.
    await this.revision({ signal });
    const all = { ...(await this.status({ signal })).limits, ...changed };
    await ask((call) => this.#native.setLimits(call, all), { signal });
  }

  /** `Node.health`, from whichever process runs the node. */
  async health(options?: CallOptions): Promise<Health> {
    const signal = signalOf('health', options, arguments[1]);
    return query((call) => this.#native.health(call), signal);
  }

  /** `Node.metrics`, from whichever process runs the node. */
  async metrics(options?: CallOptions): Promise<string> {
    const signal = signalOf('metrics', options, arguments[1]);
    return query((call) => this.#native.metrics(call), signal);
  }

  #txn(txn: Txn): Promise<TxnResult> {
    const { signal, ...checked } = checkTxn(txn);
    return ask((call) => this.#native.txn(call, checked), { signal });
  }

  /** Executes one operation, whose result is of this kind. */
  async #write<Kind extends string>(kind: Kind, operation: Operation, options: WriteOptions) {
    const txn = { then: [operation], ...checkOptions(kind, options, TYPES.write) };
    return (await this.#txn(txn)).results[0] as Extract<OperationResult, { kind: Kind }>;
  }

  async #watch(range: KeyRange & WatchOptions, surplus: unknown): Promise<Watch> {
    refuseSurplus('watch', surplus);
    const { after, signal, ...keys } = checkRange('watch', range, TYPES.watch);
    // The watch reads them at each wait, and the program may reuse its arrays.
    const copies = Object.entries(keys).map(([name, bound]) => [name, Buffer.from(bound!)]);
    const copied = Object.fromEntries(copies) as object;
    throwIfAborted(signal);
    const revision =
      after ?? (await query<bigint>((call) => this.#native.watch(call, copied), signal));
    const begin = (call: number, at: bigint) => this.#native.changes(call, copied, at, Infinity);
    return new Watch(begin, BigInt(revision), signal);
  }
}

/** Releases a lock whose signal was aborted while it was being delivered. */
function unlessAborted<T extends Lock | undefined>(lock: T, signal: AbortSignal | undefined): T {
  if (signal?.aborted) void lock?.[Symbol.asyncDispose]();
  throwIfAborted(signal);
  return lock;
}
