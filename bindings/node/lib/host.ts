/**
 * Calls the callbacks of a state machine when the native half requests it, and returns their
 * results, or what they threw, to the native half.
 *
 * @internal
 */

import { finished } from 'node:stream/promises';
import { inspect } from 'node:util';
import { addHost, bridge, removeHost } from './bridge';
import { Columns, Entry } from './columns';
import { fromNative, LibraftError } from './error';
import type { GroupEvent } from './interface/event';
import type { AnyMachine, Opened, SnapshotInfo } from './machine';
import { Kind, type NativeError, type Request } from './native';
import { toId } from './options';
import { flatten } from './results';
import { Reader, Writer } from './snapshot';
import { warn } from './warning';

/** The maximum length of the text of a thrown error, which becomes part of the group's failure. */
const FAILURE_CHARACTERS_MAX = 16_384;
/** How long `restoreSnapshot` may outlast the failure of its stream without a warning. */
const RESTORE_END_MS = 10_000;
/** The codes of the errors with which a callback stops its group. */
export const STOPPING = ['APPLY_FAILED', 'OPEN_FAILED', 'RESTORE_FAILED', 'SYNC_FAILED'];

/** The error with which a callback stopped the group. */
export interface Failure {
  error: LibraftError | undefined;
  /** Whether a call has failed with this error. */
  isReported: boolean;
}

const destroying = new Map<MachineHost, Promise<unknown>>();

/** The calls of `destroy` that are running for one state. */
export function destructions(key: string): Promise<unknown>[] {
  const meant = [...destroying].filter(([host]) => host.key === key);
  return meant.map(([, ended]) => ended);
}

export class MachineHost {
  readonly id: number;
  readonly #machine: AnyMachine;
  /** Called for each event of the group. */
  onEvent: (event: GroupEvent) => void = () => undefined;
  /** Called after the last event. */
  onEventsEnded: () => void = () => undefined;
  /** Called when the group is stopped. */
  onDropped: () => void = () => undefined;
  /** Called before the first callback of the state machine. */
  onFirstRequest: (() => void) | undefined;
  /** Called when `destroy` has ended. */
  onDestroyed: () => void = () => undefined;
  /** Identifies its state, if a factory has made it. */
  key: string | undefined;

  readonly failure: Failure = { error: undefined, isReported: false };
  /** The value that a callback threw last. */
  #thrown: unknown;
  /** How many callbacks have not ended yet. */
  #running = 0;
  /** The state machine gets no more requests. */
  #stopping = false;
  #dropped = false;
  #destroyed = false;
  /** The number of the native half's current listener, or 0 if it has none. */
  #listener = 0;
  #lastListener = 0;
  /** Requests that came while the group was stopping. */
  readonly #refused: number[] = [];
  /** The views that the state machine prepared, by their number. */
  readonly #prepared = new Map<number, unknown>();
  #lastPrepared = 0;
  /** The streams of the snapshots that are being saved or restored, by their request. */
  readonly #streams = new Map<number, Reader | Writer>();
  /** The requests among them that save a prepared view. */
  readonly #saving = new Set<number>();

  constructor(machine: AnyMachine) {
    this.#machine = machine;
    this.id = addHost(this);
  }

