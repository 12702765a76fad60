//! A world is made from a seed, runs event by event, and is healed at its end.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use libraft::internals::disk::MemoryDisk;
use libraft::internals::error::Code;
use libraft::internals::ids::{NodeId, RaftId, Uuid};
use libraft::{GroupOptions, InitialMember, NodeOptions};

use crate::behaviour::{Behaviour, MachineShape};
use crate::budget::OPERATED_GROUPS;
use crate::catalog::{CATALOG, IDS, Ledger};
use crate::client::{Caller, Load, Running as RunningGroup, Target};
use crate::event::{Event, MS, RunId, SECOND, Time};
use crate::hub::Hub;
use crate::linked_files::LinkedFiles;
use crate::machine::{RegisterMachine, lock};
use crate::moments::{Aim, Moment};
use crate::network::Net;
use crate::node::{HostedGroup, Node, Seen};
use crate::object_store::{CalledStore, ObjectStore};
use crate::observation::{Judge, Observation, Place, Violation};
use crate::operator::{Recoveries, SharedNotes, is_poison};
use crate::random::Random;
use crate::registers::Payload;
use crate::report::Report;
use crate::settings::{
    CATALOG_SEEDS, CROWDED_SEEDS, Fault, ON_DISK_STORE_SEEDS, OUTLIVING_SEEDS, STORE_SEEDS,
    Settings, WITNESS_SEEDS,
};
use crate::storages::give_storages;
use crate::store::StoreClients;
use crate::swarm::Swarm;
use crate::tasks::{Pause, Tasks};
use crate::witnesses;

/// How long a barrier takes at most on a healthy disk.
pub const BARRIER_MAX: Time = MS;

/// See the module.
pub struct World {
    pub hub: Hub,
    pub random: Random,
    pub tasks: Tasks,
    pub nodes: Vec<Node>,
    /// A group's id is its position here, counted from 1.
    pub groups: Vec<Plan>,
    pub caller: Caller,
    /// Set in a store world.
    pub stores: Option<StoreClients>,
    /// Set in a catalog world.
    pub ledger: Option<Ledger>,
    /// Set in a world that evaluates: draws how a catalog's groups do.
    pub evaluations: Option<Random>,
    pub swarm: Swarm,
    /// The rates that a skewed clock may have, in millionths.
    pub clock_rates: RangeInclusive<u64>,
    /// Holds the backups of all groups.
    pub archive: ObjectStore,
    /// Directories that are permanently lost.
    pub lost: BTreeSet<Place>,
    /// Members that have forgotten their group: their formation and raft id.
    pub forgotten: BTreeSet<(Uuid, RaftId)>,
    pub recoveries: Recoveries,
    /// Some state machine has lost its state, or may have to discard it.
    pub destroys_states: bool,
    /// How many directories were created after the initial ones.
    pub directories: u32,
    /// The highest `machine_version` that was installed.
    pub newest_program: u64,
    pub last_run: RunId,
    /// When the faults ended.
    pub healed_at: Option<Time>,
    /// The operator repairs nothing for now.
    pub are_repairs_paused: bool,
    /// The directories that have moved at the same time as all others.
    pub moved_together: BTreeSet<Place>,
    /// Clients make no more calls.
    pub quiet: bool,
}

/// A group of the world, as it is set up on every node.
pub struct Plan {
    pub options: GroupOptions,
    pub initial: Vec<usize>,
    /// The initial members whose programs no longer pass the list.
    pub without_list: BTreeSet<usize>,
    /// The programs pass `backup_to`, and the operator answers them with this backup, or with none.
    /// A catalog's group has one only if it was created from that backup.
    pub beginning: Option<Option<String>>,
    pub shape: MachineShape,
    pub created_at: Time,
    /// It must serve clients in a healed world. Of a catalog's groups, only those that it lists do.
    pub is_served: bool,
    /// The group always has one voter, and all other members are learners.
    pub one_voter: bool,
    /// By node. If it is empty, all priorities are equal.
    pub priorities: Vec<i64>,
    /// The operator keeps at least this many voters.
    pub voters_min: usize,
    /// The programs pass `join`, with this many voters.
    pub join_voters: Option<u64>,
    pub notes: SharedNotes,
    /// All formations that the group has had. The operator keeps the last remaining one.
    pub formations: Vec<Uuid>,
    /// The formations that recoveries have begun.
    pub recovered: BTreeSet<Uuid>,
    /// The group has not formed since it was created or restored.
    pub may_form: bool,
    /// The group may form although it exists, so the operator will not keep the new formation.
    pub forms_by_mistake: bool,
    /// An initial member has since lost its data, so the group may never form.
    pub has_lost_founder: bool,
    /// Since when the group has been unable to make progress by itself.
    pub stuck_since: Option<Time>,
    /// Voters of a formation whose node was emptied, and must vote again.
    /// Each has the number of voters that the group had with it.
    pub returning: BTreeSet<(Uuid, NodeId, usize)>,
}

