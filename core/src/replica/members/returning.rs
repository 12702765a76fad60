//! Automatic membership changes: for nodes that return with an empty data directory, for the former
//! voters of a recovered group, and for members' introductions.
//!
//! An emptied node has forgotten its votes, so it never continues as the member that it was. The
//! leader adds it as a new member, a learner. Once that has caught up, it takes the vote of the old
//! one in a single change. So the group never has fewer working voters than before, and a leader
//! that fails in between leaves nothing that the next one could not finish.
//!
//! Until then the old member keeps its vote and gets its messages. Its directory may come back:
//! perhaps the node was only started without its volume.
//!
//! A witness that leads begins none of these changes, since it may lack the program's options.

use super::changes::ChangeHandler;
use super::roster::Roster;
use crate::deliberate::{Bug, is_on};
use crate::options::GroupOptions;
use crate::replica::context::Context;
use crate::replica::data::conf_change::{ConfChange, plan};
use crate::replica::data::membership::{ConfiguredRole, MemberRecord};
use crate::types::change::{Change, ChangeKind};
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, RaftId};
use crate::types::message::{PeerIdentity, PeerMessage};
use crate::types::report::Impairment;

/// Whether the membership lacks this member's text or version, or could use a newer version.
pub fn needs_introduction<C>(cx: &Context<C>, roster: &Roster<'_>) -> bool {
    let membership = roster.membership();
    let options = &cx.options.group;
    let differs = |own: &MemberRecord| {
        own.text != options.member_text
            || own.machine_version != options.machine_version && !options.witness
    };
    // An old member may have been removed since the last introduction, or have been silent then.
    let version = membership.machine_version();
    let runs_newer = |id| {
        let report = roster.report_of_peer(id);
        id == roster.own_id || report.is_some_and(|it| it.machine_version > version)
    };
    let is_held_back =
        membership.common_machine_version() > version && membership.full_ids().all(runs_newer);
    roster.own_member().is_some_and(differs) || roster.leads() && is_held_back
}

