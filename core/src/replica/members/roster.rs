//! Read-only views of the members, for all parts that decide something about them.

use std::ops::Deref;

use super::Members;
use super::peers::PeerStates;
use super::removal::Removal;
use crate::deliberate::{Bug, is_on};
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Clock;
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::replica::data::options::ReplicaOptions;
use crate::types::error::Leader;
use crate::types::ids::{Index, RaftId};
use crate::types::report::{Impairment, LeaderReport, MemberReport};

/// Which members answer, how far their logs are, and which one leads.
#[derive(Clone, Copy)]
pub struct Roster<'a> {
    pub clock: Clock,
    pub own_id: RaftId,
    pub consensus: &'a Consensus,
    pub members: &'a Members,
}

impl<'a> Roster<'a> {
    pub fn new<C>(cx: &Context<C>, consensus: &'a Consensus, members: &'a Members) -> Roster<'a> {
        Roster { clock: cx.clock, own_id: cx.raft_id(), consensus, members }
    }

    pub fn membership(&self) -> &'a Membership {
        &self.members.membership
    }

    pub fn peers(&self) -> &'a PeerStates {
        &self.members.peers
    }

    /// `None` if this replica is removed, or has not applied the entry that added it.
    pub fn own_member(&self) -> Option<&'a MemberRecord> {
        self.membership().get(self.own_id)
    }

    pub fn leads(&self) -> bool {
        self.consensus.leads()
    }

    pub fn leader(&self) -> Option<Leader> {
        let member = self.membership().get(self.consensus.leader())?;
        Some(Leader { node_id: member.node_id, address: member.address.clone() })
    }

    /// Whether this replica leads, or has had an append or a heartbeat within an election timeout.
    /// Other messages do not count: their sender may have stopped leading.
    pub fn hears_leader(&self) -> bool {
        let is_recent =
            || self.peers().leader_heard_at().is_some_and(|at| self.clock.is_recent(at));
        // A leader that has removed itself has no route.
        self.leads() || is_recent() && self.members.route(self.consensus.leader()).is_some()
    }

    /// The last report of the leader that this replica follows.
    pub fn leader_report(&self) -> Option<&'a LeaderReport> {
        if !self.hears_leader() {
            return None;
        }
        self.peers().leader_report_in(self.consensus.term())
    }

    /// The group's commit index, as far as this replica has heard. Its own log may be shorter.
    pub fn known_commit_index(&self) -> Index {
        self.consensus.commit_index().max(self.peers().newest_commit_index())
    }

    /// Whether a message of a member has arrived within an election timeout.
    pub fn answers(&self, raft_id: RaftId) -> bool {
        raft_id == self.own_id
            || self.peers().get(raft_id).is_some_and(|peer| self.clock.is_recent(peer.heard_at))
    }

    /// Whether a voter is silent although this replica should have heard from it. A follower hears
    /// only its leader, and a replica without one hears the others only when somebody campaigns.
    pub fn is_missed(&self, raft_id: RaftId) -> bool {
        let peer = self.peers().get(raft_id);
        let expected_since = peer.map(|peer| peer.heard_at).max(self.peers().leader_heard_at());
        let is_away = peer.is_some_and(|peer| peer.is_disconnected)
            || self.clock.since(expected_since.unwrap_or(0)) > self.clock.elections(3);
        let is_leaderless = self.consensus.leader() == RaftId::NONE;
        !self.answers(raft_id) && (self.leads() || is_leaderless && is_away)
    }

    /// Whether a member answers and has all but the newest entries.
    pub fn is_up_to_date(&self, raft_id: RaftId) -> bool {
        raft_id == self.own_id || self.answers(raft_id) && self.consensus.has_caught_up(raft_id)
    }

    /// Whether members that run may have yet to report to this leader.
    pub fn is_new_leader(&self) -> bool {
        self.peers().leads_since().is_none_or(|since| self.clock.is_recent(since))
    }

    /// What another member has reported to this leader, if that is still valid.
    pub fn report_of_peer(&self, raft_id: RaftId) -> Option<&'a MemberReport> {
        let peer = self.peers().get(raft_id)?;
        (peer.reported_in == self.consensus.term() && self.answers(raft_id))
            .then_some(&peer.reported)
    }

    /// Whether another voter is connected, has caught up, and has reported nothing that keeps it
    /// from leading.
    pub fn can_take_over(&self, voter: RaftId) -> bool {
        let is_harmless =
            |impairment: Impairment| impairment.is_mild() || is_on(Bug::OfferLeadershipBlindly);
        let is_fit = |report: &MemberReport| {
            !report.refuses_entries && report.impairment.is_none_or(is_harmless)
        };
        self.peers().is_connected(voter)
            && self.report_of_peer(voter).is_none_or(is_fit)
            && self.is_up_to_date(voter)
    }

    /// The highest feature level that all members support, as far as this leader knows.
    pub fn common_feature_level(&self, options: &ReplicaOptions) -> u32 {
        let others = self.membership().raft_ids().filter(|id| *id != self.own_id);
        others
            .map(|id| {
                self.report_of_peer(id).map_or(options.catalog_feature_level, |it| it.feature_level)
            })
            .fold(options.feature_level, u32::min)
    }

    /// The other member of the same node, if that answers and `member` does not.
    pub fn other_member_of_node(&self, member: &MemberRecord) -> Option<&'a MemberRecord> {
        if self.answers(member.raft_id()) {
            return None;
        }
        self.membership().of_node(member.node_id).find(|it| self.answers(it.raft_id()))
    }

    /// Why a member is silent, worded to follow "node 3".
    pub fn silence_of(&self, member: &MemberRecord) -> String {
        let raft_id = member.raft_id();
        match self.other_member_of_node(member) {
            Some(other) if other.raft_id() > raft_id => {
                "was emptied, and is listed again as a new member".to_string()
            }
            Some(_) => "runs with its earlier data directory again".to_string(),
            None => {
                format!("does not answer{}", self.peers().describe_silence(raft_id, member.node_id))
            }
        }
    }

    pub fn describe_silence(&self, member: &MemberRecord) -> String {
        format!("node {} at {} {}", member.node_id, member.address, self.silence_of(member))
    }

    /// Adds what this replica would report about itself, which only the highest part can tell.
    pub fn with_own_report(self, own: MemberReport) -> Reports<'a> {
        Reports { roster: self, own }
    }
}

