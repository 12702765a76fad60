/** A cursor over the changes of a range, as an async iterator. */

import { throwIfAborted } from '../abort';
import { askInBackground, keepAlive, letEnd } from '../bridge';
import { LibraftError } from '../error';
import { toChanges, type WatchEvent } from './item';
import { askCancellable, type NativeCanceller, type NativeChanges } from './native';

type Next = IteratorResult<WatchEvent, undefined>;

/** Begins a wait for the changes after a revision. */
type Begin = (call: number, after: bigint) => NativeCanceller;

/**
 * The changes of a range, in order, each exactly once: `for await (const event of watch)`. Nothing
 * is queued for a slow reader, and a watch that is not being read uses no resources.
 *
 * After an error that is `retriable`, such as `NO_LEADER`, iterate over the same watch again: it
 * continues without a gap. After any other error it ends. `CLOSED` means that the store was closed.
 * `COMPACTED` means that the watch fell too far behind: read the range, and watch after the
 * revision of that read.
 *
 * Waiting for the next event keeps the process alive, unless you call {@link Watch.unref}.
 */
export class Watch implements AsyncIterableIterator<WatchEvent>, AsyncDisposable {
  readonly #begin: Begin;
  readonly #signal: AbortSignal | undefined;
  readonly #closing = new AbortController();
  /** The events through this revision have been received. */
  #received: bigint;
  /** The events that were received but not returned, the oldest last. */
  #events: WatchEvent[] = [];
  /** The latest call of `next`, which the following one waits for. */
  #latest: Promise<unknown> = Promise.resolve();
  #referenced = true;
  #waiting = false;

  /** @internal */
  constructor(begin: Begin, after: bigint, signal: AbortSignal | undefined) {
    this.#begin = begin;
    this.#received = after;
    this.#signal = signal;
  }

  /**
   * The revision through which all events have been returned. A watch after it, on any member,
   * continues without a gap. It repeats the events of a revision that was returned in part.
   */
  get revision(): bigint {
    const oldest = this.#events.at(-1);
    return oldest === undefined ? this.#received : oldest.revision - 1n;
  }

  /** The next event, as soon as there is one. Calls that overlap get the events in order. */
  next(): Promise<IteratorResult<WatchEvent, undefined>> {
    const take = (): Promise<Next> => this.#take();
    return (this.#latest = this.#latest.then(take, take));
  }

  /** Ends the watch, and a loop that waits for it. `revision` stays as it is. */
  close(): void {
    this.#received = this.revision;
    this.#events = [];
    this.#closing.abort();
  }

  /** Closes the watch. Leaving a `for await` loop with `break` or `throw` calls this. */
  async return(): Promise<IteratorResult<WatchEvent, undefined>> {
    this.close();
    return { value: undefined, done: true };
  }

  /** Itself, for `for await`. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Closes the watch at the end of its scope. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }

  /** Lets the process end while the watch waits, for example if it only updates a cache. */
  unref(): this {
    this.#set(false, this.#waiting);
    return this;
  }

  /** Undoes `unref`. */
  ref(): this {
    this.#set(true, this.#waiting);
    return this;
  }

  async #take(): Promise<Next> {
    const closing = this.#closing.signal;
    try {
      while (!closing.aborted) {
        throwIfAborted(this.#signal);
        const value = this.#events.pop();
        if (value !== undefined) return { value, done: false };
        await this.#receive();
      }
    } catch (error) {
      if (closing.aborted) return this.return();
      if (!(error instanceof LibraftError && error.retriable)) this.close();
      throw error;
    }
    return this.return();
  }

  async #receive(): Promise<void> {
    const begin = (call: number): NativeCanceller => this.#begin(call, this.#received);
    const signals = [this.#closing.signal, this.#signal];
    this.#set(this.#referenced, true);
    try {
      const changes = await askCancellable<NativeChanges>(begin, signals, askInBackground);
      if (this.#closing.signal.aborted) return;
      this.#events = toChanges(changes).events.reverse();
      this.#received = changes.revision;
    } finally {
      this.#set(this.#referenced, false);
    }
  }

  #set(referenced: boolean, waiting: boolean): void {
    if (referenced && waiting) keepAlive();
    if (this.#referenced && this.#waiting) letEnd();
    this.#referenced = referenced;
    this.#waiting = waiting;
  }
}
