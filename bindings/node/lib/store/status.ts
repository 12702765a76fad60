/** The limits of a store, its status, and that of a lease. */

/** The limits that decide results. They are replicated, so that all members decide alike. */
export interface Limits {
  /**
   * Puts and new leases are refused if the keys, their history and the leases would take more
   * memory than this. By default 1 GiB.
   */
  quotaBytes: number;
  /**
   * History is compacted when it is older than this, or earlier if it takes more than half of the
   * quota that the keys leave free. 0 means never by age. By default five minutes.
   */
  historyMs: number;
  /** An idempotency key is kept for at least this long. By default ten minutes. */
  idempotencyWindowMs: number;
  /**
   * New idempotency keys are refused if the keys and their results would take more memory than
   * this. By default 256 MiB, in addition to the quota.
   */
  idempotencyBytesMax: number;
  /**
   * The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long. By
   * default 60 s.
   */
  lockTtlMsMax: number;
}

/** The status of a store, as one member has applied it. */
export interface StoreStatus {
  /** The current revision. */
  revision: bigint;
  /** The oldest revision that can be read; `0n` if nothing was compacted. */
  compactedRevision: bigint;
  /** The index of the last entry that the store has applied. */
  appliedIndex: bigint;
  /** How many keys exist. */
  keys: number;
  /** What the keys, their history and the leases count toward the quota. */
  usedBytes: number;
  /** The part of `usedBytes` that a compaction would free. */
  historyBytes: number;
  /** How many leases exist, including those of locks. */
  leases: number;
  /** How many watchers are waiting for a change on this member. */
  watchers: number;
  /** How many idempotency keys are kept. */
  idempotencyKeys: number;
  /** What they count toward `idempotencyBytesMax`. */
  idempotencyBytes: number;
  /** The limits in force. */
  limits: Limits;
}

/** The status of a lease. */
export interface LeaseInfo {
  /** The lease's id. */
  id: bigint;
  /** The TTL that was granted. */
  ttlMs: number;
  /**
   * An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
   * the holder must use `validForMs` of its `Lease`.
   */
  remainingMs: number;
  /** The keys that its end will delete, in order. */
  keys: Buffer[];
}