  /**
   * Converts an error. If a callback caused it, the value that the callback threw is the `cause`.
   */
  errorOf(error: NativeError): LibraftError {
    const isOfCallback = error.number >= 500 && error.number < 600;
    return fromNative(error, isOfCallback ? this.#thrown : undefined);
  }

  /** Converts an error as above, and notes that a call fails with it. */
  report(error: NativeError): LibraftError {
    if (STOPPING.includes(error.code)) this.failure.isReported = true;
    return this.errorOf(error);
  }

  /** Calls the callback that a request is for. */
  answer(request: Request): void {
    if (this.#stopping) return this.#refuse(request);
    if (this.onFirstRequest !== undefined) {
      this.onFirstRequest();
      this.onFirstRequest = undefined;
    }
    if (request.kind === Kind.Apply) return this.#apply(request.request, new Columns(request));
    void this.#run(request);
  }

  /**
   * Refuses a request while the group is stopping. The stop waits for saves of prepared views, so
   * these fail at once. Others fail after the stop, or the group would mistake the error for its
   * own failure.
   */
  #refuse(request: Request): void {
    const saving = request.kind === Kind.Save && request.prepared !== null;
    if (saving || this.#dropped) bridge.fail(request.request, 'the group is stopping');
    else this.#refused.push(request.request);
  }

  /** Calls `apply`. If `apply` returns no promise, this creates none either, which saves time. */
  #apply(request: number, columns: Columns): void {
    const entries: Entry[] = new Array(columns.count);
    for (let i = 0; i < columns.count; i++) entries[i] = new Entry(columns, i);
    let results;
    try {
      results = this.#machine.apply(entries, columns);
      if (!isPromise(results)) return this.#applied(request, results, columns.count);
    } catch (error) {
      return this.#fail(request, error);
    }
    this.#running++;
    results
      .then((settled) => this.#applied(request, settled, columns.count))
      .then(undefined, (error: unknown) => this.#fail(request, error))
      .then(() => this.#ran());
  }

  #applied(request: number, results: unknown, count: number): void {
    const { data, offsets } = flatten(results, count);
    bridge.applied(request, data, offsets);
  }

  async #run(request: Exclude<Request, { kind: Kind.Apply }>): Promise<void> {
    this.#running++;
    const id = request.request;
    try {
      switch (request.kind) {
        case Kind.Open:
          this.#opened(id, await this.#machine.open?.());
          break;
        case Kind.Sync:
          await this.#machine.sync!();
          bridge.done(id);
          break;
        case Kind.Prepare: {
          const view = await this.#machine.prepareSnapshot!();
          this.#prepared.set(++this.#lastPrepared, view);
          bridge.prepared(id, this.id, this.#lastPrepared);
          break;
        }
        case Kind.Save:
          await this.#save(id, request.prepared, request.isComparison);
          break;
        case Kind.Restore: {
          const { index, term, bytes } = request;
          await this.#restore(id, { index, term, bytes });
          break;
        }
      }
    } catch (error) {
      this.#fail(id, error);
    }
    this.#ran();
  }

  #opened(request: number, answer: unknown): void {
    if (this.#machine.kind !== 'on-disk') return bridge.opened(request, 0n);
    const opened = (
      typeof answer === 'object' && answer !== null ? answer : { appliedIndex: answer }
    ) as Opened;
    const index = toId('the applied index that open returns', opened.appliedIndex);
    bridge.opened(request, index);
  }

  async #save(request: number, prepared: number | null, isComparison: boolean): Promise<void> {
    const stream = new Writer(request, isComparison);
    if (prepared !== null) this.#saving.add(request);
    await this.#transfer(request, stream, async () => {
      this.#running++;
      const saved = this.#saveTo(stream, prepared).finally(() => this.#ran());
      // A save changes no state, so it fails with its stream, even if the callback still runs.
      await Promise.race([saved, new Promise((_, reject) => stream.once('error', reject))]);
    });
  }

