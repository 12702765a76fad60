/**
 * The value of a record: its JSON if that is exact, and otherwise `#` and a JSON array of tokens.
 *
 * A token is a JSON primitive, or an array that begins with a kind. The token of an object is
 * followed by its contents, and then by `[]`. So depth needs no stack, and an append changes
 * few bytes.
 *
 * @internal
 */

import { MAKERS, plainKind, typeName } from '../plain';
import { define, isObject, type Types } from './types';

/** `JSON.stringify` may recurse. */
const JSON_DEPTH_MAX = 256;
const LOCKS: Record<Lock, (object: object) => object> = {
  frozen: Object.freeze,
  sealed: Object.seal,
  fixed: Object.preventExtensions,
};

type Lock = 'frozen' | 'sealed' | 'fixed';

/** One object is in two records. */
export class SharingError extends TypeError {}

/** This release of the class cannot read the state. Its call is refused, and has not failed. */
export class UnreadableError extends TypeError {}

/** The first two find the frozen objects in place, and so can only copy them. */
export type Purpose = 'constructor' | 'conversion' | 'migration' | 'command' | 'query';

/** What the decoding and the encoding of one call's records have in common. */
export class Codec {
  /** The objects that this call has frozen or decoded. The program may hold any other as well. */
  readonly frozen = new Set<unknown>();
  /** The fields of each instance that a migration has yet to see to. */
  readonly unmigrated = new Map<object, string[]>();
  #refusal: UnreadableError | undefined;

  constructor(
    readonly types: Types,
    readonly purpose: Purpose,
  ) {}

