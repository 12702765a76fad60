/// <reference types="node" preserve="true" />

/** `libraft/testing`: a cluster of real nodes in one process, for the tests of your program. */

/** @internal First, so that under a bundler its error comes before any other. */
import './native';
import { once } from 'node:events';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { throwIfAborted, untilAborted, type CallOptions } from './abort';
import type { Catalog, GroupFactory } from './catalog';
import { generateClusterKey } from './credentials';
import { invalidArgument, LibraftError } from './error';
import type { Group } from './group';
import type { GroupOptions, InitialMember, NodeOptions } from './interface/options';
import type { Awaitable, StateMachine } from './machine';
import { Node } from './node';
import { checked, refuseSurplus, signalOf, toId, toInteger, type Id, type Shape } from './options';
import type { Store } from './store/store';

/** With the default of ten ticks, an election begins after 0.2 to 0.4 s. */
const TICK_MS = 20;
const POLL_MS = 10;
const OWN_OPTIONS = ['nodeId', 'listenAddress', 'logDirectory', 'snapshotDirectory'] as const;

const START: Shape<{ wait?: boolean } & CallOptions> = {
  types: { wait: 'flag', signal: 'signal' },
  required: [],
};

/** The options of a {@link Cluster}. All others are passed to `Node.open`, for every node. */
export interface ClusterOptions
  extends Partial<
    Omit<NodeOptions, 'nodeId' | 'listenAddress' | 'logDirectory' | 'snapshotDirectory'>
  > {
  /** The number of nodes. Their ids are 1 to `size`. By default 3. */
  size?: number;
  /** Where to create the cluster's folder, which `close` deletes. By default `os.tmpdir()`. */
  directory?: string;
  /** How long each wait may take before it rejects with `TIMEOUT`. By default 60 s. */
  timeoutMs?: number;
  /** Ends `Cluster.open`, which then closes the nodes. It has no effect on an open cluster. */
  signal?: AbortSignal | undefined;
}

/** One run of a node, from its start to its stop. The cluster's `start` function gets it. */
export class ClusterNode {
  /** The node's id, from 1. */
  readonly nodeId: bigint;
  /** The open node. The cluster closes it. */
  readonly node: Node;
  /** A folder for the program's own files. It survives a restart. `empty` gives it a new path. */
  readonly directory: string;
  /** All nodes of the cluster, with their addresses. */
  readonly initialMembers: readonly InitialMember[];
  /** @internal */
  readonly groups = new Map<bigint, Group>();
  /** @internal */
  catalog: Catalog | undefined;
  /** @internal */
  readonly cleanups: (() => Awaitable<unknown>)[] = [];

  /** @internal */
  constructor(node: Node, directory: string, initialMembers: readonly InitialMember[]) {
    this.nodeId = node.status().nodeId;
    this.node = node;
    this.directory = directory;
    this.initialMembers = initialMembers;
  }

  /** Like `Node.startGroup`, with all nodes as the initial members. Registers the group. */
  async startGroup(
    options: GroupOptions,
    machine: StateMachine,
    callOptions?: CallOptions,
  ): Promise<Group> {
    const all = { initialMembers: this.initialMembers, ...options };
    return this.register(await this.node.startGroup(all, machine, callOptions));
  }

  /**
   * Like `Node.startStore`, with all nodes as the initial members, and by default as group 1.
   * Registers the store's group.
   */
  async startStore(options: Partial<GroupOptions> = {}, callOptions?: CallOptions): Promise<Store> {
    const all = { groupId: 1, initialMembers: this.initialMembers, ...options };
    const store = await this.node.startStore(all, callOptions);
    this.register(store.group);
    return store;
  }

  /**
   * Like `Node.startCatalog`, with all nodes as its voters. From then on, `waitReady` and `leader`
   * include all groups of the node.
   */
  async startCatalog(
    options: GroupOptions,
    factory: GroupFactory,
    callOptions?: CallOptions,
  ): Promise<Catalog> {
    const all = { initialMembers: this.initialMembers, ...options };
    this.catalog = await this.node.startCatalog(all, factory, callOptions);
    this.register(this.catalog.group);
    return this.catalog;
  }

  /** @internal */
  knownGroups(): Map<bigint, Group> {
    const all = [...(this.catalog ? this.node.groups() : []), ...this.groups.values()];
    return new Map(all.map((group) => [group.groupId, group]));
  }

  /** Includes a group that was started in another way in `waitReady` and `leader`. */
  register(group: Group): Group {
    this.groups.set(group.groupId, group);
    return group;
  }

  /** Awaits `cleanup` before this node, or one that stops with it, is closed. Newest first. */
  onStop(cleanup: () => Awaitable<unknown>): void {
    this.cleanups.push(cleanup);
  }
}

