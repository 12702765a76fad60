/** The ready-made storage. */

import { resolve } from 'node:path';
import { ask, bridge, query } from './bridge';
import type { NativeStorage } from './native';
import { toSignal, toText } from './options';
import { checkObject, type Storage } from './storage';

/**
 * A storage in a directory, in which each object is a file. The library creates the directory if it
 * does not exist. Nodes may share a directory.
 *
 * The library uses it without JavaScript. You can also call its methods, for example in a storage
 * of your own that encrypts the objects. As in every storage, their last argument is the signal
 * itself.
 */
export class DirectoryStorage implements Storage {
  /** @internal */
  readonly native: NativeStorage;

  /** @param path The directory. It is opened when it is first used, which also reports errors. */
  constructor(path: string) {
    const checked = toText('the path', path);
    // The program may change the current directory before the first use.
    this.native = bridge.directoryStorage(checked && resolve(checked));
  }

  /** Stores an object, which is copied. */
  async put(name: string, data: Uint8Array, signal?: AbortSignal): Promise<void> {
    checkSignal(signal);
    const [checkedName, bytes] = [toText('the name', name), checkObject('the object', data)];
    await ask<void>((call) => this.native.put(call, checkedName, bytes), { signal });
  }

  /** Returns an object, or `undefined` if there is none with this name. */
  async get(name: string, signal?: AbortSignal): Promise<Buffer | undefined> {
    checkSignal(signal);
    const checked = toText('the name', name);
    const begin = (call: number) => this.native.get(call, checked);
    const data = await query<ArrayBuffer | undefined>(begin, signal);
    return data && Buffer.from(data);
  }

  /** Removes an object. It is not an error if there is none. */
  async remove(name: string, signal?: AbortSignal): Promise<void> {
    checkSignal(signal);
    const checked = toText('the name', name);
    await ask<void>((call) => this.native.remove(call, checked), { signal });
  }

  /** Returns the names that begin with `prefix`. */
  async list(prefix: string, signal?: AbortSignal): Promise<string[]> {
    checkSignal(signal);
    const checked = toText('the prefix', prefix);
    return query((call) => this.native.list(call, checked), signal);
  }

  /** Makes all earlier puts and removals durable. */
  async sync(signal?: AbortSignal): Promise<void> {
    checkSignal(signal);
    await ask<void>((call) => this.native.sync(call), { signal });
  }
}

function checkSignal(signal: unknown): void {
  if (signal !== undefined) toSignal('the last argument', signal);
}
