/**
 * The encodings of replicated objects below feature level 3: exact JSON for calls, and plain data
 * for the default snapshot. docs/internals/formats.md describes both.
 *
 * @internal
 */

import { isUtf8 } from 'node:buffer';
import { randomUUID } from 'node:crypto';

export const DEPTH_MAX = 64;
const INTEGER = /^-?(0|[1-9]\d{0,599})$/;
const MAGIC = 'libraft javascript object 1';
/** Marks a large integer while it passes through `JSON.parse`. No caller can guess it. */
const BIG = randomUUID();
export const PLAIN_PROPERTY = { writable: true, enumerable: true, configurable: true };
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** How to make each kind of object, by the name in its row. A row of bytes has them in base64. */
export const MAKERS: Record<string, (first?: any) => any> = {
  Object: () => ({}),
  Dictionary: () => Object.create(null),
  Array: (length = 0) => new Array(length),
  Map: () => new Map(),
  Set: () => new Set(),
  Date: (time) => new Date(time ?? NaN),
  Uint8Array: (text = '') => new Uint8Array(Buffer.from(text, 'base64')),
  Buffer: (text = '') => Buffer.from(text, 'base64'),
};
const KINDS = new Map(Object.keys(MAKERS).map((k) => [Object.getPrototypeOf(MAKERS[k]!()), k]));

export const plainKind = (value: object) => KINDS.get(Object.getPrototypeOf(value));
export const typeName = (value: any): string => value?.constructor?.name ?? typeof value;

/** Throws a TypeError for what JSON would lose or change, except for undefined properties. */
export function toJson(value: any, path: string, depth = 1): string {
  if (value === null || ['string', 'boolean'].includes(typeof value)) return JSON.stringify(value);
  if (typeof value === 'bigint' && INTEGER.test(`${value}`)) return `${value}`;
  // Without an exponent, it would arrive as a bigint.
  if (Number.isFinite(value)) return Math.abs(value) < 2 ** 53 ? `${value}` : value.toExponential();
  if (typeof value === 'number' || typeof value === 'bigint') {
    throw new TypeError(`${path} is NaN, infinite or longer than 600 digits`);
  }
  if (depth > DEPTH_MAX) throw new TypeError(`${path} is nested more than ${DEPTH_MAX} deep`);
  if (Array.isArray(value)) {
    return `[${Array.from(value, (item, at) => toJson(item, `${path}[${at}]`, depth + 1))}]`;
  }
  if (typeof value !== 'object' || !['Object', 'Dictionary'].includes(plainKind(value)!)) {
    throw new TypeError(`${path} is of type ${typeName(value)}, which is not JSON`);
  }
  const keys = Object.keys(value).filter((key) => value[key] !== undefined);
  const field = (key: string) => toJson(value[key], `${path}.${key}`, depth + 1);
  return `{${keys.map((key) => `${JSON.stringify(key)}:${field(key)}`)}}`;
}

/** Returns undefined for anything but JSON within the limits. Large integers become bigints. */
export function fromJson(data: Uint8Array): any {
  return fromText(textOf(data));
}

/** Bytes that are not UTF-8 become the empty text, which is not JSON either. */
export function textOf(data: Uint8Array): string {
  return isUtf8(data) ? UTF8.decode(data) : '';
}