/**
 * Nodes that can be stopped, emptied and restarted, with real logs and loopback connections.
 * {@link Cluster.open} creates one. Await each call before you make the next. A wrong node id, or a
 * node in the wrong state, is reported as `INVALID_ARGUMENT`.
 *
 * An aborted `signal` ends the wait for groups at once. A node that is starting or stopping does so
 * first, so that the next call finds it running or stopped.
 *
 * An error of the `start` function is passed on unchanged, so its `outcome` says nothing about the
 * cluster: see `running`. A callback that outlasts `close` can create its folder again.
 */
export class Cluster<T> implements AsyncDisposable {
  /** The ids of all nodes. */
  readonly nodeIds: readonly bigint[];
  readonly #start: (node: ClusterNode) => Awaitable<T>;
  readonly #folder: string;
  readonly #timeoutMs: number;
  readonly #options: Partial<NodeOptions>;
  readonly #members: InitialMember[] = [];
  readonly #portHolders: Socket[] = [];
  readonly #nodes = new Map<bigint, ClusterNode>();
  readonly #programs = new Map<bigint, T>();
  /** How often each node was emptied. */
  readonly #emptied = new Map<bigint, number>();
  #closed = false;

  private constructor(
    start: (node: ClusterNode) => Awaitable<T>,
    folder: string,
    { size, timeoutMs, ...options }: ClusterOptions & { size: number; timeoutMs: number },
  ) {
    this.nodeIds = Array.from({ length: size }, (_, i) => BigInt(i + 1));
    this.#start = start;
    this.#folder = folder;
    this.#timeoutMs = timeoutMs;
    // Only an authenticated node is readmitted after it was emptied.
    const key = options.clusterKeys || options.certificate ? '' : generateClusterKey();
    this.#options = { tickMs: TICK_MS, clusterKey: key, ...options };
  }

  /**
   * Starts a cluster. Resolves when all nodes run and their groups are ready.
   *
   * @param start Starts what runs on a node. It is called at each start of each node, so it must
   *   create new state machines. It must not wait for the other nodes, which may start later.
   *   {@link Cluster.get} returns its result.
   */
  static async open<T>(
    start: (node: ClusterNode) => Awaitable<T>,
    { signal, ...options }: ClusterOptions = {},
  ): Promise<Cluster<T>> {
    refuseSurplus('Cluster.open', arguments[2]);
    if (typeof start !== 'function') {
      throw invalidArgument('`start` must be a function that starts what runs on a node');
    }
    const size = toInteger('size', options.size ?? 3);
    const timeoutMs = toInteger('timeoutMs', options.timeoutMs ?? 60_000);
    if (size < 1) throw invalidArgument(`\`size\` is ${size}: a cluster needs at least one node`);
    const own = OWN_OPTIONS.find((name) => name in options);
    if (own) throw invalidArgument(`\`${own}\` differs from node to node: the cluster chooses it`);
    throwIfAborted(signalOf('Cluster.open', { signal }));
    const folder = await mkdtemp(join(options.directory ?? tmpdir(), 'libraft-'));
    const cluster = new Cluster(start, folder, { ...options, size, timeoutMs });
    try {
      for (const nodeId of cluster.nodeIds) {
        cluster.#members.push({ nodeId, address: await reserveAddress(cluster.#portHolders) });
      }
      await cluster.start(cluster.nodeIds, { signal });
    } catch (error) {
      await cluster.close().catch(() => undefined); // it would hide the cause
      throw error;
    }
    return cluster;
  }

  /** What the `start` function has returned for a running node, at its latest start. */
  get(nodeId: Id): T {
    return this.#programs.get(this.node(nodeId).nodeId) as T;
  }

  /** A running node. */
  node(nodeId: Id): ClusterNode {
    const [id] = this.#checked([nodeId], true);
    return this.#nodes.get(id) as ClusterNode;
  }

