//! The leader turns the requests that wait into one entry, with `evaluate`.
//!
//! An effect is applied only to the state from which it was computed. So a batch begins when the
//! state machine has applied the whole log, and is appended only if the log and the term are still
//! the same. Every answer of the batch, even a failure, is in that entry, and so reaches no caller
//! before it is committed.
//!
//! The requests stay at the head of the leader's queue until their entry is appended. To give up a
//! batch is therefore enough to have them evaluated again, or refused with the rest of the queue.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::proposing::CallHandler;
use crate::deliberate::{Bug, is_on};
use crate::machine::standing::ClassFit;
use crate::machine::{Batch, Evaluation};
use crate::replica::consensus::Proposer;
use crate::replica::context::Context;
use crate::replica::data::batch_entry::{BatchEntry, RequestAnswer};
use crate::replica::data::effect::{BATCH_ENTRIES_MAX, MachineWork};
use crate::replica::data::entry::{ProposalId, WAKE, has_key, read_key};
use crate::replica::data::key_table::{KeyPlace, KeyVerdict};
use crate::replica::data::membership::MemberRecord;
use crate::replica::members::Roster;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Term};
use crate::types::message::Completion;
use crate::types::refusal::Refusal;
use crate::types::report::{LeaderFitness, MemberReport};

const REQUESTS_MAX: usize = BATCH_ENTRIES_MAX as usize;
/// A batch ends before its requests exceed this, but has at least one.
const REQUESTS_BYTES_MAX: u64 = 1 << 20;

/// The library's own state machines divide their effects to fit this, whatever the options are.
const PARTS_BYTES_MAX: u64 = 1 << 20;

pub struct Evaluator {
    batch: Option<Box<OpenBatch>>,
    /// Set until the state machine has answered, even if the batch is given up: at how many ticks
    /// its `evaluate` was seen running.
    running_ticks: Option<u64>,
    /// It falls after a batch that fails or is answered in part, and rises after a whole one.
    requests_max: usize,
}

struct OpenBatch {
    term: Term,
    /// That of its entry.
    index: Index,
    time_ms: u64,
    /// One for each request at the head of the queue: what its key has decided, unless it goes to
    /// `evaluate`.
    withheld: Vec<Option<Withheld>>,
    /// Set once the answers are known.
    entry: Option<AnsweredBatch>,
}

enum Withheld {
    Repetition(KeyPlace),
    Rejection(Box<Error>),
}

struct AnsweredBatch {
    /// How many requests at the head of the queue it answers.
    count: usize,
    data: Bytes,
    /// Whether it rejects the wake-up.
    has_failed: bool,
}

impl OpenBatch {
    /// How many of its requests go to `evaluate`.
    fn offered_count(&self) -> usize {
        self.withheld.iter().filter(|withheld| withheld.is_none()).count()
    }
}

impl Evaluator {
    pub fn new() -> Evaluator {
        Evaluator { batch: None, running_ticks: None, requests_max: REQUESTS_MAX }
    }

    pub fn is_idle(&self) -> bool {
        self.batch.is_none() && self.running_ticks.is_none()
    }

    /// Whether any entry that is appended now makes the leader evaluate a batch again.
    pub fn has_batch(&self) -> bool {
        self.batch.is_some()
    }

    /// The size of an entry that waits for room in the log.
    pub fn entry_bytes(&self) -> u64 {
        let entry = self.batch.as_ref().and_then(|batch| batch.entry.as_ref());
        entry.map_or(0, |entry| entry.data.len() as u64)
    }

    /// Whether the state machine has yet to begin `evaluate`, or hangs in it.
    pub fn is_delayed<C>(&self, cx: &Context<C>) -> bool {
        self.running_ticks == Some(0) || self.hangs(cx)
    }

    pub fn hangs<C>(&self, cx: &Context<C>) -> bool {
        let ticks_max = || cx.clock.ticks(cx.options.group.evaluate_timeout_ms);
        self.running_ticks.is_some_and(|ticks| ticks > ticks_max())
    }

