/** Storages for snapshots, which programs supply. */

import { isUint8Array } from 'node:util/types';
import { addHost, bridge } from './bridge';
import { checkMethods, respond, type Awaitable } from './callback';
import { invalidArgument, kindOf, LibraftError } from './error';
import type { Argument, External } from './native';

/**
 * Stores the objects of snapshots in your own backend: in a database, in a bucket, or in files. Set
 * the option `snapshotStorage` of a node to it.
 *
 * An object is written once and never changed, and has at most 16 MiB. Its name has at most 200
 * characters: lower-case letters, digits, `-` and `/`.
 *
 * Any method may be `async`. The library calls them on the thread that opened the node, and makes
 * the next calls without waiting for the last one. If a method throws, rejects or never ends, this
 * only delays snapshots. But a snapshot is the only durable copy of an in-memory state, so a
 * storage that members share must not lose or expire objects.
 *
 * The library passes a `signal` to each call, and aborts it when the call times out, or has
 * delayed the close of its node for five seconds. Pass it on to `fetch`, or to your database.
 */
export interface Storage {
  /**
   * Stores an object atomically: even after a crash, it must be either complete or absent. The same
   * object may be put again.
   */
  put(name: string, data: Uint8Array, signal?: AbortSignal): Awaitable<void>;

  /** Returns an object, or `undefined` if there is none with this name. */
  get(name: string, signal?: AbortSignal): Awaitable<Uint8Array | undefined>;

  /** Removes an object. It is not an error if there is none. */
  remove(name: string, signal?: AbortSignal): Awaitable<void>;

  /** Returns the names that begin with `prefix`, which ends with a `/`. Others are ignored. */
  list(prefix: string, signal?: AbortSignal): Awaitable<Iterable<string>>;

  /**
   * Makes all earlier puts and removals durable. Omit it if they are already durable when `put` and
   * `remove` complete.
   */
  sync?(signal?: AbortSignal): Awaitable<void>;
}

export function isStorage(value: unknown): value is Storage {
  return typeof (value as Storage).put === 'function';
}

/** Checks a storage, and registers it for as long as the result or the library uses it. */
export function hostStorage(storage: Storage): External {
  checkMethods('a storage', storage, ['get', 'remove', 'list']);
  const running = new Map<number, AbortController>();

  async function serve(method: string, request: number, [key, name, data]: any[]): Promise<void> {
    if (method === 'cancel') {
      running.get(key)?.abort(new LibraftError('TIMEOUT', 'the storage did not answer in time'));
      return bridge.answer(request);
    }
    const controller = new AbortController();
    running.set(key, controller);
    const callback = () => invoke(storage, method, name, data, controller.signal);
    await respond(request, callback, (result) => bridge.answer(request, result));
    running.delete(key);
  }

  return bridge.storage(addHost({ serve }));
}

async function invoke(
  storage: Storage,
  method: string,
  name: string,
  data: Buffer,
  signal: AbortSignal,
): Promise<Argument> {
  switch (method) {
    case 'put':
      return void (await storage.put(name, data, signal));
    case 'get': {
      const found = (await storage.get(name, signal)) ?? undefined;
      if (found === undefined || isUint8Array(found)) return found;
      throw invalidArgument(`get must return a Uint8Array or nothing, not ${kindOf(found)}`);
    }
    case 'remove':
      return void (await storage.remove(name, signal));
    case 'list': {
      const names = await storage.list(name, signal);
      if (typeof names === 'object') return [...names].filter((it) => it.startsWith(name));
      throw invalidArgument(`list must return the names of objects, not ${kindOf(names)}`);
    }
    default:
      return void (await storage.sync?.(signal));
  }
}
