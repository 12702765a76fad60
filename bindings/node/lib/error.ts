/** Errors: one class for all of them, with a `code` that says the cause. */

import { NUMBERS, type Code, type Leader, type Outcome } from './interface/error';
import { jsonOf, withJson } from './json';
import type { NativeError } from './native';

/** A failed call of this library. Every promise rejects with one, and every method throws one. */
export class LibraftError extends Error {
  /** `'AbortError'` if the call was ended by its `signal`. */
  override readonly name: 'LibraftError' | 'AbortError';
  /**
   * The cause, such as `'NOT_LEADER'`. {@link Code} explains each. An aborted call has
   * `'ABORT_ERR'`, as in Node.js itself.
   */
  readonly code: Code | 'ABORT_ERR';
  /** The number of the code, which logs of other languages show; 0 for `'ABORT_ERR'`. */
  readonly number: number;
  /**
   * The outcome of the call. `'rejected'`: it had no effect, and never will. `'unknown'`: it may
   * have taken effect, or may still do so; check the state machine before you retry.
   */
  readonly outcome: Outcome;
  /** Whether the same call can succeed later, and cannot apply anything twice. */
  readonly retriable: boolean;
  /** The leader, if the error is about leadership and the leader is known. */
  readonly leader: Leader | undefined;

  /** @internal */
  constructor(
    code: Code | 'ABORT_ERR',
    message: string,
    details: Partial<NativeError> & { cause?: unknown } = {},
  ) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.name = code === 'ABORT_ERR' ? 'AbortError' : 'LibraftError';
    this.code = code;
    this.number = code === 'ABORT_ERR' ? 0 : NUMBERS[code];
    this.outcome = details.outcome ?? 'rejected';
    this.retriable = details.retriable ?? false;
    this.leader = details.leader && withJson(details.leader);
  }

  /** What `JSON.stringify` writes. */
  toJSON(): Pick<LibraftError, 'name' | 'message' | 'code' | 'number' | 'outcome' | 'retriable'> {
    return jsonOf({ ...this, message: this.message }) as LibraftError;
  }
}

/** @internal The error that the native half describes; `cause` is what a callback threw. */
export function fromNative(error: NativeError, cause?: unknown): LibraftError {
  return new LibraftError(error.code, error.message, { ...error, cause });
}

/**
 * A copy of an error for use within a result. `structuredClone` drops `code` and `outcome` from an
 * object that the constructor of `Error` has made, and fails on some values of `cause`.
 *
 * @internal
 */
export function asResult(error: LibraftError): LibraftError {
  const properties = Object.getOwnPropertyDescriptors<object>(error);
  return Object.create(LibraftError.prototype, {
    ...properties,
    message: { ...properties['message'], enumerable: true },
    stack: { value: error.stack, writable: true, configurable: true },
  }) as LibraftError;
}

/** @internal */
export function isNativeError(answer: object): answer is NativeError {
  return 'retriable' in answer;
}

/** @internal */
export function invalidArgument(message: string): LibraftError {
  return new LibraftError('INVALID_ARGUMENT', message);
}
