//! Scheduled backups, and the points to which they can be restored.
//!
//! A restored group begins a history that branches off at the point. So the usual rules show that
//! its state machines replay exactly the entries up to there.

use libraft::backup::{Archive, BackupSpan};
use libraft::internals::ids::{GroupId, Index};
use libraft::{Backup, BackupKey, GroupOptions, ProblemKind};

use crate::event::{SECOND, Time};
use crate::machine::lock;
use crate::moments::Aim;
use crate::observation::{Judge, Violation};
use crate::random::Random;
use crate::registers::Registers;
use crate::settings::Fault;
use crate::world::World;

/// A generated key would give each run of a seed other names in its archive.
const KEY: &str =
    "libraft-backup-1-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1ff7314079";

/// A member that misses a backup says so within this time, with the intervals that are drawn here.
const OVERDUE_WITHIN: Time = 20 * SECOND;

/// Draws how often a group is backed up, for how long, and whether with a key.
pub fn draw_schedule(options: &mut GroupOptions, random: &mut Random) {
    options.backup_interval_ms = random.skewed(200, 3_000);
    if random.once_in(3) {
        options.backup_key = KEY.to_string();
    }
    if random.once_in(3) {
        options.backup_retention_ms = random.skewed(1_000, 30_000).max(options.backup_interval_ms);
    }
}

impl World {
    /// In some worlds that have backups or skips, the programs pass `backup_to` from the start.
    pub fn give_schedules(&mut self, random: &mut Random) {
        let is_wanted = [Fault::Backup, Fault::Restore, Fault::Skip].iter().any(|it| self.has(*it));
        // A restore would end a move.
        if !is_wanted || self.has(Fault::Move) || random.once_in(3) {
            return;
        }
        self.hub.count("worlds with scheduled backups");
        for plan in &mut self.groups {
            plan.beginning = Some(None);
            // The operator has one key for all.
            draw_schedule(&mut plan.options, &mut random.clone());
        }
        self.swarm.add(Fault::Backup);
        if self.random.once_in(2) {
            self.swarm.add(Fault::Restore);
        }
        if self.has(Fault::Aim) {
            self.hub.core().aim.add_replays();
        }
    }

