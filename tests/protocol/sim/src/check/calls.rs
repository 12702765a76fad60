//! Every call completes exactly once, with the correct result.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::error::{Code, Outcome};
use libraft::internals::ids::{GroupId, Index, Term};
use libraft::machine::{AppliedEntry, MachineKind};
use libraft::store::Command;
use libraft::{Completion, Error};

use super::commits::Commits;
use super::histories::{Histories, History};
use super::linearizability::Operation as Timed;
use super::logs::Logs;
use super::machines::Machines;
use super::{Verdict, broken};
use crate::effect::{self, refused_in};
use crate::observation::{Answer, CallId, Operation, Place, Violation, WorldTime};
use crate::registers::Payload;

/// The sequence number of an observation.
pub type Moment = u64;

const NO_GROUP: GroupId = 0;

/// See the module.
#[derive(Default)]
pub struct Calls {
    calls: BTreeMap<CallId, Call>,
    pending: BTreeMap<CallId, Place>,
    /// A swap may take effect in several histories.
    effects: BTreeMap<(History, CallId), Effect>,
    /// The highest index with which a call has completed.
    acknowledged: BTreeMap<History, Index>,
    /// When each history has branched off.
    branched: BTreeMap<History, Moment>,
    /// The calls that have had each given idempotency key, and until when its group must remember
    /// the key of each.
    by_key: BTreeMap<u64, Vec<(CallId, WorldTime)>>,
    keys: BTreeMap<CallId, u64>,
    /// The calls with a generated key, and until when their group must remember it.
    generated_keys: BTreeMap<CallId, WorldTime>,
    /// Where `evaluate` has refused a swap, as far as a caller was told.
    refusals: BTreeMap<(History, CallId), Index>,
    /// The last swap of each replica that has taken effect, of those that are never repeated.
    last_in_order: BTreeMap<(Place, History), CallId>,
    /// The groups with a state on disk, which is not given its entries again at a start.
    on_disk: BTreeSet<GroupId>,
}

/// Where a swap took effect, and what it replaced.
type Effect = (Index, Term, u64);

struct Call {
    place: Place,
    /// The history of the replica that answers. A routed call has none until it reaches one.
    history: History,
    routed: Option<Routed>,
    operation: Operation,
    called: Moment,
    /// The highest index acknowledged before the call, if its replica had a history then.
    acknowledged: Index,
    outcome: KnownOutcome,
}

/// A call through a client. Any member may answer it, in any history of its group.
struct Routed {
    /// The highest indexes acknowledged before the call.
    acknowledged: BTreeMap<History, Index>,
    /// Where it has been applied or queried, and with what result.
    seen: Vec<(History, Effect)>,
}

/// The outcome as the client knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KnownOutcome {
    Pending,
    /// It had no effect, and never will.
    Rejected,
    Value(u64, Moment),
    Done,
    Unknown,
}

impl Calls {
    pub fn called(
        &mut self,
        call: CallId,
        place: Place,
        group_id: GroupId,
        operation: Operation,
        (called, histories): (Moment, &Histories),
    ) -> Verdict {
        let acknowledged =
            histories.find(place, group_id).and_then(|of| self.acknowledged.get(&of));
        let history = histories.of(place, group_id);
        let acknowledged = acknowledged.map_or(0, |at| *at);
        let known = Call {
            place,
            history,
            routed: None,
            operation,
            called,
            acknowledged,
            outcome: KnownOutcome::Pending,
        };
        self.pending.insert(call, place);
        match self.calls.insert(call, known) {
            None => Ok(()),
            Some(_) => broken("completion", || format!("call {call} is made twice")),
        }
    }

    pub fn routed(
        &mut self,
        call: CallId,
        place: Place,
        operation: Operation,
        now: (Moment, &Histories),
    ) -> Verdict {
        self.called(call, place, NO_GROUP, operation, now)?;
        let routed = Routed { acknowledged: self.acknowledged.clone(), seen: Vec::new() };
        self.calls.entry(call).and_modify(|known| known.routed = Some(routed));
        Ok(())
    }

    pub fn keyed(&mut self, call: CallId, key: u64, now: WorldTime, window_ms: u64) {
        self.by_key.entry(key).or_default().push((call, remembered_until(now, window_ms)));
        self.keys.insert(call, key);
    }

    pub fn key_generated(&mut self, call: CallId, now: WorldTime, window_ms: u64) {
        self.generated_keys.insert(call, remembered_until(now, window_ms));
    }

    pub fn opened(&mut self, group_id: GroupId, kind: MachineKind) {
        if kind == MachineKind::OnDisk {
            self.on_disk.insert(group_id);
        }
    }

