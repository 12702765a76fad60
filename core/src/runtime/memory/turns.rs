//! A pool for what exceeds a group's share. A group holds one such item at a time, and the groups
//! that wait are served in the order in which they have asked.
//!
//! A caller may give up while its group waits, and never take the turn. So turns that are not taken
//! yet reserve only half of the pool, and any group may take what is free.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::os::lock::{Mutex, MutexGuard};
use crate::types::ids::GroupKey;

/// So many groups hold a turn at once, however large their items are. Fewer that are stuck do not
/// stop the others.
const HOLDERS_MIN: u64 = 4;

pub(crate) type Notify = Arc<dyn Fn(GroupKey) + Send + Sync>;

pub(super) struct Turns {
    /// A turn is granted while less is used, so the last one may exceed it.
    bytes_max: u64,
    state: Mutex<State>,
    notify: Notify,
}

#[derive(Default)]
struct State {
    claims: BTreeMap<GroupKey, Claim>,
    /// The groups that wait, by ticket.
    queue: BTreeMap<u64, GroupKey>,
    last_ticket: u64,
    used_bytes: u64,
    /// What the turns that are not taken yet have of `used_bytes`.
    granted_bytes: u64,
}

struct Claim {
    bytes: u64,
    stage: Stage,
    /// It was made, repeated or granted since the last [`Turns::expire`].
    is_recent: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting {
        ticket: u64,
    },
    /// No caller waits at the moment. The next one resumes this place, unless it has expired.
    Paused {
        ticket: u64,
    },
    /// The room is reserved, and the group has yet to take it.
    Granted,
    Held,
}

impl Turns {
    /// `notify` is called for each group whose turn has come.
    pub(super) fn new(bytes_max: u64, notify: Notify) -> Turns {
        Turns { bytes_max, state: Mutex::default(), notify }
    }

    /// Whether a group without a turn may take one.
    pub(super) fn is_free(&self) -> bool {
        self.state.lock().used_bytes < self.bytes_max
    }

    /// Whether [`Turns::take`] would succeed.
    pub(super) fn admits(&self, key: GroupKey, can_progress: bool) -> bool {
        self.state.lock().admits(key, self.limit_bytes(can_progress))
    }

    /// Joins the queue, or keeps the group's place in it.
    pub(super) fn ask(&self, key: GroupKey, bytes: u64) {
        let mut state = self.state.lock();
        state.join(key, bytes);
        self.advance(state);
    }

    /// Takes the group's turn or a free one, until [`Turns::leave`]. A group that cannot progress
    /// would hold it for long, and so finds only half of the pool.
    pub(super) fn take(&self, key: GroupKey, bytes: u64, can_progress: bool) -> bool {
        let mut state = self.state.lock();
        if !state.admits(key, self.limit_bytes(can_progress)) {
            return false;
        }
        self.remove(&mut state, key);
        let claim = Claim { bytes, stage: Stage::Held, is_recent: true };
        state.used_bytes += self.counted(&claim);
        state.claims.insert(key, claim);
        self.advance(state);
        true
    }

    /// Gives up the group's turn, or its place in the queue.
    pub(super) fn leave(&self, key: GroupKey) {
        let mut state = self.state.lock();
        self.remove(&mut state, key);
        self.advance(state);
    }

    /// Lets the other groups pass until this one asks again. A turn that it has stays.
    pub(super) fn stop_waiting(&self, key: GroupKey) {
        let State { claims, queue, .. } = &mut *self.state.lock();
        let Some(claim) = claims.get_mut(&key) else { return };
        if let Stage::Waiting { ticket } = claim.stage {
            queue.remove(&ticket);
            (claim.stage, claim.is_recent) = (Stage::Paused { ticket }, true);
        }
    }

    /// The group has found room for `bytes` elsewhere. It no longer waits, unless for more.
    pub(super) fn withdraw(&self, key: GroupKey, bytes: u64) {
        let mut state = self.state.lock();
        if state.claims.get(&key).is_some_and(|it| it.stage != Stage::Held && it.bytes <= bytes) {
            self.remove(&mut state, key);
            self.advance(state);
        }
    }

    /// Drops the groups that, since the last call, have neither asked again nor taken the turn that
    /// they had.
    pub(super) fn expire(&self) {
        let mut state = self.state.lock();
        let mut expired = Vec::new();
        for (key, claim) in &mut state.claims {
            if !std::mem::take(&mut claim.is_recent) && claim.stage != Stage::Held {
                expired.push(*key);
            }
        }
        expired.into_iter().for_each(|key| self.remove(&mut state, key));
        self.advance(state);
    }

    pub(super) fn notify(&self, key: GroupKey) {
        (self.notify)(key);
    }

    fn limit_bytes(&self, can_progress: bool) -> u64 {
        self.bytes_max / if can_progress { 1 } else { 2 }
    }

    fn counted(&self, claim: &Claim) -> u64 {
        claim.bytes.min(self.bytes_max.div_ceil(HOLDERS_MIN))
    }

    fn remove(&self, state: &mut State, key: GroupKey) {
        let Some(claim) = state.claims.remove(&key) else { return };
        match claim.stage {
            Stage::Waiting { ticket } => drop(state.queue.remove(&ticket)),
            Stage::Paused { .. } => {}
            Stage::Granted => {
                state.granted_bytes -= self.counted(&claim);
                state.used_bytes -= self.counted(&claim);
            }
            Stage::Held => state.used_bytes -= self.counted(&claim),
        }
    }

