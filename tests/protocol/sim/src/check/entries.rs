//! Every entry that any log of a group ever held, by index and term. Entries with the same index
//! and term must be equal everywhere, and must follow the same entry.

use std::rc::Rc;

use bytes::Bytes;
use libraft::internals::ids::{Index, Term};
use libraft::internals::replica::{
    BatchEntry, ConfChange, EntryContent, Membership, RequestAnswer,
};
use raft::eraftpb::{Entry, EntryType};

use super::configuration::Electorate;
use super::histories::History;
use super::keys::KeyUse;
use super::state::Position;
use super::{Verdict, broken};
use crate::observation::Place;
use crate::registers::is_unchecked;

/// What an entry is for.
#[derive(Clone, Debug)]
pub enum EntryKind {
    /// Affects no state: the empty entry of a new leader, or an entry that the group must skip.
    Empty,
    /// The payload is passed to the state machine.
    Payload { data: Bytes, time_ms: u64, is_effect: bool },
    /// The voters from this entry on.
    Configuration(Rc<Electorate>),
}

/// An entry that was in some log.
#[derive(Clone, Debug)]
pub struct KnownEntry {
    term: Term,
    previous_term: Term,
    entry_type: EntryType,
    data: Bytes,
    context: Bytes,
    pub kind: EntryKind,
    pub key_uses: Vec<KeyUse>,
    /// Set if only this place has appended the entry, before its term was durable there, which
    /// happens with a single voter. After a crash the entry may be lost and replaced by another.
    loose_at: Option<Place>,
}

impl KnownEntry {
    /// Whether it is a batch that refuses a request with this message.
    pub fn has_refusal(&self, message: &str) -> bool {
        let mut requests = BatchEntry::of(&self.data).into_iter().flat_map(|it| it.requests());
        requests.any(|request| request.answer == RequestAnswer::Refusal(message))
    }
}

/// The entries of one group. Each index has only a few: at most one per leader that appended there.
#[derive(Debug, Default)]
pub struct Entries {
    known: Vec<Vec<KnownEntry>>,
}

impl Entries {
    pub fn get(&self, at: Position) -> Option<&KnownEntry> {
        self.known.get(at.index as usize)?.iter().find(|known| known.term == at.term)
    }

    /// Whether this entry is passed to state machines, unless its idempotency key prevents that.
    pub fn is_shown(&self, at: Position) -> bool {
        self.get(at).is_some_and(|known| matches!(known.kind, EntryKind::Payload { .. }))
    }

    pub fn is_configuration(&self, at: Position) -> bool {
        self.get(at).is_some_and(|known| matches!(known.kind, EntryKind::Configuration(_)))
    }

    /// Records an entry whose predecessor has `previous_term`. `loose_at` names its place if the
    /// entry's term is not durable there.
    pub fn note(
        &mut self,
        history: History,
        entry: &Entry,
        previous_term: Term,
        loose_at: Option<Place>,
    ) -> Verdict {
        let at = Position { index: entry.index, term: entry.term };
        let all = self.known.get_mut(at.index as usize);
        let known = all.and_then(|all| all.iter_mut().find(|known| known.term == at.term));
        let Some(known) = known else {
            return self.add(history, entry, previous_term, loose_at);
        };
        let same = known.data == entry.data && known.entry_type == entry.entry_type;
        if known.loose_at.is_some() && known.loose_at == loose_at {
            if !same || known.previous_term != previous_term {
                self.known[at.index as usize].retain(|known| known.term != at.term);
                return self.add(history, entry, previous_term, loose_at);
            }
            return Ok(());
        }
        known.loose_at = None;
        if !same || known.context != entry.context {
            return broken("log matching", || {
                format!("two entries of group {history} are at {at:?}: {known:?} and {entry:?}")
            });
        }
        if known.previous_term != previous_term {
            return broken("log matching", || {
                let other = known.previous_term;
                format!(
                    "entry {at:?} of group {history} is behind one of term {previous_term}, and of {other}"
                )
            });
        }
        Ok(())
    }

    /// Called when the log of a place is opened. A loose entry that it lost exists
    /// on no other node.
    pub fn forget_loose(&mut self, place: Place) {
        for known in &mut self.known {
            known.retain(|known| known.loose_at != Some(place));
        }
    }

    /// An entry that was applied is no longer loose, even if no other node ever holds it.
    pub fn keep(&mut self, at: Position) {
        let all = self.known.get_mut(at.index as usize).into_iter().flatten();
        for known in all.filter(|known| known.term == at.term) {
            known.loose_at = None;
        }
    }

    /// A copy without the entries after an index.
    pub fn until(&self, index: Index) -> Entries {
        Entries { known: self.known.iter().take(index as usize + 1).cloned().collect() }
    }

    fn add(
        &mut self,
        history: History,
        entry: &Entry,
        previous_term: Term,
        loose_at: Option<Place>,
    ) -> Verdict {
        // A copy, because the data may be a slice of a much larger buffer.
        let data = Bytes::copy_from_slice(&entry.data);
        let Ok(kind) = kind_of(&Entry { data: data.clone(), ..entry.clone() }) else {
            return broken("log matching", || {
                format!("group {history} has {entry:?}, which cannot be read")
            });
        };
        if previous_term > entry.term {
            return broken("log matching", || {
                format!("entry {} of group {history} goes back to term {}", entry.index, entry.term)
            });
        }
        let index = entry.index as usize;
        if self.known.len() <= index {
            self.known.resize_with(index + 1, Vec::new);
        }
        let entry_type = entry.entry_type;
        let context = entry.context.clone();
        self.known[index].push(KnownEntry {
            term: entry.term,
            previous_term,
            entry_type,
            data,
            context,
            kind,
            key_uses: KeyUse::all_of(entry),
            loose_at,
        });
        Ok(())
    }
}

fn kind_of(entry: &Entry) -> libraft::Result<EntryKind> {
    if entry.entry_type != EntryType::EntryNormal {
        let (_, membership) = ConfChange::from_bytes(&entry.data)?;
        return Ok(EntryKind::Configuration(Rc::new(Electorate::of(&membership))));
    }
    let (data, time_ms, is_effect) = match EntryContent::of(entry) {
        EntryContent::Command(it) => (entry.data.slice(it.head_bytes..), it.time_ms, false),
        EntryContent::Batch(it) if !it.effect.is_empty() => {
            (entry.data.slice_ref(it.effect), it.time_ms, true)
        }
        _ => return Ok(EntryKind::Empty),
    };
    if is_unchecked(&data) {
        return Ok(EntryKind::Empty);
    }
    Ok(EntryKind::Payload { data, time_ms, is_effect })
}

/// The voters of the membership in a record.
pub fn electorate_in(membership: &[u8]) -> Option<Electorate> {
    Membership::from_bytes(membership).ok().map(|membership| Electorate::of(&membership))
}