impl<C> ChangeHandler<'_, C> {
    /// A member's node answers at `address`, but with another data directory.
    pub fn on_node_returned(&mut self, peer: PeerIdentity, address: String) {
        let PeerIdentity { node_id, incarnation } = peer;
        let members: Vec<&MemberRecord> = self.members.membership().of_node(node_id).collect();
        let is_known = members.iter().any(|member| member.incarnation() == incarnation);
        // If another one answers, two processes use this node id, and an operator must stop one.
        let answers = members.iter().any(|member| self.reports().answers(member.raft_id()));
        let is_allowed = self.consensus.leads()
            && !self.cx.options.group.refuse_emptied_nodes
            && !self.cx.is_witness();
        if !is_allowed || is_known || answers {
            return;
        }
        let add = Change::add_learner(node_id, &address).of(incarnation);
        let steps = match &members[..] {
            [] => return,
            [_] => vec![add],
            // It was emptied again while it had two members. Keep the vote for its next
            // incarnation.
            [old, new, ..] => {
                let votes = |member: &MemberRecord| member.role() == ConfiguredRole::Voter;
                let spare = if !votes(old) && votes(new) { old } else { new };
                let remove = Change::remove(node_id).of(spare.incarnation());
                // A voter keeps its place until the joint configuration ends. A learner gives way
                // at once, so a change that waits for the node always has a member to follow.
                if votes(spare) { vec![remove] } else { vec![remove, add] }
            }
        };
        if steps.iter().any(|step| step.kind.adds()) && self.changes.is_empty() {
            let group = self.cx.group_id();
            tracing::info!(group, peer = node_id, "a node with an emptied directory is taken back");
            if let Some(listed) = members.iter().map(|it| &it.address).find(|it| **it != address) {
                tracing::warn!(
                    group,
                    peer = node_id,
                    "its address becomes {address}, where it was found: if {listed} is still \
                     right, set that address again"
                );
            }
        }
        self.decide(steps);
    }

    /// A member's node has forgotten the group: see `tombstone.rs`. It repeats that at every
    /// heartbeat, until the leader has acted.
    pub fn on_member_forgotten(&mut self, raft_id: RaftId) {
        let membership = self.members.membership();
        let (Some(member), Ok(())) = (membership.get(raft_id), self.check_idle()) else { return };
        if self.cx.is_witness() {
            return;
        }
        let takes_back = !self.cx.options.group.refuse_emptied_nodes;
        let entry = ConfChange::mark_lost(membership, raft_id, takes_back);
        if self.consensus.propose_configuration(&entry).is_some() {
            let group = self.cx.group_id();
            let node = member.node_id;
            tracing::warn!(
                group,
                peer = node,
                "a member has forgotten the group, and counts as emptied"
            );
        }
    }

    /// Completes the return of nodes, and replaces voters that have been away for long. Called once
    /// per election timeout.
    pub fn replace_absent_members(&mut self) {
        // A new leader cannot tell yet which members are silent.
        let leads_since = self.members.peers().leads_since();
        let Some(since) = leads_since.filter(|at| self.cx.clock.has_lasted(*at)) else { return };
        if self.cx.is_witness() {
            return;
        }
        let members = self.members.membership().members.iter();
        let successions = members.filter_map(|member| self.succession(member));
        for steps in successions
            .chain(self.former_voters_change())
            .chain(self.standby_change(since))
            .collect::<Vec<_>>()
        {
            self.decide(steps);
        }
    }

    /// Whether a step removes or demotes a member that responds, and is not stopping. The leader
    /// never does that automatically: the member may have come back while the change waited.
    pub(super) fn removes_live_member(&self, step: &Change) -> bool {
        let reports = self.reports();
        let is_stopping = |id| reports.impairment_of(id) == Some(Impairment::Stopping);
        let named = self.members.membership().of_node(step.node_id);
        let mut named = named.filter(|it| !is_stopping(it.raft_id()));
        matches!(step.kind, ChangeKind::Remove | ChangeKind::Demote)
            && named
                .any(|m| m.incarnation() == step.incarnation && self.reports().answers(m.raft_id()))
    }

    /// If a node has two members and only `live` answers, the change that replaces the other one.
    fn succession(&self, live: &MemberRecord) -> Option<Vec<Change>> {
        let node_id = live.node_id;
        let roster = self.reports();
        let mut of_node = roster.membership().of_node(node_id);
        let gone = of_node.find(|other| other.raft_id() != live.raft_id())?;
        let is_manual = self.cx.options.group.refuse_emptied_nodes;
        if is_manual || roster.answers(gone.raft_id()) || !roster.is_up_to_date(live.raft_id()) {
            return None;
        }
        // A directory that was lost a moment ago still counts as answering, and its successor does
        // not yet. But it never gets the entry that has added the successor.
        if self.consensus.matched(live.raft_id())? < self.members.changed_at() {
            return None;
        }
        let remove = Change::remove(node_id).of(gone.incarnation());
        let promote = Change::promote(node_id).of(live.incarnation());
        let takes_vote = gone.is_or_becomes_voter() && live.role() != ConfiguredRole::Voter;
        if takes_vote && !is_on(Bug::RemoveBeforeTheReturn) {
            Some(vec![promote, remove])
        } else {
            Some(vec![remove])
        }
    }

    /// The change with which the former voters of a recovered group that have its state get their
    /// votes back. A witness follows them, when all full members have it.
    fn former_voters_change(&self) -> Option<Vec<Change>> {
        let reports = self.reports();
        let is_due = |member: &&MemberRecord| {
            member.awaits_vote
                && reports.has_durable_state(member.raft_id())
                && reports.can_take_over(member.raft_id())
        };
        let due = reports.membership().members.iter().filter(is_due);
        let promote = |it: &MemberRecord| Change::promote(it.node_id).of(it.incarnation());
        let steps = Vec::from_iter(due.map(promote));
        if !steps.is_empty() {
            return Some(steps);
        }
        let membership = reports.membership();
        let mut witnesses = membership.members.iter().filter(|it| it.is_witness && it.awaits_vote);
        let steps = vec![promote(witnesses.find(|it| reports.can_take_over(it.raft_id()))?)];
        let is_next = !membership.full_members().any(|it| it.awaits_vote);
        (is_next && plan(membership, &steps).is_ok()).then_some(steps)
    }

    /// Gets this member's text and version into the membership, if they are not there yet. Called
    /// once per election timeout.
    pub fn introduce_self(&mut self) {
        let own = self.cx.raft_id();
        let leader = self.consensus.leader();
        let GroupOptions { member_text, machine_version, .. } = &*self.cx.options.group;
        if !needs_introduction(self.cx, &self.reports()) {
            return;
        }
        let text = member_text.clone();
        let machine_version = *machine_version;
        if self.consensus.leads() {
            return self.on_introduction(own, &text, machine_version);
        }
        self.members.send(self.cx, leader, PeerMessage::Introduction { text, machine_version });
    }

    /// Raises the group's feature level once all members have reported a higher one.
    pub fn raise_feature_level(&mut self) {
        let membership = self.members.membership();
        let level = self.reports().common_feature_level(&self.cx.options);
        if level > membership.feature_level && self.check_idle().is_ok() {
            self.consensus.propose_configuration(&ConfChange::raise_level(membership, level));
        }
    }

    /// Changes what the membership says about a member, if this replica leads and no other change
    /// is in progress. Otherwise the member asks again.
    pub fn on_introduction(&mut self, from: RaftId, text: &str, machine_version: u64) {
        let reports = self.reports();
        let membership = self.members.membership();
        // The membership is not enough: a program may have been downgraded since it was introduced.
        let running = |id| reports.report_of(id).map_or(0, |r| r.machine_version);
        let mut version_max = membership.full_ids().map(running).min().unwrap_or(0);
        // A version with effects would stop all proposals until a witness is upgraded too.
        if let Some(first) = self.cx.options.evaluates_from
            && membership.feature_level < FEATURE_LEVEL_EFFECTS
        {
            version_max = version_max.min(first.saturating_sub(1));
        }
        let rises =
            membership.common_machine_version().min(version_max) > membership.machine_version();
        let differs =
            |known: &MemberRecord| known.text != text || known.machine_version != machine_version;
        let is_due = membership.get(from).is_some_and(differs) || rises;
        if !is_due || self.check_idle().is_err() {
            return;
        }
        let index = self.consensus.last_index() + 1;
        let entry =
            ConfChange::introduce(membership, index, from, text, machine_version, version_max);
        let proposed = self.consensus.propose_configuration(&entry);
        assert!(proposed.is_none_or(|(own, _)| own == index), "the entry names its own index");
    }
}