/// Creates a world and runs it to the end, or until the judge finds a violation.
pub fn run(settings: &Settings, judge: &mut dyn Judge) -> Report {
    let mut world = World::new(settings);
    let steps = world.drive(settings.steps, judge);
    if world.has_large_state() {
        world.send_large_state(judge);
    } else if settings.seed > OUTLIVING_SEEDS {
        world.outlive_members(judge);
    } else if !world.is_broken() {
        world.heal(judge);
    }
    world.end(judge);
    let core = world.hub.core();
    Report {
        settings: settings.clone(),
        steps,
        world_ms: core.now / 1000,
        counters: core.counters.clone(),
        trace_hash: core.trace.hash(),
        violation: core.violation.clone(),
        lines: core.lines().to_vec(),
    }
}

impl World {
    fn new(settings: &Settings) -> World {
        let mut random = Random::new(settings.seed ^ 0x5eed);
        let count = *random.pick(&[3, 3, 3, 3, 4, 4, 4, 5, 5, 7]).unwrap_or(&3);
        let transcript = settings.transcript;
        let trace = settings.trace;
        let hub = Hub::new(Random::new(random.next()), count, transcript, trace);
        let swarm = Swarm::drawn(&mut random, &settings.without);
        let aim = Aim::drawn(&mut random);
        if swarm.has(Fault::Aim) {
            hub.core().aim = aim;
        }
        let behaviour = Behaviour::drawn(&mut random, &|fault| swarm.has(fault));
        let options = node_options(&mut random);
        let nodes = (0..count).map(|index| {
            let options = NodeOptions { node_id: index as u64 + 1, ..options.clone() };
            let applies_poison = random.once_in(4);
            Node::new(index, options, Behaviour { applies_poison, ..behaviour.clone() })
        });
        let mut nodes: Vec<Node> = nodes.collect();
        if give_storages(&mut nodes, &mut random) {
            hub.count("worlds with storages of the program");
        }
        let groups = *random.pick(&[1, 1, 1, 1, 1, 2, 2, 3]).unwrap_or(&1);
        let groups: Vec<Plan> = (0..groups).map(|at| Plan::drawn(&mut random, at, count)).collect();
        for _ in groups.iter().filter(|plan| plan.one_voter) {
            hub.count("groups with one voter");
        }
        let mut world = World {
            caller: Caller::new(&hub, Load::drawn(&mut random)),
            random: Random::new(random.next()),
            tasks: Tasks::default(),
            nodes,
            groups,
            stores: None,
            ledger: None,
            evaluations: None,
            swarm,
            clock_rates: 700_000..=1_400_000,
            archive: ObjectStore::new(Random::new(random.next())),
            lost: BTreeSet::new(),
            forgotten: BTreeSet::new(),
            recoveries: Recoveries::default(),
            destroys_states: false,
            directories: 0,
            newest_program: 0,
            last_run: 0,
            healed_at: None,
            are_repairs_paused: false,
            moved_together: BTreeSet::new(),
            quiet: false,
            hub,
        };
        if settings.state_mib > 0 {
            world.give_large_state(settings.state_mib);
        } else if settings.seed > OUTLIVING_SEEDS {
            world.give_client_host();
        } else if settings.seed > WITNESS_SEEDS {
            world.give_witnesses();
        } else if settings.seed > CROWDED_SEEDS {
            world.give_crowd();
        } else if settings.seed > CATALOG_SEEDS {
            world.give_catalog();
        } else if settings.seed > STORE_SEEDS {
            world.give_stores(settings.seed > ON_DISK_STORE_SEEDS);
        } else if world.has(Fault::IdempotencyKey) {
            let groups = world.groups.iter_mut().map(|plan| &mut plan.options);
            world.caller.use_keys(&mut world.random, groups);
            // Keys are most at risk when a group begins with a backup. That would end a move.
            if !world.has(Fault::Move) && world.random.once_in(3) {
                world.swarm.add(Fault::Restore);
            }
        }
        if settings.state_mib == 0 && settings.seed <= CATALOG_SEEDS {
            world.give_schedules(&mut Random::new(settings.seed ^ 0xbac));
        }
        world.give_evaluation(settings.seed);
        world.begin(random.between(2, 6) as usize);
        world
    }

