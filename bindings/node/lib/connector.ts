/** Connections that the program supplies. */

import { once } from 'node:events';
import { Socket } from 'node:net';
import { addConnector, bridge } from './bridge';
import { fromNative, invalidArgument, LibraftError } from './error';
import { textOf } from './host';
import type { NodeOptions } from './interface/options';
import type { Awaitable } from './machine';
import type { ConnectRequest, NativeConnector, NativeNode } from './native';
import { kindOf } from './results';

/**
 * Opens a connection to another node: see the option `connector`, and `docs/connections.md`.
 *
 * Returns a TCP or Unix socket. libraft takes the connection over, and destroys the object.
 * Everything that you have written must be flushed by then, and everything that the other end has
 * sent must be read. The socket may still be connecting: libraft then handles its errors, and gives
 * it up when the dial is overdue. But one that you create in a callback needs an `'error'` listener
 * at once. If the function itself waits, give it a timeout: a node for which four calls hang is not
 * dialed.
 *
 * On Windows, a node with a connector fails to open with `UNSUPPORTED`.
 *
 * @param address As the node is listed, or advertises itself. It is not resolved.
 */
export type Connector = (nodeId: bigint, address: string) => Awaitable<Socket>;

/** As in the core. */
const ALREADY_READ_BYTES_MAX = 64 << 10;
/** As in the core, a dial is overdue after the election timeout, but within these limits. */
const [DIAL_MIN_MS, DIAL_MAX_MS] = [2_000, 30_000];

/** @internal Calls the program's connector when the native half requests it. */
export class ConnectorHost {
  #connector: Connector | undefined;
  readonly #timeoutMs: number;
  /** The calls that are not answered yet, each with its socket once that is known. */
  readonly #pending = new Map<number, Socket | undefined>();

  constructor(connector: Connector, { tickMs, electionTicks }: NodeOptions) {
    checkPlatform('the option `connector`');
    this.#connector = connector;
    const electionMs = bridge.electionTimeoutMs({ tickMs, electionTicks });
    this.#timeoutMs = Math.min(Math.max(electionMs, DIAL_MIN_MS), DIAL_MAX_MS);
  }

  /** What the native half gets. Nothing here may refer to it, as with a storage. */
  native(): NativeConnector {
    return bridge.connector(addConnector(this));
  }

  async answer({ request, nodeId, address }: ConnectRequest): Promise<void> {
    // A connect that fails at once emits 'error' in the next tick. That comes after the listener is
    // added only if the connector runs in a microtask.
    await undefined;
    const connector = this.#connector;
    if (connector === undefined) return bridge.abandon(request);
    this.#pending.set(request, undefined);
    let socket: Socket | undefined;
    try {
      socket = toSocket('what it returns', await connector(nodeId, address));
      this.#pending.set(request, socket);
      if (this.#connector === undefined) socket.destroy();
      if (socket.connecting && !socket.destroyed) await connection(socket, this.#timeoutMs);
      if (socket.destroyed) throw socket.errored ?? new Error('its socket is closed');
      const descriptor = descriptorOf('its socket', socket);
      if (socket.writableLength > 0) throw new Error('its socket has writes that are not flushed');
      if (socket.readableLength > 0) throw new Error('its socket has bytes that are not read');
      bridge.connected(request, descriptor);
    } catch (error) {
      // Without the stack: a peer that is down is no defect of the program.
      bridge.fail(request, messageOf(error));
    }
    socket?.destroy();
    this.#pending.delete(request);
  }

  /**
   * Called when the node has begun to close, which would otherwise wait for the calls. The
   * connector may refer to the node, and would keep it from being garbage-collected.
   */
  stop(): void {
    this.#connector = undefined;
    for (const [request, socket] of this.#pending) {
      bridge.abandon(request);
      socket?.destroy();
    }
  }
}

/** @internal See `Node.accept`. */
export function accept(node: NativeNode, given: unknown, alreadyRead: unknown): void {
  const socket = toSocket('`socket`', given);
  try {
    checkPlatform('`accept`');
    if (!(alreadyRead instanceof Uint8Array)) {
      throw invalidArgument(`\`alreadyRead\` must be a Uint8Array, not ${kindOf(alreadyRead)}`);
    }
    if (socket.destroyed) return;
    const descriptor = descriptorOf('`socket`', socket);
    const parts = [alreadyRead];
    for (socket.pause(); socket.readableLength > 0; ) parts.push(socket.read() as Buffer);
    const bytes = Buffer.concat(parts);
    // A node reads what it is sent, and waits for an answer after its first few bytes.
    if (socket.destroyed || socket.writableLength > 0) return;
    if (bytes.length > ALREADY_READ_BYTES_MAX) return;
    const error = node.accept(descriptor, bytes);
    if (error !== null && error.code !== 'CLOSED') throw fromNative(error);
  } finally {
    socket.destroy();
  }
}

function checkPlatform(what: string): void {
  if (process.platform !== 'win32') return;
  throw new LibraftError(
    'UNSUPPORTED',
    `${what} is not supported on Windows, where Node.js cannot hand over a socket: ` +
      'let the nodes connect to each other at their `listenAddress`',
  );
}

/** From here on, an error of the socket does not end the process. */
function toSocket(name: string, value: unknown): Socket {
  if (!(value instanceof Socket)) {
    throw invalidArgument(`${name} must be a net.Socket, not ${kindOf(value)}`);
  }
  return value.on('error', () => undefined);
}

/** Waits until a socket has connected, or is closed. The kernel would keep trying for minutes. */
async function connection(socket: Socket, timeoutMs: number): Promise<void> {
  const giveUp = () => socket.destroy(new Error('its socket did not connect in time'));
  const timer = setTimeout(giveUp, timeoutMs);
  socket.once('timeout', giveUp);
  try {
    await Promise.race([once(socket, 'connect'), once(socket, 'close')]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * The descriptor of a connected socket, which is also uncorked. Node.js has no documented way to
 * get it.
 */
function descriptorOf(name: string, socket: Socket): number {
  if ('encrypted' in socket) {
    throw invalidArgument(`${name} has a TLS session, which cannot be handed over with it`);
  }
  if (socket.readableEncoding !== null) {
    throw invalidArgument(`${name} decodes what it reads: do not call \`setEncoding\``);
  }
  while (socket.writableCorked > 0) socket.uncork();
  const { _handle: handle } = socket as { _handle?: { fd?: unknown } | null };
  if (socket.connecting || typeof handle?.fd !== 'number' || handle.fd < 0) {
    throw invalidArgument(`${name} is not connected, or this runtime hides its descriptor`);
  }
  return handle.fd;
}

/** A failure to connect to all addresses of a name has no message of its own. */
function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === '') {
    return error.errors.map(messageOf).join('; ');
  }
  return error instanceof Error ? String(error.message) : textOf(error);
}
