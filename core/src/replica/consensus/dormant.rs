//! A follower that has nothing in progress needs no node of raft-rs. Its state is the hard state,
//! the log, its leader and its election timer, so a new node can take over as after a restart. A
//! leader keeps its node: raft-rs cannot resume a leadership.

use raft::StateRole;

use super::{
    new_node, Consensus, Flow, Leadership, ReadFailures, ReadyQueue, ReplicaStorage, Start,
};
use crate::log::HardState;
use crate::replica::context::Context;
use crate::replica::data::membership::{same_configuration, Membership};
use crate::types::ids::RaftId;

pub struct DormantFollower {
    log: ReplicaStorage,
    hard_state: HardState,
    leader: RaftId,
    election_elapsed: usize,
    readies: ReadyQueue,
    flow: Flow,
    settled: Option<Leadership>,
    election_timeout_ticks: u64,
}

impl Consensus {
    /// Whether this is a follower whose whole log is durable, committed and handed out, and has led
    /// to `membership`.
    pub fn may_be_dormant(&self, membership: &Membership) -> bool {
        let (raft, last_index) = (&self.node.raft, self.last_index());
        raft.state == StateRole::Follower
            && self.is_fully_persisted()
            && [self.persisted_index(), self.commit_index(), raft.raft_log.applied]
                == [last_index; 3]
            && self.read_failures.oldest().is_none()
            && self.log().running_reads().is_empty()
            && same_configuration(&raft.prs().conf().to_conf_state(), &membership.conf_state())
    }

    /// Requires [`Consensus::may_be_dormant`].
    pub fn into_dormant(mut self) -> DormantFollower {
        DormantFollower {
            hard_state: self.hard_state(),
            leader: self.leader(),
            election_elapsed: self.node.raft.election_elapsed,
            log: self.log_mut().take(),
            readies: self.readies,
            flow: self.flow,
            settled: self.settled,
            election_timeout_ticks: self.election_timeout_ticks,
        }
    }
}

impl DormantFollower {
    pub fn resume<C>(self, cx: &Context<C>, membership: &Membership) -> Consensus {
        let DormantFollower {
            log, hard_state, readies, flow, settled, election_timeout_ticks, ..
        } = self;
        let start = Start { hard_state, applied: hard_state.commit, membership };
        let mut node = new_node(cx, log, &flow, start).expect("raft-rs had this state before");
        (node.raft.leader_id, node.raft.election_elapsed) =
            (self.leader.raw(), self.election_elapsed);
        if settled.is_some() {
            node.raft.set_randomized_election_timeout(election_timeout_ticks as usize);
        }
        // Its first ready only announces the leader.
        let ready = node.ready();
        debug_assert!(ready.hs().is_none() && ready.committed_entries().is_empty());
        let number = ready.number();
        node.advance_append_async(ready);
        node.on_persist_ready(number);
        let (group_id, read_failures) = (cx.group_id(), ReadFailures::default());
        Consensus { node, group_id, readies, flow, read_failures, settled, election_timeout_ticks }
    }
}
