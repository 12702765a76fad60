/** The factory of a catalog, which the program supplies. */

import { toArgument } from './argument';
import { addHost, bridge } from './bridge';
import { checkMethods, respond, type Awaitable } from './callback';
import type { CatalogGroup, GroupOptions } from './generated';
import type { StateMachine } from './machine';
import { hostMachine } from './machine-host';

/**
 * Supplies the state machines of the groups that the catalog gives this node, and deletes their
 * states.
 *
 * Up to 32 calls are pending at once, never two for one group id, so a method must not await a call
 * of the catalog. If one fails, so does the node's health, and the call is repeated. Closing the
 * node does not wait for a call.
 *
 * @experimental
 */
export interface GroupFactory {
  /**
   * Returns a new state machine for a group that is about to start on this node: after its
   * creation, a move, or a restart of the node. Leave its files to its `open`.
   */
  start(group: CatalogGroup): Awaitable<StateMachine | MachineWithOptions>;

  /**
   * Deletes the state of a group that was deleted or moved away, durably. `destroy` of its state
   * machine has ended. The id does not start on this node again until this has succeeded. After a
   * rejected promise, it is repeated only when the process has restarted.
   *
   * It is repeated after a crash, and also called if the group never started here. So a state that
   * does not exist is no error.
   */
  delete(group: CatalogGroup): Awaitable<unknown>;
}

/**
 * What {@link GroupFactory.start} returns to set options.
 *
 * @experimental
 */
export interface MachineWithOptions {
  /** The group's state machine. */
  machine: StateMachine;
  /** The catalog decides on the id and the members, and its groups begin empty. */
  options?: Omit<GroupOptions, 'groupId' | 'initialMembers' | 'restoreFrom'> | undefined;
}

/** Checks a factory, and registers it. Pass the result to the native half. */
export function hostFactory(factory: GroupFactory): number {
  checkMethods('the factory', factory, ['start', 'delete']);
  return addHost({
    serve(method, request, args) {
      const group: CatalogGroup = args[0];
      if (method === 'delete') return respond(request, () => factory.delete(group));
      const start = (result: any): void => {
        const hasOptions = result?.machine && !result.apply;
        const { machine, options }: MachineWithOptions = hasOptions ? result : { machine: result };
        const all = toArgument({ groupId: group.groupId, ...options });
        bridge.started(request, all, hostMachine(machine));
      };
      return respond(request, () => factory.start(group), start);
    },
  });
}
