//! The invariants that must hold at every step of a world.
//!
//! There is one file for each family of rules. They share state: `logs` tracks the contents of
//! every log, `commits` the committed entries, and `machines` what every state machine has applied.
//! Each of a group's `histories` is tracked separately.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use libraft::internals::ids::{GroupId, Index, NodeId};
use libraft::internals::log::{HardState, Lsn, Record};
use raft::eraftpb::EntryType;

use crate::observation::{Answer, Held, Judge, Observation, Place, Violation, WorldTime};

mod calls;
mod commits;
mod configuration;
mod elections;
mod entries;
mod evictions;
mod histories;
mod keys;
mod linearizability;
mod logs;
mod machines;
mod order;
mod pauses;
mod reads;
mod recoveries;
mod state;
mod store;
#[cfg(test)]
mod tests;
mod transfers;

use calls::{Calls, Moment};
use commits::Commits;
use configuration::Electorate;
use elections::Elections;
use entries::{EntryKind, electorate_in};
use histories::{Formed, Histories, History};
use logs::Logs;
use machines::Machines;
use pauses::Pauses;
use reads::Reads;
use state::Position;
use store::{Stores, When};
use transfers::Transfers;

/// Whether a rule holds.
type Verdict = Result<(), Violation>;

fn broken(rule: &'static str, what: impl FnOnce() -> String) -> Verdict {
    Err(Violation { rule, what: what() })
}

/// All rules: see the module.
#[derive(Default)]
pub struct Checks {
    moment: Moment,
    histories: Histories,
    logs: Logs,
    elections: Elections,
    commits: Commits,
    machines: Machines,
    transfers: Transfers,
    calls: Calls,
    reads: Reads,
    pauses: Pauses,
    stores: Stores,
    witnesses: BTreeSet<Place>,
    /// A forced change names these nodes, so they may vote without the state.
    forced: BTreeSet<(GroupId, NodeId)>,
    /// The meta of each log that a catalog has deleted, until the state is deleted too.
    evicted: BTreeMap<(Place, GroupId), Bytes>,
    /// The history of each state that has outlived its log in a recovery, until it is replaced.
    foreign_states: BTreeMap<(Place, GroupId), History>,
}

impl Checks {
    pub fn new() -> Checks {
        Checks::default()
    }

    fn opened(&mut self, place: Place, held: &[Held]) -> Verdict {
        self.all_ended(place);
        self.histories.all_named(place, held);
        self.logs.opened(place, held, &self.histories)?;
        for held in held {
            let Some(history) = self.histories.find(place, held.group.group_id) else { continue };
            if histories::is_between_logs(&held.group) {
                continue;
            }
            self.elections.promised(place, history, held.group.hard_state);
            self.commits.prove(place, history, held.group.hard_state.commit, &self.logs)?;
        }
        Ok(())
    }

    /// Called when all groups at this place have stopped.
    fn all_ended(&mut self, place: Place) {
        self.elections.all_ended(place);
        self.commits.all_ended(place);
        self.machines.all_ended(place);
        self.pauses.all_ended(place);
    }

    /// Called when a group at this place restarts or stops.
    fn ended(&mut self, place: Place, group_id: GroupId) {
        let history = self.histories.of(place, group_id);
        self.elections.ended(place, history);
        self.commits.ended(place, history);
        self.pauses.ended(place, group_id);
    }

    fn appended(&mut self, place: Place, group_id: GroupId, lsn: Lsn, record: &Record) -> Verdict {
        self.on_reset(place, group_id, record);
        match record {
            Record::Meta(meta) => self.histories.named(place, group_id, meta),
            // A witness begins no history, and needs only this record to get a vote.
            Record::Reset { .. } if self.witnesses.contains(&place) => {
                self.machines.begins_with_state(place, self.histories.of(place, group_id));
            }
            // The founders of a catalog's group know its formation before they begin their logs.
            Record::Reset { index, term, membership, snapshot, .. }
                if snapshot.is_nil() || self.histories.find(place, group_id).is_none() =>
            {
                self.form(place, group_id, Position { index: *index, term: *term }, membership)?;
            }
            _ => {}
        }
        let history = self.histories.of(place, group_id);
        let before = self.logs.current(place, history).map(|log| log.hard_state);
        let before = before.unwrap_or_default();
        let changes = self.new_changes(history, record);
        self.logs.appended(place, history, lsn, record)?;
        if let Some(next) = hard_state_in(record) {
            self.elections.promise(place, history, before, next)?;
        }
        for at in changes {
            self.require_states(history, at)?;
        }
        if let (Record::Compact { .. } | Record::Reset { .. }, Some(electorate)) =
            (record, self.commits.electorate(history))
        {
            self.require_reach(history, electorate, |witness| witness == place)?;
        }
        self.commits.appended(place, history, record, before, &self.logs)
    }

