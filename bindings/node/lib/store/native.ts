/**
 * The native half of the store (`src/store`), as TypeScript sees it.
 *
 * @internal
 */

import { onAbort, throwIfAborted } from '../abort';
import { ask } from '../bridge';
import type { NativeError, NativeGroup } from '../native';
import type { Item } from './item';
import type { Limits } from './status';

/** For each method with a `call`, one delivery completes that call. */
export interface NativeStore {
  waitReady(call: number, timeoutMs: number): void;
  close(call: number): void;
  range(call: number, query: object): void;
  txn(call: number, txn: object): void;
  revision(call: number): void;
  watch(call: number, range: object): void;
  changes(call: number, range: object, after: bigint, timeoutMs: number): NativeCanceller;
  compact(call: number, revision: bigint): void;
  lease(call: number, ttlMs: number, autoRenew: boolean): void;
  renewLease(call: number, id: bigint): void;
  revokeLease(call: number, id: bigint): void;
  leaseInfo(call: number, id: bigint): void;
  leases(call: number): void;
  lock(call: number, name: Uint8Array, options: object): NativeCanceller;
  tryLock(call: number, name: Uint8Array, options: object): NativeCanceller;
  holder(call: number, name: Uint8Array): void;
  group(host: number): NativeGroup | NativeError;
  status(call: number): void;
  setLimits(call: number, limits: Limits): void;
  health(call: number): void;
  metrics(call: number): void;
}

export interface NativeCanceller {
  cancel(): void;
}

export interface NativeLease {
  id(): bigint;
  ttlMs(): number;
  validForMs(): number;
  renew(call: number): void;
  revoke(call: number): void;
  lost(call: number): void;
}

export interface NativeLock {
  token(): bigint;
  key(): Buffer;
  leaseId(): bigint;
  validForMs(): number;
  unlock(call: number): void;
  lost(call: number): void;
}

export interface NativeChanges {
  events: { kind: 'put' | 'delete'; item: Item; previous?: Item }[];
  revision: bigint;
}

/**
 * Makes a call that each of `signals` can end. The native half then withdraws the call, so that it
 * has no effect, unless it has succeeded first.
 */
export async function askCancellable<T>(
  begin: (call: number) => NativeCanceller,
  signals: (AbortSignal | undefined)[],
  asking: (begin: (call: number) => void) => Promise<T> = ask,
): Promise<T> {
  let canceller: NativeCanceller | undefined;
  const cancel = (): void => canceller?.cancel();
  for (const signal of signals) throwIfAborted(signal);
  const subscriptions = signals.map((signal) => signal && onAbort(signal, cancel));
  try {
    return await asking((call) => (canceller = begin(call)));
  } catch (error) {
    for (const signal of signals) throwIfAborted(signal);
    throw error;
  } finally {
    for (const unsubscribe of subscriptions) unsubscribe?.();
    // This use keeps the canceller from being collected during the wait, which would end it.
    cancel();
  }
}
