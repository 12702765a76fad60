// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

#ifndef LIBRAFT_CODE_HPP
#define LIBRAFT_CODE_HPP

#include "config.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The cause of an error.
enum class Code : std::int32_t {
  /// Success.
  ok = LIBRAFT_OK,
  /// An argument is missing, out of range, or contradicts another.
  invalid_argument = LIBRAFT_ERR_INVALID_ARGUMENT,
  /// A handle was freed, was never valid, or is of another kind. Only C has handles.
  invalid_handle = LIBRAFT_ERR_INVALID_HANDLE,
  /// The size in a struct is invalid, or the struct uses fields that this version of the library
  /// does not know. Only C has such structs.
  invalid_size = LIBRAFT_ERR_INVALID_SIZE,
  /// A string is not valid UTF-8.
  invalid_utf8 = LIBRAFT_ERR_INVALID_UTF8,
  /// A proposal is empty. It needs at least one byte.
  empty_proposal = LIBRAFT_ERR_EMPTY_PROPOSAL,
  /// A proposal, a batch, or the result that the state machine returned, is larger than allowed.
  too_large = LIBRAFT_ERR_TOO_LARGE,
  /// A blocking call was made in a callback, or on another thread of the library, where it would
  /// deadlock.
  would_deadlock = LIBRAFT_ERR_WOULD_DEADLOCK,
  /// This process was forked from one that had opened a node. It cannot use that node, nor open
  /// another one. Fork before you open a node, or call exec in the child.
  forked = LIBRAFT_ERR_FORKED,
  /// The address to listen on is not loopback, and connections are neither encrypted nor
  /// authenticated. Set `cluster_key` or `certificate`, or allow this with `insecure_transport`.
  insecure_address = LIBRAFT_ERR_INSECURE_ADDRESS,
  /// This kind of state machine, or this build of the library, does not support the operation.
  unsupported = LIBRAFT_ERR_UNSUPPORTED,
  /// Only the leader can do this, and this replica is not the leader. The error names the leader if
  /// it is known.
  not_leader = LIBRAFT_ERR_NOT_LEADER,
  /// The group has no leader at present. A majority of its voters must run and reach each other to
  /// elect one.
  no_leader = LIBRAFT_ERR_NO_LEADER,
  /// Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then
  /// try again.
  busy = LIBRAFT_ERR_BUSY,
  /// The call took longer than its timeout. A proposal may still be applied later: the outcome says
  /// whether that is possible.
  timeout = LIBRAFT_ERR_TIMEOUT,
  /// A new leader took over before the membership change was committed, so the change was not made.
  /// Retry it on the new leader.
  overwritten = LIBRAFT_ERR_OVERWRITTEN,
  /// This replica cannot determine the outcome of the proposal, because it received a snapshot
  /// instead of the entries. The proposal may have been applied.
  outcome_lost = LIBRAFT_ERR_OUTCOME_LOST,
  /// The group is still forming: some of its initial members have not connected to each other yet.
  forming = LIBRAFT_ERR_FORMING,
  /// The group is not in the `expected_term` of the proposal, so the entry is not appended. Decide
  /// again from the current state.
  term_mismatch = LIBRAFT_ERR_TERM_MISMATCH,
  /// There is no such group on this node. A client gets this code if no node has the group.
  group_not_found = LIBRAFT_ERR_GROUP_NOT_FOUND,
  /// The group already runs on this node.
  group_exists = LIBRAFT_ERR_GROUP_EXISTS,
  /// The membership change is impossible. For example, it would leave no voter, or add a member
  /// twice.
  membership_invalid = LIBRAFT_ERR_MEMBERSHIP_INVALID,
  /// Another membership change is still in progress.
  membership_busy = LIBRAFT_ERR_MEMBERSHIP_BUSY,
  /// The node is not a member of the group.
  unknown_member = LIBRAFT_ERR_UNKNOWN_MEMBER,
  /// `initial_members` contradicts the data directory, or names only another node. Or it names only
  /// this node, while the group has other members or is asked to add one.
  initial_members_conflict = LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT,
  /// This replica was removed from the group. If its node is added again, the replica resumes
  /// automatically.
  removed = LIBRAFT_ERR_REMOVED,
  /// The catalog's archive has backups of the group's id, and the group would not begin with the
  /// newest. An operator must restore it, or start it empty.
  backups_exist = LIBRAFT_ERR_BACKUPS_EXIST,
  /// A file could not be read or written.
  io = LIBRAFT_ERR_IO,
  /// The disk is full. Service resumes automatically when space is available.
  no_space = LIBRAFT_ERR_NO_SPACE,
  /// A file is damaged. The message names the file and the position.
  corrupted = LIBRAFT_ERR_CORRUPTED,
  /// Another process, or another node of this process, has the data directory open.
  directory_in_use = LIBRAFT_ERR_DIRECTORY_IN_USE,
  /// The data directory belongs to another cluster or to another node, or the checkpoint store does
  /// not match it.
  wrong_identity = LIBRAFT_ERR_WRONG_IDENTITY,
  /// The data directory was written by a newer version of libraft.
  newer_format = LIBRAFT_ERR_NEWER_FORMAT,
  /// This user may not read or write the data directory.
  permission_denied = LIBRAFT_ERR_PERMISSION_DENIED,
  /// Data could not be written durably. The node no longer votes or acknowledges entries: close it,
  /// and check the disk.
  storage_failed = LIBRAFT_ERR_STORAGE_FAILED,
  /// The storage has no object with this name, or the archive has no such backup.
  not_found = LIBRAFT_ERR_NOT_FOUND,
  /// The process or its host is short of file descriptors, memory or threads. Service resumes
  /// automatically when they are available.
  resource_exhausted = LIBRAFT_ERR_RESOURCE_EXHAUSTED,
  /// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
  /// `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
  /// instead.
  apply_failed = LIBRAFT_ERR_APPLY_FAILED,
  /// `open` of the state machine failed, so the group did not start on this node.
  open_failed = LIBRAFT_ERR_OPEN_FAILED,
  /// The state machine has applied entries that this node's log does not hold.
  machine_ahead = LIBRAFT_ERR_MACHINE_AHEAD,
  /// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group
  /// continues.
  save_failed = LIBRAFT_ERR_SAVE_FAILED,
  /// `restore_snapshot` failed, or took too long. The group stopped on this node.
  restore_failed = LIBRAFT_ERR_RESTORE_FAILED,
  /// `sync` of the state machine failed, and the group stopped on this node.
  sync_failed = LIBRAFT_ERR_SYNC_FAILED,
  /// `query` failed, or the state machine has none. The group continues.
  query_failed = LIBRAFT_ERR_QUERY_FAILED,
  /// `apply` has refused the entry, on every member, or `evaluate` the request. The message is the
  /// program's. The group continues.
  entry_refused = LIBRAFT_ERR_ENTRY_REFUSED,
  /// An entry with this idempotency key has reached `apply`, but this member no longer has its
  /// result. The entry was not applied again. Read the state to learn what it did.
  already_applied = LIBRAFT_ERR_ALREADY_APPLIED,
  /// `evaluate` failed for the request or did not return in time, or two leaders have died with it.
  /// The same request would probably do so again. The group continues.
  evaluate_failed = LIBRAFT_ERR_EVALUATE_FAILED,
  /// The address to listen on is in use.
  address_in_use = LIBRAFT_ERR_ADDRESS_IN_USE,
  /// An address has the wrong form, or its host name cannot be resolved.
  address_invalid = LIBRAFT_ERR_ADDRESS_INVALID,
  /// Another node could not be reached, or the connection to it was lost. The outcome says whether
  /// the call may have taken effect.
  unreachable = LIBRAFT_ERR_UNREACHABLE,
  /// A connection was refused during the handshake, because the nodes do not belong together. The
  /// message says why.
  handshake_refused = LIBRAFT_ERR_HANDSHAKE_REFUSED,
  /// The node is closed, or was closed while the call was pending.
  closed = LIBRAFT_ERR_CLOSED,
  /// The group is stopped, or was stopped while the call was pending.
  stopped = LIBRAFT_ERR_STOPPED,
  /// The program cancelled the call. The outcome says whether it may still take effect.
  cancelled = LIBRAFT_ERR_CANCELLED,
  /// The revision was compacted. Read the current state, and continue from its revision.
  compacted = LIBRAFT_ERR_COMPACTED,
  /// The store has not reached the revision yet.
  future_revision = LIBRAFT_ERR_FUTURE_REVISION,
  /// The write would exceed the quota of the store, or a table of idempotency keys is full. Delete
  /// keys, wait for compaction or expiry, or raise the limit.
  quota_exceeded = LIBRAFT_ERR_QUOTA_EXCEEDED,
  /// The lease has expired or was revoked, or its holder could not renew it in time.
  lease_lost = LIBRAFT_ERR_LEASE_LOST,
  /// The idempotency key was already used for a different proposal or transaction.
  idempotency_conflict = LIBRAFT_ERR_IDEMPOTENCY_CONFLICT,
  /// The library panicked, which is a defect. The call failed, or the group is out of service.
  /// Please report it.
  panicked = LIBRAFT_ERR_PANICKED,
  /// The library detected a state that should be impossible, which is a defect. Please report it.
  internal = LIBRAFT_ERR_INTERNAL,
};

