//! Which history of a store a process has seen in the directory that it shares.
//!
//! It has no choice of members, so it follows the directory. Whenever another process runs the
//! node, it asks whether that continues the same history.

use crate::store::Revision;
use crate::store::request::{StoreAnswer, StoreRequest};

#[derive(Clone, Copy, Default)]
pub(super) struct SeenHistory {
    /// How many histories the process has left.
    pub number: u64,
    /// `None` until a member has answered.
    pub formation: Option<[u8; 16]>,
    /// The highest of any read.
    pub revision: Revision,
}

impl SeenHistory {
    /// Takes the answer to a [`StoreRequest::History`] for the revision `asked`. Returns its
    /// number.
    pub fn follow(&mut self, asked: Revision, formation: [u8; 16], revision: Revision) -> u64 {
        if self.formation.is_some_and(|own| own != formation) || revision < asked {
            self.number += 1;
            self.revision = revision;
        }
        self.formation = Some(formation);
        self.number
    }

    /// Takes an answer from the history with this number.
    pub fn advance(&mut self, number: u64, request: &StoreRequest, answer: &StoreAnswer) {
        let revision = match (request, answer) {
            (_, StoreAnswer::Range(page)) => page.revision,
            (_, StoreAnswer::Status(status)) => status.revision,
            // A watch may begin at a revision that the store has yet to reach.
            (StoreRequest::Changes { from, .. }, StoreAnswer::Changes(part))
                if part.next > *from =>
            {
                part.next.revision
            }
            _ => 0,
        };
        if number == self.number {
            self.revision = self.revision.max(revision);
        }
    }
}
