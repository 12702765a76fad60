//! The health of the other members: when each was last heard from, and what it reports about itself.
//!
//! The leader needs it to decide which changes of the membership are safe, and who could take over. The other members learn from
//! its heartbeats how the group is.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft::eraftpb::{Message, MessageType};
use raft::ProgressState;

use super::core::{Phase, Replica};
use super::membership::{ConfiguredRole, Member};
use super::removal::Removal;
use super::report::{Ailment, LeaderReport, MemberReport, MemberSet};
use crate::types::ids::{Index, NodeId, RaftId, Term};

/// Why the last attempt to connect has failed, for each node that cannot be reached.
pub type DialFailures = Arc<[(NodeId, String)]>;

/// A member counts as caught up if it lacks at most this many committed entries, or as many as are in flight.
const CAUGHT_UP_ENTRIES: u64 = 1_000;

/// What is known of another member. The times are ticks of this replica.
#[derive(Clone, Copy, Debug)]
pub struct PeerHealth {
    /// When its last message arrived.
    pub heard_at: u64,
    /// When it last acknowledged entries, which it does once they are on its disk.
    pub acknowledged_at: Option<u64>,
    /// When it last answered a heartbeat.
    pub answered_at: Option<u64>,
    /// The connection to its node has ended, and no message has arrived since.
    pub is_disconnected: bool,
    /// Its last report about itself.
    pub reported: MemberReport,
    /// The term of that report; 0 if the member may have restarted since.
    reported_in: Term,
    /// The number of that report among those of all members: see [`PeerHealths::reports`].
    pub report: u64,
}

#[derive(Debug, Default)]
pub struct PeerHealths {
    peers: BTreeMap<RaftId, PeerHealth>,
    reports: u64,
    /// The last report of a leader, with its term and the tick of its arrival.
    of_leader: Option<(Term, u64, LeaderReport)>,
    /// The tick of the last such report that named no missing link.
    linked_at: Option<u64>,
    dial_failures: Option<DialFailures>,
    /// How often the connection to a member has ended, and at which tick it last did.
    losses: (u64, Option<u64>),
}

impl PeerHealths {
    pub fn get(&self, raft_id: RaftId) -> Option<&PeerHealth> {
        self.peers.get(&raft_id)
    }

    /// How many heartbeat responses have arrived. Tells which reports are newer than a call in the same tick.
    pub fn reports(&self) -> u64 {
        self.reports
    }

    /// Whether some member has a higher priority than this.
    pub fn has_above(&self, priority: i64) -> bool {
        self.peers.values().any(|peer| peer.reported.priority > priority)
    }

    /// Whether some member has reported another one that it cannot dial.
    pub fn has_dial_reports(&self) -> bool {
        self.peers.values().any(|peer| !peer.reported.unreachable.is_empty())
    }

    pub fn linked_at(&self) -> Option<u64> {
        self.linked_at
    }

    /// Takes note of a message that has passed the checks.
    pub fn heard(&mut self, from: RaftId, message: &Message, now: u64) {
        let unknown = PeerHealth {
            heard_at: now,
            acknowledged_at: None,
            answered_at: None,
            is_disconnected: false,
            reported: MemberReport::default(),
            reported_in: 0,
            report: 0,
        };
        let peer = self.peers.entry(from).or_insert(unknown);
        peer.heard_at = now;
        peer.is_disconnected = false;
        match message.get_msg_type() {
            MessageType::MsgAppendResponse if !message.reject => peer.acknowledged_at = Some(now),
            MessageType::MsgHeartbeatResponse => {
                peer.answered_at = Some(now);
                (peer.reported, peer.reported_in) = (MemberReport::read(message), message.term);
                self.reports += 1;
                peer.report = self.reports;
            }
            MessageType::MsgHeartbeat => {
                peer.reported.feature_level = LeaderReport::read(message).feature_level
            }
            _ => {}
        }
    }

    /// Takes note that the connection to a member's node has ended.
    pub fn disconnected(&mut self, raft_id: RaftId, now: u64) {
        self.losses = (self.losses.0 + 1, Some(now));
        if let Some(peer) = self.peers.get_mut(&raft_id) {
            (peer.is_disconnected, peer.reported_in) = (true, 0);
        }
    }

    /// The voter that the leader of `term` has asked to campaign when it has left; 0 if there is none.
    pub fn successor_named_in(&self, term: Term) -> RaftId {
        self.of_leader.filter(|(of, ..)| *of == term).map_or(0, |(.., report)| report.successor)
    }

