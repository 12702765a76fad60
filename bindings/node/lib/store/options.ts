/** The arguments of a store's calls, and the checks of their names and types. */

import type { CallOptions } from '../abort';
import { invalidArgument } from '../error';
import { GROUP_OPTIONS, NODE_OPTIONS } from '../interface/options';
import type { GroupOptions, InitialMember, NodeOptions } from '../interface/options';
import { checked, toId, type Id, type Shape } from '../options';
import type { Lease } from './lease';
import type { Lock } from './lock';
import type { Limits } from './status';

/** A key or a value. Text is encoded as UTF-8. */
export type Bytes = Uint8Array | string;

/** The options of `Store.open`: those of its node, and those of its group. */
export interface StoreOptions
  extends NodeOptions,
    Omit<GroupOptions, 'groupId' | 'initialMembers'> {
  /**
   * The addresses of the nodes that form the store, by their ids: `{ 1: '127.0.0.1:0' }` for a
   * single node. They are the group's `initialMembers`, so give each node the same, at every start.
   * Omit them to resume from the directory, or to wait until the leader adds this node.
   */
  members?: Readonly<Record<number | string, string>> | readonly InitialMember[] | undefined;
  /** The id of the store's group. By default 1. */
  groupId?: Id | undefined;
}

/** A set of adjacent keys. Keys are compared as bytes. */
export type KeyRange =
  | {
      /** Exactly this key. */
      key: Bytes;
      prefix?: never;
      start?: never;
      end?: never;
    }
  | {
      /** The keys that start with this prefix. `''` selects all keys. */
      prefix: Bytes;
      key?: never;
      start?: never;
      end?: never;
    }
  | {
      /** The first key, inclusive. */
      start: Bytes;
      /** The end, exclusive. Without it, the range has all keys from `start` on. */
      end?: Bytes | undefined;
      key?: never;
      prefix?: never;
    };

/** How to read a range. By default a read is linearizable, and returns every item and its value. */
export interface ReadOptions {
  /** Reads the keys as they were at this revision. */
  revision?: Id | undefined;
  /** Returns at most this many items. 0 means no limit. */
  limit?: number | undefined;
  /** Omits the values. */
  keysOnly?: boolean | undefined;
  /**
   * Reads what this member has applied, without asking the leader. The result may be stale, and
   * after a restart older than an earlier one. Ignored within a transaction.
   */
  local?: boolean | undefined;
}

/** The options of every write. */
export interface WriteOptions extends CallOptions {
  /**
   * With a key, the write is applied at most once: a repetition through any member returns the
   * first result, within `idempotencyWindowMs`. The store then retries by itself when the outcome
   * is unknown. The same key with another request fails with `IDEMPOTENCY_CONFLICT`.
   */
  idempotencyKey?: Bytes | undefined;
}

/** The options of a put. */
export interface PutOptions {
  /** The lease or lock whose end deletes the key. Without one, the key loses any that it had. */
  lease?: Lease | Lock | Id | undefined;
}

/** The options of a watch. */
export interface WatchOptions {
  /** Begins after this revision, such as that of a `Page`. By default the current one. */
  after?: Id | undefined;
  /** Ends the watch: `next` then rejects with an `AbortError`. */
  signal?: AbortSignal | undefined;
}

/** The options of `Store.changes`. */
export interface ChangesOptions extends CallOptions {
  /** Returns the changes after this revision. */
  after: Id;
  /** How long to wait if there are none. By default there is no limit. */
  timeoutMs?: number | undefined;
}

/** The options of a lease. */
export interface LeaseOptions extends CallOptions {
  /**
   * By default the library renews the lease on its own thread, also while the event loop is
   * blocked. With `false` the program must call `renew`, and loses the lease if it hangs.
   */
  autoRenew?: boolean | undefined;
}

/** How to take a lock without waiting. */
export interface TryLockOptions extends CallOptions {
  /**
   * How long the lock outlives a holder that has crashed or is cut off. By default 10 s; at most
   * `lockTtlMsMax`.
   */
  ttlMs?: number | undefined;
  /** What `Store.holder` shows to others, such as the address of an elected leader. */
  value?: Bytes | undefined;
}

