/** The caller's side of a replicated object. */

import { randomInt } from 'node:crypto';
import type { Bytes, Id } from '../argument';
import { withDeadline, type CallOptions } from '../call';
import type { Client } from '../client';
import { invalidArgument, LibraftError } from '../error';
import { Group } from '../group';
import type { QueryWatch } from '../iterators';
import { textOf } from '../plain';
import { marksOf, type Mark, type MarkedClass } from './class';
import { errorOf } from './errors';
import { isPlain, parse, revive, toMessage } from './message';
import { ClassMethods } from './methods';
import { Types } from './types';

/** A command or a query of a proxy. */
export interface Method<Args extends unknown[], Value> {
  /**
   * Rejects with a {@link CommandError} if the method has thrown, with `ENTRY_REFUSED` if it does
   * not exist or take these arguments, with `INVALID_ARGUMENT` if they cannot be sent, with
   * `TIMEOUT` if a command still waits after `timeoutMs`, by default 10 s, and with the errors of
   * `propose` or `query`.
   */
  (...args: Args): Promise<Value>;
  /**
   * The same method with limits, or a key with which any process may repeat a command. That key
   * with another method or other arguments is `IDEMPOTENCY_CONFLICT`.
   */
  options(options: MethodOptions): Method<Args, Value>;
  /** Yields the result of a query, and then each one that differs. It may skip some. */
  watch(...args: Args): AsyncIterableIterator<Value>;
}

export type MethodOptions = CallOptions & { idempotencyKey?: Bytes | undefined };

/** The methods of a proxy. Only the marked ones exist. */
export type Methods<T> = { [K in keyof T as T[K] extends Function ? K : never]: MethodOf<T[K]> };

type MethodOf<F> = F extends (...args: infer Args) => infer Value ? Method<Args, Value> : never;

