//! Catalog worlds: every node runs a catalog, and the operator creates, moves and deletes groups
//! through it while clients write.
//!
//! To the rest of the simulator, each generation is a group of its own, with a [`Plan`] and an
//! *alias*: its position among the plans, counted from 1. The operator passes the alias as the
//! group's `data`, and the world reports it in place of the id that the nodes use. So all rules
//! apply to each generation, and whatever one inherits from an earlier one breaks them.

mod heal;
mod ids;
mod operator;
mod program;
mod recovery;
mod restores;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use libraft::catalog::{CatalogGroup, RestoreAction};
use libraft::internals::ids::{GroupId, Index, Uuid};
use libraft::internals::log::{Lsn, Record, RecoveredGroup};
use libraft::internals::replica::{is_tombstone, undeleted_state};
use libraft::{Catalog, Code, GroupOptions};

use crate::backups::draw_schedule;
use crate::client::{Running as RunningGroup, Target};
use crate::event::{Event, MS, RunId, SECOND};
use crate::hub::NodeRun;
use crate::machine::lock;
use crate::moments::Moment;
use crate::node::HostedGroup;
use crate::observation::{Observation, Place, Violation, log_with_only};
use crate::random::Random;
use crate::settings::{Family, Fault};
use crate::world::{Plan, World};
pub use operator::FollowUp;
use program::{Program, State};

/// The id of the catalog's own group, which is also its alias.
pub const CATALOG: GroupId = 1;
/// The ids of the other groups. There are few, so that they are used again soon.
pub const IDS: [GroupId; 3] = [101, 102, 103];
/// The id of a group that the programs start themselves, and that the catalog then asks for.
const ORDINARY_ID: GroupId = 104;
const ALL_IDS: [GroupId; 4] = [IDS[0], IDS[1], IDS[2], ORDINARY_ID];
/// The actions that apply to the groups of a catalog.
const ACTIONS: [Fault; 6] = [
    Fault::Transfer,
    Fault::Snapshot,
    Fault::Query,
    Fault::StopGroup,
    Fault::Wipe,
    Fault::LostMajority,
];

/// What the world knows of the catalog's groups. Clones share it. It is never locked during a call
/// into the library.
#[derive(Clone, Default)]
pub struct Ledger(Arc<Mutex<Books>>);

#[derive(Default)]
struct Books {
    /// By alias.
    generations: BTreeMap<GroupId, Generation>,
    /// The calls of `delete_group` that were not rejected, by number.
    deletions: BTreeMap<u64, Deletion>,
    calls: u64,
    /// The state that a program keeps under an id, from `start` until `delete`.
    states: BTreeMap<(Place, GroupId), State>,
    /// The generation that a directory has last started under an id.
    aliases: BTreeMap<(Place, GroupId), GroupId>,
    /// The ids for which a callback runs.
    callbacks: BTreeSet<(RunId, GroupId)>,
    /// The states that were deleted since the world last looked, with their aliases.
    deleted: Vec<(Place, GroupId)>,
    /// The last answer of `list_groups`.
    listed: Option<Vec<CatalogGroup>>,
    /// The catalog has `backup_to`.
    has_archive: bool,
    /// What a restore was last found to have to do.
    restore_plan: Option<Vec<(GroupId, RestoreAction)>>,
    /// The world has come to `ids.rs`, and the operator makes no other calls.
    is_ending: bool,
}

/// One call of `create_group`, whether or not it has had an effect.
struct Generation {
    id: GroupId,
    options: GroupOptions,
    shape: crate::behaviour::MachineShape,
    priorities: Vec<i64>,
    /// The catalog's number for it, once a node has started it.
    number: Option<u64>,
    /// A call of `delete_group` has succeeded since then.
    is_deleted: bool,
    /// A formation of the catalog, and an index at which it has the group, or its deletion.
    known_from: Option<(Uuid, Index)>,
    /// At a recovery, no survivor was sure to know of it.
    may_be_forgotten: bool,
    /// A recovery has found no state of it, so a restore may take its place.
    is_lost: bool,
}

struct Deletion {
    id: GroupId,
    run: NodeRun,
    /// The last alias that existed when the call ended.
    last_alias: Option<GroupId>,
}

impl Ledger {
    fn open(&self) -> MutexGuard<'_, Books> {
        lock(&self.0)
    }
}

impl Books {
    /// Whether the operator has made a call that may have deleted or replaced this generation.
    fn may_be_deleted(&self, alias: GroupId) -> bool {
        let id = self.generations.get(&alias).map(|generation| generation.id);
        let covers = |call: &Deletion| call.last_alias.is_none_or(|last| alias <= last);
        let is_lost = self.generations.get(&alias).is_some_and(|generation| generation.is_lost);
        let mut later = self.generations.range(alias + 1..);
        self.deletions.values().any(|call| Some(call.id) == id && covers(call))
            || is_lost && later.any(|(_, other)| Some(other.id) == id)
    }

    fn last_alias(&self) -> GroupId {
        self.generations.last_key_value().map_or(CATALOG, |(alias, _)| *alias)
    }
}

