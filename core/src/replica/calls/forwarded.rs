//! Proposals that followers have forwarded to this leader, and that are not appended yet.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::deliberate::{is_on, Bug};
use crate::replica::data::entry::ProposalId;
use crate::types::ids::{RaftId, Term};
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
        self.queue.drain(..).map(|(id, _)| id).collect()
    }
}
