//! All nodes fail while clients write, and the operator goes on with one of them, which may have lagged.
//!
//! Its whole log must survive. The others are emptied or forget their groups, and are added again.

use std::sync::Arc;

use libraft::error::{Error, Result};
use libraft::log::{Log, LogOptions, RecoveredGroup};
use libraft::replica::recover_alone;
use libraft::{Change, MemberRole};

use crate::disk::Folder;
use crate::event::{MS, SECOND};
use crate::network::address;
use crate::observation::{Held, Judge, Observation, Violation};
use crate::world::World;

impl World {
    pub(super) fn recover_majority(&mut self, judge: &mut dyn Judge) {
        let survivor = self.random.below(self.nodes.len() as u64) as usize;
        self.fail_everywhere(survivor, judge);
        if let Err(error) = self.go_on_with(survivor, judge) {
            let what = format!("the directory of a stopped node cannot be repaired: {error}");
            self.hub.break_rule(Violation { rule: "recovery", what });
        }
        self.restart_all(judge);
    }

    fn fail_everywhere(&mut self, survivor: usize, judge: &mut dyn Judge) {
        self.start_clients();
        if self.random.once_in(2) {
            // So the log may end with changes of the membership that the survivor does not know to be committed.
            (0..self.nodes.len()).for_each(|node| self.install_new_program(node));
            let until = self.now() + 30 * SECOND;
            while self.not_upgraded().is_some() && self.now() < until && !self.is_broken() {
                self.drive(1, judge);
            }
        } else {
            self.run_up_to(SECOND, judge);
        }
        if self.random.once_in(2) {
            // The others commit entries that it will not have. If it leads, it appends some that they will not have.
            for other in 0..self.nodes.len() {
                self.hub.core().net.link(survivor, other).blocked = true;
                self.hub.core().net.link(other, survivor).blocked = true;
            }
            self.run_up_to(4 * SECOND, judge);
        }
        self.quiet = true;
        (0..self.nodes.len()).for_each(|node| self.restart(node, 100 * MS));
        self.hub.core().net.heal();
    }

    fn go_on_with(&mut self, survivor: usize, judge: &mut dyn Judge) -> Result<()> {
        if !self.recover_groups(survivor)? {
            return Ok(());
        }
        self.hub.count("majorities recovered");
        let others: Vec<usize> = (0..self.nodes.len()).filter(|node| *node != survivor).collect();
        for node in others.iter().copied() {
            let place = self.nodes[node].place();
            self.hub.tell(move |see| see(&Observation::LeftBehind { place }));
        }
        // They come back with what they had, and must not disturb it.
        self.run_up_to(5 * SECOND, judge);
        for node in others.iter().copied() {
            self.crash(node, false, 100 * MS);
            match self.random.once_in(2) {
                true => self.wipe(node),
                false => self.forget_groups(node)?,
            }
        }
        self.start_clients();
        self.wait_for(&|world| world.not_added(&others[..2]), judge);
        self.wait_until_all_serve(judge);
        Ok(())
    }

    /// Does what `raftctl recover` does, for all groups. Returns `false`, and changes nothing, if that is refused for one.
    fn recover_groups(&mut self, node: usize) -> Result<bool> {
        let place = self.nodes[node].place();
        let (mut log, groups) = self.open_log(node)?;
        let read = |group: &RecoveredGroup| {
            Held::read(group, |low, high| log.reader(group.log_id).read(low, high, u64::MAX))
        };
        let held = groups.iter().map(read).collect::<Result<Vec<Held>>>()?;
        self.hub.tell(move |see| see(&Observation::Opened { place, held }));
        let plan = |group: &RecoveredGroup| {
            recover_alone(group, &*log.reader(group.log_id), place.node_id).ok()
        };
        let planned: Vec<_> = groups.iter().filter_map(plan).collect();
        if planned.len() < self.groups.len() {
            return log.close().map(|()| false);
        }
        for (group, records) in groups.iter().zip(planned) {
            for record in &records {
                log.append(group.log_id, record.clone(), true);
            }
            let group_id = group.group_id;
            self.hub.tell(move |see| see(&Observation::Recovered { place, group_id, records }));
        }
        log.close().map(|()| true)
    }

    /// Does what `raftctl forget-group --force` does to the log, and deletes the states of on-disk machines.
    fn forget_groups(&mut self, node: usize) -> Result<()> {
        let (mut log, groups) = self.open_log(node)?;
        for group in groups {
            log.remove_group(group.log_id);
        }
        self.hub.count("nodes that forgot their groups");
        let (now, known) = (self.now(), &mut self.nodes[node]);
        known.stores.clear();
        known.lost_at = Some(now);
        let place = known.place();
        self.hub.tell(move |see| see(&Observation::Forgot { place }));
        log.close()
    }

    /// Opens the log of a node that is down.
    fn open_log(&mut self, node: usize) -> Result<(Log, Vec<RecoveredGroup>)> {
        let known = &self.nodes[node];
        let folder = Folder::new(&self.hub, &known.disk, "log")
            .map_err(|error| Error::from_io("open", "log", &error))?;
        let options = LogOptions {
            segment_bytes: known.options.segment_bytes,
            segments_max: known.options.segments_max as usize,
            free_bytes_min: known.options.free_bytes_min,
            salt_seed: self.random.next(),
            checkpoint_directory: None,
        };
        let (log, mut groups) = Log::open(Arc::new(folder), options)?;
        // The node keeps its own records under the id 0.
        groups.retain(|group| group.group_id != 0);
        Ok((log, groups))
    }

    /// Reports a group in which one of these nodes does not vote, and asks for that.
    fn not_added(&mut self, nodes: &[usize]) -> Option<String> {
        for group in 0..self.groups.len() {
            let Some(led) = self.led(group) else {
                return Some(format!("group {} has no leader", group + 1));
            };
            for node in nodes {
                let node_id = *node as u64 + 1;
                let step = match led.members.iter().find(|member| member.node_id == node_id) {
                    None => Change::add_voter(node_id, address(*node)),
                    Some(member) if member.role == MemberRole::Voter => continue,
                    Some(_) => Change::promote(node_id),
                };
                if !self.groups[group].operator.is_waiting() {
                    self.change(group, &led, "add voter", vec![step]);
                }
                return Some(format!("node {node_id} is no voter of group {}", group + 1));
            }
        }
        None
    }
}
