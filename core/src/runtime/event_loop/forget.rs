//! Deletes the data of a group that does not run: first its log, which a tombstone replaces if the
//! group has formed, and then its snapshots.
//!
//! The group does not start until both are gone. A later group with its id could otherwise take an
//! old snapshot for its own.
//!
//! If a catalog has evicted the replica, the program then deletes its state. A tombstone records
//! that obligation before the deletion begins, because a catalog that is recovered may lose the
//! eviction. The id does not start until the obligation has ended. So whatever the program keeps
//! under the id meanwhile is the remains of that replica, and the log has only the tombstone.

use std::collections::BTreeMap;

use super::super::calls::completions::Delivered;
use super::super::calls::inbox::Command;
use super::super::calls::Done;
use super::super::machine::lingering;
use super::groups::StoppedGroup;
use super::EventLoop;
use crate::deliberate::{is_on, Bug};
use crate::log::{Lsn, Record, RecoveredGroup};
use crate::replica::{
    exemption, is_tombstone, tombstone, undeleted_state, with_undeleted_state, Exemption, HeldGroup,
};
use crate::types::charter::{generation_of, Evicted, Generation, UndeletedState};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::message::Envelope;

/// The longest `data` of a group that a full log records. More would use up its reserve for votes.
const FULL_LOG_DATA_BYTES_MAX: usize = 128;

/// The groups whose deletion has begun, and has not succeeded yet.
#[derive(Default)]
pub(super) struct Deletions(BTreeMap<GroupId, Deletion>);

enum Deletion {
    /// Waits until the journal is durable up to here.
    Log(Lsn, Done),
    Snapshots(Done),
    /// Some snapshots may remain, until the call is repeated.
    Failed,
    /// The program has deleted its state. Waits until the journal is durable up to here.
    State(Lsn, Done),
}

impl Deletions {
    /// **Errors**: `Busy` if the group must not start.
    pub(super) fn check_none(&self, group_id: GroupId) -> Result<()> {
        if !self.0.contains_key(&group_id) {
            return Ok(());
        }
        let message = format!(
            "group {group_id} is being forgotten on this node: start it when `forget_group` has \
             succeeded"
        );
        Err(Error::rejected(Code::Busy, message))
    }
}

/// Whether nothing but this node knows of the group.
fn is_own_group(held: &HeldGroup) -> bool {
    held.is_alone() && held.generation == 0
}

fn refuse(group_id: GroupId, code: Code, why: &str) -> Result<()> {
    Err(Error::rejected(code, format!("group {group_id} {why}")))
}

impl EventLoop {
    /// Calls `done` when the deletion is durable. For a replica that is `evicted`,
    /// `GroupNotFound` means that the id belongs to another group here, or to a later replica, and
    /// `Busy` that it is meant, but still runs or is in use.
    pub(super) fn forget_group(&mut self, group_id: GroupId, evicted: Option<Evicted>, done: Done) {
        if let Err(error) = self.check_forgettable(group_id, evicted.as_ref()) {
            return self.call_done(done, Err(error));
        }
        if let Err(error) = self.delete_log(group_id, evicted) {
            return self.call_done(done, Err(error));
        }
        self.node.note_forgotten(group_id);
        self.missed_groups.started(group_id);
        let status = self.log.status();
        self.deletions.0.insert(group_id, Deletion::Log(status.appended_lsn, done));
        // It may have waited for nothing.
        self.finish_forgetting(status.durable_lsn);
    }

    fn delete_log(&mut self, group_id: GroupId, evicted: Option<Evicted>) -> Result<()> {
        let state = evicted.map(|Evicted { generation, data, .. }| {
            let has_room = data.len() <= FULL_LOG_DATA_BYTES_MAX || !self.log.status().full;
            UndeletedState { generation, data: has_room.then_some(data) }
        });
        let state = state.filter(|_| !is_on(Bug::EvictWithoutARecord));
        let stopped = self.stopped_groups.get(&group_id).filter(|it| !is_tombstone(&it.held));
        let Some(StoppedGroup { held, .. }) = stopped else {
            // An obligation that stands is this one, or has kept this replica from starting.
            return match self.node.undeleted_state(group_id) {
                None if state.is_some() => self.set_undeleted_state(group_id, state),
                _ => Ok(()),
            };
        };
        let incarnation = self.node.identity.incarnation;
        let meta = with_undeleted_state(tombstone(held)?.as_deref(), incarnation, state)?;
        let remains = self.log.forget_group(held, meta);
        if let Some(observe) = &mut self.observer {
            // A deletion is shown as the meta that remains, which may be empty.
            let meta = remains.as_ref().map(|it| it.meta.clone()).unwrap_or_default();
            observe(group_id, self.log.status().appended_lsn, &Record::Meta(meta));
        }
        self.keep_tombstone(group_id, remains);
        Ok(())
    }