  /** The ids of the running nodes, in ascending order. */
  get running(): bigint[] {
    return this.nodeIds.filter((id) => this.#nodes.has(id));
  }

  /**
   * Closes running nodes. They keep their data and their addresses. Rejects with the failure of a
   * state machine that no call has reported, as `Node.close` does.
   *
   * Then waits until their on-disk state machines are destroyed. If a callback hangs, it rejects
   * with `TIMEOUT`; the nodes are stopped nevertheless.
   */
  async stop(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    const signal = signalOf('stop', options, arguments[2]);
    const errors: unknown[] = [];
    const ids = this.#checked(nodeIds, true);
    const nodes = ids.map((id) => this.node(id));
    for (const id of ids) {
      this.#nodes.delete(id);
      this.#programs.delete(id);
    }
    // A cleanup may need a quorum, for example to release a lock.
    const cleanups = nodes.flatMap(({ cleanups }) => [...cleanups].reverse());
    for (const step of [...cleanups, ...nodes.map(({ node }) => node.close.bind(node))]) {
      try {
        await step();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
    throwIfAborted(signal, 'unknown');
    // The folders may be deleted next.
    const haveEnded = () => !nodes.some(({ node }) => Node.usesFiles(node)) || undefined;
    const deadline = performance.now() + this.#timeoutMs;
    const what = `the last callbacks of the on-disk state machines on nodes [${ids.join(', ')}]`;
    await untilAborted(this.#wait(what, deadline, signal, haveEnded, 'unknown'), signal);
  }

  /**
   * Deletes all data of nodes, as if their disks were lost. Stops those that run. If `stop`
   * rejects, so does this call, and the data stays until you repeat it.
   */
  async empty(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    throwIfAborted(signalOf('empty', options, arguments[2]));
    const ids = this.#checked(nodeIds);
    await this.stop(ids.filter((id) => this.#nodes.has(id)), options);
    for (const id of ids) {
      const lost = this.#folderOf(id);
      // A callback that has outlasted its node must not find the next files.
      this.#emptied.set(id, (this.#emptied.get(id) ?? 0) + 1);
      await remove(lost);
    }
  }

  /**
   * Starts stopped nodes. If a majority then runs, awaits `waitReady`, unless `wait` is false. Make
   * it false if a group on only some of the nodes will still lack its own majority.
   */
  async start(
    nodeIds: Id | readonly Id[],
    options: { wait?: boolean } & CallOptions = {},
  ): Promise<void> {
    refuseSurplus('start', arguments[2]);
    const { wait = true, signal }: typeof options = checked('the options of start', options, START);
    throwIfAborted(signal);
    for (const id of this.#checked(nodeIds, false)) {
      await this.#startNode(id);
      throwIfAborted(signal, 'unknown');
    }
    if (wait && 2 * this.#nodes.size > this.nodeIds.length) {
      await untilAborted(this.waitReady({ signal }), signal).catch((error: unknown) => {
        if (!(error instanceof LibraftError) || error.outcome !== 'rejected') throw error;
        // The nodes run nevertheless.
        throw new LibraftError(error.code, error.message, { outcome: 'unknown', cause: error.cause });
      });
    }
  }

  /** Stops running nodes, and starts them again. */
  async restart(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    const signal = signalOf('restart', options, arguments[2]);
    throwIfAborted(signal);
    await this.stop(nodeIds, { signal });
    await this.start(nodeIds, { signal });
  }

  /**
   * Waits until each running node has applied all that its groups have committed so far. Also waits
   * until emptied nodes have replaced their old members, so that another node may be stopped next.
   * Rejects with the failure of a group, if it has one.
   */
  async waitReady(options?: CallOptions): Promise<void> {
    const signal = signalOf('waitReady', options, arguments[1]);
    const deadline = performance.now() + this.#timeoutMs;
    for (const node of this.#nodes.values()) {
      const waitFor = (group: Group) => {
        const what = `group ${group.groupId} on node ${node.nodeId}`;
        return this.#wait(what, deadline, signal, () => isReady(node, group, deadline, signal));
      };
      if (node.catalog) {
        await waitFor(node.catalog.group);
        await node.catalog.waitReady(timeLeftMs(deadline), { signal }).catch((error: unknown) => {
          if (!hasEnded(error)) throw error;
        });
      }
      for (const group of node.knownGroups().values()) await waitFor(group);
    }
  }

  /**
   * Waits until a running node leads a group, and resolves to the node's id. `groupId` may be
   * omitted if there is only one group. On a busy host, the leadership can move at any time.
   */
  async leader(groupId?: Id, options?: CallOptions): Promise<bigint> {
    const signal = signalOf('leader', options, arguments[2]);
    const nodes = [...this.#nodes.values()];
    const known = [...new Set(nodes.flatMap((node) => [...node.knownGroups().keys()]))];
    const only = known.length === 1 ? known[0] : undefined;
    const id = groupId === undefined ? only : toId('groupId', groupId);
    if (id === undefined || !known.includes(id)) {
      const choice = known.join(', ');
      throw invalidArgument(`\`groupId\` must be a group of the running nodes: [${choice}]`);
    }
    const deadline = performance.now() + this.#timeoutMs;
    return this.#wait(`a leader of group ${id}`, deadline, signal, () => {
      const all = nodes.flatMap((node) => {
        const status = node.knownGroups().get(id)?.status();
        return status ? [{ nodeId: node.nodeId, role: status.role, term: status.term }] : [];
      });
      const isNewest = (term: bigint) => all.every((other) => other.term <= term);
      return all.find(({ role, term }) => role === 'leader' && isNewest(term))?.nodeId;
    });
  }

  /** Stops all nodes, and deletes their data. Rejects as `stop` does, but closes anyway. */
  async close(options?: CallOptions): Promise<void> {
    const signal = signalOf('close', options, arguments[1]);
    if (this.#closed) return;
    try {
      await this.stop(this.running, { signal });
    } finally {
      this.#closed = true;
      for (const socket of this.#portHolders) socket.destroy();
      await remove(this.#folder);
    }
  }

  /** Closes the cluster at the end of its scope: `await using cluster = await Cluster.open()`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #startNode(nodeId: bigint): Promise<void> {
    const ownFiles = join(this.#folderOf(nodeId), 'program');
    await mkdir(ownFiles, { recursive: true });
    const opened = await Node.open({
      cluster: 'test',
      ...this.#options,
      nodeId,
      directory: join(this.#folderOf(nodeId), 'libraft'),
      listenAddress: this.#members[Number(nodeId) - 1].address,
    });
    const node = new ClusterNode(opened, ownFiles, this.#members);
    this.#nodes.set(nodeId, node);
    try {
      this.#programs.set(nodeId, await this.#start(node));
    } catch (error) {
      await this.stop(nodeId).catch(() => undefined); // it would hide the cause
      throw error;
    }
  }

  async #wait<Found>(
    what: string,
    deadline: number,
    signal: AbortSignal | undefined,
    find: () => Awaitable<Found | undefined>,
    outcome: LibraftError['outcome'] = 'rejected',
  ): Promise<Found> {
    for (;;) {
      throwIfAborted(signal);
      const found = await find();
      if (found) return found;
      if (performance.now() >= deadline) break;
      await sleep(POLL_MS);
    }
    const problems = this.running.flatMap((id) =>
      this.node(id).node.health().problems.map((problem) => `\nnode ${id}: ${problem}`),
    );
    const running = `the running nodes are [${this.running.join(', ')}]${problems.join('')}`;
    const message = `waited ${this.#timeoutMs} ms for ${what}; ${running}`;
    throw new LibraftError('TIMEOUT', message, { outcome });
  }

  #folderOf(nodeId: bigint): string {
    return join(this.#folder, `node-${nodeId}-disk-${this.#emptied.get(nodeId) ?? 0}`);
  }

  #checked(nodeIds: Id | readonly Id[], running?: boolean): bigint[] {
    if (this.#closed) throw invalidArgument('the cluster is closed');
    const ids = new Set([nodeIds].flat().map((id) => toId('nodeId', id)));
    for (const id of ids) {
      if (!this.nodeIds.includes(id)) {
        throw invalidArgument(`there is no node ${id}: the ids are 1 to ${this.nodeIds.length}`);
      }
      if (running !== undefined && running !== this.#nodes.has(id)) {
        throw invalidArgument(`node ${id} is ${running ? 'stopped' : 'running already'}`);
      }
    }
    return [...ids];
  }
}

async function isReady(
  on: ClusterNode,
  group: Group,
  deadline: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  try {
    await group.waitReady(timeLeftMs(deadline), { signal });
  } catch (error) {
    if (!(error instanceof LibraftError)) throw error;
    if (hasEnded(error)) return true;
    if (error.retriable || error.code === 'TIMEOUT') return false;
    throw error;
  }
  const own = on.node.status().incarnation;
  return !group
    .members()
    .some(
      ({ role, nodeId, incarnation }) =>
        role === 'outgoing' || (nodeId === on.nodeId && incarnation !== own),
    );
}

/**
 * Returns an address whose port the system assigns to no other program, even while its node is
 * stopped. Node.js cannot bind without listening, so an accepted connection holds the port.
 */
async function reserveAddress(holders: Socket[]): Promise<string> {
  // A worker of the cluster module would otherwise share the port with the other workers.
  const server = createServer().listen({ host: '127.0.0.1', port: 0, exclusive: true });
  await once(server, 'listening');
  try {
    const { port } = server.address() as AddressInfo;
    const client = connect(port, '127.0.0.1');
    holders.push(client);
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    holders.push(accepted);
    for (const socket of [client, accepted as Socket]) socket.on('error', () => undefined).unref();
    return `127.0.0.1:${port}`;
  } finally {
    server.close();
  }
}

function timeLeftMs(deadline: number): number {
  return Math.max(POLL_MS, Math.ceil(deadline - performance.now()));
}

/** Whether the test has stopped or removed a group. */
function hasEnded(error: unknown): boolean {
  return error instanceof LibraftError && ['CLOSED', 'REMOVED', 'STOPPED'].includes(error.code);
}

/** Renames the folder first, because a callback that has outlasted its node may still add files. */
async function remove(folder: string): Promise<void> {
  const removed = `${folder}-removed`;
  const path = await rename(folder, removed).then(() => removed, () => folder);
  await rm(path, { recursive: true, force: true, maxRetries: 3 });
}
