/** Replicated objects: the marked methods of an ordinary class. See docs/guides/objects.md. */

import { createHash, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { invalidArgument } from './error';
import { nodeOptionNames } from './generated/options';
import { Client, Group, LibraftError, Node, Refusal, type StoreOptions } from './index';
import type { Bytes, CallOptions, Entry, Id, SnapshotReader, SnapshotWriter } from './index';
import { IS_OBJECT } from './machine-host';
import { checkClass, fromJson, load, save, toJson } from './plain';

/** A class that names its methods in static fields. Those of its base classes count too. */
export interface MarkedClass<T = object> {
  readonly prototype: T;
  /** They change the object. Every member runs them, so they must be deterministic. */
  readonly commands?: readonly string[];
  /** They change nothing. One member runs each, after all completed commands. */
  readonly queries?: readonly string[];
  /** For a command that is added later, the `machineVersion` that has introduced it. */
  readonly machineVersions?: Readonly<Record<string, number>>;
}

/** A command or a query of a proxy. */
export interface Method<Args extends unknown[], Value> {
  /**
   * Rejects with a {@link CommandError} if the method has thrown, with `ENTRY_REFUSED` if it does
   * not exist or take these arguments, with `INVALID_ARGUMENT` if they are not JSON, and with the
   * errors of `propose` or `query`.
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

/** A proxy that owns a node or a client. If a method is called `close`, use `await using`. */
export type Replicated<T, Parts = {}> = Methods<T> &
  Omit<Parts & AsyncDisposable & { close(): Promise<void> }, keyof Methods<T>>;

/** Where {@link connect} finds an object: as in `Client.connect`, or as in `Client.attach`. */
export type ConnectOptions = CallOptions & { groupId?: Id | undefined } & (
    | { addresses: readonly string[]; clientKey?: string | undefined; directory?: never }
    | { directory: string; addresses?: never; clientKey?: never }
  );

/** What a command may depend on, besides its object. It is the same on all members. */
export interface Context {
  readonly index: bigint;
  /** The caller's clock, since the Unix epoch. It may be behind that of an earlier command. */
  readonly timeMs: number;
  readonly machineVersion: number;
  /** Like `Math.random`, from the command's seed. Make no secrets of its numbers. */
  readonly random: () => number;
}

/** A command or a query has thrown. `typeName` and `message` are those of its error. */
export class CommandError extends Error {
  override readonly name = 'CommandError';

  constructor(readonly typeName: string, message: string) {
    super(message);
  }
}

type Mark = { name: string; isCommand: boolean; version: number };

const ARGUMENTS_MAX = 1024;
const MESSAGE_CHARACTERS_MAX = 4096;
const TRIAL_CHARACTERS_MAX = 1 << 20;
const SNAPSHOT_ADVICE = 'snapshots would fail. Use plain data, or write saveSnapshot() yourself';

let current: Context | undefined;

/** The context of the command that is executing. Throws `INVALID_ARGUMENT` elsewhere. */
export function context(): Context {
  if (!current) throw invalidArgument('only a command of a replicated object has a context');
  return current;
}

/**
 * Opens a node that replicates a new object. From now on, use only the result.
 *
 * It does not wait for a leader. The options are those of `Store.open`, and it fails as `Node.open`
 * and `startGroup` do. One process opens a directory, and others {@link connect} to it.
 *
 * @experimental
 */
export async function replicate<T extends object>(instance: T, options: StoreOptions) {
  const machine = new ObjectStateMachine(instance);
  const { members, initialMembers = members ?? [], ...others } = options;
  const ofNode: any = {};
  const ofGroup: any = { groupId: 1, machineVersion: machine.machineVersion, initialMembers };
  for (const [name, value] of Object.entries(others)) {
    if (value !== undefined) (nodeOptionNames.includes(name) ? ofNode : ofGroup)[name] = value;
  }
  const pairs = Array.isArray(initialMembers)
    ? initialMembers.map((member) => [member.nodeId, member.address])
    : [...(initialMembers instanceof Map ? initialMembers : Object.entries(initialMembers))];
  const address = pairs.find(([id]) => `${id}` === `${options.nodeId}`)?.[1];
  if (address && !ofNode.listenAddress && !ofNode.advertisedAddress) {
    ofNode.listenAddress = address;
    if (!address.endsWith(':0')) ofNode.advertisedAddress = address;
  }
  const node = await Node.open(ofNode);
  try {
    const group = node.startGroup(ofGroup, machine);
    return owning(node, { node, group }, proxy<T>(instance.constructor, group));
  } catch (error) {
    await node.close();
    throw error;
  }
}

/**
 * Reaches an object of either language, by default within 10 s. Only the marks of `type` count.
 *
 * @experimental
 */
export async function connect<T>(type: MarkedClass<T>, options: ConnectOptions) {
  marksOf(type);
  const { addresses, clientKey, directory, groupId, timeoutMs = 10_000, ...others } = options;
  if (!addresses === !directory) throw invalidArgument('give either `addresses` or `directory`');
  const client = addresses
    ? await Client.connect(addresses, clientKey, { timeoutMs, ...others })
    : await Client.attach(directory!, { timeoutMs, ...others });
  return owning(client, { client }, proxy(type, client, groupId));
}

function owning<T, P>(owner: Node | Client, parts: P, methods: Methods<T>): Replicated<T, P> {
  const close = () => owner.close();
  return { close, ...parts, ...methods, [Symbol.asyncDispose]: close };
}

/**
 * Gives the marked methods of a class for a group that runs here, or for one of a client.
 *
 * @experimental
 */
export function proxy<T>(type: MarkedClass<T>, via: Group | Client, groupId: Id = 1): Methods<T> {
  const ids = via instanceof Group ? [] : [groupId];
  const marks = [...marksOf(type).values()];
  return Object.fromEntries(marks.map((mark) => [mark.name, methodOf(mark, via, ids, {})])) as any;
}

/** `ids` is the first argument of a client's calls, and empty for a group. */
function methodOf(mark: Mark, via: any, ids: Id[], given: MethodOptions): Method<any, unknown> {
  const { idempotencyKey, ...limits } = given;
  const encode = (args: unknown[], fields?: object): string => {
    while (args.length > 0 && args.at(-1) === undefined) args.pop();
    try {
      return toJson({ method: mark.name, args, ...fields }, mark.name);
    } catch (error) {
      throw error instanceof TypeError ? invalidArgument(error.message) : error;
    }
  };
  const call = async (...args: unknown[]) => {
    if (!mark.isCommand) return valueOf(await via.query(...ids, encode(args), limits));
    const data = encode(args, { time_ms: Date.now(), seed: randomInt(2 ** 48 - 1) });
    const idempotent = idempotencyKey === undefined;
    return valueOf(await via.propose(...ids, data, { ...given, idempotent }));
  };
  const watch = (...args: unknown[]): AsyncIterableIterator<unknown> => {
    if (limits.timeoutMs !== undefined) throw invalidArgument('end a watch with a `signal`');
    const answers = via.watch(...ids, encode(args), { signal: limits.signal });
    const values = valuesOf(answers);
    // The `return` of a generator alone would wait for the next change.
    const end = values.return.bind(values);
    return Object.assign(values, { return: () => answers.return().then(end) });
  };
  const options = (more: MethodOptions) => methodOf(mark, via, ids, { ...given, ...more });
  return Object.assign(call, { watch, options });
}

async function* valuesOf(answers: AsyncIterable<{ result: Uint8Array }>) {
  for await (const answer of answers) yield valueOf(answer);
}

function valueOf(answer: { result: Uint8Array }): unknown {
  const result = fromJson(answer.result);
  if (!result) throw invalidArgument("the group's state machine is not a replicated object");
  if (result.error) throw new CommandError(result.error.type, result.error.message);
  if (result.refused) throw new LibraftError('ENTRY_REFUSED', result.refused);
  return result.value;
}

/** `add_item` and `addItem` are the same name. */
const keyOf = (name: string) => (name.slice(0, 1) + name.slice(1).replace(/_/g, '')).toLowerCase();

const camelCase = (name: string) => name.replace(/\B_([a-z\d])/g, (_, next) => next.toUpperCase());

/** A class and its base classes, the oldest first. */
function lineageOf(type: any): any[] {
  return type?.prototype ? [...lineageOf(Object.getPrototypeOf(type)), type] : [];
}

/** By their keys. */
function marksOf(type: MarkedClass<any>): Map<string, Mark> {
  const lineage = lineageOf(type);
  const versions = Object.assign({}, ...lineage.map((base) => base.machineVersions));
  const commands: string[] = lineage.flatMap((base) => base.commands ?? []);
  const marks = new Map<string, Mark>();
  for (const name of new Set([...commands, ...lineage.flatMap((base) => base.queries ?? [])])) {
    if (/^(_|then$)/.test(name) || name in Object.prototype || marks.has(keyOf(name))) {
      throw invalidArgument(`${name} must be public, and differ by more than case and \`_\``);
    }
    const isCommand = commands.includes(name);
    marks.set(keyOf(name), { name, isCommand, version: versions[name] ?? 0 });
  }
  const stray = Object.keys(versions).find((name) => !commands.includes(name));
  if (stray) throw invalidArgument(`${stray} is in \`machineVersions\`, but not in \`commands\``);
  if (marks.size === 0) throw invalidArgument('the class has no static `commands` or `queries`');
  return marks;
}

/**
 * The state machine of a new object, for `startGroup`, a catalog or a test.
 *
 * Throws `INVALID_ARGUMENT` if the default snapshot cannot hold the object. A class replaces that
 * snapshot with the methods `saveSnapshot` and `restoreSnapshot` of a state machine.
 *
 * @experimental
 */
export class ObjectStateMachine {
  /** The newest version that a command names: pass it to `startGroup`. */
  readonly machineVersion: number;
  /**
   * What the methods run on. With the default snapshot it is a restored copy, so that state which
   * a snapshot lacks, such as a compiled `#private` field, fails at its first use.
   */
  readonly object: any;
  /** @internal */
  readonly [IS_OBJECT] = true;
  readonly #marks: Map<string, Mark>;
  /** The default snapshot of the new object, unless the class has its own. */
  readonly #initial: { names: string[]; lines: string[] } | undefined;
  /** How often each command was called, for as long as snapshots are tried. */
  #calls: Map<string, number> | undefined;

  constructor(instance: object) {
    const object: any = (this.object = instance);
    if (typeof object !== 'object') throw invalidArgument('replicate an object, not its class');
    this.#marks = marksOf(object?.constructor);
    this.machineVersion = Math.max(...[...this.#marks.values()].map((mark) => mark.version));
    for (const { name } of this.#marks.values()) {
      const isPlain = object[name]?.constructor.name === 'Function';
      if (!isPlain) throw invalidArgument(`${name} must be a method: not async or a generator`);
    }
    if (!object.saveSnapshot !== !object.restoreSnapshot) {
      throw invalidArgument('a class has both saveSnapshot() and restoreSnapshot(), or neither');
    }
    if (object.saveSnapshot) return;
    try {
      for (const base of lineageOf(object.constructor)) checkClass(base);
      this.#initial = { names: Object.keys(object), lines: save(object, []) };
      this.object = Object.create(Object.getPrototypeOf(object));
      load(this.object, this.#initial.lines);
      this.#calls = new Map();
    } catch (error) {
      throw invalidArgument(`${(error as Error).message}: ${SNAPSHOT_ADVICE}`);
    }
  }

  apply(entries: Entry[]): (string | Refusal)[] {
    return entries.map((entry) => this.#execute(entry.data, entry));
  }

  query(data: Uint8Array): string {
    return this.#execute(data) as string;
  }

  #execute(data: Uint8Array, entry?: Entry): string | Refusal {
    const refuse = (refused: string, is_command?: boolean) =>
      entry ? new Refusal(refused) : toJson({ refused, is_command }, '');
    const { method, args = [], kwargs = {}, time_ms, seed } = fromJson(data) ?? {};
    const isRecord = kwargs !== null && Object.getPrototypeOf(kwargs) === Object.prototype;
    const isStamped = [time_ms, seed].every((one) => Number.isSafeInteger(one) && one >= 0);
    if (typeof method !== 'string' || !Array.isArray(args) || !isRecord || (entry && !isStamped)) {
      return refuse('this is not a call of a replicated object, or exceeds its limits');
    }
    const mark = this.#marks.get(keyOf(method));
    const name = JSON.stringify(method.slice(0, 100));
    // An older program, which lacks the command, gives the same refusal.
    if (entry && !(mark?.isCommand && mark.version <= entry.machineVersion)) {
      return refuse(`there is no command ${name} in version ${entry.machineVersion}`);
    }
    if (!mark) return refuse(`there is no method ${name}`);
    if (mark.isCommand && !entry) return refuse(`${name} is not a query`, true);
    const keywords = Object.entries(kwargs).map(([key, value]) => [camelCase(key), value]);
    if (keywords.length > 0) args.push(Object.fromEntries(keywords));
    if (!fits(this.object[mark.name], args.length)) {
      return refuse(`the arguments do not fit ${name}. An optional parameter needs a default`);
    }
    const result = this.#invoke(mark.name, args, entry && contextOf(entry, time_ms, seed));
    if (entry) this.#trySnapshot(mark.name);
    return result;
  }

  #invoke(name: string, args: unknown[], context: Context | undefined): string {
    current = context;
    try {
      return toJson({ value: this.object[name](...args) }, `the result of ${name}`);
    } catch (error: any) {
      if (context && isLocal(error)) throw error;
      const type = error?.name === 'Error' ? error.constructor?.name : error?.name;
      const text = [error?.message, error].find((one) => typeof one === 'string') ?? '';
      const message = text.slice(0, MESSAGE_CHARACTERS_MAX);
      return toJson({ error: { type: typeof type === 'string' ? type : 'Error', message } }, '');
    } finally {
      current = undefined;
    }
  }

  /** Snapshots are rare. So a small state is tried after calls 1, 2, 4, 8... of a command. */
  #trySnapshot(name: string): void {
    const count = (this.#calls?.get(name) ?? 0) + 1;
    if (!this.#calls?.set(name, count) || (count & (count - 1)) !== 0) return;
    try {
      if (save(this.object, []).join('').length < TRIAL_CHARACTERS_MAX) return;
    } catch (error: any) {
      process.emitWarning(`after ${name}, ${error.message}: ${SNAPSHOT_ADVICE}`, 'LibraftWarning');
    }
    this.#calls = undefined;
  }

  async saveSnapshot(writable: SnapshotWriter): Promise<void> {
    if (!this.#initial) return this.object.saveSnapshot(writable);
    for (const line of save(this.object, this.#initial.names)) {
      if (!writable.write(`${line}\n`)) await once(writable, 'drain');
    }
  }

  async restoreSnapshot(readable: SnapshotReader): Promise<void> {
    if (!this.#initial) return this.object.restoreSnapshot(readable);
    const lines = [''];
    for await (const chunk of readable.setEncoding('utf8')) {
      const [rest, ...more] = chunk.split('\n');
      for (const line of [lines.pop() + rest, ...more]) lines.push(line);
    }
    load(this.object, this.#initial.lines);
    const initial = Object.entries(this.object);
    const known = [...load(this.object, lines.slice(0, -1)), ...Object.keys(this.object)];
    // A property that is new in this version keeps its initial value. A deleted one does not.
    for (const [name, value] of initial) if (!known.includes(name)) this.object[name] = value;
  }
}

/** Only the source of a function tells whether it has defaults or a rest parameter. */
function fits(method: Function, count: number): boolean {
  if (count <= method.length) return count === method.length;
  // The stack limits the number of arguments, and not alike on all members.
  return count <= ARGUMENTS_MAX && /^[^)]*(=|\.\.\.)/.test(String(method));
}

function contextOf(entry: Entry, timeMs: number, seed: number): Context {
  let draws = 0;
  const random = () =>
    createHash('sha256').update(`${seed}/${draws++}`).digest().readUIntBE(0, 6) / 2 ** 48;
  return { index: entry.index, timeMs, machineVersion: entry.machineVersion, random };
}

/** Whether another member may execute the same command without this error. */
function isLocal(error: any): boolean {
  // V8 has no codes for these.
  const exhausted = /call stack size|allocation failed|Invalid string length|maximum size/;
  if (error instanceof RangeError && exhausted.test(error.message)) return true;
  if (['ERR_MEMORY_ALLOCATION_FAILED', 'MODULE_NOT_FOUND'].includes(error?.code)) return true;
  return error instanceof LibraftError || (error instanceof Error && 'errno' in error);
}