    /// Calls `done` when the end of the obligation is durable.
    pub(super) fn state_deleted(&mut self, group_id: GroupId, generation: Generation, done: Done) {
        let checked = self.failure.clone().map_or_else(|| self.deletions.check_none(group_id), Err);
        if checked.is_err() || !self.awaits_deletion(group_id, generation) {
            return self.call_done(done, checked);
        }
        if let Err(error) = self.set_undeleted_state(group_id, None) {
            return self.call_done(done, Err(error));
        }
        self.deletions.0.insert(group_id, Deletion::State(self.log.status().appended_lsn, done));
    }

    fn awaits_deletion(&self, group_id: GroupId, generation: Generation) -> bool {
        self.node.undeleted_state(group_id).is_some_and(|state| state.generation == generation)
    }

    fn set_undeleted_state(
        &mut self,
        group_id: GroupId,
        state: Option<UndeletedState>,
    ) -> Result<()> {
        let old = self.stopped_groups.get(&group_id).map(|stopped| &stopped.held);
        debug_assert!(old.is_none_or(is_tombstone), "group {group_id} has a log");
        let incarnation = self.node.identity.incarnation;
        let meta = with_undeleted_state(old.map(|it| &it.meta[..]), incarnation, state)?;
        let remains = self.log.set_tombstone(group_id, old.map(|it| it.log_id), meta);
        self.keep_tombstone(group_id, remains);
        Ok(())
    }

    fn keep_tombstone(&mut self, group_id: GroupId, tombstone: Option<RecoveredGroup>) {
        self.node.note_undeleted_state(group_id, tombstone.as_ref().and_then(undeleted_state));
        match tombstone {
            Some(tombstone) => self.stopped_groups.extend([StoppedGroup::of_log(tombstone)]),
            None => drop(self.stopped_groups.remove(&group_id)),
        }
    }

    /// **Errors**: `GroupNotFound` or `GroupExists` if what the node holds is not what is evicted.
    fn check_evicted(&self, group_id: GroupId, evicted: &Evicted) -> Result<()> {
        let (running, stopped) = (self.keys.get(&group_id), self.stopped_groups.get(&group_id));
        let log = running.and_then(|key| self.groups.get(key)?.held.as_ref());
        let log = log.or(stopped.map(|stopped| &stopped.held));
        let (held, generation) = (log.map(HeldGroup::of).transpose()?, evicted.generation);
        let is_unused = running.is_none() && log.is_none_or(|log| log.meta.is_empty());
        let is_over = running.is_none() && log.is_some_and(is_tombstone);
        let is_foreign = match held.as_ref().map_or(0, |held| held.generation) {
            _ if self.awaits_deletion(group_id, generation) => false,
            0 => !is_unused && !is_over,
            // An earlier one has had its own eviction, unless the catalog has lost it.
            held => held > generation || held < generation && !is_over,
        };
        if is_foreign {
            return refuse(group_id, Code::GroupNotFound, "is another group on this node");
        }
        match log.zip(held).and_then(|(log, held)| exemption(log, &held, evicted)) {
            None => Ok(()),
            Some(Exemption::HasRejoined) => {
                refuse(group_id, Code::GroupNotFound, "has a later replica on this node")
            }
            Some(Exemption::WasRecovered) => {
                let why = format!(
                    "was recovered, but the catalog has moved it off this node without adopting \
                     this replica. Its data is kept. If you need none of it, stop this node, run \
                     `raftctl forget-group {group_id} --force`, and delete the program's state. \
                     Otherwise the program can run this replica with `start_group`, and copy its \
                     data to a new group. Add no members to it"
                );
                refuse(group_id, Code::GroupExists, &why)
            }
        }
    }

