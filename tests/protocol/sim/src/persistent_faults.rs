//! Some nodes are down or faulty, each in a different way, and stay so. Every group that has a
//! majority without them must make progress.
//!
//! The other faults of a world are temporary. These persist until the remaining nodes have
//! served requests.

use std::path::Path;

use libraft::internals::disk::Disk;
use libraft::internals::ids::GroupId;

use crate::event::{Event, MS, SECOND, Time};
use crate::heal::{Probe, SETTLED_AFTER};
use crate::observation::{Judge, Violation};
use crate::world::World;

/// With a healthy majority, at most this many election timeouts pass without a write.
const RESUMES_WITHIN_ELECTIONS: u64 = 10;
/// In election timeouts: when all members know which nodes are faulty, and how long
/// the faults last.
const KNOWN_AFTER_ELECTIONS: u64 = 4;
const LASTS_ELECTIONS: u64 = 8;
/// How many swaps one healthy member proposes: more than a faulty leader can buffer.
const SWAPS_BESIDE: u64 = 24;

/// A persistent fault of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PersistentFault {
    Dead,
    CutOff,
    /// Its disk hangs.
    HungDisk,
    FullDisk,
    /// The callbacks of its state machines do not return.
    StuckMachines,
    /// `apply` fails.
    FailedMachines,
    /// It has just started, and its state machines are still opening or being restored.
    Opening,
    /// Its state machines have lost the state that they kept on the disk.
    WithoutState,
    /// Files of its snapshots are damaged or lost.
    DamagedSnapshots,
    /// It has just started, while the storages are unresponsive.
    Restarted,
}

use PersistentFault::*;

impl PersistentFault {
    /// A replica needs only its log to vote.
    fn votes(self) -> bool {
        matches!(self, FailedMachines | Opening | WithoutState | DamagedSnapshots | Restarted)
    }

    fn loses_state(self) -> bool {
        matches!(self, WithoutState | DamagedSnapshots)
    }

    fn counter(self) -> &'static str {
        match self {
            Dead => "nodes that stay dead",
            CutOff => "nodes that stay cut off",
            HungDisk => "nodes with a disk that hangs",
            FullDisk => "nodes with a disk that stays full",
            StuckMachines => "nodes whose machines do not return",
            FailedMachines => "nodes whose machines have failed",
            Opening => "nodes whose machines take long to open",
            WithoutState => "nodes whose machines lost their state",
            DamagedSnapshots => "nodes with damaged snapshots",
            Restarted => "nodes that start without their storage",
        }
    }
}

/// What happens to an object of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    None,
    Lost,
    /// One bit is flipped.
    Flipped,
}

/// A set of simultaneous faults.
#[derive(Clone, Debug, Default)]
pub struct FaultSet {
    faulty: Vec<(usize, PersistentFault)>,
    /// No application storage responds, on any node.
    pub has_silent_storages: bool,
    /// The healthy nodes stop once, possibly while their state is being requested.
    pub kills_others: bool,
    /// The groups that must serve, and whether they have a healthy majority. The others need the
    /// votes of faulty members.
    serving: Vec<(GroupId, bool)>,
}

impl FaultSet {
    pub fn fault(&self, node: usize) -> Option<PersistentFault> {
        self.faulty.iter().find(|(faulty_node, _)| *faulty_node == node).map(|(_, fault)| *fault)
    }

    pub fn serving(&self) -> impl Iterator<Item = (GroupId, bool)> + '_ {
        self.serving.iter().copied()
    }

    /// Whether a node must serve a group.
    pub fn expects(&self, node: usize, group_id: GroupId) -> bool {
        self.fault(node).is_none() && self.serving.iter().any(|(id, _)| *id == group_id)
    }
}

impl World {
    /// Keeps some nodes faulty until the others have served requests, and then heals them.
    pub fn serve_with_faulty_nodes(&mut self, judge: &mut dyn Judge) {
        // A restarting node must know that the last membership change completed. Otherwise it needs
        // a majority of the previous configuration.
        self.run_for(SETTLED_AFTER, judge);
        let faults = self.random_fault_set();
        self.inject_faults(&faults);
        let begun = self.now();
        let election = self.election_timeout();
        // An in-memory state machine waits for the storage for half a minute, and may do so once
        // for each of a few calls.
        let within = if faults.has_silent_storages { 120 * SECOND } else { 40 * SECOND };
        let mut swaps = SWAPS_BESIDE;
        while self.now() < begun + LASTS_ELECTIONS * election && !self.is_broken() {
            let probes = self.loaded_probes(&faults, swaps);
            let asked_at = self.now();
            let not_served = |world: &mut World| {
                world.require_writes(&faults, &probes, asked_at);
                world.not_probed(&probes, Some(&faults))
            };
            self.run_until_met(&[&not_served], asked_at + within, judge);
            self.run_for(election, judge);
            swaps = 1;
        }
        let known = begun + KNOWN_AFTER_ELECTIONS * election;
        self.run_until_met(
            &[&|world| world.not_diagnosed(&faults, known)],
            self.now() + within,
            judge,
        );
        self.clear_faults(&faults);
    }

