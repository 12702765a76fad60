/**
 * The value of a record: its JSON if that is exact, and otherwise `#` and a JSON array of tokens.
 *
 * A token is a JSON primitive, or an array that begins with a kind. The token of an object is
 * followed by its contents, and then by `[]`. So depth needs no stack, and an append changes
 * few bytes.
 *
 * @internal
 */

import { MAKERS, PLAIN_PROPERTY, plainKind, typeName } from '../plain';
import type { Types } from './class';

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

export const isObject = (value: unknown): value is object => Object(value) === value;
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
  /** Whether a frozen object is in two records, each of which then has a copy. */
  hasCopied = false;
  readonly #root: object;
  readonly #types: Pick<Types, 'nameOf'>;
  readonly #places = new Map<object, { record: { label: string }; number: number }>();
  readonly #byteArrays = new Map<ArrayBufferLike, Uint8Array[]>();

  /** `root` is the replicated object, to which any record may refer. */
  constructor(root: object, types: Pick<Types, 'nameOf'>) {
    this.#root = root;
    this.#types = types;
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
      else token = this.#place(item, record, count);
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

  /** Returns the token of an object that this record has already. */
  #place(object: object, record: { label: string }, number: number): unknown {
    const place = this.#places.get(object);
    if (place?.record === record) return ['seen', place.number];
    if (place) {
      const hasSlots = [Map, Set, Date].some((type) => object instanceof type);
      if (hasSlots || !Object.isFrozen(object)) throw shared(place.record.label, record.label);
      this.hasCopied = true;
    }
    this.#places.set(object, { record, number });
    return undefined;
  }

  #open(object: any, fail: (why: string) => Error): [[string, ...unknown[]], unknown[]] {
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
        try {
          detail = this.#types.nameOf(Object.getPrototypeOf(object));
        } catch (error) {
          throw fail(` is of type ${typeName(object)}: ${(error as Error).message}`);
        }
        if (!detail) throw fail(` is of type ${typeName(object)}, ${NOT_ALLOWED}`);
      }
      contents = propertiesOf(object, fail);
      if (kind === 'Array') detail = object.length;
      if (kind === 'Date') detail = object.getTime();
      if (kind === 'Set') contents = [...object];
      if (kind === 'Map') for (const [key, item] of object) contents.push(key, item);
    }
    if (!Object.isExtensible(object)) return [[kind, detail, lockOf(object)], contents];
    return [detail === undefined ? [kind] : [kind, detail], contents];
  }
}

export const NOT_ALLOWED = "which is neither plain data nor a class in the object's `static types`";

function shared(one: string, other: string): Error {
  return new SharingError(
    `${one} and ${other} hold the same mutable object, but are stored apart: copy it, keep its ` +
      'key instead, or declare `static oneRecord = true`',
  );
}

/** Whether an array has no holes and no other properties. Listing its keys would be slow. */
function isList(array: unknown[]): boolean {
  if (Object.values(array).length !== array.length) return false;
  return !array.includes(undefined) && Object.getOwnPropertySymbols(array).length === 0;
}

function lockOf(object: object): Lock {
  if (Object.isFrozen(object)) return 'frozen';
  return Object.isSealed(object) ? 'sealed' : 'fixed';
}

function stepOf({ kind, contents, next }: Frame): string {
  if (kind === 'List' || kind === 'Set') return `[${next - 1}]`;
  const key = contents[(next - 1) & ~1];
  if (typeof key === 'string' && !/^\d/.test(key)) return `.${key}`;
  return `[${isObject(key) ? '?' : String(key)}]`;
}

type Parent = { object: any; kind: string; lock?: Lock; key: unknown[] };

/** Throws a TypeError if the record names a class that `types` lacks. */
export function decode(text: string, root: object, types: Types): any {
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
    const [kind, detail, lock] = token;
    if (kind === undefined) {
      if (parent.lock) LOCKS[parent.lock](parent.object);
      parents.pop();
    } else if (kind === 'undefined') add(parent, undefined);
    else if (kind === 'number') add(parent, Number(detail));
    else if (kind === 'bigint') add(parent, BigInt(detail));
    else if (kind === 'this') add(parent, root);
    else if (kind === 'seen') add(parent, objects[detail]);
    else {
      const object = make(kind, detail, types);
      add(parent, object);
      objects.push(object);
      parents.push({ object, kind, lock, key: [] });
    }
  }
  return top.object[0];
}

function make(kind: string, detail: any, types: Types): object {
  if (kind !== 'Instance') return kind === 'List' ? [] : MAKERS[kind](detail);
  const prototype = types.prototypeOf(detail);
  if (!prototype) throw new TypeError(`the state holds a ${detail}, ${NOT_ALLOWED}`);
  return Object.create(prototype);
}

function add({ object, kind, key }: Parent, value: unknown): void {
  if (kind === 'List') object.push(value);
  else if (kind === 'Set') object.add(value);
  else if (key.length === 0) key.push(value);
  else if (kind === 'Map') object.set(key.pop(), value);
  else define(object, key.pop() as string, value);
}

/** An assignment would call a setter of the prototype, such as `__proto__`. */
export function define(object: any, key: string, value: unknown): void {
  if (key in object) Object.defineProperty(object, key, { value, ...PLAIN_PROPERTY });
  else object[key] = value;
}

/** All properties of an object as one record. */
export function encodeWhole(object: object, types: Pick<Types, 'nameOf'>): string {
  const fields = Object.defineProperties({}, Object.getOwnPropertyDescriptors(object));
  return new Encoder(object, types).encode(fields, 'this');
}

export function decodeWhole(text: string, prototype: object, types: Types): any {
  const object = Object.create(prototype);
  const fields = Object.getOwnPropertyDescriptors(decode(text, object, types));
  return Object.defineProperties(object, fields);
}
