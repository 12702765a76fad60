/** What the running command may use, besides its object. */

import { invalidArgument } from '../error';

/** What a command gets from {@link context}. */
export interface Context {
  /** Unique, and above that of every earlier command. */
  readonly index: bigint;
  /** The leader's clock, since the Unix epoch. It may be behind that of an earlier command. */
  readonly timeMs: number;
  readonly machineVersion: number;
  /** Like `Math.random`. Make no secrets of its numbers. */
  readonly random: () => number;
  /**
   * Schedules a command of this object, and returns the timer's number. The timer is durable, and
   * fires once. If its command throws, the leader emits a warning.
   */
  readonly callAt: Schedule;
  /** Like `callAt`, with the milliseconds from now. */
  readonly callLater: Schedule;
  /** Removes a timer. Returns false if it has fired, or never existed. */
  readonly cancel: (timer: number) => boolean;
}

/** Takes a command, as `this.expire` or `'expire'`, and its arguments. */
export type Schedule = <Args extends unknown[]>(
  ms: number,
  command: string | ((...args: Args) => unknown),
  ...args: Args
) => number;

let current: Context | undefined;

/** The context of the command that is executing. Throws `INVALID_ARGUMENT` elsewhere. */
export function context(): Context {
  if (!current) throw invalidArgument('only a command of a replicated object has a context');
  return current;
}

/** @internal Runs a method. A query has no context. */
export function contextAs<T>(context: Context | undefined, method: () => T): T {
  const outer = current;
  current = context;
  try {
    return method();
  } finally {
    current = outer;
  }
}

/** @internal */
export const currentContext = () => current;