    pub fn connections_lost(&self) -> u64 {
        self.losses.0
    }

    pub fn set_dial_failures(&mut self, failures: DialFailures) {
        self.dial_failures = Some(failures);
    }

    pub fn dial_failure(&self, node_id: NodeId) -> Option<&str> {
        let mut failures = self.dial_failures.as_deref()?.iter();
        failures.find(|(node, _)| *node == node_id).map(|(_, why)| why.as_str())
    }

    /// Forgets replicas that are no longer members.
    pub fn retain(&mut self, is_member: impl Fn(RaftId) -> bool) {
        self.peers.retain(|raft_id, _| is_member(*raft_id));
    }
}

/// The commit index of a while ago. A healthy member has that much, however fast the log grows.
#[derive(Debug, Default)]
pub struct PastCommit {
    /// Up to two election timeouts old.
    index: Index,
    next_index: Index,
    /// The highest commit index that a leader has named, and the tick at which one last did.
    newest: Index,
    heard_at: Option<u64>,
}

impl PastCommit {
    /// A leader has this commit index. After a start or a partition, the replica has to reach it before it counts as in step.
    fn follow(&mut self, commit_index: Index, now: u64, election_ticks: u64) {
        self.newest = self.newest.max(commit_index);
        if self.heard_at.replace(now).is_none_or(|at| now - at > election_ticks) {
            (self.index, self.next_index) = (self.newest, self.newest);
        }
    }
}

impl<C> Replica<C> {
    /// Called at every tick.
    pub(super) fn sample_commit_index(&mut self) {
        let (committed, ticks) = (self.known_commit_index(), self.options.node.election_ticks);
        if self.leads() {
            self.past_commit.follow(committed, self.now, ticks);
        }
        if self.now % ticks == 0 {
            self.proposals.sample();
            let past = &mut self.past_commit;
            (past.index, past.next_index) = (past.next_index, committed);
        }
    }

    /// Takes note of what a leader says in an append or a heartbeat that has passed the checks.
    pub(super) fn heard_leader(&mut self, message: &Message) {
        if self.raft.as_ref().is_none_or(|raft| message.term < raft.raft.term) {
            return;
        }
        let commit_index = match message.get_msg_type() {
            MessageType::MsgAppend => message.commit,
            MessageType::MsgHeartbeat => {
                let report = LeaderReport::read(message);
                self.peer_health.of_leader = Some((message.term, self.now, report));
                if report.unlinked.is_empty() {
                    self.peer_health.linked_at = Some(self.now);
                }
                self.drop_released_log(report.released_index);
                report.commit_index
            }
            _ => return,
        };
        self.past_commit.follow(commit_index, self.now, self.options.node.election_ticks);
    }

    /// The group's commit index, as far as this replica has heard. Its own log may be shorter.
    pub(super) fn known_commit_index(&self) -> Index {
        let own = self.raft.as_ref().map_or(0, |raft| raft.raft.raft_log.committed);
        own.max(self.past_commit.newest)
    }

    /// Whether the state machine lacks entries that a healthy member has by now.
    pub(super) fn lags(&self) -> bool {
        let Some(raft) = self.raft.as_ref().map(|raft| &raft.raft) else { return false };
        let expected = match self.past_commit.heard_at {
            Some(_) => self.past_commit.index,
            None => raft.raft_log.committed,
        };
        self.apply.applied() < expected
            || self.membership.get(self.meta.raft_id).is_none()
            || self.leads() && !raft.commit_to_current_term()
    }

    /// Whether this replica leads, or has had an append or a heartbeat within an election timeout. Other messages do not count: their
    /// sender may have stopped leading.
    pub(super) fn hears_leader(&self) -> bool {
        let is_recent = |at| self.now - at <= self.options.node.election_ticks;
        // A leader that has removed itself has no route.
        let is_known = || self.route(self.leader_id()).is_some();
        self.leads() || self.past_commit.heard_at.is_some_and(is_recent) && is_known()
    }

    /// The last report of the leader that this replica follows.
    pub(super) fn leader_report(&self) -> Option<&LeaderReport> {
        let (term, _, report) = self.peer_health.of_leader.as_ref()?;
        let is_current = self.raft.as_ref()?.raft.term == *term && self.hears_leader();
        is_current.then_some(report)
    }

