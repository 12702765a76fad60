/** The ready-made storage. */

import { call, submit } from './call';
import { Handle } from './handle';
import type { Storage } from './storage';

/**
 * A storage in a directory, in which each object is a file. Nodes may share a directory.
 *
 * The library uses it without JavaScript. You can also call its methods, for example in a storage
 * of your own that encrypts the objects. They take no signal, because the library must know when an
 * object has stopped changing.
 */
export class DirectoryStorage extends Handle implements Storage {
  /** The directory is created when it is first used. */
  constructor(path: string) {
    super(call<Handle>('Storage.open_directory', [path]).external);
  }

  put(name: string, data: Uint8Array): Promise<void> {
    return submit('Storage.put', [this, name, data]);
  }

  get(name: string): Promise<Buffer | undefined> {
    return submit('Storage.get', [this, name]);
  }

  remove(name: string): Promise<void> {
    return submit('Storage.remove', [this, name]);
  }

  list(prefix: string): Promise<string[]> {
    return submit('Storage.list', [this, prefix]);
  }

  sync(): Promise<void> {
    return submit('Storage.sync', [this]);
  }
}