    /// The other calls with the idempotency key of this one.
    fn with_same_key(&self, call: CallId) -> impl Iterator<Item = &(CallId, WorldTime)> {
        let calls = self.keys.get(&call).into_iter().flat_map(|key| &self.by_key[key]);
        calls.filter(move |(other, _)| *other != call)
    }

    /// Those of them that count as the same call.
    fn repeated_by(&self, call: CallId) -> impl Iterator<Item = CallId> {
        let others = self.with_same_key(call).map(|(other, _)| *other);
        others.filter(move |other| Payload::is_alike(call) && Payload::is_alike(*other))
    }

    /// The histories that may answer a call.
    fn reachable(&self, call: CallId, histories: &Histories) -> Vec<History> {
        let Some(known) = self.calls.get(&call) else { return Vec::new() };
        if known.history.group_id == NO_GROUP {
            return histories.every().collect();
        }
        let own_history = histories.of(known.place, known.history.group_id);
        let all = histories.all(known.history.group_id);
        all.filter(|it| known.routed.is_some() || *it == own_history).collect()
    }

    /// Whether the key of a call may have expired, and its result with it.
    fn may_have_expired(&self, call: CallId, now: WorldTime) -> bool {
        let given = self.keys.get(&call).map(|key| &self.by_key[key][0].1);
        given.or(self.generated_keys.get(&call)).is_some_and(|until| now >= *until)
    }

    /// Checks the errors that an idempotency key causes.
    pub fn require_key_error(&self, call: CallId, error: &Error, now: WorldTime) -> Verdict {
        let is_true = match error.code {
            Code::IdempotencyConflict => {
                self.with_same_key(call).count() > self.repeated_by(call).count()
            }
            Code::AlreadyApplied => {
                self.calls.get(&call).is_some_and(|it| self.on_disk.contains(&it.history.group_id))
                    || self.may_have_expired(call, now)
            }
            _ => true,
        };
        if is_true {
            return Ok(());
        }
        broken("idempotency key", || format!("call {call} has no reason for {error:?}"))
    }

    /// A refusal is that of a committed batch, and no other run of its request takes effect.
    fn require_refused(
        &mut self,
        call: CallId,
        message: &str,
        histories: &Histories,
        (commits, logs): (&Commits, &Logs),
    ) -> Verdict {
        let (first, index) = refused_in(message).unwrap_or_default();
        let is_own = first == call || self.repeated_by(call).any(|other| other == first);
        let is_committed = |history: &History| {
            let at = commits.position(*history, index);
            let entry = at.and_then(|at| logs.entries(*history)?.get(at));
            entry.is_some_and(|entry| entry.has_refusal(message))
        };
        let history = self.reachable(call, histories).into_iter().rfind(is_committed);
        let (Some(history), true) = (history, is_own) else {
            return broken("completion", || {
                format!("call {call} is refused with '{message}', which is not committed for it")
            });
        };
        self.reached(first, history)?;
        let earlier = self.refusals.insert((history, first), index);
        let effect = self.effects.get(&(history, first));
        if effect.is_none() && earlier.is_none_or(|earlier| earlier == index) {
            return Ok(());
        }
        broken("applied call", || {
            format!("call {first} is refused at {index}, and has {earlier:?} and {effect:?} too")
        })
    }

    /// Whether `answer` is that of another call with the same key.
    fn is_repetition(&self, call: CallId, answer: &Answer, histories: &Histories) -> bool {
        let is_first = |effect: &Effect| match answer {
            Answer::Value(value, first) => *effect == (first.index, first.term, *value),
            Answer::Routed(value) => effect.2 == *value,
            Answer::Failed(error) => error.code == Code::AlreadyApplied,
            Answer::Done(_) => false,
        };
        self.reachable(call, histories).into_iter().any(|history| {
            let explains = |call| self.effects.get(&(history, call)).is_some_and(is_first);
            !explains(call) && self.repeated_by(call).any(explains)
        })
    }

    /// A routed call stays with the first group that it has reached. In a catalog world, that is
    /// one generation of its id.
    pub fn reached(&mut self, call: CallId, history: History) -> Verdict {
        let known = self.calls.get_mut(&call).filter(|known| known.routed.is_some());
        let Some(Call { history: first, .. }) = known else { return Ok(()) };
        if first.group_id == NO_GROUP {
            *first = history;
        }
        if first.group_id == history.group_id {
            return Ok(());
        }
        broken("generation", || {
            format!("call {call} has reached group {first}, and then {history}")
        })
    }

