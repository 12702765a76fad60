/** Makes the calls of `bindings/shared`, by their names there. */

import { abortError, onAbort } from './abort';
import { isRecord, toArgument } from './argument';
import { bridge, expect, settle } from './bridge';
import { unwrap } from './decoding';
import { invalidArgument, kindOf, type LibraftError } from './error';
import type { Canceller, Limits } from './native';
import { flushProposals } from './proposals';

/** The options of every call that takes time. */
export interface CallOptions {
  /**
   * How long the call may take, retries included. `Infinity` means no limit. It then rejects with
   * `TIMEOUT`, or with the error of its last attempt.
   */
  timeoutMs?: number | undefined;
  /**
   * Cancels the call, unless it has completed. It then rejects with `CANCELLED`: the `name` of that
   * error is `'AbortError'`, and its `cause` is the reason of the signal. If its `outcome` is
   * `'unknown'`, the call may still take effect.
   */
  signal?: AbortSignal | undefined;
}

/** These begin even if their signal is aborted already, as it may be in a `finally`. */
const RELEASES = [
  'Node.close',
  'Group.stop',
  'Client.close',
  'Store.close',
  'Lease.revoke',
  'Lock.unlock',
];

/** Makes a call that returns at once. */
export function call<T>(name: string, args: unknown[]): T {
  return unwrap(bridge.call(name, toArgument(args)));
}

/** Makes a call that takes time. */
export function submit<T>(
  name: string,
  args: unknown[],
  options?: CallOptions,
  keepsAlive = true,
): Promise<T> {
  const begin: Begin = (call, limits) => bridge.submit(call, name, toArgument(args), limits);
  return perform(begin, options, keepsAlive, options !== undefined && RELEASES.includes(name));
}

/** Like `submit`, for a call whose last argument is all of `options` but the `CallOptions`. */
export function submitWithOptions<T>(
  name: string,
  args: unknown[],
  options?: CallOptions,
): Promise<T> {
  if (options === undefined) return submit(name, [...args, undefined]);
  return submitWithGiven(name, args, options);
}

async function submitWithGiven<T>(name: string, args: unknown[], options: CallOptions): Promise<T> {
  const { timeoutMs, signal, ...own } = checkRecord(options);
  return await submit(name, [...args, own], { timeoutMs, signal });
}

export type Begin = (call: number, limits: Limits) => Canceller | void;

/** Begins a call of the native half, and waits for what that delivers. */
export async function perform<T>(
  begin: Begin,
  options?: CallOptions,
  keepsAlive = true,
  isRelease = false,
): Promise<T> {
  const limits = toLimits(options);
  const signal = options?.signal;
  if (signal?.aborted && !isRelease) throw abortError(signal, 'rejected');
  flushProposals();
  let unsubscribe: (() => void) | undefined;
  try {
    return await new Promise<T>((resolve, reject) => {
      const call = expect({ resolve, reject, keepsAlive });
      let canceller;
      try {
        canceller = begin(call, limits);
      } catch (error) {
        return settle(call).reject(error);
      }
      if (canceller) unsubscribe = onAbort(signal!, () => bridge.cancel(canceller));
    });
  } catch (thrown) {
    const error = thrown as LibraftError;
    if (signal?.aborted && error.code === 'CANCELLED') throw abortError(signal, error.outcome);
    // The error was created without the caller on the stack.
    Error.captureStackTrace(error);
    throw error;
  } finally {
    unsubscribe?.();
  }
}

/** Checks the options of a call. */
export function toLimits(options: CallOptions | undefined): Limits {
  if (options === undefined) return undefined;
  const { timeoutMs, signal, ...others } = checkRecord(options);
  for (const name in others) throw invalidArgument(`there is no option \`${name}\` here`);
  if (signal !== undefined && !(signal instanceof AbortSignal)) {
    throw invalidArgument(`\`signal\` must be an AbortSignal, not ${kindOf(signal)}`);
  }
  return [toArgument(timeoutMs), signal !== undefined];
}

/** For a call of several steps: returns what yields the options of the next one. */
export function withDeadline(options: CallOptions = {}): () => CallOptions {
  toLimits(options);
  const { timeoutMs } = options;
  // The native half refuses an invalid timeout.
  if (typeof timeoutMs !== 'number' || timeoutMs < 0) return () => options;
  const deadline = performance.now() + timeoutMs;
  return () => ({ ...options, timeoutMs: Math.max(0, Math.ceil(deadline - performance.now())) });
}

export function checkRecord<T extends CallOptions>(options: T): T {
  if (isRecord(options)) return options;
  throw invalidArgument(`the options must be like { timeoutMs, signal }, not ${kindOf(options)}`);
}
