//! What clients of a store see: transactions and reads are linearizable, and watches return exactly
//! the history.
//!
//! The log is the order of the calls, so none has to be searched. A call is linearizable if it
//! returns what the model returns in a state that was the newest at some moment during the call.

use std::collections::BTreeMap;

use libraft::internals::ids::Index;
use libraft::store::{Changes, Command, EventKind, KeyRange, Page, Query, Response, Revision, Txn};
use libraft::{Code, Error, Outcome};

use super::keys::{Change, Keys, Readable};
use super::model::{Model, Step, outcome};
use crate::check::calls::Moment;
use crate::check::histories::History;
use crate::check::{Verdict, broken};
use crate::observation::{CallId, Place};
use crate::store::{Reply, Request};

/// The errors that only the state of a store decides.
const REFUSALS: [Code; 6] = [
    Code::Compacted,
    Code::FutureRevision,
    Code::IdempotencyConflict,
    Code::InvalidArgument,
    Code::LeaseLost,
    Code::QuotaExceeded,
];

/// See the module.
#[derive(Default)]
pub struct Calls {
    pending: BTreeMap<CallId, Call>,
    /// By the key of their first comparison, which differs between transactions.
    attempts: BTreeMap<Vec<u8>, Attempts>,
}

pub struct Call {
    pub place: Place,
    pub request: Request,
    pub called: Moment,
    /// The last entry that its member had applied by then. 0 for a connected store.
    pub applied: Index,
}

/// The calls with one transaction. Only one with an idempotency key has several.
#[derive(Default)]
struct Attempts {
    calls: usize,
    /// The end of a recovered log may hold an entry that its own history has dropped, so a
    /// rejection counts only there.
    rejected: Vec<History>,
}

impl Calls {
    pub fn called(&mut self, id: CallId, call: Call) {
        if let Request::Txn(txn) = &call.request {
            self.attempts.entry(mark(txn).to_vec()).or_default().calls += 1;
        }
        self.pending.insert(id, call);
    }

    pub fn completed(
        &mut self,
        id: CallId,
        reply: &libraft::Result<Reply>,
        (history, model): (History, &Model),
    ) -> Verdict {
        let Some(call) = self.pending.remove(&id) else {
            return broken("completion", || format!("call {id} of the store completes again"));
        };
        let code = reply.as_ref().err().map(|error| error.code);
        if matches!(code, Some(Code::Panicked | Code::Internal)) {
            return broken("defect", || format!("call {id} of the store ends with {reply:?}"));
        }
        call.require_reply(id, reply, model)?;
        match (&call.request, reply) {
            (Request::Txn(txn), Err(error)) => self.failed(txn, error, (history, model)),
            _ => Ok(()),
        }
    }

    pub fn is_explained(&self, id: CallId, reply: &libraft::Result<Reply>, model: &Model) -> bool {
        self.pending.get(&id).is_some_and(|call| call.require_reply(id, reply, model).is_ok())
    }

    fn failed(&mut self, txn: &Txn, error: &Error, of: (History, &Model)) -> Verdict {
        if error.outcome == Outcome::Rejected {
            self.attempts.entry(mark(txn).to_vec()).or_default().rejected.push(of.0);
        }
        self.require_once(txn, of)
    }

    /// A call is executed at most once, and not at all if it is rejected. The store may repeat one
    /// that only reads.
    pub fn require_once(&self, txn: &Txn, (history, model): (History, &Model)) -> Verdict {
        let mut operations = txn.then.iter().chain(&txn.otherwise);
        let only_reads = operations.all(|it| matches!(it, libraft::store::Operation::Get(_)));
        // The transactions of locks are not made by clients.
        let Some(attempts) = self.attempts.get(mark(txn)) else {
            return Ok(());
        };
        if only_reads {
            return Ok(());
        }
        let executes = |step: &&Step| step.is_executed && step.txn.as_ref() == Some(txn);
        let indexes: Vec<Index> = model.steps.iter().filter(executes).map(|it| it.index).collect();
        let rejected = attempts.rejected.iter().filter(|of| **of == history).count();
        if indexes.len() + rejected <= attempts.calls {
            return Ok(());
        }
        let calls = attempts.calls;
        broken(if indexes.len() > calls { "applied once" } else { "rejected" }, || {
            format!(
                "{calls} calls, {rejected} rejected, are executed at {indexes:?} of store {history}: {txn:?}"
            )
        })
    }

    /// Abandons the calls that are pending at this place.
    pub fn crashed(&mut self, place: Place) {
        self.pending.retain(|_, call| call.place != place);
    }