    fn begin(&mut self, clients: usize) {
        self.set_fault_rates();
        let mut core = self.hub.core();
        for node in 0..self.nodes.len() {
            let delay = core.random.below(500) * MS;
            core.after(delay, Event::Open { node });
        }
        for client in 0..clients {
            core.after(SECOND, Event::Client { client });
        }
        for group in 0..self.groups.len().min(OPERATED_GROUPS) {
            let delay = core.random.below(3 * SECOND);
            core.after(delay, Event::Operator { group });
        }
        core.after(2 * SECOND, Event::NextFault);
        if self.nodes.iter().any(|node| node.storage.is_some()) {
            core.after(2 * SECOND, Event::NextStorageFault);
        }
        let faults = self.swarm.names();
        let nodes = self.nodes.len();
        let groups = self.groups.len();
        core.note(|| format!("{nodes} nodes, {groups} groups, {}", faults.join(" ")));
    }

    pub fn has(&self, fault: Fault) -> bool {
        self.swarm.has(fault)
    }

    pub fn any_node(&mut self) -> usize {
        self.random.below(self.nodes.len() as u64) as usize
    }

    pub fn election_timeout(&self) -> Time {
        let NodeOptions { tick_ms, election_ticks, .. } = self.nodes[0].options;
        tick_ms * election_ticks * MS
    }

    pub fn is_broken(&self) -> bool {
        self.hub.core().violation.is_some()
    }

    pub fn now(&self) -> Time {
        self.hub.core().now
    }

    /// Runs up to this many events. Returns how many ran.
    pub fn drive(&mut self, steps: u64, judge: &mut dyn Judge) -> u64 {
        for step in 0..steps {
            let mut core = self.hub.core();
            let Some((at, event)) = core.queue.pop() else { return step };
            core.now = at;
            drop(core);
            self.handle_event(event);
            self.hub.show(judge);
            if self.is_broken() {
                return step + 1;
            }
        }
        steps
    }

    pub fn run_for(&mut self, length: Time, judge: &mut dyn Judge) {
        let until = self.now() + length;
        while self.now() < until && !self.is_broken() {
            self.drive(1, judge);
        }
    }

    fn handle_event(&mut self, event: Event) {
        let event = match self.paused(&event) {
            Some(until) => return self.hub.core().queue.push(until + 1, event),
            None => event,
        };
        match event {
            Event::Turn { node, run, number } => {
                let due = self.hub.core().take_turn(node, run, number);
                if due {
                    self.turn(node, run);
                }
            }
            Event::BarrierEnd { node, run } => self.barrier_end(node, run),
            Event::Task { task, wait } => self.resume_task(Pause { task, wait }),
            Event::Arrival { connection, side, arrival } => {
                self.hub.core().arrived(connection, side, arrival);
            }
            Event::Later { node, run, body } => {
                if self.nodes[node].in_run(run).is_some() {
                    body();
                    self.pump(node);
                }
            }
            Event::Client { client } => self.client(client),
            Event::Operator { group } => self.operate(group),
            Event::FollowUp(_) if self.is_healed() => {}
            Event::FollowUp(follow_up) => self.follow_up(follow_up),
            Event::NextFault => self.next_fault(),
            Event::Strike { moment, .. } if self.is_healed() && moment != Moment::Replay => {}
            Event::Strike { moment, node } => self.strike(moment, node),
            Event::NextStorageFault => self.next_storage_fault(),
            Event::FaultEnd(end) => self.end_fault(end),
            Event::Open { node } => self.open(node),
            Event::StartGroup { node, run, group } => self.start_group(node, run, group),
            Event::MayEnd { node, run } => self.may_finish_shutdown(node, run),
        }
    }

