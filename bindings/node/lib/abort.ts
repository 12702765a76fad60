/** How an `AbortSignal` ends calls. */

import { addAbortListener } from 'node:events';
import { LibraftError } from './error';
import type { Outcome } from './generated';

export function abortError(signal: AbortSignal, outcome: Outcome): LibraftError {
  const effect = outcome === 'unknown' ? ', but may still take effect' : '';
  const details = { outcome, cause: signal.reason };
  return new LibraftError('CANCELLED', `the call was aborted${effect}`, details);
}

/**
 * All calls with one signal share one listener. Node.js warns about more than ten, and searches
 * them all whenever one is added.
 */
const subscribers = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const subscriber of subscribers.get(this)!) subscriber();
}

/** Calls `subscriber` on an abort, until the returned function is called. */
export function onAbort(signal: AbortSignal, subscriber: () => void): (() => void) | undefined {
  if (signal.aborted) return void subscriber();
  const all = subscribers.get(signal) ?? new Set();
  if (all.size === 0) {
    subscribers.set(signal, all);
    // Another listener cannot stop the event from reaching this one.
    addAbortListener(signal, notify as (event: Event) => void);
  }
  all.add(subscriber);
  return () => {
    if (all.delete(subscriber) && all.size === 0) signal.removeEventListener('abort', notify);
  };
}
