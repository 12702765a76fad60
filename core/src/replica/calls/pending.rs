//! This node's pending proposals. Each completes exactly once.
//!
//! A proposal is queued until it can be dispatched (`leave`): to raft-rs if this replica leads,
//! otherwise in a message to the leader. It is dispatched under the current term, and can only be
//! appended in that term. Terms never decrease along a log, so once an entry of a later term is
//! applied, a proposal that was not applied before it never will be. It returns to the head of the
//! queue and is dispatched again: a leader change costs callers time, but causes no error. A
//! proposal is rejected only if it was never dispatched, or cannot be in any log. One that expects
//! a term is dispatched under no other, also when it has returned to the queue.
//!
//! The proposals of one replica are applied in the order in which they were made, except those that
//! fail. Therefore nothing is dispatched until all proposals of earlier terms are settled. Within
//! a term, the leader accepts none after a pending one that it lacks (`forwarded.rs`). So if one
//! was refused or never sent, the later ones are in no log either.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use bytes::{Bytes, BytesMut};

use crate::deliberate::{Bug, is_on};
use crate::replica::data::entry::{BLOCK_BYTES, Payload, ProposalForm, ProposalId};
use crate::replica::outbox::CompletedCalls;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{RaftId, Term};
use crate::types::message::Completion;

/// A proposal counts as long-waiting after this many sampling intervals.
const WAIT_SAMPLES: usize = 3;
/// A request is not sent again once this many leaders have died with it.
pub const LOST_LEADERS_MAX: u8 = 2;

/// The members that have neither answered nor refused a request.
#[derive(Clone, Copy, Default)]
pub struct LostLeaders {
    pub count: u8,
    /// The term in which the call began, or an earlier one.
    pub since: Term,
}

impl LostLeaders {
    /// A client also counts lost connections, which end no term. It may be back before the term of
    /// a dead leader has ended, so only the term of the next dispatch decides.
    fn are_too_many(self, term: Term) -> bool {
        self.count >= LOST_LEADERS_MAX && term >= self.since + Term::from(LOST_LEADERS_MAX)
    }
}

/// A proposal that has not been dispatched.
struct QueuedProposal<C> {
    payload: Payload,
    completion: C,
    deadline: u64,
    expected_term: Option<Term>,
    lost_leaders: LostLeaders,
}

impl<C> QueuedProposal<C> {
    fn allows(&self, term: Term) -> bool {
        self.expected_term.is_none_or(|expected| expected == term)
            && !self.lost_leaders.are_too_many(term)
    }

    /// Why it does not allow `term`.
    fn refusal(&self, term: Term) -> Error {
        if let Some(expected) = self.expected_term.filter(|expected| *expected != term) {
            let message = format!("the proposal expects term {expected}, but the term is {term}");
            return Error::rejected(Code::TermMismatch, message);
        }
        let message = "two leaders have died or were cut off while they had this request, so it \
                       is not sent again: it may be what makes `evaluate` crash";
        Error::rejected(Code::EvaluateFailed, message)
    }
}

/// Proposals that were dispatched together. Their sequence numbers are consecutive.
struct ProposalRun<C> {
    first_sequence: u64,
    slots: Vec<ProposalSlot<C>>,
    /// How many are still pending.
    open: usize,
    term: Term,
    /// The leader they went to; this replica's own id if it was the leader.
    to: RaftId,
    deadline_min: u64,
}

impl<C> ProposalRun<C> {
    /// The sequence number after its last slot.
    fn end(&self) -> u64 {
        self.first_sequence + self.slots.len() as u64
    }

    /// The sequence numbers of its pending proposals.
    fn pending(&self) -> impl DoubleEndedIterator<Item = u64> + '_ {
        let slots = self.slots.iter().enumerate().filter(|(_, slot)| slot.completion.is_some());
        slots.map(|(offset, _)| self.first_sequence + offset as u64)
    }
}

struct ProposalSlot<C> {
    completion: Option<C>,
    /// The data of its entry, kept for a retry.
    data: Bytes,
    /// The size of its payload.
    bytes: u32,
    /// It allows only the term of its run.
    expects_term: bool,
    lost_leaders: LostLeaders,
    deadline: u64,
}

pub struct PendingProposals<C> {
    queue: VecDeque<QueuedProposal<C>>,
    queue_bytes: u64,
    queue_deadline_min: u64,
    /// Whether a proposal in the queue may have an idempotency key.
    may_queue_keys: bool,
    runs: VecDeque<ProposalRun<C>>,
    /// The run of the last completed proposal. The next one is usually in the same run, since
    /// entries are applied in dispatch order.
    cursor: usize,
    next_sequence: u64,
    count: u64,
    bytes: u64,
    /// Total number of proposals made: now, and at each of the last samples, oldest first.
    made: u64,
    made_before: [u64; WAIT_SAMPLES + 1],
}