    /// What this leader tells a member.
    pub(super) fn report_for(&self, member: RaftId) -> LeaderReport {
        let has_led_for_long = self.leads_since.is_some_and(|since| self.is_long(since));
        LeaderReport {
            feature_level: self.options.feature_level,
            commit_index: self.known_commit_index(),
            failures_tolerated: self.failures_tolerated(),
            can_stop: self.survives_without(member),
            is_unheard: has_led_for_long && !self.answers(member),
            is_stalled: self.is_stalled(),
            is_confirmed: self.is_membership_confirmed(),
            is_left_behind: self.has_left_behind(member),
            successor: self.successor_of_leaving_leader().unwrap_or(0),
            released_index: self.released_index(member),
            unlinked: self.unlinked_from(member),
        }
    }

    /// How many more voters may fail before the group stops committing. 0 if there is no leader.
    pub fn failures_tolerated(&self) -> u64 {
        match self.leads() {
            true => self.failures_with_election(self.voters_beyond_majority(0).unwrap_or(0)),
            false => self.leader_report().map_or(0, |report| report.failures_tolerated),
        }
    }

    /// How many voters besides `without` store entries, beyond the majority that is needed. `None` if they are no majority.
    pub(super) fn voters_beyond_majority(&self, without: RaftId) -> Option<u64> {
        let beyond = |votes: fn(&Member) -> bool| {
            let voters = self.membership.members.iter().filter(|member| votes(member));
            let stores =
                |voter: &&Member| voter.raft_id != without && self.stores_entries(voter.raft_id);
            voters.clone().filter(stores).count().checked_sub(voters.count() / 2 + 1)
        };
        let mut spare = beyond(|member| member.role() == ConfiguredRole::Voter)?;
        if self.membership.is_joint() {
            spare = spare.min(beyond(|member| member.outgoing)?);
        }
        Some(spare as u64)
    }

    /// Whether the group goes on if this replica stops.
    pub(super) fn can_stop(&self) -> bool {
        let own = self.membership.get(self.meta.raft_id);
        let is_learner =
            own.is_none_or(|own| own.role() == ConfiguredRole::Learner && !own.outgoing);
        // A report from before the loss of a connection may count a member that has just stopped.
        let lost_at = self.peer_health.losses.1;
        let is_recent =
            |(_, at, _): (Term, u64, LeaderReport)| lost_at.is_none_or(|lost| at > lost + 1);
        match &self.phase {
            Phase::Active if self.leads() => self.survives_without(self.meta.raft_id),
            // Any other learner may be a voter in the joint configuration that others are still in.
            Phase::Active if own.is_none() => true,
            Phase::Active => {
                self.leader_report().is_some_and(|report| report.can_stop)
                    && (is_learner || self.peer_health.of_leader.is_some_and(is_recent))
            }
            Phase::Removed(removal) => *removal == Removal::Confirmed,
            _ => true,
        }
    }

    /// Whether the other voters are a majority that stores entries, and one of them can lead and be elected.
    fn survives_without(&self, member: RaftId) -> bool {
        let can_lead = |voter: &Member| {
            voter.raft_id != member
                && self.stores_entries(voter.raft_id)
                && self.ailment_of(voter.raft_id).is_none_or(Ailment::is_mild)
                && self.is_majority_of_others(0, |other| {
                    other != member && self.can_elect(other, voter.raft_id)
                })
        };
        let votes = |member: &Member| member.role() == ConfiguredRole::Voter;
        let is_spare = || {
            self.voters_beyond_majority(member).is_some() && self.membership.voters().any(can_lead)
        };
        // Until a change is confirmed, members count the voters differently.
        self.is_membership_confirmed()
            && (!self.membership.get(member).is_some_and(votes) || is_spare())
    }

    /// Whether a voter stores entries, and it and a candidate can connect to each other. They need not while a third one leads.
    fn can_elect(&self, voter: RaftId, candidate: RaftId) -> bool {
        self.stores_entries(voter) && self.are_linked(voter, candidate)
    }

    /// Whether a member helps to commit. One that answers may still have a disk that is full or hangs, or wait for a snapshot.
    pub(super) fn stores_entries(&self, raft_id: RaftId) -> bool {
        let takes_entries = if raft_id == self.meta.raft_id {
            !self.trouble.refuses_entries() && self.disk_hangs_since().is_none()
        } else {
            self.peer_health.get(raft_id).is_some_and(|peer| {
                !peer.is_disconnected && !peer.reported.refuses_entries && !peer.reported.is_out
            })
        };
        let progress = self.raft.as_ref().and_then(|raft| raft.raft.prs().get(raft_id));
        let keeps_up =
            progress.is_some_and(|progress| progress.matched >= self.past_commit.index.max(1));
        self.answers(raft_id) && takes_entries && keeps_up
    }

