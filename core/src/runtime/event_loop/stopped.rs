//! The groups that are in the log but do not run, and their deletion.
//!
//! First the log is deleted, which a tombstone replaces if the group has formed, and then the
//! snapshots. The group does not start until both are gone. A later group with its id could
//! otherwise take an old snapshot for its own.
//!
//! If a catalog has evicted the replica, the program then deletes its state. A tombstone records
//! that obligation before the deletion begins, so that a recovery can rebuild the eviction. The id
//! does not start until the obligation has ended. So whatever the program keeps under the id
//! meanwhile is the remains of that replica, and the log has only the tombstone.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::disk::LogDisk;
use super::groups::{Groups, HostedGroup};
use crate::deliberate::{Bug, is_on};
use crate::log::{Lsn, Record, RecoveredGroup};
use crate::replica::{
    HeldGroup, is_tombstone, tombstone, undeleted_state, with_deletion, with_undeleted_state,
};
use crate::runtime::calls::DoneCallback;
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::machine::lingering;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::Lane;
use crate::types::charter::{Evicted, Generation, UndeletedState, generation_of};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::message::{Envelope, PeerIdentity};

/// The longest `data` of a group that a full log records. More would use up its reserve for votes.
const FULL_LOG_DATA_BYTES_MAX: usize = 128;

pub struct StoppedGroups {
    node: Arc<NodeHandle>,
    groups: BTreeMap<GroupId, StoppedGroupState>,
    /// The groups whose deletion has begun, and has not succeeded yet.
    deletions: BTreeMap<GroupId, DeletionStage>,
    /// The calls that have ended, until they are delivered.
    ended: Vec<(DoneCallback, Result<()>)>,
}

struct StoppedGroupState {
    held: RecoveredGroup,
    must_be_durable: Lsn,
    /// A background job opens a replica of it, perhaps for a start that was stopped since. The next
    /// start waits for that job, so that one group cannot occupy all threads.
    is_being_read: bool,
    /// Its replica was removed, and the remaining members no longer need it.
    is_released: bool,
}

enum DeletionStage {
    /// Waits until the journal is durable up to here.
    Log(Lsn, DoneCallback),
    Snapshots(DoneCallback),
    /// Some snapshots may remain, until the call is repeated.
    Failed,
    /// The program has deleted its state. Waits until the journal is durable up to here.
    State(Lsn, DoneCallback),
}

impl StoppedGroupState {
    /// A group recovered from the log, keyed by its id.
    fn of_log(held: RecoveredGroup) -> (GroupId, StoppedGroupState) {
        (
            held.group_id,
            StoppedGroupState {
                held,
                must_be_durable: 0,
                is_being_read: false,
                is_released: false,
            },
        )
    }
}

/// Whether nothing but this node knows of the group.
fn is_own_group(held: &HeldGroup) -> bool {
    held.is_alone() && held.generation == 0
}

fn check_in_service(disk: &LogDisk) -> Result<()> {
    disk.failure().cloned().map_or(Ok(()), Err)
}

fn refuse(group_id: GroupId, code: Code, why: &str) -> Result<()> {
    Err(Error::rejected(code, format!("group {group_id} {why}")))
}

impl StoppedGroups {
    pub fn new(node: Arc<NodeHandle>, recovered: Vec<RecoveredGroup>) -> StoppedGroups {
        let groups = recovered.into_iter().map(StoppedGroupState::of_log).collect();
        StoppedGroups { node, groups, deletions: BTreeMap::new(), ended: Vec::new() }
    }

    /// Keeps what the log holds of a group that has stopped.
    pub fn add(&mut self, hosted: &HostedGroup, is_released: bool) {
        let Some(held) = hosted.held().cloned() else { return };
        let must_be_durable = hosted.must_be_durable();
        let stopped =
            StoppedGroupState { held, must_be_durable, is_being_read: false, is_released };
        self.groups.insert(hosted.id(), stopped);
    }

