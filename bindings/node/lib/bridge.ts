/**
 * Connects this JavaScript environment with the native half. It keeps the calls that wait for their
 * results, and handles the deliveries that bring the results.
 *
 * @internal
 */

import { resolve as resolvePath } from 'node:path';

import { abortError, onAbort, throwIfAborted, untilAborted } from './abort';
import { Columns, Completion } from './columns';
import type { ConnectorHost } from './connector';
import { asResult, fromNative, type LibraftError } from './error';
import type { FactoryHost } from './factory-host';
import type { MachineHost } from './host';
import type { Outcome } from './interface/error';
import {
  Kind,
  native,
  type Delivery,
  type NativeBridge,
  type NativeError,
  type NativeRecord,
} from './native';
import type { StorageHost } from './storage-host';

/** How many deliveries are handled before the event loop may do other work. */
const DELIVERIES_MAX = 256;

/** A call that waits for its result. */
interface Waiter {
  resolve(value: unknown): void;
  reject(error: unknown): void;
  /** The state machine that an error of the call may come from. */
  host: MachineHost | undefined;
  /** The call does not keep the process alive. */
  isInBackground?: true;
  /** Stops listening to the call's signal. */
  unsubscribe?: () => void;
}

/** How a call is made. */
export interface Asking<T> {
  /** The state machine that an error of the call may come from. */
  host?: MachineHost;
  signal?: AbortSignal | undefined;
  /** The outcome if the call is aborted after it has begun. By default `'unknown'`. */
  outcome?: Outcome;
  /** Releases a result that arrives after the call was aborted. */
  release?: (late: T) => Promise<unknown> | undefined;
}

/** The waiting calls by their number. Free numbers are used again. */
const waiters: (Waiter | undefined)[] = [];
const free: number[] = [];
/** How many calls that wait and nodes with `ref()` keep the process alive. */
let references = 0;

const hosts = new Map<number, MachineHost>();
let lastHost = 0;
const storages = new Map<number, StorageHost>();
let lastStorage = 0;
const connectors = new Map<number, ConnectorHost>();
let lastConnector = 0;
const factories = new Map<number, FactoryHost>();
let lastFactory = 0;

let onRecord: (record: NativeRecord) => void = () => undefined;

export const bridge: NativeBridge = new native.Bridge(wake);

// A terminated worker emits no 'exit' event. The native half notices its end by itself.
process.on('exit', () => bridge.end());

/** Registers a call and returns its number, which the delivery of the result repeats. */
export function expect(waiter: Waiter): number {
  const call = free.pop() ?? waiters.length;
  waiters[call] = waiter;
  if (!waiter.isInBackground) keepAlive();
  return call;
}

/** Like `expect`, for a call that a signal can end. The signal is not aborted yet. */
export function expectUntilAborted<T>(waiter: Waiter, asking: Asking<T>): number {
  const { signal, outcome = 'unknown', release } = asking;
  const call = expect(waiter);
  if (signal === undefined) return call;
  waiter.unsubscribe = onAbort(signal, () => {
    waiter.unsubscribe!();
    // The number stays in use until the native half has answered.
    waiters[call] = {
      resolve: (late) => void release?.(late as T)?.catch(() => undefined),
      reject: () => undefined,
      host: undefined,
      isInBackground: true,
    };
    letEnd();
    waiter.reject(abortError(signal, outcome));
  });
  return call;
}

/** Begins a call of the native half and waits for its result. */
export async function ask<T>(begin: (call: number) => void, asking: Asking<T> = {}): Promise<T> {
  throwIfAborted(asking.signal);
  try {
    return (await new Promise<unknown>((resolve, reject) => {
      begin(expectUntilAborted({ resolve, reject, host: asking.host }, asking));
    })) as T;
  } catch (error) {
    // The error was created without the caller on the stack, so capture the stack again here.
    Error.captureStackTrace(error as LibraftError);
    throw error;
  }
}

/** By directory: the aborted openings, until their nodes are closed again. */
const abandoned = new Map<string, Promise<unknown>>();
/** The openings whose callers have no answer yet, with their signals. */
const attempts = new Map<Promise<unknown>, AbortSignal | undefined>();

/** Like `ask`, for an opening. It waits for an aborted one, whose node may hold the directory. */
export async function askToOpen<T>(
  path: string,
  begin: (call: number) => void,
  { signal, release }: Asking<T>,
): Promise<T> {
  const directory = resolvePath(path);
  // One that was aborted in this tick is yet to be abandoned.
  for (const [attempt, its] of attempts) if (its?.aborted) await Promise.allSettled([attempt]);
  while (abandoned.has(directory)) {
    await keepAliveFor(untilAborted(abandoned.get(directory)!, signal, 'rejected'));
  }
  throwIfAborted(signal);
  const opening = askInBackground<T>(begin);
  const abandon = (): void => {
    const closed = Promise.allSettled([abandoned.get(directory), opening.then(release)]);
    abandoned.set(directory, closed);
    void closed.then(() => abandoned.get(directory) === closed && abandoned.delete(directory));
  };
  const attempt = keepAliveFor(untilAborted(opening, signal));
  attempts.set(attempt, signal);
  try {
    return await attempt;
  } catch (error) {
    if (signal?.aborted) abandon();
    throw error;
  } finally {
    attempts.delete(attempt);
  }
}

/** Like `ask`, for a call that has no effect, such as a read or a wait. */
export function query<T>(begin: (call: number) => void, signal?: AbortSignal): Promise<T> {
  return ask(begin, { signal, outcome: 'rejected' });
}

