//! Starts and ends faults of nodes, links, disks and clocks.

use crate::event::{Event, FaultEnd, MS, SECOND, Time};
use crate::network::{FaultRates, Link};
use crate::observation::Observation;
use crate::settings::{Family, Fault};
use crate::world::{BARRIER_MAX, World};

impl World {
    /// Chooses the network's permanent message faults.
    pub fn set_fault_rates(&mut self) {
        let often = [10, 30, 100, 300];
        let mut drawn = || self.random.pick(&often).copied().unwrap_or(100);
        let lost = drawn();
        let doubled = drawn();
        let reordered = drawn();
        let delay_max = self.random.between(1, 30) * MS;
        let nodes = self.nodes.len();
        let usual_max = self.random.skewed(1, 60) * MS;
        let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
        let delays = links.map(|link| (link, self.random.skewed(0, usual_max))).collect();
        let when = |fault, once_in| if self.has(fault) { once_in } else { 0 };
        let fault_rates = FaultRates {
            lost_once_in: when(Fault::Loss, lost),
            doubled_once_in: when(Fault::Duplication, doubled),
            reordered_once_in: when(Fault::Reordering, reordered),
            dead_address_once_in: when(Fault::DeadAddress, 3),
            delay_max,
            delays,
        };
        self.hub.core().net.fault_rates = fault_rates;
    }

    /// Begins the next fault.
    pub fn next_fault(&mut self) {
        if self.is_healed() {
            return;
        }
        let calm = self.random.between(10 * MS, self.swarm.calm_max);
        self.hub.core().after(calm, Event::NextFault);
        let node = self.any_node();
        if let Some(fault) = self.swarm.pick(Family::Temporary, &mut self.random) {
            self.begin_fault(fault, node);
        }
    }

    pub fn begin_fault(&mut self, fault: Fault, node: usize) {
        let lasts = self.swarm.lasts(&mut self.random);
        self.hub.note(|| format!("trouble: {fault} at node {} for {} ms", node + 1, lasts / 1000));
        match fault {
            Fault::Partition if self.random.once_in(2) => self.isolate(node, lasts),
            Fault::Partition => {
                let side: Vec<bool> = self.nodes.iter().map(|_| self.random.once_in(2)).collect();
                let both_ways = !self.random.once_in(4);
                self.partition(&side, both_ways, lasts);
            }
            Fault::SlowLink => self.slow_link(node, lasts),
            Fault::Stall => {
                self.hub.count("stalled connections");
                self.hub.core().stall(node, lasts / 2, lasts);
            }
            Fault::LateCommit => self.delay_commits(node, lasts),
            Fault::Disconnect => self.disconnect(node),
            Fault::PowerCut => self.down(node, true, lasts),
            Fault::Kill => self.down(node, false, lasts),
            Fault::Restart => drop(self.close(node, lasts / 10)),
            Fault::SlowDisk => {
                self.hub.count("slow disks");
                self.nodes[node].barrier_max = self.random.between(30, 4_000) * MS;
                self.schedule_fault_end(lasts, FaultEnd::Disk { node });
            }
            Fault::FullDisk => self.fill_disk(node, lasts),
            Fault::WriteError => {
                self.hub.count("write errors ordered");
                self.nodes[node].disk.fail_writes(true);
                self.nodes[node].disk_fails = true;
                self.may_lose_blocks(node, true);
                self.schedule_fault_end(lasts, FaultEnd::Disk { node });
            }
            Fault::SyncError => {
                self.hub.count("sync errors ordered");
                self.nodes[node].disk.fail_syncs(true);
                self.nodes[node].disk_fails = true;
                self.may_lose_blocks(node, true);
                self.schedule_fault_end(lasts, FaultEnd::Disk { node });
            }
            Fault::BitFlip => self.nodes[node].flip |= self.close(node, SECOND),
            Fault::ClockSkew => self.skew(node, lasts),
            Fault::ClockJump => self.jump(node),
            Fault::Pause => self.pause(node, lasts),
            _ => {}
        }
    }

    pub fn delay_commits(&mut self, node: usize, lasts: Time) {
        self.hub.count("nodes that learn of commits late");
        let mut core = self.hub.core();
        let until = core.now + lasts;
        let end = core.net.late_commits.entry(node).or_default();
        *end = until.max(*end);
    }

    /// Pauses the process. Messages sent to it meanwhile arrive afterwards, at a different pace on
    /// each connection.
    pub fn pause(&mut self, node: usize, lasts: Time) {
        let mut core = self.hub.core();
        let now = core.now;
        if core.nodes[node].paused_until < now {
            core.counters.count("pauses");
            core.nodes[node].pause(now, lasts);
            core.stall(node, lasts, SECOND);
        }
    }

    fn schedule_fault_end(&self, after: Time, end: FaultEnd) {
        self.hub.core().after(after, Event::FaultEnd(end));
    }

    /// Ends a fault.
    pub fn end_fault(&mut self, end: FaultEnd) {
        match end {
            FaultEnd::Links => {
                let now = self.now();
                self.hub.core().net.heal(now);
            }
            FaultEnd::Disk { node } => self.heal_disk(node),
            FaultEnd::Clock { node } => {
                let mut core = self.hub.core();
                let now = core.now;
                core.nodes[node].set_rate(now, 1_000_000);
            }
            FaultEnd::Backup { node } if !self.is_healed() => self.roll_back(node),
            FaultEnd::Backup { .. } => {}
            FaultEnd::Volume { node } => self.mount_volume(node),
            FaultEnd::OldImage { node } if self.nodes[node].is_rolled_back => {
                self.end_rollback(node)
            }
            FaultEnd::OldImage { .. } => {}
            FaultEnd::Kill { node, run } => {
                if self.nodes[node].in_run(run).is_some() {
                    self.down(node, false, SECOND);
                }
            }
        }
    }