    /// Grants turns while there is room.
    fn advance(&self, mut state: MutexGuard<'_, State>) {
        let mut granted = Vec::new();
        while state.used_bytes < self.bytes_max && state.granted_bytes < self.bytes_max / 2 {
            let Some((_, key)) = state.queue.pop_first() else { break };
            let Some(claim) = state.claims.get_mut(&key) else { continue };
            (claim.stage, claim.is_recent) = (Stage::Granted, true);
            let bytes = self.counted(claim);
            state.used_bytes += bytes;
            state.granted_bytes += bytes;
            granted.push(key);
        }
        drop(state);
        granted.into_iter().for_each(|key| self.notify(key));
    }
}

impl State {
    fn admits(&self, key: GroupKey, bytes_max: u64) -> bool {
        match self.claims.get(&key).map(|claim| claim.stage) {
            Some(Stage::Granted) => true,
            Some(Stage::Held) => false,
            Some(Stage::Waiting { .. } | Stage::Paused { .. }) | None => {
                self.used_bytes < bytes_max
            }
        }
    }

    fn join(&mut self, key: GroupKey, bytes: u64) {
        let ticket = match self.claims.get(&key).map(|claim| claim.stage) {
            Some(Stage::Waiting { ticket } | Stage::Paused { ticket }) => ticket,
            // Asking does not prolong a turn, or a group that cannot use it would keep it for good.
            Some(Stage::Granted | Stage::Held) => return,
            None => {
                self.last_ticket += 1;
                self.last_ticket
            }
        };
        self.queue.insert(ticket, key);
        self.claims.insert(key, Claim { bytes, stage: Stage::Waiting { ticket }, is_recent: true });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The groups 1 to 4 hold the pool. Also returns the groups that were notified.
    fn full() -> (Turns, Arc<Mutex<Vec<GroupKey>>>) {
        let notified = Arc::new(Mutex::new(Vec::new()));
        let list = notified.clone();
        let turns = Turns::new(100, Arc::new(move |key| list.lock().push(key)));
        assert!((1..=4).all(|key| turns.take(key, 1_000, true)));
        (turns, notified)
    }

    #[test]
    fn a_group_that_has_had_its_turn_waits_behind_the_others() {
        let (turns, notified) = full();
        [6, 5].into_iter().for_each(|key| turns.ask(key, 50));
        turns.leave(1);
        turns.ask(1, 50);
        assert_eq!([1, 2, 5, 6].map(|key| turns.take(key, 50, true)), [false, false, false, true]);
        [2, 3].into_iter().for_each(|key| turns.leave(key));
        assert_eq!(*notified.lock(), [6, 5, 1]);
    }

    #[test]
    fn groups_that_stop_asking_lose_their_places_together_and_an_unused_turn_ends() {
        let (turns, notified) = full();
        (5..100).for_each(|key| turns.ask(key, 50));
        turns.leave(1);
        for _ in 0..2 {
            [5, 99].into_iter().for_each(|key| turns.ask(key, 50));
            turns.expire();
        }
        assert_eq!(*notified.lock(), [5, 99]);
        assert!(!turns.admits(5, true) && turns.admits(99, true) && !turns.is_free());
    }

    #[test]
    fn turns_that_nobody_takes_leave_half_of_the_pool_to_the_others() {
        let (turns, notified) = full();
        (5..100).for_each(|key| turns.ask(key, 50));
        (1..=4).for_each(|key| turns.leave(key));
        assert_eq!(*notified.lock(), [5, 6]);
        assert_eq!([99, 100, 101].map(|key| turns.take(key, 50, true)), [true, true, false]);
    }

    #[test]
    fn a_group_that_no_longer_waits_gets_no_turn_but_keeps_one_that_it_has() {
        let (turns, notified) = full();
        (5..8).for_each(|key| turns.ask(key, 50));
        turns.leave(1);
        [2, 5, 6].into_iter().for_each(|key| turns.stop_waiting(key));
        assert!(turns.admits(5, true) && !turns.is_free());
        turns.leave(3);
        assert_eq!(*notified.lock(), [5, 7]);
    }

    #[test]
    fn a_group_whose_wait_has_ended_resumes_its_place_unless_that_has_expired() {
        let (turns, notified) = full();
        (5..8).for_each(|key| turns.ask(key, 50));
        turns.stop_waiting(5);
        turns.expire();
        turns.stop_waiting(6);
        turns.ask(7, 50);
        turns.expire();
        (5..7).for_each(|key| turns.ask(key, 50));
        (1..=2).for_each(|key| turns.leave(key));
        assert_eq!(*notified.lock(), [6, 7]);
    }

    #[test]
    fn a_group_that_has_found_room_elsewhere_passes_its_turn_on() {
        let (turns, notified) = full();
        [5, 6].into_iter().for_each(|key| turns.ask(key, 50));
        turns.leave(1);
        turns.withdraw(2, 1_000);
        turns.withdraw(5, 49);
        assert_eq!(*notified.lock(), [5]);
        turns.withdraw(5, 50);
        assert_eq!(*notified.lock(), [5, 6]);
    }
}
