//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use std::ffi::*;

use super::*;
use crate::arena::{Arena, Record};
use crate::boundary::{self, Input, Out};

/// The options of a node that are set by name: see TUNING.
///
/// - `tick_ms`: The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. The
///   election timeout is `tick_ms` times `election_ticks`. By default 100 ms; from 1 ms to 1 min.
/// - `election_ticks`: How many ticks a follower waits for a heartbeat before it starts an
///   election. The actual time is random, between this value and twice this value, so that
///   followers do not all start elections at once. By default 10; from 2 to 100,000.
/// - `heartbeat_ticks`: How many ticks pass between two heartbeats of a leader. Must be less than
///   `election_ticks`. By default 1; from 1 to 10,000.
/// - `apply_threads`: The number of threads that call state machines that are not quick. If
///   callbacks block all of these threads, the library starts more. By default 2; from 1 to 1,024.
/// - `segment_bytes`: The maximum size of a journal segment. The journal holds the log of all
///   groups, and a segment is one of its files. Segments are smaller while the log is small, and on
///   a small disk. By default 64 MiB; from 1 MiB to 1 GiB.
/// - `segments_max`: The journal takes at most this many times `segment_bytes` on the disk, except
///   briefly after a large burst. When it is full, the library moves the entries that are still
///   needed from the oldest segment to the checkpoint store, and reuses the segment. By default 8;
///   from 2 to 4,096.
/// - `free_bytes_min`: How much free space the journal leaves on its disk when it grows. When space
///   runs out, proposals fail with LIBRAFT_ERR_NO_SPACE. With the default segments, a value below
///   40 MiB counts as 40 MiB. The log also allocates a reserve of about 60 MiB, and the disk must
///   have at least 256 MiB. By default 64 MiB.
/// - `snapshot_send_bytes_per_second`: How many bytes of snapshots per second this node may send,
///   to all members together. 0 means no limit. By default 0.
/// - `snapshot_receive_bytes_per_second`: How many bytes of snapshots per second this node may
///   receive. 0 means no limit. By default 0.
/// - `snapshot_transfers_max`: How many snapshots this node sends at a time, and how many it
///   receives. Each transfer takes a thread and up to 64 MiB of memory. A single peer gets only a
///   share of them. By default 8; from 1 to 256.
/// - `memory_bytes_max`: The limit on the memory for the entry caches, pending proposals and
///   unapplied entries of all groups together. A quarter of it is for this node's pending
///   proposals. Each group gets only a share, so a busy group does not starve a quiet one. The
///   memory of the state machines does not count. By default 2 GiB; from 1 MiB to 1,024 TiB.
/// - `clients_max`: How many remote clients may be connected to this node's port at a time. With 0,
///   the node serves none. Each client takes a file descriptor, and may connect to every node.
///   Without `cluster_key` or `certificate`, every client that gets in is an admin. By default 0;
///   from 0 to 65,536.
/// - `snapshot_compression`: Compresses the snapshots that this node stores or sends, with
///   Zstandard. Every node reads both forms, so you may change this at any start, node by node.
///   What is already stored stays as it is. Backups are compressed without it. By default 0.
/// - `callback_stack_bytes`: How much stack a callback has on the threads of this node. It has more
///   if the limit of the process (`ulimit -s`) is higher. Only the part that is used takes memory.
///   By default 8 MiB; from 8 MiB to 1 GiB.
pub type libraft_node_tuning = *const c_char;

/// The options of a group that are set by name: see TUNING.
///
/// - `proposal_bytes_max`: The maximum size of a proposal, and of an effect of `evaluate` together
///   with its results. By default 8 MiB; from 1 byte to 32 MiB.
/// - `pending_bytes_max`: How many bytes of this node's proposals may be pending. Above that, calls
///   fail with LIBRAFT_ERR_BUSY. Below it, they wait in a queue while the group is overloaded. By
///   default 256 MiB; from 1 byte to 1 TiB.
/// - `pending_count_max`: How many calls of this node may be pending: proposals, reads and others.
///   Above that, calls fail with LIBRAFT_ERR_BUSY. By default 1,048,576; from 1 to 4,294,967,296.
/// - `unapplied_bytes_max`: How many bytes of committed entries may wait to be applied on the
///   leader. Above that, proposals wait. By default 256 MiB.
/// - `inflight_bytes_max`: How many bytes of entries the leader may send to a member before the
///   member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
/// - `entry_cache_bytes`: How many bytes of entries are kept in memory, for followers and for the
///   state machine. By default 32 MiB.
/// - `snapshot_entries`: An automatic snapshot is taken after this many entries. 0 means that the
///   entry count never triggers one. At its default, this limit also waits until the log is as
///   large as the last snapshot, as long as the node has room for that log. By default 100,000.
/// - `snapshot_log_bytes`: An automatic snapshot is taken after this many bytes of log. It comes
///   sooner if that is more than a quarter of the journal (`segment_bytes` times `segments_max`),
///   if the disk is small, or if the logs of all groups together grow too large. 0 means that the
///   size of the log never triggers one. At its default, this limit also waits until the log is as
///   large as the last snapshot, as long as the node has room for that log. By default 128 MiB.
/// - `retained_entries`: How many entries stay in the log after a snapshot covers them, so that a
///   slightly lagging follower needs no snapshot. Fewer stay if they exceed `snapshot_log_bytes`,
///   or if the logs of all groups together grow too large. By default 10,000.
/// - `idempotency_window_ms`: An idempotency key of a proposal is kept for at least this long. The
///   leader's value holds for all members. A store has limits of its own. By default 10 min; from 1
///   s to 365 days.
/// - `idempotency_keys_max`: How many idempotency keys the group keeps, at about 128 bytes of
///   memory each. Above that, new keys fail with LIBRAFT_ERR_QUOTA_EXCEEDED. Generated keys count
///   one for each call that a process has had in flight at once. The leader's value holds for all
///   members. By default 2,000,000; from 1 to 16,777,216.
/// - `snapshot_transfer_timeout_ms`: How long the state machine or the storage may keep a snapshot
///   waiting without progress. After that, a save counts as failed, and a transfer is retried and
///   resumes where it stopped. A snapshot that makes progress has no time limit. By default 10 min;
///   from 1 ms to 365 days.
/// - `snapshot_restore_timeout_ms`: How long `restore_snapshot` may run without reading from the
///   snapshot. After that, the group stops on this node with LIBRAFT_ERR_RESTORE_FAILED. A restore
///   that keeps reading has no time limit. By default 10 min; from 1 ms to 365 days.
/// - `snapshot_interval_ms`: An automatic snapshot is taken when the last one is this old and
///   entries have been applied since. 0 means that age never triggers one. Whatever the trigger,
///   automatic snapshots that block `apply` take at most a tenth of the time, as long as the log
///   has room. By default 0.
/// - `state_comparison_interval_ms`: How often the members compare their states, if entries have
///   been applied since the last comparison. 0 means never. Use it only if equal states produce
///   identical snapshots, which is not true of an unordered map. Each member writes its state as
///   for a snapshot, and only the hash is kept. If saving blocks `apply`, comparisons take at most
///   a tenth of the time. Set the same value on all members. By default 0.
/// - `snapshot_reuse_state`: For on-disk state machines only: before this member receives a
///   snapshot, it saves its current state, so that only the differences are transferred. This pays
///   off if the network is slower than the disk, and needs space for the old state in the snapshot
///   directory. By default 0.
/// - `refuse_emptied_nodes`: Requires an operator to replace a member whose data directory was
///   emptied. Otherwise, if connections are authenticated (`cluster_key` or `certificate`), the
///   group readmits the node as a new member, which receives the state and then replaces the old
///   member as a voter. By default 0.
/// - `standby_after_ms`: If the leader has not heard from a voter for this long, a learner that has
///   caught up replaces it. The voter is demoted to a learner, and serves as a standby when it
///   returns. 0 means never. By default 0.
/// - `backup_interval_ms`: How often the entries that were applied since the last backup are added
///   to `backup_to`. If all disks are lost, so are the writes of about this long. By default 1 min;
///   from 1 ms to 365 days.
/// - `retained_backups`: At least this many of the newest backups stay in `backup_to`, full ones
///   and increments alike. A chain is removed when a later one has been verified, and neither this
///   option nor `retained_backup_days` nor `backup_retention_ms` keeps any of its backups. If all
///   three are 0, all chains stay. So do those from before a restore, a recovery or a deletion. By
///   default 0; from 0 to 100,000.
/// - `retained_backup_days`: The last backup of each day (UTC) stays in `backup_to`, for this many
///   of the most recent days that have one. By default 0; from 0 to 100,000.
/// - `backup_retention_ms`: The group stays restorable to any point within this time before its
///   newest backup, even if a clock jumps. It is 0, or at least `backup_interval_ms`. By default 0.
/// - `store_cache_bytes`: How much of that file a store keeps in its own memory. The system caches
///   the rest. By default 16 MiB; from 1 MiB to 1 TiB.
/// - `witness`: Experimental: this member is a witness, which votes and keeps the log. Its state
///   machine is never called, and it serves no proposals or reads. A group with a witness needs two
///   full voters. A member that has joined its group must be emptied before it changes this option.
///   By default 0.
/// - `join_voters`: With `join`, the node becomes a voter if the group has fewer than this many.
///   Otherwise it is a learner, until it takes the vote of a voter that stops or stays silent,
///   which is then removed. With 0, it never takes a vote. By default 3; from 0 to 64.
/// - `evaluate_timeout_ms`: Experimental: how long one call of `evaluate` may take. After that, its
///   requests fail with LIBRAFT_ERR_EVALUATE_FAILED, and the leader hands over. By default 5 s;
///   from 1 ms to 1 day.
pub type libraft_group_tuning = *const c_char;

