//! Errors: the source of the errors of every language.
//!
//! A [`Code`] names the cause of an error, an [`Outcome`] says whether the failed call had an
//! effect, and an [`ErrorKind`] says what to do next. `make generate` writes the codes and
//! exceptions of the other languages from the enums below. The numbers of the codes are part of the
//! ABI: they are written out, grouped by hundreds, and never change their meaning.

use std::any::Any;
use std::fmt;
use std::io;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::types::ids::NodeId;
use crate::types::problem::{Problem, ProblemKind};
use crate::types::secret::redacted;

/// The cause of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(i32)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Code {
    // 1xx: the call itself is wrong; the same call will fail again.
    /// An argument is missing, out of range, or contradicts another.
    InvalidArgument = 101,
    /// A handle was freed, was never valid, or is of another kind. Only C has handles.
    InvalidHandle = 102,
    /// The size in a struct is invalid, or the struct uses fields that this version of the library
    /// does not know. Only C has such structs.
    InvalidSize = 103,
    /// A string is not valid UTF-8.
    InvalidUtf8 = 104,
    /// A proposal is empty. It needs at least one byte.
    EmptyProposal = 105,
    /// A proposal, a batch, or the result that the state machine returned, is larger than allowed.
    TooLarge = 106,
    /// A blocking call was made in a callback, or on another thread of the library, where it would
    /// deadlock.
    WouldDeadlock = 107,
    /// This process was forked from one that had opened a node. It cannot use that node, nor open
    /// another one. Fork before you open a node, or call exec in the child.
    Forked = 108,
    /// The address to listen on is not loopback, and connections are neither encrypted nor
    /// authenticated. Set `cluster_key` or `certificate`, or allow this with `insecure_transport`.
    InsecureAddress = 109,
    /// This kind of state machine, or this build of the library, does not support the operation.
    Unsupported = 110,

    // 2xx: the group cannot serve the call now.
    /// Only the leader can do this, and this replica is not the leader. The error names the leader
    /// if it is known.
    NotLeader = 201,
    /// The group has no leader at present. A majority of its voters must run and reach each other
    /// to elect one.
    NoLeader = 202,
    /// Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then
    /// try again.
    Busy = 203,
    /// The call took longer than its timeout. A proposal may still be applied later: the outcome
    /// says whether that is possible.
    Timeout = 204,
    /// A new leader took over before the membership change was committed, so the change was not
    /// made. Retry it on the new leader.
    Overwritten = 205,
    /// This replica cannot determine the outcome of the proposal, because it received a snapshot
    /// instead of the entries. The proposal may have been applied.
    OutcomeLost = 206,
    /// The group is still forming: some of its initial members have not connected to each other
    /// yet.
    Forming = 207,
    /// The group is not in the `expected_term` of the proposal, so the entry is not appended.
    /// Decide again from the current state.
    TermMismatch = 208,

    // 3xx: groups and membership.
    /// There is no such group on this node. A client gets this code if no node has the group.
    GroupNotFound = 301,
    /// The group already runs on this node.
    GroupExists = 302,
    /// The membership change is impossible. For example, it would leave no voter, or add a member
    /// twice.
    MembershipInvalid = 303,
    /// Another membership change is still in progress.
    MembershipBusy = 304,
    /// The node is not a member of the group.
    UnknownMember = 305,
    /// `initial_members` contradicts the data directory, or names only another node. Or it names
    /// only this node, while the group has other members or is asked to add one.
    InitialMembersConflict = 306,
    /// This replica was removed from the group. If its node is added again, the replica resumes
    /// automatically.
    Removed = 307,
    /// The catalog's archive has backups of the group's id, and the group would not begin with the
    /// newest. An operator must restore it, or start it empty.
    BackupsExist = 308,

    // 4xx: the disk.
    /// A file could not be read or written.
    Io = 401,
    /// The disk is full. Service resumes automatically when space is available.
    NoSpace = 402,
    /// A file is damaged. The message names the file and the position.
    Corrupted = 403,
    /// Another process, or another node of this process, has the data directory open.
    DirectoryInUse = 404,
    /// The data directory belongs to another cluster or to another node, or the checkpoint store
    /// does not match it.
    WrongIdentity = 405,
    /// The data directory was written by a newer version of libraft.
    NewerFormat = 406,
    /// This user may not read or write the data directory.
    PermissionDenied = 407,
    /// Data could not be written durably. The node no longer votes or acknowledges entries: close
    /// it, and check the disk.
    StorageFailed = 408,
    /// The storage has no object with this name, or the archive has no such backup.
    NotFound = 409,
    /// The process or its host is short of file descriptors, memory or threads. Service resumes
    /// automatically when they are available.
    ResourceExhausted = 410,

    // 5xx: the application's state machine.
    /// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
    /// `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
    /// instead.
    ApplyFailed = 501,
    /// `open` of the state machine failed, so the group did not start on this node.
    OpenFailed = 502,
    /// The state machine has applied entries that this node's log does not hold.
    MachineAhead = 503,
    /// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group
    /// continues.
    SaveFailed = 504,
    /// `restore_snapshot` failed, or took too long. The group stopped on this node.
    RestoreFailed = 505,
    /// `sync` of the state machine failed, and the group stopped on this node.
    SyncFailed = 506,
    /// `query` failed, or the state machine has none. The group continues.
    QueryFailed = 507,
    /// `apply` has refused the entry, on every member, or `evaluate` the request. The message is
    /// the program's. The group continues.
    EntryRefused = 508,
    /// An entry with this idempotency key has reached `apply`, but this member no longer has its
    /// result. The entry was not applied again. Read the state to learn what it did.
    AlreadyApplied = 509,
    /// `evaluate` failed for the request or did not return in time, or two leaders have died with
    /// it. The same request would probably do so again. The group continues.
    EvaluateFailed = 510,

    // 6xx: the network.
    /// The address to listen on is in use.
    AddressInUse = 601,
    /// An address has the wrong form, or its host name cannot be resolved.
    AddressInvalid = 602,
    /// Another node could not be reached, or the connection to it was lost. The outcome says
    /// whether the call may have taken effect.
    Unreachable = 603,
    /// A connection was refused during the handshake, because the nodes do not belong together. The
    /// message says why.
    HandshakeRefused = 604,

    // 7xx: life cycle.
    /// The node is closed, or was closed while the call was pending.
    Closed = 701,
    /// The group is stopped, or was stopped while the call was pending.
    Stopped = 702,
    /// The program cancelled the call. The outcome says whether it may still take effect.
    Cancelled = 703,

    // 8xx: the store.
    /// The revision was compacted. Read the current state, and continue from its revision.
    Compacted = 801,
    /// The store has not reached the revision yet.
    FutureRevision = 802,
    /// The write would exceed the quota of the store, or a table of idempotency keys is full.
    /// Delete keys, wait for compaction or expiry, or raise the limit.
    QuotaExceeded = 803,
    /// The lease has expired or was revoked, or its holder could not renew it in time.
    LeaseLost = 804,
    /// The idempotency key was already used for a different proposal or transaction.
    IdempotencyConflict = 805,

    // 9xx: the library.
    /// The library panicked, which is a defect. The call failed, or the group is out of service.
    /// Please report it.
    Panicked = 901,
    /// The library detected a state that should be impossible, which is a defect. Please report it.
    Internal = 902,
}