    /// When the pause of an event's node ends, if it is paused.
    fn paused(&self, event: &Event) -> Option<Time> {
        let node = match event {
            Event::Turn { node, .. }
            | Event::BarrierEnd { node, .. }
            | Event::Later { node, .. }
            | Event::MayEnd { node, .. } => *node,
            Event::Task { task, .. } => self.tasks.owner(*task)?.0,
            _ => return None,
        };
        let until = self.hub.core().nodes[node].paused_until;
        (until > self.now()).then_some(until)
    }

    fn client(&mut self, client: usize) {
        if self.quiet {
            return;
        }
        let node = self.any_node();
        let is_routed = self.has(Fault::Client) && self.random.once_in(3);
        if is_routed && self.stores.is_none() {
            let target = self.any_target();
            return self.caller.next_routed_call(&self.nodes[node], target, client);
        }
        let group = if self.ledger.is_some() {
            self.any_group_on(node)
        } else {
            Some(self.random.below(self.groups.len() as u64) as usize)
        };
        let group_id = group.map_or(0, |group| self.groups[group].options.group_id);
        let node = &self.nodes[node];
        let host = if node.serves() { node.running.as_ref() } else { None };
        let running = host.and_then(|host| self.caller.running(host.run.id, group_id));
        let (Some(host), Some(running)) = (host, running) else {
            return self.hub.core().after(20 * MS, Event::Client { client });
        };
        // In a store world, one call in sixteen still goes to the registers.
        match self.stores.as_ref() {
            Some(stores) if !self.random.once_in(16) => {
                let applied = (!is_routed).then(|| lock(&running.shared).swapped);
                stores.next_call(host, group_id, applied, client);
            }
            _ => self.caller.next_call(&host.run, group_id, client),
        }
    }

    /// A group for a routed call. It need not exist, or run on the caller's node.
    fn any_target(&mut self) -> Target {
        if self.ledger.is_some() {
            Target::Id(IDS[self.random.below(IDS.len() as u64) as usize])
        } else {
            Target::Group(self.random.between(1, self.groups.len() as u64))
        }
    }

    /// Starts every group on a node that has just been opened.
    pub fn start_groups(&mut self, node: usize) {
        let Some(run) = self.nodes[node].run().map(|run| run.id) else { return };
        // A catalog starts the other groups.
        for group in 0..if self.ledger.is_some() { 1 } else { self.groups.len() } {
            let mut core = self.hub.core();
            let now = core.now;
            let until_created = self.groups[group].created_at.saturating_sub(now);
            let delay = until_created + core.random.skewed(1, 100_000);
            core.after(delay, Event::StartGroup { node, run, group });
        }
    }

    fn start_group(&mut self, node: usize, run: RunId, group: usize) {
        if let Some(ledger) = self.ledger.clone() {
            return self.start_catalog(node, run, ledger);
        }
        let moved = self.list_after_move(node, self.groups[group].options.group_id);
        let plan = &self.groups[group];
        let nodes = self.nodes.len();
        let known = &mut self.nodes[node];
        let mut options = plan.options_on(node, &self.hub.core().net);
        // A group of one needs no addresses, and must still refuse to grow.
        if options.initial_members.len() != 1 {
            options.initial_members = moved.unwrap_or(options.initial_members);
        }
        options.machine_version = options.machine_version.max(known.machine_version);
        options.witness = known.is_witness;
        let group_id = options.group_id;
        let timeout = options.proposal_timeout_ms * MS;
        let is_lost = known.is_to_be_emptied();
        let behaviour = known.behaviour.clone();
        let place = known.place();
        let store = known.stores.entry(group_id).or_default().clone();
        let files = Some(LinkedFiles::new(&known.disk, group_id));
        let Some(running) = known.in_run(run) else { return };
        if running.groups.get(&group_id).is_some_and(|hosted| !hosted.stopping) {
            return;
        }
        if options.witness {
            running.run.observe(move |see| see(&Observation::IsWitness { place }));
        }
        if plan.beginning.is_some() {
            let archive = CalledStore { store: self.archive.clone(), run: running.run.clone() };
            options.backup_to = Some(Arc::new(archive));
            // Only `backup_retention_ms` removes chains, if it is set.
            options.retained_backups = 0;
            options.retained_backup_days = 0;
        }
        let shared = crate::machine::Shared::default();
        let machine = RegisterMachine {
            run: running.run.clone(),
            group_id,
            versions: plan.options.machine_version..=options.machine_version,
            shape: plan.shape.clone(),
            behaviour,
            shared: shared.clone(),
            store,
            caller: self.caller.clone(),
            files,
            hosted: None,
            activity: Default::default(),
            alarm: Default::default(),
        };
        let started = match &self.stores {
            Some(stores) => stores.start(&running.node, options, machine),
            None => {
                let machine = libraft::Machine::deferred(machine);
                running.node.start_group(options, machine.with_call_identity(Payload::identity))
            }
        };
        match started {
            Ok(group) => {
                if let Some(voters) = plan.join_voters {
                    witnesses::join(running, &group, voters, nodes);
                }
                running.groups.insert(group_id, HostedGroup::default());
                self.caller.runs(run, group_id, RunningGroup { group, shared, timeout });
                self.hub.count("groups started");
            }
            Err(error) if error.code == Code::Closed || is_lost => {}
            Err(error) => {
                let what = format!("group {group_id} does not start at {place:?}: {error}");
                self.hub.break_rule(Violation { rule: "start", what });
            }
        }
    }