    /// A minority of the first group's voters is faulty. If one of them can still vote, another
    /// node may be down as well.
    fn random_fault_set(&mut self) -> FaultSet {
        let mut nodes = self.random.sample((0..self.nodes.len()).collect(), self.nodes.len());
        let leader = match self.led(0).and_then(|led| led.status.leader) {
            Some(leader) if self.random.once_in(2) => Some(leader),
            _ => None,
        };
        let voters = self.voters(0);
        let is_leader = |node: usize| leader.as_ref().is_some_and(|l| l.node_id == node as u64 + 1);
        nodes.sort_by_key(|node| (!is_leader(*node), !voters.contains(node)));
        let mut faults = FaultSet::default();
        let kinds =
            if self.nodes.iter().any(|node| node.storage.is_some()) && self.random.once_in(2) {
                faults.has_silent_storages = true;
                if self.random.once_in(2) { vec![Restarted, Dead] } else { Vec::new() }
            } else {
                let mut all = vec![Dead, CutOff, HungDisk, FullDisk, StuckMachines, FailedMachines];
                all.extend([Opening, WithoutState, DamagedSnapshots]);
                let mut drawn = self.random.sample(all, (voters.len().max(3) - 1) / 2);
                if drawn.iter().any(|fault| fault.votes()) && self.random.once_in(2) {
                    drawn.push(Dead);
                }
                drawn
            };
        faults.faulty = nodes.into_iter().zip(kinds).collect();
        faults.kills_others =
            faults.faulty.iter().any(|(_, fault)| fault.loses_state()) && self.random.once_in(3);
        for group in 0..self.groups.len() {
            let voters = self.voters(group);
            // A witness that falls behind waits for any of five voters.
            let may_strand =
                voters.len() > 4 && voters.iter().any(|it| faults.fault(*it).is_some());
            if may_strand && voters.iter().any(|voter| self.nodes[*voter].is_witness) {
                continue;
            }
            let count = |counts: fn(Option<PersistentFault>) -> bool| {
                voters.iter().filter(|voter| counts(faults.fault(**voter))).count()
            };
            let healthy = count(|fault| fault.is_none());
            let is_full =
                |voter: &usize| faults.fault(*voter).is_none() && !self.nodes[*voter].is_witness;
            if voters.iter().any(is_full)
                && count(|fault| fault.is_none_or(PersistentFault::votes)) > voters.len() / 2
            {
                faults
                    .serving
                    .push((self.groups[group].options.group_id, healthy > voters.len() / 2));
            }
        }
        faults
    }

    /// One healthy voter of each group proposes `swaps` times, and each other member once.
    fn loaded_probes(&self, faults: &FaultSet, swaps: u64) -> Vec<Vec<Probe>> {
        let loaded = |group| {
            self.voters(group)
                .into_iter()
                .find(|n| faults.fault(*n).is_none() && !self.nodes[*n].is_witness)
        };
        let probe = |node, group| Probe::new(if loaded(group) == Some(node) { swaps } else { 1 });
        let of_node = |node| (0..self.groups.len()).map(|group| probe(node, group)).collect();
        (0..self.nodes.len()).map(of_node).collect()
    }

    /// A healthy majority never leaves its clients waiting for long.
    fn require_writes(&self, faults: &FaultSet, probes: &[Vec<Probe>], asked_at: Time) {
        let is_disturbed = faults.has_silent_storages || faults.kills_others;
        for (group_id, _) in faults.serving.iter().filter(|(_, healthy)| *healthy && !is_disturbed)
        {
            let waits = probes.iter().any(|of_node| of_node[*group_id as usize - 1].awaits_swap());
            let waited = self.now() - self.caller.written_at(*group_id).max(asked_at);
            if waits && waited > RESUMES_WITHIN_ELECTIONS * self.election_timeout() {
                let what =
                    format!("group {group_id} takes no write for {} ms: {faults:?}", waited / MS);
                self.hub.break_rule(Violation { rule: "availability", what });
            }
        }
    }

