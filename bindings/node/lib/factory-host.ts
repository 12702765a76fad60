/**
 * Calls the methods of a program's factory when the catalog requests it, and returns their results,
 * or what they threw, to the native half.
 *
 * @internal
 */

import { addFactory, bridge } from './bridge';
import type { GroupFactory, MachineWithOptions } from './catalog';
import { invalidArgument, LibraftError } from './error';
import { destructions, MachineHost, textOf } from './host';
import { withJson } from './json';
import { checkMachine } from './machine';
import { Kind, type FactoryRequest } from './native';
import { checkGroupOptions, toFunction } from './options';
import { kindOf } from './results';
import { withArchives, type RunningGroups } from './running-groups';

/** The last call for each group, while it runs. It may outlive its node. */
const lastCalls = new Map<string, Promise<void>>();

export class FactoryHost {
  readonly id: number;
  /** Called when the catalog has ended. */
  onDropped: () => void = () => undefined;
  readonly #factory: GroupFactory;
  readonly #groups: RunningGroups;
  /** The calls that the factory has not answered yet, by their requests. */
  readonly #pending = new Map<number, AbortController>();
  #stopped = false;

  constructor(factory: GroupFactory, groups: RunningGroups) {
    if (typeof factory !== 'object' || factory === null) {
      throw invalidArgument(`the factory must be an object, not ${kindOf(factory)}`);
    }
    toFunction('`start` of the factory', factory.start);
    toFunction('`delete` of the factory', factory.delete);
    this.#factory = factory;
    this.#groups = groups;
    this.id = addFactory(this);
  }

  /** Calls the method that a request is for. */
  async answer(request: FactoryRequest): Promise<void> {
    const key = this.#groups.keyOf(request.group.groupId);
    const previous = lastCalls.get(key);
    const call = this.#call(request, previous).then(() => previous);
    lastCalls.set(key, call);
    await call;
    if (request.guard) bridge.done(request.guard);
    if (lastCalls.get(key) === call) lastCalls.delete(key);
  }

  async #call({ kind, request, group }: FactoryRequest, previous?: Promise<void>): Promise<void> {
    if (this.#stopped) return bridge.abandon(request);
    const controller = new AbortController();
    const { signal } = controller;
    const { groupId } = group;
    this.#pending.set(request, controller);
    if (previous !== undefined) await previous;
    // The native half knows nothing of a state machine that has never started.
    for (const ended of destructions(this.#groups.keyOf(groupId))) await ended;
    if (this.#stopped) return;
    try {
      if (kind === Kind.FactoryStart) {
        this.#start(request, groupId, await this.#factory.start(withJson(group), signal));
      } else {
        this.#groups.release(groupId);
        await this.#factory.delete(withJson(group), signal);
        bridge.done(request);
      }
    } catch (error) {
      bridge.fail(request, textOf(error));
    }
    this.#pending.delete(request);
  }

  /** Each attempt makes a new state machine, so one that does not start is destroyed. */
  #start(request: number, groupId: bigint, returned: unknown): void {
    const { machine, options = {} } = hasOptions(returned) ? returned : { machine: returned };
    const checkedMachine = checkMachine(machine);
    const host = new MachineHost(checkedMachine);
    host.key = this.#groups.keyOf(groupId);
    try {
      if (this.#stopped) return host.drop();
      if (typeof options !== 'object') {
        throw invalidArgument(`\`options\` must be an object, not ${kindOf(options)}`);
      }
      const { given, archives } = withArchives(checkGroupOptions({ groupId, ...options }));
      this.#groups.announce(groupId, host, archives);
      bridge.started(request, given, host.id, checkedMachine.kind ?? 'in-memory');
    } catch (error) {
      host.drop();
      throw error;
    }
  }

  /** Called when the node has begun to close, which would wait for a method that never ends. */
  stop(): void {
    this.#stopped = true;
    for (const [request, controller] of this.#pending) {
      bridge.abandon(request);
      // Listeners are code of the program, which must not run in the middle of `close`.
      queueMicrotask(() => controller.abort(new LibraftError('CLOSED', 'the node is closing')));
    }
    this.#pending.clear();
  }
}

function hasOptions(returned: unknown): returned is MachineWithOptions {
  const isObject = typeof returned === 'object' && returned !== null;
  return isObject && 'machine' in returned && !('apply' in returned);
}
