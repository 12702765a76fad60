/** How the exception of a method reaches its caller. */

import { lineageOf } from './class';
import { toMessage } from './message';
import { define, type Types } from './types';

const MESSAGE_CHARACTERS_MAX = 4096;
const DETAIL_CHARACTERS_MAX = 16_384;
const BUILT_IN = [AggregateError, EvalError, RangeError, ReferenceError, SyntaxError, TypeError];
/** A `CommandError` sets these itself. */
const RESERVED = ['name', 'message', 'stack', 'typeName'];

const commandErrors = new WeakSet<object>();

/**
 * A command or a query has thrown, and has changed nothing. `typeName`, `message`, the other
 * properties that can be sent, and the end of `stack` are those of its error.
 *
 * It is also an instance of that error's class, if that is built in or in `static types`.
 */
export class CommandError extends Error {
  override readonly name = 'CommandError';

  constructor(
    readonly typeName: string,
    message: string,
  ) {
    super(message);
    commandErrors.add(this);
  }

  /** An object has only one prototype, and that may be the other class's. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this === CommandError) return commandErrors.has(value as object);
    return super[Symbol.hasInstance](value);
  }
}

/**
 * Throw this in a command that must wait. It changes nothing, and its proxy calls it again after
 * the state has changed, until the call's timeout.
 *
 * @experimental
 */
export class NotYet extends Error {
  override readonly name = 'NotYet';
}

/** @internal */
export function briefly(error: any): { type: string; message: string } {
  const type = error?.name === 'Error' ? error.constructor?.name : error?.name;
  const text = [error?.message, error].find((one) => typeof one === 'string') ?? '';
  const message = text.slice(0, MESSAGE_CHARACTERS_MAX);
  return { type: typeof type === 'string' ? type : 'Error', message };
}

/** @internal The result of a method that has thrown. */
export function resultOf(error: any, types: Types): string {
  const write = (error: object) => JSON.stringify(toMessage({ error }, '', types));
  const fields = {};
  let room = DETAIL_CHARACTERS_MAX;
  for (const name of error instanceof Error ? Object.keys(error) : []) {
    try {
      room -= write({ fields: [error[name]] }).length;
      if (room > 0 && !RESERVED.includes(name)) define(fields, name, error[name]);
    } catch {
      // The caller gets the error without this property.
    }
  }
  const bases = lineageOf(error?.constructor).map((base) => String(base.name));
  const stack = typeof error?.stack === 'string' ? error.stack : '';
  const traceback = stack.slice(-DETAIL_CHARACTERS_MAX);
  return write({ ...briefly(error), traceback, bases: bases.reverse(), fields });
}

/** @internal `error` is that of a result, from either language. */
export function errorOf(error: any, types: Types): CommandError {
  const thrown = new CommandError(error.type, error.message);
  if (error.traceback) thrown.stack += `\nThe method has thrown:\n${error.traceback}`;
  for (const [name, value] of Object.entries(error.fields ?? {})) {
    if (!RESERVED.includes(name)) define(thrown, name, value);
  }
  const prototypeOf = (name: string) =>
    types.prototypeOf(name) ?? [...BUILT_IN, URIError].find((it) => it.name === name)?.prototype;
  const own = (error.bases ?? []).map(prototypeOf).find((it: unknown) => it instanceof Error);
  return own ? Object.setPrototypeOf(thrown, own) : thrown;
}
