//! What the state machine of a replicated object, or of `libraft.sqlite`, tells its replica.

use std::sync::Arc;

use crate::types::ids::Index;

/// As `evaluates_from`: the state machine evaluates once its group has feature level 3, whatever
/// the version. It is for the library's own state machines, whose versions are the program's.
pub const EVALUATES_FROM_LEVEL: u64 = u64::MAX;

/// How the class of a replicated object stands to its state. It counts once the group evaluates.
///
/// A state machine that has a standing refuses only requests that it has not run. So such a
/// refusal is a rejection, and uses up no idempotency key. It may also answer no request at all,
/// if its effect is a part of a larger one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Whether the member may lead.
    pub fit: ClassFit,
    /// Why the member has postponed a timer that is still set.
    pub timer_refusal: Option<Arc<str>>,
    /// No member should replay the entries up to here, so a snapshot replaces them. For a state on
    /// disk, those below feature level 3 count too.
    pub snapshot_index: Index,
}

/// Whether a class can run commands on a state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ClassFit {
    /// It can.
    #[default]
    Fits,
    /// It converts the state or runs a timer, which `evaluate_timeout_ms` does not limit.
    Converts,
    /// Likewise, but other classes then no longer fit. So any member whose class fits leads first.
    Migrates,
    /// It cannot, for this reason.
    Differs(Arc<str>),
}