export function fromText(json: string): any {
  let isInString = false;
  let depth = 0;
  const scan = (token: string): string => {
    if (token === '"') isInString = !isInString;
    if (isInString || token === '"') return token;
    if ('[{'.includes(token) && ++depth > DEPTH_MAX) throw new SyntaxError();
    if (']}'.includes(token)) depth--;
    if (!(Math.abs(Number(token)) >= 2 ** 53)) return token;
    if (INTEGER.test(token)) return `["${BIG}","${token}"]`;
    if (!Number.isFinite(Number(token))) throw new SyntaxError();
    return token;
  };
  const revive = (_: string, value: any) => (value?.[0] === BIG ? BigInt(value[1]) : value);
  try {
    const text = json.replace(/\\.|["[\]{}]|-?\d[\d.eE+-]*/g, scan);
    return JSON.parse(text, text.includes(BIG) ? revive : undefined);
  } catch (error) {
    if (error instanceof RangeError) throw error; // only this member lacks memory or stack
    return undefined;
  }
}

/** Throws a TypeError if instances of a class keep state where `save` does not look. */
export function checkClass(type: Function): void {
  const source = Function.prototype.toString.call(type);
  const hidden = /this\.#[\w$]+|__classPrivateField|\[native code\]/.exec(source);
  if (hidden) throw new TypeError(`${type.name} keeps its state out of reach, in ${hidden[0]}`);
}

/** Each object becomes one line, which preserves aliases and cycles at any depth. */
export function save(instance: object, initialNames: string[]): string[] {
  const places = new Map([[instance, { row: 0, path: typeName(instance) }]]);
  const encode = (value: any, path: string, key: unknown): unknown => {
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
    if (Number.isFinite(value) && !Object.is(value, -0)) return value;
    if (typeof value === 'number') return ['number', value === 0 ? '-0' : `${value}`];
    if (typeof value === 'bigint' || value === undefined) return [typeof value, `${value}`];
    const isName = typeof key === 'string' && !/^\d/.test(key);
    path += isName ? `.${key}` : `[${typeof key === 'object' ? '?' : String(key)}]`;
    if (places.has(value)) return ['row', places.get(value)!.row];
    if (!plainKind(value)) throw new TypeError(`${path} is of type ${typeName(value)}`);
    return ['row', places.set(value, { row: places.size, path }).size - 1];
  };
  const lines = [JSON.stringify([MAGIC, initialNames])];
  const views = new Map<ArrayBufferLike, Uint8Array[]>();
  // `places` grows meanwhile.
  for (const [value, { path }] of places as Map<any, { path: string }>) {
    if (value instanceof Uint8Array) {
      const others = views.get(value.buffer) ?? [];
      const endOf = (view: Uint8Array) => view.byteOffset + view.length;
      if (others.some((one) => one.byteOffset < endOf(value) && value.byteOffset < endOf(one))) {
        throw new TypeError(`${path} shares its bytes with another Uint8Array`);
      }
      views.set(value.buffer, [...others, value]);
      lines.push(JSON.stringify([plainKind(value), Buffer.from(value).toString('base64')]));
      continue;
    }
    const first = value instanceof Date ? value.getTime() : Array.isArray(value) && value.length;
    const row: unknown[] = [plainKind(value) ?? 'Object', first, Object.isFrozen(value)];
    const isCollection = value instanceof Map || value instanceof Set;
    for (const key of Reflect.ownKeys(value)) {
      if (key === 'length' && Array.isArray(value)) continue;
      const property = Object.getOwnPropertyDescriptor(value, key)!;
      if (isCollection || typeof key === 'symbol' || !property.enumerable || property.get) {
        throw new TypeError(`${path}.${String(key)} is not a plain property`);
      }
      row.push(key, encode(property.value, path, key));
    }
    for (const [key, item] of isCollection ? value.entries() : []) {
      row.push(encode(key, path, key), value instanceof Map && encode(item, path, key));
    }
    lines.push(JSON.stringify(row));
  }
  return lines;
}

/** Makes `instance` what `save` has seen, and returns the `initialNames` that it was given. */
export function load(instance: any, lines: string[]): string[] {
  if (!lines[0]?.startsWith(`["${MAGIC}",`)) throw new Error(`the snapshot is no ${MAGIC}`);
  const [[, initialNames], ...rows] = lines.map((line) => JSON.parse(line));
  const objects = rows.map(([kind, first], at) => (at === 0 ? instance : MAKERS[kind]!(first)));
  const decode = (value: any): any => {
    if (!Array.isArray(value)) return value;
    if (value[0] === 'row') return objects[value[1]];
    if (value[0] === 'bigint') return BigInt(value[1]);
    return value[0] === 'number' ? Number(value[1]) : undefined;
  };
  for (const name of Object.keys(instance)) delete instance[name];
  for (const [at, row] of rows.entries()) {
    for (let i = 3; i < row.length; i += 2) {
      const [key, value] = row.slice(i, i + 2).map(decode);
      if (row[0] === 'Map') objects[at].set(key, value);
      else if (row[0] === 'Set') objects[at].add(key);
      // An assignment to `__proto__` would set the prototype.
      else Object.defineProperty(objects[at], key, { value, ...PLAIN_PROPERTY });
    }
    if (row[2] && at > 0) Object.freeze(objects[at]);
  }
  return initialNames;
}
