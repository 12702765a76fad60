import { toArgument } from './argument';
import { bridge } from './bridge';
import type { CallOptions } from './call';
import { unwrap } from './decoding';
import { hostFactory, type GroupFactory } from './factory';
import type { Catalog, GroupOptions, NodeOptions } from './generated';
import { NodeCalls } from './generated/calls';
import type { Group } from './group';
import { register } from './handle';
import { Lifetime, open } from './lifetime';
import type { StateMachine } from './machine';
import { hostMachine } from './machine-host';

/**
 * An open node: this process as a member of a cluster. It runs any number of groups. If the program
 * or its worker thread ends while a node is open, the node is closed on the way out.
 */
export class Node extends NodeCalls implements AsyncDisposable {
  readonly #lifetime = new Lifetime();

  /**
   * Opens the data directory, recovers the log, and listens. No group runs yet.
   *
   * Fails with `DIRECTORY_IN_USE`, `WRONG_IDENTITY`, `ADDRESS_IN_USE`, `INSECURE_ADDRESS`, or an
   * error of the disk. By default the call has no timeout. If it ends early, the directory stays in
   * use until the node has opened and closed again.
   */
  static open(options: NodeOptions, callOptions?: CallOptions): Promise<Node> {
    return open('Runtime.open_node', [options], callOptions);
  }

  /**
   * Starts a group, or resumes the one in the data directory. Returns at once: await
   * {@link Group.waitReady}, which also reports a later failure, such as one of `open`.
   *
   * Throws `GROUP_EXISTS`, `INITIAL_MEMBERS_CONFLICT` or `ADDRESS_INVALID`; `BUSY` while a catalog
   * has yet to delete an earlier group with this id; `OPEN_FAILED` if the id is barred.
   */
  startGroup(options: GroupOptions, machine: StateMachine): Group {
    return unwrap(bridge.startGroup(this.external, toArgument(options), hostMachine(machine)));
  }

  /**
   * Starts the {@link Catalog} on this node, and from then on the groups that it gives this node.
   * Returns at once. Throws as `startGroup` does, and `GROUP_EXISTS` if the node has a catalog.
   *
   * @param options Those of the catalog's own group, the same on all nodes. `initialMembers` lists
   * its voters. Any other node waits until it is added to that group, usually as a learner.
   * @experimental
   */
  startCatalog(options: GroupOptions, factory: GroupFactory): Catalog {
    return unwrap(bridge.startCatalog(this.external, toArgument(options), hostFactory(factory)));
  }

  /**
   * Stops all groups, and releases the data directory. Pending calls fail with `CLOSED`. It does
   * not wait for the callbacks of state machines, so you may await it in one. By default the call
   * has no timeout. Closing a closed node does nothing.
   *
   * If a callback has stopped a group, and no call has reported that, this one fails with its
   * error. The node is closed all the same.
   */
  close(options?: CallOptions): Promise<void> {
    return this.#lifetime.close('Node.close', this, options);
  }

  /** Closes the node at the end of the scope of `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Keeps the process alive until `close` is called. Otherwise only pending calls do. */
  ref(): this {
    this.#lifetime.keepAlive?.set(true);
    return this;
  }

  /** Undoes `ref`. */
  unref(): this {
    this.#lifetime.keepAlive?.set(false);
    return this;
  }
}

register(Node);
