/** A group on a node: propose, read, change the membership. */

import { throwIfAborted, untilAborted, type CallOptions, type WaitOptions } from './abort';
import type { Backup } from './backup';
import { ask, askInBackground, keepAliveFor, type Asking } from './bridge';
import type { Completion } from './columns';
import { fromNative, isNativeError, type LibraftError } from './error';
import { GroupEvents } from './events';
import type { MachineHost } from './host';
import type { GroupEvent } from './interface/event';
import type { GroupStatus, Member } from './interface/status';
import { jsonOf, withJson } from './json';
import type { NativeGroup } from './native';
import { checkChanges, checkWait, signalOf, toId, type Change, type Id } from './options';
import { Proposals, toBatch } from './proposals';
import { toMembers, toStatus } from './status';
import { checkStorage, type Storage } from './storage';
import { StorageHost } from './storage-host';

/**
 * A group that was started on this node.
 *
 * No method blocks. Every promise is settled exactly once, on the thread that opened the node. A
 * pending promise keeps the process alive.
 *
 * You may call every method in a callback, too. But never await `propose` in `apply`: the proposal
 * waits for the next `apply`, which waits for this one.
 */
export class Group {
  /** The group's id. */
  readonly groupId: bigint;
  readonly #native: NativeGroup;
  readonly #host: MachineHost;
  readonly #proposals: Proposals;
  readonly #listeners = new Set<GroupEvents>();
  /** The archives of the backups that are being made, and those in the group's options. */
  readonly #archives = new Set<StorageHost>();
  #stopped = false;

