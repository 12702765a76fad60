/** Delivers the results and the requests of the native half to what waits for them. */

import { Columns, Completion } from './columns';
import { toError, toResult, type Handle } from './handle';
import { Bridge, type Delivery } from './native';

/** How many deliveries are handled before the event loop may do other work. */
const DELIVERIES_MAX = 256;

/** A call that waits for its result. */
export interface Waiter {
  resolve(value: any): void;
  reject(error: unknown): void;
  keepsAlive: boolean;
}

/** Calls the callbacks of one of the program's objects. */
export interface Host {
  /** Never throws, and answers the request exactly once. */
  serve(method: string, request: number, args: any[]): void;
  /** Called after the last answer. */
  drop?(guard: number): void;
}

/** By the number of their call. Free numbers are used again. */
const waiters: (Waiter | undefined)[] = [];
const free: number[] = [];
/** How many reasons there are to keep the process alive. */
let references = 0;

const hosts = new Map<number, Host>();
let lastHost = 0;
let onLogged: () => void;

export const bridge = new Bridge(wake);
export const runtime: Handle = toResult(bridge.runtime());

// A terminated worker emits no 'exit' event. The native half notices its end by itself.
process.on('exit', () => bridge.end());

/** Registers a call, and returns its number. */
export function expect(waiter: Waiter): number {
  const call = free.pop() ?? waiters.length;
  waiters[call] = waiter;
  if (waiter.keepsAlive) reference(1);
  return call;
}

/** Removes a call, so that it can be resolved or rejected. */
export function settle(call: number): Waiter {
  const waiter = waiters[call]!;
  waiters[call] = undefined;
  free.push(call);
  if (waiter.keepsAlive) reference(-1);
  return waiter;
}

/** Registers a host until the native half drops it, and returns its number. */
export function addHost(host: Host): number {
  hosts.set(++lastHost, host);
  return lastHost;
}

export function setLogListener(listener: () => void): void {
  onLogged = listener;
}

/** One reason to keep the process alive, for `ref` and `unref`. */
export class KeepAlive {
  #isOn = false;

  set(isOn: boolean): void {
    if (isOn !== this.#isOn) reference(isOn ? 1 : -1);
    this.#isOn = isOn;
  }
}

function reference(change: 1 | -1): void {
  const before = references;
  references += change;
  if (before === 0 || references === 0) bridge.keepAlive(references > 0);
}

/** Handles the deliveries that wait. */
export function wake(): void {
  for (let i = 0; i < DELIVERIES_MAX; i++) {
    const delivery = bridge.take();
    if (delivery === null) return;
    deliver(delivery);
  }
  setImmediate(wake);
}

function deliver(delivery: Delivery): void {
  switch (delivery[0]) {
    case 'completed': {
      const columns = new Columns(delivery[1]);
      for (let i = 0; i < columns.count; i++) {
        settle(columns.call(i)).resolve(new Completion(columns, i));
      }
      return;
    }
    case 'batch': {
      const [, call, rows, errors] = delivery;
      const columns = new Columns(rows);
      const results: unknown[] = new Array(columns.count);
      for (let i = 0; i < columns.count; i++) results[i] = new Completion(columns, i);
      for (const [position, error] of errors) results[position] = toResult(error);
      return settle(call).resolve(results);
    }
    case 'settled': {
      const [, call, [succeeded, value]] = delivery;
      return succeeded ? settle(call).resolve(value) : settle(call).reject(toError(value));
    }
    case 'request': {
      const [, host, method, request, args] = delivery;
      return hosts.get(host)!.serve(method, request, args);
    }
    case 'dropped': {
      const [, host, guard] = delivery;
      hosts.get(host)!.drop?.(guard);
      return void hosts.delete(host);
    }
    case 'logged':
      return onLogged();
  }
}
