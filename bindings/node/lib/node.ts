/** A node: this process's membership in a cluster. */

import type { Socket } from 'node:net';
import { throwIfAborted, untilAborted, type CallOptions, type WaitOptions } from './abort';
import { ask, askToOpen, bridge, keepAlive, letEnd } from './bridge';
import { Catalog, type GroupFactory } from './catalog';
import { accept, ConnectorHost } from './connector';
import type { Credentials } from './credentials';
import { fromNative, invalidArgument, isNativeError } from './error';
import { FactoryHost } from './factory-host';
import type { Group } from './group';
import type { Health } from './health';
import { MachineHost } from './host';
import type { GroupOptions, NodeOptions } from './interface/options';
import type { NodeStatus } from './interface/status';
import { checkMachine, type AnyMachine, type StateMachine } from './machine';
import type { NativeNode } from './native';
import {
  checkCredentials,
  checkGroupOptions,
  checkLimits,
  checkNodeOptions,
  checkWait,
  signalOf,
  toId,
  type Id,
  type SnapshotLimits,
} from './options';
import { RunningGroups, withArchives } from './running-groups';
import { toStatus } from './status';
import { StorageHost } from './storage-host';
import { Lifetime } from './store/lifetime';
import { Store } from './store/store';

/**
 * An open node: this process as a member of a cluster. {@link Node.open} creates one.
 *
 * Only pending calls keep the process alive, an open node does not. Call {@link Node.ref} if the
 * process should run for as long as the node is open. If a program or a worker thread ends while a
 * node is open, the node is closed on the way out.
 */
export class Node implements AsyncDisposable {
  readonly #native: NativeNode;
  readonly #groups: RunningGroups;
  readonly #stores = new Map<bigint, { store: Store; lifetime: Lifetime }>();
  /** The storage that the program supplied for snapshots. */
  readonly #storage: StorageHost | undefined;
  readonly #connector: ConnectorHost | undefined;
  #limits: Record<keyof SnapshotLimits, number>;
  /** That of a stopped catalog stays until its last callback has ended. */
  readonly #factories = new Set<FactoryHost>();
  #referenced = false;
  #closing = false;