/// The version of this header: 1000000 * major + 1000 * minor + patch.
pub const LIBRAFT_VERSION_NUMBER: i32 = 1000000;

/// An argument is missing, out of range, or contradicts another.
pub const LIBRAFT_ERR_INVALID_ARGUMENT: i32 = 101;

/// A handle was freed, was never valid, or is of another kind. Only C has handles.
pub const LIBRAFT_ERR_INVALID_HANDLE: i32 = 102;

/// The size in a struct is invalid, or the struct uses fields that this version of the library
/// does not know. Only C has such structs.
pub const LIBRAFT_ERR_INVALID_SIZE: i32 = 103;

/// A string is not valid UTF-8.
pub const LIBRAFT_ERR_INVALID_UTF8: i32 = 104;

/// A proposal is empty. It needs at least one byte.
pub const LIBRAFT_ERR_EMPTY_PROPOSAL: i32 = 105;

/// A proposal, a batch, or the result that the state machine returned, is larger than allowed.
pub const LIBRAFT_ERR_TOO_LARGE: i32 = 106;

/// A blocking call was made in a callback, or on another thread of the library, where it would
/// deadlock.
pub const LIBRAFT_ERR_WOULD_DEADLOCK: i32 = 107;

/// This process was forked from one that had opened a node. It cannot use that node, nor open
/// another one. Fork before you open a node, or call exec in the child.
pub const LIBRAFT_ERR_FORKED: i32 = 108;

/// The address to listen on is not loopback, and connections are neither encrypted nor
/// authenticated. Set `cluster_key` or `certificate`, or allow this with `insecure_transport`.
pub const LIBRAFT_ERR_INSECURE_ADDRESS: i32 = 109;

/// This kind of state machine, or this build of the library, does not support the operation.
pub const LIBRAFT_ERR_UNSUPPORTED: i32 = 110;

/// Only the leader can do this, and this replica is not the leader. The error names the leader
/// if it is known.
pub const LIBRAFT_ERR_NOT_LEADER: i32 = 201;

/// The group has no leader at present. A majority of its voters must run and reach each other
/// to elect one.
pub const LIBRAFT_ERR_NO_LEADER: i32 = 202;

/// Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then
/// try again.
pub const LIBRAFT_ERR_BUSY: i32 = 203;

/// The call took longer than its timeout. A proposal may still be applied later: the outcome
/// says whether that is possible.
pub const LIBRAFT_ERR_TIMEOUT: i32 = 204;

/// A new leader took over before the membership change was committed, so the change was not
/// made. Retry it on the new leader.
pub const LIBRAFT_ERR_OVERWRITTEN: i32 = 205;

/// This replica cannot determine the outcome of the proposal, because it received a snapshot
/// instead of the entries. The proposal may have been applied.
pub const LIBRAFT_ERR_OUTCOME_LOST: i32 = 206;

/// The group is still forming: some of its initial members have not connected to each other
/// yet.
pub const LIBRAFT_ERR_FORMING: i32 = 207;

/// The group is not in the `expected_term` of the proposal, so the entry is not appended.
/// Decide again from the current state.
pub const LIBRAFT_ERR_TERM_MISMATCH: i32 = 208;

/// There is no such group on this node. A client gets this code if no node has the group.
pub const LIBRAFT_ERR_GROUP_NOT_FOUND: i32 = 301;

/// The group already runs on this node.
pub const LIBRAFT_ERR_GROUP_EXISTS: i32 = 302;

/// The membership change is impossible. For example, it would leave no voter, or add a member
/// twice.
pub const LIBRAFT_ERR_MEMBERSHIP_INVALID: i32 = 303;

/// Another membership change is still in progress.
pub const LIBRAFT_ERR_MEMBERSHIP_BUSY: i32 = 304;

/// The node is not a member of the group.
pub const LIBRAFT_ERR_UNKNOWN_MEMBER: i32 = 305;

/// `initial_members` contradicts the data directory, or names only another node. Or it names
/// only this node, while the group has other members or is asked to add one.
pub const LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT: i32 = 306;

/// This replica was removed from the group. If its node is added again, the replica resumes
/// automatically.
pub const LIBRAFT_ERR_REMOVED: i32 = 307;

/// The catalog's archive has backups of the group's id, and the group would not begin with the
/// newest. An operator must restore it, or start it empty.
pub const LIBRAFT_ERR_BACKUPS_EXIST: i32 = 308;

/// A file could not be read or written.
pub const LIBRAFT_ERR_IO: i32 = 401;

/// The disk is full. Service resumes automatically when space is available.
pub const LIBRAFT_ERR_NO_SPACE: i32 = 402;

/// A file is damaged. The message names the file and the position.
pub const LIBRAFT_ERR_CORRUPTED: i32 = 403;

/// Another process, or another node of this process, has the data directory open.
pub const LIBRAFT_ERR_DIRECTORY_IN_USE: i32 = 404;

/// The data directory belongs to another cluster or to another node, or the checkpoint store
/// does not match it.
pub const LIBRAFT_ERR_WRONG_IDENTITY: i32 = 405;

/// The data directory was written by a newer version of libraft.
pub const LIBRAFT_ERR_NEWER_FORMAT: i32 = 406;

/// This user may not read or write the data directory.
pub const LIBRAFT_ERR_PERMISSION_DENIED: i32 = 407;

/// Data could not be written durably. The node no longer votes or acknowledges entries: close
/// it, and check the disk.
pub const LIBRAFT_ERR_STORAGE_FAILED: i32 = 408;

/// The storage has no object with this name, or the archive has no such backup.
pub const LIBRAFT_ERR_NOT_FOUND: i32 = 409;

/// The process or its host is short of file descriptors, memory or threads. Service resumes
/// automatically when they are available.
pub const LIBRAFT_ERR_RESOURCE_EXHAUSTED: i32 = 410;

/// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
/// `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
/// instead.
pub const LIBRAFT_ERR_APPLY_FAILED: i32 = 501;

/// `open` of the state machine failed, so the group did not start on this node.
pub const LIBRAFT_ERR_OPEN_FAILED: i32 = 502;

/// The state machine has applied entries that this node's log does not hold.
pub const LIBRAFT_ERR_MACHINE_AHEAD: i32 = 503;

/// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group
/// continues.
pub const LIBRAFT_ERR_SAVE_FAILED: i32 = 504;

/// `restore_snapshot` failed, or took too long. The group stopped on this node.
pub const LIBRAFT_ERR_RESTORE_FAILED: i32 = 505;

/// `sync` of the state machine failed, and the group stopped on this node.
pub const LIBRAFT_ERR_SYNC_FAILED: i32 = 506;

/// `query` failed, or the state machine has none. The group continues.
pub const LIBRAFT_ERR_QUERY_FAILED: i32 = 507;

/// `apply` has refused the entry, on every member, or `evaluate` the request. The message is
/// the program's. The group continues.
pub const LIBRAFT_ERR_ENTRY_REFUSED: i32 = 508;

/// An entry with this idempotency key has reached `apply`, but this member no longer has its
/// result. The entry was not applied again. Read the state to learn what it did.
pub const LIBRAFT_ERR_ALREADY_APPLIED: i32 = 509;

/// `evaluate` failed for the request or did not return in time, or two leaders have died with
/// it. The same request would probably do so again. The group continues.
pub const LIBRAFT_ERR_EVALUATE_FAILED: i32 = 510;

/// The address to listen on is in use.
pub const LIBRAFT_ERR_ADDRESS_IN_USE: i32 = 601;

/// An address has the wrong form, or its host name cannot be resolved.
pub const LIBRAFT_ERR_ADDRESS_INVALID: i32 = 602;

/// Another node could not be reached, or the connection to it was lost. The outcome says
/// whether the call may have taken effect.
pub const LIBRAFT_ERR_UNREACHABLE: i32 = 603;

/// A connection was refused during the handshake, because the nodes do not belong together. The
/// message says why.
pub const LIBRAFT_ERR_HANDSHAKE_REFUSED: i32 = 604;

/// The node is closed, or was closed while the call was pending.
pub const LIBRAFT_ERR_CLOSED: i32 = 701;

