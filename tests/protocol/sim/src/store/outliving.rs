//! Worlds whose clients outlive all members of their store.
//!
//! The last node is no member and never stops: it is the host of the clients. The others restart,
//! which a client must survive. Then they all lose their disks, and the store gets another history,
//! in which nothing of the client may continue. The world checks this itself, since the judge
//! forgets the clients of a history when that ends.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use libraft::internals::control::ControlRequest;
use libraft::internals::ids::GroupId;
use libraft::machine::MachineKind;
use libraft::store::{KeyRange, Lock, LockOptions, Operation, Txn, Watch};
use libraft::{Backup, Code, Error, GroupOptions, Pending, ProblemKind, Store};

use super::{StoreClients, Workload};
use crate::event::{MS, SECOND};
use crate::heal::PROGRESS_WITHIN;
use crate::machine::lock;
use crate::object_store::CalledStore;
use crate::observation::{Judge, Observation, Violation};
use crate::world::World;

const GROUP: GroupId = 1;
const HISTORIES: usize = 3;
/// The longest that a store grants by default, so that a lock outlasts the end of its history.
const LOCK_TTL: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_micros(PROGRESS_WITHIN);

type Checked<T> = Result<T, Violation>;
type Slot<T> = Arc<Mutex<Option<libraft::Result<T>>>>;

fn require(holds: bool, what: &str) -> Checked<()> {
    if holds {
        return Ok(());
    }
    Err(Violation { rule: "history", what: what.to_string() })
}

fn failed(error: Error) -> Violation {
    Violation { rule: "history", what: format!("a call fails: {error}") }
}

impl World {
    /// Turns a world that has not begun into one with a single store, and without an operator.
    pub fn give_client_host(&mut self) {
        (self.swarm, self.hub.core().aim) = Default::default();
        self.stores = Some(StoreClients::new(&self.hub, Workload::drawn(&mut self.random)));
        self.groups.truncate(1);
        let members = Vec::from_iter(0..self.client_host());
        let plan = &mut self.groups[0];
        plan.initial = members;
        plan.one_voter = false;
        plan.options = GroupOptions { state_comparison_interval_ms: 0, ..plan.options.clone() };
        plan.shape.kind = MachineKind::Concurrent;
        plan.shape.quick = false;
        plan.options.machine_version = super::STORE_VERSION;
        for node in &mut self.nodes {
            node.behaviour = Default::default();
        }
        self.healed_at = Some(self.now());
        self.are_repairs_paused = true;
        self.quiet = true;
    }

    pub fn outlive_members(&mut self, judge: &mut dyn Judge) {
        self.wait_for(&|world| world.not_restarted(0), judge);
        let mut others = Vec::new();
        let outlived = self.connect_store().and_then(|store| {
            (0..HISTORIES).try_for_each(|_| self.outlive_history(&store, &mut others, judge))
        });
        if let Err(violation) = outlived {
            self.hub.break_rule(violation);
        }
    }

    fn outlive_history(
        &mut self,
        store: &Store,
        others: &mut Vec<Store>,
        judge: &mut dyn Judge,
    ) -> Checked<()> {
        let held = self.acquire(store, judge)?;
        let mut watch = self.complete(store.watch(KeyRange::key("watched")), judge)?;
        self.write_and_watch(store, &mut watch, judge)?;
        let backup = self.back_up_store(judge)?;
        self.restart_members(judge);
        self.write_and_watch(store, &mut watch, judge)?;
        require(!held.valid_for().is_zero(), "a restart of the members costs a lock")?;

        // A watch may be waiting for an answer, or not.
        if self.random.once_in(2) {
            require(watch.next_timeout(Duration::ZERO).is_none(), "a watch has an extra event")?;
        }
        let write = Txn::from(Operation::put("pending", "")).with_idempotency_key("pending");
        let pending = self.submit(store.txn(write));
        let has_archive = self.end_history(backup, judge)?;

        // The new history passes the revisions of the old one, and may do so unnoticed.
        let other = self.connect_store()?;
        for _ in 0..self.random.between(1, 60) {
            let key = self.random.next().to_string();
            let write = Txn::from(Operation::put("watched", "new")).with_idempotency_key(key);
            self.complete(other.txn(write), judge)?;
        }
        if has_archive {
            let next = self.acquire(&other, judge)?;
            require(held.valid_for().is_zero(), "two holders count one lock as valid")?;
            require(next.token() > held.token(), "a token goes back")?;
            self.complete(next.unlock(), judge)?;
        }
        let ended = self.run_until_some(judge, |_| watch.next_timeout(Duration::ZERO))?;
        let is_compacted = ended.is_err_and(|error| error.code == Code::Compacted);
        require(is_compacted, "a watch continues in another history")?;
        require(held.valid_for().is_zero(), "a lock is valid in another history")?;
        let pending = self.run_until_some(judge, |_| lock(&pending).take())?;
        let is_repeated = self.complete(store.get("pending"), judge)?.is_some();
        require(pending.is_err() && !is_repeated, "a write is repeated in another history")?;
        // Closing it would close the poller of its host.
        others.push(other);
        Ok(())
    }

    fn acquire(&mut self, store: &Store, judge: &mut dyn Judge) -> Checked<Lock> {
        self.complete(store.lock("job", LockOptions::default().with_ttl(LOCK_TTL)), judge)
    }

