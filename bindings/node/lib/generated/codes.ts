// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

/** The cause of an error. */
export const Code = {
  /** An argument is missing, out of range, or contradicts another. */
  INVALID_ARGUMENT: 'INVALID_ARGUMENT',
  /** A handle was freed, was never valid, or is of another kind. Only C has handles. */
  INVALID_HANDLE: 'INVALID_HANDLE',
  /**
   * The size in a struct is invalid, or the struct uses fields that this version of the library
   * does not know. Only C has such structs.
   */
  INVALID_SIZE: 'INVALID_SIZE',
  /** A string is not valid UTF-8. */
  INVALID_UTF8: 'INVALID_UTF8',
  /** A proposal is empty. It needs at least one byte. */
  EMPTY_PROPOSAL: 'EMPTY_PROPOSAL',
  /** A proposal, a batch, or the result that the state machine returned, is larger than allowed. */
  TOO_LARGE: 'TOO_LARGE',
  /**
   * A blocking call was made in a callback, or on another thread of the library, where it would
   * deadlock.
   */
  WOULD_DEADLOCK: 'WOULD_DEADLOCK',
  /**
   * This process was forked from one that had opened a node. It cannot use that node, nor open
   * another one. Fork before you open a node, or call exec in the child.
   */
  FORKED: 'FORKED',
  /**
   * The address to listen on is not loopback, and connections are neither encrypted nor
   * authenticated. Set `clusterKey` or `certificate`, or allow this with `insecureTransport`.
   */
  INSECURE_ADDRESS: 'INSECURE_ADDRESS',
  /** This kind of state machine, or this build of the library, does not support the operation. */
  UNSUPPORTED: 'UNSUPPORTED',
  /**
   * Only the leader can do this, and this replica is not the leader. The error names the leader if
   * it is known.
   */
  NOT_LEADER: 'NOT_LEADER',
  /**
   * The group has no leader at present. A majority of its voters must run and reach each other to
   * elect one.
   */
  NO_LEADER: 'NO_LEADER',
  /**
   * Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then try
   * again.
   */
  BUSY: 'BUSY',
  /**
   * The call took longer than its timeout. A proposal may still be applied later: the outcome says
   * whether that is possible.
   */
  TIMEOUT: 'TIMEOUT',
  /**
   * A new leader took over before the membership change was committed, so the change was not made.
   * Retry it on the new leader.
   */
  OVERWRITTEN: 'OVERWRITTEN',
  /**
   * This replica cannot determine the outcome of the proposal, because it received a snapshot
   * instead of the entries. The proposal may have been applied.
   */
  OUTCOME_LOST: 'OUTCOME_LOST',
  /**
   * The group is still forming: some of its initial members have not connected to each other yet.
   */
  FORMING: 'FORMING',
  /**
   * The group is not in the `expectedTerm` of the proposal, so the entry is not appended. Decide
   * again from the current state.
   */
  TERM_MISMATCH: 'TERM_MISMATCH',
  /** There is no such group on this node. A client gets this code if no node has the group. */
  GROUP_NOT_FOUND: 'GROUP_NOT_FOUND',
  /** The group already runs on this node. */
  GROUP_EXISTS: 'GROUP_EXISTS',
  /**
   * The membership change is impossible. For example, it would leave no voter, or add a member
   * twice.
   */
  MEMBERSHIP_INVALID: 'MEMBERSHIP_INVALID',
  /** Another membership change is still in progress. */
  MEMBERSHIP_BUSY: 'MEMBERSHIP_BUSY',
  /** The node is not a member of the group. */
  UNKNOWN_MEMBER: 'UNKNOWN_MEMBER',
  /**
   * `initialMembers` contradicts the data directory, or names only another node. Or it names only
   * this node, while the group has other members or is asked to add one.
   */
  INITIAL_MEMBERS_CONFLICT: 'INITIAL_MEMBERS_CONFLICT',
  /**
   * This replica was removed from the group. If its node is added again, the replica resumes
   * automatically.
   */
  REMOVED: 'REMOVED',
  /**
   * The catalog's archive has backups of the group's id, and the group would not begin with the
   * newest. An operator must restore it, or start it empty.
   */
  BACKUPS_EXIST: 'BACKUPS_EXIST',
  /** A file could not be read or written. */
  IO: 'IO',
  /** The disk is full. Service resumes automatically when space is available. */
  NO_SPACE: 'NO_SPACE',
  /** A file is damaged. The message names the file and the position. */
  CORRUPTED: 'CORRUPTED',
  /** Another process, or another node of this process, has the data directory open. */
  DIRECTORY_IN_USE: 'DIRECTORY_IN_USE',
  /**
   * The data directory belongs to another cluster or to another node, or the checkpoint store does
   * not match it.
   */
  WRONG_IDENTITY: 'WRONG_IDENTITY',
  /** The data directory was written by a newer version of libraft. */
  NEWER_FORMAT: 'NEWER_FORMAT',
  /** This user may not read or write the data directory. */
  PERMISSION_DENIED: 'PERMISSION_DENIED',
  /**
   * Data could not be written durably. The node no longer votes or acknowledges entries: close it,
   * and check the disk.
   */
  STORAGE_FAILED: 'STORAGE_FAILED',
  /** The storage has no object with this name, or the archive has no such backup. */
  NOT_FOUND: 'NOT_FOUND',
  /**
   * The process or its host is short of file descriptors, memory or threads. Service resumes
   * automatically when they are available.
   */
  RESOURCE_EXHAUSTED: 'RESOURCE_EXHAUSTED',
  /**
   * `apply` failed, and the group stopped on this node. Every member applies the same entry, so
   * `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
   * instead.
   */
  APPLY_FAILED: 'APPLY_FAILED',
  /** `open` of the state machine failed, so the group did not start on this node. */
  OPEN_FAILED: 'OPEN_FAILED',
  /** The state machine has applied entries that this node's log does not hold. */
  MACHINE_AHEAD: 'MACHINE_AHEAD',
  /**
   * `prepareSnapshot` or `saveSnapshot` failed, so there is no new snapshot. The group continues.
   */
  SAVE_FAILED: 'SAVE_FAILED',
  /** `restoreSnapshot` failed, or took too long. The group stopped on this node. */
  RESTORE_FAILED: 'RESTORE_FAILED',
  /** `sync` of the state machine failed, and the group stopped on this node. */
  SYNC_FAILED: 'SYNC_FAILED',
  /** `query` failed, or the state machine has none. The group continues. */
  QUERY_FAILED: 'QUERY_FAILED',
  /**
   * `apply` has refused the entry, on every member, or `evaluate` the request. The message is the
   * program's. The group continues.
   */
  ENTRY_REFUSED: 'ENTRY_REFUSED',
  /**
   * An entry with this idempotency key has reached `apply`, but this member no longer has its
   * result. The entry was not applied again. Read the state to learn what it did.
   */
  ALREADY_APPLIED: 'ALREADY_APPLIED',
  /**
   * `evaluate` failed for the request or did not return in time, or two leaders have died with it.
   * The same request would probably do so again. The group continues.
   */
  EVALUATE_FAILED: 'EVALUATE_FAILED',
  /** The address to listen on is in use. */
  ADDRESS_IN_USE: 'ADDRESS_IN_USE',
  /** An address has the wrong form, or its host name cannot be resolved. */
  ADDRESS_INVALID: 'ADDRESS_INVALID',
  /**
   * Another node could not be reached, or the connection to it was lost. The outcome says whether
   * the call may have taken effect.
   */
  UNREACHABLE: 'UNREACHABLE',
  /**
   * A connection was refused during the handshake, because the nodes do not belong together. The
   * message says why.
   */
  HANDSHAKE_REFUSED: 'HANDSHAKE_REFUSED',
  /** The node is closed, or was closed while the call was pending. */
  CLOSED: 'CLOSED',
  /** The group is stopped, or was stopped while the call was pending. */
  STOPPED: 'STOPPED',
  /** The program cancelled the call. The outcome says whether it may still take effect. */
  CANCELLED: 'CANCELLED',
  /** The revision was compacted. Read the current state, and continue from its revision. */
  COMPACTED: 'COMPACTED',
  /** The store has not reached the revision yet. */
  FUTURE_REVISION: 'FUTURE_REVISION',
  /**
   * The write would exceed the quota of the store, or a table of idempotency keys is full. Delete
   * keys, wait for compaction or expiry, or raise the limit.
   */
  QUOTA_EXCEEDED: 'QUOTA_EXCEEDED',
  /** The lease has expired or was revoked, or its holder could not renew it in time. */
  LEASE_LOST: 'LEASE_LOST',
  /** The idempotency key was already used for a different proposal or transaction. */
  IDEMPOTENCY_CONFLICT: 'IDEMPOTENCY_CONFLICT',
  /**
   * The library panicked, which is a defect. The call failed, or the group is out of service.
   * Please report it.
   */
  PANICKED: 'PANICKED',
  /**
   * The library detected a state that should be impossible, which is a defect. Please report it.
   */
  INTERNAL: 'INTERNAL',
} as const;

