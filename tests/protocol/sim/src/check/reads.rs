//! The contexts with which a leader confirms reads.
//!
//! A heartbeat response confirms every read that was queued before the heartbeat's context. If a
//! context is reused, an old response confirms newer reads. That causes a stale read only if the
//! leader was deposed at exactly that moment, so the cause is checked as well as the effect.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use libraft::internals::ids::{RaftId, Term};

use super::histories::History;
use super::{Verdict, broken};

/// See the module.
#[derive(Default)]
pub struct Reads {
    /// What the leader of a term has sent to a member: the last context, and all of them.
    sent: BTreeMap<(History, Term, RaftId), (Bytes, BTreeSet<Bytes>)>,
}

impl Reads {
    /// A leader repeats its newest context until that is confirmed, and never returns
    /// to an earlier one.
    pub fn asked(&mut self, history: History, term: Term, to: RaftId, context: &Bytes) -> Verdict {
        let (last, all) = self.sent.entry((history, term, to)).or_default();
        if std::mem::replace(last, context.clone()) == context || all.insert(context.clone()) {
            return Ok(());
        }
        broken("read context", || {
            format!("the leader of term {term} of group {history} uses {context:?} again")
        })
    }
}
