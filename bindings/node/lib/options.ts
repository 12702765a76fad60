/** Checks the names and types of options. The core then checks their values. */

import { isUint8Array } from 'node:util/types';
import type { CallOptions, WaitOptions } from './abort';
import type { FindBackupOptions } from './backup';
import { invalidArgument, LibraftError } from './error';
import {
  GROUP_OPTIONS,
  NODE_OPTIONS,
  type GroupOptions,
  type InitialMember,
  type NodeOptions,
} from './interface/options';
import { kindOf } from './results';
import { checkStorage } from './storage';

/** The id of a node or a group. A whole `number` below 2^53 works as well. */
export type Id = bigint | number;

/** One step of a membership change. */
export type Change = ChangeOptions &
  (
  | {
      /**
       * - `'add-learner'`: adds a node that receives all entries but does not vote.
       * - `'add-voter'`: adds a node that votes. It joins as a learner, and votes once it has
       *   caught up.
       * - `'set-address'`: changes a member's address.
       */
      kind: 'add-learner' | 'add-voter' | 'set-address';
      /** The node that the step changes. */
      nodeId: Id;
      /** The address that the node advertises. */
      address: string;
    }
  | {
      /**
       * - `'promote'`: makes a learner a voter, once it has caught up.
       * - `'demote'`: makes a voter a learner.
       * - `'remove'`: removes a member.
       */
      kind: 'promote' | 'demote' | 'remove';
      /** The node that the step changes. */
      nodeId: Id;
    });

/** Options that every step of a membership change has. */
export interface ChangeOptions {
  /**
   * Selects one data directory of the node, by the `incarnation` of its `Member`. Needed only if
   * two are members: a node whose directory was emptied has two until the old one is removed.
   */
  incarnation?: string;
  /** Makes the change even if no majority of the new voters responds and has caught up. */
  force?: boolean;
}

type Type =
  | 'any'
  | 'bytes'
  | 'flag'
  | 'function'
  | 'id'
  | 'ids'
  | 'list'
  | 'members'
  | 'number'
  | 'signal'
  | 'size'
  | 'storage'
  | 'text'
  | 'texts';

/** @internal The properties that an object may have, and those that it must have. */
export interface Shape<T> {
  types: { [Name in keyof Required<T>]: Type };
  required: (keyof T)[];
}

const MEMBER: Shape<InitialMember> = {
  types: { nodeId: 'id', address: 'text' },
  required: ['nodeId', 'address'],
};

const CHANGE: Shape<{ kind: string; nodeId: Id; address?: string } & ChangeOptions> = {
  types: { kind: 'text', nodeId: 'id', address: 'text', incarnation: 'text', force: 'flag' },
  required: ['kind', 'nodeId'],
};
const WITH_ADDRESS = ['add-learner', 'add-voter', 'set-address'];
const KINDS = [...WITH_ADDRESS, 'promote', 'demote', 'remove'];

const CHECKS: Record<Type, (name: string, value: unknown) => unknown> = {
  any: (_, value) => value,
  bytes: toBytes,
  flag: toBoolean,
  function: toFunction,
  id: toId,
  ids: toIds,
  list: toArray,
  members: (name, value) =>
    toArray(name, value).map((member, i) => checked(`member ${i} of ${name}`, member, MEMBER)),
  number: toInteger,
  signal: toSignal,
  size: toSize,
  storage: checkStorage,
  text: toText,
  texts: toTexts,
};

/**
 * Limits for the snapshots of a node, in bytes per second. 0 means no limit. A limit that is left
 * out stays as it is.
 */
export interface SnapshotLimits {
  /** How many bytes of snapshots the node may send, to all members together. */
  sendBytesPerSecond?: number | undefined;
  /** How many bytes of snapshots the node may receive. */
  receiveBytesPerSecond?: number | undefined;
}

const LIMITS: Shape<SnapshotLimits> = {
  types: { sendBytesPerSecond: 'number', receiveBytesPerSecond: 'number' },
  required: [],
};

/** @internal */
export function checkLimits(given: unknown): Partial<Record<keyof SnapshotLimits, number>> {
  return checked('the limits of snapshots', given, LIMITS);
}

