/** Reads the results of the native half: see `src/encoding.rs`. */

import { Buffer } from 'node:buffer';
import { Completion } from './columns';
import { asResult, causeOf, LibraftError } from './error';
import { toHandle } from './handle';
import { withJson } from './json';
import type { Encoded, External, Settled } from './native';

const enum Tag {
  Nothing,
  False,
  True,
  Number,
  Id,
  NegativeId,
  Text,
  Bytes,
  List,
  Map,
  Record,
  Completion,
  Error,
  Object,
}

/** Up to this length, a loop copies bytes faster than a call does. */
const LOOP_BYTES_MAX = 64;

/** The native half writes a small result here, which must be read before it writes the next. */
export const scratch = Buffer.allocUnsafeSlow(1 << 16);
const scratchView = new DataView(scratch.buffer);

/** The names of the fields, by the id of their shape. */
const shapes: (string[] | undefined)[] = [];

export class Decoder {
  readonly #bytes: Buffer = scratch;
  readonly #view = scratchView;
  readonly #externals: External[] | undefined;
  #position = 0;
  #externalCount = 0;

  constructor(encoded: Encoded) {
    if (encoded === true) return;
    this.#bytes = Buffer.from(encoded.block);
    this.#view = new DataView(encoded.block);
    this.#externals = encoded.externals;
  }

  next(): any {
    const tag: Tag = this.#bytes[this.#position++]!;
    switch (tag) {
      case Tag.Nothing:
        return undefined;
      case Tag.False:
      case Tag.True:
        return tag === Tag.True;
      case Tag.Number:
        return this.#view.getFloat64(this.#skip(8), true);
      case Tag.Id:
        return this.#view.getBigUint64(this.#skip(8), true);
      case Tag.NegativeId:
        return this.#view.getBigInt64(this.#skip(8), true);
      case Tag.Text:
        return this.#text();
      case Tag.Bytes:
        return this.#buffer();
      case Tag.List:
        return withJson(this.#list());
      case Tag.Map:
        return withJson(this.#map());
      case Tag.Record:
        return withJson(this.#record());
      case Tag.Completion:
        return new Completion(this.next(), this.next(), this.next());
      case Tag.Error:
        return asResult(toError(this.next()));
      case Tag.Object:
        return toHandle(this.#text(), this.#externals![this.#externalCount++]!);
    }
  }

  /** Returns where the skipped bytes begin. */
  #skip(length: number): number {
    this.#position += length;
    return this.#position - length;
  }

  #count(): number {
    return this.#view.getUint32(this.#skip(4), true);
  }

  #text(): string {
    return this.#bytes.toString('utf8', this.#skip(this.#count()), this.#position);
  }

  /** A copy with memory of its own, so that `postMessage` sends no other result with it. */
  #buffer(): Buffer {
    const length = this.#count();
    const start = this.#skip(length);
    const bytes = this.#bytes;
    const copy = Buffer.allocUnsafeSlow(length);
    if (length > LOOP_BYTES_MAX) bytes.copy(copy, 0, start, start + length);
    else for (let i = 0; i < length; i++) copy[i] = bytes[start + i]!;
    return copy;
  }

  #list(): unknown[] {
    const items = [];
    for (let left = this.#count(); left > 0; left--) items.push(this.next());
    return items;
  }

  #map(): object {
    const object = {};
    for (let left = this.#count(); left > 0; left--) this.#field(object, this.next());
    return object;
  }

  #record(): object {
    const id = this.#count();
    let names = shapes[id];
    if (names) this.#skip(this.#count());
    else names = shapes[id] = this.#text().match(/\S+/g) ?? [];
    const object = {};
    for (const name of names) this.#field(object, name);
    return object;
  }

  /** Omits a field that has no value. */
  #field(object: Record<string, unknown>, name: string): void {
    const value = this.next();
    if (value !== undefined) object[name] = value;
  }
}

export function decode(encoded: Encoded): any {
  return new Decoder(encoded).next();
}

export function toError({ code, message, ...details }: any): LibraftError {
  return new LibraftError(code, message, { ...details, cause: causeOf(message) });
}

/** Returns the result of a call, or throws its error. */
export function unwrap<T>([succeeded, encoded]: Settled): T {
  if (!succeeded) throw toError(decode(encoded));
  return decode(encoded);
}
