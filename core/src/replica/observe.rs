//! What can be observed of a replica: its status, and the events for its listener.

use raft::StateRole;

use super::core::{Phase, Replica, ReplicaStatus};
use crate::options::{InitialMember, NodeOptions};
use crate::types::error::Leader;
use crate::types::event::GroupEvent;
use crate::types::ids::{RaftId, Term};
use crate::types::message::PeerIdentity;
use crate::types::status::{Member, Role};

/// The state of raft-rs when it was last checked, to notice changes.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub struct Observed {
    pub role: Role,
    pub term: Term,
    pub leader: RaftId,
}

impl<C> Replica<C> {
    pub(super) fn leads(&self) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.raft.state == StateRole::Leader)
    }

    pub(super) fn leader_id(&self) -> RaftId {
        self.raft.as_ref().map_or(0, |raft| raft.raft.leader_id)
    }

    pub(super) fn leader(&self) -> Option<Leader> {
        let member = self.membership.get(self.leader_id())?;
        Some(Leader { node_id: member.node_id, address: member.address.clone() })
    }

    /// The other members, each at its address in the membership, and also at its address in this node's list
    /// of initial members if that differs. So all members can move at once: restart each with a list of the
    /// same initial members at their new addresses.
    pub(super) fn peers(&self) -> Vec<(PeerIdentity, String)> {
        let mut peers = self.membership.peers(self.options.node.node_id);
        for InitialMember { node_id, address } in &self.options.group.initial_members {
            let member = peers.iter().find(|(peer, _)| peer.node_id == *node_id);
            if let Some((peer, _)) = member.filter(|(_, known)| known != address) {
                peers.push((*peer, address.clone()));
            }
        }
        peers
    }

    /// Explains the usual reason why initial members do not meet: this node listens at another
    /// address than the list says.
    pub(super) fn misplaced(&self) -> Option<String> {
        let NodeOptions { node_id, advertised_address, .. } = &self.options.node;
        let initial_members = &self.options.group.initial_members;
        let own = initial_members.iter().find(|member| member.node_id == *node_id)?;
        // Compare the ports only: different names and addresses may mean the same host.
        let port = |address: &str| address.rsplit(':').next().map(str::to_string);
        let is_elsewhere = port(&own.address) != port(advertised_address);
        (is_elsewhere && !advertised_address.is_empty()).then(|| {
            format!(
                "`initial_members` says that node {node_id} is at {}, but it is at {advertised_address}: set \
                 `listen_address`, or `advertised_address`",
                own.address
            )
        })
    }

    /// Explains why no member may find this node: it is not where the membership says.
    pub(super) fn moved(&self) -> Option<String> {
        let (listed, actual) = (
            &self.membership.get(self.meta.raft_id)?.address,
            &self.options.node.advertised_address,
        );
        let mut others =
            self.membership.members.iter().filter(|member| member.raft_id != self.meta.raft_id);
        let is_alone = others.all(|member| !self.answers(member.raft_id));
        (is_alone && listed != actual && !actual.is_empty()).then(|| {
            format!(
                "this node has moved from {listed} to {actual}: give it the present addresses of the others in `initial_members`"
            )
        })
    }

    pub fn members(&self) -> Vec<Member> {
        self.membership.to_public()
    }

    /// Fills in how far each of the members is, and whether its state differs. Only a leader knows how far they are; otherwise
    /// those numbers are 0.
    pub fn tell_progress(&self, members: &mut [Member]) {
        let raft = self.raft.as_ref().filter(|_| self.leads()).map(|raft| &raft.raft);
        for member in members {
            member.different_at_index = self.comparisons.different_at(member.raft_id);
            let heard = self.peer_health.get(member.raft_id);
            let silent_ticks = self.now - heard.map_or(0, |peer| peer.heard_at);
            let told_index = heard.map_or(0, |peer| peer.reported.applied_index);
            let level = self.feature_level_of(member.raft_id);
            member.feature_level = raft.map_or(0, |_| level.into());
            let problem = |id| self.problem_of(id).or_else(|| self.link_problem_of(id));
            member.problem = raft.and_then(|_| problem(member.raft_id)).unwrap_or_default();
            (member.match_index, member.applied_index, member.last_contact_ms) = match raft {
                None => (0, 0, 0),
                Some(raft) if member.raft_id == raft.id => {
                    (raft.raft_log.last_index(), self.apply.applied(), 0)
                }
                Some(raft) => {
                    let matched =
                        raft.prs().get(member.raft_id).map_or(0, |progress| progress.matched);
                    (matched, told_index, silent_ticks * self.options.node.tick_ms)
                }
            };
        }
    }

    /// A number above every sequence number that this replica has used in ids. Ids also contain the boot
    /// counter, so a replica that is opened again in the same boot must continue from here.
    pub fn next_sequence(&self) -> u64 {
        let snapshots = self.snapshots.next_sequence;
        self.proposals.next_sequence().max(self.reads.next_sequence()).max(snapshots)
    }

    /// The raft ids that vote: in the configuration, and in the old half of a joint one.
    pub fn voters(&self) -> [Vec<RaftId>; 2] {
        let mut configuration = self.membership.conf_state();
        [configuration.take_voters(), configuration.take_voters_outgoing()]
    }

    pub fn status(&self) -> ReplicaStatus {
        let mut status = ReplicaStatus {
            group_id: self.options.group.group_id,
            raft_id: self.meta.raft_id,
            formation: self.meta.formation,
            role: self.observed.role,
            term: self.observed.term,
            leader: self.leader(),
            applied_index: self.apply.applied(),
            snapshot_index: self.snapshots.last_index(),
            pending_proposals: self.proposals.count(),
            pending_bytes: self.proposals.bytes(),
            compared_index: self.comparisons.equal_index(),
            machine_version: self.membership.machine_version(),
            feature_level: self.membership.feature_level.into(),
            failure: self.failure.clone(),
            warning: self.present_warning(),
            ..ReplicaStatus::default()
        };
        if let Some(raft) = &self.raft {
            status.first_index = raft.store().compacted_index() + 1;
            status.last_index = raft.raft.raft_log.last_index();
            status.commit_index = raft.raft.raft_log.committed;
        }
        status
    }

    /// Called after every use of raft-rs. Draws a new election timeout if raft-rs has reset its own,
    /// and reports what changed.
    pub(super) fn settle(&mut self) {
        let Some(raft) = self.raft.as_mut() else {
            return self.tell_changes(Observed::stopped(self));
        };
        let now = Observed {
            role: match raft.raft.state {
                StateRole::Leader => Role::Leader,
                StateRole::Candidate => Role::Candidate,
                StateRole::PreCandidate => Role::PreCandidate,
                StateRole::Follower => {
                    match raft.raft.prs().conf().voters().contains(raft.raft.id) {
                        true => Role::Follower,
                        false => Role::Learner,
                    }
                }
            },
            term: raft.raft.term,
            leader: raft.raft.leader_id,
        };
        if now != self.in_raft || self.election_timeout == 0 {
            // raft-rs draws its timeout from a random number of its own. Replace it by one from `jitter`, so
            // that the same events always lead to the same effects.
            self.jitter = mix(self.jitter);
            let ticks = self.options.node.election_ticks;
            self.election_timeout = (ticks + self.jitter % ticks) as usize;
        }
        raft.raft.set_randomized_election_timeout(self.election_timeout);
        self.in_raft = now;
        let serves = !self.only_votes && !self.is_removed();
        self.tell_changes(if serves { now } else { Observed::stopped(self) });
    }

    pub(super) fn tell_changes(&mut self, now: Observed) {
        let before = std::mem::replace(&mut self.observed, now);
        if now == before {
            return;
        }
        if now.leader != before.leader || now.term != before.term {
            self.reads.leader_changed(self.now);
            self.leader_changed(now.leader);
            let node_id = self.node_of(now.leader);
            self.out.group_events.push(GroupEvent::Leader { node_id, term: now.term });
        }
        if now.role != before.role {
            self.out.group_events.push(GroupEvent::Role { role: now.role, term: now.term });
        }
    }
}

impl Observed {
    pub fn stopped<C>(replica: &Replica<C>) -> Observed {
        let role = match replica.phase {
            Phase::Removed(_) | Phase::Stopped => Role::Stopped,
            _ if replica.only_votes => Role::Stopped,
            _ => Role::Forming,
        };
        // A replica may have learned of a newer term just before it was removed.
        let term = replica.raft.as_ref().map_or(replica.observed.term, |raft| raft.raft.term);
        Observed { role, term, leader: 0 }
    }
}

/// One step of SplitMix64.
fn mix(state: u64) -> u64 {
    let mut mixed = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
