/**
 * Collects the proposals that a program makes to a group in one turn of the event loop, and passes
 * them to the native half in one call.
 */

import { isUint8Array } from 'node:util/types';
import { toArgument } from './argument';
import { bridge, expect } from './bridge';
import type { Completion } from './columns';
import { invalidArgument, kindOf } from './error';
import type { External } from './native';

/** Beyond these limits, collecting more proposals saves no time. */
const BYTES_MAX = 1 << 16;
const COUNT_MAX = 1024;

const soon = Promise.resolve();

/** The payloads, concatenated, up to `offsets[count]`. */
const data = Buffer.allocUnsafeSlow(BYTES_MAX);
const offsets = new Uint32Array(COUNT_MAX + 1);
const calls = new Uint32Array(COUNT_MAX);
let count = 0;
/** The group of the collected proposals, if there are any. */
let current: External | undefined;
let areIdempotent = false;

/** `payload` is copied. */
export function collectProposal(
  group: External,
  payload: unknown,
  idempotent = false,
): Promise<Completion> {
  return new Promise((resolve, reject) => {
    const bytes = toPayload(payload);
    const call = expect({ resolve, reject, keepsAlive: true });
    const isAlike = group === current && idempotent === areIdempotent;
    if (!isAlike || count === COUNT_MAX || offsets[count] + bytes.length > BYTES_MAX) {
      const isScheduled = count > 0;
      flushProposals();
      if (bytes.length > BYTES_MAX) {
        return void bridge.propose(call, group, bytes, undefined, toArgument({ idempotent }));
      }
      if (!isScheduled) void soon.then(flushProposals);
      current = group;
      areIdempotent = idempotent;
    }
    const start = offsets[count];
    if (bytes.length > 0) data.set(bytes, start); // `set` throws for a detached array
    calls[count++] = call;
    offsets[count] = start + bytes.length;
  });
}

/** All other calls that take time do this first, so that calls keep their order. */
export function flushProposals(): void {
  if (current === undefined) return;
  const [group, collected] = [current, calls.subarray(0, count)];
  current = undefined;
  count = 0;
  bridge.proposeEach(collected, group, data, offsets, areIdempotent);
}

/** Puts the entries of a batch into one block of memory. */
export function toBatch(entries: unknown): [data: Uint8Array, offsets: Uint32Array] {
  if (!Array.isArray(entries)) {
    throw invalidArgument(`a batch must be an array of proposals, not ${kindOf(entries)}`);
  }
  const offsets = new Uint32Array(entries.length + 1);
  const all: Uint8Array[] = new Array(entries.length);
  let total = 0;
  for (let i = 0; i < entries.length; i++) {
    all[i] = toPayload(entries[i]);
    total += all[i].length;
    offsets[i + 1] = total;
  }
  if (total > 0xffffffff) throw invalidArgument(`a batch of ${total} bytes is too large`);
  const data = Buffer.allocUnsafe(total);
  for (let i = 0; i < all.length; i++) data.set(all[i], offsets[i]);
  return [data, offsets];
}

export function toPayload(given: unknown): Uint8Array {
  if (isUint8Array(given)) return given;
  if (typeof given === 'string') return Buffer.from(given);
  throw invalidArgument(`a proposal must be a Uint8Array or a string, not ${kindOf(given)}`);
}