    /// Gives up the batch. Returns how many requests at the head of the queue it had.
    pub fn give_up(&mut self) -> usize {
        self.batch.take().map_or(0, |batch| batch.withheld.len())
    }
}

impl<C> CallHandler<'_, C> {
    /// Whether this leader can take the next step with its requests, given room in its log.
    pub(super) fn can_evaluate(&self) -> bool {
        let evaluator = &self.calls.evaluator;
        if let Some(batch) = &evaluator.batch {
            return batch.entry.is_some();
        }
        evaluator.is_idle()
            && self.machine.has_state()
            && !self.machine.is_replaying_keys()
            && !self.waits_for_older_class()
            && (self.machine.applied() == self.consensus.last_index()
                || is_on(Bug::EvaluateAheadOfTheState))
    }

    /// A migration waits while a voter answers that may lead without one, and so soon does.
    fn waits_for_older_class(&self) -> bool {
        if self.cx.class_fit != Some(ClassFit::Migrates) {
            return false;
        }
        let roster = Roster::new(self.cx, self.consensus, self.members);
        let may_lead = |report: &MemberReport| report.rank.fitness > LeaderFitness::Drained;
        let voters = roster.membership().full_voters().map(MemberRecord::raft_id);
        let mut others = voters.filter(|id| *id != roster.own_id);
        others.any(|id| roster.report_of_peer(id).map_or(roster.is_new_leader(), may_lead))
    }

    /// Appends the batch that is answered, or begins one.
    pub(super) fn advance_evaluation(&mut self) {
        if let Some(batch) = self.calls.evaluator.batch.take() {
            return self.append_batch(*batch);
        }
        self.queue_own_requests();
        let requests_max = self.calls.evaluator.requests_max;
        let has_keys = self
            .calls
            .forwarded
            .next(requests_max, REQUESTS_BYTES_MAX)
            .any(|(_, data)| has_key(data));
        // The keys are checked by the limits of this leader's tick, so that is applied first.
        if self.calls.forwarded.is_empty() || has_keys && self.append_due_tick() {
            return;
        }
        let (withheld, requests) = self.check_keys();
        let term = self.consensus.term();
        let index = self.consensus.last_index() + 1;
        let time_ms = self.cx.time_ms;
        let batch = OpenBatch { term, index, time_ms, withheld, entry: None };
        self.calls.evaluator.batch = Some(Box::new(batch));
        if requests.is_empty() {
            return self.answer(&[], std::iter::empty());
        }
        let machine_version = self.members.membership().machine_version();
        let batch = Batch { index, term, machine_version, time_ms, requests };
        self.calls.evaluator.running_ticks = Some(0);
        self.cx.outbox.submit(MachineWork::Evaluate { batch });
    }

    /// This member's requests join the queue when the last of them have left it. So they take turns
    /// with the followers', and those that time out before their turn are rejected.
    fn queue_own_requests(&mut self) {
        let own = self.cx.raft_id();
        if !self.may_dispatch_own() || self.calls.forwarded.has_any_of(own) {
            return;
        }
        let term = self.consensus.term();
        let boot = self.calls.boot;
        let form = self.forwarded_form();
        let proposals = &mut self.calls.proposals;
        if proposals.reject_mismatch(term, self.cx.outbox.completions()) {
            return;
        }
        let first = proposals.next_sequence();
        let data = proposals.dispatch(own, boot, (term, own), form, REQUESTS_BYTES_MAX);
        for (data, sequence) in data.into_iter().zip(first..) {
            self.calls.forwarded.push(ProposalId { raft_id: own, boot, sequence }, data);
        }
    }

    /// Decides on the keys at the head of the queue. Also returns the payloads for `evaluate`.
    ///
    /// The batch ends before a key that is new within it, whose first call has no outcome yet.
    fn check_keys(&self) -> (Vec<Option<Withheld>>, Vec<Bytes>) {
        let keys = self.machine.keys();
        let requests_max = self.calls.evaluator.requests_max;
        let mut new_keys = BTreeSet::new();
        let mut withheld = Vec::new();
        let mut payloads = Vec::new();
        for (_, data) in self.calls.forwarded.next(requests_max, REQUESTS_BYTES_MAX) {
            let key = read_key(data);
            if key.is_some_and(|key| new_keys.contains(&key.id))
                && !is_on(Bug::EvaluateAKeyTwiceInABatch)
            {
                break;
            }
            let verdict = key.map(|key| keys.table().verdict(&key, new_keys.len()));
            withheld.push(match verdict {
                None | Some(KeyVerdict::New) => {
                    new_keys.extend(key.map(|key| key.id));
                    payloads.push(data.slice(head_of(data).len()..));
                    None
                }
                Some(KeyVerdict::Repeated { first }) => Some(Withheld::Repetition(first)),
                Some(verdict) => keys.answer(verdict).err().map(Box::new).map(Withheld::Rejection),
            });
        }
        (withheld, payloads)
    }

    /// The state machine has answered `evaluate`.
    pub fn on_evaluated(&mut self, result: Result<Evaluation>) {
        let evaluator = &mut self.calls.evaluator;
        evaluator.running_ticks = None;
        let Some(batch) = evaluator.batch.as_ref().filter(|it| it.entry.is_none()) else { return };
        let offered = batch.offered_count();
        match self.check(result, offered) {
            Ok(Evaluation { results, effect }) => {
                let requests_max = &mut self.calls.evaluator.requests_max;
                let is_cut = (1..offered).contains(&results.len());
                let kept = if is_cut { 0 } else { *requests_max };
                *requests_max = kept.max(2 * results.len()).min(REQUESTS_MAX);
                let is_object = self.cx.class_fit.is_some();
                let answers = results.iter().map(|result| match result {
                    Ok(result) => RequestAnswer::Result(result),
                    Err(refusal) if is_object => {
                        RequestAnswer::Rejection(Code::EntryRefused, refusal.message())
                    }
                    Err(refusal) => RequestAnswer::Refusal(refusal.message()),
                });
                self.answer(&effect, answers);
            }
            Err(error) if error.code == Code::NoSpace => {
                self.refuse_forwarded(Vec::new(), error.code);
            }
            Err(_) if offered > 1 => {
                self.calls.evaluator.requests_max = offered / 2;
                self.calls.evaluator.give_up();
            }
            Err(error) => self.reject_batch(&error),
        }
    }

    fn check(&self, result: Result<Evaluation>, offered: usize) -> Result<Evaluation> {
        let evaluation = result?;
        let count = evaluation.results.len();
        let is_part = self.cx.class_fit.is_some() && !evaluation.effect.is_empty();
        if count > offered || count == 0 && !is_part {
            let message = format!(
                "`evaluate` returned {count} results for {offered} requests; it must answer at \
                 least the first"
            );
            return Err(Error::rejected(Code::EvaluateFailed, message));
        }
        let bytes = evaluation.bytes();
        let least = if self.cx.class_fit.is_some() { PARTS_BYTES_MAX } else { 0 };
        let bytes_max = self.cx.options.group.proposal_bytes_max.max(least);
        if bytes > bytes_max {
            let message = format!(
                "the effect and the result of the request have {bytes} bytes, which exceeds the \
                 limit of {bytes_max} (`proposal_bytes_max`)"
            );
            return Err(Error::rejected(Code::TooLarge, message));
        }
        Ok(evaluation)
    }

    /// The state machine is in `evaluate`, at a tick.
    pub fn on_evaluation_observed(&mut self) {
        let evaluator = &mut self.calls.evaluator;
        let is_limited =
            !matches!(self.cx.class_fit, Some(ClassFit::Converts | ClassFit::Migrates));
        evaluator.running_ticks =
            evaluator.running_ticks.map(|it| if is_limited { it + 1 } else { 1 });
        let is_open = evaluator.batch.as_ref().is_some_and(|batch| batch.entry.is_none());
        if is_open && evaluator.hangs(self.cx) {
            let timeout_ms = self.cx.options.group.evaluate_timeout_ms;
            let message = format!(
                "`evaluate` has not returned within {timeout_ms} ms (`evaluate_timeout_ms`) for the \
                 batch with this request"
            );
            self.reject_batch(&Error::rejected(Code::EvaluateFailed, message));
        }
    }

    fn reject_batch(&mut self, error: &Error) {
        tracing::warn!(group = self.cx.group_id(), "a batch of requests is rejected: {error}");
        // A message of the program may have any length.
        let shortened = Refusal::new(&error.message);
        let rejection = RequestAnswer::Rejection(error.code, shortened.message());
        self.answer(&[], std::iter::repeat(rejection));
    }

    /// Makes the entry of the batch. It ends before the first request that lacks an answer.
    fn answer<'a>(&mut self, effect: &[u8], mut given: impl Iterator<Item = RequestAnswer<'a>>) {
        let Some(batch) = &mut self.calls.evaluator.batch else { return };
        let mut answers = Vec::with_capacity(batch.withheld.len());
        let mut has_failed = false;
        let waiting = self.calls.forwarded.next(batch.withheld.len(), u64::MAX);
        for ((_, data), withheld) in waiting.zip(&batch.withheld) {
            let answer = match withheld {
                Some(Withheld::Repetition(first)) => RequestAnswer::Repetition(*first),
                Some(Withheld::Rejection(it)) => RequestAnswer::Rejection(it.code, &it.message),
                None => {
                    let Some(answer) = given.next() else { break };
                    has_failed |= head_of(data) == WAKE && !answer.is_evaluated();
                    answer
                }
            };
            answers.push((head_of(data), answer));
        }
        let data = BatchEntry::encode(batch.time_ms, effect, &answers);
        batch.entry = Some(AnsweredBatch { count: answers.len(), data, has_failed });
    }

    fn append_batch(&mut self, OpenBatch { term, index, entry, .. }: OpenBatch) {
        let Some(AnsweredBatch { count, data, has_failed }) = entry else { return };
        let is_current = (term, index) == (self.consensus.term(), self.consensus.last_index() + 1);
        if !is_current && !is_on(Bug::AppendAStaleEffect) {
            return;
        }
        let ids = self.calls.forwarded.take_count(count);
        let own = self.cx.raft_id();
        let is_own = ids.iter().all(|id| id.raft_id == own);
        let proposer = if is_own { Proposer::Own } else { Proposer::Other };
        if !self.consensus.append(vec![data.clone()], proposer) {
            return self.refuse_forwarded(ids, Code::Busy);
        }
        if has_failed {
            self.calls.waking.on_failed(&ids, self.cx);
        } else {
            self.calls.waking.on_appended(&ids, self.consensus);
        }
        if is_own && is_on(Bug::AnswerBeforeTheEffectCommits) {
            self.complete_early(&data, index, term);
        }
    }

    /// Only for a deliberate bug.
    fn complete_early(&mut self, data: &Bytes, index: Index, term: Term) {
        for request in BatchEntry::of(data).iter().flat_map(BatchEntry::requests) {
            if let (Some(id), RequestAnswer::Result(result)) = (request.id, request.answer) {
                let result = Ok(Completion { index, term, result: data.slice_ref(result) });
                self.calls.proposals.complete(id.sequence, self.cx.outbox.completions(), result);
            }
        }
    }
}

/// What precedes the payload of a waiting request. That of `wake_at` has none.
fn head_of(data: &[u8]) -> &[u8] {
    &data[..ProposalId::read(data).map_or(data.len(), |(_, head_bytes)| head_bytes)]
}
