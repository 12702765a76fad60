//! The proposals and reads of this node's callers, until each has completed exactly once, and the
//! proposals that followers forward to this leader.

mod evaluation;
mod forwarded;
mod pending;
mod proposing;
mod reads;
mod room;
mod ticks;
mod waking;

use bytes::Bytes;

use self::evaluation::Evaluator;
use self::forwarded::ForwardedProposals;
use self::pending::{LostLeaders, PendingProposals};
pub use self::proposing::CallHandler;
use self::reads::Reads;
use self::room::{RoomWaiters, fits};
use self::ticks::KeyTicker;
use self::waking::Waking;
use super::consensus::Consensus;
use super::context::Context;
use super::data::clock::Tick;
use super::data::entry::{Payload, ProposalId};
use super::data::event::WantedRoom;
use super::data::membership::Membership;
use super::data::memory::GROUP_BYTES_MIN;
use super::data::options::ReplicaOptions;
use super::machine::{ApplyBatch, MachineTracker};
use super::outbox::Outbox;
use crate::deliberate::{Bug, is_on};
use crate::machine::standing::EVALUATES_FROM_LEVEL;
use crate::types::error::{Code, Error, Outcome};
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, Index, Term};
use crate::types::message::{Completion, Envelope, PeerMessage};
use crate::types::proposal::EntryKey;
use crate::types::refusal::EntryResult;

pub struct Calls<C> {
    /// The boot counter in the ids of this replica's proposals.
    boot: u64,
    proposals: PendingProposals<C>,
    /// No proposal is sent to the leader before this tick.
    paused_until: Tick,
    forwarded: ForwardedProposals,
    reads: Reads<C>,
    room: RoomWaiters<C>,
    ticker: KeyTicker,
    evaluator: Evaluator,
    waking: Waking,
}

/// Why this leader currently appends no proposals, if that is so. They wait, unless the disk is
/// full.
pub fn overload<C>(cx: &Context<C>, machine: &MachineTracker) -> Option<Error> {
    let message = "the leader's state machine is too far behind";
    let cause = cx.outbox.space().admission.cause();
    cause.or_else(|| lags(cx, machine).then(|| Error::rejected(Code::Busy, message)))
}

/// Whether the group's proposals are requests.
pub fn evaluates<C>(cx: &Context<C>, membership: &Membership) -> bool {
    match cx.options.evaluates_from {
        None => false,
        Some(EVALUATES_FROM_LEVEL) => membership.feature_level >= FEATURE_LEVEL_EFFECTS,
        Some(first) => membership.machine_version() >= first,
    }
}

/// Why the group's requests wait for its feature level, if they do.
pub fn lack_of_level<C>(cx: &Context<C>, membership: &Membership) -> Option<&'static str> {
    let message = "`evaluate` needs feature level 3: all members of the group, witnesses too, must \
                   run with a libraft newer than 1.0.0-rc.2";
    let is_lacking = evaluates(cx, membership) && membership.feature_level < FEATURE_LEVEL_EFFECTS;
    is_lacking.then_some(message)
}

/// The leaders that may have died with a client's earlier attempts.
fn leaders_lost_by_client((key, consensus): (&EntryKey, &Consensus)) -> LostLeaders {
    if key.lost_members == 0 {
        return LostLeaders::default();
    }
    let log = consensus.log();
    let begun_in = log.term_of(key.begun_after.max(log.compacted_index()));
    LostLeaders { count: key.lost_members, since: begun_in.unwrap_or(consensus.term()) }
}

fn lags<C>(cx: &Context<C>, machine: &MachineTracker) -> bool {
    machine.unapplied_bytes() > cx.options.group.unapplied_bytes_max.min(cx.shares.backlog_bytes)
}

impl<C> Calls<C> {
    pub fn new(options: &ReplicaOptions) -> Calls<C> {
        Calls {
            boot: if is_on(Bug::ReuseProposalIds) { 0 } else { options.boot_counter },
            proposals: PendingProposals::new(options.first_sequence),
            paused_until: 0,
            forwarded: ForwardedProposals::default(),
            reads: Reads::new(options),
            room: RoomWaiters::new(),
            ticker: KeyTicker::default(),
            evaluator: Evaluator::new(),
            waking: Waking::default(),
        }
    }