export type Code = keyof typeof Code;

export const NUMBERS: Record<Code, number> = {
  INVALID_ARGUMENT: 101,
  INVALID_HANDLE: 102,
  INVALID_SIZE: 103,
  INVALID_UTF8: 104,
  EMPTY_PROPOSAL: 105,
  TOO_LARGE: 106,
  WOULD_DEADLOCK: 107,
  FORKED: 108,
  INSECURE_ADDRESS: 109,
  UNSUPPORTED: 110,
  NOT_LEADER: 201,
  NO_LEADER: 202,
  BUSY: 203,
  TIMEOUT: 204,
  OVERWRITTEN: 205,
  OUTCOME_LOST: 206,
  FORMING: 207,
  TERM_MISMATCH: 208,
  GROUP_NOT_FOUND: 301,
  GROUP_EXISTS: 302,
  MEMBERSHIP_INVALID: 303,
  MEMBERSHIP_BUSY: 304,
  UNKNOWN_MEMBER: 305,
  INITIAL_MEMBERS_CONFLICT: 306,
  REMOVED: 307,
  BACKUPS_EXIST: 308,
  IO: 401,
  NO_SPACE: 402,
  CORRUPTED: 403,
  DIRECTORY_IN_USE: 404,
  WRONG_IDENTITY: 405,
  NEWER_FORMAT: 406,
  PERMISSION_DENIED: 407,
  STORAGE_FAILED: 408,
  NOT_FOUND: 409,
  RESOURCE_EXHAUSTED: 410,
  APPLY_FAILED: 501,
  OPEN_FAILED: 502,
  MACHINE_AHEAD: 503,
  SAVE_FAILED: 504,
  RESTORE_FAILED: 505,
  SYNC_FAILED: 506,
  QUERY_FAILED: 507,
  ENTRY_REFUSED: 508,
  ALREADY_APPLIED: 509,
  EVALUATE_FAILED: 510,
  ADDRESS_IN_USE: 601,
  ADDRESS_INVALID: 602,
  UNREACHABLE: 603,
  HANDSHAKE_REFUSED: 604,
  CLOSED: 701,
  STOPPED: 702,
  CANCELLED: 703,
  COMPACTED: 801,
  FUTURE_REVISION: 802,
  QUOTA_EXCEEDED: 803,
  LEASE_LOST: 804,
  IDEMPOTENCY_CONFLICT: 805,
  PANICKED: 901,
  INTERNAL: 902,
};