    /// Reports the status of those of a node's groups that have changed.
    pub fn observe_groups(&mut self, node: usize) {
        let Some(running) = &mut self.nodes[node].running else { return };
        let run = running.run.clone();
        let place = running.run.place;
        let turns = running.turns;
        let mut failures = Vec::new();
        let mut reports = Vec::new();
        for (group_id, hosted) in running.groups.iter_mut().filter(|(_, hosted)| !hosted.stopping) {
            let group_id = *group_id;
            let Some(group) = self.caller.running(run.id, group_id).map(|running| running.group)
            else {
                continue;
            };
            let Ok(mut status) = group.status() else { continue };
            // In a catalog world, `group_id` is an alias.
            let id = std::mem::replace(&mut status.group_id, group_id);
            let is_asleep = running.stepped.is_asleep(id);
            if !std::mem::replace(&mut hosted.is_asleep, is_asleep) && is_asleep {
                self.hub.count("replicas that fall asleep");
            }
            if turns % 32 == 0 {
                observe_bounds(&run, group_id, &status, &self.groups);
            }
            if let Some(failure) = &status.failure {
                failures.push((group_id, failure.clone()));
            }
            let voters = running.stepped.voters(id);
            let has_offer = running.stepped.has_offered_state(id);
            let seen = Seen::of(&status, voters.clone().unwrap_or_default(), has_offer);
            if hosted.seen.as_ref() == Some(&seen) {
                continue;
            }
            self.hub.core().counters.note_change(hosted.seen.as_ref(), &seen);
            let is_new =
                |has: fn(&Seen) -> bool| has(&seen) && !hosted.seen.as_ref().is_some_and(has);
            if is_new(|seen| seen.has_offer) {
                self.hub.core().reach(Moment::Offer, node);
            } else if is_new(|seen| seen.warning == Some(Code::RestoreFailed)) {
                self.hub.core().reach(Moment::Search, node);
            }
            hosted.seen = Some(seen);
            reports.push((status, voters));
        }
        for (status, voters) in reports {
            if let Some(voters) = &voters {
                self.update_view(node, &status, voters);
                if self.nodes[node].is_witness && status.role == libraft::Role::Leader {
                    self.hub.count("changes of a witness that leads");
                }
            }
            let group_id = status.group_id;
            let voters = voters.unwrap_or_default();
            run.observe(move |see| {
                see(&Observation::Status { place, group_id, status: &status, voters });
            });
        }
        for (group_id, failure) in failures {
            self.group_failed(node, group_id, &failure);
        }
    }