    /// The boot counter in the ids of this replica's proposals.
    pub fn boot(&self) -> u64 {
        self.boot
    }

    pub fn next_sequence(&self) -> u64 {
        self.proposals.next_sequence().max(self.reads.next_sequence())
    }

    /// The number and total size of the pending proposals.
    pub fn pending(&self) -> (u64, u64) {
        (self.proposals.count(), self.proposals.bytes())
    }

    /// The bytes of the proposals, and of the effect, that wait on this leader.
    pub fn forwarded_bytes(&self) -> u64 {
        self.forwarded.bytes() + self.evaluator.entry_bytes()
    }

    pub fn evaluator(&self) -> &Evaluator {
        &self.evaluator
    }

    /// When this replica, if it leads, is to let idempotency keys expire.
    pub fn key_expiry_at(&self, cx: &Context<C>, machine: &MachineTracker) -> Option<Tick> {
        self.ticker.expiry_at(cx, machine.keys())
    }

    /// Whether no call is pending.
    pub fn is_idle(&self) -> bool {
        self.proposals.count() + self.reads.count() == 0
            && self.forwarded.is_empty()
            && self.room.is_empty()
            && self.evaluator.is_idle()
    }

    /// The bytes of the proposals that are yet to be appended to a log.
    pub fn queued_bytes(&self) -> u64 {
        self.proposals.queue_bytes() + self.forwarded_bytes()
    }

    /// Whether some proposal has been pending for three election timeouts.
    pub fn has_overdue_proposals(&self) -> bool {
        self.proposals.has_overdue()
    }

    /// Whether proposals of a term before `term` are unsettled, and so hold back the next ones.
    pub fn has_proposals_before(&self, term: Term) -> bool {
        self.proposals.has_terms_below(term)
    }

    /// Whether a pending proposal may be in a log.
    pub fn has_dispatched(&self) -> bool {
        self.proposals.has_terms_below(Term::MAX)
    }

    /// Called once per election timeout.
    pub fn sample(&mut self) {
        self.proposals.sample();
    }

    /// `consensus` is `None` until the group has formed.
    pub fn propose(
        &mut self,
        cx: &Context<C>,
        (consensus, membership): (Option<&Consensus>, &Membership),
        proposals: Vec<(Payload, C)>,
        deadline: Tick,
        expected_term: Option<Term>,
    ) {
        let of_requests = if evaluates(cx, membership) { consensus } else { None };
        for (payload, call) in proposals {
            let sizes = 1..=cx.options.group.proposal_bytes_max;
            debug_assert!(sizes.contains(&(payload.len() as u64)), "`Group` refuses other sizes");
            let lost = payload.key().zip(of_requests).map(leaders_lost_by_client);
            self.proposals.enqueue(
                payload,
                call,
                deadline,
                expected_term,
                lost.unwrap_or_default(),
            );
        }
    }

    pub fn read(&mut self, call: C, deadline: Tick) {
        self.reads.add(call, deadline);
    }

    pub fn wait_for_room(&mut self, call: C, deadline: Tick, wanted: WantedRoom) {
        self.room.add(call, deadline, wanted);
    }

    /// The state machine has applied a batch, and all before it.
    pub fn on_applied(
        &mut self,
        cx: &mut Context<C>,
        batch: ApplyBatch,
        results: Vec<EntryResult>,
        (machine, membership): (&MachineTracker, &Membership),
    ) {
        let own = batch.entries.iter().zip(results).filter(|(entry, _)| entry.sequence != 0);
        for (entry, result) in own {
            self.room.on_accepted();
            let completion = |result| Completion { index: entry.index, term: entry.term, result };
            let result = result.map(completion).map_err(Error::from);
            self.proposals.complete(entry.sequence, cx.outbox.completions(), result);
        }
        for (sequence, end) in batch.ended {
            self.room.on_accepted();
            let result = end.into_result(machine.keys());
            self.proposals.complete(sequence, cx.outbox.completions(), result);
        }
        self.complete_reads(cx, machine.applied());
        let term = batch.through_term;
        let is_hasty =
            self.proposals.has_terms_below(term + 1) && is_on(Bug::ProposeAgainWhatMayBeApplied);
        let term = term + u64::from(is_hasty);
        if !self.proposals.has_terms_below(term) {
            return;
        }
        if is_on(Bug::LoseWhatWasOverwritten) {
            let lost = || Error::unknown(Code::OutcomeLost, "");
            self.proposals.complete_terms(|own| own < term, &mut Vec::new(), lost);
        }
        if evaluates(cx, membership) {
            self.proposals.count_lost_leader(cx.raft_id());
        }
        // A new leader replaced these proposals before they were committed, so they are retried.
        self.proposals.take_back_terms(term);
    }