    /// The group's replica begins to run.
    pub fn take(&mut self, group_id: GroupId) -> Option<RecoveredGroup> {
        self.groups.remove(&group_id).map(|stopped| stopped.held)
    }

    pub fn held(&self, group_id: GroupId) -> Option<&RecoveredGroup> {
        self.groups.get(&group_id).map(|stopped| &stopped.held)
    }

    pub fn all(&self) -> impl Iterator<Item = &RecoveredGroup> {
        self.groups.values().map(|stopped| &stopped.held)
    }

    /// Whether this incarnation of a node is a member of one of these groups.
    pub fn lists(&self, peer: PeerIdentity) -> bool {
        let mut members = self.all().flat_map(HeldGroup::of).flat_map(|held| held.members);
        members.any(|it| it.node_id == peer.node_id && it.incarnation == peer.incarnation)
    }

    /// Whether a group may open now that the journal is durable up to `durable`.
    ///
    /// **Errors**: `Busy` if it must not start at all.
    pub fn may_open(&self, group_id: GroupId, durable: Lsn) -> Result<bool> {
        self.node.inventory().check_state_deleted(group_id)?;
        self.check_no_deletion(group_id)?;
        let stopped = self.groups.get(&group_id);
        Ok(stopped.is_none_or(|it| !it.is_being_read && it.must_be_durable <= durable))
    }

    pub fn set_being_read(&mut self, group_id: GroupId, is_being_read: bool) {
        if let Some(stopped) = self.groups.get_mut(&group_id) {
            stopped.is_being_read = is_being_read;
        }
    }

    fn check_no_deletion(&self, group_id: GroupId) -> Result<()> {
        if !self.deletions.contains_key(&group_id) {
            return Ok(());
        }
        let message = format!(
            "group {group_id} is being forgotten on this node: start it when `forget_group` has \
             succeeded"
        );
        Err(Error::rejected(Code::Busy, message))
    }

    /// Takes the calls that have ended.
    pub fn take_ended(&mut self) -> Vec<(DoneCallback, Result<()>)> {
        std::mem::take(&mut self.ended)
    }

    /// Calls `done` when the deletion is durable. For a replica that is `evicted`,
    /// `GroupNotFound` means that the id belongs to another group here, and `Busy` that it is
    /// meant, but still runs or is in use. Returns whether the deletion has begun.
    pub fn forget(
        &mut self,
        disk: &mut LogDisk,
        running: &Groups,
        group_id: GroupId,
        evicted: Option<Evicted>,
        done: DoneCallback,
    ) -> bool {
        let checked = check_in_service(disk)
            .and_then(|()| self.check_forgettable(running, group_id, evicted.as_ref()));
        if let Err(error) = checked.and_then(|()| self.delete_log(disk, group_id, evicted)) {
            self.call_done(done, Err(error));
            return false;
        }
        self.node.inventory().note_forgotten(group_id);
        let status = disk.log().status();
        self.deletions.insert(group_id, DeletionStage::Log(status.appended_lsn, done));
        // It may have waited for nothing.
        self.on_persisted(status.durable_lsn);
        true
    }

    fn delete_log(
        &mut self,
        disk: &mut LogDisk,
        group_id: GroupId,
        evicted: Option<Evicted>,
    ) -> Result<()> {
        let is_deleted = evicted.as_ref().is_some_and(|it| it.is_deleted);
        let mut state = evicted.map(|Evicted { generation, data, .. }| {
            let has_room = data.len() <= FULL_LOG_DATA_BYTES_MAX || !disk.log().status().full;
            UndeletedState { generation, data: has_room.then_some(data) }
        });
        if state.is_some() && is_on(Bug::EvictWithoutARecord) {
            state = None;
        }
        let stopped = self.groups.get(&group_id).filter(|it| !is_tombstone(&it.held));
        let Some(StoppedGroupState { held, .. }) = stopped else {
            // An obligation that stands is this one, or has kept this replica from starting.
            return match self.node.inventory().undeleted_state(group_id) {
                None if state.is_some() => self.set_undeleted_state(disk, group_id, state),
                _ => Ok(()),
            };
        };
        let incarnation = self.node.identity().incarnation;
        let meta = with_undeleted_state(tombstone(held)?.as_deref(), incarnation, state)?;
        let meta = if is_deleted { meta.as_deref().map(with_deletion).transpose()? } else { meta };
        let remains = disk.log_mut().forget_group(held, meta);
        // A deletion is shown as the meta that remains, which may be empty.
        let meta = remains.as_ref().map(|it| it.meta.clone()).unwrap_or_default();
        disk.observe(group_id, &Record::Meta(meta));
        self.keep_tombstone(group_id, remains);
        Ok(())
    }