    pub fn closed(&self, place: Place) -> Verdict {
        let Some((id, call)) = self.pending.iter().find(|(_, call)| call.place == place) else {
            return Ok(());
        };
        broken("completion", || {
            format!("{place} is closed, and call {id} never completed: {:?}", call.request)
        })
    }
}

impl Call {
    fn require_reply(&self, id: CallId, reply: &libraft::Result<Reply>, model: &Model) -> Verdict {
        match (&self.request, reply) {
            (Request::Txn(txn), Ok(Reply::Txn(result))) => {
                self.require_entry(id, txn, Ok(Response::Txn(result.clone())), model)
            }
            (Request::Txn(txn), Err(error)) if REFUSALS.contains(&error.code) && is_valid(txn) => {
                self.require_entry(id, txn, Err(error.code), model)
            }
            (Request::Range(query), Ok(Reply::Range(page))) => {
                self.require_state(id, query, Ok(page.clone()), model)
            }
            (Request::Range(query), Err(error)) if REFUSALS.contains(&error.code) => {
                self.require_state(id, query, Err(error.code), model)
            }
            (Request::Changes { range, after }, Ok(Reply::Changes(changes))) => {
                self.require_events(id, (range, *after), changes, model)
            }
            (Request::Changes { after, .. }, Err(error))
                if error.code == Code::Compacted && after + 1 >= model.keys.compacted =>
            {
                broken("watch", || format!("call {id} has lost no history, and gets: {error}"))
            }
            _ => Ok(()),
        }
    }

    /// The result is that of an entry of this transaction, which was first applied during the call.
    fn require_entry(
        &self,
        id: CallId,
        txn: &Txn,
        result: super::model::Outcome,
        model: &Model,
    ) -> Verdict {
        let mut during = model.steps.iter().rev().take_while(|it| it.when.moment > self.called);
        if during.any(|step| step.txn.as_ref() == Some(txn) && outcome(&step.result) == result) {
            return Ok(());
        }
        broken("store linearizability", || {
            format!("call {id} returns {result:?}, and no entry during the call does: {txn:?}")
        })
    }

    /// A local read may also see any state since the one that its member had at the call.
    fn require_state(
        &self,
        id: CallId,
        query: &Query,
        result: Result<Page, Code>,
        model: &Model,
    ) -> Verdict {
        let before = if query.local {
            self.applied_steps(model)
        } else {
            model.steps.partition_point(|step| step.when.moment < self.called)
        };
        let mut states = (before..=model.steps.len()).map(|count| state_after(model, count));
        if states.any(|state| model.keys.range(query, state) == result) {
            return Ok(());
        }
        broken("store linearizability", || {
            let first = state_after(model, before);
            let last = model.keys.readable();
            format!(
                "call {id} returns {result:?}, and no state from {first:?} to {last:?} does: {query:?}"
            )
        })
    }

    /// The events are exactly those through the revision that the result names. So a watcher that
    /// continues after it, on any member, sees no gap, no repetition and no reordering.
    fn require_events(
        &self,
        id: CallId,
        (range, after): (&KeyRange, Revision),
        changes: &Changes,
        model: &Model,
    ) -> Verdict {
        let through = changes.revision;
        let newest = model.keys.readable().revision;
        let known = state_after(model, self.applied_steps(model)).revision;
        let events = changes.events.iter().cloned().map(|event| Change {
            is_delete: event.kind == EventKind::Delete,
            item: event.item,
            previous: event.previous,
        });
        let events = Vec::from_iter(events);
        let expected = model.keys.changes(range, after, through);
        let what = if !(after..=after.max(newest)).contains(&through) {
            format!("the store is at {newest}")
        } else if events != expected {
            format!("it has {events:?} instead of {expected:?}")
        } else if events.is_empty() && through < known {
            format!("it is empty, and its member was at {known} before")
        } else if model.jumps.iter().any(|jump| after + 1 < *jump && *jump <= through) {
            "the group has got a new formation in between".to_string()
        } else {
            return Ok(());
        };
        broken("watch", || format!("call {id} covers {range:?} from {after} to {through}: {what}"))
    }

    /// How many steps its member had applied at the call.
    fn applied_steps(&self, model: &Model) -> usize {
        model.steps.partition_point(|step| step.index <= self.applied)
    }
}

fn state_after(model: &Model, steps: usize) -> Readable {
    steps.checked_sub(1).map_or(Keys::default().readable(), |last| model.steps[last].state)
}

fn mark(txn: &Txn) -> &[u8] {
    txn.compares.first().map_or(&[], |compare| &compare.key)
}

/// An invalid transaction is rejected without an entry.
fn is_valid(txn: &Txn) -> bool {
    Command::Txn { txn: txn.clone(), applied_index: 0 }.encode().is_ok()
}
