/** Delivers the results and the requests of the native half to what waits for them. */

import { Columns } from './columns';
import { decode, Decoder, scratch, toError } from './decoding';
import type { Handle } from './handle';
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
let deliveriesLeft = 0;

const hosts = new Map<number, Host>();
let lastHost = 0;
let onLogged: () => void;

export const bridge = new Bridge(wake);
export const runtime: Handle = decode(bridge.runtime());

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

/** Handles the deliveries that wait, in a new turn of the event loop. */
export function wake(): void {
  deliveriesLeft = DELIVERIES_MAX;
  drain();
}

/** Handles as many as the turn still has room for. */
export function drain(): void {
  while (deliveriesLeft > 0) {
    const delivery = bridge.take(scratch);
    if (delivery === null) return;
    if (--deliveriesLeft === 0) setImmediate(wake);
    if (Array.isArray(delivery)) deliver(delivery);
    else deliverEncoded(new Decoder(delivery));
  }
}

function deliverEncoded(decoder: Decoder): void {
  const method: string | undefined = decoder.next();
  if (method === undefined) {
    const waiter = settle(decoder.next());
    return decoder.next() ? waiter.resolve(decoder.next()) : waiter.reject(toError(decoder.next()));
  }
  const host = hosts.get(decoder.next())!;
  const request: number = decoder.next();
  const args = [];
  for (let left = decoder.next(); left > 0; left--) args.push(decoder.next());
  host.serve(method, request, args);
}

function deliver(delivery: Delivery): void {
  switch (delivery[0]) {
    case 'completed': {
      const columns = new Columns(delivery[1]);
      for (let i = 0; i < columns.count; i++) {
        settle(columns.call(i)).resolve(columns.completion(i));
      }
      return;
    }
    case 'batch': {
      const [, call, rows, errors] = delivery;
      const columns = new Columns(rows);
      const results: unknown[] = new Array(columns.count);
      for (let i = 0; i < columns.count; i++) results[i] = columns.completion(i);
      for (const [position, error] of errors) results[position] = decode(error);
      return settle(call).resolve(results);
    }
    case 'request': {
      const [, host, method, request, rows] = delivery;
      return hosts.get(host)!.serve(method, request, rows);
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