/// The group is stopped, or was stopped while the call was pending.
pub const LIBRAFT_ERR_STOPPED: i32 = 702;

/// The program cancelled the call. The outcome says whether it may still take effect.
pub const LIBRAFT_ERR_CANCELLED: i32 = 703;

/// The revision was compacted. Read the current state, and continue from its revision.
pub const LIBRAFT_ERR_COMPACTED: i32 = 801;

/// The store has not reached the revision yet.
pub const LIBRAFT_ERR_FUTURE_REVISION: i32 = 802;

/// The write would exceed the quota of the store, or a table of idempotency keys is full.
/// Delete keys, wait for compaction or expiry, or raise the limit.
pub const LIBRAFT_ERR_QUOTA_EXCEEDED: i32 = 803;

/// The lease has expired or was revoked, or its holder could not renew it in time.
pub const LIBRAFT_ERR_LEASE_LOST: i32 = 804;

/// The idempotency key was already used for a different proposal or transaction.
pub const LIBRAFT_ERR_IDEMPOTENCY_CONFLICT: i32 = 805;

/// The library panicked, which is a defect. The call failed, or the group is out of service.
/// Please report it.
pub const LIBRAFT_ERR_PANICKED: i32 = 901;

/// The library detected a state that should be impossible, which is a defect. Please report it.
pub const LIBRAFT_ERR_INTERNAL: i32 = 902;

pub fn code_name(code: i32) -> &'static CStr {
    match code {
        LIBRAFT_OK => c"OK",
        LIBRAFT_ERR_INVALID_ARGUMENT => c"INVALID_ARGUMENT",
        LIBRAFT_ERR_INVALID_HANDLE => c"INVALID_HANDLE",
        LIBRAFT_ERR_INVALID_SIZE => c"INVALID_SIZE",
        LIBRAFT_ERR_INVALID_UTF8 => c"INVALID_UTF8",
        LIBRAFT_ERR_EMPTY_PROPOSAL => c"EMPTY_PROPOSAL",
        LIBRAFT_ERR_TOO_LARGE => c"TOO_LARGE",
        LIBRAFT_ERR_WOULD_DEADLOCK => c"WOULD_DEADLOCK",
        LIBRAFT_ERR_FORKED => c"FORKED",
        LIBRAFT_ERR_INSECURE_ADDRESS => c"INSECURE_ADDRESS",
        LIBRAFT_ERR_UNSUPPORTED => c"UNSUPPORTED",
        LIBRAFT_ERR_NOT_LEADER => c"NOT_LEADER",
        LIBRAFT_ERR_NO_LEADER => c"NO_LEADER",
        LIBRAFT_ERR_BUSY => c"BUSY",
        LIBRAFT_ERR_TIMEOUT => c"TIMEOUT",
        LIBRAFT_ERR_OVERWRITTEN => c"OVERWRITTEN",
        LIBRAFT_ERR_OUTCOME_LOST => c"OUTCOME_LOST",
        LIBRAFT_ERR_FORMING => c"FORMING",
        LIBRAFT_ERR_TERM_MISMATCH => c"TERM_MISMATCH",
        LIBRAFT_ERR_GROUP_NOT_FOUND => c"GROUP_NOT_FOUND",
        LIBRAFT_ERR_GROUP_EXISTS => c"GROUP_EXISTS",
        LIBRAFT_ERR_MEMBERSHIP_INVALID => c"MEMBERSHIP_INVALID",
        LIBRAFT_ERR_MEMBERSHIP_BUSY => c"MEMBERSHIP_BUSY",
        LIBRAFT_ERR_UNKNOWN_MEMBER => c"UNKNOWN_MEMBER",
        LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT => c"INITIAL_MEMBERS_CONFLICT",
        LIBRAFT_ERR_REMOVED => c"REMOVED",
        LIBRAFT_ERR_BACKUPS_EXIST => c"BACKUPS_EXIST",
        LIBRAFT_ERR_IO => c"IO",
        LIBRAFT_ERR_NO_SPACE => c"NO_SPACE",
        LIBRAFT_ERR_CORRUPTED => c"CORRUPTED",
        LIBRAFT_ERR_DIRECTORY_IN_USE => c"DIRECTORY_IN_USE",
        LIBRAFT_ERR_WRONG_IDENTITY => c"WRONG_IDENTITY",
        LIBRAFT_ERR_NEWER_FORMAT => c"NEWER_FORMAT",
        LIBRAFT_ERR_PERMISSION_DENIED => c"PERMISSION_DENIED",
        LIBRAFT_ERR_STORAGE_FAILED => c"STORAGE_FAILED",
        LIBRAFT_ERR_NOT_FOUND => c"NOT_FOUND",
        LIBRAFT_ERR_RESOURCE_EXHAUSTED => c"RESOURCE_EXHAUSTED",
        LIBRAFT_ERR_APPLY_FAILED => c"APPLY_FAILED",
        LIBRAFT_ERR_OPEN_FAILED => c"OPEN_FAILED",
        LIBRAFT_ERR_MACHINE_AHEAD => c"MACHINE_AHEAD",
        LIBRAFT_ERR_SAVE_FAILED => c"SAVE_FAILED",
        LIBRAFT_ERR_RESTORE_FAILED => c"RESTORE_FAILED",
        LIBRAFT_ERR_SYNC_FAILED => c"SYNC_FAILED",
        LIBRAFT_ERR_QUERY_FAILED => c"QUERY_FAILED",
        LIBRAFT_ERR_ENTRY_REFUSED => c"ENTRY_REFUSED",
        LIBRAFT_ERR_ALREADY_APPLIED => c"ALREADY_APPLIED",
        LIBRAFT_ERR_EVALUATE_FAILED => c"EVALUATE_FAILED",
        LIBRAFT_ERR_ADDRESS_IN_USE => c"ADDRESS_IN_USE",
        LIBRAFT_ERR_ADDRESS_INVALID => c"ADDRESS_INVALID",
        LIBRAFT_ERR_UNREACHABLE => c"UNREACHABLE",
        LIBRAFT_ERR_HANDSHAKE_REFUSED => c"HANDSHAKE_REFUSED",
        LIBRAFT_ERR_CLOSED => c"CLOSED",
        LIBRAFT_ERR_STOPPED => c"STOPPED",
        LIBRAFT_ERR_CANCELLED => c"CANCELLED",
        LIBRAFT_ERR_COMPACTED => c"COMPACTED",
        LIBRAFT_ERR_FUTURE_REVISION => c"FUTURE_REVISION",
        LIBRAFT_ERR_QUOTA_EXCEEDED => c"QUOTA_EXCEEDED",
        LIBRAFT_ERR_LEASE_LOST => c"LEASE_LOST",
        LIBRAFT_ERR_IDEMPOTENCY_CONFLICT => c"IDEMPOTENCY_CONFLICT",
        LIBRAFT_ERR_PANICKED => c"PANICKED",
        LIBRAFT_ERR_INTERNAL => c"INTERNAL",
        _ => c"UNKNOWN",
    }
}

/// The proposal was committed and has reached `apply`, which may have refused it.
pub const LIBRAFT_OUTCOME_APPLIED: i32 = 0;

/// The call had no effect, and never will have one. It is safe to retry.
pub const LIBRAFT_OUTCOME_REJECTED: i32 = 1;

/// The call may have taken effect, or may still do so. Check the state machine before you
/// retry.
pub const LIBRAFT_OUTCOME_UNKNOWN: i32 = 2;

/// The group is forming or starting, or this node waits to be added.
pub const LIBRAFT_ROLE_FORMING: i32 = 0;

/// Follows a leader.
pub const LIBRAFT_ROLE_FOLLOWER: i32 = 1;

/// Asks the other voters whether they would vote for it.
pub const LIBRAFT_ROLE_PRE_CANDIDATE: i32 = 2;

/// Asks the other voters for their votes.
pub const LIBRAFT_ROLE_CANDIDATE: i32 = 3;

/// Leads the group.
pub const LIBRAFT_ROLE_LEADER: i32 = 4;

/// Receives all entries but does not vote.
pub const LIBRAFT_ROLE_LEARNER: i32 = 5;

/// Stopped: by the program, by a failure, or because it was removed from the group.
pub const LIBRAFT_ROLE_STOPPED: i32 = 6;

/// Votes.
pub const LIBRAFT_MEMBER_VOTER: i32 = 0;

/// Receives all entries but does not vote.
pub const LIBRAFT_MEMBER_LEARNER: i32 = 1;

/// Still votes. The membership change in progress demotes or removes it.
pub const LIBRAFT_MEMBER_OUTGOING: i32 = 2;

/// A newer version of libraft has reported a kind that this one does not know.
pub const LIBRAFT_PROBLEM_UNKNOWN: i32 = 100;

/// The node is out of service.
pub const LIBRAFT_PROBLEM_NODE_FAILED: i32 = 101;