    /// Decides what happens to a group that is out of service.
    fn group_failed(&mut self, node: usize, group_id: u64, failure: &libraft::Error) {
        // These stay as they are until the operator acts. They must vote meanwhile, or must not.
        let is_faulty = self.hub.core().nodes[node].apply_fails;
        if self.nodes[node].is_copy
            || self.nodes[node].is_to_be_emptied()
            || is_poison(failure)
            || is_faulty
        {
            return;
        }
        if self.is_told_to_stop(node) {
            let what = format!("node {} is taken for a copy of itself: {failure}", node + 1);
            self.hub.break_rule(Violation { rule: "copy", what });
        }
        let defects = [Code::Panicked, Code::Internal, Code::MachineAhead];
        let has_met_another = failure.code == Code::WrongIdentity;
        let is_only_one = self.groups[group_id as usize - 1].formations.len() < 2;
        if defects.contains(&failure.code) || has_met_another && is_only_one {
            let what = format!("group {group_id} failed on node {}: {failure}", node + 1);
            self.hub.break_rule(Violation { rule: "defect", what });
        }
        if has_met_another && let Some(view) = self.nodes[node].views.get_mut(&group_id) {
            view.has_stopped = true;
        }
        if self.ledger.is_some() && group_id != CATALOG {
            return self.replica_failed(node, group_id, failure);
        }
        // While a group forms, a member that is refused by a wiped node reports this and keeps
        // running, because the others may have formed the group already. If the world stopped it
        // each time, it would never hear from them.
        if matches!(failure.code, Code::Removed | Code::InitialMembersConflict) {
            return;
        }
        let of_node = matches!(failure.code, Code::Io | Code::NoSpace | Code::StorageFailed);
        let delay = self.random.between(10, 2_000) * MS;
        if of_node {
            self.schedule_kill(node, delay);
        } else {
            self.stop_group(node, group_id, delay);
        }
    }

    /// Stops a group on a node, and starts it again after a while.
    pub fn stop_group(&mut self, node: usize, group_id: u64, restart_after: Time) {
        let group = self.groups.iter().position(|plan| plan.options.group_id == group_id);
        let (Some(group), Some(running)) = (group, &mut self.nodes[node].running) else { return };
        let Some(hosted) = running.groups.get_mut(&group_id) else { return };
        hosted.stopping = true;
        let run = running.run.clone();
        let Some(stopped) = self.caller.stopped(run.id, group_id) else { return };
        let place = run.place;
        self.hub.count("groups stopped");
        let store = self.stores.as_ref().and_then(|stores| stores.stopped(run.id, group_id));
        store
            .as_ref()
            .map_or_else(|| stopped.group.stop(), libraft::Store::close)
            .on_complete(move |_| {
                let removed = false;
                run.observe(move |see| see(&Observation::Stopped { place, group_id, removed }));
                let event = Event::StartGroup { node: run.node, run: run.id, group };
                run.hub.core().after(restart_after, event);
            })
            .expect("the process has not forked");
    }

    /// Applies the faults that occur between two runs of a node.
    pub fn between_runs(&mut self, node: usize) {
        let known = &mut self.nodes[node];
        if self.swarm.has(Fault::OldImage) && known.image.is_none() {
            let stores = known.stores.clone();
            let stores = stores.into_iter().map(|(id, store)| (id, store.after_crash(None)));
            known.image = Some((known.disk.image(), stores.collect()));
        }
    }

    /// Stops all nodes, so that only the observations remain.
    fn end(&mut self, judge: &mut dyn Judge) {
        for node in 0..self.nodes.len() {
            self.crash(node, false, 0);
        }
        // Dropping an event may call into the core, which asks the hub for the time.
        let queue = std::mem::take(&mut self.hub.core().queue);
        drop(queue);
        // The ledger holds runs of nodes, which hold the hub.
        let ledger = self.hub.core().ledger.take();
        drop(ledger);
        if !self.is_broken() {
            self.hub.show(judge);
            let now = self.now();
            if let Err(violation) = judge.finish(now / 1000) {
                self.hub.break_rule(violation);
            }
        }
    }
}

fn observe_bounds(
    run: &crate::hub::NodeRun,
    group_id: u64,
    status: &libraft::GroupStatus,
    plans: &[Plan],
) {
    let Some(plan) = plans.iter().find(|plan| plan.options.group_id == group_id) else { return };
    let options = &plan.options;
    // A scheduled backup and its read count as pending, but a busy group must not refuse them.
    let scheduled = if run.has_archive() || plan.beginning.is_some() { 2 } else { 0 };
    for (what, used, limit) in [
        ("pending calls", status.pending_proposals, options.pending_count_max + scheduled),
        ("pending bytes", status.pending_bytes, options.pending_bytes_max),
    ] {
        let place = run.place;
        run.observe(move |see| see(&Observation::Bound { place, what, used, limit }));
    }
}