    fn inject_faults(&mut self, faults: &FaultSet) {
        self.hub.note(|| format!("faulty, with nodes counted from 0: {faults:?}"));
        if faults.has_silent_storages {
            self.hub.count("storages that do not answer");
            let storages = self.nodes.iter().filter_map(|node| node.storage.as_ref());
            for storage in storages {
                storage.set_silent(true);
            }
        }
        if faults.has_silent_storages || faults.faulty.iter().any(|(_, ill)| *ill == FullDisk) {
            for node in 0..self.nodes.len() {
                self.may_lose_blocks(node, true);
            }
        }
        // Some member of each group must keep the state.
        let keeps_state = |node: &usize| {
            !self.nodes[*node].is_witness
                && faults.fault(*node).is_none_or(|ill| !ill.loses_state())
        };
        let may_lose_state =
            (0..self.groups.len()).all(|at| self.voters(at).iter().any(keeps_state));
        for (node, fault) in faults.faulty.iter().copied() {
            self.hub.count(fault.counter());
            match fault {
                Dead => self.crash(node, false, 3600 * SECOND),
                Opening | WithoutState | DamagedSnapshots | Restarted => {
                    self.crash(node, false, SECOND)
                }
                _ => {}
            }
            let known = &mut self.nodes[node];
            match fault {
                CutOff => self.isolate(node, 3600 * SECOND),
                HungDisk => known.disk_hangs = true,
                FullDisk => known.disk.set_capacity(Some(known.disk.used_bytes())),
                StuckMachines | Opening => known.machines_are_stuck = true,
                FailedMachines => self.hub.core().nodes[node].apply_fails = true,
                WithoutState if may_lose_state => known.stores.clear(),
                DamagedSnapshots if may_lose_state => {
                    let damages = [Damage::None, Damage::Lost, Damage::Flipped, Damage::Flipped];
                    self.damage_snapshots(node, &damages);
                }
                _ => {}
            }
        }
        if faults.kills_others {
            self.hub.count("nodes restarted while they were asked for state");
            let after = self.random.between(1_000, 4_000) * MS;
            let healthy = (0..self.nodes.len()).filter(|node| faults.fault(*node).is_none());
            for node in healthy {
                self.schedule_kill(node, after);
            }
        }
    }

    fn clear_faults(&mut self, faults: &FaultSet) {
        self.hub.note(|| "all nodes are healthy again".to_string());
        self.hub.core().net.heal(Time::MAX);
        for node in 0..self.nodes.len() {
            if let Some(storage) = &self.nodes[node].storage {
                storage.set_silent(false);
            }
            self.may_lose_blocks(node, false);
        }
        for (node, _) in faults.faulty.iter().copied() {
            let known = &mut self.nodes[node];
            known.disk_hangs = false;
            known.machines_are_stuck = false;
            known.disk.set_capacity(None);
            let event = match known.run() {
                Some(run) => Event::BarrierEnd { node, run: run.id },
                None => Event::Open { node },
            };
            self.hub.core().after(0, event);
            self.hub.core().nodes[node].apply_fails = false;
            self.pump(node);
        }
    }

    /// Damages a node's blocks and manifests, each with one of `damages`.
    pub fn damage_snapshots(&mut self, node: usize, damages: &[Damage]) {
        let lasts = self.hub.core().nodes[node].may_lose_blocks;
        self.may_lose_blocks(node, lasts);
        let place = self.nodes[node].place();
        let known = &self.nodes[node];
        let is_object = |name: &str| name.starts_with("blocks/") || name.starts_with("manifests/");
        for (name, length) in known.snapshot_objects() {
            if length == 0 || !is_object(&name) {
                continue;
            }
            let damage = self.random.pick(damages).copied().unwrap_or(Damage::None);
            let mut place_of_bit = || (self.random.below(length), self.random.below(8) as u32);
            let path = Path::new("snapshots").join(&name);
            let done = match (damage, &known.storage) {
                (Damage::None, _) => continue,
                (Damage::Lost, None) => known.disk.delete(&path),
                (Damage::Lost, Some(storage)) => {
                    storage.lose(place, &name);
                    Ok(())
                }
                (Damage::Flipped, storage) => {
                    let (offset, bit) = place_of_bit();
                    match storage {
                        None => known.disk.damage(&path, offset, bit),
                        Some(storage) => {
                            storage.damage(place, &name, offset, bit);
                            Ok(())
                        }
                    }
                }
            };
            if done.is_ok() {
                self.hub.count("damaged files of snapshots");
            }
        }
    }
}