/** How to take a lock. */
export interface LockOptions extends TryLockOptions {
  /** How long to wait. By default there is no limit. */
  timeoutMs?: number | undefined;
  /**
   * Ends the wait: the call then leaves the queue, and rejects with an `AbortError`. It has no
   * effect on a lock that the call has returned.
   */
  signal?: AbortSignal | undefined;
}

type Types = Shape<Record<string, unknown>>['types'];

const RANGE: Types = { key: 'bytes', prefix: 'bytes', start: 'bytes', end: 'bytes' };
const READ: Types = { revision: 'id', limit: 'size', keysOnly: 'flag', local: 'flag' };
const WRITE: Types = { idempotencyKey: 'bytes', signal: 'signal' };
const TRY_LOCK: Types = { ttlMs: 'size', value: 'bytes', signal: 'signal' };
const { initialMembers: _, ...GROUP } = GROUP_OPTIONS.types;

/** @internal The properties that the argument of each call may have, besides those of a range. */
export const TYPES = {
  none: {},
  read: READ,
  range: { ...READ, signal: 'signal' },
  write: WRITE,
  put: { lease: 'any' },
  keyedPut: { lease: 'any', ...WRITE },
  txn: { compares: 'list', then: 'list', otherwise: 'list', ...WRITE },
  watch: { after: 'id', signal: 'signal' },
  changes: { after: 'id', timeoutMs: 'size', signal: 'signal' },
  lease: { autoRenew: 'flag', signal: 'signal' },
  tryLock: TRY_LOCK,
  lock: { ...TRY_LOCK, timeoutMs: 'size' },
  limits: {
    quotaBytes: 'size',
    historyMs: 'size',
    idempotencyWindowMs: 'size',
    idempotencyBytesMax: 'size',
    lockTtlMsMax: 'size',
  } satisfies Record<keyof Limits, 'size'>,
} satisfies Record<string, Types>;

/** @internal Returns the options of `call` that are set, with bytes for text and bigint ids. */
export function checkOptions<T extends object>(call: string, given: T, types: Types): T {
  return checked(`the options of ${call}`, given, { types, required: [] }) as T;
}

/** @internal Like `checkOptions`, for an object that also names a range. */
export function checkRange<T extends KeyRange>(call: string, given: T, types: Types): T {
  const what = `the range of ${call}`;
  const range = checked(what, given, { types: { ...RANGE, ...types }, required: [] });
  const forms = ['key', 'prefix', 'start'].filter((name) => name in range);
  if (forms.length !== 1 || ('end' in range && forms[0] !== 'start')) {
    throw invalidArgument(
      `${what} needs exactly one of \`key\`, \`prefix\`, and \`start\` with an optional \`end\`; ` +
        "{ prefix: '' } selects all keys",
    );
  }
  return range as T;
}

/** @internal */
export function checkStoreOptions(given: unknown): NodeOptions & GroupOptions {
  const types: Types = { ...NODE_OPTIONS.types, ...GROUP, members: 'any' };
  const shape = { types, required: NODE_OPTIONS.required as string[] };
  const { members, ...options } = checked('the options of a store', given, shape);
  const listed = { members: Array.isArray(members) ? members : listOf(members) };
  const initialMembers = checkOptions('a store', listed, { members: 'members' }).members;
  return { groupId: 1n, ...options, initialMembers } as NodeOptions & GroupOptions;
}

/** Converts addresses by id. */
function listOf(members: unknown): object[] | undefined {
  if (members === undefined) return undefined;
  const isObject = typeof members === 'object' && members !== null && !(members instanceof Map);
  const entries = isObject ? Object.entries(members) : [];
  if (!isObject || entries.some(([id]) => !/^\d+$/.test(id))) {
    throw invalidArgument("`members` must have addresses by node id, such as { 1: '127.0.0.1:0' }");
  }
  return entries.map(([id, address]) => ({ nodeId: toId('`members`', BigInt(id)), address }));
}
