//! Passes queries to the state machine, or to its [`QueryHandler`].

use std::sync::Arc;

use bytes::Bytes;

use super::{MachineQueue, QueueState, QueuedWork};
use crate::deliberate::{Bug, is_on};
use crate::machine::{MachineResult, QueryHandler, Reply, Request, StateGuard, call_program};
use crate::runtime::calls::query::PendingQuery;
use crate::types::query::{QueryAnswer, QueryPosition};

/// Limit on the unanswered queries of a [`QueryHandler`].
const CONCURRENT_QUERIES_MAX: usize = 8;

/// The queries that have left the queue for a [`QueryHandler`].
#[derive(Default)]
pub(super) struct ConcurrentQueries {
    /// `None` if queries take turns with the other work.
    pub(super) handler: Option<QueryHandler>,
    /// Jobs that wait for a thread. Each then takes the next query, if there still is one.
    pub(super) scheduled: usize,
    /// Threads that are in the handler. The state machine is dropped only after them.
    pub(super) calls: usize,
    /// A restore begins only after their answers.
    pub(super) unanswered: usize,
    /// The state machine was dropped before those: see `lingering.rs`.
    pub(super) guard: Option<StateGuard>,
}

impl MachineQueue {
    /// Performs a query, and those that follow it without other work in between.
    pub(super) fn query_in_scope(
        self: &Arc<MachineQueue>,
        scope: fn(&mut dyn FnMut()),
        first: QueuedWork,
    ) {
        let mut next = Some(first);
        scope(&mut || {
            while let Some(query) = next.take() {
                self.perform_guarded(query);
                next = self.state.lock().begin_if(QueueState::is_query_next);
            }
        });
    }

    pub(super) fn query(self: &Arc<MachineQueue>, query: PendingQuery) {
        if query.answer.is_canceled() {
            return self.answered(None);
        }
        query.group().note_query(Some(self.system.now()));
        let (data, reply) = self.query_request(query, |queue| queue.answered(None));
        self.call(Request::Query(data, reply));
        if is_on(Bug::ApplyBesideAQuery) {
            self.answered(None);
        }
    }

    /// Passes the next query to the [`QueryHandler`], on a thread for queries.
    pub(in crate::runtime::machine) fn run_concurrent_query(self: &Arc<MachineQueue>) {
        let mut state = self.state.lock();
        state.concurrent.scheduled -= 1;
        let Some(query) = state.queries.pop_front() else { return };
        let handler = state.concurrent.handler.clone().expect("a closed queue has no queries");
        state.concurrent.calls += 1;
        state.concurrent.unanswered += 1;
        if state.concurrent.unanswered == CONCURRENT_QUERIES_MAX {
            query.group().note_query(Some(self.system.now()));
        }
        drop(state);
        let is_wanted = !query.answer.is_canceled();
        let (data, reply) = self.query_request(*query, MachineQueue::concurrent_query_answered);
        let reply = reply.cancelled_by(&self.cancellation);
        if !is_wanted {
            drop(reply);
        } else if !call_program(self, || handler.handle(data, reply)) {
            tracing::error!(group = self.group_id, "a state machine callback panicked");
        }
        drop(handler);
        let mut state = self.state.lock();
        state.concurrent.calls -= 1;
        self.schedule_thread(state);
    }

    fn concurrent_query_answered(self: &Arc<MachineQueue>) {
        let _guard;
        let mut state = self.state.lock();
        state.concurrent.unanswered -= 1;
        if state.concurrent.unanswered == 0 {
            _guard = state.concurrent.guard.take();
        }
        self.schedule_concurrent_query(&mut state);
        self.schedule_thread(state);
    }

    /// Follows each new query and each answer.
    pub(super) fn schedule_concurrent_query(self: &Arc<MachineQueue>, state: &mut QueueState) {
        let ConcurrentQueries { scheduled, unanswered, .. } = &mut state.concurrent;
        if *scheduled < state.queries.len() && *scheduled + *unanswered < CONCURRENT_QUERIES_MAX {
            *scheduled += 1;
            self.threads.schedule_query(self.clone());
        }
    }

    /// The arguments for the program. Its answer calls `answered`, and then completes the query.
    fn query_request(
        self: &Arc<MachineQueue>,
        query: PendingQuery,
        answered: fn(&Arc<MachineQueue>),
    ) -> (Bytes, Reply<Bytes>) {
        // A reply that the program keeps must not keep the group's options.
        let group = Arc::downgrade(&query.group());
        let PendingQuery { data, answer, position: QueryPosition { formation, index }, .. } = query;
        let queue = self.clone();
        let answer = self.until_stopped(answer);
        let reply = Reply::new(move |result: MachineResult<_>| {
            // After a stop, the result says only that it was cancelled.
            let mut answer = answer.take();
            if queue.is_stopped() {
                answer = None;
            }
            if let Some(group) = group.upgrade() {
                group.note_query(None);
            }
            answered(&queue);
            if let Some(answer) = answer {
                let _ = answer.send(result.map(|result| QueryAnswer { formation, index, result }));
            }
        });
        (data, reply)
    }
}
