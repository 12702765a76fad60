//! When a leader serves the state machine's alarm: it proposes one entry, or one request, and waits
//! until that is applied. By then the alarm is cleared, or set anew.

use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::entry::ProposalId;
use crate::replica::machine::MachineTracker;
use crate::types::ids::{Index, RaftId, Term};

/// The id under which that proposal waits in the leader's queue. No member has it.
pub const WAKE_ID: ProposalId = ProposalId { raft_id: RaftId::NONE, boot: 0, sequence: 1 };

#[derive(Clone, Copy, Default)]
pub enum Waking {
    #[default]
    Idle,
    Queued,
    Appended {
        term: Term,
        index: Index,
    },
    /// The proposal has failed, and is not repeated before this tick.
    Paused(Tick),
}

impl Waking {
    /// Whether this leader is to propose now. The alarm of a state that lacks entries of earlier
    /// terms may have been served already.
    pub fn is_due<C>(
        self,
        cx: &Context<C>,
        consensus: &Consensus,
        machine: &MachineTracker,
    ) -> bool {
        let is_free = || match self {
            Waking::Idle => true,
            Waking::Queued => false,
            Waking::Appended { term, index } => {
                term != consensus.term() || machine.applied() >= index
            }
            Waking::Paused(until) => cx.now() >= until,
        };
        cx.wake_at_ms <= cx.time_ms
            && consensus.leads()
            && machine.has_state()
            && consensus.log().term_of(machine.applied()) == Some(consensus.term())
            && is_free()
    }

    /// These proposals have left the queue, and are in the log.
    pub fn on_appended(&mut self, ids: &[ProposalId], consensus: &Consensus) {
        if matches!(self, Waking::Queued) && ids.contains(&WAKE_ID) {
            *self = Waking::Appended { term: consensus.term(), index: consensus.last_index() };
        }
    }

    /// These proposals have left the queue, and have failed.
    pub fn on_failed<C>(&mut self, ids: &[ProposalId], cx: &Context<C>) {
        if ids.contains(&WAKE_ID) {
            *self = Waking::Paused(cx.now() + cx.clock.elections(1));
        }
    }
}