/// Whether a call had an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(i32)]
pub enum Outcome {
    /// The proposal was committed and has reached `apply`, which may have refused it.
    Applied = 0,
    /// The call had no effect, and never will have one. It is safe to retry.
    Rejected = 1,
    /// The call may have taken effect, or may still do so. Check the state machine before you
    /// retry.
    Unknown = 2,
}

/// What the caller should do about an error. Python, Java and C++ have one exception class for
/// each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The call is invalid, and would fail again. It had no effect. Correct the program or its
    /// options.
    Usage = 1,
    /// The group cannot serve the call at present. It had no effect. Retry it later; after
    /// [`Code::Busy`] or [`Code::NoSpace`], call `wait_for_room` first.
    Unavailable = 2,
    /// Only the leader can serve the call. It had no effect. Send it to the node that `leader`
    /// names, or retry it later if the leader is not known.
    NotLeader = 3,
    /// The call may have taken effect, or may still do so. Check the state before you repeat it,
    /// unless it is idempotent.
    OutcomeUnknown = 4,
    /// The node is closed, the group was stopped or removed on this node, or the call was
    /// cancelled. The call had no effect. Use another member.
    Closed = 5,
    /// The program's state machine failed. Correct it, and restart the group if it has stopped.
    /// `outcome` says whether the call may have taken effect.
    StateMachine = 6,
    /// A disk, a data directory, a storage or the network needs an operator. The message says what
    /// to do, and `outcome` whether the call may have taken effect.
    Operational = 7,
    /// The library has a defect. Please report it. `outcome` says whether the call may have taken
    /// effect.
    Internal = 8,
    /// The program's state machine has refused the entry. That is its result: the message is the
    /// program's, and the call is not to be repeated.
    Refused = 9,
}

