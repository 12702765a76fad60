/** Replicated objects: the marked methods of an ordinary class. See docs/guides/objects.md. */

import type { Id } from '../argument';
import type { CallOptions } from '../call';
import { Client } from '../client';
import { invalidArgument } from '../error';
import { nodeOptionNames } from '../generated/options';
import { Node } from '../node';
import type { StoreOptions } from '../store';
import { marksOf, type MarkedClass } from './class';
import { ObjectStateMachine } from './machine';
import { proxyWith, type Methods } from './proxy';
import { Types } from './types';

/** A proxy that owns a node or a client. If a method is called `close`, use `await using`. */
export type Replicated<T, Parts = {}> = Methods<T> &
  Omit<Parts & AsyncDisposable & { close(): Promise<void> }, keyof Methods<T>>;

/** Where {@link connect} finds an object: as in `Client.connect`, or as in `Client.attach`. */
export type ConnectOptions = CallOptions & { groupId?: Id | undefined } & (
    | { addresses: readonly string[]; clientKey?: string | undefined; directory?: never }
    | { directory: string; addresses?: never; clientKey?: never }
  );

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
    return owning(node, { node, group }, proxyWith<T>(machine.types, instance.constructor, group));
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
  const types = new Types(type);
  const { addresses, clientKey, directory, groupId, timeoutMs = 10_000, ...others } = options;
  if (!addresses === !directory) throw invalidArgument('give either `addresses` or `directory`');
  const client = addresses
    ? await Client.connect(addresses, clientKey, { timeoutMs, ...others })
    : await Client.attach(directory!, { timeoutMs, ...others });
  return owning(client, { client }, proxyWith(types, type, client, groupId));
}

function owning<T, P>(owner: Node | Client, parts: P, methods: Methods<T>): Replicated<T, P> {
  const close = () => owner.close();
  return { close, ...parts, ...methods, [Symbol.asyncDispose]: close };
}
