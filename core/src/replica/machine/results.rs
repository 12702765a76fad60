//! Notices an `apply` that is not deterministic, by its results.
//!
//! Each member hashes the results and refusals of fixed ranges of indexes, and sends the new hashes
//! to the others. Two members compare a range if both have applied the same entries of it. The one
//! that is ahead can do so, and answers a difference with its own hashes.
//!
//! A difference stands until one of the two members starts again, or restores a snapshot.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use twox_hash::XxHash3_64;

use super::queue::SubmittedEntry;
use crate::replica::context::Context;
use crate::replica::data::snapshot::FORMATION_INDEX;
use crate::replica::members::Members;
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, Index, RaftId};
use crate::types::message::{PeerMessage, ResultHashes};
use crate::types::refusal::EntryResult;

/// Members compare hashes, so neither this nor the function of `add` may change.
const RANGE_ENTRIES: u64 = 256;
/// A member that lags by more ranges than these is not compared until it has caught up.
const RANGES_MAX: usize = 4_096;

#[derive(Debug, Default)]
pub struct ResultComparison {
    /// The state machine was opened or restored with the entries up to here.
    since: Index,
    /// The last entry that was hashed.
    through: Index,
    /// The last one is of the range with `through`.
    hashes: VecDeque<u32>,
    /// The others lack the hashes from this range on.
    unsent: Option<u64>,
    differences: BTreeMap<RaftId, Difference>,
}

#[derive(Debug)]
struct Difference {
    /// The `start` and `since` of the other member.
    run: (u64, Index),
    entries: RangeInclusive<Index>,
}

impl ResultComparison {
    /// The others may remember a difference from an earlier state. A message ends that, even one
    /// without hashes.
    pub fn new(since: Index) -> ResultComparison {
        let unsent = (since > FORMATION_INDEX).then_some(u64::MAX);
        ResultComparison { since, through: since, unsent, ..Default::default() }
    }

    pub fn add<C>(&mut self, cx: &Context<C>, entries: &[SubmittedEntry], results: &[EntryResult]) {
        if !is_compared(cx) {
            return;
        }
        for (entry, result) in entries.iter().zip(results).filter(|(it, _)| it.is_compared) {
            let range = entry.index / RANGE_ENTRIES;
            if self.hashes.is_empty() || range > self.last_range() {
                let count = (range - self.last_range()).clamp(1, RANGES_MAX as u64) as usize;
                self.hashes.drain(..(self.hashes.len() + count).saturating_sub(RANGES_MAX));
                self.hashes.extend(std::iter::repeat_n(0, count));
            }
            self.through = entry.index;
            self.note_unsent(range);
            let hash = match result {
                Ok(result) if result.is_empty() => continue,
                Ok(result) => XxHash3_64::oneshot_with_seed(entry.index, result),
                Err(it) => XxHash3_64::oneshot_with_seed(!entry.index, it.message().as_bytes()),
            };
            *self.hashes.back_mut().expect("its range has begun") ^= hash as u32;
        }
    }

    fn last_range(&self) -> u64 {
        self.through / RANGE_ENTRIES
    }

    fn note_unsent(&mut self, range: u64) {
        self.unsent = Some(self.unsent.map_or(range, |first| first.min(range)));
    }

    pub fn is_idle<C>(&self, cx: &Context<C>) -> bool {
        self.unsent.is_none() || !is_compared(cx)
    }

    /// Sends the new hashes once per election timeout, or sooner if they are many.
    pub fn tick<C>(&mut self, cx: &mut Context<C>, members: &Members) {
        let membership = members.membership();
        self.differences.retain(|member, _| membership.get(*member).is_some());
        let Some(first) = self.unsent else { return };
        let count = ((self.last_range() + 1).saturating_sub(first) as usize).min(self.hashes.len());
        if !cx.clock.is_election_tick() && count < RANGES_MAX / 16 {
            return;
        }
        self.unsent = None;
        if !is_compared(cx) || membership.feature_level < FEATURE_LEVEL_EFFECTS {
            return;
        }
        let hashes = ResultHashes {
            start: cx.options.jitter.wrapping_add(cx.options.boot_counter),
            since: self.since,
            through: self.through,
            hashes: self.hashes.range(self.hashes.len() - count..).copied().collect(),
        };
        let own = cx.raft_id();
        for to in membership.full_ids().filter(|id| *id != own) {
            members.send(cx, to, PeerMessage::ResultHashes(Box::new(hashes.clone())));
        }
    }

    pub fn on_hashes<C>(
        &mut self,
        cx: &Context<C>,
        members: &Members,
        from: RaftId,
        theirs: &ResultHashes,
    ) {
        let run = (theirs.start, theirs.since);
        if self.differences.get(&from).is_some_and(|known| known.run == run) {
            return;
        }
        self.differences.remove(&from);
        let Some(range) = self.first_different_range(theirs) else { return };
        self.note_unsent(range);
        let last = ((range + 1) * RANGE_ENTRIES - 1).min(self.through);
        let entries = (range * RANGE_ENTRIES).max(self.since + 1)..=last;
        tracing::error!(
            group = cx.group_id(),
            peer = members.node_of(from),
            "the results of `apply` differ between the members, within the entries {} to {last}: \
             it is not deterministic",
            entries.start()
        );
        self.differences.insert(from, Difference { run, entries });
    }

    fn first_different_range(&self, theirs: &ResultHashes) -> Option<u64> {
        let begun_after = self.since.max(theirs.since);
        let ended_at = self.through.min(theirs.through);
        let has_same_entries = |range: u64| {
            (self.since == theirs.since || range * RANGE_ENTRIES > begun_after)
                && (self.through == theirs.through || (range + 1) * RANGE_ENTRIES <= ended_at + 1)
        };
        let own =
            |range| self.hashes.iter().nth_back(self.last_range().checked_sub(range)? as usize);
        let ranges = (0..=theirs.through / RANGE_ENTRIES).rev().zip(theirs.hashes.iter().rev());
        let differs = |(range, hash): &(u64, &u32)| {
            has_same_entries(*range) && own(*range).is_some_and(|own| own != *hash)
        };
        ranges.filter(differs).map(|(range, _)| range).last()
    }

    pub fn has_difference(&self) -> bool {
        !self.differences.is_empty()
    }

    pub fn describe(&self, members: &Members) -> String {
        let described = self.differences.iter().filter_map(|(member, difference)| {
            let (first, last) = difference.entries.clone().into_inner();
            Some(format!(
                "node {}, within the entries {first} to {last}",
                members.node_of(*member)?
            ))
        });
        Vec::from_iter(described).join("; ")
    }
}

/// The results of the library's own state machines may differ between its releases and languages.
fn is_compared<C>(cx: &Context<C>) -> bool {
    let is_plain = !cx.options.evaluates_at(0) && !cx.is_witness();
    is_plain && !cx.options.is_built_in && cx.class_fit.is_none()
}