/// The kinds that need a repair, whatever the outcome of the call. An error of any other kind
/// becomes [`ErrorKind::OutcomeUnknown`] if the call may have taken effect.
const FAILURE_KINDS: &[ErrorKind] =
    &[ErrorKind::StateMachine, ErrorKind::Operational, ErrorKind::Internal];

/// The leader of a group, as far as this node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Leader {
    /// The leader's node id.
    pub node_id: NodeId,
    /// The address that the leader advertises to its peers.
    pub address: String,
}

/// Why a call failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Error {
    /// The cause.
    pub code: Code,
    /// Whether the call had an effect, or may still have one.
    pub outcome: Outcome,
    /// What happened, to what, and what to do about it. The message is human-readable and may
    /// change between versions: do not parse it. That of a refusal is the program's own.
    pub message: String,
    /// The leader, if the error is about leadership and the leader is known.
    pub leader: Option<Leader>,
    /// The problem that has made the call fail, if the node has observed one.
    pub problem: Option<Box<Problem>>,
}

/// What the library's calls return.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// Advice for a node that has lost acknowledged data. It must never lead an operator to delete
    /// the last copy.
    pub(crate) const REPLACE_NODE: &'static str = "If its groups have a leader without it, empty its directories and start it (with \
        protected connections it is taken back; with plain ones use `raftctl replace`); else delete nothing";

    /// An error for a file on this node that is damaged or missing, and cannot be repaired. `what`
    /// is a sentence without its full stop.
    pub(crate) fn damaged(what: impl std::fmt::Display) -> Error {
        Error::rejected(Code::Corrupted, format!("{what}. {}", Error::REPLACE_NODE))
    }

    /// The error for a file that a running node has open, and that is no longer at its path.
    pub(crate) fn file_replaced(path: impl fmt::Display) -> Error {
        Error::damaged(format!(
            "{path} was deleted, moved, replaced or truncated while the node was running, so what \
             it writes may be lost. If it was moved and the node no longer starts, move it back"
        ))
    }

    /// An error of a call that had no effect.
    #[cold]
    #[inline(never)]
    pub fn rejected(code: Code, message: impl Into<String>) -> Error {
        let outcome = Outcome::Rejected;
        let message = redacted(message);
        Error { code, outcome, message, leader: None, problem: None }
    }

    /// The refusal of a change by hand in a group of a catalog.
    pub(crate) fn decided_by_catalog(group_id: u64) -> Error {
        let message = format!(
            "the catalog decides on the members of group {group_id}: use `move_replica` or \
             `set_members` of the catalog, or `raftctl move`"
        );
        Error::rejected(Code::MembershipInvalid, message)
    }

    /// An error of a call that may still take effect.
    #[cold]
    #[inline(never)]
    pub fn unknown(code: Code, message: impl Into<String>) -> Error {
        Error { outcome: Outcome::Unknown, ..Error::rejected(code, message) }
    }

    /// The error of a call that was refused because of a problem.
    pub(crate) fn of_problem(code: Code, problem: Problem) -> Error {
        let error = Error::rejected(code, &*problem.message);
        Error { problem: Some(problem.into()), ..error }
    }

    /// The same error, with a message that begins with `what`.
    pub(crate) fn prefixed(&self, what: &str) -> Error {
        Error { message: redacted(format!("{what}: {}", self.message)), ..self.clone() }
    }

    /// Its problem, or else one of `kind` that has its message as the detail.
    pub(crate) fn to_problem(&self, kind: ProblemKind) -> Problem {
        self.problem.as_deref().cloned().unwrap_or_else(|| kind.with(&*self.message))
    }

    /// An error of the operating system: `action` failed on `place`, as in "cannot `action`
    /// `place`". `place` is a path that an operator can locate. A full disk, missing permissions
    /// and a shortage of descriptors or memory have codes of their own.
    #[cold]
    #[inline(never)]
    pub fn from_io(action: &str, place: impl fmt::Display, error: &io::Error) -> Error {
        let what = format!("cannot {action} {place}");
        let (code, advice) = match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                (Code::NoSpace, "; free space or inodes on that disk")
            }
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                (Code::PermissionDenied, "; this process needs to read and write there")
            }
            _ => return Error::of_system(what, error),
        };
        Error::rejected(code, format!("{what}: {error}{advice}"))
    }

    /// Adds the leader to the error, and to its message if the leader is known.
    pub fn with_leader(mut self, leader: Option<Leader>) -> Error {
        if let Some(leader) = &leader {
            let Leader { node_id, address } = leader;
            self.message.push_str(&format!(" (leader: node {node_id} at {address})"));
        }
        self.leader = leader;
        self
    }

    /// The message as another language spells it. Messages name options and callbacks in backticks,
    /// as Rust spells them: `listen_address`. `spell` returns the name in the other language, or
    /// None for a word that stays as it is. The message of a refusal is not ours, and stays too.
    #[doc(hidden)]
    pub fn message_spelled(&self, spell: impl Fn(&str) -> Option<&'static str>) -> String {
        if self.code == Code::EntryRefused {
            return self.message.clone();
        }
        let mut message = String::with_capacity(self.message.len());
        for (position, part) in self.message.split('`').enumerate() {
            if position > 0 {
                message.push('`');
            }
            // Between two backticks.
            let name = if position % 2 == 1 { spell(part) } else { None };
            message.push_str(name.unwrap_or(part));
        }
        message
    }

    /// Whether the same call may succeed if it is retried, without the risk of applying anything
    /// twice.
    pub fn retriable(&self) -> bool {
        matches!(self.kind(), ErrorKind::Unavailable | ErrorKind::NotLeader)
    }

    /// What to do about this error. It follows from the code and the outcome.
    pub fn kind(&self) -> ErrorKind {
        let kind = self.code.kind();
        if self.outcome == Outcome::Unknown && !FAILURE_KINDS.contains(&kind) {
            return ErrorKind::OutcomeUnknown;
        }
        kind
    }
}

