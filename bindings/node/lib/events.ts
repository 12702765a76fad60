/** The events of a group on this node, as an async iterator. */

import { abortError, onAbort } from './abort';
import type { GroupEvent } from './interface/event';

type Next = IteratorResult<GroupEvent, undefined>;

/** How many events are queued for a reader. Further events are dropped. */
const WAITING_MAX = 1024;

/**
 * The events of a group, from the call of `events()` until the group is stopped. Up to 1,024 events
 * are queued for a slow reader; further events are dropped. Waiting for the next event does not
 * keep the process alive.
 */
export class GroupEvents implements AsyncIterableIterator<GroupEvent> {
  readonly #waiting: GroupEvent[] = [];
  readonly #readers: ((result: Next | Promise<Next>) => void)[] = [];
  readonly #onReturn: (events: GroupEvents) => void;
  readonly #unsubscribe: (() => void) | undefined;
  #ended = false;
  /** The error of an abort that no call of `next` has reported. */
  #aborted: Error | undefined;

  /** @internal */
  constructor(onReturn: (events: GroupEvents) => void, signal: AbortSignal | undefined) {
    this.#onReturn = onReturn;
    if (signal?.aborted) this.#abort(signal);
    else this.#unsubscribe = signal && onAbort(signal, () => this.#abort(signal));
  }

  /** The next event, as soon as there is one. */
  next(): Promise<IteratorResult<GroupEvent, undefined>> {
    const aborted = this.#aborted;
    this.#aborted = undefined;
    if (aborted !== undefined) return Promise.reject(aborted);
    const value = this.#waiting.shift();
    if (value !== undefined) return Promise.resolve({ value, done: false });
    if (this.#ended) return Promise.resolve({ value: undefined, done: true });
    return new Promise((resolve) => this.#readers.push(resolve));
  }

  /** Ends the iteration. `break` in a `for await` loop calls this. */
  return(): Promise<IteratorResult<GroupEvent, undefined>> {
    this.#waiting.length = 0;
    this.end();
    this.#onReturn(this);
    return Promise.resolve({ value: undefined, done: true });
  }

  /** Itself, for `for await`. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** @internal */
  push(value: GroupEvent): void {
    const reader = this.#readers.shift();
    if (reader !== undefined) reader({ value, done: false });
    else if (this.#waiting.length < WAITING_MAX) this.#waiting.push(value);
  }

  /** @internal Ends the iteration after the events that are waiting. */
  end(): void {
    this.#ended = true;
    this.#unsubscribe?.();
    for (const reader of this.#readers.splice(0)) reader({ value: undefined, done: true });
  }

  #abort(signal: AbortSignal): void {
    const error = abortError(signal, 'rejected');
    if (this.#readers.length === 0) this.#aborted = error;
    for (const reader of this.#readers.splice(0)) reader(Promise.reject(error));
    void this.return();
  }
}
