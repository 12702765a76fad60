/** The state machine of a replicated object. `libraft_shared::objects` decides what runs when. */

import { once } from 'node:events';
import { Alarm } from '../alarm';
import type { Awaitable } from '../callback';
import type { Entry } from '../columns';
import { describeBriefly, describeCause, invalidArgument } from '../error';
import type { Batch, Evaluation } from '../evaluation';
import type { SnapshotReader, SnapshotWriter } from '../machine';
import { IS_OBJECT } from '../machine-host';
import type { External } from '../native';
import { checkClass, save, textOf } from '../plain';
import { Refusal } from '../results';
import { lineageOf } from './class';
import { NotYet, resultOf } from './errors';
import { ClassMethods, CommandContext, type Call } from './methods';
import { addon, type NativeObject, type Outcome } from './native';
import { restoreOwn, saveOwn, SnapshotLayout } from './own-snapshot';
import { UnreadableError } from './record';
import { RecordLayout, type Layout } from './transaction';
import type { Types } from './types';
import { execute, restoreDefault } from './unconverted';

/** A view of the state, which yields its snapshot. */
export interface ObjectSnapshot {
  nextChunk(): Uint8Array | string | null;
  release(): void;
}

/**
 * The state machine of a new object, for `startGroup`, a catalog or a test.
 *
 * Throws `INVALID_ARGUMENT` if the object cannot be stored. A class that has the methods
 * `saveSnapshot` and `restoreSnapshot` of a state machine is stored as what they write.
 *
 * @experimental
 */
export class ObjectStateMachine {
  readonly kind = 'concurrent';
  /** It evaluates once its group has feature level 3, whatever the version. */
  readonly evaluatesFrom: number = Infinity;
  readonly alarm = new Alarm();
  /** The newest version that a command names: pass it to `startGroup`. */
  readonly machineVersion: number;
  /** @internal */
  readonly types: Types;
  readonly #methods: ClassMethods;
  readonly #native: NativeObject;
  readonly #layout: Layout;
  /** The properties that the constructor sets. */
  readonly #names: string[];
  /** The object that has had commands or a restore, until the records hold it. */
  #unconverted: object | undefined;

  constructor(instance: object) {
    const object: any = instance;
    if (typeof object !== 'object') throw invalidArgument('replicate an object, not its class');
    this.#methods = new ClassMethods(object);
    const { marks, migrations, types } = this.#methods;
    this.types = types;
    this.machineVersion = Math.max(...marks.values().map((mark) => mark.version));
    if (!object.saveSnapshot !== !object.restoreSnapshot) {
      throw invalidArgument('a class has both saveSnapshot() and restoreSnapshot(), or neither');
    }
    this.#names = object.saveSnapshot ? [] : Object.keys(object);
    const [min, max] = [(migrations[0]?.[0] ?? 1) - 1, migrations.at(-1)?.[0] ?? 0];
    this.#native = new addon.NativeObject(this.alarm.external, min, max, this.#names);
    if (object.saveSnapshot) {
      this.#layout = new SnapshotLayout(this.#native, object);
      return;
    }
    try {
      for (const base of lineageOf(object.constructor)) checkClass(base);
      this.#layout = new RecordLayout(this.#native, types, object);
    } catch (error) {
      const advice = 'Use plain properties and methods, or write saveSnapshot() yourself';
      throw invalidArgument(`the object cannot be stored: ${(error as Error).message}. ${advice}`);
    }
  }

  /** @internal */
  [IS_OBJECT](): External | undefined {
    return this.apply === ObjectStateMachine.prototype.apply ? this.#native.shared() : undefined;
  }