  private constructor(
    native: NativeNode,
    options: NodeOptions,
    storage?: StorageHost,
    connector?: ConnectorHost,
  ) {
    // In JavaScript, programs can call private constructors.
    if (typeof native?.startGroup !== 'function') {
      throw invalidArgument('a node is not made by `new`, but by `await Node.open(options)`');
    }
    this.#native = native;
    this.#groups = new RunningGroups(native, this.status().incarnation);
    this.#storage = storage;
    this.#connector = connector;
    this.#limits = {
      sendBytesPerSecond: options.snapshotSendBytesPerSecond ?? 0,
      receiveBytesPerSecond: options.snapshotReceiveBytesPerSecond ?? 0,
    };
  }

  /** @internal Whether an on-disk state machine of the node is not destroyed yet. */
  static usesFiles(node: Node): boolean {
    return node.#groups.usesFiles;
  }

  /**
   * Opens the data directory, recovers the log, and listens. No group runs yet.
   *
   * Rejects with `INVALID_ARGUMENT` if an option is wrong. Errors of the directory are
   * `DIRECTORY_IN_USE`, `WRONG_IDENTITY`, `NEWER_FORMAT`, `CORRUPTED`, `PERMISSION_DENIED`,
   * `NO_SPACE` and `IO`. Errors of the address are `ADDRESS_IN_USE`, `ADDRESS_INVALID` and
   * `INSECURE_ADDRESS`. After an abort, the directory stays in use until the node has opened and
   * closed again.
   */
  static async open(options: NodeOptions, callOptions?: CallOptions): Promise<Node> {
    const signal = signalOf('open', callOptions, arguments[2]);
    const checked = checkNodeOptions(options);
    const { snapshotStorage } = checked;
    const storage = snapshotStorage && new StorageHost(snapshotStorage);
    const connector = checked.connector && new ConnectorHost(checked.connector, checked);
    const natives = { snapshotStorage: storage?.native(), connector: connector?.native() };
    const given = { ...checked, ...natives };
    const toNode = (native: NativeNode) => new Node(native, checked, storage, connector);
    const release = (late: NativeNode) => toNode(late).close();
    const begin = (call: number) => bridge.openNode(call, given);
    return toNode(await askToOpen(checked.directory, begin, { signal, release }));
  }

  /**
   * Starts a group, or resumes the one in the data directory. Resolves at once: wait for
   * {@link Group.waitReady} before you use the group.
   *
   * Rejects with `INVALID_ARGUMENT`, `GROUP_EXISTS`, `INITIAL_MEMBERS_CONFLICT`, `ADDRESS_INVALID`
   * and `CLOSED`, and with `BUSY` while a catalog has yet to delete the state of an earlier group
   * with this id. If something fails later, such as `open` of the state machine, `waitReady` and
   * every other call of the group reject with that error.
   *
   * @param machine Your object that holds the state: see {@link StateMachine}.
   */
  async startGroup(
    options: GroupOptions,
    machine: StateMachine,
    callOptions?: CallOptions,
  ): Promise<Group> {
    throwIfAborted(signalOf('startGroup', callOptions, arguments[3]));
    const checked = checkGroupOptions(options);
    const checkedMachine = checkMachine(machine);
    const { given, archives } = withArchives(checked);
    const host = new MachineHost(checkedMachine);
    const native = this.#native.startGroup(given, host.id, checkedMachine.kind ?? 'in-memory');
    if (isNativeError(native)) throw fromNative(native);
    return this.#groups.add(checked.groupId, native, host, archives);
  }

  /**
   * Starts the {@link Catalog} on this node, and from then on the groups that it gives this node.
   * Resolves at once. A node has at most one catalog.
   *
   * Rejects as {@link Node.startGroup} does, and with `GROUP_EXISTS` if the node has a catalog.
   *
   * @param options Those of the catalog's own group, the same on all nodes. `initialMembers` lists
   * its voters, and `machineVersion` is ignored. Any other node waits until it is added to that
   * group, usually as a learner.
   * @param factory Your object that supplies the state machines: see {@link GroupFactory}.
   */
  async startCatalog(
    options: GroupOptions,
    factory: GroupFactory,
    callOptions?: CallOptions,
  ): Promise<Catalog> {
    throwIfAborted(signalOf('startCatalog', callOptions, arguments[3]));
    const checked = checkGroupOptions(options);
    const { given, archives } = withArchives(checked);
    const factoryHost = new FactoryHost(factory, this.#groups);
    const native = this.#native.startCatalog(given, factoryHost.id);
    if (isNativeError(native)) throw fromNative(native);
    // The state machine is native, so this host gets only events.
    const host = new MachineHost({} as AnyMachine);
    factoryHost.onDropped = () => {
      this.#factories.delete(factoryHost);
      host.drop();
    };
    this.#factories.add(factoryHost);
    const group = this.#groups.add(checked.groupId, native.group(host.id), host, archives);
    return new Catalog(native, group);
  }

  /**
   * Starts a {@link Store} as a group of this node, beside any other groups. Resolves at once.
   * Other processes can use it with `Store.attach`. Closing the node closes the store.
   *
   * Rejects as {@link Node.startGroup} does.
   */
  async startStore(options: GroupOptions, callOptions?: CallOptions): Promise<Store> {
    throwIfAborted(signalOf('startStore', callOptions, arguments[2]));
    const checked = checkGroupOptions(options);
    const lifetime = new Lifetime(checked);
    const native = this.#native.startStore({ ...checked, ...lifetime.natives() });
    if (isNativeError(native)) throw fromNative(native);
    const store = new Store(native, lifetime);
    const { groupId } = checked;
    // An earlier store with this id has stopped, but may not have been closed.
    this.#stores.get(groupId)?.store.close().catch(() => undefined);
    this.#stores.set(groupId, { store, lifetime });
    lifetime.onClosed = () => {
      if (this.#stores.get(groupId)?.store === store) this.#stores.delete(groupId);
    };
    return store;
  }

  /**
   * The group with this id, if it runs on this node. The program or the catalog may have started
   * it.
   */
  group(groupId: Id): Group | undefined {
    const id = toId('groupId', groupId);
    return this.#native.hasGroup(id) ? this.#find(id) : undefined;
  }

  /**
   * All groups that run on this node, sorted by id. Those of stores and of the catalog itself are
   * among them.
   */
  groups(): Group[] {
    const ids = this.#native.groupIds();
    if (isNativeError(ids)) throw fromNative(ids);
    return ids.flatMap((id) => this.#find(id) ?? []);
  }

  #find(groupId: bigint): Group | undefined {
    const found = this.#stores.get(groupId);
    return found?.lifetime.isClosing === false ? found.store.group : this.#groups.find(groupId);
  }

  /**
   * Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
   * restart. The node keeps its votes, and leads a group only if no other member can. Resolves when
   * it leads no group that has another voter.
   *
   * After `timeoutMs` this rejects with `TIMEOUT`, which names a group that the node still leads.
   * The node stays drained, also after an abort.
   */
  async drain(timeoutMs?: number | WaitOptions, options?: CallOptions): Promise<void> {
    const { milliseconds, signal } = checkWait('drain', [timeoutMs, options, arguments[2]]);
    await ask((call) => this.#native.drain(call, milliseconds), { signal });
  }

  /** Lets the node lead again. */
  undrain(): void {
    const error = this.#native.undrain();
    if (error !== null) throw fromNative(error);
  }

  /**
   * Deletes this node's log and snapshots of a group on which no other member relies. Stop the
   * group first. Resolves when the deletion is durable. Delete the files of an on-disk state
   * machine yourself, afterwards. These groups can be forgotten:
   *
   * - One that could not form. It can then be formed again, with other initial members.
   * - One from which this node was removed, if its status had `canStop` when it was last stopped.
   *   The node can be added again.
   * - One whose only member is this node. Its id cannot form another group here.
   *
   * Rejects with `GROUP_NOT_FOUND`, with `GROUP_EXISTS` if the group runs, with
   * `MEMBERSHIP_INVALID` if other members may rely on this node's data, and with `BUSY` if
   * its data is still in use: call again.
   */
  async forgetGroup(groupId: Id, options?: CallOptions): Promise<void> {
    const signal = signalOf('forgetGroup', options, arguments[2]);
    const checked = toId('groupId', groupId);
    await ask<void>((call) => this.#native.forgetGroup(call, checked), { signal });
  }

  /**
   * Changes `snapshotSendBytesPerSecond` and `snapshotReceiveBytesPerSecond` while the node runs.
   * The limits apply immediately to transfers in progress.
   */
  limitSnapshots(limits: SnapshotLimits): void {
    const all = { ...this.#limits, ...checkLimits(limits) };
    const error = this.#native.limitSnapshots(all.sendBytesPerSecond, all.receiveBytesPerSecond);
    if (error !== null) throw fromNative(error);
    this.#limits = all;
  }

  /**
   * The node's metrics in the Prometheus text format. Answer HTTP requests for `/metrics` with it,
   * with the content type `text/plain; version=0.0.4`.
   */
  metrics(): string {
    const text = this.#native.metrics();
    if (typeof text !== 'string') throw fromNative(text);
    return text;
  }

  /**
   * Whether the node is healthy, why not, and whether its groups remain available without it. Use
   * it for a readiness probe. Also works after the node was closed.
   */
  health(): Health {
    const health = this.#native.health();
    if (isNativeError(health)) throw fromNative(health);
    return health;
  }

  /**
   * Replaces the cluster key, or the certificate, while the node runs. Nodes that are no longer
   * accepted are disconnected. The connections to all others are renewed one after another, without
   * an election.
   *
   * Throws `INVALID_ARGUMENT` if the credentials are invalid, or if the node was opened without
   * any. Then nothing changes.
   */
  setCredentials(credentials: Credentials): void {
    const { clusterKey, certificate, privateKey, authorities } = checkCredentials(credentials);
    const error = this.#native.setCredentials(
      clusterKey ?? '',
      certificate ?? '',
      privateKey ?? '',
      authorities ?? '',
    );
    if (error !== null) throw fromNative(error);
  }

  /**
   * Takes over a connection from another node that the program has accepted, for example in the
   * `'upgrade'` event of its HTTP server. See the option `connector` for the other end. The peer is
   * authenticated later, like one that connects to `listenAddress`.
   *
   * The object is destroyed, also if this fails. Bytes in its read buffer follow `alreadyRead`.
   * Nothing that the other end does makes this throw: the connection is dropped if it or the node
   * is closed, if writes to it are still pending, or if more than 64 KiB have been read from it.
   *
   * Throws `INVALID_ARGUMENT` if the node has neither a key nor a certificate, or for a TLS socket.
   * Throws `UNSUPPORTED` on Windows.
   *
   * @param alreadyRead The bytes of the other node that the program has read from the socket.
   */
  accept(socket: Socket, alreadyRead: Uint8Array = new Uint8Array()): void {
    accept(this.#native, socket, alreadyRead);
  }

  /** The current status of the node. */
  status(): NodeStatus {
    return toStatus(this.#native.status());
  }

  /**
   * Stops all groups, settles pending calls (with `CLOSED`), and releases the data directory, which
   * can be opened again when the promise is settled. It does not wait for callbacks that are still
   * running, so you may await it in a callback. You may close a closed node again.
   *
   * If a failed callback has stopped its group, and no call has rejected with that error yet, the
   * first `close` does, so that the failure does not go unnoticed. The node is closed anyway.
   */
  async close(options?: CallOptions): Promise<void> {
    const signal = signalOf('close', options, arguments[1]);
    await untilAborted(this.#close(), signal);
    const failure = this.#groups.takeFailure();
    if (failure !== undefined) throw failure;
  }

  async #close(): Promise<void> {
    this.unref();
    this.#closing = true;
    // A failure of the node is reported below, not by each of its stores.
    const stores = Promise.allSettled([...this.#stores.values()].map(({ store }) => store.close()));
    await this.#groups.stopAll((call) => {
      this.#native.close(call);
      this.#storage?.stop();
      this.#connector?.stop();
      for (const factory of this.#factories) factory.stop();
    });
    await stores;
  }

  /** Closes the node at the end of its scope: `await using node = await libraft.Node.open(...)`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Keeps the process alive until `close` is called. */
  ref(): this {
    if (this.#referenced || this.#closing) return this;
    this.#referenced = true;
    keepAlive();
    return this;
  }

  /** Undoes `ref`. */
  unref(): this {
    if (this.#referenced) letEnd();
    this.#referenced = false;
    return this;
  }
}