impl<C> PendingProposals<C> {
    /// `first_sequence` is the sequence number of the first proposal.
    pub fn new(first_sequence: u64) -> PendingProposals<C> {
        PendingProposals {
            queue: VecDeque::new(),
            queue_bytes: 0,
            queue_deadline_min: u64::MAX,
            may_queue_keys: false,
            runs: VecDeque::new(),
            cursor: 0,
            next_sequence: first_sequence,
            count: 0,
            bytes: 0,
            made: 0,
            made_before: Default::default(),
        }
    }

    /// Must be called at a fixed interval.
    pub fn sample(&mut self) {
        self.made_before.rotate_left(1);
        self.made_before[WAIT_SAMPLES] = self.made;
    }

    /// Whether fewer proposals have completed than had been made at the oldest sample.
    pub fn has_overdue(&self) -> bool {
        self.made - self.count < self.made_before[0]
    }

    /// The number of pending proposals.
    pub fn count(&self) -> u64 {
        self.count
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The total size of the queued payloads.
    pub fn queue_bytes(&self) -> u64 {
        self.queue_bytes
    }

    /// The sequence number of the next proposal to dispatch.
    pub fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    pub fn has_queued(&self) -> bool {
        !self.queue.is_empty()
    }

    pub fn enqueue(
        &mut self,
        payload: Payload,
        completion: C,
        deadline: u64,
        expected_term: Option<Term>,
        lost_leaders: LostLeaders,
    ) {
        self.count += 1;
        self.made += 1;
        self.may_queue_keys |= payload.has_key();
        self.bytes += payload.len() as u64;
        self.queue_bytes += payload.len() as u64;
        self.queue_deadline_min = self.queue_deadline_min.min(deadline);
        self.queue.push_back(QueuedProposal {
            payload,
            completion,
            deadline,
            expected_term,
            lost_leaders,
        });
    }

    /// Fails the next queued proposal if it must not be sent in `term`. Returns whether it has.
    pub fn reject_mismatch(&mut self, term: Term, done: &mut CompletedCalls<C>) -> bool {
        let Some(queued) = self.queue.pop_front_if(|it| !it.allows(term)) else { return false };
        self.count -= 1;
        self.bytes -= queued.payload.len() as u64;
        self.queue_bytes -= queued.payload.len() as u64;
        let error = queued.refusal(term);
        done.push((queued.completion, Err(error)));
        true
    }

    /// Dequeues the next proposals for dispatch: as many as fit into `bytes_max`, but at least one.
    /// It stops before one that does not allow the term. Returns the data of their entries. Short
    /// ones share a few buffers.
    pub fn dispatch(
        &mut self,
        raft_id: RaftId,
        boot: u64,
        (term, to): (Term, RaftId),
        form: ProposalForm,
        bytes_max: u64,
    ) -> Vec<Bytes> {
        assert!(!self.has_terms_below(term), "proposals are applied in the order of the calls");
        assert!(self.runs.back().is_none_or(|run| run.term <= term), "terms ascend");
        let are_all_queued = self.count == self.queue.len() as u64;
        assert_eq!(self.runs.is_empty(), are_all_queued, "a proposal is queued or dispatched");
        let mut count = 0;
        let mut bytes = 0;
        let mut short_bytes = 0;
        for queued in self.queue.iter().take_while(|queued| queued.allows(term)) {
            let entry_bytes = queued.payload.data_bytes_max();
            bytes += entry_bytes;
            if count > 0 && bytes as u64 > bytes_max {
                break;
            }
            count += 1;
            if !Payload::is_long(queued.payload.len()) {
                short_bytes += entry_bytes;
            }
        }
        let mut short = BytesMut::new();
        let mut data = Vec::with_capacity(count);
        let mut slots = Vec::with_capacity(count);
        let mut deadline_min = u64::MAX;
        let first_sequence = self.next_sequence;
        for queued in self.queue.drain(..count) {
            let id = ProposalId { raft_id, boot, sequence: self.next_sequence };
            self.next_sequence += 1;
            let bytes = queued.payload.len();
            self.queue_bytes -= bytes as u64;
            if !Payload::is_long(bytes) {
                let entry_bytes = queued.payload.data_bytes_max();
                if short.capacity() < entry_bytes {
                    short = BytesMut::with_capacity(short_bytes.min(BLOCK_BYTES).max(entry_bytes));
                }
                short_bytes -= entry_bytes;
            }
            let entry = queued.payload.dispatch(id, form, &mut short);
            deadline_min = deadline_min.min(queued.deadline);
            slots.push(ProposalSlot {
                completion: Some(queued.completion),
                data: entry.clone(),
                bytes: bytes as u32,
                expects_term: queued.expected_term.is_some(),
                lost_leaders: queued.lost_leaders,
                deadline: queued.deadline,
            });
            data.push(entry);
        }
        if self.queue.is_empty() {
            self.queue_deadline_min = u64::MAX;
        }
        if count > 0 {
            let run = ProposalRun { first_sequence, slots, open: count, term, to, deadline_min };
            self.runs.push_back(run);
        }
        data
    }

    /// The sequence number of the last pending proposal that was dispatched in `term`.
    pub fn last_pending(&self, term: Term) -> Option<u64> {
        self.runs.iter().rfind(|run| run.open > 0 && run.term == term)?.pending().next_back()
    }

    /// The first of `sequences` that is pending, and was sent to `leader`. No other may refuse it.
    pub fn first_pending(&self, sequences: &RangeInclusive<u64>, leader: RaftId) -> Option<u64> {
        let skipped = self.runs.partition_point(|run| run.end() <= *sequences.start());
        let runs = self.runs.range(skipped..).filter(|run| run.to == leader);
        let first =
            runs.flat_map(ProposalRun::pending).find(|sequence| sequence >= sequences.start())?;
        sequences.contains(&first).then_some(first)
    }

    /// Requeues, at the head, all proposals dispatched before `term`. None of their entries will be
    /// applied.
    pub fn take_back_terms(&mut self, term: Term) {
        if self.has_terms_below(term) {
            assert!(self.runs.iter().all(|run| run.term < term), "one term at a time");
            self.take_back_from(0);
        }
    }

    /// The dispatched proposals are requests, and will never be applied. A live leader refuses
    /// those that it holds, so each that went to another member counts a death.
    pub fn count_lost_leader(&mut self, own: RaftId) {
        let runs = self.runs.iter_mut().filter(|run| run.to != own);
        for slot in runs.flat_map(|run| &mut run.slots) {
            slot.lost_leaders.count = slot.lost_leaders.count.saturating_add(1);
        }
    }

    /// Puts the dispatched proposals from sequence number `first` on back at the head of the queue,
    /// in order. They must be in no log, now or later.
    pub fn take_back_from(&mut self, first: u64) {
        for run in self.runs.iter_mut().rev().take_while(|run| run.end() > first) {
            let kept = first.saturating_sub(run.first_sequence) as usize;
            for slot in run.slots.drain(kept..).rev() {
                let Some(completion) = slot.completion else { continue };
                run.open -= 1;
                let payload = Payload::take_back(&slot.data, slot.bytes as usize);
                self.queue_bytes += u64::from(slot.bytes);
                self.queue_deadline_min = self.queue_deadline_min.min(slot.deadline);
                self.queue.push_front(QueuedProposal {
                    payload,
                    completion,
                    deadline: slot.deadline,
                    expected_term: slot.expects_term.then_some(run.term),
                    lost_leaders: slot.lost_leaders,
                });
            }
        }
        self.drop_done_runs();
    }

    /// Fails everything in the queue. None of it can be in a log.
    pub fn reject_queued(
        &mut self,
        done: &mut CompletedCalls<C>,
        mut error: impl FnMut() -> Error,
    ) {
        for queued in self.queue.drain(..) {
            self.count -= 1;
            self.bytes -= queued.payload.len() as u64;
            done.push((queued.completion, Err(error())));
        }
        self.queue_bytes = 0;
        self.queue_deadline_min = u64::MAX;
    }

    /// Fails the queued proposals that have an idempotency key.
    pub fn reject_keyed(&mut self, done: &mut CompletedCalls<C>, error: impl Fn() -> Error) {
        if std::mem::take(&mut self.may_queue_keys) {
            self.reject_where(|queued| queued.payload.has_key(), done, error);
        }
    }

    /// Completes a proposal whose entry was applied, or that the leader refused.
    pub fn complete(
        &mut self,
        sequence: u64,
        done: &mut CompletedCalls<C>,
        result: Result<Completion>,
    ) {
        let Some(position) = self.find(sequence) else { return };
        self.cursor = position;
        let run = &mut self.runs[position];
        let slot = &mut run.slots[(sequence - run.first_sequence) as usize];
        if let Some(completion) = slot.completion.take() {
            run.open -= 1;
            self.count -= 1;
            self.bytes -= u64::from(slot.bytes);
            done.push((completion, result));
        }
        self.drop_done_runs();
    }

    /// Fails the dispatched proposals from sequence number `first` on.
    pub fn reject_from(&mut self, first: u64, done: &mut CompletedCalls<C>, error: &Error) {
        let runs = self.runs.iter().skip_while(|run| run.end() <= first);
        for sequence in
            Vec::from_iter(runs.flat_map(ProposalRun::pending).filter(|it| *it >= first))
        {
            self.complete(sequence, done, Err(error.clone()));
        }
    }

    /// Whether a proposal dispatched before `term` is still unsettled.
    pub fn has_terms_below(&self, term: Term) -> bool {
        self.runs.front().is_some_and(|run| run.term < term)
    }

    /// Fails all proposals dispatched under a term for which `applies` is true.
    pub fn complete_terms(
        &mut self,
        applies: impl Fn(Term) -> bool,
        done: &mut CompletedCalls<C>,
        mut error: impl FnMut() -> Error,
    ) {
        for run in &mut self.runs {
            // Terms ascend from run to run.
            if !applies(run.term) {
                break;
            }
            for slot in &mut run.slots {
                if let Some(completion) = slot.completion.take() {
                    self.count -= 1;
                    self.bytes -= u64::from(slot.bytes);
                    done.push((completion, Err(error())));
                }
            }
            run.open = 0;
        }
        self.drop_done_runs();
    }

    /// Whether a proposal has reached its deadline at tick `now`.
    pub fn is_late(&self, now: u64) -> bool {
        self.queue_deadline_min <= now
            || self.runs.iter().any(|run| run.open > 0 && run.deadline_min <= now)
    }

    /// Fails all proposals that have reached their deadline at tick `now`. `why` says what the
    /// group waits for.
    pub fn expire(&mut self, now: u64, why: &Error, done: &mut CompletedCalls<C>) {
        if self.queue_deadline_min <= now {
            let late = || why.prefixed("the proposal was not made in time");
            self.reject_where(|queued| queued.deadline <= now, done, late);
        }
        for run in self.runs.iter_mut().filter(|run| run.open > 0 && run.deadline_min <= now) {
            run.deadline_min = u64::MAX;
            for slot in run.slots.iter_mut().filter(|slot| slot.completion.is_some()) {
                if slot.deadline > now {
                    run.deadline_min = run.deadline_min.min(slot.deadline);
                } else if let Some(completion) = slot.completion.take() {
                    run.open -= 1;
                    self.count -= 1;
                    self.bytes -= u64::from(slot.bytes);
                    let error = if is_on(Bug::RejectWhatIsUnknown) {
                        why.prefixed("the proposal was not made in time")
                    } else {
                        let what = "the group did not apply the proposal in time, but still may";
                        Error { outcome: Outcome::Unknown, ..why.prefixed(what) }
                    };
                    done.push((completion, Err(error)));
                }
            }
            if run.open == 0 {
                run.slots = Vec::new();
            }
        }
        self.drop_done_runs();
    }

    fn reject_where(
        &mut self,
        is_rejected: impl Fn(&QueuedProposal<C>) -> bool,
        done: &mut CompletedCalls<C>,
        error: impl Fn() -> Error,
    ) {
        self.queue_deadline_min = u64::MAX;
        for queued in std::mem::take(&mut self.queue) {
            if !is_rejected(&queued) {
                self.queue_deadline_min = self.queue_deadline_min.min(queued.deadline);
                self.queue.push_back(queued);
                continue;
            }
            self.count -= 1;
            self.bytes -= queued.payload.len() as u64;
            self.queue_bytes -= queued.payload.len() as u64;
            done.push((queued.completion, Err(error())));
        }
    }

    fn find(&self, sequence: u64) -> Option<usize> {
        let holds = |position: usize| {
            let run = self.runs.get(position)?;
            let offset = sequence.checked_sub(run.first_sequence)?;
            (offset < run.slots.len() as u64).then_some(position)
        };
        holds(self.cursor).or_else(|| holds(self.cursor + 1)).or_else(|| {
            let after = self.runs.partition_point(|run| run.first_sequence <= sequence);
            holds(after.checked_sub(1)?)
        })
    }

    /// Frees completed runs.
    fn drop_done_runs(&mut self) {
        if let Some(run) = self.runs.get_mut(self.cursor).filter(|run| run.open == 0) {
            run.slots = Vec::new();
        }
        while self.runs.front().is_some_and(|run| run.open == 0) {
            self.runs.pop_front();
            self.cursor = self.cursor.saturating_sub(1);
        }
        while self.runs.back().is_some_and(|run| run.open == 0) {
            self.runs.pop_back();
        }
        debug_assert!(self.is_count_consistent(), "a proposal was lost, or counted twice");
    }

    /// Whether `count` matches the pending proposals. Always true if there are many runs, because
    /// this is asserted for every entry.
    fn is_count_consistent(&self) -> bool {
        let open = || self.runs.iter().map(|run| run.open).sum::<usize>();
        self.runs.len() > 64 || self.count == (self.queue.len() + open()) as u64
    }
}