    fn write_and_watch(
        &mut self,
        store: &Store,
        watch: &mut Watch,
        judge: &mut dyn Judge,
    ) -> Checked<()> {
        for _ in 0..self.random.between(1, 10) {
            let key = self.random.next().to_string();
            let write = Txn::from(Operation::put("watched", "")).with_idempotency_key(key);
            let revision = self.complete(store.txn(write), judge)?.revision;
            let event = self.run_until_some(judge, |_| {
                watch
                    .next_timeout(Duration::ZERO)
                    .filter(|it| !it.as_ref().is_err_and(Error::retriable))
            })?;
            require(event.map_err(failed)?.item.mod_revision == revision, "a watch has a gap")?;
        }
        Ok(())
    }

    fn back_up_store(&mut self, judge: &mut dyn Judge) -> Checked<Backup> {
        let (run, group) = self.run_until_some(judge, |world| {
            world.nodes[0].run().cloned().zip(world.group_on(0, GROUP))
        })?;
        // The store may have formed anew, beside the backups of an earlier history.
        let formation = group.status().map_err(failed)?.formation;
        libraft::backup::Archive::new(&self.archive).admit(GROUP, formation).map_err(failed)?;
        let archive = Arc::new(CalledStore { store: self.archive.clone(), run });
        self.complete(group.backup(archive), judge)
    }

    /// Some or all of them, at once.
    fn restart_members(&mut self, judge: &mut dyn Judge) {
        let count = self.random.between(1, self.client_host() as u64) as usize;
        for node in self.random.sample((0..self.client_host()).collect(), count) {
            let is_power_cut = self.random.once_in(2);
            let lasts = self.random.skewed(10, 3_000) * MS;
            self.crash(node, is_power_cut, lasts);
        }
        self.run_for(4 * SECOND, judge);
    }

    /// Empties all members, and lets the store form again. Returns whether it has an archive.
    fn end_history(&mut self, backup: Backup, judge: &mut dyn Judge) -> Checked<bool> {
        let (counter, beginning) = match self.random.below(3) {
            0 => ("outlived: lists that form again", None),
            1 => ("outlived: stores started empty", Some(None)),
            _ => ("outlived: restores", Some(Some(backup))),
        };
        self.hub.count(counter);
        let backup = beginning.clone().flatten().map(|it| (it.formation, it.index));
        self.hub.observe(move |see| see(&Observation::FormsAnew { group_id: GROUP, backup }));
        let beginning = beginning.map(|backup| backup.map(|it| it.name));
        self.groups[0].beginning.clone_from(&beginning);
        self.groups[0].may_form = true;
        for node in 0..self.client_host() {
            let lasts = self.random.skewed(100, 4_000) * MS;
            self.crash(node, false, lasts);
        }
        for node in 0..self.client_host() {
            self.wipe(node);
        }
        self.groups[0].without_list.clear();
        if let Some(backup) = beginning.clone() {
            let node = self.run_until_some(judge, |world| {
                let problem = world.status_on(0, GROUP)?.warning?.problem?;
                let running = world.nodes[0].running.as_ref()?;
                (problem.kind == ProblemKind::AwaitsRestore).then(|| running.node.clone())
            })?;
            self.complete(node.answer(ControlRequest::Begin { group_id: GROUP, backup }), judge)?;
        }
        self.run_until_some(judge, |world| {
            let is_ready = |node| world.status_on(node, GROUP).is_some_and(|it| it.ready);
            (0..world.client_host()).all(is_ready).then_some(())
        })?;
        Ok(beginning.is_some())
    }

    fn client_host(&self) -> usize {
        self.nodes.len() - 1
    }

    fn connect_store(&mut self) -> Checked<Store> {
        let host = self.client_host();
        let running = self.nodes[host].running.as_ref().expect("the host never stops");
        let router = running.run.router(&running.node, host).map_err(failed)?;
        Ok(Store::of_router(running.node.scheduler().map_err(failed)?, router, GROUP))
    }

    fn submit<T: Send + 'static>(&mut self, call: Pending<'_, T>) -> Slot<T> {
        let slot = Slot::default();
        let filled = slot.clone();
        let fill = move |result| *lock(&filled) = Some(result);
        if let Err(error) = call.timeout(TIMEOUT).on_complete_quick(fill) {
            *lock(&slot) = Some(Err(error));
        }
        slot
    }

    fn complete<T: Send + 'static>(
        &mut self,
        call: Pending<'_, T>,
        judge: &mut dyn Judge,
    ) -> Checked<T> {
        let slot = self.submit(call);
        self.run_until_some(judge, |_| lock(&slot).take())?.map_err(failed)
    }

    fn run_until_some<T>(
        &mut self,
        judge: &mut dyn Judge,
        mut find: impl FnMut(&World) -> Option<T>,
    ) -> Checked<T> {
        let until = self.now() + PROGRESS_WITHIN + SECOND;
        loop {
            if let Some(found) = find(self) {
                return Ok(found);
            }
            require(self.now() < until && !self.is_broken(), "a client waits forever")?;
            self.pump(self.client_host());
            self.drive(10, judge);
        }
    }
}
