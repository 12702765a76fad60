//! Store worlds: every group runs libraft's store, and clients use its keys, watches, leases and
//! locks. `check/store` has their rules.
//!
//! The store runs beside the registers, in the same state machine (`machine.rs`). So the faults,
//! the operator, the healing phase and all rules of other worlds apply unchanged.

mod clients;
mod connected;
mod holdings;
mod machine;
mod observation;
mod outliving;
mod workload;

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

use libraft::Store;
use libraft::machine::MachineKind;
use libraft::store::{Limits, StoreStatus};

pub(crate) use clients::StoreClients;
pub(crate) use machine::{HostedStore, PreparedStore};
pub use observation::{Held, Reply, Request, StoreObservation};
pub use workload::TTL_MAX_MS;

use crate::event::MS;
use crate::machine::lock;
use crate::observation::{Judge, Violation};
use crate::settings::Fault;
use crate::world::World;
use workload::Workload;

/// The rates of clocks, in millionths. Leases are safe if no two differ by more than 10%.
pub const CLOCK_RATES: RangeInclusive<u64> = 950_000..=1_050_000;
/// The `machine_version` that every store has at least.
const STORE_VERSION: u64 = 1;
/// An abandoned lease ends within its TTL and this many election timeouts.
const EXPIRES_WITHIN_ELECTIONS: u64 = 10;
/// If all nodes keep restarting, it ends once the group has served for this many TTLs.
const EXPIRES_WITHIN_TTLS: u64 = 3;

/// What a member has applied. The store answers this at once; `None` if it is closed.
fn status_of(store: &Store) -> Option<StoreStatus> {
    let answer = Arc::new(Mutex::new(None));
    let slot = answer.clone();
    store.status().on_complete_quick(move |status| *lock(&slot) = status.ok()).ok()?;

    *lock(&answer)
}

impl World {
    /// Makes this a store world.
    pub fn give_stores(&mut self, is_on_disk: bool) {
        self.hub.count("store worlds");
        let workload = Workload::drawn(&mut self.random);
        self.stores = Some(StoreClients::new(&self.hub, workload));
        self.clock_rates = CLOCK_RATES;
        for plan in &mut self.groups {
            plan.shape.kind =
                if is_on_disk { MachineKind::OnDisk } else { MachineKind::Concurrent };
            plan.shape.quick = false;
            plan.options.machine_version = STORE_VERSION;
        }
        // A watcher is most at risk when its member falls behind, and gets a snapshot.
        if self.random.once_in(2) {
            for plan in &mut self.groups {
                plan.options.snapshot_entries = 20;
                plan.options.retained_entries = 0;
            }
        }
        // A lease is when its renewals, or their acknowledgements, are late.
        let delays = [Fault::Partition, Fault::Stall, Fault::LateCommit, Fault::SlowDisk];
        let count = self.random.below(3) as usize;
        for it in self.random.sample(delays.to_vec(), count) {
            self.swarm.add(it);
        }
        // Tokens and locks are when a group gets a new formation.
        match self.random.below(6) {
            0 => self.swarm.add(Fault::Restore),
            1 => self.swarm.add(Fault::Recover),
            _ => {}
        }
    }

    /// The clients have stopped. Every call must complete, and once the holders have abandoned
    /// their leases, every lease must end.
    pub fn abandon_leases(&mut self, judge: &mut dyn Judge) {
        let Some(clients) = self.stores.clone() else { return };
        self.wait_for(&|_| clients.not_completed(), judge);
        if self.has(Fault::Client) {
            self.read_connected(&clients, judge);
        }
        clients.abandon_all();
        // Unless the store began by itself, one lease stands for the locks of earlier formations.
        let default_ms = Limits::default().lock_ttl_ms_max;
        let is_formed_anew =
            self.groups.iter().any(|plan| plan.formations.len() > 1 || plan.beginning.is_some());
        if !is_formed_anew && self.random.once_in(3) {
            self.expire_between_restarts(&clients, judge);
        }
        let ttl = if is_formed_anew { default_ms } else { TTL_MAX_MS } * MS;
        let until = self.now() + ttl + EXPIRES_WITHIN_ELECTIONS * self.election_timeout();
        self.run_until_met(&[&|world| world.not_expired(&clients)], until, judge);
        self.wait_until_equal(judge);
    }

    /// Leases must also end if no node runs for as long as their TTL.
    fn expire_between_restarts(&mut self, clients: &StoreClients, judge: &mut dyn Judge) {
        clients.abandon_long_leases();
        self.run_for(self.election_timeout(), judge);
        let mut led = 0;
        while let Some(what) = self.not_expired(clients) {
            if self.is_broken() {
                break;
            }
            if led > EXPIRES_WITHIN_TTLS * TTL_MAX_MS * MS {
                let what = format!("after {} ms of short runs, {what}", led / MS);
                return self.hub.break_rule(Violation { rule: "progress", what });
            }
            self.hub.count("store: restarts with abandoned leases");
            let last_run = self.last_run;
            for node in 0..self.nodes.len() {
                self.crash(node, false, MS);
            }
            self.wait_for(&|world| world.not_restarted(last_run), judge);
            self.wait_until_all_serve(judge);
            let length = self.random.between(1_000, 2_000) * MS;
            self.run_for(length, judge);
            led += length;
        }
    }

    /// Reports a member that still has a lease.
    fn not_expired(&self, clients: &StoreClients) -> Option<String> {
        self.groups.iter().find_map(|plan| {
            let group_id = plan.options.group_id;
            let members = match self.member_nodes(group_id) {
                Ok(members) => members,
                Err(what) => return Some(what),
            };
            members.into_iter().find_map(|node| {
                let leases = status_of(&clients.store(node.run()?.id, group_id)?)?.leases;
                let place = node.place();
                (leases > 0)
                    .then(|| format!("{place} keeps {leases} abandoned leases of {group_id}"))
            })
        })
    }
}
