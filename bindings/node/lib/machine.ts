/** State machines, which programs supply. */

import type { Readable, Writable } from 'node:stream';
import type { WakingStateMachine } from './alarm';
import type { Id } from './argument';
import type { Awaitable } from './callback';
import type { Entry, EntryBatch } from './columns';
import type { EvaluatingStateMachine } from './evaluation';
import type { Result, Results } from './results';

/** The stream to which `saveSnapshot` writes the state. */
export interface SnapshotWriter extends Writable {
  /**
   * Whether the state is not kept, but only compared with those of other members: see the option
   * `stateComparisonIntervalMs`. A state machine that always has a hash of its state may then write
   * that in place of the state.
   */
  readonly isComparison: boolean;

  /**
   * Whether the snapshot was cancelled: by a restore, or because the group or the node stops. A
   * long-running callback should check this after each `await` and return early. The stream also
   * fails once it is cancelled.
   */
  readonly cancelled: boolean;

  /**
   * Writes a folder with everything in it, such as the checkpoint of a database. Always write the
   * folder at the same position in the stream, and read it there with `readFolder`. Nothing in the
   * folder may change until this resolves.
   *
   * Owners, permissions and times are not written. Symbolic links are refused. An error fails the
   * snapshot.
   */
  writeFolder(path: string): Promise<void>;
}

/** The stream from which `restoreSnapshot` reads the state. */
export interface SnapshotReader extends Readable {
  /** Metadata of the snapshot, available before it is read. */
  readonly info: SnapshotInfo;

  /**
   * Whether the restore was cancelled, because the group has stopped or the node is closing. A
   * long-running callback should check this after each `await` and return early. The stream also
   * fails once it is cancelled.
   */
  readonly cancelled: boolean;

  /**
   * Creates a folder with what `writeFolder` wrote at this position of the stream. All of it is
   * durable when this resolves. Do not continue reading before then. The folder must be empty, or
   * not exist yet. The files of an on-disk state are hard-linked where possible, and copied
   * otherwise. Either way they are the program's.
   *
   * After an error the restore fails, and is retried when the group starts again: so first delete
   * anything that an earlier restore left.
   */
  readFolder(path: string): Promise<void>;
}

/** Metadata of a snapshot, available before it is read. */
export interface SnapshotInfo {
  /**
   * The index of the last entry that the snapshot includes. An on-disk state machine may store it
   * as its applied index.
   */
  readonly index: bigint;
  /** The term of that entry. */
  readonly term: bigint;
  /** The length of the state in bytes. */
  readonly bytes: number;
}

interface Base {
  /**
   * Applies entries in order. Returns a result for each entry, with which `propose` resolves on
   * this node; or returns nothing at all.
   *
   * Every member applies the same entries and must reach the same state. So the state may depend
   * only on the entries: not on the clock, on random numbers, or on files and services that may
   * differ.
   *
   * If this throws or rejects, the group stops on this node, and sooner or later on every node. So
   * catch the errors of a bad command, and return a `Refusal` as its result.
   *
   * @param batch The same entries in one block of memory: faster to read if there are many.
   */
  apply(entries: Entry[], batch: EntryBatch): Awaitable<Results>;

  /**
   * Answers `query` of a group or a client. The state includes every entry that was committed
   * before that call.
   *
   * It must change nothing, since it runs on one member only. Entries wait until it ends. An error
   * fails only this query: the client gets its name and message, but not its stack.
   */
  query?(data: Buffer): Awaitable<Result>;

  /**
   * Replaces the state with the saved one, which it reads from `readable`. After a crash it may be
   * called again with the same snapshot. An on-disk state machine must make the new state durable
   * before this ends.
   *
   * All of its work must have ended when it does, so await the stream: use `pipeline` or
   * `for await`.
   */
  restoreSnapshot(readable: SnapshotReader): Awaitable<void>;

  /**
   * Called once each time the group starts, before any other callback. Only an on-disk state
   * machine returns a value.
   */
  open?(): Awaitable<unknown>;

