/// <reference types="node" preserve="true" />

/** `libraft/testing`: a cluster of real nodes in one process, for the tests of your program. */

// It registers the classes of results.
import './index';

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runtime } from './bridge';
import { call, submit, withDeadline, type CallOptions } from './call';
import { invalidArgument, kindOf } from './error';
import type { Handle } from './handle';
import type { Awaitable, Catalog, Group, GroupFactory, GroupOptions, Id } from './index';
import type { InitialMember, Node, NodeOptions, StateMachine, Store } from './index';
import { addon } from './objects/native';

type ChosenByCluster = 'nodeId' | 'listenAddress' | 'logDirectory' | 'snapshotDirectory';
type Start<T> = (node: ClusterNode) => Awaitable<T>;

/** The options of {@link Cluster.open}. Those of a node apply to every node. */
export interface ClusterOptions extends Partial<Omit<NodeOptions, ChosenByCluster>>, CallOptions {
  /** The number of nodes. Their ids are 1 to `size`. By default 3. */
  size?: number;
  /** Where to create the cluster's folder, which `close` deletes. By default `os.tmpdir()`. */
  directory?: string;
}

/**
 * Nodes that can be stopped, emptied and restarted, with real logs and loopback connections. Await
 * each call before you make the next. A wrong node id, or a node in the wrong state, is reported as
 * `INVALID_ARGUMENT`.
 *
 * A timeout or a signal ends only the waits for groups, which by default take up to 60 seconds, and
 * those for a close. It interrupts neither the opening of a node nor your own functions.
 */
export class Cluster<T> implements AsyncDisposable {
  /** The ids of all nodes. */
  readonly nodeIds: readonly bigint[];
  readonly #handle: Handle;
  readonly #start: Start<T>;
  readonly #folder: string;
  readonly #members: InitialMember[];
  readonly #running = new Map<bigint, { node: ClusterNode; program?: T }>();

  private constructor(handle: Handle, start: Start<T>, folder: string) {
    const addresses = call<string[]>('Cluster.addresses', [handle]);
    this.nodeIds = addresses.map((_, i) => BigInt(i + 1));
    this.#members = addresses.map((address, i) => ({ nodeId: this.nodeIds[i], address }));
    this.#handle = handle;
    this.#start = start;
    this.#folder = folder;
  }

  /**
   * Starts a cluster. Resolves when all nodes run and their groups are ready.
   *
   * @param start Starts what runs on a node. It is called at each start of each node, so it must
   *   create new state machines. It must not wait for the other nodes, which may start later.
   *   {@link Cluster.get} returns its result.
   */
  static async open<T>(start: Start<T>, options: ClusterOptions = {}): Promise<Cluster<T>> {
    const { size = 3, directory = tmpdir(), timeoutMs, signal, ...ofNodes } = options;
    const folder = await mkdtemp(join(directory, 'libraft-'));
    let cluster;
    try {
      const handle = call<Handle>('Cluster.create', [runtime, size, folder, ofNodes]);
      cluster = new Cluster(handle, start, folder);
      await cluster.start(cluster.nodeIds, { timeoutMs, signal });
      return cluster;
    } catch (error) {
      await (cluster?.close() ?? remove(folder)).catch(() => undefined); // it would hide the cause
      throw error;
    }
  }

  /** What the `start` function has returned for a running node, at its latest start. */
  get(nodeId: Id): T {
    return this.#running.get(this.node(nodeId).nodeId)!.program!;
  }