    /// A query may also run after its client has given up on it.
    pub fn queried(
        &mut self,
        call: CallId,
        history: History,
        applied: Index,
        value: u64,
    ) -> Verdict {
        self.reached(call, history)?;
        let routed = self.calls.get_mut(&call).and_then(|known| known.routed.as_mut());
        let Some(routed) = routed else {
            return broken("query", || format!("nobody has made the query {call}"));
        };
        routed.seen.push((history, (applied, 0, value)));
        let acknowledged = routed.acknowledged.get(&history).copied().unwrap_or(0);
        require_fresh(call, applied, acknowledged)
    }

    /// Completes a pending call. Returns the call and its effect in the history of its replica.
    fn end(
        &mut self,
        call: CallId,
        histories: &Histories,
    ) -> Result<(&mut Call, Option<Effect>), Violation> {
        let waited = self.pending.remove(&call).is_some();
        match self.calls.get_mut(&call) {
            Some(known) if waited && known.routed.is_some() => {
                let seen = known.routed.iter().flat_map(|routed| &routed.seen);
                let mut effects = seen.filter(|(history, _)| {
                    self.effects.contains_key(&(*history, call))
                        && known.is_rejected_in(*history, &self.branched)
                });
                let effect = effects.next().map(|(_, effect)| *effect);
                Ok((known, effect))
            }
            Some(known) if waited => {
                let history = histories.of(known.place, known.history.group_id);
                // The replica has joined a recovered group, whose indexes are its own.
                if std::mem::replace(&mut known.history, history) != history {
                    known.acknowledged = 0;
                }
                let effect = self.effects.get(&(known.history, call)).copied();
                Ok((known, effect))
            }
            known => Err(Violation {
                rule: "completion",
                what: format!(
                    "call {call} completes, and nobody waits: {:?}",
                    known.map(|known| known.outcome)
                ),
            }),
        }
    }

    pub fn refused(&mut self, call: CallId, error: &Error, histories: &Histories) -> Verdict {
        let (known, effect) = self.end(call, histories)?;
        known.reject(call, error, effect)
    }

    pub fn completed(
        &mut self,
        call: CallId,
        answer: &Answer,
        (now, histories): (Moment, &Histories),
        (machines, commits, logs): (&Machines, &Commits, &Logs),
    ) -> Verdict {
        if let Answer::Failed(Error { code: Code::EntryRefused, message, .. }) = answer {
            self.require_refused(call, message, histories, (commits, logs))?;
        }
        let is_repetition = self.is_repetition(call, answer, histories);
        let (known, effect) = self.end(call, histories)?;
        let is_seen =
            effect.is_some() || known.routed.as_ref().is_some_and(|it| !it.seen.is_empty());
        match answer {
            _ if is_repetition => {
                known.outcome = KnownOutcome::Done;
                Ok(())
            }
            Answer::Value(value, completion) => {
                known.outcome = KnownOutcome::Value(*value, now);
                known.require_true(call, (*value, completion), effect, machines)?;
                known.require_committed(call, completion, commits)?;
                require_fresh(call, completion.index, known.acknowledged)?;
                if effect.is_some() {
                    let history = known.history;
                    let highest = self.acknowledged.entry(history).or_default();
                    *highest = completion.index.max(*highest);
                }
                Ok(())
            }
            Answer::Routed(value) => {
                let mut seen = known.routed.iter().flat_map(|routed| &routed.seen);
                let Some(&(history, (index, ..))) = seen.rfind(|(_, it)| it.2 == *value) else {
                    let what =
                        || format!("call {call} completes with {value}, which no member gave");
                    return broken("completion", what);
                };
                known.history = history;
                known.outcome = KnownOutcome::Value(*value, now);
                let highest = self.acknowledged.entry(history).or_default();
                *highest = index.max(*highest);
                Ok(())
            }
            Answer::Done(completion) => {
                known.outcome = KnownOutcome::Done;
                known.require_committed(call, completion, commits)
            }
            Answer::Failed(error) => match error.outcome {
                Outcome::Rejected => known.reject(call, error, effect),
                Outcome::Unknown => {
                    known.outcome = KnownOutcome::Unknown;
                    known.require_unknown(call, error)
                }
                Outcome::Applied
                    if error.code == Code::EntryRefused
                        || error.code == Code::AlreadyApplied && is_seen =>
                {
                    known.outcome = KnownOutcome::Done;
                    Ok(())
                }
                Outcome::Applied => {
                    broken("completion", || format!("call {call} failed, and was applied: {error}"))
                }
            },
        }
    }