/// The node was closed.
pub const LIBRAFT_PROBLEM_NODE_CLOSED: i32 = 102;

/// The event loop of the node does not run.
pub const LIBRAFT_PROBLEM_EVENT_LOOP_STUCK: i32 = 103;

/// Another node has seen more of this data directory than it holds.
pub const LIBRAFT_PROBLEM_ROLLED_BACK: i32 = 104;

/// No group runs on this node.
pub const LIBRAFT_PROBLEM_NO_GROUPS: i32 = 105;

/// Work has failed, and is being retried.
pub const LIBRAFT_PROBLEM_WORK_FAILS: i32 = 106;

/// Blocking work makes no progress.
pub const LIBRAFT_PROBLEM_JOB_HANGS: i32 = 107;

/// The certificate of this node has expired.
pub const LIBRAFT_PROBLEM_CERTIFICATE_EXPIRED: i32 = 108;

/// This node listens on a loopback address, which other hosts cannot reach.
pub const LIBRAFT_PROBLEM_LISTENS_ON_LOOPBACK: i32 = 109;

/// The log has no space left, and refuses new entries.
pub const LIBRAFT_PROBLEM_LOG_FULL: i32 = 201;

/// The disk of this node does not answer.
pub const LIBRAFT_PROBLEM_DISK_HANGS: i32 = 202;

/// The journal is full, and entries wait for the checkpoint store.
pub const LIBRAFT_PROBLEM_LOG_BEHIND: i32 = 203;

/// Older entries of the log cannot be read in time.
pub const LIBRAFT_PROBLEM_LOG_UNREADABLE: i32 = 204;

/// The stored snapshots are not accessible.
pub const LIBRAFT_PROBLEM_SNAPSHOTS_UNAVAILABLE: i32 = 205;

/// The stored snapshot is damaged or gone, so the state may exist only in memory.
pub const LIBRAFT_PROBLEM_SNAPSHOT_LOST: i32 = 206;

/// This node cannot save or send snapshots.
pub const LIBRAFT_PROBLEM_SNAPSHOTS_FAIL: i32 = 207;

/// A snapshot from another member was not stored.
pub const LIBRAFT_PROBLEM_SNAPSHOT_NOT_STORED: i32 = 208;

/// Scheduled backups fail.
pub const LIBRAFT_PROBLEM_BACKUPS_FAIL: i32 = 209;

/// A member has no room for the snapshot that it needs from this node.
pub const LIBRAFT_PROBLEM_SNAPSHOT_REFUSED: i32 = 210;

/// The state has changed, but this member's `backup_to` has no recent backup of it.
pub const LIBRAFT_PROBLEM_BACKUP_OVERDUE: i32 = 211;

/// A backup has entries that a recovery of the group has lost.
pub const LIBRAFT_PROBLEM_BACKUP_AHEAD: i32 = 212;

/// This witness keeps a growing log for a member that does not store it.
pub const LIBRAFT_PROBLEM_WITNESS_LOG_GROWS: i32 = 213;

/// The replica is out of service.
pub const LIBRAFT_PROBLEM_GROUP_FAILED: i32 = 301;

/// This replica was removed from the group.
pub const LIBRAFT_PROBLEM_REMOVED: i32 = 302;

/// This node is listed as a member, but the group does not run here.
pub const LIBRAFT_PROBLEM_GROUP_NOT_RUNNING: i32 = 303;

/// The group is still starting on this node.
pub const LIBRAFT_PROBLEM_STARTING: i32 = 304;

/// The group is stopping on this node.
pub const LIBRAFT_PROBLEM_STOPPING: i32 = 305;

/// The group is still forming.
pub const LIBRAFT_PROBLEM_FORMING: i32 = 306;

/// An initial member refuses to form the group.
pub const LIBRAFT_PROBLEM_FORMATION_REFUSED: i32 = 307;

/// The group already exists, without this data directory.
pub const LIBRAFT_PROBLEM_NOT_JOINED: i32 = 308;

/// This node reads the archive, to find or copy the state with which the group begins.
pub const LIBRAFT_PROBLEM_FETCHING: i32 = 309;

/// The group cannot begin, because its archive or its backup cannot be used.
pub const LIBRAFT_PROBLEM_BACKUP_UNAVAILABLE: i32 = 310;

/// This node waits to be added to the group by its leader.
pub const LIBRAFT_PROBLEM_NOT_ADDED: i32 = 311;

/// This node has not taken the place of its other member yet.
pub const LIBRAFT_PROBLEM_RETURNING: i32 = 312;

/// The group has two histories.
pub const LIBRAFT_PROBLEM_SECOND_GROUP: i32 = 313;

/// Another formation of the group has replaced this replica, which keeps its data.
pub const LIBRAFT_PROBLEM_SUPERSEDED: i32 = 314;

/// The group has backups, so it does not begin empty by itself.
pub const LIBRAFT_PROBLEM_AWAITS_RESTORE: i32 = 315;

/// Another node still has a replica of an earlier formation, which has no leader.
pub const LIBRAFT_PROBLEM_INACTIVE_SECOND_GROUP: i32 = 316;

/// This node has asked to join the group, so far in vain.
pub const LIBRAFT_PROBLEM_JOIN_FAILS: i32 = 317;

/// This node has joined, but the group cannot lose a voter to it yet.
pub const LIBRAFT_PROBLEM_JOINING: i32 = 318;

/// The group has no leader that this node knows.
pub const LIBRAFT_PROBLEM_NO_LEADER: i32 = 401;

/// The leader commits nothing.
pub const LIBRAFT_PROBLEM_STALLED: i32 = 402;

/// The messages of this node do not reach the leader.
pub const LIBRAFT_PROBLEM_UNHEARD: i32 = 403;

/// Proposals have waited for three election timeouts.
pub const LIBRAFT_PROBLEM_PROPOSALS_WAIT: i32 = 404;

/// This node has no link to another voter, so an election may fail.
pub const LIBRAFT_PROBLEM_UNLINKED: i32 = 405;

/// The node of a voter runs with another data directory.
pub const LIBRAFT_PROBLEM_MEMBER_EMPTIED: i32 = 406;

/// The state machine of this node is still opening.
pub const LIBRAFT_PROBLEM_OPENING: i32 = 501;

/// The state machine of this node is being restored from a snapshot.
pub const LIBRAFT_PROBLEM_RESTORING: i32 = 502;

/// This node receives a snapshot.
pub const LIBRAFT_PROBLEM_RECEIVING: i32 = 503;

/// A snapshot cannot be restored yet.
pub const LIBRAFT_PROBLEM_RESTORE_DELAYED: i32 = 504;

/// This node lacks the state of the group.
pub const LIBRAFT_PROBLEM_LOST_STATE: i32 = 505;

/// The state machine of this node makes no progress.
pub const LIBRAFT_PROBLEM_MACHINE_STUCK: i32 = 506;

/// This node is behind.
pub const LIBRAFT_PROBLEM_LAGS: i32 = 507;

/// A comparison has found that the members' states differ.
pub const LIBRAFT_PROBLEM_STATE_DIFFERS: i32 = 508;

/// A callback of the previous state machine still runs, or has abandoned work.
pub const LIBRAFT_PROBLEM_MACHINE_LINGERS: i32 = 509;

/// The class of a replicated object does not match its state.
pub const LIBRAFT_PROBLEM_CLASS_DIFFERS: i32 = 510;

/// The leader's class cannot run a timer of a replicated object.
pub const LIBRAFT_PROBLEM_TIMER_WAITS: i32 = 511;

/// `apply` has returned other results here than on another member.
pub const LIBRAFT_PROBLEM_RESULTS_DIFFER: i32 = 512;

/// The catalog has not started the groups of this node yet.
pub const LIBRAFT_PROBLEM_CATALOG_STARTING: i32 = 601;

/// The catalog has lost groups, and no node runs them.
pub const LIBRAFT_PROBLEM_GROUPS_LOST: i32 = 602;

/// The catalog has a group with this id, but the program has started that id itself.
pub const LIBRAFT_PROBLEM_ID_IN_USE: i32 = 603;

/// This node holds a replica that the catalog has not given it, and has stopped it.
pub const LIBRAFT_PROBLEM_NOT_GIVEN: i32 = 604;

/// A replica that the catalog has evicted is not deleted yet.
pub const LIBRAFT_PROBLEM_NOT_DELETED: i32 = 605;

/// The catalog refuses to create or move groups, for lack of space.
pub const LIBRAFT_PROBLEM_CATALOG_FULL: i32 = 606;

/// The catalog lists a group of which no node has a replica.
pub const LIBRAFT_PROBLEM_NO_REPLICA: i32 = 607;

/// Some groups have a majority of their voters in one zone, although that can be avoided.
pub const LIBRAFT_PROBLEM_ZONE_HAS_MAJORITY: i32 = 608;

/// The store refuses writes that need more space.
pub const LIBRAFT_PROBLEM_STORE_FULL: i32 = 701;

