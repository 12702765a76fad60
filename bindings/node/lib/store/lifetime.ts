/**
 * What an open store holds in JavaScript, until it is closed.
 *
 * @internal
 */

import { ask, keepAlive, letEnd } from '../bridge';
import { ConnectorHost } from '../connector';
import { fromNative, isNativeError, LibraftError } from '../error';
import { Group } from '../group';
import { MachineHost } from '../host';
import type { GroupOptions, NodeOptions } from '../interface/options';
import type { AnyMachine } from '../machine';
import { StorageHost } from '../storage-host';
import type { NativeStore } from './native';

export class Lifetime {
  /** Called when the store has closed. */
  onClosed: () => void = () => undefined;
  readonly #groupId: bigint;
  /** The storages and the connector that the program supplied. */
  readonly #hosts = new Map<string, StorageHost | ConnectorHost>();
  #group: { group: Group; host: MachineHost } | undefined;
  #referenced = false;
  #closing = false;

  /** `options` have been checked. */
  constructor(options: Partial<NodeOptions> & GroupOptions) {
    this.#groupId = BigInt(options.groupId);
    for (const name of ['snapshotStorage', 'restoreFrom', 'backupTo'] as const) {
      if (options[name]) this.#hosts.set(name, new StorageHost(options[name]));
    }
    if (options.connector) {
      this.#hosts.set('connector', new ConnectorHost(options.connector, options as NodeOptions));
    }
  }

  get isClosing(): boolean {
    return this.#closing;
  }

  /** The options that the native half needs in another form. */
  natives(): object {
    return Object.fromEntries([...this.#hosts].map(([name, host]) => [name, host.native()]));
  }

  /** There is only one object, because a group has one listener for its events. */
  group(store: NativeStore): Group {
    if (this.#closing) throw new LibraftError('CLOSED', 'the store is closed');
    if (this.#group !== undefined) return this.#group.group;
    // The state machine is native, so this host gets only events.
    const host = new MachineHost({} as AnyMachine);
    const native = store.group(host.id);
    if (isNativeError(native)) {
      host.drop();
      throw fromNative(native);
    }
    this.#group = { group: new Group(this.#groupId, native, host, [], () => undefined), host };
    return this.#group.group;
  }

  async close(store: NativeStore): Promise<void> {
    this.setReferenced(false);
    this.#closing = true;
    const begin = (call: number): void => {
      store.close(call);
      for (const host of this.#hosts.values()) host.stop();
    };
    try {
      await (this.#group ? Group.stopAll([this.#group.group], begin) : ask(begin));
    } finally {
      this.#group?.host.drop();
      this.onClosed();
    }
  }

  setReferenced(referenced: boolean): void {
    if (referenced === this.#referenced || this.#closing) return;
    this.#referenced = referenced;
    if (referenced) keepAlive();
    else letEnd();
  }
}
