//! Nodes that come back with an empty data directory, learners that stand by, and what members say about themselves.
//!
//! Such a node has forgotten its votes, so it never goes on as the member that it was. The leader adds it as a new member, which
//! is a learner. Once that has caught up, it takes the vote of the old one, in one change. So the group never has fewer working
//! voters than before, and a leader that fails in between leaves nothing that the next one could not finish.
//!
//! Until then the old member keeps its vote and gets its messages. Its directory may come back: perhaps the node was only started
//! without its volume.

use super::conf_change::ConfChange;
use super::core::Replica;
use super::membership::{ConfiguredRole, Member};
use crate::deliberate::{is_on, Bug};
use crate::options::GroupOptions;
use crate::types::change::{Change, ChangeKind};
use crate::types::ids::{NodeId, RaftId, FEATURE_LEVEL_SKIPS_AND_VERSIONS};
use crate::types::message::{PeerIdentity, PeerMessage};

impl<C> Replica<C> {
    /// The members that a leader has not heard of for an election timeout.
    pub(crate) fn silent_members(&self) -> impl Iterator<Item = PeerIdentity> + '_ {
        let members = self.membership.members.iter().filter(|_| self.leads());
        members.filter(|member| !self.answers(member.raft_id)).map(Member::identity)
    }

    /// A member's node answers at `address`, but with another data directory.
    pub(super) fn node_returned(&mut self, peer: PeerIdentity, address: String) {
        let PeerIdentity { node_id, incarnation } = peer;
        let members: Vec<&Member> = self.membership.of_node(node_id).collect();
        let is_known = members.iter().any(|member| member.incarnation() == incarnation);
        // If another one answers, two processes use this node id, and a person must stop one.
        let answers = members.iter().any(|member| self.answers(member.raft_id));
        if self.options.group.refuse_emptied_nodes || !self.leads() || is_known || answers {
            return;
        }
        let step = match &members[..] {
            [] => return,
            [_] => Change::add_learner(node_id, address).of(incarnation),
            // It was emptied again while it had two members. The vote is kept for its next one.
            [old, new, ..] => {
                let spare =
                    if old.role() != ConfiguredRole::Voter && new.role() == ConfiguredRole::Voter {
                        old
                    } else {
                        new
                    };
                Change::remove(node_id).of(spare.incarnation())
            }
        };
        if step.kind == ChangeKind::AddLearner && self.changes.is_empty() {
            let group = self.options.group.group_id;
            tracing::info!(group, node = node_id, "a node with an emptied directory is taken back");
        }
        self.change_members_itself(vec![step]);
    }

    /// Completes the return of nodes, and replaces voters that are away for long. Called at every tick.
    pub(super) fn look_at_members(&mut self) {
        let now = self.now;
        let is_due = now % self.options.node.election_ticks == 0;
        if is_due {
            self.introduce_itself();
        }
        if !self.leads() {
            self.leads_since = None;
            return;
        }
        let since = *self.leads_since.get_or_insert(now);
        if !is_due {
            return;
        }
        // A new leader cannot tell yet who is silent.
        if now - since < self.options.node.election_ticks {
            return;
        }
        let returns = self.membership.members.iter().filter_map(|member| self.succession(member));
        for steps in returns.chain(self.standby(since)).collect::<Vec<_>>() {
            self.change_members_itself(steps);
        }
    }

    /// Has the membership say what the options say about this member, if it does not yet.
    fn introduce_itself(&mut self) {
        let own = self.meta.raft_id;
        let GroupOptions { member_text, machine_version, .. } = &self.options.group;
        let is_told = self.membership.get(own).is_none_or(|member| {
            member.text == *member_text && member.machine_version == *machine_version
        });
        // An old member may have been removed since the last introduction.
        let is_held_back = self.leads()
            && self.membership.common_machine_version() > self.membership.machine_version();
        if is_told && !is_held_back || self.is_removed() {
            return;
        }
        if !self.understands(self.leader_id(), FEATURE_LEVEL_SKIPS_AND_VERSIONS) {
            return;
        }
        let (text, machine_version) = (member_text.clone(), *machine_version);
        match self.leads() {
            true => self.introduce(own, &text, machine_version),
            false => {
                let introduction = PeerMessage::Introduction { text, machine_version };
                self.post(self.leader_id(), introduction);
            }
        }
    }

    /// Changes what the membership says about a member, if this replica leads and no other change is in progress. Otherwise the
    /// member asks again.
    pub(super) fn introduce(&mut self, of: RaftId, text: &str, machine_version: u64) {
        let is_news =
            |member: &Member| member.text != text || member.machine_version != machine_version;
        let Some(raft) = self.raft.as_ref().filter(|raft| !raft.raft.has_pending_conf()) else {
            return;
        };
        let next_index = raft.raft.raft_log.last_index() + 1;
        let version_max = self.running_machine_version();
        let rises = self.membership.common_machine_version().min(version_max)
            > self.membership.machine_version();
        let is_due = self.membership.get(of).is_some_and(is_news) || rises;
        let mut members = self.membership.members.iter();
        let is_understood = members
            .all(|member| self.understands(member.raft_id, FEATURE_LEVEL_SKIPS_AND_VERSIONS));
        if is_due && is_understood && self.leads() && self.check_no_change().is_ok() {
            let change = ConfChange::introduce(
                &self.membership,
                next_index,
                of,
                text,
                machine_version,
                version_max,
            );
            let proposed = self.propose_configuration(&change);
            // If it is not proposed, it is tried again.
            debug_assert!(
                proposed.is_none_or(|(index, _)| index == next_index),
                "it has its index"
            );
        }
    }

    /// The newest version of the state machine that all members have reported to this leader. The membership is not enough: a
    /// program may have been rolled back since it introduced itself.
    fn running_machine_version(&self) -> u64 {
        let of = |member: &Member| {
            let report = self.report_of(member.raft_id);
            report.map_or(0, |report| report.machine_version.unwrap_or(u64::MAX))
        };
        self.membership.members.iter().map(of).min().unwrap_or(0)
    }

    /// If a node has two members and only `live` answers, the change with which that takes the place of the other one.
    fn succession(&self, live: &Member) -> Option<Vec<Change>> {
        let node_id = live.node_id;
        let gone = self.membership.of_node(node_id).find(|other| other.raft_id != live.raft_id)?;
        let is_left_to_a_person =
            self.options.group.refuse_emptied_nodes || self.is_being_changed(node_id);
        if is_left_to_a_person || self.answers(gone.raft_id) || !self.is_in_step(live.raft_id) {
            return None;
        }
        let remove = Change::remove(node_id).of(gone.incarnation());
        let promote = Change::promote(node_id).of(live.incarnation());
        let takes_vote =
            gone.role() == ConfiguredRole::Voter && live.role() != ConfiguredRole::Voter;
        Some(match takes_vote {
            true if is_on(Bug::RemoveBeforeTheReturn) => vec![remove],
            true => vec![promote, remove],
            false => vec![remove],
        })
    }

    /// The change with which a learner takes the vote of a member that is away for too long.
    fn standby(&self, leads_since: u64) -> Option<Vec<Change>> {
        let (group, node) = (&self.options.group, &self.options.node);
        if group.standby_after_ms == 0 {
            return None;
        }
        let patience = group.standby_after_ms.div_ceil(node.tick_ms).max(node.election_ticks);
        let heard = |raft_id: RaftId| self.peer_health.get(raft_id).map_or(0, |peer| peer.heard_at);
        let is_away = |member: &&Member| {
            member.raft_id != self.meta.raft_id
                && self.now - heard(member.raft_id).max(leads_since) >= patience
        };
        let replaces_itself = |node_id: NodeId| self.membership.of_node(node_id).count() > 1;
        let away = self.membership.voters().find(is_away)?;
        let learners = self
            .membership
            .members
            .iter()
            .filter(|member| member.role() == ConfiguredRole::Learner);
        let mut ready = learners.filter(|learner| {
            let is_well =
                self.report_of(learner.raft_id).is_some_and(|report| report.ailment.is_none());
            is_well && self.can_take_over(learner.raft_id) && !replaces_itself(learner.node_id)
        });
        let next = ready.next()?;
        tracing::info!(
            group = group.group_id,
            "node {}, a learner, takes the vote of node {}, which is away",
            next.node_id,
            away.node_id
        );
        let demote = Change::demote(away.node_id).of(away.incarnation());
        Some(vec![Change::promote(next.node_id).of(next.incarnation()), demote])
    }
}