/// The store refuses new idempotency keys.
pub const LIBRAFT_PROBLEM_IDEMPOTENCY_FULL: i32 = 702;

/// The store grants no locks yet, since it was restored, recovered or started empty.
pub const LIBRAFT_PROBLEM_LOCKS_WITHHELD: i32 = 703;

/// The node serves, and stays ready.
pub const LIBRAFT_SEVERITY_WARNING: i32 = 1;

/// The node is not ready: it cannot serve, or cannot take the place of another node.
pub const LIBRAFT_SEVERITY_UNREADY: i32 = 2;

/// This replica's role changed. Fields: `role`, `term`.
pub const LIBRAFT_EVENT_ROLE: i32 = 1;

/// The group has a new leader, or none that this replica knows of. Fields: `node_id`, `term`.
pub const LIBRAFT_EVENT_LEADER: i32 = 2;

/// A new membership has taken effect. Fields: `index`.
pub const LIBRAFT_EVENT_MEMBERSHIP: i32 = 3;

/// This node took a snapshot of its state machine. Fields: `index`, `bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_TAKEN: i32 = 4;

/// This node restored its state machine from a snapshot that another member sent. Fields:
/// `index`.
pub const LIBRAFT_EVENT_SNAPSHOT_INSTALLED: i32 = 5;

/// The group is out of service on this node. The group's status says why.
pub const LIBRAFT_EVENT_FAILED: i32 = 6;

/// This node is sending a snapshot to another node. The event is emitted at the start of the
/// transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
/// `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_SENDING: i32 = 7;

/// This node is receiving a snapshot from another node. The event is emitted at the start of
/// the transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
/// `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_RECEIVING: i32 = 8;

/// The warning in the group's status appeared, changed or disappeared. A warning is a problem
/// that keeps this replica from working normally.
pub const LIBRAFT_EVENT_WARNING: i32 = 9;

/// A snapshot transfer to or from this node has made no progress for 10 seconds. Fields:
/// `node_id`, `index`, `bytes`, `total_bytes`.
pub const LIBRAFT_EVENT_SNAPSHOT_STALLED: i32 = 10;

/// A snapshot transfer to or from this node failed. The leader retries, and the transfer
/// resumes from the data already received. Fields: `node_id`, `index`, `bytes`, `total_bytes`,
/// `code`.
pub const LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED: i32 = 11;

/// This member's state differs from that of other members after applying the same entries. If
/// no majority has equal states, the event is emitted for each member. See
/// `state_comparison_interval_ms`. Fields: `node_id`, `index`.
pub const LIBRAFT_EVENT_STATE_DIFFERS: i32 = 12;

/// This member leads, and its state machine has applied the entries of all earlier terms. Begin
/// a leader's work here, and propose with this term as `expected_term`. A subscriber that comes
/// later gets this event first. Fields: `term`.
pub const LIBRAFT_EVENT_LEADER_START: i32 = 13;

/// This member no longer leads, is out of service, or has to restore its state. For each
/// subscriber, exactly one such event follows each start, with the term of that start. Fields:
/// `term`.
pub const LIBRAFT_EVENT_LEADER_STOP: i32 = 14;

/// Something that a node has observed, and that needs attention if it lasts.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_problem {
    pub struct_size: usize,
    /// What was observed. Programs can match it. One of LIBRAFT_PROBLEM_...
    pub kind: i32,
    /// Whether it keeps the node from being ready. It follows from the kind. One of
    /// LIBRAFT_SEVERITY_...
    pub severity: i32,
    /// The group that it concerns, unless it concerns the whole node. 0 means none.
    pub group_id: u64,
    /// The other node that it concerns, if there is one. 0 means none.
    pub node_id: u64,
    /// When the node first observed it, in seconds since the Unix epoch. 0 in the error of a call.
    pub since_seconds: u64,
    /// The particulars, which may be empty. They may change between versions: do not parse them.
    pub detail: *const c_char,
    /// The section of the manual that explains the causes, and what to do.
    pub link: *const c_char,
    /// One line for people, with the group, the sentence of the kind, the detail and the link.
    pub message: *const c_char,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::Problem {
    type Raw = libraft_problem;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.kind = self.kind as i32;
        raw.severity = self.severity as i32;
        raw.group_id = self.group_id.unwrap_or(0);
        raw.node_id = self.node_id.unwrap_or(0);
        raw.since_seconds = self.since_seconds;
        raw.detail = arena.text(&self.detail);
        raw.link = arena.text(&self.link);
        raw.message = arena.text(&self.message);
    }
}

/// Whether a node can serve, and whether it needs attention. `raftctl health` reports the same.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_health {
    pub struct_size: usize,
    /// Whether the node can serve in all of its groups: its problems are at most warnings. If so,
    /// it can take traffic, and a rolling restart can proceed to the next node.
    pub ready: i32,
    /// Whether the node has no problem at all.
    pub healthy: i32,
    /// Whether every group of the node remains available if the node stops now.
    pub can_stop: i32,
    pub reserved0: i32,
    /// What the node has observed, beginning with the problems that keep it from being ready.
    pub problems: *const *const libraft_problem,
    pub problems_count: usize,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::Health {
    type Raw = libraft_health;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.ready = i32::from(self.ready);
        raw.healthy = i32::from(self.healthy);
        raw.can_stop = i32::from(self.can_stop);
        raw.problems = arena.records(&self.problems);
        raw.problems_count = self.problems.len();
    }
}

/// The status of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_node_status {
    pub struct_size: usize,
    /// The cluster's name.
    pub cluster: *const c_char,
    /// This node's id.
    pub node_id: u64,
    /// Identifies this data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: *const c_char,
    /// The address that other nodes connect to, with the actual port.
    pub address: *const c_char,
    /// How many groups run on this node.
    pub groups: u64,
    /// How many of its groups this node leads.
    pub led_groups: u64,
    /// How many other nodes are connected now.
    pub connected_peers: u64,
    /// Free space on the disk of the log in bytes, as last measured.
    pub free_bytes: u64,
    /// When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
    /// does, as with `cluster_key`.
    pub certificate_expires_seconds: u64,
    /// The error that put the whole node out of service, if there is one. May be NULL.
    pub failure: *const libraft_error,
    /// Whether new entries are refused because the disk is full.
    pub full: i32,
    /// Whether the node keeps leadership away from itself: see `drain`.
    pub drained: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::NodeStatus {
    type Raw = libraft_node_status;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.cluster = arena.text(&self.cluster);
        raw.node_id = self.node_id;
        raw.incarnation = arena.text(self.incarnation.to_string());
        raw.address = arena.text(&self.address);
        raw.groups = self.groups;
        raw.led_groups = self.led_groups;
        raw.connected_peers = self.connected_peers;
        raw.free_bytes = self.free_bytes;
        raw.certificate_expires_seconds = self.certificate_expires_seconds;
        raw.failure = self.failure.as_ref().map_or(std::ptr::null(), |it| arena.error(it));
        raw.full = i32::from(self.full);
        raw.drained = i32::from(self.drained);
    }
}

/// The leader of a group, as far as this node knows.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_leader {
    pub struct_size: usize,
    /// The leader's node id.
    pub node_id: u64,
    /// The address that the leader advertises to its peers.
    pub address: *const c_char,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::Leader {
    type Raw = libraft_leader;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.node_id = self.node_id;
        raw.address = arena.text(&self.address);
    }
}