/// Whether a call had an effect.
enum class Outcome : std::int32_t {
  /// The proposal was committed and has reached `apply`, which may have refused it.
  applied = LIBRAFT_OUTCOME_APPLIED,
  /// The call had no effect, and never will have one. It is safe to retry.
  rejected = LIBRAFT_OUTCOME_REJECTED,
  /// The call may have taken effect, or may still do so. Check the state machine before you retry.
  unknown = LIBRAFT_OUTCOME_UNKNOWN,
};

/// What a node has observed. Each kind has a section in `docs/problems.md`.
enum class ProblemKind : std::int32_t {
  /// A newer version of libraft has reported a kind that this one does not know.
  unknown = LIBRAFT_PROBLEM_UNKNOWN,
  /// The node is out of service.
  node_failed = LIBRAFT_PROBLEM_NODE_FAILED,
  /// The node was closed.
  node_closed = LIBRAFT_PROBLEM_NODE_CLOSED,
  /// The event loop of the node does not run.
  event_loop_stuck = LIBRAFT_PROBLEM_EVENT_LOOP_STUCK,
  /// Another node has seen more of this data directory than it holds.
  rolled_back = LIBRAFT_PROBLEM_ROLLED_BACK,
  /// No group runs on this node.
  no_groups = LIBRAFT_PROBLEM_NO_GROUPS,
  /// Work has failed, and is being retried.
  work_fails = LIBRAFT_PROBLEM_WORK_FAILS,
  /// Blocking work makes no progress.
  job_hangs = LIBRAFT_PROBLEM_JOB_HANGS,
  /// The certificate of this node has expired.
  certificate_expired = LIBRAFT_PROBLEM_CERTIFICATE_EXPIRED,
  /// This node listens on a loopback address, which other hosts cannot reach.
  listens_on_loopback = LIBRAFT_PROBLEM_LISTENS_ON_LOOPBACK,
  /// The log has no space left, and refuses new entries.
  log_full = LIBRAFT_PROBLEM_LOG_FULL,
  /// The disk of this node does not answer.
  disk_hangs = LIBRAFT_PROBLEM_DISK_HANGS,
  /// The journal is full, and entries wait for the checkpoint store.
  log_behind = LIBRAFT_PROBLEM_LOG_BEHIND,
  /// Older entries of the log cannot be read in time.
  log_unreadable = LIBRAFT_PROBLEM_LOG_UNREADABLE,
  /// The stored snapshots are not accessible.
  snapshots_unavailable = LIBRAFT_PROBLEM_SNAPSHOTS_UNAVAILABLE,
  /// The stored snapshot is damaged or gone, so the state may exist only in memory.
  snapshot_lost = LIBRAFT_PROBLEM_SNAPSHOT_LOST,
  /// This node cannot save or send snapshots.
  snapshots_fail = LIBRAFT_PROBLEM_SNAPSHOTS_FAIL,
  /// A snapshot from another member was not stored.
  snapshot_not_stored = LIBRAFT_PROBLEM_SNAPSHOT_NOT_STORED,
  /// Scheduled backups fail.
  backups_fail = LIBRAFT_PROBLEM_BACKUPS_FAIL,
  /// A member has no room for the snapshot that it needs from this node.
  snapshot_refused = LIBRAFT_PROBLEM_SNAPSHOT_REFUSED,
  /// The state has changed, but this member's `backup_to` has no recent backup of it.
  backup_overdue = LIBRAFT_PROBLEM_BACKUP_OVERDUE,
  /// A backup has entries that a recovery of the group has lost.
  backup_ahead = LIBRAFT_PROBLEM_BACKUP_AHEAD,
  /// This witness keeps a growing log for a member that does not store it.
  witness_log_grows = LIBRAFT_PROBLEM_WITNESS_LOG_GROWS,
  /// The replica is out of service.
  group_failed = LIBRAFT_PROBLEM_GROUP_FAILED,
  /// This replica was removed from the group.
  removed = LIBRAFT_PROBLEM_REMOVED,
  /// This node is listed as a member, but the group does not run here.
  group_not_running = LIBRAFT_PROBLEM_GROUP_NOT_RUNNING,
  /// The group is still starting on this node.
  starting = LIBRAFT_PROBLEM_STARTING,
  /// The group is stopping on this node.
  stopping = LIBRAFT_PROBLEM_STOPPING,
  /// The group is still forming.
  forming = LIBRAFT_PROBLEM_FORMING,
  /// An initial member refuses to form the group.
  formation_refused = LIBRAFT_PROBLEM_FORMATION_REFUSED,
  /// The group already exists, without this data directory.
  not_joined = LIBRAFT_PROBLEM_NOT_JOINED,
  /// This node reads the archive, to find or copy the state with which the group begins.
  fetching = LIBRAFT_PROBLEM_FETCHING,
  /// The group cannot begin, because its archive or its backup cannot be used.
  backup_unavailable = LIBRAFT_PROBLEM_BACKUP_UNAVAILABLE,
  /// This node waits to be added to the group by its leader.
  not_added = LIBRAFT_PROBLEM_NOT_ADDED,
  /// This node has not taken the place of its other member yet.
  returning = LIBRAFT_PROBLEM_RETURNING,
  /// The group has two histories.
  second_group = LIBRAFT_PROBLEM_SECOND_GROUP,
  /// Another formation of the group has replaced this replica, which keeps its data.
  superseded = LIBRAFT_PROBLEM_SUPERSEDED,
  /// The group has backups, so it does not begin empty by itself.
  awaits_restore = LIBRAFT_PROBLEM_AWAITS_RESTORE,
  /// Another node still has a replica of an earlier formation, which has no leader.
  inactive_second_group = LIBRAFT_PROBLEM_INACTIVE_SECOND_GROUP,
  /// This node has asked to join the group, so far in vain.
  join_fails = LIBRAFT_PROBLEM_JOIN_FAILS,
  /// This node has joined, but the group cannot lose a voter to it yet.
  joining = LIBRAFT_PROBLEM_JOINING,
  /// The group has no leader that this node knows.
  no_leader = LIBRAFT_PROBLEM_NO_LEADER,
  /// The leader commits nothing.
  stalled = LIBRAFT_PROBLEM_STALLED,
  /// The messages of this node do not reach the leader.
  unheard = LIBRAFT_PROBLEM_UNHEARD,
  /// Proposals have waited for three election timeouts.
  proposals_wait = LIBRAFT_PROBLEM_PROPOSALS_WAIT,
  /// This node has no link to another voter, so an election may fail.
  unlinked = LIBRAFT_PROBLEM_UNLINKED,
  /// The node of a voter runs with another data directory.
  member_emptied = LIBRAFT_PROBLEM_MEMBER_EMPTIED,
  /// The state machine of this node is still opening.
  opening = LIBRAFT_PROBLEM_OPENING,
  /// The state machine of this node is being restored from a snapshot.
  restoring = LIBRAFT_PROBLEM_RESTORING,
  /// This node receives a snapshot.
  receiving = LIBRAFT_PROBLEM_RECEIVING,
  /// A snapshot cannot be restored yet.
  restore_delayed = LIBRAFT_PROBLEM_RESTORE_DELAYED,
  /// This node lacks the state of the group.
  lost_state = LIBRAFT_PROBLEM_LOST_STATE,
  /// The state machine of this node makes no progress.
  machine_stuck = LIBRAFT_PROBLEM_MACHINE_STUCK,
  /// This node is behind.
  lags = LIBRAFT_PROBLEM_LAGS,
  /// A comparison has found that the members' states differ.
  state_differs = LIBRAFT_PROBLEM_STATE_DIFFERS,
  /// A callback of the previous state machine still runs, or has abandoned work.
  machine_lingers = LIBRAFT_PROBLEM_MACHINE_LINGERS,
  /// The class of a replicated object does not match its state.
  class_differs = LIBRAFT_PROBLEM_CLASS_DIFFERS,
  /// The leader's class cannot run a timer of a replicated object.
  timer_waits = LIBRAFT_PROBLEM_TIMER_WAITS,
  /// `apply` has returned other results here than on another member.
  results_differ = LIBRAFT_PROBLEM_RESULTS_DIFFER,
  /// The catalog has not started the groups of this node yet.
  catalog_starting = LIBRAFT_PROBLEM_CATALOG_STARTING,
  /// The catalog has lost groups, and no node runs them.
  groups_lost = LIBRAFT_PROBLEM_GROUPS_LOST,
  /// The catalog has a group with this id, but the program has started that id itself.
  id_in_use = LIBRAFT_PROBLEM_ID_IN_USE,
  /// This node holds a replica that the catalog has not given it, and has stopped it.
  not_given = LIBRAFT_PROBLEM_NOT_GIVEN,
  /// A replica that the catalog has evicted is not deleted yet.
  not_deleted = LIBRAFT_PROBLEM_NOT_DELETED,
  /// The catalog refuses to create or move groups, for lack of space.
  catalog_full = LIBRAFT_PROBLEM_CATALOG_FULL,
  /// The catalog lists a group of which no node has a replica.
  no_replica = LIBRAFT_PROBLEM_NO_REPLICA,
  /// Some groups have a majority of their voters in one zone, although that can be avoided.
  zone_has_majority = LIBRAFT_PROBLEM_ZONE_HAS_MAJORITY,
  /// The store refuses writes that need more space.
  store_full = LIBRAFT_PROBLEM_STORE_FULL,
  /// The store refuses new idempotency keys.
  idempotency_full = LIBRAFT_PROBLEM_IDEMPOTENCY_FULL,
  /// The store grants no locks yet, since it was restored, recovered or started empty.
  locks_withheld = LIBRAFT_PROBLEM_LOCKS_WITHHELD,
};

LIBRAFT_NAMESPACE_END

#endif