    /// The logs of the `chosen` witnesses that vote reach back to those of all full voters.
    fn require_reach(
        &self,
        history: History,
        electorate: &Electorate,
        chosen: impl Fn(Place) -> bool,
    ) -> Verdict {
        let began_at = self.machines.point_of(history).unwrap_or(commits::FORMATION.index);
        for &witness in
            self.witnesses.iter().filter(|it| chosen(**it) && electorate.has_voter(**it))
        {
            let start = self.logs.current(witness, history).map(|log| log.compacted);
            let Some(at) = start.filter(|at| at.index > began_at) else { continue };
            let mut full = electorate
                .incoming()
                .filter(|it| !self.witnesses.contains(it) && self.logs.has_seen(*it));
            if let Some(voter) = full.find(|it| !self.logs.had_durable(*it, history, at)) {
                return broken("witness", || {
                    format!("{witness} lacks group {history} up to {at:?}, and so does {voter}")
                });
            }
        }
        Ok(())
    }

    /// The configuration entries of a record that no log has held before.
    fn new_changes(&self, history: History, record: &Record) -> Vec<Position> {
        let Record::Entries(entries) = record else { return Vec::new() };
        let changes = entries.iter().filter(|entry| entry.entry_type != EntryType::EntryNormal);
        let changes = changes.map(|entry| Position { index: entry.index, term: entry.term });
        let known = self.logs.entries(history);
        changes.filter(|at| known.is_none_or(|known| known.get(*at).is_none())).collect()
    }

    /// A change of the voters begins only when each new voter has the state in its state machine.
    fn require_states(&self, history: History, at: Position) -> Verdict {
        // The change of a leader that has been overtaken follows an older configuration, and can
        // never be committed.
        if self.commits.has_passed(history, at.term) {
            return Ok(());
        }
        let entry = self.logs.entries(history).and_then(|entries| entries.get(at));
        let (Some(EntryKind::Configuration(next)), Some(before)) =
            (entry.map(|entry| &entry.kind), self.commits.electorate(history))
        else {
            return Ok(());
        };
        if next.new_voters(before).next().is_some() {
            self.require_reach(history, next, |_| true)?;
        }
        let lacks_state = |voter: &Place| {
            !self.machines.had_state(*voter, history)
                && !self.forced.contains(&(history.group_id, voter.node_id))
        };
        let lacking = next.new_voters(before).find(lacks_state);
        lacking.map_or(Ok(()), |voter| {
            broken("new voter", || {
                format!("{voter} gets a vote in group {history} at {at:?}, and has no state yet")
            })
        })
    }

    /// Called when an initial member writes the first record of its log.
    fn form(&mut self, place: Place, group_id: GroupId, at: Position, members: &[u8]) -> Verdict {
        let voters = electorate_in(members);
        let formed = self.histories.form(place, group_id, at, voters.clone())?;
        if let Formed::First(history, backup) = formed {
            if let Some((parent, index)) = backup {
                self.logs.branch(parent, history, index);
                self.commits.branch(parent, history, index);
                self.branch(parent, history, index);
                self.machines.begins_at(history, index);
            }
            self.commits.form(history, at.index, voters);
        }
        if at == commits::FORMATION {
            self.machines.begins_with_state(place, self.histories.of(place, group_id));
        }
        Ok(())
    }

    fn durable(&mut self, place: Place, lsn: Lsn) {
        let elections = &mut self.elections;
        let histories = &self.histories;
        self.logs.durable(place, lsn, &mut |group_id, hard_state| {
            elections.promised(place, histories.of(place, group_id), hard_state);
        });
    }

    fn branch(&mut self, parent: History, history: History, kept: Index) {
        self.machines.branch(parent, history, kept);
        self.calls.branch(parent, history, kept, self.moment);
        self.stores.branch(parent, history, kept, self.moment);
    }

    fn forgot(&mut self, place: Place, group_id: GroupId, held: Option<&Held>) {
        if let Some(log) = self.logs.current(place, self.histories.of(place, group_id)) {
            self.histories.forget(place, group_id, &log.meta);
        }
        self.logs.rewritten(place, group_id, held);
        self.transfers.forget(place, group_id);
        self.foreign_states.remove(&(place, group_id));
    }

