/** Leases and locks, as their holder sees them. */

import { call, submit, type CallOptions } from './call';
import { LibraftError } from './error';
import { LeaseCalls, LockCalls } from './generated/calls';
import { register, type Handle } from './handle';

/**
 * A lease that this program holds. Keys that are put with it are deleted when it ends.
 *
 * It is held until it is revoked or lost, or the store is closed, even if the program no longer
 * references it. It does not keep the process alive.
 */
export class Lease extends LeaseCalls implements AsyncDisposable {
  readonly #loss: Loss = new Loss('Lease', this);
  /** Aborted when the lease is lost or revoked, with a `LEASE_LOST` error as its reason. */
  readonly signal: AbortSignal = this.#loss.signal;

  /** Resolves when the lease is lost or revoked. By default the call has no timeout. */
  async lost(options?: CallOptions): Promise<void> {
    await submit('Lease.lost', [this], options);
    this.#loss.report();
  }

  override revoke(options?: CallOptions): Promise<void> {
    this.#loss.report();
    return super.revoke(options);
  }

  /** Revokes the lease at the end of its scope. Never rejects: if that fails, the lease expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke().catch(() => undefined);
  }
}

/**
 * A lock that this program has acquired. The library renews it on its own thread, also while the
 * event loop is blocked. It is held until it is unlocked or lost, or the store is closed, even if
 * the program no longer references it. It does not keep the process alive.
 *
 * **A holder can lose the lock at any time**, for example while it is paused. So guard writes to
 * the store with {@link Lock.guard}, and let any other resource refuse a {@link Lock.token} that is
 * lower than one it has seen. Nothing else protects an outside resource.
 */
export class Lock extends LockCalls implements AsyncDisposable {
  readonly #loss: Loss = new Loss('Lock', this);
  /**
   * Aborted when the lock is lost or unlocked, with a `LEASE_LOST` error as its reason. Pass it to
   * the work that the lock protects.
   */
  readonly signal: AbortSignal = this.#loss.signal;

  /** Resolves when the lock is lost or unlocked. By default the call has no timeout. */
  async lost(options?: CallOptions): Promise<void> {
    await submit('Lock.lost', [this], options);
    this.#loss.report();
  }

  override unlock(options?: CallOptions): Promise<boolean> {
    this.#loss.report();
    return super.unlock(options);
  }

  /** Unlocks at the end of the scope. Never rejects: if that fails, the lock expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.unlock().catch(() => undefined);
  }
}

register(Lease);
register(Lock);

/** Keeps a lease or a lock until it is lost, and then aborts its signal. */
class Loss extends AbortController {
  readonly #noun: string;

  constructor(className: string, held: Handle) {
    super();
    this.#noun = className.toLowerCase();
    call(`${className}.keep`, [held]);
    const report = () => this.report();
    submit(`${className}.lost`, [held], undefined, false).then(report, report);
  }

  /** Also called before a release, so that the holder's work stops before the next one's begins. */
  report(): void {
    const message = `the ${this.#noun} is no longer held: it was released, or not renewed in time`;
    if (!this.signal.aborted) this.abort(new LibraftError('LEASE_LOST', message));
  }
}