impl Code {
    /// Every code, in the order of the numbers.
    pub const ALL: &'static [Code] = &[
        Code::InvalidArgument,
        Code::InvalidHandle,
        Code::InvalidSize,
        Code::InvalidUtf8,
        Code::EmptyProposal,
        Code::TooLarge,
        Code::WouldDeadlock,
        Code::Forked,
        Code::InsecureAddress,
        Code::Unsupported,
        Code::NotLeader,
        Code::NoLeader,
        Code::Busy,
        Code::Timeout,
        Code::Overwritten,
        Code::OutcomeLost,
        Code::Forming,
        Code::TermMismatch,
        Code::GroupNotFound,
        Code::GroupExists,
        Code::MembershipInvalid,
        Code::MembershipBusy,
        Code::UnknownMember,
        Code::InitialMembersConflict,
        Code::Removed,
        Code::BackupsExist,
        Code::Io,
        Code::NoSpace,
        Code::Corrupted,
        Code::DirectoryInUse,
        Code::WrongIdentity,
        Code::NewerFormat,
        Code::PermissionDenied,
        Code::StorageFailed,
        Code::NotFound,
        Code::ResourceExhausted,
        Code::ApplyFailed,
        Code::OpenFailed,
        Code::MachineAhead,
        Code::SaveFailed,
        Code::RestoreFailed,
        Code::SyncFailed,
        Code::QueryFailed,
        Code::EntryRefused,
        Code::AlreadyApplied,
        Code::EvaluateFailed,
        Code::AddressInUse,
        Code::AddressInvalid,
        Code::Unreachable,
        Code::HandshakeRefused,
        Code::Closed,
        Code::Stopped,
        Code::Cancelled,
        Code::Compacted,
        Code::FutureRevision,
        Code::QuotaExceeded,
        Code::LeaseLost,
        Code::IdempotencyConflict,
        Code::Panicked,
        Code::Internal,
    ];

    /// The number of the code, which is the same in every language and never changes.
    pub fn number(self) -> i32 {
        self as i32
    }

    /// The code with this number, if there is one.
    pub fn from_number(number: i32) -> Option<Code> {
        Code::ALL.iter().copied().find(|code| code.number() == number)
    }

    /// The kind of an error with this code, if the call had no effect.
    fn kind(self) -> ErrorKind {
        match self {
            Code::InvalidArgument
            | Code::InvalidHandle
            | Code::InvalidSize
            | Code::InvalidUtf8
            | Code::EmptyProposal
            | Code::TooLarge
            | Code::WouldDeadlock
            | Code::Forked
            | Code::InsecureAddress
            | Code::Unsupported
            | Code::TermMismatch
            | Code::GroupNotFound
            | Code::GroupExists
            | Code::MembershipInvalid
            | Code::UnknownMember
            | Code::InitialMembersConflict
            | Code::NotFound
            | Code::AddressInvalid
            | Code::Compacted
            | Code::FutureRevision
            | Code::LeaseLost
            | Code::IdempotencyConflict => ErrorKind::Usage,
            Code::NoLeader
            | Code::Busy
            | Code::Timeout
            | Code::Forming
            | Code::MembershipBusy
            | Code::NoSpace
            | Code::ResourceExhausted
            | Code::Unreachable
            | Code::QuotaExceeded => ErrorKind::Unavailable,
            Code::NotLeader | Code::Overwritten => ErrorKind::NotLeader,
            Code::OutcomeLost | Code::AlreadyApplied => ErrorKind::OutcomeUnknown,
            Code::Removed | Code::Closed | Code::Stopped | Code::Cancelled => ErrorKind::Closed,
            Code::ApplyFailed
            | Code::OpenFailed
            | Code::MachineAhead
            | Code::SaveFailed
            | Code::RestoreFailed
            | Code::SyncFailed
            | Code::QueryFailed
            | Code::EvaluateFailed => ErrorKind::StateMachine,
            Code::EntryRefused => ErrorKind::Refused,
            Code::Io
            | Code::Corrupted
            | Code::DirectoryInUse
            | Code::WrongIdentity
            | Code::NewerFormat
            | Code::PermissionDenied
            | Code::StorageFailed
            | Code::AddressInUse
            | Code::BackupsExist
            | Code::HandshakeRefused => ErrorKind::Operational,
            Code::Panicked | Code::Internal => ErrorKind::Internal,
        }
    }
}