    fn require_linearizable(&self) -> Verdict {
        for ((history, key), operations) in self.calls.by_register() {
            linearizability::require(history, key, &operations)?;
        }
        Ok(())
    }

    fn of_machine(&mut self, observation: &Observation<'_>, now: WorldTime) -> Verdict {
        match *observation {
            Observation::MachineOpened { place, .. }
            | Observation::Applied { place, .. }
            | Observation::Saved { place, .. }
            | Observation::Restored { place, .. }
                if self.witnesses.contains(&place) =>
            {
                broken("witness", || format!("{place} is a witness, and calls its state machine"))
            }
            Observation::MachineOpened { place, group_id, kind, applied } => {
                self.calls.opened(group_id, kind);
                self.ended(place, group_id);
                self.machines.ended(place, group_id);
                let foreign = self.foreign_states.get(&(place, group_id)).copied();
                let history = foreign.unwrap_or(self.histories.of(place, group_id));
                self.machines.opened(place, history, applied)
            }
            Observation::Applied { place, group_id, entry, result, hash } => {
                let history = self.histories.of(place, group_id);
                self.commits.prove(place, history, entry.index, &self.logs)?;
                let known = (&self.logs, &self.commits);
                let is_first =
                    self.machines.applied(place, history, entry, (result, hash), known)?;
                self.logs.applied(history, Position { index: entry.index, term: entry.term });
                if is_first { self.calls.applied(history, entry, result, now) } else { Ok(()) }
            }
            Observation::Saved { place, group_id, applied, hash, ref content } => {
                self.transfers.saved(place, group_id, applied);
                let history = self.histories.of(place, group_id);
                self.machines.saved(place, history, (applied, hash), content)
            }
            Observation::Restored { place, group_id, applied, hash, ref content } => {
                let history = self.histories.of(place, group_id);
                let known = (&self.logs, &self.commits);
                self.foreign_states.remove(&(place, group_id));
                self.machines.restored(place, history, (applied, hash), known)?;
                self.machines.was_saved(place, history, applied, content)
            }
            _ => Ok(()),
        }
    }

    fn of_client(&mut self, observation: &Observation<'_>) -> Verdict {
        let now = (self.moment, &self.histories);
        match observation {
            Observation::Called { call, place, group_id, operation, .. } => {
                self.calls.called(*call, *place, *group_id, *operation, now)
            }
            Observation::Routed { call, place, operation } => {
                self.calls.routed(*call, *place, *operation, now)
            }
            Observation::Reached { call, group_id } => {
                self.calls.reached(*call, self.histories.newest(*group_id))
            }
            Observation::Queried { call, place, group_id, applied, value } => {
                self.calls.queried(*call, self.histories.of(*place, *group_id), *applied, *value)
            }
            Observation::Refused { call, error } => self.calls.refused(*call, error, now.1),
            Observation::Completed { call, answer } => self.calls.completed(
                *call,
                answer,
                now,
                (&self.machines, &self.commits, &self.logs),
            ),
            _ => Ok(()),
        }
    }
}

fn hard_state_in(record: &Record) -> Option<HardState> {
    match record {
        Record::HardState(hard_state) | Record::Reset { hard_state, .. } => Some(*hard_state),
        _ => None,
    }
}

