/** The events of a group on this node, as an async iterator. */

import type { GroupEvent } from './interface/event';

/** How many events are queued for a reader. Further events are dropped. */
const WAITING_MAX = 1024;

/**
 * The events of a group, from the call of `events()` until the group is stopped. Up to 1,024 events
 * are queued for a slow reader; further events are dropped. Waiting for the next event does not
 * keep the process alive.
 */
export class GroupEvents implements AsyncIterableIterator<GroupEvent> {
  readonly #waiting: GroupEvent[] = [];
  readonly #readers: ((result: IteratorResult<GroupEvent, undefined>) => void)[] = [];
  readonly #onReturn: (events: GroupEvents) => void;
  #ended = false;

  /** @internal */
  constructor(onReturn: (events: GroupEvents) => void) {
    this.#onReturn = onReturn;
  }

  /** The next event, as soon as there is one. */
  next(): Promise<IteratorResult<GroupEvent, undefined>> {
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
    for (const reader of this.#readers.splice(0)) reader({ value: undefined, done: true });
  }
}