  /** Throws an UnreadableError if a record was refused, whatever `call` has caught. */
  run<T>(call: () => T): T {
    // Nothing else tells a new immutable value from a constant of the program.
    const { freeze } = Object;
    Reflect.set(Object, 'freeze', (value: unknown) => {
      if (!Object.isFrozen(value)) this.frozen.add(value);
      return freeze(value);
    });
    try {
      const result = call();
      if (!this.#refusal) return result;
    } catch (error) {
      if (!this.#refusal) throw error;
    } finally {
      Reflect.set(Object, 'freeze', freeze);
    }
    throw this.#refusal;
  }

  refuse(why: string): never {
    throw (this.#refusal = new UnreadableError(why));
  }
}

export const isPrimitive = (value: unknown) => !isObject(value) && typeof value !== 'symbol';

function tokenOf(value: unknown): unknown {
  if (typeof value === 'bigint') return ['bigint', `${value}`];
  if (value === undefined) return ['undefined'];
  if (Object.is(value, -0)) return ['number', '-0'];
  return typeof value === 'number' && !Number.isFinite(value) ? ['number', `${value}`] : value;
}

export function encodePrimitive(value: unknown): string {
  const token = tokenOf(value);
  return Array.isArray(token) ? `#${JSON.stringify([token])}` : JSON.stringify(token);
}

/** The keys and the values in turn. Throws what `fail` returns for any that a copy would lose. */
export function propertiesOf(object: object, fail: (why: string) => Error): unknown[] {
  const contents = [];
  for (const key of Reflect.ownKeys(object)) {
    if (key === 'length' && Array.isArray(object)) continue;
    const property = Object.getOwnPropertyDescriptor(object, key)!;
    const isPlain = typeof key === 'string' && property.enumerable && 'value' in property;
    if (!isPlain || object instanceof Map || object instanceof Set) {
      throw fail(`.${String(key)} is not a plain property`);
    }
    contents.push(key, property.value);
  }
  return contents;
}

type Frame = { kind: string; contents: unknown[]; next: number };

/** Encodes the records of one transaction, and finds the objects that two of them share. */
export class Encoder {
  readonly #root: object;
  readonly #codec: Codec;
  readonly #places = new Map<object, { record: { label: string }; number: number }>();
  readonly #byteArrays = new Map<ArrayBufferLike, Uint8Array[]>();

  /** `root` is the replicated object, to which any record may refer. */
  constructor(root: object, codec: Codec) {
    this.#root = root;
    this.#codec = codec;
  }

  /** For a container whose items are records. */
  claim(container: object, label: string): void {
    this.#place(container, { label }, 0);
  }

  /** Throws a TypeError with the path of what cannot be stored. The path begins with `label`. */
  encode(value: unknown, label: string): string {
    if (isPrimitive(value)) return encodePrimitive(value);
    const record = { label };
    const tokens: unknown[] = [];
    const frames: Frame[] = [];
    const fail = (why: string) => new TypeError(label + frames.map(stepOf).join('') + why);
    let isJson = true;
    let count = 0;
    for (let item: any = value; ; ) {
      let token;
      if (isPrimitive(item)) token = tokenOf(item);
      else if (item === this.#root) token = ['this'];
      else token = this.#constant(item) ?? this.#place(item, record, count);
      if (token === undefined) {
        const [opener, contents] = this.#open(item, fail);
        const [kind, , lock] = (token = opener);
        count++;
        frames.push({ kind, contents, next: 0 });
        isJson &&= (kind === 'List' || kind === 'Object') && !lock;
        isJson &&= frames.length < JSON_DEPTH_MAX;
      } else {
        isJson &&= !Array.isArray(token);
      }
      tokens.push(token);
      let frame;
      while ((frame = frames.at(-1)) && frame.next === frame.contents.length) {
        frames.pop();
        tokens.push([]);
      }
      if (!frame) return isJson ? JSON.stringify(value) : `#${JSON.stringify(tokens)}`;
      item = frame.contents[frame.next++];
    }
  }

  #constant(object: object): unknown {
    const path = this.#codec.types.pathOf(object);
    return path === undefined ? undefined : ['constant', path];
  }

  /** Returns the token of an object that this record has already. */
  #place(object: object, record: { label: string }, number: number): unknown {
    const place = this.#places.get(object);
    if (place?.record === record) return ['seen', place.number];
    if (place) throw shared(place.record.label, record.label);
    this.#places.set(object, { record, number });
    return undefined;
  }

  #open(object: any, fail: (why: string) => Error): [[string, ...unknown[]], unknown[]] {
    const { types, purpose, frozen, unmigrated } = this.#codec;
    let kind = plainKind(object);
    let detail: unknown;
    let contents: unknown[];
    if (kind === 'Uint8Array' || kind === 'Buffer') {
      const others = this.#byteArrays.get(object.buffer) ?? [];
      const endOf = (bytes: Uint8Array) => bytes.byteOffset + bytes.length;
      if (others.some((it) => it.byteOffset < endOf(object) && object.byteOffset < endOf(it))) {
        throw fail(' shares its bytes with another Uint8Array');
      }
      this.#byteArrays.set(object.buffer, [...others, object]);
      return [[kind, Buffer.from(object).toString('base64')], []];
    } else if (kind === 'Array' && isList(object)) {
      kind = 'List';
      contents = object;
    } else {
      if (kind === undefined) {
        kind = 'Instance';
        const prototype = Object.getPrototypeOf(object);
        try {
          if (purpose === 'constructor') types.allow(prototype.constructor);
        } catch (error) {
          throw fail(` is of type ${typeName(object)}: ${(error as Error).message}`);
        }
        detail = types.nameOf(prototype);
        if (!detail) throw fail(` is of type ${typeName(object)}, ${NOT_ALLOWED}`);
      }
      contents = propertiesOf(object, fail);
      if (kind === 'Array') detail = object.length;
      if (kind === 'Date') detail = object.getTime();
      if (kind === 'Set') contents = [...object];
      if (kind === 'Map') for (const [key, item] of object) contents.push(key, item);
    }
    const lock = lockOf(object);
    const isCopying = purpose === 'constructor' || purpose === 'conversion';
    // A constructor starts with such values, and no program compares them by identity.
    const isValue = kind === 'Instance' || (kind === 'List' && contents.length === 0);
    const mayCopy = isCopying || (purpose === 'migration' && isValue);
    if (lock === 'frozen' && !mayCopy && !frozen.has(object)) throw fail(NOT_LISTED);
    if (kind === 'Instance') {
      const deviations = types.changesOf(object, unmigrated.get(object));
      if (deviations.length > 0) return [[kind, detail, lock, deviations], contents];
    }
    if (lock) return [[kind, detail, lock], contents];
    return [detail === undefined ? [kind] : [kind, detail], contents];
  }
}

export const NOT_ALLOWED = "which is neither plain data nor a class in the object's `static types`";
const NOT_LISTED =
  ' was frozen before this command, and `===` would not find it again: list it in the ' +
  "object's `static constants`, as in `{ Status }`, or store a copy";

function shared(one: string, other: string): Error {
  return new SharingError(
    `${one} and ${other} hold the same object, but are stored apart: copy it, keep its key ` +
      'instead, or declare `static oneRecord = true`',
  );
}

/** Whether an array has no holes and no other properties. Listing its keys would be slow. */
function isList(array: unknown[]): boolean {
  if (Object.values(array).length !== array.length) return false;
  return !array.includes(undefined) && Object.getOwnPropertySymbols(array).length === 0;
}

function lockOf(object: object): Lock | undefined {
  if (Object.isExtensible(object)) return undefined;
  if (Object.isFrozen(object)) return 'frozen';
  return Object.isSealed(object) ? 'sealed' : 'fixed';
}

function stepOf({ kind, contents, next }: Frame): string {
  if (kind === 'List' || kind === 'Set') return `[${next - 1}]`;
  const key = contents[(next - 1) & ~1];
  if (typeof key === 'string' && !/^\d/.test(key)) return `.${key}`;
  return `[${isObject(key) ? '?' : String(key)}]`;
}

type Parent = { object: any; kind: string; lock?: Lock; deviations?: string[]; key: unknown[] };

/** Throws an UnreadableError if the record does not fit the classes and constants of `codec`. */
export function decode(text: string, root: object, codec: Codec): any {
  if (text[0] !== '#') return JSON.parse(text);
  const objects: object[] = [];
  const top: Parent = { object: [], kind: 'List', key: [] };
  const parents = [top];
  for (const token of JSON.parse(text.slice(1))) {
    const parent = parents.at(-1)!;
    if (!Array.isArray(token)) {
      add(parent, token);
      continue;
    }
    const [kind, detail, lock, deviations] = token;
    if (kind === undefined) {
      if (parent.kind === 'Instance') upgrade(parent, codec);
      if (parent.lock) codec.frozen.add(LOCKS[parent.lock](parent.object));
      parents.pop();
    } else if (kind === 'undefined') add(parent, undefined);
    else if (kind === 'number') add(parent, Number(detail));
    else if (kind === 'bigint') add(parent, BigInt(detail));
    else if (kind === 'this') add(parent, root);
    else if (kind === 'seen') add(parent, objects[detail]);
    else if (kind === 'constant') {
      const constant = codec.types.constantAt(detail);
      add(parent, constant ?? codec.refuse(`the state holds ${detail}, which is no constant here`));
    } else {
      const object = make(kind, detail, codec);
      add(parent, object);
      objects.push(object);
      parents.push({ object, kind, lock, deviations, key: [] });
    }
  }
  return top.object[0];
}

function upgrade({ object, deviations }: Parent, codec: Codec): void {
  const changes = codec.types.changesOf(object, deviations);
  const why = codec.types.upgrade(object, changes, codec.purpose === 'query');
  if (!why) return;
  if (codec.purpose !== 'migration') codec.refuse(why);
  codec.unmigrated.set(object, changes);
}

function make(kind: string, detail: any, codec: Codec): object {
  if (kind !== 'Instance') return kind === 'List' ? [] : MAKERS[kind](detail);
  const prototype = codec.types.prototypeOf(detail);
  if (!prototype) codec.refuse(`the state holds a ${detail}, ${NOT_ALLOWED}`);
  return Object.create(prototype);
}

function add({ object, kind, key }: Parent, value: unknown): void {
  if (kind === 'List') object.push(value);
  else if (kind === 'Set') object.add(value);
  else if (key.length === 0) key.push(value);
  else if (kind === 'Map') object.set(key.pop(), value);
  else define(object, key.pop() as string, value);
}

/** All properties of an object as one record. */
export function encodeWhole(object: object, codec: Codec): string {
  const fields = Object.defineProperties({}, Object.getOwnPropertyDescriptors(object));
  return new Encoder(object, codec).encode(fields, 'this');
}

export function decodeWhole(text: string, prototype: object, codec: Codec): any {
  const object = Object.create(prototype);
  const fields = Object.getOwnPropertyDescriptors(decode(text, object, codec));
  return Object.defineProperties(object, fields);
}
