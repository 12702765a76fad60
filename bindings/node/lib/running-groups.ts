/**
 * The groups that run on a node, whether the program or the catalog has started them.
 *
 * @internal
 */

import type { LibraftError } from './error';
import { Group } from './group';
import { STOPPING, type Failure, type MachineHost } from './host';
import type { GroupOptions } from './interface/options';
import type { NativeGroup, NativeNode } from './native';
import { StorageHost } from './storage-host';

type Archives = (StorageHost | undefined)[];

export class RunningGroups {
  readonly #node: NativeNode;
  readonly #incarnation: string;
  /** Each has a state machine that is not dropped yet. An id may have started again since. */
  readonly #groups = new Set<Group>();
  readonly #newest = new Map<bigint, Group>();
  /** The catalog's groups from the answer of the factory until the native half has them. */
  readonly #announced = new Map<bigint, { host: MachineHost; archives: Archives }>();
  /** The failures that have stopped groups, oldest first. */
  readonly #failures = new Map<bigint, Failure>();
  /** How many on-disk state machines have started, and are not destroyed yet. */
  #onDiskMachines = 0;

  constructor(node: NativeNode, incarnation: string) {
    this.#node = node;
    this.#incarnation = incarnation;
  }

  get usesFiles(): boolean {
    return this.#onDiskMachines > 0;
  }

  /** Adds a group that runs. */
  add(groupId: bigint, native: NativeGroup, host: MachineHost, archives: Archives): Group {
    const group = new Group(groupId, native, host, archives, () => this.#onStopped(group, host));
    this.#announced.delete(groupId);
    this.#groups.add(group);
    if (host.isOnDisk) {
      this.#onDiskMachines++;
      host.onDestroyed = () => void this.#onDiskMachines--;
    }
    this.#newest.set(groupId, group);
    return group;
  }

  /** Adds a group that the catalog is about to start, on another thread. */
  announce(groupId: bigint, host: MachineHost, archives: Archives): void {
    const isAnnounced = (): boolean => this.#announced.get(groupId)?.host === host;
    this.#announced.set(groupId, { host, archives });
    // The first request shows that it has started, even if the program never looks it up.
    host.onFirstRequest = () => void (isAnnounced() && this.#adopt(groupId));
    host.onDropped = () => {
      if (isAnnounced()) this.#announced.delete(groupId);
      host.stopped();
    };
  }

  /** Identifies the state of a group in this process. */
  keyOf(groupId: bigint): string {
    return `${this.#incarnation}/${groupId}`;
  }

  /** The object for a group that the native half runs. */
  find(groupId: bigint): Group | undefined {
    return this.#newest.get(groupId) ?? this.#adopt(groupId);
  }

  #adopt(groupId: bigint): Group | undefined {
    const announced = this.#announced.get(groupId);
    const native = announced && this.#node.group(groupId, announced.host.id);
    if (!announced || !native) return undefined;
    return this.add(groupId, native, announced.host, announced.archives);
  }

  /** Forgets a group that the catalog deletes. */
  release(groupId: bigint): void {
    this.#failures.delete(groupId);
  }

  /** Stops all groups with one call to the native half. */
  async stopAll(begin: (call: number) => void): Promise<void> {
    for (const { host } of this.#announced.values()) host.stop();
    await Group.stopAll(this.#groups, begin);
  }

  /** The first failure of a callback that no call has reported. Returns it only once. */
  takeFailure(): LibraftError | undefined {
    const failure = [...this.#failures.values()].find(({ isReported }) => !isReported);
    this.#failures.clear();
    return failure?.error;
  }

  #onStopped(group: Group, { failure }: MachineHost): void {
    const { groupId } = group;
    this.#groups.delete(group);
    if (this.#newest.get(groupId) === group) this.#newest.delete(groupId);
    failure.error = group.status().failure;
    if (failure.error === undefined || !STOPPING.includes(failure.error.code)) return;
    if (this.#failures.get(groupId)?.isReported !== false) this.#failures.set(groupId, failure);
  }
}

/** The options of a group as the native half needs them, and the hosts of their storages. */
export function withArchives(options: GroupOptions): { given: object; archives: Archives } {
  const { restoreFrom, backupTo } = options;
  const [source, target] = [restoreFrom, backupTo].map((it) => it && new StorageHost(it));
  const given = { ...options, restoreFrom: source?.native(), backupTo: target?.native() };
  return { given, archives: [source, target] };
}
