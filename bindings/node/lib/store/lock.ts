/** A lock with a fencing token. */

import { untilAborted, type CallOptions } from '../abort';
import { ask } from '../bridge';
import { jsonOf } from '../json';
import { signalOf } from '../options';
import { Loss } from './lease';
import type { NativeLock } from './native';
import { Compare } from './txn';

/**
 * A lock that this program has acquired. The library renews it on its own thread, also while the
 * event loop is blocked. It is held until it is unlocked or lost, or the store is closed, even if
 * the program no longer references it. It does not keep the process alive.
 *
 * **A holder can lose the lock at any time**, for example while it is paused. So guard writes to
 * the store with {@link Lock.guard}, and let any other resource refuse a {@link Lock.token} that is
 * lower than one it has seen. Nothing else protects an outside resource.
 */
export class Lock implements AsyncDisposable {
  /** The fencing token. Every later holder of this lock has a higher one. */
  readonly token: bigint;
  /** The holder's key in the store. */
  readonly key: Buffer;
  /** The id of the lock's lease. Keys that are put with it are deleted when the lock ends. */
  readonly leaseId: bigint;
  readonly #native: NativeLock;
  readonly #loss: Loss;

  /** @internal */
  constructor(native: NativeLock) {
    this.token = native.token();
    this.key = native.key();
    this.leaseId = native.leaseId();
    this.#native = native;
    this.#loss = new Loss(native, `the lock with the token ${this.token}`);
  }

  /** A comparison that holds as long as the store counts this holder as the current one. */
  get guard(): Compare {
    return Compare.createRevision(this.key, '==', this.token);
  }

  /**
   * How much longer no one else can acquire the lock, unless its lease is revoked or its key
   * deleted. 0 once it is lost. It reads the clock, so it is right even if the event loop was
   * blocked.
   */
  get validForMs(): number {
    return this.#native.validForMs();
  }

  /**
   * Aborted when the lock is lost or unlocked, with a `LEASE_LOST` error as its reason. Pass it to
   * the work that the lock protects.
   */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Resolves when the lock is lost or unlocked. Unlike `signal`, it keeps the process alive. */
  async lost(options?: CallOptions): Promise<void> {
    await this.#loss.wait(signalOf('lost', options, arguments[1]));
  }

  /**
   * Releases the lock; never that of a later holder. Resolves to whether it was still valid when
   * the call began. After `TIMEOUT` or `CLOSED`, the lock expires.
   */
  async unlock(options?: CallOptions): Promise<boolean> {
    const signal = signalOf('unlock', options, arguments[1]);
    this.#loss.report();
    return untilAborted(ask((call) => this.#native.unlock(call)), signal);
  }

  /** Unlocks at the end of the scope. Never rejects: if that fails, the lock expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.unlock().catch(() => undefined);
  }

  /** What `JSON.stringify` writes. */
  toJSON(): object {
    return jsonOf(this);
  }
}
