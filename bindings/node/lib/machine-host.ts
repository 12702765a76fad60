/** Calls the callbacks of a state machine when the native half requests it. */

import { Alarm } from './alarm';
import { toArgument } from './argument';
import { addHost, bridge, drain, wake, type Host } from './bridge';
import { checkMethods, failBriefly, notify, respond } from './callback';
import { Columns } from './columns';
import { describeCause, invalidArgument, kindOf } from './error';
import { isHostFault, resultsOf, type EvaluatingStateMachine, type Evaluation } from './evaluation';
import type { OnDiskStateMachine, StateMachine } from './machine';
import type { External, HostedMachine, Rows } from './native';
import { flatten } from './results';
import { Reader, Writer } from './snapshot';

/** For each kind, the callbacks that it needs, and those that only other kinds have. */
const KINDS = {
  'in-memory': { needed: [], unused: ['sync', 'prepareSnapshot', 'releaseSnapshot'] },
  concurrent: { needed: ['prepareSnapshot'], unused: ['sync'] },
  'on-disk': { needed: ['open', 'sync', 'prepareSnapshot'], unused: [] },
} as const;

/**
 * Marks the state machine of a replicated object, whose calls differ in their time and seed. It is
 * a method that returns the records, if the native half may apply effects to them by itself.
 */
export const IS_OBJECT = Symbol('replicated object');

/** Has all callbacks. */
type AnyMachine = OnDiskStateMachine &
  EvaluatingStateMachine & { alarm?: unknown; [IS_OBJECT]?: () => External | undefined };

/** Checks a state machine, and registers it. Pass the result to the native half. */
export function hostMachine(given: StateMachine): HostedMachine {
  const kind = given?.kind ?? 'in-memory';
  if (!Object.hasOwn(KINDS, kind)) {
    const kinds = Object.keys(KINDS).join(', ');
    throw invalidArgument(`the kind of a state machine must be one of ${kinds}, not '${kind}'`);
  }
  const machine = given as AnyMachine;
  const what = `a state machine of kind '${kind}'`;
  checkMethods(what, machine, ['apply', 'saveSnapshot', 'restoreSnapshot', ...KINDS[kind].needed]);
  const unused = KINDS[kind].unused.find((name) => machine[name] !== undefined);
  if (unused) throw invalidArgument(`${unused}() of ${what} is never called: is its kind correct?`);
  const evaluatesFrom = evaluatesFromOf(machine);
  const alarm = machine.alarm instanceof Alarm ? machine.alarm.external : undefined;
  const hasConcurrentQueries = Boolean(machine.concurrentQueries);
  const host = addHost(new MachineHost(machine));
  const records = machine[IS_OBJECT]?.();
  return [host, kind, hasConcurrentQueries, evaluatesFrom, alarm, IS_OBJECT in machine, records];
}

function evaluatesFromOf(machine: AnyMachine): number | undefined {
  const version = machine.evaluatesFrom ?? undefined;
  if (version === undefined || IS_OBJECT in machine) return version;
  if (!Number.isInteger(version) || version < 0 || version >= 2 ** 32) {
    throw invalidArgument(`evaluatesFrom must be a machineVersion, not ${kindOf(version)}`);
  }
  checkMethods('a state machine with evaluatesFrom', machine, ['evaluate']);
  return version;
}

function failEvaluation(request: number, error: unknown, isSynchronous: boolean): void {
  if (isHostFault(error)) bridge.failHost(request, describeCause(error));
  else failBriefly(request, error, isSynchronous);
}

class MachineHost implements Host {
  readonly #machine: AnyMachine;
  /** The prepared snapshots, by the requests that made them. */
  readonly #views = new Map<number, unknown>();
  readonly #streams = new Set<Reader | Writer>();
  /** The calls of `releaseSnapshot` that have not settled. */
  readonly #releases = new Set<Promise<void>>();
  #isStopped = false;

  constructor(machine: AnyMachine) {
    this.#machine = machine;
  }