fn alias_of(group: &CatalogGroup) -> GroupId {
    alias_in(&group.data)
}

fn alias_in(data: &[u8]) -> GroupId {
    data.first_chunk().map_or(0, |bytes| GroupId::from_le_bytes(*bytes))
}

impl NodeRun {
    fn ledger(&self) -> Option<Ledger> {
        self.hub.core().ledger.clone()
    }

    /// Whether the node's catalog has `backup_to`.
    pub fn has_archive(&self) -> bool {
        self.ledger().is_some_and(|ledger| ledger.open().has_archive)
    }

    /// The id under which the checks know the replica with this id.
    pub fn alias(&self, id: GroupId) -> GroupId {
        let alias = |ledger: Ledger| ledger.open().aliases.get(&(self.place, id)).copied();
        self.ledger().and_then(alias).unwrap_or(id)
    }

    /// A group of the log as the checks see it. A catalog's tombstones are nothing to them.
    pub fn aliased(&self, group: &RecoveredGroup) -> Option<RecoveredGroup> {
        let group_id = self.alias(group.group_id);
        let is_of_catalog = self.ledger().is_some() && IDS.contains(&group.group_id);
        let is_hidden = is_of_catalog && is_tombstone(group);
        (!is_hidden).then(|| RecoveredGroup { group_id, ..group.clone() })
    }

    /// A catalog that is rebuilt may lose any eviction. So the `logs` of a node that opens must
    /// record each deletion that its program has begun, and has not finished.
    pub fn check_undeleted_states<'a>(&self, logs: impl Iterator<Item = &'a RecoveredGroup>) {
        let Some(ledger) = self.ledger() else { return };
        let recorded: Vec<GroupId> =
            logs.filter(|log| undeleted_state(log).is_some()).map(|log| log.group_id).collect();
        for id in IDS.into_iter().filter(|id| !recorded.contains(id)) {
            if ledger.open().states.get(&(self.place, id)).is_some_and(|state| state.is_evicted) {
                let what =
                    format!("{} has no record of the unfinished deletion of {id}", self.place);
                self.hub.break_rule(Violation { rule: "eviction", what });
            }
        }
    }

    /// Reports a record that stands for the deletion of a log. Returns `false` for any other.
    pub fn observe_eviction(&self, id: GroupId, lsn: Lsn, record: &Record) -> bool {
        let (Record::Meta(meta), Some(ledger)) = (record, self.ledger()) else { return false };
        if !meta.is_empty() && !is_tombstone(&log_with_only(meta)) {
            return false;
        }
        let place = self.place;
        let group_id = self.alias(id);
        let may_be_deleted = ledger.open().may_be_deleted(group_id);
        self.observe(move |see| {
            see(&Observation::LogDeleted { place, group_id, lsn, may_be_deleted });
        });
        self.hub.core().reach(Moment::Eviction, self.node);
        true
    }

    /// Whether the checks see the saves of all state machines, which the rule on transfers needs.
    pub fn reports_saves(&self) -> bool {
        self.hub.core().ledger.is_none()
    }
}

impl World {
    /// Makes this a catalog world.
    pub fn give_catalog(&mut self) {
        self.hub.count("catalog worlds");
        let ledger = Ledger::default();
        let has_archive = self.random.once_in(2);
        ledger.open().has_archive = has_archive;
        self.hub.core().ledger = Some(ledger.clone());
        self.ledger = Some(ledger);
        let random = &mut self.random;
        let nodes = self.nodes.len();
        let mut plan = Plan::drawn(random, 0, nodes);
        plan.initial = random.sample((0..nodes).collect(), 3);
        plan.one_voter = false;
        plan.is_served = false;
        let options = &mut plan.options;
        options.refuse_emptied_nodes = false;
        options.standby_after_ms = 0;
        // With a long log, a restart replays evictions that are over.
        options.snapshot_entries = if random.once_in(3) { 10 } else { 300 };
        if has_archive {
            draw_schedule(options, &mut Random::new(random.clone().next()));
        }
        self.groups = vec![plan];

        let actions = Fault::of(Family::Action).into_iter().filter(|it| !ACTIONS.contains(it));
        let others = [Fault::Move, Fault::LostObject, Fault::DamagedObject];
        for fault in actions.chain(others) {
            self.swarm.exclude(fault);
        }
        let recovers = random.once_in(2);
        let mut added = random.sample(ACTIONS.to_vec(), 2);
        added.extend(random.sample(vec![Fault::Kill, Fault::PowerCut, Fault::Restart], 1));
        added.extend([Fault::MoveReplica; 2]);
        if recovers {
            added.extend([Fault::Recover; 2]);
        }
        for fault in Fault::of(Family::Catalog) {
            added.extend(std::iter::repeat_n(fault, random.between(1, 2) as usize));
        }
        if has_archive {
            added.extend([Fault::Backup, Fault::Restore]);
        }
        for fault in added {
            self.swarm.add(fault);
        }
        self.swarm.idle_max = self.swarm.idle_max.min(SECOND);
        if self.swarm.has(Fault::Aim) {
            self.hub.core().aim.add_those_of_catalogs();
            self.hub.core().aim.add_replays();
        }
        // The checks do not see the catalog's state, so they cannot tell that a new voter has it.
        for node_id in 1..=nodes as u64 {
            self.hub.observe(move |see| see(&Observation::Forced { group_id: CATALOG, node_id }));
        }
    }