    /// Records the first time that any state machine applies this entry.
    pub fn applied(
        &mut self,
        history: History,
        entry: &AppliedEntry,
        result: u64,
        now: WorldTime,
    ) -> Verdict {
        if let Some(effect) = effect::Effect::decode(&entry.data) {
            for (swap, replaced) in effect.swaps {
                self.took_effect(history, entry, (Some(swap), replaced), now)?;
            }
            return Ok(());
        }
        // A wake-up has no caller, and the commands of a store have rules of their own.
        if entry.data.is_empty() || Command::decode(&entry.data).is_ok() {
            return Ok(());
        }
        self.took_effect(history, entry, (Payload::decode(&entry.data), result), now)
    }

    fn took_effect(
        &mut self,
        history: History,
        entry: &AppliedEntry,
        (payload, result): (Option<Payload>, u64),
        now: WorldTime,
    ) -> Verdict {
        let group_id = history.group_id;
        payload.map_or(Ok(()), |payload| self.reached(payload.call, history))?;
        let known = payload.and_then(|payload| self.calls.get_mut(&payload.call));
        let (Some(payload), Some(known)) = (payload, known) else {
            return broken("applied call", || {
                format!("nobody proposed {entry:?} in group {group_id}")
            });
        };
        let call = payload.call;
        let operation = Operation::Swap { key: payload.key, value: payload.value };
        if (known.history.group_id, known.operation) != (group_id, operation) {
            return broken("applied call", || {
                format!(
                    "call {call} was {:?} in group {}, not {operation:?}",
                    known.operation, known.history.group_id
                )
            });
        }
        let applied_at = self.effects.get(&(history, call)).map(|(index, ..)| index);
        if let Some(index) = applied_at.or(self.refusals.get(&(history, call))) {
            return broken("applied call", || {
                format!(
                    "call {call} is applied twice in group {group_id}: at {index} and at {}",
                    entry.index
                )
            });
        }
        if known.outcome == KnownOutcome::Rejected && known.is_rejected_in(history, &self.branched)
        {
            return broken("rejected", || {
                format!(
                    "call {call} was rejected, and is applied at {} of group {group_id}",
                    entry.index
                )
            });
        }
        let effect = (entry.index, entry.term, result);
        self.effects.insert((history, call), effect);
        if let Some(routed) = &mut known.routed {
            routed.seen.push((history, effect));
        }
        self.require_order(call, history)?;
        self.require_new_key(call, history, now)
    }

    /// The swaps of a replica take effect in the order of their calls. One with a key may be
    /// repeated later.
    fn require_order(&mut self, call: CallId, history: History) -> Verdict {
        let Call { place, ref routed, .. } = self.calls[&call];
        let has_key = self.keys.contains_key(&call) || self.generated_keys.contains_key(&call);
        if routed.is_some() || has_key || !self.pending.contains_key(&call) {
            return Ok(());
        }
        match self.last_in_order.insert((place, history), call) {
            Some(later) if later > call => broken("order", || {
                format!("call {call} of {place} takes effect after call {later} in {history}")
            }),
            _ => Ok(()),
        }
    }

    /// No two swaps with one key take effect within its window, also across a restore.
    fn require_new_key(&self, call: CallId, history: History, now: WorldTime) -> Verdict {
        let mut remembered = self.with_same_key(call).filter(|(_, until)| now < *until);
        match remembered.find(|(other, _)| self.effects.contains_key(&(history, *other))) {
            None => Ok(()),
            Some((other, _)) => broken("idempotency key", || {
                format!(
                    "call {call} is applied in group {history} within the window of call {other}"
                )
            }),
        }
    }

    /// Starts a history with the swaps of `parent` up to `kept`.
    pub fn branch(&mut self, parent: History, history: History, kept: Index, now: Moment) {
        self.branched.insert(history, now);
        let effects = self.effects.range((parent, 0)..=(parent, CallId::MAX));
        let effects = effects.filter(|(_, (index, ..))| *index <= kept);
        let effects: Vec<_> =
            effects.map(|((_, call), effect)| ((history, *call), *effect)).collect();
        self.effects.extend(effects);
    }

    /// Abandons the calls that are pending at this place.
    pub fn crashed(&mut self, place: Place) {
        self.pending.retain(|_, of| *of != place);
    }

    pub fn closed(&self, place: Place) -> Verdict {
        match self.pending.iter().find(|(_, of)| **of == place) {
            None => Ok(()),
            Some((call, _)) => broken("completion", || {
                format!("{place:?} is closed, and call {call} never completed")
            }),
        }
    }

    pub fn finish(&self) -> Verdict {
        match self.pending.first_key_value() {
            None => Ok(()),
            Some((call, place)) => {
                broken("completion", || format!("call {call} at {place:?} never completes"))
            }
        }
    }