/// Writes the name that the code has in every language but Rust: `NOT_LEADER`.
impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = String::new();
        for letter in format!("{self:?}").chars() {
            if letter.is_ascii_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(letter.to_ascii_uppercase());
        }
        f.pad(&name)
    }
}

/// Its name in JSON. Otherwise its number, since its position changes when codes are added.
impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            serializer.serialize_i32(self.number())
        }
    }
}

impl<'de> Deserialize<'de> for Code {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Code, D::Error> {
        Ok(Code::from_number(i32::deserialize(deserializer)?).unwrap_or(Code::Internal))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

/// The message of a panic that was caught.
pub fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_ascend_and_are_found_by_their_number() {
        for pair in Code::ALL.windows(2) {
            assert!(
                pair[0].number() < pair[1].number(),
                "{:?} stands before {:?}",
                pair[0],
                pair[1]
            );
        }
        for code in Code::ALL {
            assert_eq!(Code::from_number(code.number()), Some(*code));
        }
        assert_eq!(Code::from_number(0), None);
    }

    #[test]
    fn a_message_names_the_leader() {
        let leader = Leader { node_id: 3, address: "[::1]:7".to_string() };
        let error = Error::rejected(Code::NotLeader, "ask the leader").with_leader(Some(leader));
        assert_eq!(error.to_string(), "ask the leader (leader: node 3 at [::1]:7)");
    }