    /// What this replica reports about itself.
    pub(super) fn own_report(&self) -> MemberReport {
        let is_cut_off = |member: &&Member| self.peer_health.dial_failure(member.node_id).is_some();
        // Raft ids may share a bit, so a learner that is down must not be in the set.
        let unreachable = self.membership.voters().filter(is_cut_off);
        MemberReport {
            applied_index: self.apply.applied(),
            refuses_entries: self.trouble.refuses_entries(),
            priority: self.options.group.priority,
            feature_level: self.options.feature_level,
            failed_index: self.failed_entry().unwrap_or(0),
            ailment: self.ailment(),
            is_out: self.trouble.is_stopping || self.disk_hangs_since().is_some(),
            unreachable: MemberSet::of(unreachable.map(|member| member.raft_id)),
            configured_index: self.configured_index(),
            machine_version: Some(self.options.group.machine_version),
        }
    }

    /// What a member has reported to this leader, if that is still valid.
    pub(super) fn report_of(&self, raft_id: RaftId) -> Option<MemberReport> {
        if raft_id == self.meta.raft_id {
            return Some(self.own_report());
        }
        let (peer, term) = (self.peer_health.get(raft_id)?, self.raft.as_ref()?.raft.term);
        (peer.reported_in == term && self.answers(raft_id)).then_some(peer.reported)
    }

    /// Why a member should not lead, as it has reported to this leader.
    pub(super) fn ailment_of(&self, raft_id: RaftId) -> Option<Ailment> {
        self.report_of(raft_id)?.ailment
    }

    /// What this leader knows to be wrong with a member, as the words that follow "node 3".
    pub(super) fn problem_of(&self, raft_id: RaftId) -> Option<String> {
        let member = self.membership.get(raft_id)?;
        let is_disconnected =
            self.peer_health.get(raft_id).is_some_and(|peer| peer.is_disconnected);
        if !self.answers(raft_id) || is_disconnected {
            return Some(format!("does not answer{}", self.dial_failure(member.node_id)));
        }
        let words = match self.ailment_of(raft_id) {
            Some(ailment) => ailment.words(),
            None if self.report_of(raft_id).is_some_and(|report| report.refuses_entries) => {
                "takes no entries"
            }
            None if !self.stores_entries(raft_id) => Ailment::Lags.words(),
            None => return None,
        };
        Some(words.to_string())
    }

    pub(super) fn describe_silence(&self, member: &Member) -> String {
        let Member { node_id, address, .. } = member;
        format!("node {node_id} at {address} does not answer{}", self.dial_failure(*node_id))
    }

    /// Why a node cannot be dialed, in parentheses; nothing if it can.
    pub(super) fn dial_failure(&self, node_id: NodeId) -> String {
        self.peer_health.dial_failure(node_id).map_or_else(String::new, |why| format!(" ({why})"))
    }

    /// Whether a message of a member has arrived within an election timeout.
    pub(super) fn answers(&self, raft_id: RaftId) -> bool {
        let since = |peer: &PeerHealth| self.now - peer.heard_at;
        let heard = self.peer_health.get(raft_id).map(since);
        raft_id == self.meta.raft_id
            || heard.is_some_and(|ticks| ticks <= self.options.node.election_ticks)
    }

    /// What a member must have to count as caught up. The end of the log is no measure: any number of entries may be in flight.
    fn caught_up_index(&self) -> Index {
        let Some(log) = self.raft.as_ref().map(|raft| &raft.raft.raft_log) else { return 0 };
        log.committed.saturating_sub(CAUGHT_UP_ENTRIES.max(log.last_index() - log.committed))
    }

    /// Whether a member is known to have all but the newest entries. The state `Probe` is no sign that it
    /// lags: in an idle group, raft-rs may keep probing a member that has everything.
    pub(super) fn has_caught_up(&self, raft_id: RaftId) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        raft.raft.prs().get(raft_id).is_some_and(|progress| {
            progress.state != ProgressState::Snapshot
                && progress.matched > 0
                && progress.matched >= self.caught_up_index()
        })
    }

    /// Whether a member answers and has all but the newest entries.
    pub(super) fn is_in_step(&self, raft_id: RaftId) -> bool {
        raft_id == self.meta.raft_id || self.answers(raft_id) && self.has_caught_up(raft_id)
    }
}
