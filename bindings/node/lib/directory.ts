/** The ready-made storage. */

import { resolve } from 'node:path';
import { ask, bridge } from './bridge';
import type { NativeStorage } from './native';
import { toText } from './options';
import { checkObject, type Storage } from './storage';

/**
 * A storage in a directory, in which each object is a file. The library creates the directory if it
 * does not exist. Nodes may share a directory.
 *
 * The library uses it without JavaScript. You can also call its methods, for example in a storage
 * of your own that encrypts the objects.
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
  async put(name: string, data: Uint8Array): Promise<void> {
    const [checkedName, bytes] = [toText('the name', name), checkObject('the object', data)];
    await ask<void>((call) => this.native.put(call, checkedName, bytes));
  }

  /** Returns an object, or `undefined` if there is none with this name. */
  async get(name: string): Promise<Buffer | undefined> {
    const checked = toText('the name', name);
    const data = await ask<ArrayBuffer | undefined>((call) => this.native.get(call, checked));
    return data && Buffer.from(data);
  }

  /** Removes an object. It is not an error if there is none. */
  async remove(name: string): Promise<void> {
    const checked = toText('the name', name);
    await ask<void>((call) => this.native.remove(call, checked));
  }

  /** Returns the names that begin with `prefix`. */
  async list(prefix: string): Promise<string[]> {
    const checked = toText('the prefix', prefix);
    return ask((call) => this.native.list(call, checked));
  }

  /** Makes all earlier puts and removals durable. */
  async sync(): Promise<void> {
    await ask<void>((call) => this.native.sync(call));
  }
}
