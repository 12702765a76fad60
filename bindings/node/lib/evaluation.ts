/** What a state machine needs to run a command once, on the leader. */

import type { Awaitable } from './callback';
import { invalidArgument, kindOf } from './error';
import { flatten, type FlatAnswer, type Refusal, type Result } from './results';

/**
 * What a state machine of any kind adds to turn on `evaluate`. Its proposals are then *requests*,
 * and `apply` gets only *effects*.
 *
 * @experimental
 */
export interface EvaluatingStateMachine {
  /**
   * Turns on `evaluate`, from this `machineVersion` of the group on. A new program has 0. One whose
   * group has had commands has a higher version than theirs, and its `apply` tells the two kinds of
   * entry apart by `isEffect`. Read once, when the group starts.
   */
  readonly evaluatesFrom: number | undefined;

  /**
   * Turns requests into results and one effect. `apply` gets the effect on every member, on the
   * very state that it was computed from, and must not refuse it. Only then do the callers get
   * their results.
   *
   * It runs on the leader alone, for one batch at a time. It must change nothing, and may use
   * clocks, chance and any library. A request must see the changes of those before it in the batch:
   * if that is hard, answer only the first. A request may be evaluated again, but at most one
   * evaluation takes effect.
   *
   * After an error or an invalid answer, the library tries fewer requests, and rejects a single one
   * with `EVALUATE_FAILED`. Its caller gets the error's name and message, but not its stack. Only a
   * {@link HostFaultError} stops the group on this node. See also the option `evaluateTimeoutMs`.
   */
  evaluate(batch: Batch): Awaitable<Evaluation>;
}

/**
 * The requests that wait on the leader. A test passes a plain object.
 *
 * @experimental
 */
export interface Batch {
  /** The index that the entry with the effect gets, if it is appended. */
  readonly index: bigint;
  /** The leader's term. */
  readonly term: bigint;
  /** The active version of the state machine. */
  readonly machineVersion: number;
  /** The leader's clock, in milliseconds since the Unix epoch. The entry gets the same time. */
  readonly timeMs: number;
  /**
   * The bytes that were proposed, in order; at least one request. An empty one is the request that
   * `wakeAt` has asked for, and has no caller. All are views of one block, which you may keep.
   */
  readonly requests: readonly Buffer[];
}

/**
 * The answer of `evaluate`. Its bytes are copied, and together must fit into `proposalBytesMax`.
 *
 * @experimental
 */
export interface Evaluation {
  /** The results of the first requests, in order; at least one. The other requests come again. */
  readonly results: readonly (Result | Refusal)[];
  /** What those requests change, as `apply` gets it. An empty effect does not reach `apply`. */
  readonly effect?: Result;
}

/**
 * Throw this in `evaluate` if this host is to blame, and not the request. The group stops on this
 * node as if `apply` had failed, and the next leader evaluates the requests.
 *
 * A failed allocation counts as one, and so do the codes `ENOMEM`, `ENOSPC`, `EDQUOT`, `EIO` and
 * `EROFS`, also as the `cause` of another error.
 *
 * @experimental
 */
export class HostFaultError extends Error {
  override readonly name = 'HostFaultError';
}

const HOST_CODES = /^(ENOMEM|ENOSPC|EDQUOT|EIO|EROFS|ERR_MEMORY_ALLOCATION_FAILED)$/;

/** Ends a cycle of causes. */
const CAUSES_MAX = 8;

/** @internal */
export function isHostFault(error: unknown, depth = 0): boolean {
  if (typeof error !== 'object' || error === null || depth === CAUSES_MAX) return false;
  if (error instanceof HostFaultError) return true;
  // V8 has no code for this.
  if (error instanceof RangeError && error.message.endsWith('allocation failed')) return true;
  const { code, cause } = error as { code?: unknown; cause?: unknown };
  return (typeof code === 'string' && HOST_CODES.test(code)) || isHostFault(cause, depth + 1);
}

/** @internal Throws if `evaluation` has no valid results. The core checks their number. */
export function resultsOf(evaluation: Evaluation | undefined): FlatAnswer {
  const results = evaluation?.results;
  if (Array.isArray(results)) return flatten(results, results.length, 'evaluate');
  throw invalidArgument(
    `evaluate returned ${kindOf(evaluation)}: return { results, effect }, with an array of results`,
  );
}