    fn check_forgettable(&self, group_id: GroupId, evicted: Option<&Evicted>) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)?;
        evicted.map_or(Ok(()), |evicted| self.check_evicted(group_id, evicted))?;
        let refuse = |code, why: &str| refuse(group_id, code, why);
        if self.keys.contains_key(&group_id) {
            let code = if evicted.is_some() { Code::Busy } else { Code::GroupExists };
            return refuse(code, "runs on this node: stop it before it is forgotten");
        }
        self.node.check_not_barred(group_id)?;
        if lingering::is_guarded(self.node.state_id(group_id)) {
            return refuse(
                Code::Busy,
                "has stopped, but a callback of its state machine, or an earlier `delete`, still \
                 runs: if this lasts, restart the process",
            );
        }
        let stopped = self.stopped_groups.get(&group_id);
        let held = stopped.map(|stopped| HeldGroup::of(&stopped.held)).transpose()?;
        match (self.deletions.0.get(&group_id), stopped.zip(held)) {
            (Some(Deletion::Log(..) | Deletion::Snapshots(_) | Deletion::State(..)), _) => {
                refuse(Code::Busy, "is being forgotten already")
            }
            (_, Some((stopped, _))) if stopped.is_being_read => {
                refuse(Code::Busy, "is still being read for its last start: try again")
            }
            (Some(Deletion::Failed), _) => Ok(()),
            _ if evicted.is_some() => Ok(()),
            (_, None) => {
                let message = format!("this node holds nothing of group {group_id}");
                Err(Error::rejected(Code::GroupNotFound, message))
            }
            (_, Some((stopped, _))) if is_tombstone(&stopped.held) => {
                self.node.check_state_deleted(group_id)?;
                refuse(Code::GroupNotFound, "has already been forgotten on this node")
            }
            (_, Some((stopped, held))) if stopped.is_released || is_own_group(&held) => Ok(()),
            (_, Some((stopped, held)))
                if held.generation != 0 && tombstone(&stopped.held)?.is_some() =>
            {
                refuse(
                    Code::MembershipInvalid,
                    "belongs to a catalog: use its `move_replica` or `delete_group`. If the catalog \
                     has lost the group, stop the node and run `raftctl forget-group --force`",
                )
            }
            (_, Some((stopped, _))) if tombstone(&stopped.held)?.is_some() => refuse(
                Code::MembershipInvalid,
                "has formed, and its other members may depend on what this node holds: remove the \
                 node from the group, and let the group run here until its status has `can_stop`",
            ),
            _ => Ok(()),
        }
    }

    /// Continues the deletions whose logs are gone now that the journal has reached `durable`.
    pub(super) fn finish_forgetting(&mut self, durable: Lsn) {
        for (group_id, deletion) in std::mem::take(&mut self.deletions.0) {
            let next = match deletion {
                Deletion::State(position, done) if position <= durable => {
                    self.call_done(done, Ok(()));
                    continue;
                }
                Deletion::Log(position, done) if position <= durable => {
                    let (store, inbox) = (self.node.snapshots.clone(), self.node.inbox.clone());
                    self.node.background.snapshots_saved.run(move || {
                        let result = store.remove_group(group_id);
                        // This fails only after close, which has completed the call.
                        let _ = inbox.command(Command::SnapshotsDeleted { group_id, result });
                    });
                    Deletion::Snapshots(done)
                }
                other => other,
            };
            self.deletions.0.insert(group_id, next);
        }
    }

    pub(super) fn snapshots_deleted(&mut self, group_id: GroupId, result: Result<()>) {
        let deletion = match result {
            Ok(()) => self.deletions.0.remove(&group_id),
            Err(_) => self.deletions.0.insert(group_id, Deletion::Failed),
        };
        if let Some(Deletion::Snapshots(done)) = deletion {
            self.call_done(done, result);
        }
    }

    /// Fails the pending deletions, since nothing will become durable any more.
    pub(super) fn fail_forgetting(&mut self, error: &Error) {
        for deletion in std::mem::take(&mut self.deletions.0).into_values() {
            if let Deletion::Log(_, done) | Deletion::Snapshots(done) | Deletion::State(_, done) =
                deletion
            {
                self.call_done(done, Err(error.clone()));
            }
        }
    }

    /// Whether a message is for a replica that the catalog has deleted here. Its sender has not
    /// heard of that yet.
    pub(super) fn is_for_evicted(&self, envelope: &Envelope) -> bool {
        let stopped = self.stopped_groups.get(&envelope.group_id);
        let held = stopped.filter(|it| is_tombstone(&it.held)).map(|it| HeldGroup::of(&it.held));
        held.and_then(Result::ok).is_some_and(|HeldGroup { generation, .. }| {
            generation != 0 && generation == generation_of(envelope.formation)
        })
    }

    fn call_done(&mut self, done: Done, result: Result<()>) {
        self.deliveries.push(Delivered::Run(Box::new(move || done(result))));
    }
}
