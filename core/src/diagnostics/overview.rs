//! All groups of a node in a bounded space, for the metrics and for `raftctl status`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};

use super::counters::GroupMetrics;
use crate::types::ids::NodeId;
use crate::types::status::{GroupStatus, Member, MemberRole, Role};

/// How many groups are reported one by one.
pub const LISTED_GROUPS_MAX: usize = 16;

/// A member that lacks more entries is a problem, as in `ops/alerts.yml`.
const LAG_ENTRIES_MAX: u64 = 10_000;

/// One test for each alert about a group, the gravest first.
const PROBLEMS: [fn(&GroupOverview<'_>) -> bool; 7] = [
    |group| group.status.failure.is_some(),
    |group| group.status.leader.is_none(),
    |group| group.is_at_risk(),
    |group| group.has_backup_problem(),
    |group| group.status.warning.is_some(),
    |group| group.has_lagging_member(),
    |group| !group.status.healthy || group.members.iter().any(|it| !it.problem.is_empty()),
];

/// The current state of one group.
#[derive(Clone)]
pub struct GroupOverview<'a> {
    pub status: GroupStatus,
    pub members: Vec<Member>,
    pub metrics: &'a GroupMetrics,
}

/// Sums over all groups of a node.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct GroupCounts {
    pub groups: u64,
    pub led: u64,
    pub unhealthy: u64,
    pub leaderless: u64,
    pub failed: u64,
    /// Led groups of three or more voters, of which no further one may fail.
    pub at_risk: u64,
    /// Groups with any problem, also that of another member.
    pub troubled: u64,
    /// Groups with a schedule of backups.
    pub backed_up: u64,
    /// Those of them whose last backup has failed.
    pub backup_failed: u64,
    /// The highest `backup_age_ms` among them.
    pub backup_age_ms_max: u64,
    /// For each node with members of led groups, how many of those have a problem.
    pub unhealthy_members: BTreeMap<NodeId, u64>,
    pub pending_calls: u64,
    pub pending_bytes: u64,
}

pub struct Overview<'a> {
    pub counts: GroupCounts,
    /// All groups if they are few, and otherwise some that have a problem. Sorted by id.
    pub listed: Vec<GroupOverview<'a>>,
}

impl<'a> Overview<'a> {
    /// `groups` are sorted by id. The kinds of problem take turns in the list, so that a thousand
    /// groups with one do not hide another. Within a kind the lowest ids win, so that the same
    /// groups stay listed while an alert waits to fire.
    pub fn of(groups: impl IntoIterator<Item = GroupOverview<'a>>) -> Overview<'a> {
        let mut counts = GroupCounts::default();
        let mut first = Vec::new();
        let mut by_problem = PROBLEMS.map(|_| Vec::new());
        for group in groups {
            counts.add(&group);
            for (has_problem, found) in PROBLEMS.iter().zip(&mut by_problem) {
                if found.len() < LISTED_GROUPS_MAX && has_problem(&group) {
                    found.push(group.clone());
                }
            }
            if first.len() <= LISTED_GROUPS_MAX {
                first.push(group);
            }
        }
        if first.len() <= LISTED_GROUPS_MAX {
            return Overview { counts, listed: first };
        }
        let mut seen = BTreeSet::new();
        let in_turns = (0..LISTED_GROUPS_MAX)
            .flat_map(|turn| by_problem.iter().filter_map(move |found| found.get(turn)));
        let distinct = in_turns.filter(|group| seen.insert(group.status.group_id));
        let mut listed: Vec<GroupOverview<'a>> =
            distinct.take(LISTED_GROUPS_MAX).cloned().collect();
        listed.sort_by_key(|group| group.status.group_id);
        Overview { counts, listed }
    }
}

impl GroupCounts {
    fn add(&mut self, group: &GroupOverview<'_>) {
        self.groups += 1;
        self.led += u64::from(group.leads());
        self.unhealthy += u64::from(!group.status.healthy);
        self.leaderless += u64::from(group.status.leader.is_none());
        self.failed += u64::from(group.status.failure.is_some());
        self.at_risk += u64::from(group.is_at_risk());
        self.troubled += u64::from(PROBLEMS.iter().any(|has_problem| has_problem(group)));
        self.pending_calls += group.status.pending_proposals;
        self.pending_bytes += group.status.pending_bytes;
        if group.backup_interval_ms() > 0 {
            self.backed_up += 1;
            self.backup_failed += u64::from(group.status.backup_failure.is_some());
            self.backup_age_ms_max = self.backup_age_ms_max.max(group.status.backup_age_ms);
        }
        if !group.leads() {
            return;
        }
        for member in &group.members {
            *self.unhealthy_members.entry(member.node_id).or_default() +=
                u64::from(!member.problem.is_empty());
        }
    }
}

impl GroupOverview<'_> {
    pub fn leads(&self) -> bool {
        self.status.role == Role::Leader
    }

    pub fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.role != MemberRole::Learner).count()
    }

    /// 0 unless the group has `backup_to`.
    pub fn backup_interval_ms(&self) -> u64 {
        self.metrics.backup_interval_ms.load(Ordering::Relaxed)
    }

    fn is_at_risk(&self) -> bool {
        self.leads() && self.status.failures_tolerated == 0 && self.voters() > 2
    }

    fn has_backup_problem(&self) -> bool {
        let is_old = self.status.backup_age_ms > self.backup_interval_ms().saturating_mul(2);
        self.backup_interval_ms() > 0 && (is_old || self.status.backup_failure.is_some())
    }

    fn has_lagging_member(&self) -> bool {
        let lag = |member: &Member| self.status.last_index.saturating_sub(member.match_index);
        self.leads() && self.members.iter().any(|member| lag(member) > LAG_ENTRIES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::error::{Code, Error, Leader};

    /// The ids that are listed of `count` healthy groups, after `change`.
    fn listed(count: u64, change: impl Fn(&mut GroupStatus)) -> Vec<u64> {
        let metrics = GroupMetrics::default();
        let overview = Overview::of((1..=count).map(|group_id| {
            let leader = Some(Leader { node_id: 2, address: String::new() });
            let mut status = GroupStatus { group_id, leader, healthy: true, ..Default::default() };
            change(&mut status);
            GroupOverview { status, members: Vec::new(), metrics: &metrics }
        }));
        assert_eq!(overview.counts.groups, count);
        overview.listed.iter().map(|group| group.status.group_id).collect()
    }

    #[test]
    fn of_more_than_sixteen_groups_only_those_with_a_problem_are_listed() {
        assert_eq!(listed(16, |_| {}).len(), 16);
        assert_eq!(listed(17, |_| {}), [0; 0]);
        assert_eq!(listed(17, |status| status.healthy = status.group_id != 9), [9]);
    }

    #[test]
    fn a_thousand_groups_with_one_problem_do_not_hide_a_group_with_another() {
        let ids = listed(2000, |status| match status.group_id {
            ..=1000 => status.leader = None,
            1999 => status.warning = Some(Error::rejected(Code::Io, "slow")),
            _ => {}
        });
        assert_eq!(ids, (1..=15).chain([1999]).collect::<Vec<u64>>());
    }
}