impl Judge for Checks {
    fn observe(&mut self, now: WorldTime, observation: &Observation<'_>) -> Verdict {
        self.moment += 1;
        match observation {
            Observation::Opened { place, held } => self.opened(*place, held),
            Observation::Appended { place, group_id, lsn, record } => {
                self.appended(*place, *group_id, *lsn, record)
            }
            Observation::Durable { place, lsn } => {
                self.durable(*place, *lsn);
                Ok(())
            }
            Observation::Crashed { place } => {
                self.all_ended(*place);
                self.calls.crashed(*place);
                self.stores.crashed(*place);
                Ok(())
            }
            Observation::Closed { place } => {
                self.all_ended(*place);
                self.calls.closed(*place).and(self.stores.closed(*place))
            }
            Observation::Lost { place } => {
                self.logs.lost(*place);
                Ok(())
            }
            Observation::ToldOfRollback { place } => {
                self.histories.rolled_back(*place);
                Ok(())
            }
            Observation::MarkLifted { place } => {
                self.histories.mark_lifted(*place);
                Ok(())
            }
            Observation::Planned { .. }
            | Observation::Recovered { .. }
            | Observation::Fenced { .. }
            | Observation::Returns { .. } => self.of_recovery(observation),
            Observation::Forgot { place, group_id, held } => {
                self.forgot(*place, *group_id, held.as_ref());
                Ok(())
            }
            Observation::LogDeleted { .. } | Observation::StateDeleted { .. } => {
                self.of_eviction(observation)
            }
            Observation::FormsAnew { group_id, backup } => {
                self.histories.may_form_anew(*group_id, *backup);
                Ok(())
            }
            Observation::IsWitness { place } => {
                self.witnesses.insert(*place);
                Ok(())
            }
            Observation::Forced { group_id, node_id } => {
                self.forced.insert((*group_id, *node_id));
                Ok(())
            }
            Observation::Status { place, group_id, status, voters } => {
                let history = self.histories.of(*place, *group_id);
                self.histories.require_votes_retained(*place, history, status)?;
                self.pauses.status(*place, status)?;
                self.transfers.applied(*place, *group_id, status.applied_index);
                self.commits.status(*place, history, status, voters, &self.logs)?;
                if status.ready && !self.witnesses.contains(place) {
                    let known = (&self.logs, &self.commits);
                    self.machines.require_replayed(*place, history, status.applied_index, known)?;
                }
                self.elections.status(*place, history, status, &self.logs, &self.commits)
            }
            Observation::ConfirmsRead { place, group_id, term, to, context } => {
                self.reads.asked(self.histories.of(*place, *group_id), *term, *to, context)
            }
            Observation::GrantsVote { place, group_id, term, to } => {
                let history = self.histories.of(*place, *group_id);
                // A vote that was superseded by a later term has no record of its own. The later
                // term prevents a second vote just as well.
                if self.logs.durable_hard_state(*place, history).term > *term {
                    let vote = HardState { term: *term, vote: *to, commit: 0 };
                    self.elections.promised(*place, history, vote);
                }
                Ok(())
            }
            Observation::TakesOver { place, group_id, term } => {
                self.pauses.takes_over(*place, *group_id, *term);
                Ok(())
            }
            Observation::Saving { place, group_id, is_saving } => {
                self.pauses.saving(*place, *group_id, *is_saving);
                Ok(())
            }
            Observation::Stopped { place, group_id, .. } => {
                self.ended(*place, *group_id);
                Ok(())
            }
            Observation::Bound { place, what, used, limit } if used > limit => {
                broken("bound", || format!("{place:?} has {used} {what}, and {limit} is the limit"))
            }
            Observation::Bound { .. } => Ok(()),
            Observation::BlockArrived { place, transfer, arrived } => {
                self.transfers.arrived(*place, *transfer, *arrived)
            }
            Observation::BlocksMayBeLost { place } => {
                self.transfers.may_be_lost(*place);
                Ok(())
            }
            Observation::MachineOpened { .. }
            | Observation::Applied { .. }
            | Observation::Saved { .. }
            | Observation::Restored { .. } => self.of_machine(observation, now),
            Observation::Completed { call, answer: Answer::Failed(error) } => {
                self.calls.require_key_error(*call, error, now)?;
                self.of_client(observation)
            }
            Observation::Called { .. }
            | Observation::Routed { .. }
            | Observation::Reached { .. }
            | Observation::Queried { .. }
            | Observation::Refused { .. }
            | Observation::Completed { .. } => self.of_client(observation),
            Observation::Keyed { call, key, window_ms } => {
                self.calls.keyed(*call, *key, now, *window_ms);
                Ok(())
            }
            Observation::KeyGenerated { call, window_ms } => {
                self.calls.key_generated(*call, now, *window_ms);
                Ok(())
            }
            Observation::ClockJumped { .. } => {
                self.stores.clock_jumped(now);
                Ok(())
            }
            Observation::Store { place, group_id, seen } => {
                let now = When { moment: self.moment, time: now };
                self.stores.observe(*place, self.histories.of(*place, *group_id), seen, now)
            }
            Observation::Connected { place, group_id, seen } => {
                let history = self.stores.explaining(self.histories.all(*group_id), seen);
                let history = history.unwrap_or(self.histories.newest(*group_id));
                self.stores.observe(*place, history, seen, When { moment: self.moment, time: now })
            }
        }
    }

    fn finish(&mut self, _now: WorldTime) -> Verdict {
        self.calls.finish()?;
        self.require_linearizable()
    }
}
