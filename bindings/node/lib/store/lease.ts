/** A lease, as its holder sees it. */

import { untilAborted, type CallOptions } from '../abort';
import { ask, askInBackground, keepAliveFor } from '../bridge';
import { LibraftError } from '../error';
import { jsonOf } from '../json';
import { signalOf } from '../options';
import type { NativeLease, NativeLock } from './native';

/**
 * A lease that this program holds. Keys that are put with it are deleted when it ends.
 *
 * It is held until it is revoked or lost, or the store is closed, even if the program no longer
 * references it. It does not keep the process alive.
 */
export class Lease implements AsyncDisposable {
  /** The lease's id. Ids are never reused. */
  readonly id: bigint;
  /** The TTL that was granted. */
  readonly ttlMs: number;
  readonly #native: NativeLease;
  readonly #loss: Loss;

  /** @internal */
  constructor(native: NativeLease) {
    this.id = native.id();
    this.ttlMs = native.ttlMs();
    this.#native = native;
    this.#loss = new Loss(native, `lease ${this.id}`);
  }

  /**
   * How much longer the lease is certain to exist, unless it is revoked, or the group is restored
   * or recovered. 0 once it is lost. It reads the clock, so it is right even if the event loop was
   * blocked.
   */
  get validForMs(): number {
    return this.#native.validForMs();
  }

  /** Aborted when the lease is lost or revoked, with a `LEASE_LOST` error as its reason. */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Resolves when the lease is lost or revoked. Unlike `signal`, it keeps the process alive. */
  async lost(options?: CallOptions): Promise<void> {
    await this.#loss.wait(signalOf('lost', options, arguments[1]));
  }

  /** Renews the lease. Rejects with `LEASE_LOST`, also if the renewal came too late. */
  async renew(options?: CallOptions): Promise<void> {
    const signal = signalOf('renew', options, arguments[1]);
    await ask((call) => this.#native.renew(call), { signal });
  }

  /**
   * Ends the lease, and deletes its keys. It counts as lost from the start of the call. Revoking a
   * lease that has ended does nothing. After `TIMEOUT` or `CLOSED`, the lease expires.
   */
  async revoke(options?: CallOptions): Promise<void> {
    const signal = signalOf('revoke', options, arguments[1]);
    this.#loss.report();
    await untilAborted(ask((call) => this.#native.revoke(call)), signal);
  }

  /** Revokes the lease at the end of its scope. Never rejects: if that fails, the lease expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke().catch(() => undefined);
  }

  /** What `JSON.stringify` writes. */
  toJSON(): object {
    return jsonOf(this);
  }
}

/** The garbage collector would release these. */
const held = new Set<NativeLease | NativeLock>();

/** @internal Keeps a lease or a lock until it is lost, and then reports the loss. */
export class Loss {
  readonly #controller = new AbortController();
  readonly #what: string;
  /** `undefined` after the loss. A shared promise would keep each wait that was aborted. */
  #waiters: Set<() => void> | undefined = new Set();

  constructor(native: NativeLease | NativeLock, what: string) {
    const onLost = (): void => {
      held.delete(native);
      this.report();
      for (const waiter of this.#waiters ?? []) waiter();
      this.#waiters = undefined;
    };
    held.add(native);
    this.#what = what;
    askInBackground((call) => native.lost(call)).then(onLost, onLost);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  async wait(signal: AbortSignal | undefined): Promise<void> {
    let waiter!: () => void;
    const lost = new Promise<void>((resolve) => (waiter = resolve));
    if (this.#waiters === undefined) waiter();
    this.#waiters?.add(waiter);
    try {
      await keepAliveFor(untilAborted(lost, signal, 'rejected'));
    } finally {
      this.#waiters?.delete(waiter);
    }
  }

  /** Called before a release, so that the holder's work stops before the next holder's begins. */
  report(): void {
    if (this.signal.aborted) return;
    const message = `${this.#what} is no longer held: it was released, or not renewed in time`;
    this.#controller.abort(new LibraftError('LEASE_LOST', message));
  }
}
