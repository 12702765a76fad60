/** Puts the results of `apply` or `evaluate` into one block of memory for the native half. */

import { invalidArgument, kindOf } from './error';

/** The result of one entry. Text is encoded as UTF-8. */
export type Result = Uint8Array | string | undefined;

/**
 * The result of an entry that `apply` does not accept, or of such a request in `evaluate`. Return
 * it; do not throw it. The caller gets the code `ENTRY_REFUSED`, and the group continues.
 *
 * Like any result of `apply`, it must be the same on all members. It undoes nothing, so check a
 * command before you change the state.
 */
export class Refusal {
  // Without a private member, TypeScript would take any `Error` for a refusal.
  declare private readonly brand: never;

  /** @param message That of the caller's error. It is cut after 4096 bytes of UTF-8. */
  constructor(readonly message: string) {}
}

/**
 * All results in one block of memory. The result of entry `i` lies between `offsets[i]` and
 * `offsets[i + 1]` of `data`.
 */
export interface FlatResults {
  /** The bytes of all results, concatenated. */
  data: Uint8Array;
  /** Where each result begins in `data`, and where the last one ends. */
  offsets: Uint32Array;
}

/** What `apply` returns: a result for each entry, in order; or nothing at all. */
export type Results = readonly (Result | Refusal)[] | FlatResults | undefined;

/** @internal The results at the positions in `refused` are the messages of refusals. */
export type FlatAnswer = FlatResults & { refused: number[] };

const NO_BYTES = new Uint8Array(0);

/** @internal Throws if there is not one result for each of `count` entries. */
export function flatten(results: unknown, count: number, callback = 'apply'): FlatAnswer {
  if (results === undefined || results === null) {
    return { data: NO_BYTES, offsets: new Uint32Array(count + 1), refused: [] };
  }
  if (Array.isArray(results)) return fromList(results, count, callback);
  const { data, offsets } = results as Partial<FlatResults>;
  if (data instanceof Uint8Array && offsets instanceof Uint32Array) {
    checkOffsets(data, offsets, count);
    return { data, offsets, refused: [] };
  }
  throw invalidArgument(
    `apply returned ${kindOf(results)}: return an array with a result for each entry, or nothing`,
  );
}

function fromList(given: unknown[], count: number, callback: string): FlatAnswer {
  let results = given;
  if (results.length !== count) {
    throw invalidArgument(
      `apply returned ${results.length} results for ${count} entries: return one for each`,
    );
  }
  const offsets = new Uint32Array(count + 1);
  const refused: number[] = [];
  let total = 0;
  for (let i = 0; i < count; i++) {
    let result = results[i];
    if (result instanceof Refusal) {
      refused.push(i);
      result = String(result.message);
    }
    if (typeof result === 'string') {
      result = Buffer.from(result);
      if (results === given) results = given.slice();
      results[i] = result;
    }
    if (result instanceof Uint8Array) {
      total += result.length;
    } else if (result !== undefined && result !== null) {
      const item = callback === 'apply' ? 'entry' : 'request';
      throw invalidArgument(
        `${callback} returned ${kindOf(result)} for ${item} ${i}: return text for it, such as ` +
          `${typeof result === 'object' ? 'JSON.stringify' : 'String'}(result), or a Uint8Array`,
      );
    }
    offsets[i + 1] = total;
  }
  const data = Buffer.allocUnsafe(total);
  for (let i = 0; i < count; i++) copy(results[i] as Uint8Array | undefined, data, offsets[i]!);
  return { data, offsets, refused };
}

/** Copies one result. For small results, which most are, a loop is faster than a call of `set`. */
function copy(bytes: Uint8Array | undefined | null, into: Buffer, at: number): void {
  if (bytes === undefined || bytes === null) return;
  if (bytes.length > 32) return into.set(bytes, at);
  for (let i = 0; i < bytes.length; i++) into[at + i] = bytes[i]!;
}

function checkOffsets(data: Uint8Array, offsets: Uint32Array, count: number): void {
  let ascending = offsets.length === count + 1 && offsets[0] === 0;
  for (let i = 0; ascending && i < count; i++) ascending = offsets[i]! <= offsets[i + 1]!;
  if (!ascending || offsets[count]! > data.length) {
    throw invalidArgument(
      `apply returned offsets that do not ascend from 0 within data, or not ${count + 1} of them`,
    );
  }
}