    /// Reads the archive as the operator does, with the key that all groups have, if any.
    pub fn read_archive<T>(&self, read: impl FnOnce(Archive<'_>) -> T) -> T {
        let keys = BackupKey::parse_list(&self.groups[0].options.backup_key).expect("it is a key");
        read(Archive::new(&self.archive).with_keys(&keys))
    }

    /// Most calls of the archive fail for a while, or all are slow.
    pub fn fail_archive(&mut self) {
        self.hub.count("archives that fail");
        let lasts = self.swarm.lasts(&mut self.random);
        // Only a restart ends a call that is never answered, and a catalog's nodes may have none.
        if self.ledger.is_none() && self.random.once_in(4) {
            self.archive.slow_down_until(self.now() + lasts);
        } else {
            self.archive.fail_until(self.now() + lasts);
        }
    }

    /// Nothing damages the archive, so it must have neither a gap nor a stray object.
    fn spans(&self, id: GroupId) -> Vec<BackupSpan> {
        let spans: libraft::Result<_> =
            self.read_archive(|archive| archive.spans(Some(id))?.into_iter().collect());
        spans.unwrap_or_else(|error| {
            let what = format!("the archive of group id {id} is damaged: {error}");
            self.hub.break_rule(Violation { rule: "archive", what });
            Vec::new()
        })
    }

    /// Any index of any span of a group id.
    pub fn any_point(&mut self, id: GroupId) -> Option<Backup> {
        let spans = self.spans(id);
        // A long span has more points.
        let drawn = self.random.sample(spans.clone(), 2);
        let BackupSpan { first, last, .. } =
            drawn.into_iter().max_by_key(|span| span.last.index - span.first.index)?;
        let index = self.random.between(first.index, last.index);
        // A group's id means its newest formation.
        let is_newest = spans.last()?.first.formation == first.formation;
        let names_chain = !is_newest || self.random.once_in(2);
        let name = format!("{}@{index}", if names_chain { first.chain } else { id.to_string() });
        match self.read_archive(|archive| archive.describe(&name)) {
            Ok(point) if point.index == index => {
                self.hub.count("points chosen");
                Some(if names_chain { Backup { name, ..point } } else { point })
            }
            other => {
                let what = format!("{name} is within a span, and means {other:?}");
                self.hub.break_rule(Violation { rule: "archive", what });
                None
            }
        }
    }

    /// Follows the advice of the problems that concern the archive.
    pub fn repair_archive(&mut self) {
        for running in self.nodes.iter().filter_map(|node| node.running.as_ref()) {
            let problems = running.node.health().map(|it| it.problems).unwrap_or_default();
            for problem in problems.iter().filter(|it| it.kind == ProblemKind::BackupAhead) {
                let archive = Archive::new(&self.archive);
                let id = problem.group_id.expect("it concerns a group");
                for (_, last) in archive.formations(id).unwrap_or_default() {
                    if problem.detail.contains(&last.name) {
                        self.hub.count("backups ahead of a recovery");
                        archive.acknowledge(id, last.formation).expect("the store works");
                    }
                }
            }
        }
        for group in 0..self.groups.len() {
            // All members of a later formation are gone, and the operator keeps this one.
            let failure = self.led(group).and_then(|led| led.status.backup_failure);
            let message = failure.map(|it| it.message).unwrap_or_default();
            if let Some((_, folder)) = message.split_once("raftctl backups remove --force ") {
                drop(Archive::new(&self.archive).remove(folder.trim_end_matches('`')));
            }
            // It was recovered before its first backup, so the archive knows no predecessor of it.
            if message.contains("backups supersede")
                && let Some(led) = self.led(group)
            {
                drop(Archive::new(&self.archive).admit(led.status.group_id, led.status.formation));
            }
        }
    }

    /// The archive must come to have the last change of each group. Then all disks may be lost.
    pub fn restore_healed_groups(&mut self, judge: &mut dyn Judge) {
        let groups = Vec::from_iter(0..self.groups.len());
        let is_archived = |group: &usize| self.groups[*group].beginning.is_some();
        if !groups.iter().all(is_archived) || self.is_broken() {
            return;
        }
        let states = Vec::from_iter(groups.iter().map(|group| self.registers_of(*group)));
        let lacks_backup = |world: &mut World| {
            let mut states = states.iter().enumerate();
            states.find_map(|(group, state)| world.lacks_backup(group, group as u64 + 1, state))
        };
        self.wait_for(&lacks_backup, judge);
        self.run_for(OVERDUE_WITHIN, judge);
        self.run_until_met(&[&lacks_backup], self.now(), judge);
        if self.is_broken() || self.has(Fault::Move) || !self.swarm.allows(Fault::Restore) {
            return;
        }
        // A node that still runs could remove the chosen chain.
        for node in 0..self.nodes.len() {
            self.halt(node);
        }
        let is_newest = self.has(Fault::Skip) || self.random.once_in(3);
        let points = Vec::from_iter(groups.iter().map(|group| {
            let id = *group as u64 + 1;
            if is_newest { self.newest_backup(*group, id) } else { self.any_point(id) }
        }));
        self.restore_with_crashes(points, judge);
        for (group, before) in states.iter().enumerate() {
            // The other rules cannot see whether the poison was applied.
            let is_poisoned = self.registers_of(group).is_poisoned();
            if is_newest && is_poisoned != before.is_poisoned() && !self.is_broken() {
                let what = format!("group {} is restored with poison: {is_poisoned}", group + 1);
                self.hub.break_rule(Violation { rule: "restore", what });
            }
        }
    }

    /// Crashes are aimed at the replay, although the world is healed.
    fn restore_with_crashes(&mut self, points: Vec<Option<Backup>>, judge: &mut dyn Judge) {
        self.hub.count("healed clusters restored");
        self.restore_to(points, 0);
        self.hub.core().aim = Aim::only_replays();
        self.wait_until_all_serve(judge);
        self.hub.core().aim = Aim::default();
    }

    /// The state of a group's leader.
    pub fn registers_of(&self, group: usize) -> Registers {
        let group_id = self.groups[group].options.group_id;
        let leader = self.led(group).and_then(|led| led.status.leader);
        let run = leader.and_then(|leader| self.nodes[leader.node_id as usize - 1].run());
        let running = run.and_then(|run| self.caller.running(run.id, group_id));
        running.map(|running| lock(&running.shared).clone()).unwrap_or_default()
    }

    /// The last backup of the formation that the operator keeps.
    fn newest_backup(&self, group: usize, id: GroupId) -> Option<Backup> {
        let formations = Archive::new(&self.archive).formations(id).ok()?;
        let kept = self.kept_formation(group)?;
        let (_, last) = formations.into_iter().rfind(|(_, last)| last.formation == kept)?;
        self.read_archive(|archive| archive.describe(&last.name)).ok()
    }

    /// Reports an archive that lacks this state of a group, or a member that says so.
    pub fn lacks_backup(&self, group: usize, id: GroupId, state: &Registers) -> Option<String> {
        let group_id = self.groups[group].options.group_id;
        let archived: Option<Index> = self.newest_backup(group, id).map(|it| it.index);
        if archived < Some(state.applied) {
            let failure = self.led(group).map(|led| led.status.backup_failure);
            let applied = state.applied;
            return Some(format!(
                "the archive has {archived:?} of group {group_id}, not {applied}: {failure:?}"
            ));
        }
        let members = match self.member_nodes(group_id) {
            Ok(members) => members,
            Err(what) => return Some(what),
        };
        members.into_iter().find_map(|node| {
            let problems = node.running.as_ref()?.node.health().ok()?.problems;
            let kinds = [ProblemKind::BackupOverdue, ProblemKind::BackupsFail];
            let mut own = problems.into_iter().filter(|it| it.group_id == Some(id));
            let problem = own.find(|it| kinds.contains(&it.kind))?;
            Some(format!("node {} reports {problem:?}", node.index + 1))
        })
    }
}
