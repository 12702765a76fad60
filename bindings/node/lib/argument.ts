/** The arguments of calls. They are converted by what they are; `bindings/shared` checks them. */

import { isMap, isUint8Array } from 'node:util/types';
import { kindOf, LibraftError } from './error';
import { Handle } from './handle';
import type { Lease, Lock } from './lease';
import type { Argument } from './native';
import { hostStorage, isStorage } from './storage';

/** An id, an index or a revision. A whole `number` below 2^53 works as well. */
export type Id = bigint | number;

/** Text is encoded as UTF-8. */
export type Bytes = Uint8Array | string;

/** A node that forms a group. */
export interface InitialMember {
  /** The node's id. */
  nodeId: Id;
  /** The address that the node advertises, as `host:port`. */
  address: string;
}

/** A list of nodes, or their addresses by their ids: `{ 1: '127.0.0.1:0' }`. */
export type InitialMembers =
  | readonly InitialMember[]
  | Readonly<Record<number, string>>
  | ReadonlyMap<Id, string>;

/**
 * One key, the keys with a `prefix`, or those from `start` up to but excluding `end`. Keys are
 * compared as bytes. The prefix `''` selects all.
 */
export type KeyRange =
  | Bytes
  | { key: Bytes; prefix?: never; start?: never; end?: never }
  | { prefix: Bytes; key?: never; start?: never; end?: never }
  | { start: Bytes; end?: Bytes | undefined; key?: never; prefix?: never };

/** The operator of a comparison. The field of the key is its left operand. */
export type Relation = '==' | '!=' | '<' | '>';

/** A lease, the lease of a lock, or the id of a lease. */
export type AnyLease = Lease | Lock | Id;

/** The answer to a query, or its formation and index. */
export type QueryPosition = { readonly formation: string; readonly index: Id };

/** No call takes anything that is nested deeper. This also ends a cycle. */
const DEPTH_MAX = 6;

/** Copies everything but bytes, so that the native half meets no getter and no proxy. */
export function toArgument(value: unknown, depth = 0): Argument {
  switch (typeof value) {
    case 'undefined':
    case 'boolean':
    case 'number':
    case 'bigint':
      return value;
    case 'string':
      if (value.isWellFormed()) return value;
      throw new LibraftError('INVALID_UTF8', 'a string has a lone surrogate: it is not Unicode');
  }
  if (value === null) return undefined;
  if (value instanceof Handle) return value.external;
  if (isUint8Array(value)) return value;
  if (depth === DEPTH_MAX) return { other: kindOf(value) };
  if (Array.isArray(value)) return Array.from(value, (item) => toArgument(item, depth + 1));
  if (isStorage(value)) return hostStorage(value);
  if (!isMap(value) && !isRecord(value)) return { other: kindOf(value) };
  const entries = isMap(value) ? [...(value as Map<unknown, unknown>)] : Object.entries(value);
  return { entries: entries.map(([name, item]) => [String(name), toArgument(item, depth + 1)]) };
}

/** False for a promise, a signal or a set, whose lack of properties would hide the mistake. */
export function isRecord(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]';
}
