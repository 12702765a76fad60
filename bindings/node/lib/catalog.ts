/** The catalog: creates, moves and deletes groups. */

import type { CallOptions, WaitOptions } from './abort';
import { ask, query } from './bridge';
import type { Group } from './group';
import type { GroupOptions } from './interface/options';
import { withJson } from './json';
import type { Awaitable, StateMachine } from './machine';
import type { NativeCatalog } from './native';
import { checked, checkWait, signalOf, toId, toIds, type Id, type Shape } from './options';

/** A group that is to be created. */
export interface GroupSpec {
  /** An id that no other group of the cluster has, in the catalog or outside. */
  groupId: Id;
  /** The nodes of its voters, at most 15. Each is in the catalog, and a majority must run. */
  members: readonly Id[];
  /**
   * Bytes that every node can read, such as the kind of the group or its range of keys. At most
   * 4 KiB. They never change.
   */
  data?: Uint8Array | string | undefined;
  /** The version of its state machine from the first entry on. By default 0. */
  machineVersion?: number | undefined;
}

/** What the catalog records of a group. */
export interface CatalogGroup {
  /** The group's id. */
  readonly groupId: bigint;
  /** Higher than that of any earlier group of the catalog. */
  readonly generation: bigint;
  /**
   * The nodes that have its voters, or are to get them, in ascending order. Empty in
   * {@link GroupFactory.delete}.
   */
  readonly members: bigint[];
  /** The nodes that keep their replicas until a move is complete. */
  readonly leaving: bigint[];
  /**
   * Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
   * back.
   */
  readonly settled: boolean;
  /** Why the last attempt to settle has failed; empty if none has. It is repeated. */
  readonly problem: string;
  /** The `data` with which it was created. */
  readonly data: Buffer;
}

/** What {@link GroupFactory.start} returns to set options. */
export interface MachineWithOptions {
  /** The group's state machine. */
  machine: StateMachine;
  /** The catalog decides on the id and the members, and its groups begin empty. */
  options?: Omit<GroupOptions, 'groupId' | 'initialMembers' | 'restoreFrom'> | undefined;
}

/**
 * Supplies the state machines of the groups that the catalog gives this node, and deletes their
 * states.
 *
 * The methods run on the thread that opened the node, and may be async. Up to 32 calls are pending
 * at once, never two for one group id, so a method must not await a call of the catalog. If one
 * throws or rejects, the node's health fails, and the call is repeated.
 *
 * Closing the node does not wait for a call: it aborts `signal`, and ignores the result. The call
 * is repeated when the node is opened again. An unfinished `delete` delays that, and keeps other
 * processes out of the directory. An unfinished `start` delays it only on the same thread.
 */
export interface GroupFactory {
  /**
   * Returns a new state machine for a group that is about to start on this node: after its
   * creation, a move, or a restart of the node.
   */
  start(group: CatalogGroup, signal: AbortSignal): Awaitable<StateMachine | MachineWithOptions>;

  /**
   * Deletes the state of a group that was deleted or moved away, durably. `destroy` of its state
   * machine has returned, and its log and snapshots are gone. The id does not start on this node
   * again until this has succeeded.
   *
   * It is repeated after a crash, and also called if the group never started here. So a state that
   * does not exist is no error.
   */
  delete(group: CatalogGroup, signal: AbortSignal): Awaitable<unknown>;
}

const SPEC: Shape<GroupSpec> = {
  types: { groupId: 'id', members: 'ids', data: 'bytes', machineVersion: 'size' },
  required: ['groupId', 'members'],
};

/**
 * The catalog of a cluster, on one node. `Node.startCatalog` starts it. It runs until its `group`
 * is stopped or the node is closed.
 *
 * Any node of the catalog can make any call, if a majority of its voters runs. Otherwise the call
 * rejects as {@link Group.propose} does. After an error whose `outcome` is `'unknown'`, the
 * decision may be recorded. The nodes then carry it out, and keep trying until another call
 * replaces it.
 */
export class Catalog {
  /**
   * The catalog's own group. Change its members to add a node to the cluster, or to remove one. Do
   * not propose to it. Stopping it leaves the other groups running.
   */
  readonly group: Group;
  readonly #native: NativeCatalog;

  /** @internal */
  constructor(native: NativeCatalog, group: Group) {
    this.#native = native;
    this.group = group;
  }