/** Like `ask`, but the call does not keep the process alive. */
export function askInBackground<T>(begin: (call: number) => void, host?: MachineHost): Promise<T> {
  return new Promise<unknown>((resolve, reject) => {
    begin(expect({ resolve, reject, host, isInBackground: true }));
  }) as Promise<T>;
}

/** Waits for a call in the background, and keeps the process alive meanwhile. */
export async function keepAliveFor<T>(call: Promise<T>): Promise<T> {
  keepAlive();
  try {
    return await call;
  } catch (error) {
    // As in `ask`.
    Error.captureStackTrace(error as LibraftError);
    throw error;
  } finally {
    letEnd();
  }
}

/** Keeps the process alive until `letEnd` was called once for each call of this function. */
export function keepAlive(): void {
  if (++references === 1) bridge.keepAlive(true);
}

export function letEnd(): void {
  if (--references === 0) bridge.keepAlive(false);
}

/** Registers a state machine, and returns its number. */
export function addHost(host: MachineHost): number {
  lastHost = (lastHost % 0xffffffff) + 1;
  hosts.set(lastHost, host);
  return lastHost;
}

export function removeHost(id: number): void {
  hosts.delete(id);
}

/** Registers a storage until the native half drops it, and returns its number. */
export function addStorage(storage: StorageHost): number {
  lastStorage = (lastStorage % 0xffffffff) + 1;
  storages.set(lastStorage, storage);
  return lastStorage;
}

/** Registers a connector until the native half drops it, and returns its number. */
export function addConnector(connector: ConnectorHost): number {
  lastConnector = (lastConnector % 0xffffffff) + 1;
  connectors.set(lastConnector, connector);
  return lastConnector;
}

/** Registers a factory until the native half drops it, and returns its number. */
export function addFactory(factory: FactoryHost): number {
  lastFactory = (lastFactory % 0xffffffff) + 1;
  factories.set(lastFactory, factory);
  return lastFactory;
}

export function setRecordListener(listener: (record: NativeRecord) => void): void {
  onRecord = listener;
}

function settle(call: number): Waiter {
  const waiter = waiters[call]!;
  waiters[call] = undefined;
  free.push(call);
  waiter.unsubscribe?.();
  if (!waiter.isInBackground) letEnd();
  return waiter;
}

/** The error with which a call fails. */
function failureOf({ host }: Waiter, error: NativeError): LibraftError {
  return host === undefined ? fromNative(error) : host.report(error);
}

/** Called by the native half when there are deliveries to take. */
function wake(): void {
  for (let i = 0; i < DELIVERIES_MAX; i++) {
    const delivery = bridge.take();
    if (delivery === null) return;
    deliver(delivery);
  }
  setImmediate(wake);
}

function deliver(delivery: Delivery): void {
  switch (delivery.kind) {
    case Kind.Completed: {
      const columns = new Columns(delivery);
      for (let i = 0; i < columns.count; i++) {
        settle(columns.call(i)).resolve(new Completion(columns, i));
      }
      return;
    }
    case Kind.Failed: {
      const waiter = settle(delivery.call);
      waiter.reject(failureOf(waiter, delivery.error));
      return;
    }
    case Kind.BatchCompleted: {
      const waiter = settle(delivery.call);
      const columns = new Columns(delivery);
      const results: unknown[] = new Array(columns.count);
      for (let i = 0; i < columns.count; i++) results[i] = new Completion(columns, i);
      for (const { position, error } of delivery.errors) {
        results[position] = asResult(failureOf(waiter, error));
      }
      waiter.resolve(results);
      return;
    }
    case Kind.Answered:
      return settle(delivery.call).resolve(delivery.value);
    case Kind.Done:
      return settle(delivery.call).resolve(undefined);
    case Kind.Chunk:
      return settle(delivery.call).resolve(delivery.data);
    case Kind.Names:
      return settle(delivery.call).resolve(delivery.names);
    case Kind.Backup:
      return settle(delivery.call).resolve(delivery.backup);
    case Kind.BackupList:
      return settle(delivery.call).resolve(delivery.list);
    case Kind.Pruned:
      return settle(delivery.call).resolve(delivery.count);
    case Kind.StoragePut:
    case Kind.StorageGet:
    case Kind.StorageRemove:
    case Kind.StorageList:
    case Kind.StorageSync:
      return void storages.get(delivery.storage)!.answer(delivery);
    case Kind.StorageCallCancelled:
      return storages.get(delivery.storage)?.cancel(delivery.number);
    case Kind.StorageDropped:
      return void storages.delete(delivery.storage);
    case Kind.Connect:
      return void connectors.get(delivery.connector)!.answer(delivery);
    case Kind.ConnectorDropped:
      return void connectors.delete(delivery.connector);
    case Kind.FactoryStart:
    case Kind.FactoryDelete:
      return void factories.get(delivery.factory)!.answer(delivery);
    case Kind.FactoryDropped:
      factories.get(delivery.factory)!.onDropped();
      return void factories.delete(delivery.factory);
    case Kind.SnapshotReleased:
      return hosts.get(delivery.host)?.release(delivery.prepared);
    case Kind.MachineDropped:
      return hosts.get(delivery.host)?.drop();
    case Kind.GroupEvent:
      return hosts.get(delivery.host)?.onEvent(delivery.event);
    case Kind.GroupEventsEnded:
      return hosts.get(delivery.host)?.eventsEnded(delivery.listener);
    case Kind.Logged:
      return delivery.records.forEach((record) => onRecord(record));
    default: {
      const host = hosts.get(delivery.host);
      if (host === undefined) return bridge.fail(delivery.request, 'the group is stopped');
      return host.answer(delivery);
    }
  }
}