    /// Calls `done` when the end of the obligation is durable.
    pub fn state_deleted(
        &mut self,
        disk: &mut LogDisk,
        group_id: GroupId,
        generation: Generation,
        done: DoneCallback,
    ) {
        let checked = check_in_service(disk).and_then(|()| self.check_no_deletion(group_id));
        if checked.is_err() || !self.awaits_deletion(group_id, generation) {
            return self.call_done(done, checked);
        }
        if let Err(error) = self.set_undeleted_state(disk, group_id, None) {
            return self.call_done(done, Err(error));
        }
        self.deletions
            .insert(group_id, DeletionStage::State(disk.log().status().appended_lsn, done));
    }

    fn awaits_deletion(&self, group_id: GroupId, generation: Generation) -> bool {
        self.node
            .inventory()
            .undeleted_state(group_id)
            .is_some_and(|state| state.generation == generation)
    }

    fn set_undeleted_state(
        &mut self,
        disk: &mut LogDisk,
        group_id: GroupId,
        state: Option<UndeletedState>,
    ) -> Result<()> {
        let old = self.groups.get(&group_id).map(|stopped| &stopped.held);
        debug_assert!(old.is_none_or(is_tombstone), "group {group_id} has a log");
        let incarnation = self.node.identity().incarnation;
        let meta = with_undeleted_state(old.map(|it| &it.meta[..]), incarnation, state)?;
        let remains = disk.log_mut().set_tombstone(group_id, old.map(|it| it.log_id), meta);
        self.keep_tombstone(group_id, remains);
        Ok(())
    }

    fn keep_tombstone(&mut self, group_id: GroupId, tombstone: Option<RecoveredGroup>) {
        self.node
            .inventory()
            .note_undeleted_state(group_id, tombstone.as_ref().and_then(undeleted_state));
        match tombstone {
            Some(tombstone) => self.groups.extend([StoppedGroupState::of_log(tombstone)]),
            None => {
                self.groups.remove(&group_id);
            }
        }
    }

    /// **Errors**: `GroupNotFound` if what the node holds is not what is evicted.
    fn check_evicted(&self, running: &Groups, group_id: GroupId, evicted: &Evicted) -> Result<()> {
        let running = running.key_of(group_id).and_then(|key| running.get(key));
        let log = running.and_then(HostedGroup::held).or(self.held(group_id));
        let held = log.map(HeldGroup::of).transpose()?;
        let generation = evicted.generation;
        let is_unused = running.is_none() && log.is_none_or(|log| log.meta.is_empty());
        let is_over = running.is_none() && log.is_some_and(is_tombstone);
        let is_foreign = match held.as_ref().map_or(0, |held| held.generation) {
            _ if self.awaits_deletion(group_id, generation) => false,
            0 => !is_unused && !is_over,
            // An earlier one has its own eviction, unless another directory has carried that out.
            held => held > generation || held < generation && !is_over,
        };
        if is_foreign {
            return refuse(group_id, Code::GroupNotFound, "is another group on this node");
        }
        Ok(())
    }

