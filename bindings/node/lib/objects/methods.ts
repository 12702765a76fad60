/**
 * Which method a call names, and how it runs.
 *
 * @internal
 */

import { invalidArgument, kindOf } from '../error';
import { keyOf, marksOf, migrationsOf, type Mark } from './class';
import { contextAs, currentContext, type Context, type Schedule } from './context';
import { isPlain, parse, revive, toMessage } from './message';
import type { Draft } from './native';
import { Types } from './types';

export const NO_CALL = 'this is not a call of a replicated object, or exceeds its limits';
const ARGUMENTS_MAX = 1024;

export type Call = { mark: Mark; args: unknown[] };

const camelCase = (name: string) => name.replace(/\B_([a-z\d])/g, (_, next) => next.toUpperCase());

/** Keyword arguments become a last object. Returns undefined if this is no call. */
export function argumentsOf({ method, args = [], kwargs = {} }: any): unknown[] | undefined {
  const isRecord = kwargs !== null && Object.getPrototypeOf(kwargs) === Object.prototype;
  if (typeof method !== 'string' || !Array.isArray(args) || !isRecord) return undefined;
  const keywords = Object.entries(kwargs).map(([key, value]) => [camelCase(key), value]);
  return keywords.length > 0 ? [...args, Object.fromEntries(keywords)] : args;
}

/** Only the source of a function tells whether it has defaults or a rest parameter. */
export function takesMore(method: Function, count: number): boolean {
  // The stack limits the number of arguments, and not alike on all members.
  return count > method.length && count <= ARGUMENTS_MAX && /^[^)]*(=|\.\.\.)/.test(String(method));
}

/** The marked methods and the migrations of an object. */
export class ClassMethods {
  /** Whether this thread is inside a method of any object. */
  static isRunning = false;
  readonly marks: Map<string, Mark>;
  readonly migrations: [version: number, name: string][];
  readonly types: Types;
  readonly #functions = new Map<string, Function>();

  constructor(instance: any) {
    this.marks = marksOf(instance?.constructor);
    this.migrations = migrationsOf(instance.constructor);
    this.types = new Types(instance.constructor);
    const marked = [...this.marks.values()].map((mark) => mark.name);
    for (const name of [...marked, ...this.migrations.map(([, name]) => name)]) {
      const isMethod = instance[name]?.constructor.name === 'Function';
      if (!isMethod) throw invalidArgument(`${name} must be a method: not async or a generator`);
      this.#functions.set(name, instance[name]);
    }
  }

  /** Returns the call, or why it is refused. */
  read(text: string, isUnconverted = false): Call | string {
    const message = parse(text) ?? {};
    try {
      // A query must look for the numbers that the commands of such an object have got.
      const misfit = isUnconverted && isPlain(message) ? undefined : revive(message, this.types);
      if (misfit) return misfit;
    } catch {
      return NO_CALL;
    }
    const args = argumentsOf(message);
    if (!args) return NO_CALL;
    const mark = this.marks.get(keyOf(message.method));
    const name = () => JSON.stringify(message.method.slice(0, 100));
    if (!mark) return `there is no method ${name()}`;
    // Any parameter may be optional: TypeScript's `?` leaves no trace.
    const method = this.#functions.get(mark.name)!;
    const fits = args.length <= method.length || takesMore(method, args.length);
    return fits ? { mark, args } : `the arguments do not fit ${name()}`;
  }

  /** Returns the result. A query gets no context. */
  invoke(object: object, { mark, args }: Call, context?: Context): string {
    const value = this.#run(object, mark.name, args, context);
    return JSON.stringify(toMessage({ value }, `the result of ${mark.name}`, this.types));
  }

  migrate(object: object, after: number, context: Context): void {
    for (const [version, name] of this.migrations) {
      if (version > after) this.#run(object, name, [], context);
    }
  }

  #run(object: object, name: string, args: unknown[], context?: Context): unknown {
    ClassMethods.isRunning = true;
    try {
      return contextAs(context, () => this.#functions.get(name)!.apply(object, args));
    } finally {
      ClassMethods.isRunning = false;
    }
  }

  /** The call of a timer. */
  write(command: unknown, args: unknown[]): string {
    const isNamed = ({ name }: Mark) => name === command || this.#functions.get(name) === command;
    const mark = this.marks.values().find(isNamed);
    if (!mark?.isCommand) throw invalidArgument(`a timer needs a command, not ${kindOf(command)}`);
    const text = JSON.stringify(toMessage({ method: mark.name, args }, mark.name, this.types));
    const call = this.read(text);
    if (typeof call === 'string') throw invalidArgument(call);
    return text;
  }
}

/** The context of a command on the leader. Its functions work when they are destructured, too. */
export class CommandContext implements Context {
  readonly index: bigint;
  readonly random = Math.random;
  readonly #methods: ClassMethods;
  readonly #draft: Draft;

  constructor(
    methods: ClassMethods,
    draft: Draft,
    index: number,
    readonly timeMs: number,
    readonly machineVersion: number,
  ) {
    this.index = BigInt(index);
    this.#methods = methods;
    this.#draft = draft;
  }

  readonly callAt: Schedule = (timeMs, command, ...args) => {
    const call = this.#methods.write(command, args);
    return this.#ownDraft().schedule(Math.ceil(checkMs(timeMs)), call);
  };

  readonly callLater: Schedule = (delayMs, command, ...args) => {
    return this.callAt(this.timeMs + checkMs(delayMs), command, ...args);
  };

  readonly cancel = (timer: number) => Number.isInteger(timer) && this.#ownDraft().cancel(timer);

  #ownDraft(): Draft {
    if (currentContext() !== this) throw invalidArgument('the command of this context has ended');
    return this.#draft;
  }
}

function checkMs(ms: number): number {
  if (!Number.isFinite(ms)) throw invalidArgument(`a timer needs milliseconds, not ${kindOf(ms)}`);
  return ms;
}