    #[test]
    fn a_message_has_the_names_of_the_language_and_leaves_all_else_alone() {
        let message = "set `insecure_transport`, not insecure_transport, `user_id` or `on`";
        let error = Error::rejected(Code::InsecureAddress, message);
        let spell = |name: &str| (name == "insecure_transport").then_some("insecureTransport");
        let expected = "set `insecureTransport`, not insecure_transport, `user_id` or `on`";
        assert_eq!(error.message_spelled(spell), expected);
    }

    /// A code that is not in `ALL` is unknown to peers.
    #[test]
    fn all_codes_are_in_the_list_of_all() {
        let source = include_str!("error.rs");
        let body = source.split("pub enum Code {").nth(1).and_then(|rest| rest.split("\n}").next());
        let variants = body.unwrap().lines().filter(|line| line.contains(" = ")).count();
        assert_eq!(variants, Code::ALL.len());
    }

    #[test]
    fn a_system_error_distinguishes_a_full_disk_from_missing_permissions() {
        for (number, code) in [
            (libc::ENOSPC, Code::NoSpace),
            (libc::EDQUOT, Code::NoSpace),
            (libc::EACCES, Code::PermissionDenied),
            (libc::EROFS, Code::PermissionDenied),
            (libc::EIO, Code::Io),
        ] {
            let error =
                Error::from_io("write", "/data/identity", &io::Error::from_raw_os_error(number));
            assert_eq!(error.code, code);
            assert!(error.message.contains("cannot write /data/identity"), "{}", error.message);
        }
    }

    #[test]
    fn an_unknown_outcome_decides_the_kind_unless_something_needs_a_repair() {
        for (code, rejected, unknown) in [
            (Code::Timeout, ErrorKind::Unavailable, ErrorKind::OutcomeUnknown),
            (Code::NotLeader, ErrorKind::NotLeader, ErrorKind::OutcomeUnknown),
            (Code::Stopped, ErrorKind::Closed, ErrorKind::OutcomeUnknown),
            (Code::ApplyFailed, ErrorKind::StateMachine, ErrorKind::StateMachine),
            (Code::StorageFailed, ErrorKind::Operational, ErrorKind::Operational),
        ] {
            assert_eq!(Error::rejected(code, "").kind(), rejected);
            assert_eq!(Error::unknown(code, "").kind(), unknown);
        }
    }

    #[test]
    fn an_unknown_outcome_is_never_retriable() {
        assert!(Error::rejected(Code::Busy, "").retriable());
        assert!(!Error::unknown(Code::Timeout, "").retriable());
        assert!(!Error::rejected(Code::TooLarge, "").retriable());
    }
}