    fn check_forgettable(
        &self,
        running: &Groups,
        group_id: GroupId,
        evicted: Option<&Evicted>,
    ) -> Result<()> {
        evicted.map_or(Ok(()), |evicted| self.check_evicted(running, group_id, evicted))?;
        let refuse = |code, why: &str| refuse(group_id, code, why);
        if running.key_of(group_id).is_some() {
            let code = if evicted.is_some() { Code::Busy } else { Code::GroupExists };
            return refuse(code, "runs on this node: stop it before it is forgotten");
        }
        self.node.program_files().check_not_barred(group_id)?;
        if lingering::is_guarded(self.node.program_files().state_id(group_id)) {
            return refuse(
                Code::Busy,
                "has stopped, but a callback of its state machine, or an earlier `delete`, still \
                 runs: if this lasts, restart the process",
            );
        }
        let stopped = self.groups.get(&group_id);
        let held = stopped.map(|stopped| HeldGroup::of(&stopped.held)).transpose()?;
        match (self.deletions.get(&group_id), stopped.zip(held)) {
            (
                Some(
                    DeletionStage::Log(..) | DeletionStage::Snapshots(_) | DeletionStage::State(..),
                ),
                _,
            ) => refuse(Code::Busy, "is being forgotten already"),
            (_, Some((stopped, _))) if stopped.is_being_read => {
                refuse(Code::Busy, "is still being read for its last start: try again")
            }
            (Some(DeletionStage::Failed), _) => Ok(()),
            _ if evicted.is_some() => Ok(()),
            (_, None) => {
                let message = format!("this node holds nothing of group {group_id}");
                Err(Error::rejected(Code::GroupNotFound, message))
            }
            (_, Some((stopped, _))) if is_tombstone(&stopped.held) => {
                self.node.inventory().check_state_deleted(group_id)?;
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
    pub fn on_persisted(&mut self, durable: Lsn) {
        for (group_id, deletion) in std::mem::take(&mut self.deletions) {
            let next = match deletion {
                DeletionStage::State(position, done) if position <= durable => {
                    self.call_done(done, Ok(()));
                    continue;
                }
                DeletionStage::Log(position, done) if position <= durable => {
                    let store = self.node.snapshots().clone();
                    let inbox = self.node.inbox().clone();
                    self.node.supervisor().run(
                        Lane::Save,
                        "the deletion of snapshots",
                        move |_| {
                            let result = store.remove_group(group_id);
                            // This fails only after close, which has completed the call.
                            let _ =
                                inbox.command(LoopCommand::SnapshotsDeleted { group_id, result });
                        },
                    );
                    DeletionStage::Snapshots(done)
                }
                other => other,
            };
            self.deletions.insert(group_id, next);
        }
    }

    pub fn snapshots_deleted(&mut self, group_id: GroupId, result: Result<()>) {
        let deletion = match result {
            Ok(()) => self.deletions.remove(&group_id),
            Err(_) => self.deletions.insert(group_id, DeletionStage::Failed),
        };
        if let Some(DeletionStage::Snapshots(done)) = deletion {
            self.call_done(done, result);
        }
    }

    /// Fails the pending deletions, since nothing will become durable any more.
    pub fn fail_deletions(&mut self, error: &Error) {
        for deletion in std::mem::take(&mut self.deletions).into_values() {
            if let DeletionStage::Log(_, done)
            | DeletionStage::Snapshots(done)
            | DeletionStage::State(_, done) = deletion
            {
                self.call_done(done, Err(error.clone()));
            }
        }
    }

    /// Whether a message is for a replica that the catalog has deleted here. Its sender has not
    /// heard of that yet.
    pub fn is_for_evicted(&self, envelope: &Envelope) -> bool {
        let stopped = self.groups.get(&envelope.group_id);
        let held = stopped.filter(|it| is_tombstone(&it.held)).map(|it| HeldGroup::of(&it.held));
        held.and_then(Result::ok).is_some_and(|HeldGroup { generation, .. }| {
            generation != 0 && generation == generation_of(envelope.formation)
        })
    }

    fn call_done(&mut self, done: DoneCallback, result: Result<()>) {
        self.ended.push((done, result));
    }
}