const WAIT_MS_DEFAULT = 10_000;
/** An attempt that times out has an unknown outcome, so the last one gets this much. */
const ATTEMPT_MS_MIN = 1000;
const NOT_YET = /not yet, at revision (\d+)$/;
/** The answer of a member that has yet to get the leader's first state, but for this field. */
const ASK_LEADER = /^\{"ask_leader":0,?/;

/**
 * Gives the marked methods of a class for a group that runs here, or for one of a client.
 *
 * @experimental
 */
export function proxy<T>(type: MarkedClass<T>, via: Group | Client, groupId: Id = 1): Methods<T> {
  return proxyWith(new Types(type), type, via, groupId);
}

/** @internal */
export function proxyWith<T>(
  types: Types,
  type: MarkedClass<T>,
  via: Group | Client,
  groupId: Id = 1,
): Methods<T> {
  const target = { types, via, ids: via instanceof Group ? [] : [groupId] };
  const marks = [...marksOf(type).values()];
  return Object.fromEntries(marks.map((mark) => [mark.name, methodOf(target, mark, {})])) as any;
}

/** `ids` is the first argument of a client's calls, and empty for a group. */
type Target = { types: Types; via: any; ids: Id[] };

function methodOf(target: Target, mark: Mark, given: MethodOptions): Method<any, unknown> {
  const { types, via, ids } = target;
  const { idempotencyKey, ...limits } = given;
  const hasLimits = Object.keys(limits).length > 0;
  const ofCommand = { ...given, idempotent: idempotencyKey === undefined };
  const encode = (args: unknown[]) => {
    while (args.length > 0 && args.at(-1) === undefined) args.pop();
    try {
      return toMessage({ method: mark.name, args }, mark.name, types);
    } catch (error) {
      throw error instanceof TypeError ? invalidArgument(error.message) : error;
    }
  };
  const command = async (args: unknown[]) => {
    const call = encode(args);
    // Members below feature level 3 need the stamps. They would not revive, so they must refuse.
    if (isPlain(call)) Object.assign(call, { time_ms: Date.now(), seed: randomInt(2 ** 48 - 1) });
    return valueOf(await propose(target, JSON.stringify(call), ofCommand), types);
  };
  const query = async (args: unknown[]) => {
    const data = JSON.stringify(encode(args));
    const remaining = hasLimits ? withDeadline(limits) : () => limits;
    const answer = await via.query(...ids, data, hasLimits ? limits : undefined);
    return valueOf(await confirm(target, data, answer, remaining), types);
  };
  const call = (...args: unknown[]) => {
    // A rejected promise would not fail the method, which cannot await it.
    if (ClassMethods.isRunning) {
      throw invalidArgument(`a method cannot call a proxy: call this.${mark.name}() instead`);
    }
    return mark.isCommand ? command(args) : query(args);
  };
  const watch = (...args: unknown[]): AsyncIterableIterator<unknown> => {
    if (limits.timeoutMs !== undefined) throw invalidArgument('end a watch with a `signal`');
    const data = JSON.stringify(encode(args));
    const answers: QueryWatch = via.watch(...ids, data, { signal: limits.signal });
    const values = valuesOf(target, data, answers, limits);
    // The `return` of a generator alone would wait for the next change.
    const end = values.return.bind(values);
    return Object.assign(values, { return: () => answers.return().then(() => end()) });
  };
  const options = (more: MethodOptions) => methodOf(target, mark, { ...given, ...more });
  return Object.assign(call, { watch, options });
}

/** Calls a command again after each change of the state, for as long as it answers "not yet". */
async function propose({ via, ids }: Target, data: string, options: CallOptions): Promise<string> {
  const began = performance.now();
  const timeoutMs = options.timeoutMs ?? WAIT_MS_DEFAULT;
  const leftMs = () => Math.max(0, Math.ceil(began + timeoutMs - performance.now()));
  const timeout = () => {
    return new LibraftError('TIMEOUT', 'the command is still waiting', { retriable: true });
  };
  for (let attempt = options; ; ) {
    let revision;
    try {
      return textOf((await via.propose(...ids, data, attempt)).result);
    } catch (error: any) {
      const isRefused = error.code === 'ENTRY_REFUSED' && error.outcome === 'rejected';
      revision = isRefused && NOT_YET.exec(error.message)?.[1];
      if (!revision) throw error;
    }
    await using revisions: QueryWatch = via.watch(...ids, 'revision', { signal: options.signal });
    try {
      let next;
      do next = await revisions.next({ timeoutMs: leftMs() });
      while (next.value?.result.toString() === revision);
    } catch (error: any) {
      throw error.code === 'TIMEOUT' ? timeout() : error;
    }
    if (leftMs() === 0) throw timeout();
    attempt = { ...options, timeoutMs: Math.max(leftMs(), ATTEMPT_MS_MIN) };
  }
}

/** Returns the text of an answer, or the leader's if the member asks for it and it answers. */
async function confirm(
  { via, ids }: Target,
  data: string,
  answer: { result: Uint8Array },
  limits: () => CallOptions,
): Promise<string> {
  const text = textOf(answer.result);
  if (!text.includes('"ask_leader"') || parse(text)?.ask_leader === undefined) return text;
  try {
    return textOf((await via.propose(...ids, data, limits())).result);
  } catch (error: any) {
    if (!['ENTRY_REFUSED', 'PERMISSION_DENIED'].includes(error.code)) throw error;
    return text.replace(ASK_LEADER, '{');
  }
}

async function* valuesOf(target: Target, data: string, answers: QueryWatch, limits: CallOptions) {
  let last;
  for await (const answer of answers) {
    const text = await confirm(target, data, answer, () => limits);
    if (text !== last) yield valueOf(text, target.types);
    last = text;
  }
}

function valueOf(text: string, types: Types): unknown {
  const result = parse(text);
  if (!result) throw invalidArgument("the group's state machine is not a replicated object");
  revive(result, types);
  if (result.error) throw errorOf(result.error, types);
  if (result.refused) throw new LibraftError('ENTRY_REFUSED', result.refused);
  return result.value;
}
