/** What reads and watches of a store return. */

import { withJson } from '../json';
import type { NativeChanges } from './native';

/** A key and its value, at some revision. */
export interface Item {
  /** The key. `toString()` decodes it as UTF-8. */
  key: Buffer;
  /** The value. `toString()` decodes it as UTF-8. Empty if only keys were asked for. */
  value: Buffer;
  /** The revision that created the key. A key that is deleted and put again gets a new one. */
  createRevision: bigint;
  /** The revision that last modified the key. */
  modRevision: bigint;
  /** How many times the key was put since it was created. */
  version: bigint;
  /** The id of the lease whose end deletes the key; `0n` if there is none. */
  lease: bigint;
}

/** The result of a read of a range. */
export interface Page {
  /** In ascending order of their keys, compared as bytes. */
  items: Item[];
  /** How many keys the range has, regardless of the limit. */
  count: number;
  /** Whether the limit has cut off further items. */
  more: boolean;
  /**
   * The revision of the store when the read began. Unless the query named another, the items are
   * those of this revision, and a watch after it misses no change.
   */
  revision: bigint;
}

/** One change of one key. */
export interface WatchEvent {
  /** `'delete'` also if the key's lease has ended. */
  kind: 'put' | 'delete';
  /** The key that has changed. */
  key: Buffer;
  /** Its new value; empty after a deletion. */
  value: Buffer;
  /** The revision of the change. All changes of one transaction have the same. */
  revision: bigint;
  /** The key after the change. After a deletion, only `key` and `modRevision` are set. */
  item: Item;
  /** The key before the change; `undefined` if it did not exist. */
  previous: Item | undefined;
}

/** A part of the history of a range. */
export interface Changes {
  /** In the order in which they were applied. A revision is never split between two results. */
  events: WatchEvent[];
  /** The revision through which the events are complete. Continue after it. */
  revision: bigint;
}

/** @internal */
export function toPage(page: Page): Page {
  for (const item of page.items) withJson(item);
  return withJson(page);
}

/** @internal */
export function toChanges({ events, revision }: NativeChanges): Changes {
  const converted = events.map(({ kind, item, previous }) => {
    const { key, value, modRevision: revision } = withJson(item);
    return withJson({ kind, key, value, revision, item, previous: previous && withJson(previous) });
  });
  return withJson({ events: converted, revision });
}