/// The status of a group's replica on this node. The term and the indexes are 0 until the group
/// has read its log, shortly after its start.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_status {
    pub struct_size: usize,
    /// The group's id.
    pub group_id: u64,
    /// Identifies this formation of the group. A group that is formed again gets a new one. Zero
    /// while the group forms.
    pub formation: *const c_char,
    /// The current term.
    pub term: u64,
    /// The leader, if it is known. May be NULL.
    pub leader: *const libraft_leader,
    /// The role of this replica in the group. One of LIBRAFT_ROLE_...
    pub role: i32,
    /// Whether this replica can serve: it is a member, has a working leader, and has caught up. If
    /// not, the node's health gives the reason.
    pub ready: i32,
    /// Whether this replica has no problem at all.
    pub healthy: i32,
    /// Whether the group remains available if this replica stops now. False for a voter that knows
    /// no leader.
    pub can_stop: i32,
    /// Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside a
    /// catalog. An earlier formation may then have acknowledged entries that this one lacks. False
    /// until the replica knows its members.
    pub has_predecessor: i32,
    pub reserved0: i32,
    /// The index of the first entry in the log.
    pub first_index: u64,
    /// The index of the last entry in the log.
    pub last_index: u64,
    /// The index of the last committed entry, as far as this replica knows.
    pub commit_index: u64,
    /// The index up to which the state machine has applied the log.
    pub applied_index: u64,
    /// The index of the newest snapshot; 0 if there is none.
    pub snapshot_index: u64,
    /// How many calls of this node to the group are pending: proposals, reads and others.
    pub pending_proposals: u64,
    /// The active version of the state machine: see `machine_version`.
    pub machine_version: u64,
    /// How many more voters may fail before the group becomes unavailable, as last reported by the
    /// leader. 0 if there is no leader.
    pub failures_tolerated: u64,
    /// The error that stopped the group on this node, if there is one. May be NULL.
    pub failure: *const libraft_error,
    /// A problem that keeps this replica from working normally, if there is one. The replica keeps
    /// running, and the warning clears when the problem is resolved. May be NULL.
    pub warning: *const libraft_error,
    /// The index of the newest backup that this member has seen in its `backup_to`; 0 if there is
    /// none.
    pub backup_index: u64,
    /// For how long that backup has lacked a change of the state, in milliseconds. It is 0 while
    /// the group is idle. A member that does not lead reports this as of its last look.
    pub backup_age_ms: u64,
    /// Why the last scheduled backup or look at `backup_to` failed, if it did. It is retried. May
    /// be NULL.
    pub backup_failure: *const libraft_error,
    /// The term in which this member leads, once its state machine has applied the entries of all
    /// earlier terms. Otherwise 0. Events announce its start and its stop.
    pub leading_term: u64,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::GroupStatus {
    type Raw = libraft_group_status;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.group_id = self.group_id;
        raw.formation = arena.text(self.formation.to_string());
        raw.term = self.term;
        raw.leader = self.leader.as_ref().map_or(std::ptr::null(), |it| arena.record(it));
        raw.role = self.role as i32;
        raw.ready = i32::from(self.ready);
        raw.healthy = i32::from(self.healthy);
        raw.can_stop = i32::from(self.can_stop);
        raw.has_predecessor = i32::from(self.has_predecessor);
        raw.first_index = self.first_index;
        raw.last_index = self.last_index;
        raw.commit_index = self.commit_index;
        raw.applied_index = self.applied_index;
        raw.snapshot_index = self.snapshot_index;
        raw.pending_proposals = self.pending_proposals;
        raw.machine_version = self.machine_version;
        raw.failures_tolerated = self.failures_tolerated;
        raw.failure = self.failure.as_ref().map_or(std::ptr::null(), |it| arena.error(it));
        raw.warning = self.warning.as_ref().map_or(std::ptr::null(), |it| arena.error(it));
        raw.backup_index = self.backup_index;
        raw.backup_age_ms = self.backup_age_ms;
        raw.backup_failure =
            self.backup_failure.as_ref().map_or(std::ptr::null(), |it| arena.error(it));
        raw.leading_term = self.leading_term;
    }
}

/// A member of a group.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_member {
    pub struct_size: usize,
    /// The node's id.
    pub node_id: u64,
    /// Identifies the node's data directory. If the directory is emptied, the node gets a new
    /// incarnation.
    pub incarnation: *const c_char,
    /// The address that the node advertises.
    pub address: *const c_char,
    /// The application-defined text of the member: its `member_text`.
    pub text: *const c_char,
    /// The newest version of the state machine that the member supports, as it last reported: its
    /// `machine_version`.
    pub machine_version: u64,
    /// The index of the last entry that is known to be in the member's log. Only the leader knows
    /// it; on other members it is 0.
    pub match_index: u64,
    /// The index up to which the member's state machine has applied the log, as the member last
    /// reported. Only the leader knows it; on other members it is 0.
    pub applied_index: u64,
    /// How long ago the leader last heard from the member, in milliseconds. Only the leader knows
    /// it; on other members it is 0.
    pub last_contact_ms: u64,
    /// The member's problem, as a human-readable phrase that follows its name: "is behind". Empty
    /// if there is none. Only the leader knows it; on other members it is empty.
    pub problem: *const c_char,
    /// Whether the member votes. One of LIBRAFT_MEMBER_...
    pub role: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::Member {
    type Raw = libraft_member;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.node_id = self.node_id;
        raw.incarnation = arena.text(self.incarnation.to_string());
        raw.address = arena.text(&self.address);
        raw.text = arena.text(&self.text);
        raw.machine_version = self.machine_version;
        raw.match_index = self.match_index;
        raw.applied_index = self.applied_index;
        raw.last_contact_ms = self.last_contact_ms;
        raw.problem = arena.text(&self.problem);
        raw.role = self.role as i32;
    }
}

/// Something that happened to a group on this node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_event {
    pub struct_size: usize,
    /// One of LIBRAFT_EVENT_... Fields that this kind does not use are zero.
    pub kind: i32,
    /// The replica's new role. One of LIBRAFT_ROLE_...
    pub role: i32,
    /// The current term; at the end of a leadership, the term of its start.
    pub term: u64,
    /// The index that the event is about: the snapshot's, the one since which the membership is in
    /// force, or the one at which states were compared.
    pub index: u64,
    /// The leader; the node that sends or receives the snapshot; or the one whose state differs. 0
    /// means none.
    pub node_id: u64,
    /// The size of the snapshot; during a transfer, the bytes sent or received so far.
    pub bytes: u64,
    /// The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
    /// writes it while it is sent.
    pub total_bytes: u64,
    /// The cause. The log of the process has the message. One of LIBRAFT_ERR_...
    pub code: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::GroupEvent {
    type Raw = libraft_event;

    fn describe(&self, raw: &mut Self::Raw, _: &mut Arena) {
        match self {
            Self::Role { role, term, .. } => {
                raw.kind = LIBRAFT_EVENT_ROLE;
                raw.role = *role as i32;
                raw.term = *term;
            }
            Self::Leader { node_id, term, .. } => {
                raw.kind = LIBRAFT_EVENT_LEADER;
                raw.node_id = node_id.unwrap_or(0);
                raw.term = *term;
            }
            Self::Membership { index, .. } => {
                raw.kind = LIBRAFT_EVENT_MEMBERSHIP;
                raw.index = *index;
            }
            Self::SnapshotTaken { index, bytes, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_TAKEN;
                raw.index = *index;
                raw.bytes = *bytes;
            }
            Self::SnapshotInstalled { index, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_INSTALLED;
                raw.index = *index;
            }
            Self::Failed => {
                raw.kind = LIBRAFT_EVENT_FAILED;
            }
            Self::SnapshotSending { node_id, index, bytes, total_bytes, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_SENDING;
                raw.node_id = *node_id;
                raw.index = *index;
                raw.bytes = *bytes;
                raw.total_bytes = *total_bytes;
            }
            Self::SnapshotReceiving { node_id, index, bytes, total_bytes, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_RECEIVING;
                raw.node_id = *node_id;
                raw.index = *index;
                raw.bytes = *bytes;
                raw.total_bytes = *total_bytes;
            }
            Self::Warning => {
                raw.kind = LIBRAFT_EVENT_WARNING;
            }
            Self::SnapshotStalled { node_id, index, bytes, total_bytes, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_STALLED;
                raw.node_id = *node_id;
                raw.index = *index;
                raw.bytes = *bytes;
                raw.total_bytes = *total_bytes;
            }
            Self::SnapshotInterrupted { node_id, index, bytes, total_bytes, code, .. } => {
                raw.kind = LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED;
                raw.node_id = *node_id;
                raw.index = *index;
                raw.bytes = *bytes;
                raw.total_bytes = *total_bytes;
                raw.code = *code as i32;
            }
            Self::StateDiffers { node_id, index, .. } => {
                raw.kind = LIBRAFT_EVENT_STATE_DIFFERS;
                raw.node_id = *node_id;
                raw.index = *index;
            }
            Self::LeaderStart { term, .. } => {
                raw.kind = LIBRAFT_EVENT_LEADER_START;
                raw.term = *term;
            }
            Self::LeaderStop { term, .. } => {
                raw.kind = LIBRAFT_EVENT_LEADER_STOP;
                raw.term = *term;
            }
        }
    }
}

/// A backup of a group. If it is encrypted and was listed without its key, only the fields that
/// its name reveals are set.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_backup {
    pub struct_size: usize,
    /// The group's id.
    pub group_id: u64,
    /// The index of the last entry that the state includes.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The length of the state in bytes, as of the full backup of its chain.
    pub bytes: u64,
    /// The bytes of the state or the entries that were written for it, after compression. 0 if
    /// nothing was applied since an earlier backup; `backup` then returns that backup.
    pub written_bytes: u64,
    /// Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the
    /// state after that entry. The folder is a group's id, or any longer part of a name.
    pub name: *const c_char,
    /// The folder of its chain: a full backup and its increments, which are removed together.
    pub chain: *const c_char,
    /// The name of the cluster.
    pub cluster: *const c_char,
    /// The formation of the group: see libraft_group_status.
    pub formation: *const c_char,
    /// The group's generation; 0 unless a catalog has created it.
    pub generation: u64,
    /// The `data` with which a catalog has created the group.
    pub data: *const c_char,
    pub data_len: usize,
    /// How many voters the group had.
    pub voters: u64,
    /// The version of the state machine.
    pub machine_version: u64,
    /// When it was made, in seconds since the Unix epoch; 0 if unknown.
    pub made_at_seconds: u64,
    /// Whether a catalog has deleted this generation of the group since.
    pub is_deleted: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::backup::Backup {
    type Raw = libraft_backup;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.group_id = self.group_id;
        raw.index = self.index;
        raw.term = self.term;
        raw.bytes = self.bytes;
        raw.written_bytes = self.written_bytes;
        raw.name = arena.text(&self.name);
        raw.chain = arena.text(&self.chain);
        raw.cluster = arena.text(&self.cluster);
        raw.formation = arena.text(self.formation.to_string());
        raw.generation = self.generation;
        raw.data = arena.text(&self.data);
        raw.data_len = self.data.len();
        raw.voters = self.voters;
        raw.machine_version = self.machine_version;
        raw.made_at_seconds = self.made_at_seconds;
        raw.is_deleted = i32::from(self.is_deleted);
    }
}