interface AllCredentials {
  clusterKey?: string;
  certificate?: string;
  privateKey?: string;
  authorities?: string;
}

const CREDENTIALS: Shape<AllCredentials> = {
  types: { clusterKey: 'text', certificate: 'text', privateKey: 'text', authorities: 'text' },
  required: [],
};

/** @internal */
export function checkCredentials(given: unknown): AllCredentials {
  return checked('the credentials', given, CREDENTIALS);
}

const FIND_OPTIONS: Shape<FindBackupOptions> = {
  types: { beforeIndex: 'id', verify: 'flag', signal: 'signal' },
  required: [],
};

/** @internal */
export function checkFindOptions(
  given: unknown,
): { beforeIndex?: bigint; verify?: boolean } & CallOptions {
  return checked('the options of findBackup', given, FIND_OPTIONS);
}

const CALL: Shape<CallOptions> = { types: { signal: 'signal' }, required: [] };
const WAIT: Shape<WaitOptions> = { types: { timeoutMs: 'number', signal: 'signal' }, required: [] };

/** @internal Checks the options of a call that has no other option than `signal`. */
export function signalOf(call: string, given: unknown, surplus?: unknown): AbortSignal | undefined {
  refuseSurplus(call, surplus);
  if (given === undefined) return undefined;
  return (checked(`the options of ${call}`, given, CALL) as CallOptions).signal;
}

/** @internal Checks the arguments of a wait: a timeout and options, or options with a timeout. */
export function checkWait(
  call: string,
  [first, second, surplus]: unknown[],
  toTimeout = toInteger,
): { milliseconds: number; signal: AbortSignal | undefined } {
  const hasOptions = typeof first === 'object';
  refuseSurplus(call, hasOptions ? (second ?? surplus) : surplus);
  const { timeoutMs = 30_000, signal }: WaitOptions = hasOptions
    ? checked(`the options of ${call}`, first, WAIT)
    : { timeoutMs: first as number | undefined, signal: signalOf(call, second) };
  return { milliseconds: Math.max(0, toTimeout('timeoutMs', timeoutMs)), signal };
}

/** @internal Refuses an argument after the one that holds the options of a call. */
export function refuseSurplus(call: string, surplus: unknown): void {
  if (surplus === undefined) return;
  throw invalidArgument(`${call} has too many arguments: \`signal\` belongs in its last parameter`);
}

/** @internal */
export function checkNodeOptions(given: unknown): NodeOptions {
  return checked('the options of a node', given, NODE_OPTIONS) as unknown as NodeOptions;
}

/** @internal */
export function checkGroupOptions(given: unknown): GroupOptions & { groupId: bigint } {
  const options = checked('the options of a group', given, GROUP_OPTIONS);
  return options as unknown as GroupOptions & { groupId: bigint };
}

/** @internal */
export function checkChanges(given: unknown): object[] {
  return toArray('the changes', given).map((change, i) => {
    const name = `changes[${i}]`;
    const step = checked(name, change, CHANGE);
    const kind = step['kind'] as string;
    if (!KINDS.includes(kind)) {
      throw invalidArgument(`${name}: its kind is '${kind}', but must be one of ${KINDS.join(', ')}`);
    }
    if (WITH_ADDRESS.includes(kind) !== 'address' in step) {
      throw invalidArgument(
        `${name}: add-learner, add-voter and set-address need an address, the others have none`,
      );
    }
    return step;
  });
}

/**
 * Checks the properties of an object, and returns those that are set. Refuses unknown properties,
 * because the name of an option is easily misspelt. But if all properties of the type are required,
 * others are ignored, so that the status of a node can be used as an initial member.
 *
 * @internal
 */
