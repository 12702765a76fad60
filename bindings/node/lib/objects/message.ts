/**
 * Calls and results. They are JSON that any language can read, and their field `types` lists the
 * values that JavaScript revives: each with its path, its kind, and the name of its class or
 * constant. An instance may have its deviations, too.
 *
 * @internal
 */

import { DEPTH_MAX, fromText, MAKERS, plainKind, toJson, typeName } from '../plain';
import { NOT_ALLOWED } from './record';
import { define, type Types } from './types';

type Path = (string | number)[];
type Revival = [path: Path, kind: string, name?: string, deviations?: string[]];

const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

/** Throws a TypeError for what would not arrive as it is, except for undefined properties. */
export function toMessage(fields: object, label: string, types: Types): any {
  const path: Path = [];
  const revivals: Revival[] = [];
  const where = () => label + path.map((it) => (it === `${it}` ? `.${it}` : `[${it}]`)).join('');
  const child = (value: unknown, key: string | number) => {
    if (typeof value === 'string' || Number.isSafeInteger(value)) return value;
    path.push(key);
    const converted = convert(value);
    path.pop();
    return converted;
  };
  const list = (items: Iterable<unknown>) => [...items].map(child);
  const record = (copy: any) => {
    for (const key of Object.keys(copy)) copy[key] = child(copy[key], key);
    return copy;
  };
  const revived = (json: unknown, ...kind: [string, string?, string[]?]) => {
    revivals.push([[...path], ...kind] as Revival);
    return json;
  };
  const convert = (value: any): unknown => {
    if (value === null || typeof value === 'boolean') return value;
    if (typeof value === 'number' && Math.abs(value) < 2 ** 53) return value;
    if (typeof value === 'number') return rawJSON(toJson(value, where()));
    if (typeof value === 'bigint') return revived(rawJSON(toJson(value, where())), 'bigint');
    if (value === undefined) {
      return typeof path.at(-1) === 'string' ? undefined : revived(null, 'undefined');
    }
    if (path.length >= DEPTH_MAX) throw new TypeError(`${label} is nested over ${DEPTH_MAX} deep`);
    const kind = plainKind(value);
    const constant = types.pathOf(value);
    if (constant !== undefined) {
      return revived(kind === 'Array' ? list(value) : record({ ...value }), 'constant', constant);
    }
    if (kind === 'Array') return list(value);
    if (kind === 'Object' || kind === 'Dictionary') return record({ ...value });
    if (kind === 'Set') return revived(list(value), kind);
    if (kind === 'Map') {
      // An object would move the keys that are integers, and drop the undefined values.
      const isField = ([key, item]: any[]) => key === `${key}` && !/^\d/.test(key) && item != null;
      const pairs = [...value];
      return revived(pairs.every(isField) ? record(Object.fromEntries(pairs)) : list(pairs), kind);
    }
    if (kind === 'Date') return revived(value.toJSON(), kind);
    if (kind !== undefined) return revived(Buffer.from(value).toString('base64'), kind);
    const name = types.nameOf(Object.getPrototypeOf(value));
    if (!name) throw new TypeError(`${where()} is of type ${typeName(value)}, ${NOT_ALLOWED}`);
    const sent = Object.keys(value).filter((key) => value[key] !== undefined);
    const deviations = types.deviationsOf(value, sent);
    if (deviations.length === 0) return revived(record({ ...value }), 'Instance', name);
    return revived(record({ ...value }), 'Instance', name, deviations);
  };
  const message = record({ ...fields });
  if (revivals.length > 0) message.types = revivals;
  return message;
}

/** Whether the commands of 1.0.0-rc.2 take this call. They get a small bigint as a number. */
export const isPlain = (message: { types?: Revival[] }) =>
  message.types?.every(([, kind]) => kind === 'bigint') ?? true;

/** Returns undefined for anything but a JSON object within the limits. */
export function parse(text: string): any {
  let message;
  try {
    message = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (typeof message !== 'object' || message === null) return undefined;
  return isExact(message, 1) ? message : fromText(text);
}

/** Whether `JSON.parse` has rounded no integer, and the depth is within the limit. */
function isExact(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) < 2 ** 53;
  if (typeof value !== 'object' || value === null) return true;
  if (depth > DEPTH_MAX) return false;
  for (const item of Array.isArray(value) ? value : Object.values(value)) {
    if (!isExact(item, depth + 1)) return false;
  }
  return true;
}

/**
 * Revives the values of a message, the inner ones first. A value that does not fit `types` stays
 * as it has arrived, and the last such misfit is returned. Throws if the message is malformed.
 */
export function revive(message: any, types: Types): string | undefined {
  let misfit;
  for (const [path, kind, name = '', deviations] of (message.types ?? []) as Revival[]) {
    let parent;
    let value = message;
    for (const key of path) {
      // A path must not lead out of the message, to a prototype.
      if (!Object.hasOwn(value, key)) throw new TypeError('a path leads to no value');
      parent = value;
      value = value[key];
    }
    if (kind === 'Instance') {
      const prototype = types.prototypeOf(name);
      if (prototype && types.nameOf(prototype)) {
        Object.setPrototypeOf(value, prototype);
        misfit = types.upgrade(value, types.changesOf(value, deviations)) ?? misfit;
      } else {
        misfit = `the class ${name.slice(0, 100)} is not in \`static types\``;
      }
    } else if (kind === 'constant') {
      const constant = types.constantAt(name);
      if (constant) define(parent, path.at(-1) as string, constant);
      else misfit = `${name.slice(0, 100)} is not in \`static constants\``;
    } else {
      define(parent, path.at(-1) as string, valueOf(kind, value));
    }
  }
  return misfit;
}

function valueOf(kind: string, json: any): unknown {
  if (kind === 'undefined') return undefined;
  if (kind === 'bigint' && typeof json !== 'string') return BigInt(json);
  if (kind === 'Set') return new Set(json);
  if (kind === 'Map') return new Map(Array.isArray(json) ? json : Object.entries(json));
  if (['Date', 'Buffer', 'Uint8Array'].includes(kind)) return MAKERS[kind](json);
  throw new TypeError('a kind is unknown');
}