/// What an archive holds.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_backup_list {
    pub struct_size: usize,
    /// The backups of all formations, by group and oldest first.
    pub backups: *const *const libraft_backup,
    pub backups_count: usize,
    /// One sentence for each manifest that cannot be read.
    pub problems: *const *const c_char,
    pub problems_count: usize,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft_shared::calls::BackupList {
    type Raw = libraft_backup_list;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.backups = arena.records(&self.backups);
        raw.backups_count = self.backups.len();
        raw.problems = arena.texts(&self.problems);
        raw.problems_count = self.problems.len();
    }
}

/// Which backup to find.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_find_options {
    pub struct_size: usize,
    /// Considers only backups that were made no later than this, in seconds since the Unix epoch. 0
    /// means no limit.
    pub before_seconds: u64,
    /// Also reads the whole backup, and verifies the hash of each block.
    pub verify: i32,
    pub reserved0: i32,
    /// Finds the state after this entry instead, in the newest formation, even of a deleted group.
    /// Fails with LIBRAFT_ERR_NOT_FOUND if that lacks it. 0 means no such entry.
    pub index: u64,
    /// The group's option of this name.
    pub backup_key: *const c_char,
}

impl Input for libraft_find_options {
    type Read = libraft_shared::calls::FindOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            if self.before_seconds != 0 {
                read.before_seconds = self.before_seconds;
            }
            if self.verify != 0 {
                read.verify = boundary::flag(self.verify, "verify")?;
            }
            if self.index != 0 {
                read.index = self.index;
            }
            if !self.backup_key.is_null() {
                read.backup_key = boundary::text(self.backup_key, "backup_key")?;
            }
        }
        boundary::reserved(self.reserved0)?;
        Ok(read)
    }
}

/// The answer to a query. Pass it as `after` to wait for a change.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_query_answer {
    pub struct_size: usize,
    /// Identifies the group's history. A restore or a recovery begins another, whose indexes cannot
    /// be compared with these.
    pub formation: *const c_char,
    /// The member had applied the log up to here before the query began. The answer includes all of
    /// these entries, and may include later ones.
    pub index: u64,
    /// What the state machine has answered.
    pub result: *const c_char,
    pub result_len: usize,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::QueryAnswer {
    type Raw = libraft_query_answer;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.formation = arena.text(self.formation.to_string());
        raw.index = self.index;
        raw.result = arena.text(&self.result);
        raw.result_len = self.result.len();
    }
}

/// Generates a secret for the option `cluster_key`. Give all nodes the same one. Free `*text`
/// with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_generate_cluster_key(
    text: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let text = Out::required(text, "text")?;
            let result = libraft_shared::calls::generate_cluster_key()?;
            text.set(Arena::give(|arena| arena.text(&result)));
            Ok(())
        })
    }
}

/// Derives the key of a client from the cluster key. The result is a secret, but gives only its
/// role, only for a time, and can issue no other key.
///
/// `role` is `read`, `write` or `admin`. `name` appears in the logs of the nodes: 1 to 64
/// letters, digits and `-._~`. Free `*text` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_generate_client_key(
    cluster_key: *const c_char,
    cluster: *const c_char,
    name: *const c_char,
    role: *const c_char,
    valid_for_ms: u64,
    text: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let cluster_key = boundary::text(cluster_key, "cluster_key")?;
            let cluster = boundary::text(cluster, "cluster")?;
            let name = boundary::text(name, "name")?;
            let role = boundary::text(role, "role")?;
            let valid_for = boundary::duration(valid_for_ms);
            let text = Out::required(text, "text")?;
            let result = libraft_shared::calls::generate_client_key(
                cluster_key,
                cluster,
                name,
                role,
                valid_for,
            )?;
            text.set(Arena::give(|arena| arena.text(&result)));
            Ok(())
        })
    }
}

/// Finds the newest backup of a group, if there is one. Those of a group that a catalog has
/// deleted do not count. Fails with LIBRAFT_ERR_CORRUPTED, or as the archive does. By default
/// the call has no timeout. Result: libraft_call_get_backup; NULL if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_find_backup(
    archive: *const libraft_storage,
    group_id: u64,
    options: *const libraft_find_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            let options = boundary::read_or_default(options)?;
            submit::call(
                libraft_shared::calls::find_backup(archive, group_id, options),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_backup(
    call: *mut libraft_call,
    backup: *mut *const libraft_backup,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let backup = Out::required(backup, "backup")?;
            let value = call::get(call, |result: &Option<libraft::backup::Backup>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            backup.set(value);
            Ok(())
        })
    }
}

/// Lists all backups in an archive. By default the call has no timeout. Result:
/// libraft_call_get_backup_list.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_list_backups(
    archive: *const libraft_storage,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            submit::call(
                libraft_shared::calls::list_backups(archive).map(|it| it.map(Some)),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_backup_list(
    call: *mut libraft_call,
    backup_list: *mut *const libraft_backup_list,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let backup_list = Out::required(backup_list, "backup_list")?;
            let value =
                call::get(call, |result: &Option<libraft_shared::calls::BackupList>, arena| {
                    result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
                })?;
            backup_list.set(value);
            Ok(())
        })
    }
}

/// Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id for
/// all of its chains. Fails with LIBRAFT_ERR_NOT_FOUND if there are none. By default the call
/// has no timeout.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_remove_backups(
    archive: *const libraft_storage,
    folder: *const c_char,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let archive = storage::get(archive)?;
            let folder = boundary::text(folder, "folder")?;
            submit::call(
                libraft_shared::calls::remove_backups(archive, folder),
                Answer::Code,
                how,
                call,
            )
        })
    }
}

/// A client for the groups of this node, and for all groups of its catalog, wherever they run.
/// It connects as this node, and so needs neither a key nor `clients_max`. Each call returns
/// another client, with connections of its own.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_client(
    node: *mut libraft_node,
    client: *mut *mut libraft_client,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            Out::required(client, "client")?.set(crate::handle::insert(node.client()?)?);
            Ok(())
        })
    }
}

/// Moves the leadership of all groups to other nodes, and keeps it away until
/// libraft_node_undrain or a restart. The node keeps its votes. Completes when it leads no
/// group that has another voter.
///
/// The default timeout is 30 seconds. The node stays drained after it.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_drain(
    node: *mut libraft_node,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            submit::call(node.drain(), Answer::Code, how, call)
        })
    }
}

/// Lets the node lead again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_undrain(
    node: *mut libraft_node,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            node.undrain()?;
            Ok(())
        })
    }
}

/// Deletes this node's log and snapshots of a stopped group on which no other member relies:
/// one that could not form, one from which this node was removed, or one without other members.
/// Delete the files of an on-disk state machine afterwards.
///
/// Fails with LIBRAFT_ERR_GROUP_NOT_FOUND; LIBRAFT_ERR_GROUP_EXISTS if the group runs;
/// LIBRAFT_ERR_MEMBERSHIP_INVALID if others may rely on it; LIBRAFT_ERR_BUSY if its data is in
/// use.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_forget_group(
    node: *mut libraft_node,
    group_id: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            submit::call(node.forget_group(group_id), Answer::Code, how, call)
        })
    }
}

/// Changes the limits on snapshot transfers, also for those in progress. 0 means no limit.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_limit_snapshots(
    node: *mut libraft_node,
    send_bytes_per_second: u64,
    receive_bytes_per_second: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            node.limit_snapshots(send_bytes_per_second, receive_bytes_per_second)?;
            Ok(())
        })
    }
}

/// The node's metrics in the Prometheus text format. Serve them with the content type
/// `text/plain; version=0.0.4`. Free `*text` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_metrics(
    node: *mut libraft_node,
    text: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let node = crate::handle::get(node)?;
            let text = Out::required(text, "text")?;
            let result = node.metrics()?;
            text.set(Arena::give(|arena| arena.text(&result)));
            Ok(())
        })
    }
}

