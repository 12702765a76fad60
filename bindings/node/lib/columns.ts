/**
 * Many entries or completions in one block of memory, in which they are passed between the native
 * half and JavaScript. See `src/columns.rs`.
 */

import { Buffer } from 'node:buffer';
import type { Batch } from './evaluation';
import { jsonOf, withJson } from './json';
import type { Rows } from './native';

/**
 * All entries of one `apply` in one block of memory, which is faster to read if there are many.
 * Entry `i` has the index `indexes[i]`, the term `terms[i]`, and the bytes of `data` from
 * `offsets[i]` to `offsets[i + 1]`.
 */
export interface EntryBatch {
  /** How many entries there are. */
  readonly count: number;
  /** The bytes of all entries, concatenated. */
  readonly data: Buffer;
  /** Where each entry begins in `data`, and where the last one ends. */
  readonly offsets: Uint32Array;
  /** The index of each entry. */
  readonly indexes: BigUint64Array;
  /** The term of each entry. */
  readonly terms: BigUint64Array;
  /** The active version of the state machine at each entry: see {@link Entry.machineVersion}. */
  readonly machineVersions: Uint32Array;
}

/** @internal */
export class Columns implements EntryBatch {
  readonly count: number;
  readonly indexes: BigUint64Array;
  readonly terms: BigUint64Array;
  readonly offsets: Uint32Array;
  readonly machineVersions: Uint32Array;
  readonly data: Buffer;
  readonly #block: ArrayBuffer;
  readonly #dataAt: number;

  constructor([count, data]: Rows) {
    const offsetsAt = count * 24;
    const callsAt = offsetsAt + (count + 1) * 4;
    this.count = count;
    this.indexes = new BigUint64Array(data, 0, count);
    this.terms = new BigUint64Array(data, count * 8, count);
    this.offsets = new Uint32Array(data, offsetsAt, count + 1);
    this.machineVersions = new Uint32Array(data, callsAt, count);
    this.#block = data;
    this.#dataAt = callsAt + count * 5;
    this.data = Buffer.from(data, this.#dataAt);
  }

  /** Completions have no versions, so that column holds their calls. */
  call(position: number): number {
    return this.machineVersions[position]!;
  }

  bytes(position: number): Buffer {
    const start = this.offsets[position]!;
    return Buffer.from(this.#block, this.#dataAt + start, this.offsets[position + 1]! - start);
  }

  completion(position: number): Completion {
    // With a view, also of the pool of `Buffer.from`, `postMessage` would send other results too.
    const bytes = this.bytes(position);
    const result = Buffer.allocUnsafeSlow(bytes.length);
    result.set(bytes);
    return new Completion(this.indexes[position]!, this.terms[position]!, result);
  }

  entries(): Entry[] {
    const timesMs = new Float64Array(this.#block, this.count * 16, this.count);
    const effects = new Uint8Array(this.#block, this.#dataAt - this.count, this.count);
    const entries: Entry[] = new Array(this.count);
    for (let i = 0; i < this.count; i++) {
      entries[i] = new Entry(this, i, timesMs[i]!, effects[i] === 1);
    }
    return entries;
  }

  /** Each row is a request, and has the numbers of the batch. */
  batch(): Batch {
    const requests: Buffer[] = new Array(this.count);
    for (let i = 0; i < this.count; i++) requests[i] = this.bytes(i);
    return withJson({
      index: this.indexes[0]!,
      term: this.terms[0]!,
      machineVersion: this.machineVersions[0]!,
      timeMs: new Float64Array(this.#block, this.count * 16, 1)[0]!,
      requests,
    });
  }
}

/** A committed entry of the log, for `apply`. */
export class Entry {
  /**
   * The entry's position in the log. Indexes ascend, but may leave gaps, because `apply` does not
   * get the library's own entries.
   */
  declare readonly index: bigint;
  /** The term in which the entry was proposed. */
  declare readonly term: bigint;
  /**
   * The bytes that were proposed, or the effect. Only the entry that `wakeAt` has asked for has
   * none.
   *
   * You may keep them. But this is a view of the bytes of all entries of this `apply`: it keeps all
   * of them in memory, and `postMessage` copies all of them. To keep or send a small part, copy it.
   */
  declare readonly data: Buffer;
  /**
   * The active version of the state machine, the same on all members: see `machineVersion` in the
   * options of the group.
   */
  declare readonly machineVersion: number;
  /**
   * The leader's clock when it made the entry, in milliseconds since the Unix epoch: the same on
   * all members, and at each replay. It goes back if that clock does, or if the next leader's is
   * behind. It is 0 below feature level 3.
   */
  declare readonly timeMs: number;
  /**
   * Whether `data` is an effect of `evaluate`, and not a command.
   *
   * @experimental
   */
  declare readonly isEffect: boolean;

  /** @internal */
  constructor(columns: Columns, position: number, timeMs: number, isEffect: boolean) {
    this.index = columns.indexes[position]!;
    this.term = columns.terms[position]!;
    this.data = columns.bytes(position);
    this.machineVersion = columns.machineVersions[position]!;
    this.timeMs = timeMs;
    this.isEffect = isEffect;
  }

  /** What `JSON.stringify` writes. `data` is written like any other `Buffer`. */
  toJSON(): object {
    return jsonOf(this);
  }
}

/** A proposal that was committed and applied. */
export class Completion {
  /** The position of the entry in the log. */
  declare readonly index: bigint;
  /** The term in which the entry was proposed. */
  declare readonly term: bigint;
  /** What `apply` returned for the entry, or `evaluate` for the request. */
  declare readonly result: Buffer;

  /** @internal */
  constructor(index: bigint, term: bigint, result: Buffer) {
    this.index = index;
    this.term = term;
    this.result = result;
  }

  /** What `JSON.stringify` writes. `result` is written like any other `Buffer`. */
  toJSON(): object {
    return jsonOf(this);
  }
}