  /**
   * Called once, when the group is stopped and no other callback is running. If it returns a
   * promise, the catalog's `delete` and the next `open` of an on-disk state machine wait for that.
   * `stop` and `close` do not.
   */
  destroy?(): unknown;
}

/**
 * A state machine whose state is in memory: it is rebuilt from a snapshot and the log at every
 * start.
 */
export interface InMemoryStateMachine extends Base {
  readonly kind?: 'in-memory';

  /**
   * Writes the state to `writable`. Nothing is applied until this ends. You need not end the
   * stream.
   */
  saveSnapshot(writable: SnapshotWriter): Awaitable<void>;
}

/** A state machine in memory that applies entries while a snapshot is saved. */
export interface ConcurrentStateMachine<Prepared = unknown> extends Base {
  readonly kind: 'concurrent';

  /**
   * If true, entries do not wait for the promise of `query`. Up to eight queries are then pending
   * at a time, beside every callback but `open`, `restoreSnapshot` and `destroy`. A query must see
   * every entry whose `apply` has ended, and no entry in part.
   */
  readonly concurrentQueries?: boolean;

  /**
   * Returns a view of the state that does not change. This must be quick, because nothing is
   * applied meanwhile.
   */
  prepareSnapshot(): Awaitable<Prepared>;

  /** Writes the view to `writable` while `apply` continues. You need not end the stream. */
  saveSnapshot(writable: SnapshotWriter, prepared: Prepared): Awaitable<void>;

  /**
   * Called once for each view when it is no longer needed, whether it was saved or not. If it
   * returns a promise, only `restoreSnapshot` and `destroy` wait for that.
   */
  releaseSnapshot?(prepared: Prepared): void;
}

/**
 * A state machine that stores its state on disk itself, with the index of the last entry in it.
 *
 * - Store the index of every entry, also of one that is refused or changes nothing.
 * - Store the index in the same transaction as the effect of the entry. Save it with each snapshot,
 *   too: after a restore, `open` must return the index of the restored state.
 * - Automatic snapshots hold no state. They only let the log be compacted. The state is saved when
 *   another member needs it.
 * - A power failure may lose the entries applied since the last `sync`. The library then reapplies
 *   them.
 */
export interface OnDiskStateMachine<Prepared = unknown>
  extends Omit<ConcurrentStateMachine<Prepared>, 'kind' | 'open'> {
  readonly kind: 'on-disk';

  /**
   * Called once each time the group starts, before any other callback. Returns the index of the
   * last entry applied to the durable state, or 0 if there is none. Entries after that
   * index are applied again.
   */
  open(): Awaitable<Id>;

  /**
   * Makes durable everything applied so far. Called before the library deletes applied entries from
   * its log: when a snapshot is due or requested. Not called when the group stops. After the next
   * start, entries after the index that `open` returns are applied again.
   */
  sync(): Awaitable<void>;
}

/**
 * The object that holds your replicated state. Its property `kind` selects one of three kinds. Any
 * callback may be `async`. The callbacks of one state machine never overlap, with one exception:
 * `saveSnapshot` of a concurrent or an on-disk state machine runs concurrently with the others.
 *
 * A callback is finished when it returns, or when its promise settles. So it must also end when its
 * stream fails. After a failed `open`, `apply`, `sync` or `restoreSnapshot`, the object gets no
 * further work. If that was a rejected promise or an invalid result, work may still be running. The
 * id of an on-disk group is then *barred*: it starts again only in a new process.
 *
 * Any kind may also be an {@link EvaluatingStateMachine}, a {@link WakingStateMachine}, or both.
 */
export type StateMachine<Prepared = any> = AnyKind<Prepared> & MayEvaluate & MayWake;

type AnyKind<Prepared> =
  | InMemoryStateMachine
  | ConcurrentStateMachine<Prepared>
  | OnDiskStateMachine<Prepared>;

// As optional members of `Base`, `evaluate` and `alarm` would clash with a program's own.
type MayEvaluate = EvaluatingStateMachine | { readonly evaluatesFrom?: undefined };
type MayWake = WakingStateMachine | {};