impl Node {
    pub fn new(index: usize, options: NodeOptions, behaviour: Behaviour) -> Node {
        Node {
            index,
            incarnation: Place::first(index as u64 + 1).incarnation,
            disk: MemoryDisk::new(),
            stores: BTreeMap::new(),
            storage: None,
            lost_state: None,
            detached_volume: None,
            options,
            running: None,
            barrier_max: BARRIER_MAX,
            disk_hangs: false,
            machines_are_stuck: false,
            disk_fails: false,
            behaviour,
            machine_version: 0,
            down_since: 0,
            damaged: false,
            is_rolled_back: false,
            is_written_off: false,
            is_held_down: false,
            last_run: 0,
            witnesses: Vec::new(),
            flip: false,
            image: None,
            image_of: None,
            is_copy: false,
            has_voted_alone: false,
            is_witness: false,
            views: BTreeMap::new(),
        }
    }
}

impl Plan {
    pub fn drawn(random: &mut Random, at: u64, nodes: usize) -> Plan {
        // Besides the initial members there may be nodes that wait to be added.
        let one_voter = random.once_in(10);
        let members = if one_voter || random.once_in(6) {
            1
        } else {
            random.between(3, nodes as u64) as usize
        };
        let initial = random.sample((0..nodes).collect(), members);
        let mut options = GroupOptions {
            group_id: at + 1,
            initial_members: Vec::new(),
            proposal_bytes_max: 16 << 10,
            pending_bytes_max: random.between(32, 512) << 10,
            pending_count_max: random.between(8, 200),
            unapplied_bytes_max: random.between(16, 256) << 10,
            inflight_bytes_max: 64 << 10,
            entry_cache_bytes: random.between(1, 64) << 10,
            snapshot_entries: random.skewed(10, 300),
            snapshot_log_bytes: random.between(16, 512) << 10,
            retained_entries: random.skewed(0, 100),
            proposal_timeout_ms: 1_000 << random.below(4),
            snapshot_transfer_timeout_ms: 30_000,
            snapshot_restore_timeout_ms: 30_000,
            ..GroupOptions::default()
        };
        if random.once_in(3) {
            options.state_comparison_interval_ms = 3_000;
        }
        options.refuse_emptied_nodes = random.once_in(4);
        if random.once_in(7) {
            options.standby_after_ms = 4_000;
        }
        if random.once_in(4) {
            options.member_text = "a text of the application".to_string();
            options.machine_version = 1;
        }
        let priorities = if random.once_in(4) { nodes } else { 0 };
        Plan {
            options,
            initial,
            without_list: BTreeSet::new(),
            beginning: None,
            shape: MachineShape::drawn(random),
            created_at: if at == 0 { 0 } else { random.below(10) * SECOND },
            is_served: true,
            one_voter,
            priorities: (0..priorities).map(|_| random.below(3) as i64).collect(),
            voters_min: if random.once_in(6) { 1 } else { 2 },
            join_voters: None,
            notes: SharedNotes::default(),
            formations: Vec::new(),
            recovered: BTreeSet::new(),
            may_form: true,
            forms_by_mistake: false,
            has_lost_founder: false,
            stuck_since: None,
            returning: BTreeSet::new(),
        }
    }

    /// A program passes the same options at every start, whatever its directory holds. Only the
    /// addresses follow the nodes.
    pub fn options_on(&self, node: usize, net: &Net) -> GroupOptions {
        let mut options = self.options.clone();
        options.priority = self.priorities.get(node).copied().unwrap_or(0);
        if self.initial.contains(&node) && !self.without_list.contains(&node) {
            let member = |node: &usize| InitialMember {
                node_id: *node as u64 + 1,
                address: net.address(*node),
            };
            options.initial_members = self.initial.iter().map(member).collect();
        }
        options
    }
}

fn node_options(random: &mut Random) -> NodeOptions {
    NodeOptions {
        cluster: crate::cluster::CLUSTER.to_string(),
        directory: "unused".into(),
        tick_ms: random.between(50, 100),
        election_ticks: random.between(8, 12),
        heartbeat_ticks: random.between(1, 2),
        apply_threads: random.between(1, 3),
        segment_bytes: 64 << 10,
        segments_max: random.between(2, 4),
        free_bytes_min: 32 << 10,
        clients_max: 64,
        ..NodeOptions::default()
    }
}
