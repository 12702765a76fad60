/**
 * Converts the statuses and members that the native half returns.
 *
 * @internal
 */

import { asResult, fromNative, isNativeError, type LibraftError } from './error';
import type { MachineHost } from './host';
import type { Leader } from './interface/error';
import type { Member } from './interface/status';
import { withJson } from './json';
import type { NativeError } from './native';

/** Converts the status of a node, or of a group, whose state machine `host` has. */
export function toStatus<S extends { failure?: LibraftError }>(
  answer: object,
  host?: MachineHost,
): S {
  if (isNativeError(answer)) throw fromNative(answer);
  const { failure, warning, backupFailure, leader } = answer as {
    failure?: NativeError;
    warning?: NativeError;
    backupFailure?: NativeError;
    leader?: Leader;
  };
  if (leader !== undefined) withJson(leader);
  if (failure !== undefined) {
    Object.assign(answer, { failure: asResult(host?.errorOf(failure) ?? fromNative(failure)) });
  }
  if (warning !== undefined) Object.assign(answer, { warning: asResult(fromNative(warning)) });
  if (backupFailure !== undefined) {
    Object.assign(answer, { backupFailure: asResult(fromNative(backupFailure)) });
  }
  return withJson(answer) as S;
}

export function toMembers(answer: object): Member[] {
  if (!Array.isArray(answer)) throw fromNative(answer as NativeError);
  return answer.map((member: Member) => withJson(member));
}
