//! Proposals that followers have forwarded to this leader, and that are not appended yet.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::deliberate::{is_on, Bug};
use crate::replica::data::entry::ProposalId;
use crate::types::ids::{Index, RaftId, Term};
use crate::types::packed::vacant;

#[derive(Default, Serialize, Deserialize)]
pub struct Forwarded {
    #[serde(with = "vacant")]
    queue: VecDeque<(ProposalId, Bytes)>,
    bytes: u64,
    /// The boot counter and sequence number of each follower's last proposal in `term`. A follower
    /// resends its proposals after losing its connection, and duplicates must not be appended.
    last: BTreeMap<RaftId, (u64, u64)>,
    term: Term,
    exemption: Exemption,
}

/// The leader appends once although its backlog exceeds the group's share. That is not repeated
/// until those entries are applied, so the backlog stays bounded.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Exemption {
    #[default]
    Unused,
    Due,
    Used {
        last_index: Index,
    },
}

impl Forwarded {
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Records the arrival of a proposal. Returns false if it, or a later one from the same
    /// follower, has arrived before.
    pub fn is_new(&mut self, term: Term, id: &ProposalId) -> bool {
        if std::mem::replace(&mut self.term, term) != term {
            self.last.clear();
            self.exemption = Exemption::Unused;
        }
        let last = self.last.entry(id.raft_id).or_default();
        let is_new = (id.boot, id.sequence) > *last;
        *last = (id.boot, id.sequence).max(*last);
        is_new || is_on(Bug::AppendWhatWasSentAgain)
    }

    pub fn push(&mut self, id: ProposalId, data: Bytes) {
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
        let (mut bytes, mut count) = (0, 0);
        for (_, data) in &self.queue {
            let more = bytes + data.len() as u64;
            if count > 0 && more > bytes_max {
                break;
            }
            (bytes, count) = (more, count + 1);
        }
        self.bytes -= bytes;
        debug_assert!(count < self.queue.len() || self.bytes == 0);
        self.queue.drain(..count).unzip()
    }

    pub fn take_all(&mut self) -> Vec<ProposalId> {
        self.bytes = 0;
        if self.is_exempt() {
            self.exemption = Exemption::Unused;
        }
        self.queue.drain(..).map(|(id, _)| id).collect()
    }
}
