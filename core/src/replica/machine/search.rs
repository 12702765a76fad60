//! The search for a member that can send its state to one that has lost its own.
//!
//! The log of such a member is complete, so it keeps the log, votes, and acknowledges entries. It
//! asks another member for a snapshot that ends within its own log, and its state machine continues
//! from there. raft-rs would replace the log by the leader's snapshot instead, and acknowledge
//! nothing before that has arrived: with one more member away, the group would stop.

use crate::replica::context::Context;
use crate::replica::data::clock::{Clock, Tick};
use crate::replica::data::snapshot::SnapshotMeta;
use crate::replica::members::Roster;
use crate::types::ids::{Index, RaftId};
use crate::types::message::PeerMessage;

/// A silent member may be busy sending. The next one is asked after this many election timeouts,
/// doubling each time, so that a long transfer is not duplicated repeatedly.
const TIMEOUT_ELECTIONS: u64 = 5;
/// The pauses after states that could not be restored, in election timeouts. The last is repeated.
const UNUSABLE_PAUSE_ELECTIONS: [u64; 3] = [2, 8, 32];
/// From the second on, a pause is at least this many times as long as the attempt before it, up to
/// this many election timeouts. So a large state takes only a part of the link.
const PAUSE_PER_ATTEMPT: u64 = 3;
const PAUSE_ELECTIONS_MAX: u64 = 600;

#[derive(Debug, Default)]
pub struct StateSearch {
    /// The member that was asked last, and since when.
    asked: RaftId,
    asked_since: Tick,
    /// That member has said that it has no state to give.
    is_refused: bool,
    /// How many members were given up because they were silent.
    silent_count: u32,
    ask_at: Tick,
    /// How many states in a row could not be restored, and the end of the pause after the last.
    unusable: Option<(usize, Tick)>,
    /// A snapshot that has arrived, and waits until the log is known to be committed up to it.
    offer: Option<SnapshotMeta>,
}

impl StateSearch {
    pub fn offer(&self) -> Option<&SnapshotMeta> {
        self.offer.as_ref()
    }

    pub fn on_offer(&mut self, state: SnapshotMeta) {
        self.offer = Some(state);
    }

    pub fn take_offer(&mut self, commit_index: Index) -> Option<SnapshotMeta> {
        self.offer.take_if(|offer| offer.index <= commit_index)
    }

    pub fn on_answered(&mut self) {
        self.silent_count = 0;
    }

    /// A state has arrived, and could not be restored. The next one probably cannot either.
    pub fn on_unusable(&mut self, clock: &Clock) {
        let (count, attempt_ticks) = self
            .unusable
            .map_or((0, 0), |(count, until)| (count, clock.now().saturating_sub(until)));
        let elections = UNUSABLE_PAUSE_ELECTIONS[count.min(UNUSABLE_PAUSE_ELECTIONS.len() - 1)];
        let pause_ticks = (PAUSE_PER_ATTEMPT * attempt_ticks)
            .clamp(clock.elections(elections), clock.elections(PAUSE_ELECTIONS_MAX));
        self.unusable = Some((count + 1, clock.now() + pause_ticks));
    }

    pub fn on_restored(&mut self) {
        self.unusable = None;
    }

    /// The member that was asked has no state either. The next one is asked at the next tick.
    pub fn on_refused(&mut self, now: Tick, from: RaftId) {
        if self.asked == from {
            self.is_refused = true;
            self.ask_at = now + 1;
        }
    }

    /// Asks once per election timeout.
    pub fn ask<C>(&mut self, cx: &mut Context<C>, roster: &Roster<'_>) {
        let is_paused = self.unusable.is_some_and(|(_, until)| cx.now() < until);
        if self.offer.is_some() || cx.now() < self.ask_at || is_paused {
            return;
        }
        let Some(to) = self.choose(roster) else { return };
        let index = roster.consensus.log().compacted_index().max(cx.meta.repaired_index);
        self.ask_at = cx.now() + cx.clock.elections(1);
        roster.members.send(cx, to, PeerMessage::StateWanted { index });
    }

    /// Stays with the same member as long as it responds, since a transfer may take long. Followers
    /// do not hear from each other, so a silent one may be healthy.
    fn choose(&mut self, roster: &Roster<'_>) -> Option<RaftId> {
        let asked = self.asked;
        let clock = roster.clock;
        let grace_ticks = clock.elections(TIMEOUT_ELECTIONS << self.silent_count.min(10));
        let others = roster.membership().full_members().filter(|member| {
            let is_reachable = roster.peers().dial_failure(member.node_id).is_none();
            member.raft_id() != roster.own_id && (is_reachable || roster.answers(member.raft_id()))
        });
        let others: Vec<RaftId> = others.map(|member| member.raft_id()).collect();
        let may_send = others.contains(&asked) && !self.is_refused;
        if may_send && (roster.answers(asked) || clock.since(self.asked_since) < grace_ticks) {
            return Some(asked);
        }
        let in_turn = others.iter().filter(|id| **id > asked).chain(&others).copied();
        let mut in_turn = in_turn.filter(|id| *id != asked || others.len() == 1);
        let first = in_turn.clone().next();
        // At first it waits for the leader, but it may be cut off from that.
        let has_timed_out = asked != RaftId::NONE || clock.now() >= grace_ticks;
        let next = if self.is_refused {
            first?
        } else if let Some(answering) = in_turn.find(|id| roster.answers(*id)) {
            answering
        } else if has_timed_out {
            first?
        } else {
            return None;
        };
        self.asked = next;
        self.asked_since = clock.now();
        self.is_refused = false;
        self.silent_count += u32::from(may_send);
        Some(next)
    }
}