  async #saveTo(stream: Writer, prepared: number | null): Promise<void> {
    const view = prepared === null ? undefined : this.#prepared.get(prepared);
    await this.#machine.saveSnapshot(stream, view);
    stream.end();
    await finished(stream);
  }

  /**
   * A restore is answered only when its callback has ended, even if its stream has failed. The
   * callback could otherwise overwrite the state that the next restore or `apply` has built.
   */
  async #restore(request: number, info: SnapshotInfo): Promise<void> {
    const stream = new Reader(request, info);
    let overdue: NodeJS.Timeout | undefined;
    const onError = (error: Error): void => {
      if (isAbort(error)) return;
      stream.cancelled = true;
      overdue = setTimeout(warnOfEndlessRestore, RESTORE_END_MS).unref();
    };
    stream.once('error', onError);
    try {
      await this.#transfer(request, stream, async () => {
        await this.#machine.restoreSnapshot(stream);
        await stream.foldersRead();
        if (stream.errored && !isAbort(stream.errored)) throw stream.errored;
      });
    } finally {
      stream.off('error', onError).destroy();
      clearTimeout(overdue);
    }
  }

  /** Answers the request of a snapshot once `transfer` has ended. */
  async #transfer(
    request: number,
    stream: Reader | Writer,
    transfer: () => Promise<void>,
  ): Promise<void> {
    this.#streams.set(request, stream);
    try {
      await transfer();
      bridge.done(request);
    } finally {
      stream.cancelled = true;
      this.#streams.delete(request);
      this.#saving.delete(request);
    }
  }

  /** Releases a prepared view that is not needed any more. */
  release(number: number): void {
    const view = this.#prepared.get(number);
    this.#prepared.delete(number);
    this.#running++;
    void cleanUp('releaseSnapshot', () => this.#machine.releaseSnapshot?.(view), () => this.#ran());
  }

  /** Called when the group, or its node, is about to stop. */
  stop(): void {
    this.#stopping = true;
  }

  /**
   * Called when the group has begun to stop. The stop would wait for prepared views that are being
   * saved, so this ends the saving.
   */
  abandonViews(): void {
    this.#abandon((request) => this.#saving.has(request));
  }

  /** Called when the group has stopped. Fails the snapshots and requests that are left. */
  stopped(): void {
    this.#abandon(() => true);
    for (const request of this.#refused.splice(0)) bridge.fail(request, 'the group is stopped');
  }

  #abandon(which: (request: number) => boolean): void {
    for (const [request, stream] of this.#streams) {
      if (!which(request)) continue;
      // The library opens an on-disk state machine again only after its last answer, so that
      // answer must wait for a callback that may still replace the files.
      const changesFiles = stream instanceof Reader && this.#machine.kind === 'on-disk';
      if (!changesFiles) bridge.fail(request, 'the group is stopping');
      stream.cancelled = true;
      stream.destroy(new LibraftError('STOPPED', 'the group is stopping'));
    }
  }

  /** Called when the native half has no more requests, except `release`. */
  drop(): void {
    this.#stopping = true;
    this.#dropped = true;
    this.onDropped();
    this.#destroyIfDone();
  }

  get isOnDisk(): boolean {
    return this.#machine.kind === 'on-disk';
  }

  get isListening(): boolean {
    return this.#listener !== 0;
  }

  /** Returns the number for the next listener of the native half, or 0 if it must not listen. */
  listen(on: boolean): number {
    this.#listener = on ? ++this.#lastListener : 0;
    this.#forgetIfOver();
    return this.#listener;
  }

  /** Called after the last event of a listener, which may have been replaced long ago. */
  eventsEnded(listener: number): void {
    if (listener !== this.#listener) return;
    this.#listener = 0;
    this.onEventsEnded();
    this.#forgetIfOver();
  }

  #ran(): void {
    this.#running--;
    this.#destroyIfDone();
  }

  #destroyIfDone(): void {
    const isInUse = !this.#dropped || this.#running > 0 || this.#prepared.size > 0;
    if (isInUse || this.#destroyed) return;
    this.#destroyed = true;
    this.#forgetIfOver();
    const ended = cleanUp('destroy', () => this.#machine.destroy?.(), () => {
      bridge.destroyed(this.id);
      this.onDestroyed();
    });
    destroying.set(this, ended.then(() => destroying.delete(this)));
  }

  /** The last events may come after the state machine is destroyed. */
  #forgetIfOver(): void {
    if (this.#destroyed && !this.isListening) removeHost(this.id);
  }

  #fail(request: number, error: unknown): void {
    this.#thrown = error;
    bridge.fail(request, textOf(error));
  }
}

/** What a callback threw, for the message of an error. */
export function textOf(error: unknown): string {
  return inspect(error).slice(0, FAILURE_CHARACTERS_MAX);
}

/** Whether this is how a stream ends when a `for await` loop leaves it early. */
function isAbort(error: Error): boolean {
  return error.name === 'AbortError';
}

/** Calls `then` when a callback has ended, and at once if that returns no promise. */
async function cleanUp(name: string, callback: () => unknown, then: () => void): Promise<void> {
  try {
    const returned = callback();
    if (isPromise(returned)) await returned;
  } catch (error) {
    warn(name, error);
  }
  then();
}

function warnOfEndlessRestore(): void {
  process.emitWarning(
    'restoreSnapshot has not ended although its stream has failed, and the group waits for it: ' +
      "handle the stream's 'error' event, or read it with pipeline() or for await",
    'LibraftWarning',
  );
}

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}