/// The problems that the node has observed, whether it is ready in spite of them, and whether
/// its groups remain available without it. Free `*health` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_health(
    node: *mut libraft_node,
    health: *mut *const libraft_health,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let node = crate::handle::get(node)?;
            let health = Out::required(health, "health")?;
            let result = node.health()?;
            health.set(Arena::give(|arena| arena.record(&result)));
            Ok(())
        })
    }
}

/// The status of the node. Also works after it was closed. Free `*node_status` with
/// libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_get_status(
    node: *mut libraft_node,
    node_status: *mut *const libraft_node_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let node = crate::handle::get(node)?;
            let node_status = Out::required(node_status, "node_status")?;
            let result = node.status()?;
            node_status.set(Arena::give(|arena| arena.record(&result)));
            Ok(())
        })
    }
}

/// Stops all groups, and releases the data directory. Pending calls fail with
/// LIBRAFT_ERR_CLOSED. By default the call has no timeout. Closing a closed node does nothing.
///
/// If a callback has stopped a group, and no call has reported that, this one fails with its
/// error. The node is closed all the same.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_node_close(
    node: *mut libraft_node,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let node = crate::handle::get(node)?;
            submit::call(node.close(), Answer::Code, how, call)
        })
    }
}

/// Completes when the group has a leader, and this replica has applied every entry that was
/// committed before the call. The default timeout is 30 seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_wait_ready(
    group: *mut libraft_group,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            submit::call(group.wait_ready(), Answer::Code, how, call)
        })
    }
}

/// A linearizable read: returns what the query callback of the state machine answers on this
/// node. Fails with LIBRAFT_ERR_QUERY_FAILED or LIBRAFT_ERR_TOO_LARGE. Result:
/// libraft_call_get_query_answer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_query(
    group: *mut libraft_group,
    data: *const c_void,
    data_len: usize,
    options: *const libraft_query_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            let data = boundary::copy(data, data_len, "data")?;
            let options = boundary::read_or_default(options)?;
            submit::call(
                group.query(data, options).map(|it| it.map(Some)),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_query_answer(
    call: *mut libraft_call,
    query_answer: *mut *const libraft_query_answer,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let query_answer = Out::required(query_answer, "query_answer")?;
            let value = call::get(call, |result: &Option<libraft::QueryAnswer>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            query_answer.set(value);
            Ok(())
        })
    }
}

/// Follows the answer to a query, on this node.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_watch(
    group: *mut libraft_group,
    data: *const c_void,
    data_len: usize,
    query_watch: *mut *mut libraft_query_watch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            let data = boundary::copy(data, data_len, "data")?;
            Out::required(query_watch, "query_watch")?
                .set(crate::handle::insert(group.watch(data))?);
            Ok(())
        })
    }
}

/// Completes when it is worth proposing again after LIBRAFT_ERR_BUSY or LIBRAFT_ERR_NO_SPACE.
/// The room is the group's, so others may propose first. The default timeout is 30 seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_wait_for_room(
    group: *mut libraft_group,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            submit::call(group.wait_for_room(), Answer::Code, how, call)
        })
    }
}

/// Changes the membership, from any member. All steps take effect together. Returns the index
/// of the change. A node that is added must run the group, started without `initial_members`.
///
/// The call waits until the change is safe: until the new voters have caught up, and a majority
/// of the future voters responds. To add a voter with a large state, set a long timeout, or
/// repeat the call after LIBRAFT_ERR_TIMEOUT: the node stays a learner, and keeps what it has
/// received. It also fails with LIBRAFT_ERR_MEMBERSHIP_INVALID or LIBRAFT_ERR_UNREACHABLE.
/// Optional result: libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_change_membership(
    group: *mut libraft_group,
    changes: *const libraft_member_change,
    changes_count: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            let changes = boundary::read_array(changes, changes_count)?;
            submit::call(group.change_membership(changes), Answer::Code, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_number(
    call: *mut libraft_call,
    number: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let number = Out::required(number, "number")?;
            let value = call::get(call, |result: &u64, _| *result)?;
            number.set(value);
            Ok(())
        })
    }
}

/// Transfers the leadership to another voter, which keeps it whatever its `priority`. Fails
/// with LIBRAFT_ERR_NOT_LEADER on a follower. The default timeout is two election timeouts.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_transfer_leadership(
    group: *mut libraft_group,
    to: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            submit::call(group.transfer_leadership(to), Answer::Code, how, call)
        })
    }
}

/// Takes a snapshot of this node's state machine, and returns its index once it is durable.
/// After LIBRAFT_ERR_SAVE_FAILED the group continues. By default a save that makes progress has
/// no timeout. Optional result: libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_take_snapshot(
    group: *mut libraft_group,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            submit::call(group.take_snapshot(), Answer::Code, how, call)
        })
    }
}

/// Backs up the state to `archive` while the group runs, from any replica. The backup includes
/// every entry that was committed before the call. Only data that the archive lacks is written,
/// and an archive may hold backups of many groups.
///
/// A failed backup does not harm the group. By default one that makes progress has no timeout.
/// Optional result: libraft_call_get_backup.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_backup(
    group: *mut libraft_group,
    archive: *const libraft_storage,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            let archive = storage::get(archive)?;
            submit::call(group.backup(archive).map(|it| it.map(Some)), Answer::Code, how, call)
        })
    }
}

/// The status of the group's replica on this node. Also works after the group was stopped. Free
/// `*group_status` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_get_status(
    group: *mut libraft_group,
    group_status: *mut *const libraft_group_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let group = crate::handle::get(group)?;
            let group_status = Out::required(group_status, "group_status")?;
            let result = group.status()?;
            group_status.set(Arena::give(|arena| arena.record(&result)));
            Ok(())
        })
    }
}

/// The members of the group, as far as this node knows them. Free `*members` with libraft_free.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_members(
    group: *mut libraft_group,
    members: *mut *const *const libraft_member,
    members_count: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let group = crate::handle::get(group)?;
            let members = Out::required(members, "members")?;
            let members_count = Out::required(members_count, "members_count")?;
            let result = group.members()?;
            members.set(Arena::give(|arena| arena.records(&result)));
            members_count.set(result.len());
            Ok(())
        })
    }
}

/// Stops the group on this node. A leader first transfers the leadership. Pending calls fail
/// with LIBRAFT_ERR_STOPPED. The data stays, so the group can be started again. By default the
/// call has no timeout. Stopping a stopped group does nothing.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_stop(
    group: *mut libraft_group,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let group = crate::handle::get(group)?;
            submit::call(group.stop(), Answer::Code, how, call)
        })
    }
}

/// A linearizable read: returns what the query callback of the group's state machine answers on
/// one member. It needs the role `read`.
///
/// Fails with LIBRAFT_ERR_QUERY_FAILED or LIBRAFT_ERR_TOO_LARGE, and with
/// LIBRAFT_ERR_UNSUPPORTED for a store or the catalog. Result: libraft_call_get_query_answer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_query_with(
    client: *mut libraft_client,
    group_id: u64,
    data: *const c_void,
    data_len: usize,
    options: *const libraft_query_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = crate::handle::get(client)?;
            let data = boundary::copy(data, data_len, "data")?;
            let options = boundary::read_or_default(options)?;
            submit::call(
                client.query(group_id, data, options).map(|it| it.map(Some)),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Follows the answer to a query, on any member. It needs the role `read`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_watch(
    client: *mut libraft_client,
    group_id: u64,
    data: *const c_void,
    data_len: usize,
    query_watch: *mut *mut libraft_query_watch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = crate::handle::get(client)?;
            let data = boundary::copy(data, data_len, "data")?;
            Out::required(query_watch, "query_watch")?
                .set(crate::handle::insert(client.watch(group_id, data))?);
            Ok(())
        })
    }
}

/// Changes the membership of any group, also of a store or the catalog, as a member does. It
/// needs the role `admin`. So a new node can add itself.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_change_membership(
    client: *mut libraft_client,
    group_id: u64,
    changes: *const libraft_member_change,
    changes_count: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = crate::handle::get(client)?;
            let changes = boundary::read_array(changes, changes_count)?;
            submit::call(client.change_membership(group_id, changes), Answer::Code, how, call)
        })
    }
}

/// Closes the client. Pending calls fail with LIBRAFT_ERR_CLOSED, and a proposal may still take
/// effect. By default the call has no timeout. Closing a closed client does nothing.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_close(
    client: *mut libraft_client,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = crate::handle::get(client)?;
            submit::call(client.close(), Answer::Code, how, call)
        })
    }
}

/// Completes when libraft_query_watch_take is worth calling again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_query_watch_ready(
    query_watch: *mut libraft_query_watch,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let query_watch = crate::handle::get(query_watch)?;
            submit::call(query_watch.ready(), Answer::Code, how, call)
        })
    }
}

/// Ends the iteration, also where it is waiting.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_query_watch_close(
    query_watch: *mut libraft_query_watch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let query_watch = crate::handle::get(query_watch)?;
            query_watch.close();
            Ok(())
        })
    }
}