  async evaluate({ requests, timeMs, index, term, machineVersion }: Batch): Promise<Evaluation> {
    const native = this.#native;
    native.beginBatch(requests, timeMs, Number(index), Number(term));
    for (let step; (step = native.nextStep()); ) {
      const context = new CommandContext(this.#methods, native, step[0], step[1], machineVersion);
      const [outcome, text] = Array.isArray(step[2])
        ? await this.#prepare(context, step[2], step[3] as number)
        : await this.#call(context, step[2], step[3] as boolean);
      if (outcome === 'refused' && step[3] === true) warn(`a timer is postponed: ${text}`);
      native.endStep(outcome, text);
    }
    const [results, effect] = native.endBatch();
    return { results: results.map((it) => (Array.isArray(it) ? new Refusal(it[0]) : it)), effect };
  }

  async #prepare(context: CommandContext, lacks: string[], version: number): Promise<Ended> {
    const index = Number(context.index);
    const prepare = (object: object) => {
      this.#layout.initialise(object, lacks);
      this.#methods.migrate(object, version, context);
      return '';
    };
    try {
      const purpose = this.#unconverted ? 'conversion' : 'migration';
      if (!this.#native.hasBegun()) await this.#layout.store(await this.#object(), purpose, index);
      return ['returned', await this.#layout.run(prepare, 'migration', index)];
    } catch (error) {
      warn(`the state cannot be stored or migrated: ${describeCause(error)}`);
      return ['refused', `the state cannot be stored or migrated: ${describeBriefly(error)}`];
    }
  }

  async #call(context: CommandContext, text: string, isTimer: boolean): Promise<Ended> {
    const call = this.#methods.read(text);
    if (typeof call === 'string') return ['refused', call];
    if (!call.mark.isCommand) return this.#ask(call, []);
    try {
      const command = (object: object) => this.#methods.invoke(object, call, context);
      return ['returned', await this.#layout.run(command, 'command', Number(context.index))];
    } catch (error) {
      if (error instanceof UnreadableError) return ['refused', error.message];
      if (error instanceof NotYet) return ['not yet', ''];
      if (isTimer) warn(`the timer of ${call.mark.name} has thrown ${describeCause(error)}`);
      return ['raised', resultOf(error, this.types)];
    }
  }

  /** It returns no promise if it need not, so that many queries run in one turn. */
  query(data: Uint8Array): Awaitable<string> {
    const step = this.#native.beginQuery(data);
    if (typeof step === 'string') return step;
    const call = this.#methods.read(textOf(data), this.#unconverted !== undefined);
    if (typeof call !== 'string' && call.mark.isCommand) {
      const refused = `"${call.mark.name}" is not a query`;
      return this.#native.endQuery(JSON.stringify({ refused, is_command: true }));
    }
    const end = ([outcome, text]: Ended) => {
      if (outcome !== 'refused') return this.#native.endQuery(text);
      // The leader may have a newer class.
      if (step) return this.#native.passQueryOn(text);
      return this.#native.endQuery(JSON.stringify({ refused: text }));
    };
    const ended = typeof call === 'string' ? (['refused', call] as Ended) : this.#ask(call, step);
    return Array.isArray(ended) ? end(ended) : ended.then(end);
  }

  /** Without `lacks`, the state has not begun. */
  #ask(call: Call, lacks: string[] | null): Awaitable<Ended> {
    const query = (object: object) => {
      if (lacks) this.#layout.initialise(object, lacks);
      return this.#methods.invoke(object, call);
    };
    const fail = (error: unknown): Ended => {
      if (error instanceof UnreadableError) return ['refused', error.message];
      return ['queried', resultOf(error, this.types)];
    };
    try {
      const text = lacks ? this.#layout.run(query, 'query') : this.#object().then(query);
      if (typeof text === 'string') return ['queried', text];
      return text.then((it): Ended => ['queried', it], fail);
    } catch (error) {
      return fail(error);
    }
  }

  async apply(entries: Entry[]): Promise<(string | Refusal | undefined)[]> {
    const results = [];
    for (const entry of entries) {
      if (entry.isEffect) this.#native.apply(Number(entry.index), entry.data);
      results.push(entry.isEffect ? undefined : await this.#execute(entry));
    }
    if (this.#native.hasBegun()) this.#unconverted = undefined;
    return results;
  }

  async #execute(entry: Entry): Promise<string | Refusal> {
    if (this.#native.hasBegun()) return new Refusal('the object takes only requests now');
    const object = await this.#object();
    const result = execute(object, this.#methods.marks, entry);
    if (!this.#unconverted && !(result instanceof Refusal)) {
      this.#unconverted = object;
      this.#native.setUnconverted(this.#names);
    }
    return result;
  }

  /** The state, until the records hold it. */
  async #object(): Promise<object> {
    return this.#unconverted ?? this.#layout.create();
  }

  /** Until the state has begun, a member below feature level 3 may have to read the snapshot. */
  async prepareSnapshot(): Promise<ObjectSnapshot> {
    // The older format has no version, so a new object would be migrated after a restore.
    const isOlder = this.#unconverted || this.#methods.migrations.length === 0;
    if (this.#native.hasBegun() || !isOlder) return this.#native.snapshot();
    try {
      if (this.#native.hasParts()) throw new Error('the object is being converted to records');
      const object = await this.#object();
      const chunks: Iterable<Buffer | string> =
        this.#layout instanceof SnapshotLayout
          ? [await saveOwn(object)]
          : save(object, this.#names).map((line) => `${line}\n`);
      const rest = Iterator.from(chunks);
      return { nextChunk: () => rest.next().value ?? null, release: () => undefined };
    } catch (error) {
      // A new object has no state to lose, and may hold what only records can.
      if (!this.#unconverted) return this.#native.snapshot();
      throw error;
    }
  }

  async saveSnapshot(writable: SnapshotWriter, snapshot: ObjectSnapshot): Promise<void> {
    for (let chunk; (chunk = snapshot.nextChunk()) !== null; ) {
      if (writable.write(chunk)) continue;
      if (writable.errored) throw writable.errored;
      await once(writable, 'drain');
    }
  }

  releaseSnapshot(snapshot: ObjectSnapshot): void {
    snapshot.release();
  }

  async restoreSnapshot(readable: SnapshotReader): Promise<void> {
    const loader = new addon.NativeObjectLoader();
    const magic = loader.magic();
    const chunks: Buffer[] = [];
    let hasRecords = false;
    for await (const chunk of readable) {
      if (hasRecords) {
        loader.push(chunk);
        continue;
      }
      chunks.push(chunk);
      hasRecords = Buffer.concat(chunks, magic.length).equals(magic);
      if (hasRecords) loader.push(Buffer.concat(chunks).subarray(magic.length));
    }
    this.#unconverted = undefined;
    if (hasRecords) return this.#native.restore(loader);
    const object = await this.#layout.create();
    let names = this.#names;
    if (this.#layout instanceof SnapshotLayout) {
      await restoreOwn(object, Buffer.concat(chunks), readable.info);
    } else {
      names = restoreDefault(object, Buffer.concat(chunks));
    }
    this.#unconverted = object;
    this.#native.setUnconverted(names);
  }
}

type Ended = [Outcome, text: string];

function warn(message: string): void {
  process.emitWarning(message, 'LibraftWarning');
}
