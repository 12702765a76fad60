//! A member that is about to be removed rejects new proposals and lets its pending ones finish,
//! because it will not learn the outcome of any entry after its removal.
//!
//! The leader asks for that pause when a step is otherwise ready, and waits for it for at most one
//! election timeout. The pause ends by itself after two, since the step may never be made.

use crate::replica::data::clock::{Clock, Tick};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::RaftId;

const PAUSE_ELECTIONS: u64 = 2;

#[derive(Default)]
pub struct Pauses {
    /// The end of this member's own pause.
    until: Tick,
    owes_answer: bool,
    /// The pauses that this replica has asked for as the leader.
    asked: Vec<Asked>,
}

struct Asked {
    member: RaftId,
    at: Tick,
    has_answered: bool,
}

impl Pauses {
    pub fn pause(&mut self, clock: &Clock) {
        (self.until, self.owes_answer) = (clock.deadline(clock.elections(PAUSE_ELECTIONS)), true);
    }

    pub fn check_not_paused(&self, now: Tick) -> Result<()> {
        if now >= self.until {
            return Ok(());
        }
        let message = "this replica is about to be removed from the group: use another member";
        Err(Error::rejected(Code::Busy, message))
    }

    pub fn owes_answer(&self) -> bool {
        self.owes_answer
    }

    /// True once in a pause, when no proposal is left.
    pub fn take_answer(&mut self, now: Tick, has_proposals: bool) -> bool {
        self.owes_answer &= now < self.until;
        !has_proposals && std::mem::take(&mut self.owes_answer)
    }

    /// True once for each pause of a member.
    pub fn must_ask(&mut self, clock: &Clock, member: RaftId) -> bool {
        self.asked.retain(|asked| clock.since(asked.at) < clock.elections(PAUSE_ELECTIONS));
        let is_new = self.asked.iter().all(|asked| asked.member != member);
        if is_new {
            self.asked.push(Asked { member, at: clock.now(), has_answered: false });
        }
        is_new
    }

    pub fn on_paused(&mut self, member: RaftId) {
        for asked in self.asked.iter_mut().filter(|asked| asked.member == member) {
            asked.has_answered = true;
        }
    }

    pub fn is_awaited(&self, clock: &Clock, member: RaftId) -> bool {
        let is_open = |asked: &Asked| !asked.has_answered && !clock.has_lasted(asked.at);
        self.asked.iter().any(|asked| asked.member == member && is_open(asked))
    }
}
