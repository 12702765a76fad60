//! Proposals that followers have forwarded to this leader, and that are not appended yet. Its own
//! requests, and the proposal for its state machine's alarm, wait with them.
//!
//! A proposal is accepted only if the follower's pending proposal before it was. So no proposal
//! overtakes a lost one, and the follower's next message reveals every loss.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use bytes::Bytes;

use crate::deliberate::{Bug, is_on};
use crate::replica::data::entry::ProposalId;
use crate::types::ids::{Index, RaftId, Term};

#[derive(Default)]
pub struct ForwardedProposals {
    queue: VecDeque<(ProposalId, Bytes)>,
    bytes: u64,
    /// How far the proposals of each follower have got in `term`.
    followers: BTreeMap<RaftId, ForwardProgress>,
    term: Term,
    exemption: Exemption,
}

/// Sequence numbers in one boot of a follower. Those after `accepted`, up to `seen`, are refused.
#[derive(Default)]
struct ForwardProgress {
    boot: u64,
    accepted: u64,
    seen: u64,
}

/// How a message of a follower relates to its earlier ones.
pub enum ForwardOrder {
    InOrder,
    /// A later message has overtaken it, and may have had its proposals refused.
    Late,
    /// The proposal before it was not accepted. These are refused, which include its own.
    AfterGap(RangeInclusive<u64>),
}

/// The leader appends once although its backlog exceeds the group's share. That is not repeated
/// until those entries are applied, so the backlog stays bounded.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Exemption {
    #[default]
    Unused,
    Due,
    Used {
        last_index: Index,
    },
}

impl ForwardedProposals {
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Records the arrival of a message with the proposals `ids`, which follow `previous`.
    pub fn on_arrival(
        &mut self,
        term: Term,
        previous: ProposalId,
        ids: &[ProposalId],
    ) -> ForwardOrder {
        if std::mem::replace(&mut self.term, term) != term {
            self.followers.clear();
            self.exemption = Exemption::Unused;
        }
        let progress = self.followers.entry(previous.raft_id).or_default();
        if previous.boot > progress.boot {
            *progress = ForwardProgress { boot: previous.boot, ..ForwardProgress::default() };
        }
        let is_seen = ids.first().is_some_and(|id| id.sequence <= progress.seen);
        if previous.boot < progress.boot || is_seen && !is_on(Bug::AppendWhatWasSentAgain) {
            return ForwardOrder::Late;
        }
        progress.seen = progress.seen.max(ids.last().unwrap_or(&previous).sequence);
        if previous.sequence <= progress.accepted {
            ForwardOrder::InOrder
        } else {
            ForwardOrder::AfterGap(progress.accepted + 1..=progress.seen)
        }
    }

    /// Accepts a proposal that has arrived in order.
    pub fn push(&mut self, id: ProposalId, data: Bytes) {
        self.followers.entry(id.raft_id).or_default().accepted = id.sequence;
        self.bytes += data.len() as u64;
        self.queue.push_back((id, data));
    }

    pub fn may_exempt(&self, applied: Index) -> bool {
        match self.exemption {
            Exemption::Unused => true,
            Exemption::Due => false,
            Exemption::Used { last_index } => applied >= last_index,
        }
    }

    /// Like `push`, for a proposal that the next drain appends whatever the backlog is.
    pub fn exempt(&mut self, id: ProposalId, data: Bytes) {
        self.exemption = Exemption::Due;
        self.push(id, data);
    }

    pub fn is_exempt(&self) -> bool {
        self.exemption == Exemption::Due
    }

    /// The leader has appended what it could, up to `last_index`.
    pub fn end_exemption(&mut self, last_index: Index) {
        if self.is_exempt() {
            self.exemption = Exemption::Used { last_index };
        }
    }

    /// Takes the next proposal, and the following ones that fit into `bytes_max` with it.
    pub fn take(&mut self, bytes_max: u64) -> (Vec<ProposalId>, Vec<Bytes>) {
        self.drain(self.next(usize::MAX, bytes_max).count()).unzip()
    }

    /// The proposals that `take` would return, but at most `count_max`.
    pub fn next(
        &self,
        count_max: usize,
        bytes_max: u64,
    ) -> impl Iterator<Item = &(ProposalId, Bytes)> {
        let mut bytes = 0;
        self.queue.iter().take(count_max).take_while(move |(_, data)| {
            let is_first = bytes == 0;
            bytes += data.len() as u64;
            is_first || bytes <= bytes_max
        })
    }

    /// Drops the next proposals, and returns their ids.
    pub fn take_count(&mut self, count: usize) -> Vec<ProposalId> {
        self.drain(count).map(|(id, _)| id).collect()
    }

    fn drain(&mut self, count: usize) -> impl Iterator<Item = (ProposalId, Bytes)> {
        self.bytes -= self.queue.range(..count).map(|(_, data)| data.len() as u64).sum::<u64>();
        assert!(count < self.queue.len() || self.bytes == 0, "an empty queue has no bytes");
        self.queue.drain(..count)
    }

    pub fn has_any_of(&self, member: RaftId) -> bool {
        self.queue.iter().rev().any(|(id, _)| id.raft_id == member)
    }

    /// Revokes the acceptance of `ids`, which were just taken, and of all that wait behind them.
    /// Returns the ids of both.
    pub fn revoke(&mut self, mut ids: Vec<ProposalId>) -> Vec<ProposalId> {
        self.bytes = 0;
        if self.is_exempt() {
            self.exemption = Exemption::Unused;
        }
        ids.extend(self.queue.drain(..).map(|(id, _)| id));
        for id in &ids {
            let progress = self.followers.entry(id.raft_id).or_default();
            if progress.boot == id.boot {
                progress.accepted = progress.accepted.min(id.sequence - 1);
            }
        }
        ids
    }
}
