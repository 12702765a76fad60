/** How long a node, a store or a client stays open, and keeps the process alive. */

import { KeepAlive, runtime } from './bridge';
import { submit, toLimits, type CallOptions } from './call';
import type { Handle } from './handle';

/** The garbage collector would close these. Like a server, they stay open without a reference. */
const opened = new Set<Handle>();

/** Makes a call of the runtime that opens one. */
export async function open<T extends Handle>(name: string, args: unknown[], options?: CallOptions) {
  const handle = await submit<T>(name, [runtime, ...args], options);
  opened.add(handle);
  return handle;
}

export class Lifetime {
  /** `undefined` once the close has begun. */
  keepAlive: KeepAlive | undefined = new KeepAlive();

  async close(name: string, handle: Handle, options?: CallOptions): Promise<void> {
    toLimits(options);
    this.keepAlive?.set(false);
    this.keepAlive = undefined;
    opened.delete(handle);
    await submit(name, [handle], options);
  }
}