  /** @internal */
  constructor(
    groupId: bigint,
    native: NativeGroup,
    host: MachineHost,
    archives: (StorageHost | undefined)[],
    onStopped: (group: Group) => void,
  ) {
    for (const archive of archives) if (archive !== undefined) this.#archives.add(archive);
    this.groupId = groupId;
    this.#native = native;
    this.#host = host;
    this.#proposals = new Proposals(native, host);
    host.onEvent = (event) => this.#onEvent(event);
    host.onEventsEnded = () => this.#onEventsEnded();
    host.onDropped = () => {
      this.#stopped = true;
      // A group that the catalog deletes ends without `stopAll`, and its deletion waits for these.
      host.stopped();
      for (const archive of this.#archives) archive.stop();
      onStopped(this);
    };
  }

  /**
   * Resolves when the group has a leader and this replica has applied everything that was committed
   * before. From then on, linearizable reads succeed.
   *
   * Rejects with the error that stopped the group, such as `OPEN_FAILED`, or with `TIMEOUT` after
   * `timeoutMs`. After a timeout you may call this again.
   */
  async waitReady(timeoutMs?: number | WaitOptions, options?: CallOptions): Promise<void> {
    const { milliseconds, signal } = checkWait('waitReady', [timeoutMs, options, arguments[2]]);
    await this.#query((call) => this.#native.waitReady(call, milliseconds), signal);
  }

  /**
   * Proposes one entry, which is copied. Any member may be asked: a follower sends the proposal to
   * the leader. Resolves once the entry is committed and applied on this node, with the result that
   * `apply` returned here.
   *
   * A change of leadership delays a proposal, but does not make it fail. If the promise rejects,
   * check the `outcome` of the error:
   *
   * - `'rejected'`: the proposal had no effect. Propose it again if `retriable` is true. `BUSY`
   *   means that too much is pending: wait for other proposals to complete, or for `waitForRoom`.
   * - `'unknown'`, as with `TIMEOUT`, `OUTCOME_LOST` and an abort: the entry may have been applied,
   *   or may still be. Ask the state machine before you propose it again.
   *
   * An entry that makes `apply` fail stops the group on **every** member, and again after each
   * restart, because all members apply the same entries. So check a command before you propose it,
   * catch errors in `apply`, and return them as results.
   */
  propose(data: Uint8Array | string, options?: CallOptions): Promise<Completion> {
    return this.#proposals.propose(data, options, arguments[2]);
  }

  /**
   * Proposes entries in one call, in order. Either all are accepted, or this rejects.
   *
   * Resolves when all are done, with a {@link Completion} or a {@link LibraftError} for each. Check
   * each one: some may fail while others succeed, for example with `BUSY` when the leader is
   * overloaded.
   */
  async proposeBatch(
    entries: readonly (Uint8Array | string)[],
    options?: CallOptions,
  ): Promise<(Completion | LibraftError)[]> {
    const signal = signalOf('proposeBatch', options, arguments[2]);
    const { data, offsets } = toBatch(entries);
    return this.#ask((call) => this.#native.proposeBatch(call, data, offsets), { signal });
  }

  /**
   * Resolves when it is worth proposing again after `BUSY` or `NO_SPACE`. There is then room for
   * the proposal that was refused last, and at least half of the limits on pending proposals is
   * free. The room is shared: others may propose first. A follower waits longer after each refusal
   * by its leader.
   *
   * Rejects with the error that stopped the group, with `TIMEOUT` after `timeoutMs`, or with `BUSY`
   * if 1,024 calls are waiting for room already.
   */
  async waitForRoom(timeoutMs?: number | WaitOptions, options?: CallOptions): Promise<void> {
    const { milliseconds, signal } = checkWait('waitForRoom', [timeoutMs, options, arguments[2]]);
    await this.#query((call) => this.#native.waitForRoom(call, milliseconds), signal);
  }

  /**
   * Makes reads linearizable: await this, then read your own state. Resolves to an index once this
   * replica has applied everything that was committed anywhere before the call. Rejects with the
   * same errors as `propose`. A read has no effect, so you may always repeat it.
   */
  async readIndex(options?: CallOptions): Promise<bigint> {
    const signal = signalOf('readIndex', options, arguments[1]);
    return (await this.#query<Completion>((call) => this.#native.readIndex(call), signal)).index;
  }

  /**
   * Changes the membership. All steps take effect together, or none. Any member may be asked: a
   * follower forwards the change to the leader. Resolves when the new membership has taken effect.
   * Rejects with `NOT_LEADER` if the leadership moves meanwhile, and with `MEMBERSHIP_INVALID` for
   * a group of a catalog: use `Catalog.setMembers` there.
   *
   * A node that is added must be running, or this rejects with `UNREACHABLE`. Start the group there
   * without `initialMembers`.
   *
   * The change waits until it is safe: until the new voters have caught up, and a majority of the
   * future voters responds. The timeout is paused while the new voters catch up. If they stop
   * catching up, this rejects with `TIMEOUT`, and the message names the members that are missing.
   */
  async changeMembership(changes: readonly Change[], options?: CallOptions): Promise<void> {
    const signal = signalOf('changeMembership', options, arguments[2]);
    const steps = checkChanges(changes);
    await this.#ask((call) => this.#native.changeMembership(call, steps), { signal });
  }

  /**
   * Transfers the leadership to another voter, for example before this node is closed. Only the
   * leader can do it. Resolves when another member leads. That one keeps the leadership, whatever
   * its `priority`, until it fails, stops or is drained. Rejects with `TIMEOUT` if the voter does
   * not take over within an election timeout.
   */
  async transferLeadership(to: Id, options?: CallOptions): Promise<void> {
    const signal = signalOf('transferLeadership', options, arguments[2]);
    const nodeId = toId('to', to);
    await this.#ask((call) => this.#native.transferLeadership(call, nodeId), { signal });
  }

  /**
   * Takes a snapshot of this node's state machine now. Resolves to the snapshot's index when the
   * snapshot is durable. After `SAVE_FAILED` the group continues as before.
   */
  async takeSnapshot(options?: CallOptions): Promise<bigint> {
    const signal = signalOf('takeSnapshot', options, arguments[1]);
    const begin = (call: number) => this.#native.takeSnapshot(call);
    return (await this.#ask<Completion>(begin, { signal })).index;
  }

  /**
   * Backs up the state of this replica to `archive` while the group keeps running. Any replica will
   * do. Only the parts of the state that the archive lacks are written. An archive may hold backups
   * of many groups: see {@link findBackup}. To start a new group from a backup, set its option
   * `restoreFrom`.
   *
   * Resolves when the backup is durable. If nothing was applied since the last backup, resolves to
   * that one. A failed backup does not affect the group, and the next one resumes from what the
   * archive already holds. Rejects with `SAVE_FAILED`, as `readIndex` does if this replica lags or
   * has no leader, and with the errors of the archive.
   */
  async backup(archive: Storage, options?: CallOptions): Promise<Backup> {
    const signal = signalOf('backup', options, arguments[2]);
    const storage = new StorageHost(checkStorage('the archive', archive));
    const native = storage.native();
    throwIfAborted(signal);
    this.#archives.add(storage);
    // The backup continues after an abort, and `stop` must still find its archive.
    const done = askInBackground<Backup>((call) => {
      this.#proposals.flush();
      this.#native.backup(call, native);
    }, this.#host).finally(() => this.#archives.delete(storage));
    return withJson(await keepAliveFor(untilAborted(done, signal)));
  }

  /** What this node knows about the group now. If the group has failed, this includes the error. */
  status(): GroupStatus {
    return toStatus(this.#native.status(), this.#host);
  }

  /** The members of the group, as this node knows them now. */
  members(): Member[] {
    return toMembers(this.#native.members());
  }

  /**
   * The group's events on this node, from now on until the group is stopped:
   * `for await (const event of group.events())`. An aborted `signal` makes the loop throw.
   */
  events(options?: CallOptions): GroupEvents {
    const signal = signalOf('events', options, arguments[1]);
    const events = new GroupEvents((ended) => this.#forget(ended), signal);
    if (this.#stopped || signal?.aborted) {
      events.end();
      return events;
    }
    if (!this.#host.isListening) this.#listen(true);
    this.#listeners.add(events);
    return events;
  }

  /**
   * Stops the group on this node. Pending calls reject with `STOPPED`. The data stays, and
   * `startGroup` resumes from it. You may stop a stopped group again.
   *
   * Resolves when the group has stopped. It does not wait for callbacks that are still running, so
   * you may await it in a callback. The library calls `destroy` of the state machine when the last
   * callback has ended.
   */
  async stop(options?: CallOptions): Promise<void> {
    const signal = signalOf('stop', options, arguments[1]);
    await untilAborted(Group.stopAll([this], (call) => this.#native.stop(call)), signal);
  }

  /** @internal Stops several groups with one call to the native half. */
  static async stopAll(all: Iterable<Group>, begin: (call: number) => void): Promise<void> {
    const groups = [...all];
    for (const group of groups) {
      group.#proposals.flush();
      group.#host.stop();
    }
    const stopped = ask<void>(begin);
    for (const group of groups) {
      group.#host.abandonViews();
      for (const archive of group.#archives) archive.stop();
    }
    await stopped;
    for (const group of groups) group.#host.stopped();
  }

  /** What `JSON.stringify` writes. */
  toJSON(): object {
    return jsonOf({ groupId: this.groupId });
  }

  #ask<T>(begin: (call: number) => void, asking: Asking<T>): Promise<T> {
    this.#proposals.flush();
    return ask(begin, { ...asking, host: this.#host });
  }

  #query<T>(begin: (call: number) => void, signal: AbortSignal | undefined): Promise<T> {
    return this.#ask(begin, { signal, outcome: 'rejected' });
  }

  #listen(on: boolean): void {
    const error = this.#native.listen(this.#host.listen(on));
    if (error !== null && isNativeError(error)) throw fromNative(error);
  }

  #forget(events: GroupEvents): void {
    if (this.#listeners.delete(events) && this.#listeners.size === 0) this.#listen(false);
  }

  #onEvent(event: GroupEvent): void {
    withJson(event);
    for (const listener of this.#listeners) listener.push(event);
  }

  #onEventsEnded(): void {
    for (const listener of this.#listeners) listener.end();
    this.#listeners.clear();
  }
}
