//! The rules of store worlds. Each history of a group has a reference store (`model.rs`), which
//! shares only types and the encoding of entries with the real one.

mod calls;
mod keys;
mod leases;
mod model;

use std::collections::BTreeMap;

use bytes::Bytes;
use libraft::internals::ids::Index;

use super::calls::Moment;
use super::histories::History;
use super::{Verdict, broken};
use crate::observation::{Place, WorldTime};
use crate::store::{CLOCK_RATES, StoreObservation};
use calls::{Call, Calls};
use leases::Leases;
use model::{Model, outcome};

/// A member counts at most two of its ticks for a jump of its clock, however far it jumps.
const JUMP_COUNTS_MS: u64 = 200;
/// Times are rounded down to milliseconds.
const ROUNDING_MS: u64 = 2;

/// See the module.
#[derive(Default)]
pub struct Stores {
    models: BTreeMap<History, Model>,
    calls: Calls,
    leases: Leases,
    clocks: Clocks,
    /// The hash of the first snapshot that was written after an entry.
    snapshots: BTreeMap<(History, Index), (Place, String)>,
}

/// When something was observed.
#[derive(Clone, Copy, Debug)]
pub struct When {
    pub moment: Moment,
    pub time: WorldTime,
}

/// How far the clocks of the nodes may be ahead of the world's time.
#[derive(Default)]
struct Clocks {
    jumps: Vec<WorldTime>,
}

impl Clocks {
    /// The least time that passes while a node counts `length_ms`, if it began after `since`.
    fn least_ms(&self, length_ms: u64, since: WorldTime) -> u64 {
        let jumps = self.jumps.iter().rev().take_while(|at| **at >= since).count() as u64;
        let at_highest_rate = length_ms * 1_000_000 / CLOCK_RATES.end();
        at_highest_rate.saturating_sub(jumps * JUMP_COUNTS_MS + ROUNDING_MS)
    }
}

impl Stores {
    pub fn observe(
        &mut self,
        place: Place,
        history: History,
        seen: &StoreObservation,
        now: When,
    ) -> Verdict {
        let model = &*self.models.entry(history).or_default();
        match seen {
            StoreObservation::Applied { index, data, result } => {
                if model.steps.last().is_none_or(|last| last.index < *index) {
                    self.applied_first(place, history, (*index, data, result), now)
                } else {
                    require_same(place, (history, model), *index, result)
                }
            }
            StoreObservation::Saved { applied, content } => {
                self.saved(place, history, *applied, content)
            }
            StoreObservation::Called { call, request, applied } => {
                let request = request.clone();
                let applied = *applied;
                self.calls.called(*call, Call { place, request, called: now.moment, applied });
                Ok(())
            }
            StoreObservation::Completed { call, reply } => {
                self.calls.completed(*call, reply, (history, model))
            }
            StoreObservation::Holds(held) => {
                self.leases.holds(place, held, (history, model), (now, &self.clocks))
            }
            StoreObservation::Revokes(lease) => {
                self.leases.revokes(history.group_id, *lease);
                Ok(())
            }
        }
    }

    /// The first history that may have given a connected store its answer or its lease.
    pub fn explaining(
        &self,
        mut histories: impl Iterator<Item = History>,
        seen: &StoreObservation,
    ) -> Option<History> {
        histories.find(|history| match (seen, self.models.get(history)) {
            (StoreObservation::Completed { call, reply }, Some(model)) => {
                self.calls.is_explained(*call, reply, model)
            }
            (StoreObservation::Holds(held), Some(model)) => model.leases.contains_key(&held.lease),
            _ => false,
        })
    }

    /// Starts a history with the state that `parent` had at `kept`.
    pub fn branch(&mut self, parent: History, history: History, kept: Index, now: Moment) {
        let model = self.models.entry(parent).or_default().until(kept);
        self.models.insert(history, model);
        self.leases.branch(history, now);
    }

    pub fn clock_jumped(&mut self, now: WorldTime) {
        self.clocks.jumps.push(now);
    }

    pub fn crashed(&mut self, place: Place) {
        self.calls.crashed(place);
    }

    pub fn closed(&self, place: Place) -> Verdict {
        self.calls.closed(place)
    }

    fn applied_first(
        &mut self,
        place: Place,
        history: History,
        (index, data, result): (Index, &Bytes, &Bytes),
        now: When,
    ) -> Verdict {
        let model = self.models.entry(history).or_default();
        let (expected, effects) = model.apply(index, now, data, result);
        let actual = outcome(result);
        if actual != expected {
            return broken("store result", || {
                let command = libraft::store::Command::decode(data);
                format!(
                    "{place} answers entry {index} of store {history} with {actual:?}, not with {expected:?}: {command:?}"
                )
            });
        }
        for lease in effects.ended_leases {
            self.leases.ended(history, lease, now, &self.clocks)?;
        }
        effects.forms.map_or(Ok(()), |revision| self.leases.formed(history, revision))?;
        if let Some(recorded) = effects.forgets_key_of {
            let age_ms = now.time - recorded.time;
            let window_ms = model.window_ms();
            if age_ms < self.clocks.least_ms(window_ms, recorded.time) {
                return broken("idempotency window", || {
                    format!(
                        "entry {index} of store {history} forgets a key after {age_ms} of {window_ms} ms"
                    )
                });
            }
        }
        let txn = model.steps.last().and_then(|step| step.txn.as_ref());
        txn.map_or(Ok(()), |txn| self.calls.require_once(txn, (history, model)))
    }

    fn saved(&mut self, place: Place, history: History, applied: Index, content: &str) -> Verdict {
        let first = self.snapshots.entry((history, applied));
        let (other, expected) = first.or_insert_with(|| (place, content.to_string()));
        if expected == content {
            return Ok(());
        }
        broken("store snapshot", || {
            format!("{place} and {other} write different snapshots of store {history} at {applied}")
        })
    }
}

/// A member answers an entry with the same bytes as the first one that applied it.
fn require_same(
    place: Place,
    (history, model): (History, &Model),
    index: Index,
    result: &Bytes,
) -> Verdict {
    let position = model.steps.binary_search_by_key(&index, |step| step.index);
    let first = position.ok().map(|position| &model.steps[position].result);
    if first == Some(result) {
        return Ok(());
    }
    broken("store result", || {
        let actual = outcome(result);
        let first = first.map(|first| outcome(first));
        format!(
            "{place} answers entry {index} of store {history} with {actual:?}, and another member with {first:?}"
        )
    })
}