export function checked<T>(what: string, given: unknown, shape: Shape<T>): Record<string, unknown> {
  if (typeof given !== 'object' || given === null) {
    throw invalidArgument(`${what} must be an object, not ${kindOf(given)}`);
  }
  if (given instanceof AbortSignal) {
    throw invalidArgument(`${what} must be an object such as { signal }, not the signal itself`);
  }
  const types: Record<string, Type> = shape.types;
  const isOpen = shape.required.length === Object.keys(types).length;
  const result: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    const type = Object.hasOwn(types, name) ? types[name] : undefined;
    if (type === undefined && isOpen) continue;
    if (type === undefined && name === 'signal') {
      throw invalidArgument(`${what}: there is no \`signal\`; a call takes it in its last argument`);
    }
    if (type === undefined) {
      const known = Object.keys(types).join(', ');
      throw invalidArgument(`${what}: there is no \`${name}\`; there are ${known}`);
    }
    if (value !== undefined) result[name] = CHECKS[type](`\`${name}\``, value);
  }
  // An `AbortController` or a `Request` inherits its `signal`, so the loop has not seen it.
  const { signal } = given as CallOptions;
  if ('signal' in types && signal !== undefined) result['signal'] = toSignal('`signal`', signal);
  for (const name of shape.required as string[]) {
    if (!(name in result)) throw invalidArgument(`${what}: \`${name}\` is missing`);
  }
  return result;
}

/** @internal */
export function toId(name: string, value: unknown): bigint {
  if (typeof value === 'number' && Number.isSafeInteger(value)) value = BigInt(value);
  if (typeof value !== 'bigint') {
    throw invalidArgument(`${name} must be a bigint or a whole number, not ${kindOf(value)}`);
  }
  if (value < 0n || value >= 1n << 64n) {
    throw invalidArgument(`${name} is ${value}, but must be between 0 and 2^64 - 1`);
  }
  return value;
}

/** @internal */
export function toIds(name: string, value: unknown): bigint[] {
  return Array.from(toArray(name, value), (item) => toId(`an item of ${name}`, item));
}

/** @internal */
export function toInteger(name: string, value: unknown): number {
  if (!Number.isSafeInteger(value)) {
    throw invalidArgument(`${name} must be a whole number, not ${kindOf(value)}`);
  }
  return value as number;
}

/** @internal */
export function toText(name: string, value: unknown): string {
  if (typeof value !== 'string') {
    throw invalidArgument(`${name} must be a string, not ${kindOf(value)}`);
  }
  // UTF-8 cannot encode half of a surrogate pair. (`isWellFormed` would need a newer `lib`.)
  if (/\p{Surrogate}/u.test(value)) {
    throw new LibraftError('INVALID_UTF8', `${name} has a lone surrogate: it is not valid Unicode`);
  }
  return value;
}

/** @internal A size, a count or a duration. */
export function toSize(name: string, value: unknown): number {
  const size = toInteger(name, value);
  if (size < 0) throw invalidArgument(`${name} is ${size}, but must not be negative`);
  return size;
}

/** @internal Does not copy an array. */
export function toBytes(name: string, value: unknown): Uint8Array {
  if (isUint8Array(value)) return value;
  if (typeof value === 'string') return Buffer.from(toText(name, value));
  throw invalidArgument(`${name} must be a Uint8Array, a Buffer or a string, not ${kindOf(value)}`);
}

/** @internal */
export function toSignal(name: string, value: unknown): AbortSignal {
  if (value instanceof AbortSignal) return value;
  throw invalidArgument(`${name} must be an AbortSignal, not ${kindOf(value)}`);
}

function toTexts(name: string, value: unknown): string[] {
  const items = toArray(name, value);
  return Array.from(items, (item, i) => toText(`item ${i + 1} of ${items.length} in ${name}`, item));
}

function toBoolean(name: string, value: unknown): boolean {
  if (typeof value !== 'boolean') {
    throw invalidArgument(`${name} must be true or false, not ${kindOf(value)}`);
  }
  return value;
}

/** @internal */
export function toFunction(name: string, value: unknown): unknown {
  if (typeof value !== 'function') {
    throw invalidArgument(`${name} must be a function, not ${kindOf(value)}`);
  }
  return value;
}

function toArray(name: string, value: unknown): unknown[] {
  if (!Array.isArray(value)) {
    throw invalidArgument(`${name} must be an array, not ${kindOf(value)}`);
  }
  return value;
}
