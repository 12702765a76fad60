//! What `evaluate` gets, and what it answers.

use bytes::Bytes;

use super::{AppliedEntry, EntryResult, MachineError, MachineResult};
use crate::types::ids::{Index, Term};

/// Experimental: the requests that wait on the leader, for
/// [`evaluate`](super::StateMachine::evaluate).
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Batch {
    /// The index that the entry with the effect gets, if it is appended.
    pub index: Index,
    /// The leader's term.
    pub term: Term,
    /// The active version of the state machine.
    pub machine_version: u64,
    /// The leader's clock, in milliseconds since the Unix epoch. The entry gets the same time.
    pub time_ms: u64,
    /// The bytes that were proposed, in order; at least one request. An empty one is the request
    /// that [`Alarm::wake_at`](super::Alarm::wake_at) has asked for, and has no caller.
    pub requests: Vec<Bytes>,
}

impl Batch {
    /// For tests of a state machine: a batch of index 2, term 1 and version 0.
    pub fn new(time_ms: u64, requests: impl IntoIterator<Item = impl Into<Bytes>>) -> Batch {
        let requests = requests.into_iter().map(Into::into).collect();
        Batch { index: 2, term: 1, machine_version: 0, time_ms, requests }
    }
}

/// Experimental: the answer of [`evaluate`](super::StateMachine::evaluate).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Evaluation {
    /// The results of the first requests, in order; at least one. The other requests come again.
    pub results: Vec<EntryResult>,
    /// What those requests change, as `apply` gets it on every member. An empty effect changes
    /// nothing, and does not reach `apply`.
    pub effect: Bytes,
}

impl Evaluation {
    /// Answers as many requests as there are `results`.
    pub fn new(results: Vec<EntryResult>, effect: impl Into<Bytes>) -> Evaluation {
        Evaluation { results, effect: effect.into() }
    }

    /// The bytes that count towards `proposal_bytes_max`.
    pub(crate) fn bytes(&self) -> u64 {
        let bytes = |result: &EntryResult| match result {
            Ok(bytes) => bytes.len(),
            Err(refusal) => refusal.message().len(),
        };
        (self.effect.len() + self.results.iter().map(bytes).sum::<usize>()) as u64
    }
}

/// Fails if a state machine that evaluates from this version on would take a command for an effect,
/// or an effect for a command.
pub(crate) fn check_entries(
    entries: &[AppliedEntry],
    evaluates_from: Option<u64>,
) -> MachineResult<()> {
    let is_foreign = |entry: &&AppliedEntry| match evaluates_from {
        None => entry.is_effect,
        Some(version) => !entry.is_effect && entry.machine_version >= version,
    };
    let Some(entry) = entries.iter().find(is_foreign) else { return Ok(()) };
    let AppliedEntry { index, machine_version, .. } = entry;
    let message = if entry.is_effect {
        format!(
            "entry {index} is an effect, but this program has not turned on `evaluate`: start the \
             program that has"
        )
    } else {
        format!(
            "entry {index} is a command of `machine_version` {machine_version}, for which this \
             program expects effects: turn on `evaluate` from a higher version"
        )
    };
    Err(MachineError::new(message))
}

/// Fails if `apply` has refused the effect at one of these positions. Its callers would otherwise
/// get results that the state does not bear out.
pub(crate) fn check_results(
    results: Vec<EntryResult>,
    effects: &[usize],
) -> MachineResult<Vec<EntryResult>> {
    match effects.iter().find_map(|position| results.get(*position)?.as_ref().err()) {
        Some(refusal) => Err(MachineError::new(format!(
            "it has refused an effect, but only `evaluate` can refuse a request: {}",
            refusal.message()
        ))),
        None => Ok(results),
    }
}
