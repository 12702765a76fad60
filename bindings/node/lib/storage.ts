/** Storages for snapshots, which programs supply. */

import { invalidArgument } from './error';
import type { Awaitable } from './machine';
import { kindOf } from './results';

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
 * The library passes a `signal` to each call, and aborts it when the call times out or the node
 * closes. Pass it on to `fetch`, or to your database.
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

/** @internal Checks that a storage has its methods. */
export function checkStorage(name: string, given: unknown): Storage {
  if (typeof given !== 'object' || given === null) {
    throw invalidArgument(`${name} must be a storage, not ${kindOf(given)}`);
  }
  const storage = given as Storage;
  for (const method of ['put', 'get', 'remove', 'list'] as const) {
    if (typeof storage[method] !== 'function') {
      throw invalidArgument(`${name} needs a method ${method}()`);
    }
  }
  if (storage.sync !== undefined && typeof storage.sync !== 'function') {
    throw invalidArgument(`${name}: sync must be a method, not ${kindOf(storage.sync)}`);
  }
  return storage;
}

/** @internal Checks what `list` returned, and leaves out the names that were not asked for. */
export function checkNames(given: unknown, prefix: string): string[] {
  const isList = typeof given === 'object' && given !== null && Symbol.iterator in given;
  const names = isList ? [...(given as Iterable<unknown>)] : [given];
  const other = names.findIndex((name) => typeof name !== 'string');
  if (isList && other < 0) return (names as string[]).filter((name) => name.startsWith(prefix));
  throw invalidArgument(`list must return the names of objects, not ${kindOf(names[other])}`);
}

/** @internal */
export function checkObject(what: string, data: unknown): Uint8Array {
  if (data instanceof Uint8Array) return data;
  throw invalidArgument(`${what} must be a Uint8Array or a Buffer, not ${kindOf(data)}`);
}