    /// Completes the reads that have waited for the state machine to reach `applied`.
    pub fn complete_reads(&mut self, cx: &mut Context<C>, applied: Index) {
        if self.reads.complete(applied, cx.outbox.completions()) {
            cx.record_was_removed(false);
        }
    }

    /// The state machine resumes from a snapshot that ends with an entry of `term`. The snapshot
    /// may contain the proposals up to that term, but not their results.
    pub fn on_snapshot(&mut self, outbox: &mut Outbox<C>, term: Term) {
        let message = "a snapshot replaced the entries before it; the proposal may be in it";
        let lost = || Error::unknown(Code::OutcomeLost, message);
        self.proposals.complete_terms(|own| own <= term, outbox.completions(), lost);
    }

    pub fn on_leader_changed(&mut self, now: Tick) {
        self.reads.on_leader_changed(now);
        self.paused_until = now;
    }

    /// A message was never sent, so no other member has the proposals in it.
    pub fn on_not_sent(&mut self, now: Tick, envelope: &Envelope) {
        let PeerMessage::Propose { proposals, .. } = &envelope.body else { return };
        let sequence = |data: Option<&Bytes>| Some(ProposalId::read(data?)?.0.sequence);
        let Some((first, last)) = sequence(proposals.first()).zip(sequence(proposals.last()))
        else {
            return;
        };
        if let Some(first) = self.proposals.first_pending(&(first..=last), envelope.to) {
            self.proposals.take_back_from(first);
            self.paused_until = now + 1;
        }
    }

    /// Whether a proposal or a read may have reached its deadline.
    pub fn are_late(&self, now: Tick) -> bool {
        self.proposals.is_late(now) || self.reads.is_late(now)
    }

    /// Fails the proposals and reads that have reached their deadline. `why` says what delays them.
    pub fn expire(&mut self, cx: &mut Context<C>, why: &Error) {
        self.proposals.expire(cx.now(), why, cx.outbox.completions());
        self.reads.expire(cx.now(), why, cx.outbox.completions());
    }

    pub fn are_waiters_late(&self, now: Tick) -> bool {
        self.room.is_late(now)
    }

    /// The size of the largest call for which a caller waits for room, if it is oversized.
    pub fn oversized_bytes(&self, cx: &Context<C>) -> Option<u64> {
        let used = self.proposals.bytes();
        let wanted = self.room.wanted_bytes_max();
        (wanted > GROUP_BYTES_MIN && !fits(used, wanted, cx.shares.pending_bytes)).then_some(wanted)
    }

    /// Whether a waiter would have no room even if all of this group's calls completed.
    pub fn waits_for_other_groups(&self, cx: &Context<C>) -> bool {
        self.proposals.bytes() == 0
            && self.oversized_bytes(cx).is_some()
            && !cx.shares.admits_oversized_call
    }

    /// Like `expire`, for the calls that wait for room.
    pub fn expire_waiters(&mut self, cx: &mut Context<C>, why: &str) {
        self.room.expire(cx.now(), why, cx.outbox.completions());
    }

    /// Fails every call. Those that were never dispatched are rejected; the outcome of the others
    /// is unknown.
    pub fn fail_all(&mut self, outbox: &mut Outbox<C>, error: &Error) {
        // A request of the batch may be the cause, so its caller is to count this as a death.
        self.forwarded.take_count(self.evaluator.give_up());
        self.forwarded.revoke(Vec::new());
        self.waking = Waking::default();
        let rejected = || Error { outcome: Outcome::Rejected, ..error.clone() };
        let unknown = || Error { outcome: Outcome::Unknown, ..error.clone() };
        let done = outbox.completions();
        self.proposals.reject_queued(done, rejected);
        self.proposals.complete_terms(|_| true, done, unknown);
        self.reads.reject_all(done, rejected);
        self.room.reject_all(done, rejected);
    }
}