    /// What clients wrote to the registers, and what they read.
    ///
    /// If no client of a history knows the outcome of a swap, the swap counts only if it took
    /// effect, which may happen at any time after the call.
    pub fn by_register(&self) -> BTreeMap<(History, u8), Vec<Timed>> {
        let mut registers: BTreeMap<(History, u8), Vec<Timed>> = BTreeMap::new();
        let answered = self.calls.iter().filter_map(|(call, known)| match known.outcome {
            KnownOutcome::Value(saw, ended) => Some((known.history, *call, saw, Some(ended))),
            _ => None,
        });
        let unanswered = self.effects.iter().filter_map(|((history, call), (.., saw))| {
            let known = self.calls.get(call)?;
            let is_answered =
                known.history == *history && matches!(known.outcome, KnownOutcome::Value(..));
            (!is_answered).then_some((*history, *call, *saw, None))
        });
        for (history, call, saw, ended) in answered.chain(unanswered) {
            let Call { operation, called, .. } = self.calls[&call];
            let (key, puts) = match operation {
                Operation::Swap { key, value } => (key, Some(value)),
                Operation::Read { key } => (key, None),
                Operation::Other(_) => continue,
            };
            let timed = Timed { call, called, ended, saw, puts };
            registers.entry((history, key)).or_default().push(timed);
        }
        for operations in registers.values_mut() {
            operations.sort_by_key(|timed| timed.call);
        }
        registers
    }
}

impl Call {
    /// Whether a rejection holds in this history. The end of a recovered log may hold a swap that
    /// a later leader of the old history has dropped.
    fn is_rejected_in(&self, history: History, branched: &BTreeMap<History, Moment>) -> bool {
        match self.routed {
            Some(_) => branched.get(&history).is_none_or(|at| *at < self.called),
            None => self.history == history,
        }
    }

    fn reject(&mut self, call: CallId, error: &Error, effect: Option<Effect>) -> Verdict {
        self.outcome = KnownOutcome::Rejected;
        if error.outcome != Outcome::Rejected {
            return broken("completion", || {
                format!("call {call} was refused at once, and may be applied: {error:?}")
            });
        }
        match effect {
            None => Ok(()),
            Some(effect) => broken("rejected", || {
                format!("call {call} was applied: {effect:?}, and not: {error:?}")
            }),
        }
    }

    fn require_unknown(&self, call: CallId, error: &Error) -> Verdict {
        if error.retriable() {
            return broken("retriable", || {
                format!("call {call} may be applied, and may be made again: {error:?}")
            });
        }
        if let Operation::Read { .. } = self.operation {
            return broken("completion", || {
                format!("nobody knows what became of the read {call}: {error:?}")
            });
        }
        Ok(())
    }

    /// Checks that the client received the actual result of the swap, and that its node's state
    /// machine had applied the entry.
    fn require_true(
        &self,
        call: CallId,
        (value, completion): (u64, &Completion),
        effect: Option<Effect>,
        machines: &Machines,
    ) -> Verdict {
        let index = completion.index;
        let term = completion.term;
        let reached = machines.reached(self.place, self.history);
        let is_of_that_run = machines
            .token(self.history, index)
            .is_none_or(|token| completion.result.ends_with(&token.to_le_bytes()));
        let is_true = match self.operation {
            Operation::Swap { .. } => {
                effect == Some((index, term, value)) && index <= reached && is_of_that_run
            }
            Operation::Read { .. } => term == 0,
            Operation::Other(_) => false,
        };
        if is_true {
            return Ok(());
        }
        broken("completion", || {
            format!(
                "call {call} completes with {value} at {index} in term {term}: it had {effect:?}, at {reached}"
            )
        })
    }

    fn require_committed(
        &self,
        call: CallId,
        completion: &Completion,
        commits: &Commits,
    ) -> Verdict {
        let committed = commits.last(self.history);
        if completion.index <= committed {
            return Ok(());
        }
        broken("completion", || {
            format!("call {call} completes with {}, and {committed} is committed", completion.index)
        })
    }
}

/// A skewed clock runs at up to 140% of the speed.
fn remembered_until(called_at: WorldTime, window_ms: u64) -> WorldTime {
    called_at + window_ms * 10 / 14
}

/// A read reflects every write that was acknowledged before it began, in any register.
fn require_fresh(call: CallId, index: Index, acknowledged: Index) -> Verdict {
    if index >= acknowledged {
        return Ok(());
    }
    broken("linearizability", || {
        format!("call {call} completes at {index}, and began after {acknowledged} was acknowledged")
    })
}