  /** A running node. */
  node(nodeId: Id): ClusterNode {
    call('Cluster.node', [this.#handle, nodeId]); // it throws for any other
    return this.#running.get(BigInt(nodeId))!.node;
  }

  /** The ids of the running nodes, in ascending order. */
  get running(): bigint[] {
    return this.nodeIds.filter((id) => this.#running.has(id));
  }

  /** Closes running nodes. They keep their data and their addresses. Fails as `Node.close` does. */
  async stop(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    const remaining = withDeadline(options);
    const nodes = [nodeIds].flat().map((id) => this.node(id));
    for (const { nodeId } of nodes) {
      call('Cluster.remove', [this.#handle, nodeId]);
      this.#running.delete(nodeId);
    }
    // All cleanups come first, because one may need a quorum, for example to release a lock.
    const cleanups = nodes.flatMap((it) => it.cleanups.splice(0).reverse());
    const errors: unknown[] = [];
    for (const step of [...cleanups, ...nodes.map((it) => () => it.node.close(remaining()))]) {
      try {
        await step();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  /** Deletes all data of nodes, as if their disks were lost. First stops those that run. */
  async empty(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    const ids = [nodeIds].flat();
    const running = ids.filter((id) => this.#running.has(BigInt(id)));
    await this.stop(running, options);
    for (const id of ids) call('Cluster.empty', [this.#handle, id]);
  }

  /**
   * Starts stopped nodes. If a majority then runs, awaits `waitReady`, unless `wait` is false. Make
   * it false if a group on only some of the nodes will still lack its own majority.
   */
  async start(
    nodeIds: Id | readonly Id[],
    { wait = true, ...options }: { wait?: boolean } & CallOptions = {},
  ): Promise<void> {
    const remaining = withDeadline(options);
    for (const id of [nodeIds].flat()) await this.#startNode(id);
    if (wait && 2 * this.#running.size > this.nodeIds.length) await this.waitReady(remaining());
  }

  /** Stops running nodes, and starts them again. */
  async restart(nodeIds: Id | readonly Id[], options?: CallOptions): Promise<void> {
    const remaining = withDeadline(options);
    await this.stop(nodeIds, remaining());
    await this.start(nodeIds, remaining());
  }

  /**
   * Waits until each running node has applied all that its groups have committed so far, and
   * emptied nodes have replaced their old members. Fails if a group has.
   */
  waitReady(options?: CallOptions): Promise<void> {
    return submit('Cluster.wait_ready', [this.#handle], options);
  }

  /**
   * Waits until a running node leads a group, and resolves to the node's id. `groupId` may be
   * omitted if there is only one group. On a busy host, the leadership can move at any time.
   */
  leader(groupId?: Id, options?: CallOptions): Promise<bigint> {
    return submit('Cluster.leader', [this.#handle, groupId], options);
  }

  /** Stops all nodes, and deletes their data. Closing a closed cluster does nothing. */
  async close(options?: CallOptions): Promise<void> {
    try {
      await this.stop(this.running, options);
    } finally {
      call('Cluster.close', [this.#handle]);
      await remove(this.#folder);
    }
  }

  /** Closes the cluster at the end of the scope of `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #startNode(nodeId: Id): Promise<void> {
    const directory = call<string>('Cluster.directory', [this.#handle, nodeId]);
    const opened = await submit<Node>('Cluster.open', [this.#handle, nodeId]);
    const node = new ClusterNode(BigInt(nodeId), opened, directory, this.#members);
    this.#running.set(node.nodeId, { node });
    try {
      this.#running.set(node.nodeId, { node, program: await this.#start(node) });
    } catch (error) {
      await this.stop(nodeId).catch(() => undefined); // it would hide the cause
      throw error;
    }
  }
}

/** One run of a node, from its start to its stop. The cluster's `start` function gets it. */
export class ClusterNode {
  /** @internal */
  readonly cleanups: (() => Awaitable<unknown>)[] = [];

  /** @internal */
  constructor(
    /** The node's id, from 1. */
    readonly nodeId: bigint,
    /** The open node. The cluster closes it. */
    readonly node: Node,
    /** A folder for the program's own files. It survives a restart. `empty` gives it a new path. */
    readonly directory: string,
    /** All nodes of the cluster, with their addresses. */
    readonly initialMembers: readonly InitialMember[],
  ) {}

  /** Like `Node.startGroup`, with all nodes as the initial members. */
  startGroup(options: GroupOptions, machine: StateMachine): Group {
    return this.node.startGroup({ initialMembers: this.initialMembers, ...options }, machine);
  }

  /** Like `Node.startStore`, with all nodes as the initial members, and by default as group 1. */
  startStore(options: Partial<GroupOptions> = {}): Store {
    return this.node.startStore({ groupId: 1, initialMembers: this.initialMembers, ...options });
  }

  /**
   * Like `Node.startCatalog`, with all nodes as its voters.
   *
   * @experimental
   */
  startCatalog(options: GroupOptions, factory: GroupFactory): Catalog {
    return this.node.startCatalog({ initialMembers: this.initialMembers, ...options }, factory);
  }

  /** Awaits `cleanup` before this node, or one that stops with it, is closed. Newest first. */
  onStop(cleanup: () => Awaitable<unknown>): void {
    this.cleanups.push(cleanup);
  }
}

/**
 * Moves the clock of a replicated object forward, for good. Resolves when the timers that this
 * makes due have fired. The object's leader must run in this process.
 *
 * @param target The object's group, or what `replicate` has returned.
 * @experimental
 */
export async function advanceClock(target: Group | { group: Group }, ms: number): Promise<void> {
  if (!Number.isSafeInteger(ms) || ms < 0) {
    throw invalidArgument(`the clock advances by whole milliseconds, not by ${kindOf(ms)}`);
  }
  addon.allowTestClock();
  const group = 'group' in target ? target.group : target;
  await group.propose(`advance the clock by ${ms}`, { idempotent: true });
}

function remove(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true, maxRetries: 3 });
}
