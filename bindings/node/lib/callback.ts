/** Calls the program's callbacks. Each is finished when it returns, or its promise settles. */

import { inspect } from 'node:util';
import { bridge } from './bridge';
import { describeBriefly, describeCause, invalidArgument, kindOf } from './error';

/** A value, or a promise of it. */
export type Awaitable<T> = T | PromiseLike<T>;

/** The codes that mean a full storage. The library then removes what it needs least. */
const FULL: unknown[] = ['ENOSPC', 'EDQUOT', 'NO_SPACE'];

/**
 * Answers a request with the result of `callback`, or fails it. This creates no promise unless the
 * callback does, which saves time in `apply`.
 *
 * Only a throw is a synchronous failure. An invalid result, such as an array of promises, may stand
 * for work that still runs.
 */
export function respond<T>(
  request: number,
  callback: () => Awaitable<T>,
  answer: (result: T) => void = () => bridge.answer(request),
  failed = fail,
): Promise<void> | void {
  let hasReturned = false;
  try {
    const result = callback();
    hasReturned = true;
    if (!isPromise(result)) return answer(result);
    const answered = Promise.resolve(result).then(answer);
    return answered.catch((error: unknown) => failed(request, error, false));
  } catch (error) {
    failed(request, error, !hasReturned);
  }
}

/**
 * Runs a callback whose failure no call can report, and then `next`: at once, unless the callback
 * returns a promise.
 */
export async function notify(name: string, callback: () => unknown, next?: () => void) {
  try {
    const result = callback();
    if (isPromise(result)) await result;
  } catch (error) {
    process.emitWarning(`${name} threw: ${inspect(error)}`, 'LibraftWarning');
  }
  next?.();
}

export function checkMethods(what: string, object: any, names: readonly string[]): void {
  const missing = names.find((name) => typeof object?.[name] !== 'function');
  if (missing) throw invalidArgument(`${what} needs a method ${missing}(): got ${kindOf(object)}`);
}

/** For a failure that a client sees, and that does not stop the group. */
export function failBriefly(request: number, error: unknown, isSynchronous: boolean): void {
  bridge.fail(request, describeBriefly(error), isSynchronous, false);
}

function fail(request: number, error: unknown, isSynchronous: boolean): void {
  const isFull = FULL.includes((error as NodeJS.ErrnoException | undefined)?.code);
  bridge.fail(request, describeCause(error), isSynchronous, isFull);
}

function isPromise<T>(value: Awaitable<T>): value is PromiseLike<T> {
  return typeof (value as PromiseLike<T> | undefined)?.then === 'function';
}
