//! What a committed entry means: for the idempotency keys, for the state machine, and for the
//! callers on this member. It is a function of the log and of the skips.

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::keys::IdempotencyKeys;
use crate::deliberate::{Bug, is_on};
use crate::replica::data::batch_entry::RequestAnswer;
use crate::replica::data::clock::Tick;
use crate::replica::data::distrust::IndexRange;
use crate::replica::data::entry::EntryContent;
use crate::replica::data::key_table::{KeyPlace, KeyVerdict};
use crate::replica::data::membership::Membership;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;
use crate::types::message::{AppliedEntry, Completion};
use crate::types::refusal::Refusal;

/// The entries that no state machine applies: see `skipping.rs`.
#[derive(Clone, Copy)]
pub struct Skips<'a> {
    pub membership: &'a Membership,
    /// See [`Meta::voided`](crate::replica::data::meta::Meta::voided).
    pub voided: IndexRange,
}

impl Skips<'_> {
    /// Whether a batch is skipped, or was computed from a state that the group has given up.
    fn has_batch(&self, index: Index) -> bool {
        self.membership.skipped.contains(&index)
            || self.voided.contains(index)
            || self.membership.voids(index) && !is_on(Bug::ApplyWhatFollowsFromASkippedEntry)
    }

    /// The time up to which an entry clears the alarm. No state learns of a wake-up that is void,
    /// so that is due again. One that is skipped itself is not, since it would fail again.
    #[inline]
    pub fn woken_at_ms(&self, index: Index, content: &EntryContent<'_>) -> Option<u64> {
        let time_ms = content.woken_at_ms()?;
        let is_void = matches!(content, EntryContent::Batch(_))
            && self.has_batch(index)
            && !self.membership.skipped.contains(&index);
        (!is_void).then_some(time_ms)
    }

    fn has_call(&self, KeyPlace { index, position }: KeyPlace) -> bool {
        if position == 0 { self.membership.skipped.contains(&index) } else { self.has_batch(index) }
    }
}

/// How a call ends that gets no result from `apply`.
#[derive(Debug)]
pub enum CallEnd {
    /// The keys answer it, once all entries before it are applied.
    Withheld(KeyVerdict),
    /// Its batch has the answer.
    Answered(Result<Completion>),
    Skipped,
}

impl CallEnd {
    pub fn into_result(self, keys: &IdempotencyKeys) -> Result<Completion> {
        match self {
            CallEnd::Withheld(verdict) => keys.answer(verdict),
            CallEnd::Answered(result) => result,
            CallEnd::Skipped => {
                let message = "the group skipped this entry, or one that it was computed from, at \
                               an operator's request, since no state machine could apply it";
                Err(Error::rejected(Code::ApplyFailed, message))
            }
        }
    }
}

pub struct EntryReading<'a> {
    pub keys: &'a mut IdempotencyKeys,
    pub skips: Skips<'a>,
    pub now: Tick,
}

impl EntryReading<'_> {
    /// Gives the next entry to the keys. Returns what the state machine gets of it, and how a
    /// command ends that it does not get.
    ///
    /// A skipped entry uses up its keys, so the table does not depend on when a member has learned
    /// of the skip, and no retry brings the entry back.
    #[inline]
    pub fn follow(
        &mut self,
        entry: &Entry,
        content: &EntryContent<'_>,
    ) -> (Option<AppliedEntry>, Option<CallEnd>) {
        let Entry { index, term, .. } = *entry;
        let membership = self.skips.membership;
        let visible = |time_ms, is_effect, data: Bytes| {
            let machine_version = membership.machine_version_at(index);
            Some(AppliedEntry { index, term, machine_version, time_ms, is_effect, data })
        };
        match content {
            EntryContent::Command(command) => {
                let verdict = match &command.key {
                    Some(key) => self.keys.follow_command(index, key, self.now),
                    None => {
                        self.keys.pass(index);
                        KeyVerdict::New
                    }
                };
                if verdict != KeyVerdict::New {
                    return (None, Some(self.withhold(verdict)));
                }
                if membership.skipped.contains(&index) {
                    return (None, Some(CallEnd::Skipped));
                }
                (visible(command.time_ms, false, entry.data.slice(command.head_bytes..)), None)
            }
            EntryContent::Batch(batch) => {
                let is_void = self.skips.has_batch(index);
                self.keys.follow_batch(entry, batch, is_void, self.now);
                if is_void || batch.effect.is_empty() {
                    return (None, None);
                }
                (visible(batch.time_ms, true, entry.data.slice_ref(batch.effect)), None)
            }
            EntryContent::Tick(tick) => {
                self.keys.follow_tick(index, tick, self.now);
                (None, None)
            }
            EntryContent::Nothing | EntryContent::Comparison | EntryContent::Unknown => {
                self.keys.pass(index);
                (None, None)
            }
        }
    }

    /// How a request of the batch in `entry` ends.
    pub fn end_request(&self, entry: &Entry, answer: RequestAnswer<'_>) -> CallEnd {
        let Entry { index, term, .. } = *entry;
        let result = match answer {
            RequestAnswer::Repetition(first) => {
                return self.withhold(KeyVerdict::Repeated { first });
            }
            RequestAnswer::Rejection(code, message) => Err(Error::rejected(code, message)),
            _ if self.skips.has_batch(index) => return CallEnd::Skipped,
            RequestAnswer::Result(result) => {
                Ok(Completion { index, term, result: entry.data.slice_ref(result) })
            }
            RequestAnswer::Refusal(message) => Err(Refusal::new(message).into()),
        };
        CallEnd::Answered(result)
    }

    fn withhold(&self, verdict: KeyVerdict) -> CallEnd {
        match verdict {
            KeyVerdict::Repeated { first } if self.skips.has_call(first) => CallEnd::Skipped,
            _ => CallEnd::Withheld(verdict),
        }
    }
}