    pub fn heal_disk(&mut self, node: usize) {
        let known = &mut self.nodes[node];
        known.barrier_max = BARRIER_MAX;
        known.disk_fails = false;
        known.disk.fail_writes(false);
        known.disk.fail_syncs(false);
        known.disk.set_capacity(None);
        // An application storage may still be failing.
        if known.storage.is_none() || self.is_healed() {
            self.may_lose_blocks(node, false);
        }
    }

    /// Kills the process of a node that is out of service, after a while.
    pub fn schedule_kill(&mut self, node: usize, after: Time) {
        let Some(running) = &mut self.nodes[node].running else { return };
        if !std::mem::replace(&mut running.killed, true) {
            let run = running.run.id;
            self.schedule_fault_end(after, FaultEnd::Kill { node, run });
        }
    }

    pub fn down(&mut self, node: usize, power: bool, lasts: Time) {
        if self.nodes[node].running.is_none() {
            return;
        }
        self.hub.count(if power { "power cuts" } else { "kills" });
        self.crash(node, power, lasts);
    }

    /// Closes a node gracefully. Returns whether the close could begin.
    pub fn close(&mut self, node: usize, reopen_after: Time) -> bool {
        let known = &mut self.nodes[node];
        if !known.serves() {
            return false;
        }
        let Some(running) = &mut known.running else { return false };
        running.reopen_after = reopen_after;
        self.hub.core().nodes[node].is_closing = true;
        // The callback does nothing, because the world detects the close itself.
        running.node.close().on_complete(drop).expect("the process has not forked");
        true
    }

    pub fn isolate(&mut self, node: usize, lasts: Time) {
        let side: Vec<bool> = self.nodes.iter().map(|other| other.index == node).collect();
        self.partition(&side, true, lasts);
    }

    fn partition(&mut self, side: &[bool], both_ways: bool, lasts: Time) {
        self.hub.count("partitions");
        let mut core = self.hub.core();
        let until = core.now + lasts;
        for from in 0..side.len() {
            for to in (0..side.len()).filter(|to| side[from] != side[*to]) {
                if both_ways || side[from] {
                    *core.net.link(from, to) = Link { blocked: true, until, ..Link::default() };
                }
                let within = 100 * MS + core.random.below(3 * SECOND);
                for connection in core.connections_between(from, to) {
                    core.close(connection, within);
                }
            }
        }
        drop(core);
        self.schedule_fault_end(lasts, FaultEnd::Links);
    }

    fn slow_link(&mut self, node: usize, lasts: Time) {
        self.hub.count("slow links");
        let other = self.any_node();
        let link = Link {
            blocked: false,
            byte_ns: self.random.skewed(1, 100_000),
            delay: self.random.skewed(1, 500) * MS,
            until: self.now() + lasts,
        };
        *self.hub.core().net.link(node, other) = link;
        self.schedule_fault_end(lasts, FaultEnd::Links);
    }

    fn disconnect(&mut self, node: usize) {
        self.hub.count("disconnects");
        let other = self.any_node();
        let mut core = self.hub.core();
        for connection in core.connections_between(node, other) {
            core.close(connection, 100 * MS);
        }
    }

    fn fill_disk(&mut self, node: usize, lasts: Time) {
        self.hub.count("full disks");
        let disk = &self.nodes[node].disk;
        let room = self.random.skewed(1, 200_000);
        disk.set_capacity(Some(disk.used_bytes() + room));
        self.may_lose_blocks(node, true);
        self.schedule_fault_end(lasts, FaultEnd::Disk { node });
    }

    fn skew(&mut self, node: usize, lasts: Time) {
        self.hub.count("skewed clocks");
        let rate = self.random.between(*self.clock_rates.start(), *self.clock_rates.end());
        let mut core = self.hub.core();
        let now = core.now;
        core.nodes[node].set_rate(now, rate);
        drop(core);
        self.schedule_fault_end(lasts, FaultEnd::Clock { node });
    }

    fn jump(&mut self, node: usize) {
        self.hub.count("jumps of clocks");
        let by = self.random.skewed(1, 60_000) * MS;
        let place = self.nodes[node].place();
        self.hub.observe(move |see| see(&Observation::ClockJumped { place }));
        let mut core = self.hub.core();
        let now = core.now;
        core.nodes[node].jump(now, by);
        core.turn_at(node, now);
    }

    /// Flips a bit in a file of a node that was closed gracefully.
    pub fn flip_bit(&mut self, node: usize) {
        if !std::mem::take(&mut self.nodes[node].flip) || !self.can_lose(node) {
            return;
        }
        let disk = &self.nodes[node].disk;
        let in_log = |(path, length): &(std::path::PathBuf, u64)| {
            *length > 0 && !path.starts_with("snapshots")
        };
        let files: Vec<_> = disk.files().into_iter().filter(in_log).collect();
        let Some((path, length)) = self.random.pick(&files).cloned() else { return };
        // Damage near the beginning of a file is more useful, because the end may be unused.
        let offset = self.random.skewed(0, length - 1);
        let bit = self.random.below(8) as u32;
        self.hub.note(|| {
            format!("node {}: {} has a bit flipped at {offset}", node + 1, path.display())
        });
        if disk.damage(&path, offset, bit).is_ok() {
            self.hub.count("flipped bits");
            self.nodes[node].damaged = true;
        }
    }
}