/// A [`Roster`] with what each member reports about itself, this replica included.
pub struct Reports<'a> {
    roster: Roster<'a>,
    pub own: MemberReport,
}

impl<'a> Deref for Reports<'a> {
    type Target = Roster<'a>;

    fn deref(&self) -> &Roster<'a> {
        &self.roster
    }
}

impl Reports<'_> {
    /// What a member has reported to this leader, if that is still valid.
    pub fn report_of(&self, raft_id: RaftId) -> Option<&MemberReport> {
        if raft_id == self.own_id { Some(&self.own) } else { self.report_of_peer(raft_id) }
    }

    /// What a member has last reported, however long ago; all zeroes if it never has.
    pub fn last_report_of(&self, raft_id: RaftId) -> MemberReport {
        if raft_id == self.own_id {
            self.own.clone()
        } else {
            self.peers().get(raft_id).map(|peer| peer.reported.clone()).unwrap_or_default()
        }
    }

    pub fn impairment_of(&self, raft_id: RaftId) -> Option<Impairment> {
        self.report_of(raft_id)?.impairment
    }

    /// Whether a member reports that it has lost the snapshot from which it would start, or even
    /// its state.
    pub fn has_lost_snapshot(&self, raft_id: RaftId) -> bool {
        use Impairment::{LostState, SnapshotLost};
        self.report_of(raft_id).is_some_and(|report| {
            report.has_lost_snapshot || matches!(report.impairment, Some(LostState | SnapshotLost))
        })
    }

    /// Whether a member answers, and has its state durably.
    pub fn has_durable_state(&self, raft_id: RaftId) -> bool {
        self.report_of(raft_id).is_some_and(|report| {
            report.witness.is_none()
                && !self.has_lost_snapshot(raft_id)
                && !report.impairment.is_some_and(Impairment::lacks_state)
        })
    }

    /// Whether a majority of the voters has the configuration entry at `index` in force, durably.
    /// `removal` is that of this replica.
    ///
    /// A member leaves the joint configuration only when it learns that the entry which ends it is
    /// committed. Until then it needs a majority of the old voters too. So only now may a change
    /// succeed, and a removed replica be stopped. The voters tell the leader in their heartbeat
    /// responses, and a removed replica when it asks. The leader tells the other members.
    pub fn is_confirmed(&self, index: Index, removal: Option<&Removal>) -> bool {
        let knows = |id| self.report_of(id).is_some_and(|report| report.configured_index >= index);
        let confirms = |report: &LeaderReport| report.is_confirmed && report.commit_index >= index;
        let is_confirmed = match removal {
            Some(removal) => *removal == Removal::Confirmed,
            None if self.leads() => self.membership().is_majority(knows),
            None => self.leader_report().is_some_and(confirms),
        };
        is_confirmed || is_on(Bug::SucceedBeforeTheVotersKnow)
    }

    /// The same for the membership in force, unless another one is on its way.
    pub fn is_membership_confirmed(&self, removal: Option<&Removal>) -> bool {
        // A leader may have committed entries that it has not applied yet.
        let is_changing = self.leads() && self.consensus.has_pending_configuration();
        !is_changing
            && !self.membership().is_joint()
            && removal.is_none()
            && self.is_confirmed(self.members.changed_at(), None)
    }
}