  serve(method: string, request: number, args: any[]): void {
    // A late answer makes `destroy` due, and the process must not end before that is delivered.
    void this.#serve(method, request, args)?.then(() => {
      if (this.#isStopped) setImmediate(wake);
      // The answer has made the next query due, which need not wait for a turn of the event loop.
      else if (method === 'query') drain();
    });
  }

  drop(guard: number): void {
    const destroy = () => this.#machine.destroy?.();
    void notify('destroy', destroy, () => bridge.destroyed(guard));
  }

  #serve(method: string, request: number, args: any[]): Promise<void> | void {
    const machine = this.#machine;
    switch (method) {
      case 'apply':
        return this.#apply(request, new Columns(args as Rows));
      case 'evaluate':
        return this.#evaluate(request, new Columns(args as Rows));
      case 'query':
        return this.#query(request, args[0]);
      case 'open':
        return respond(
          request,
          () => machine.open?.(),
          (index) => bridge.answer(request, machine.kind === 'on-disk' ? toArgument(index) : 0),
        );
      case 'sync':
        return respond(request, () => machine.sync());
      case 'prepareSnapshot':
        return this.#prepare(request);
      case 'saveSnapshot': {
        const [isComparison, key] = args;
        const [writer, view] = [new Writer(request, isComparison), this.#views.get(key)];
        return this.#transfer(request, writer, () => machine.saveSnapshot(writer, view));
      }
      case 'restoreSnapshot': {
        const reader = new Reader(request, args[0]);
        const restore = () => machine.restoreSnapshot(reader);
        const afterReleases = () => Promise.all(this.#releases).then(restore);
        return this.#transfer(request, reader, this.#releases.size > 0 ? afterReleases : restore);
      }
      case 'releaseSnapshot':
        return this.#release(request, args[0]);
      case 'stop':
        this.#isStopped = true;
        for (const stream of this.#streams) stream.cancel();
        return bridge.answer(request);
    }
  }

  #apply(request: number, columns: Columns): Promise<void> | void {
    const entries = columns.entries();
    const answer = (results: unknown): void => {
      const { data, offsets, refused } = flatten(results, columns.count);
      bridge.applied(request, data, offsets, refused);
    };
    return respond(request, () => this.#machine.apply(entries, columns), answer);
  }

  #evaluate(request: number, columns: Columns): Promise<void> | void {
    const answer = (evaluation: Evaluation): void => {
      const { data, offsets, refused } = resultsOf(evaluation);
      bridge.evaluated(request, data, offsets, refused, toArgument(evaluation.effect ?? ''));
    };
    return respond(request, () => this.#machine.evaluate(columns.batch()), answer, failEvaluation);
  }

  /** An answer without a value means that there is no such callback. */
  #query(request: number, data: Buffer): Promise<void> | void {
    if (typeof this.#machine.query !== 'function') return bridge.answer(request);
    const answer = (result: unknown): void => bridge.answer(request, toArgument(result ?? ''));
    return respond(request, () => this.#machine.query?.(data), answer, failBriefly);
  }

  #prepare(request: number): Promise<void> | void {
    const answer = (view: unknown): void => {
      this.#views.set(request, view);
      bridge.answer(request, request);
    };
    return respond(request, () => this.#machine.prepareSnapshot(), answer);
  }

  async #release(request: number, key: number): Promise<void> {
    const view = this.#views.get(key);
    this.#views.delete(key);
    const release = () => this.#machine.releaseSnapshot?.(view);
    const released = notify('releaseSnapshot', release, () => bridge.answer(request));
    this.#releases.add(released);
    await released;
    this.#releases.delete(released);
  }

  async #transfer(request: number, stream: Reader | Writer, callback: () => unknown) {
    this.#streams.add(stream);
    await respond(request, () => Promise.resolve(callback()).then(() => stream.complete()));
    this.#streams.delete(stream);
    stream.destroy();
  }
}