    /// Starts the catalog on a node. One that was stopped may take a moment to end.
    pub fn start_catalog(&mut self, node: usize, run: RunId, ledger: Ledger) {
        let options = self.groups[0].options_on(node, &self.hub.core().net);
        let Some(current) = self.nodes[node].run() else { return };
        let options = self.with_archive(options, current);
        let Some(program) = self.program_on(node, ledger) else { return };
        let known = &mut self.nodes[node];
        let timeout = options.proposal_timeout_ms * MS;
        let is_lost = known.is_to_be_emptied();
        let Some(running) = known.in_run(run) else { return };
        if running.groups.get(&CATALOG).is_some_and(|hosted| !hosted.stopping) {
            return;
        }
        match Catalog::start(&running.node, options, program) {
            Ok(catalog) => {
                let group = catalog.group().clone();
                let shared = Default::default();
                running.groups.insert(CATALOG, HostedGroup::default());
                running.catalog = Some(catalog);
                self.caller.runs(run, CATALOG, RunningGroup { group, shared, timeout });
            }
            Err(error) if error.code == Code::Closed || is_lost => {}
            Err(error) if error.code == Code::GroupExists && running.catalog.is_some() => {
                self.hub.core().after(100 * MS, Event::StartGroup { node, run, group: 0 });
            }
            Err(error) => {
                let what = format!("the catalog does not start on node {}: {error}", node + 1);
                self.hub.break_rule(Violation { rule: "start", what });
            }
        }
    }

    fn program_on(&mut self, node: usize, ledger: Ledger) -> Option<Program> {
        let known = &mut self.nodes[node];
        let run = known.run()?.clone();
        let stores = ALL_IDS.map(|id| (id, known.stores.entry(id).or_default().clone())).into();
        let behaviour = known.behaviour.clone();
        Some(Program { run, ledger, stores, behaviour, caller: self.caller.clone() })
    }

    /// Takes note of the replicas that the catalog has started, stopped and deleted on a node.
    pub fn follow_catalog(&mut self, node: usize) {
        let Some(ledger) = &self.ledger else { return };
        for (place, alias) in std::mem::take(&mut ledger.open().deleted) {
            let known = &mut self.nodes[place.node_id as usize - 1];
            let view = (known.place() == place).then(|| known.views.remove(&alias)).flatten();
            self.forgotten.extend(view.map(|view| (view.formation, view.raft_id)));
        }
        let Some(running) = &mut self.nodes[node].running else { return };
        let run = running.run.id;
        let mut in_use = vec![CATALOG];
        for id in ALL_IDS {
            let state = ledger.open().states.get(&(running.run.place, id)).cloned();
            let Some(State { alias, shared, .. }) = state.filter(|it| it.is_open_in(run)) else {
                continue;
            };
            in_use.push(alias);
            let known = self.caller.running(run, alias);
            let is_known = known.is_some_and(|known| Arc::ptr_eq(&known.shared, &shared));
            if !is_known && let Some(group) = running.node.group(id) {
                let timeout = self.groups[alias as usize - 1].options.proposal_timeout_ms * MS;
                running.groups.insert(alias, HostedGroup::default());
                self.caller.runs(run, alias, RunningGroup { group, shared, timeout });
            }
        }
        running.groups.retain(|alias, _| {
            in_use.contains(alias) || {
                self.caller.stopped(run, *alias);
                false
            }
        });
    }

    /// How a client names the group with this alias.
    pub fn target(&self, alias: GroupId) -> Target {
        let id = self.ledger.as_ref().map(|ledger| ledger.open().generations[&alias].id);
        id.map_or(Target::Group(alias), Target::Id)
    }

    /// The position of a group other than the catalog that runs on a node.
    pub fn any_group_on(&mut self, node: usize) -> Option<usize> {
        let aliases = self.nodes[node].running.as_ref()?.groups.keys().copied();
        let aliases: Vec<GroupId> = aliases.filter(|alias| *alias != CATALOG).collect();
        self.random.pick(&aliases).map(|alias| *alias as usize - 1)
    }

    /// The catalog restarts no group that has failed, so the program restarts its node.
    pub fn replica_failed(&mut self, node: usize, alias: GroupId, failure: &libraft::Error) {
        match failure.code {
            Code::Stopped | Code::Closed | Code::Removed => {}
            Code::GroupExists | Code::Busy | Code::InitialMembersConflict => {
                let what = format!("group {alias} does not start on node {}: {failure}", node + 1);
                self.hub.break_rule(Violation { rule: "start", what });
            }
            _ => {
                let delay = self.random.between(10, 2_000) * MS;
                self.schedule_kill(node, delay);
            }
        }
    }
}
