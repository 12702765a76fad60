//! The options of a proposal, and its idempotency key.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

#[cfg(doc)]
use crate::types::error::Code;
use crate::types::ids::{Index, Term};

/// The options of a proposal, from a member or a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct ProposeOptions {
    /// Makes the call safe to repeat, from any process: an entry whose key the group knows is not
    /// applied, and its caller gets the first result. The same key with other bytes fails with
    /// [`Code::IdempotencyConflict`]. It is not empty.
    pub idempotency_key: Option<Bytes>,
    /// Without an `idempotency_key`, the library generates one for this call. It then repeats the
    /// call through failovers until its timeout, and the entry is applied at most once.
    pub idempotent: bool,
    /// The entry is appended in this term, or the call fails with [`Code::TermMismatch`]. A leader
    /// passes its `leading_term`, so that what it has decided takes no effect under another one.
    pub expected_term: Option<Term>,
}

impl ProposeOptions {
    /// The options of a plain proposal.
    pub fn new() -> ProposeOptions {
        ProposeOptions::default()
    }

    /// Sets `idempotency_key`.
    pub fn with_idempotency_key(self, key: impl AsRef<[u8]>) -> ProposeOptions {
        ProposeOptions { idempotency_key: Some(Bytes::copy_from_slice(key.as_ref())), ..self }
    }

    /// Sets `idempotent`.
    pub fn with_idempotent(self, idempotent: bool) -> ProposeOptions {
        ProposeOptions { idempotent, ..self }
    }

    /// Sets `expected_term`.
    pub fn with_expected_term(self, term: Term) -> ProposeOptions {
        ProposeOptions { expected_term: Some(term), ..self }
    }

    pub(crate) fn has_key(&self) -> bool {
        self.idempotency_key.is_some() || self.idempotent
    }
}

/// An idempotency key, as one attempt of a call puts it into the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryKey {
    /// The digest of a given key, or a generated one.
    pub id: u128,
    /// Counts the calls that have had a generated key, from 1. It is 0 for a given key.
    pub sequence: u64,
    /// An index that was committed before any attempt of the call that may be applied. 0 if no such
    /// attempt can precede this one in the log.
    pub begun_after: Index,
    /// Tells apart the calls that have been given this key; 0 matches any. The member that takes
    /// the call computes it, since only that knows the state machine.
    #[serde(skip)]
    pub digest: u64,
    /// How many members a client has lost with earlier attempts. No entry holds it.
    #[serde(skip)]
    pub lost_members: u8,
}

impl EntryKey {
    /// The first attempt of a call whose program has given the key.
    pub fn given(id: u128) -> EntryKey {
        EntryKey { id, sequence: 0, begun_after: 0, digest: 0, lost_members: 0 }
    }

    pub fn with_digest(self, digest: u64) -> EntryKey {
        EntryKey { digest, ..self }
    }
}
