/**
 * Many entries or completions in one block of memory, in which they are passed between the native
 * half and JavaScript. See `src/columns.rs`.
 */

import { inspect } from 'node:util';
import { jsonOf } from './json';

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
  readonly calls: Uint32Array;
  readonly data: Buffer;

  /** Entries have no calls, so that column holds their versions. */
  get machineVersions(): Uint32Array {
    return this.calls;
  }

  constructor(rows: { count: number; data: ArrayBuffer }) {
    const { count, data } = rows;
    const offsetsAt = count * 16;
    const callsAt = offsetsAt + (count + 1) * 4;
    this.count = count;
    this.indexes = new BigUint64Array(data, 0, count);
    this.terms = new BigUint64Array(data, count * 8, count);
    this.offsets = new Uint32Array(data, offsetsAt, count + 1);
    this.calls = new Uint32Array(data, callsAt, count);
    this.data = Buffer.from(data, callsAt + count * 4);
  }

  bytes(position: number): Buffer {
    return this.data.subarray(this.offsets[position], this.offsets[position + 1]);
  }
}

/** A committed entry of the log, for `apply`. */
export class Entry {
  readonly #columns: Columns;
  readonly #position: number;

  /** @internal */
  constructor(columns: Columns, position: number) {
    this.#columns = columns;
    this.#position = position;
  }

  /**
   * The entry's position in the log. Indexes ascend, but may leave gaps, because `apply` does not
   * get the library's own entries.
   */
  get index(): bigint {
    return this.#columns.indexes[this.#position]!;
  }

  /** The term in which the entry was proposed. */
  get term(): bigint {
    return this.#columns.terms[this.#position]!;
  }

  /**
   * The bytes that were proposed. You may keep them. But this is a view of the bytes of all entries
   * of this `apply`, and keeps all of them in memory: to keep a small part, copy it.
   */
  get data(): Buffer {
    return this.#columns.bytes(this.#position);
  }

  /**
   * The active version of the state machine, the same on all members: see `machineVersion` in the
   * options of the group.
   */
  get machineVersion(): number {
    return this.#columns.machineVersions[this.#position]!;
  }

  /** What `JSON.stringify` writes. `data` is written like any other `Buffer`. */
  toJSON(): object {
    return jsonOf(this[inspect.custom]());
  }

  /** @internal */
  [inspect.custom](): object {
    return { index: this.index, term: this.term, data: this.data };
  }
}

/** A proposal that was committed, and applied on this node. */
export class Completion {
  readonly #columns: Columns;
  readonly #position: number;

  /** @internal */
  constructor(columns: Columns, position: number) {
    this.#columns = columns;
    this.#position = position;
  }

  /** The position of the entry in the log. */
  get index(): bigint {
    return this.#columns.indexes[this.#position]!;
  }

  /** The term in which the entry was proposed. */
  get term(): bigint {
    return this.#columns.terms[this.#position]!;
  }

  /**
   * What `apply` returned for the entry on this node. Like {@link Entry.data}, this is a view that
   * keeps a larger block in memory.
   */
  get result(): Buffer {
    return this.#columns.bytes(this.#position);
  }

  /** What `JSON.stringify` writes. `result` is written like any other `Buffer`. */
  toJSON(): object {
    return jsonOf(this[inspect.custom]());
  }

  /** @internal */
  [inspect.custom](): object {
    return { index: this.index, term: this.term, result: this.result };
  }
}