  /**
   * Resolves when the catalog has caught up on this node, and `node.group()` has each of the node's
   * groups. They may not have a leader yet.
   *
   * Rejects with `TIMEOUT` after `timeoutMs`, or with `OPEN_FAILED` if a callback of the factory
   * has failed.
   */
  async waitReady(timeoutMs?: number | WaitOptions, options?: CallOptions): Promise<void> {
    const { milliseconds, signal } = checkWait('waitReady', [timeoutMs, options, arguments[2]]);
    await query((call) => this.#native.waitReady(call, milliseconds), signal);
  }

  /**
   * Creates a group, which begins empty. Resolves when it has a leader, and runs on this node if
   * that is a member. Members that are down start it when they return.
   *
   * Rejects with `GROUP_EXISTS`, with `UNKNOWN_MEMBER` for a node that is not in the catalog, with
   * `INVALID_ARGUMENT` or `TOO_LARGE`, with `UNREACHABLE` if no majority of the members runs, and
   * with `NO_SPACE` if no majority of them, or of the catalog's voters, has space. The outcome is
   * unknown after `TIMEOUT`, if no majority has started it in time, and after `OPEN_FAILED`, if its
   * state machine has failed to open on this node.
   */
  async createGroup(spec: GroupSpec, options?: CallOptions): Promise<CatalogGroup> {
    const signal = signalOf('createGroup', options, arguments[2]);
    const given = checked('the group to create', spec, SPEC);
    const { groupId, members } = given as { groupId: bigint; members: bigint[] };
    const { data = new Uint8Array(), machineVersion = 0 } = given as {
      data?: Uint8Array;
      machineVersion?: number;
    };
    return askForGroup(signal, (call) =>
      this.#native.createGroup(call, groupId, members, data, machineVersion),
    );
  }

  /**
   * Moves a group's replica from one node to another. Resolves when the new member has the state
   * and votes, and the old one is removed. That node deletes its replica next, or when it returns.
   * The timeout is paused while the state is transferred.
   *
   * The call may be repeated. To abandon a move that cannot complete, move the replica back, or on
   * to a third node.
   *
   * Rejects with `GROUP_NOT_FOUND`; with `UNKNOWN_MEMBER` if `from` is not a member, or `to` is not
   * in the catalog; with `MEMBERSHIP_INVALID` if both are members; with `TIMEOUT`, which says what
   * is missing; and with `OVERWRITTEN` if another call has undone the move.
   */
  async moveReplica(groupId: Id, from: Id, to: Id, options?: CallOptions): Promise<CatalogGroup> {
    const signal = signalOf('moveReplica', options, arguments[4]);
    const ids = [toId('groupId', groupId), toId('from', from), toId('to', to)] as const;
    return askForGroup(signal, (call) => this.#native.moveReplica(call, ...ids));
  }

  /** Like `moveReplica`, for any new set of members, also a larger or a smaller one. */
  async setMembers(
    groupId: Id,
    members: readonly Id[],
    options?: CallOptions,
  ): Promise<CatalogGroup> {
    const signal = signalOf('setMembers', options, arguments[3]);
    const [id, nodeIds] = [toId('groupId', groupId), toIds('members', members)];
    return askForGroup(signal, (call) => this.#native.setMembers(call, id, nodeIds));
  }

  /**
   * Deletes a group and its data for good. Resolves when every member that this node can reach has
   * deleted its replica. The others do so when they return. Backups stay.
   *
   * Rejects with `GROUP_NOT_FOUND`, or with `TIMEOUT` if a member is late.
   */
  async deleteGroup(groupId: Id, options?: CallOptions): Promise<void> {
    const signal = signalOf('deleteGroup', options, arguments[2]);
    const id = toId('groupId', groupId);
    await ask((call) => this.#native.deleteGroup(call, id), { signal });
  }

  /** All groups of the cluster's catalog, sorted by id. The read is linearizable. */
  async listGroups(options?: CallOptions): Promise<CatalogGroup[]> {
    const signal = signalOf('listGroups', options, arguments[1]);
    const groups = await query<CatalogGroup[]>((call) => this.#native.listGroups(call), signal);
    return groups.map(withJson);
  }
}

async function askForGroup(
  signal: AbortSignal | undefined,
  begin: (call: number) => void,
): Promise<CatalogGroup> {
  return withJson(await ask<CatalogGroup>(begin, { signal }));
}
