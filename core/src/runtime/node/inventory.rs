//! What the log holds of the groups that do not run, for threads other than the event loop.

use std::collections::{BTreeMap, BTreeSet};

use crate::log::RecoveredGroup;
use crate::os::lock::Mutex;
use crate::replica::{HeldGroup, is_tombstone, undeleted_state};
use crate::runtime::calls::group_handle::GroupHandle;
use crate::types::charter::{DELETE_BY_HAND, Generation, Lineage, UndeletedState};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

pub(crate) struct GroupInventory {
    /// The groups that the log held when the node was opened, each with the lineage of its
    /// replica. That is empty for a tombstone, and once the group is forgotten.
    recovered_groups: Mutex<BTreeMap<GroupId, Lineage>>,
    /// The replicas as they were when they last stopped, until they are forgotten.
    stopped_replicas: Mutex<BTreeMap<GroupId, Box<StoppedReplica>>>,
    /// What the tombstones say of the program's states: see `event_loop/stopped.rs`.
    undeleted_states: Mutex<BTreeMap<GroupId, Box<UndeletedState>>>,
    /// The recovered groups in which other members rely on this node's vote. Each stays here until
    /// the program has run and stopped it.
    awaited_groups: Mutex<BTreeSet<GroupId>>,
    /// The catalogs that this node was a member of when it was opened, or when they last stopped.
    catalogs: Mutex<BTreeSet<GroupId>>,
    /// Whether a group of a catalog had its state on disk when the node was opened.
    pub(crate) had_catalog_state_on_disk: bool,
}

struct StoppedReplica {
    generation: Generation,
    had_started: Result<bool>,
    /// Of its log, which may be that of another generation if the replica did not open.
    lineage: Lineage,
}

impl GroupInventory {
    pub(in crate::runtime) fn new(recovered: &[RecoveredGroup]) -> GroupInventory {
        let held =
            || recovered.iter().filter_map(|it| Some((it.group_id, HeldGroup::of(it).ok()?)));
        let undeleted = |it: &RecoveredGroup| Some((it.group_id, Box::new(undeleted_state(it)?)));
        let awaited = held().filter(|(_, held)| held.votes_with_others());
        let catalogs = held().filter(|(_, held)| held.is_member_of_catalog);
        GroupInventory {
            recovered_groups: Mutex::new(
                recovered.iter().map(|it| (it.group_id, live_lineage(it))).collect(),
            ),
            stopped_replicas: Mutex::default(),
            had_catalog_state_on_disk: held()
                .any(|(_, held)| held.generation != 0 && held.has_on_disk_machine),
            catalogs: Mutex::new(catalogs.map(|(group_id, _)| group_id).collect()),
            undeleted_states: Mutex::new(recovered.iter().filter_map(undeleted).collect()),
            awaited_groups: Mutex::new(awaited.map(|(group_id, _)| group_id).collect()),
        }
    }

    pub(super) fn holds_catalog(&self) -> bool {
        !self.catalogs.lock().is_empty()
    }

    /// In ascending order.
    pub(super) fn awaited_groups(&self) -> Vec<GroupId> {
        self.awaited_groups.lock().iter().copied().collect()
    }

    /// A group that has run was stopped on purpose. One that could not start is still awaited.
    pub(super) fn note_ended(&self, group: &GroupHandle) {
        if group.status().applied_index > 0 {
            self.awaited_groups.lock().remove(&group.options.group_id);
        }
    }

    pub(in crate::runtime) fn note_undeleted_state(
        &self,
        id: GroupId,
        state: Option<UndeletedState>,
    ) {
        let mut states = self.undeleted_states.lock();
        match state {
            Some(state) => states.insert(id, Box::new(state)),
            None => states.remove(&id),
        };
    }

    pub(crate) fn undeleted_state(&self, group_id: GroupId) -> Option<UndeletedState> {
        self.undeleted_states.lock().get(&group_id).map(|state| (**state).clone())
    }

    /// **Errors**: `Busy` while the program has yet to delete its state of an evicted replica.
    pub(in crate::runtime) fn check_state_deleted(&self, group_id: GroupId) -> Result<()> {
        let Some(UndeletedState { generation, .. }) = self.undeleted_state(group_id) else {
            return Ok(());
        };
        let message = format!(
            "group {group_id} is blocked on this node until the catalog's callback `delete` has \
             succeeded for its generation {generation}. If the node has no catalog any more, \
             {DELETE_BY_HAND}"
        );
        Err(Error::rejected(Code::Busy, message))
    }

    /// Nothing is `held` if the replica was never opened.
    pub(in crate::runtime) fn note_stopped(
        &self,
        group: &GroupHandle,
        held: Option<&RecoveredGroup>,
    ) {
        let group_id = group.options.group_id;
        let generation = group.generation();
        let lineage =
            held.map(live_lineage).or_else(|| self.stopped_lineage(group_id)).unwrap_or_default();
        if let Some(Ok(held)) = held.map(HeldGroup::of) {
            let mut catalogs = self.catalogs.lock();
            catalogs.remove(&group_id);
            catalogs.extend(held.is_member_of_catalog.then_some(group_id));
        }
        let stopped = StoppedReplica { generation, had_started: group.has_started(), lineage };
        self.stopped_replicas.lock().insert(group_id, Box::new(stopped));
    }

    /// What [`GroupHandle::has_started`] returned when this generation last stopped here.
    pub(crate) fn had_started(&self, group_id: GroupId, generation: Generation) -> Result<bool> {
        let replicas = self.stopped_replicas.lock();
        let stopped = replicas.get(&group_id).filter(|it| it.generation == generation);
        stopped.map_or(Ok(false), |it| it.had_started.clone())
    }

    /// What the log holds of a group whose replica is not open.
    pub(crate) fn stopped_lineage(&self, group_id: GroupId) -> Option<Lineage> {
        let stopped = self.stopped_replicas.lock().get(&group_id).map(|it| it.lineage);
        stopped.or_else(|| self.recovered_lineage(group_id))
    }

    pub(in crate::runtime) fn note_forgotten(&self, group_id: GroupId) {
        self.stopped_replicas.lock().remove(&group_id);
        self.catalogs.lock().remove(&group_id);
        self.awaited_groups.lock().remove(&group_id);
        self.recovered_groups.lock().entry(group_id).and_modify(|it| *it = Lineage::default());
    }

    /// `None` unless the log held the group when the node was opened.
    pub(crate) fn recovered_lineage(&self, group_id: GroupId) -> Option<Lineage> {
        self.recovered_groups.lock().get(&group_id).copied()
    }

    /// The groups of a catalog that the log held when the node was opened, and still holds.
    pub(crate) fn left_by_catalog(&self) -> Vec<GroupId> {
        let recovered = self.recovered_groups.lock();
        recovered.iter().filter(|(_, held)| held.generation != 0).map(|(id, _)| *id).collect()
    }
}

fn live_lineage(group: &RecoveredGroup) -> Lineage {
    match HeldGroup::of(group) {
        Ok(HeldGroup { generation, formation, .. }) if !is_tombstone(group) => {
            Lineage { generation, formation }
        }
        _ => Lineage::default(),
    }
}
