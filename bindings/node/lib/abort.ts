/** How an `AbortSignal` ends calls. */

import { addAbortListener } from 'node:events';
import { LibraftError } from './error';
import type { Outcome } from './interface/error';

/** The option that every call has which returns a promise or an iterator. */
export interface CallOptions {
  /**
   * Ends the wait. The call then rejects with a `LibraftError` whose `name` is `'AbortError'`, and
   * whose `cause` is the reason of the signal. That does not undo the call: if the `outcome` is
   * `'unknown'`, it may still take effect.
   */
  signal?: AbortSignal | undefined;
}

/** The options of a call that only waits. */
export interface WaitOptions extends CallOptions {
  /** How long to wait before the call rejects with `TIMEOUT`. By default 30 s. */
  timeoutMs?: number | undefined;
}

/** @internal */
export function abortError(signal: AbortSignal, outcome: Outcome): LibraftError {
  const effect = outcome === 'unknown' ? ', but may still take effect' : '';
  const details = { outcome, cause: signal.reason };
  return new LibraftError('ABORT_ERR', `the call was aborted${effect}`, details);
}

/** @internal */
export function throwIfAborted(signal: AbortSignal | undefined, outcome: Outcome = 'rejected') {
  if (signal?.aborted) throw abortError(signal, outcome);
}

/**
 * All calls with one signal share one listener. Node.js warns about more than ten, and searches
 * them all whenever one is added.
 */
const subscribers = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const subscriber of subscribers.get(this)!) subscriber();
}

/** @internal Calls `subscriber` on an abort, until the returned function is called. */
export function onAbort(signal: AbortSignal, subscriber: () => void): () => void {
  const all = subscribers.get(signal) ?? new Set();
  if (all.size === 0) {
    subscribers.set(signal, all);
    // Another listener cannot stop the event from reaching this one, from Node.js 20.5 on.
    if (addAbortListener as unknown) addAbortListener(signal, notify as (event: Event) => void);
    else signal.addEventListener('abort', notify);
  }
  all.add(subscriber);
  return () => {
    if (all.delete(subscriber) && all.size === 0) signal.removeEventListener('abort', notify);
  };
}

/** @internal Waits for work that has begun, and that continues after an abort. */
export function untilAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  outcome: Outcome = 'unknown',
): Promise<T> {
  if (signal === undefined) return work;
  let unsubscribe: (() => void) | undefined;
  return new Promise<T>((resolve, reject) => {
    const abort = (): void => reject(abortError(signal, outcome));
    if (signal.aborted) abort();
    else unsubscribe = onAbort(signal, abort);
    work.then(resolve, reject);
  }).finally(() => unsubscribe?.());
}
