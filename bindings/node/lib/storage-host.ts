/**
 * Calls the methods of a program's storage when the native half requests it, and returns their
 * results, or what they threw, to the native half.
 *
 * @internal
 */

import { inspect } from 'node:util';
import { addStorage, bridge } from './bridge';
import { DirectoryStorage } from './directory';
import { LibraftError } from './error';
import { textOf } from './host';
import { Kind, type NativeStorage, type StorageRequest } from './native';
import { checkNames, checkObject, type Storage } from './storage';

export class StorageHost {
  readonly #storage: Storage;
  /** The calls that the storage has not answered yet, by their numbers. */
  readonly #pending = new Map<number, { request: number; controller: AbortController }>();
  #stopped = false;

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /**
   * What the native half gets. Nothing here may refer to it: the native half ends its use of the
   * storage when this object is garbage-collected.
   */
  native(): NativeStorage {
    // The ready-made storage works without JavaScript.
    if (this.#storage instanceof DirectoryStorage) return this.#storage.native;
    return bridge.storage(addStorage(this));
  }

  /** Calls the method that a request is for. */
  async answer(call: StorageRequest): Promise<void> {
    const { request, number } = call;
    if (this.#stopped) return bridge.abandon(request);
    const controller = new AbortController();
    this.#pending.set(number, { request, controller });
    try {
      await this.#call(call, controller.signal);
    } catch (error) {
      const name = call.name && inspect(call.name);
      const text = `${METHODS[call.kind]}(${name}) of the storage failed: ${textOf(error)}`;
      if (isFull(error)) bridge.full(request, text);
      else bridge.fail(request, text);
    }
    this.#pending.delete(number);
  }

  /** Called when the library cancels a call. */
  cancel(number: number): void {
    const reason = new LibraftError('TIMEOUT', 'the storage did not answer in time');
    this.#pending.get(number)?.controller.abort(reason);
  }

  async #call({ kind, request, name, data }: StorageRequest, signal: AbortSignal): Promise<void> {
    switch (kind) {
      case Kind.StoragePut:
        await this.#storage.put(name, Buffer.from(data!), signal);
        return bridge.done(request);
      case Kind.StorageGet: {
        const found = (await this.#storage.get(name, signal)) ?? undefined;
        if (found === undefined) return bridge.done(request);
        return bridge.found(request, checkObject('what get returns', found));
      }
      case Kind.StorageRemove:
        await this.#storage.remove(name, signal);
        return bridge.done(request);
      case Kind.StorageList:
        return bridge.listed(request, checkNames(await this.#storage.list(name, signal), name));
      case Kind.StorageSync:
        await this.#storage.sync?.(signal);
        return bridge.done(request);
    }
  }

  /**
   * Called when the node has begun to close, or when a read of an archive was aborted. The
   * library's threads may be waiting for a method that never ends.
   */
  stop(): void {
    this.#stopped = true;
    for (const { request, controller } of this.#pending.values()) {
      bridge.abandon(request);
      // Listeners are code of the program, which must not run in the middle of `close`.
      const reason = new LibraftError('STOPPED', 'the call was aborted, or its group is stopping');
      queueMicrotask(() => controller.abort(reason));
    }
    this.#pending.clear();
  }
}

const METHODS = {
  [Kind.StoragePut]: 'put',
  [Kind.StorageGet]: 'get',
  [Kind.StorageRemove]: 'remove',
  [Kind.StorageList]: 'list',
  [Kind.StorageSync]: 'sync',
};

/** Whether the disk is full. The library then removes what it needs least, and tries again. */
function isFull(error: unknown): boolean {
  if (error instanceof LibraftError) return error.code === 'NO_SPACE';
  const { code } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'ENOSPC' || code === 'EDQUOT';
}
