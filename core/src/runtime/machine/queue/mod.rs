//! The work queue of a state machine, processed in order by one thread at a time.
//!
//! The event loop adds work, and a pool thread takes it and calls the program. For a quick state
//! machine with an empty queue, the event loop makes the call itself. The program may answer a
//! request later, from any thread. Until then the state machine is *busy*, and its next request
//! waits. So callbacks of one state machine never overlap, and one that blocks delays only its own
//! group.
//!
//! Queries wait apart from the other work, which they would otherwise delay in proportion to their
//! number. A query may see later entries than those of its read. With a `QueryHandler`, queries
//! run on threads of their own, and only a restore and the end of the state machine wait for them.
//!
//! A state machine that only relays its requests to another thread needs no thread of the pool for
//! queries and entries: the thread that adds one, or answers the one before, passes it on.
//!
//! A restore cancels the views that were prepared before it, and begins when all are released.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use self::queries::ConcurrentQueries;
use super::lingering::{self, StateId, StateOwner};
use super::threads::MachineThreads;
use crate::diagnostics::counters::GroupMetrics;
use crate::machine::cancellable::Cancellable;
use crate::machine::evaluation::{check_entries, check_results};
use crate::machine::{
    Alarm, Apply, Batch, Caller, Dispatch, EntryResult, IsBrief, MachineError, MachineKind,
    MachineResult, Reply, Request, RequestHandler, Saved, SnapshotSaver, SnapshotWriter,
    StateGuard, ThreadPool, call_program,
};
use crate::os::lock::{Mutex, MutexGuard};
use crate::replica::{ApplyWork, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{Inbox, LoopCommand, MachineAnswer, NewMachine};
use crate::runtime::calls::query::PendingQuery;
use crate::runtime::supervisor::{LatestJob, catch_panic};
use crate::runtime::system::System;
use crate::types::cancellation::Cancellation;
use crate::types::ids::GroupId;
use crate::types::message::AppliedEntry;

mod queries;

/// Other work waits for at most this many queries.
const QUERIES_PER_TURN: usize = 4;

/// A request to a state machine.
pub(in crate::runtime) enum QueuedWork {
    Open,
    Apply(ApplyWork),
    Evaluate(Batch),
    Query(Box<PendingQuery>),
    Task(Task),
    /// A task that must not overlap a concurrent query or a view either.
    Restore(Task),
    /// Drop a prepared snapshot, which runs the program's code.
    Release(Box<dyn SnapshotSaver>),
}

type Task = Box<dyn FnOnce(&Arc<MachineQueue>) + Send>;

impl QueuedWork {
    /// Work of another part that must not overlap the state machine's callbacks, such as a
    /// snapshot. The state machine is busy until the task, or a reply that it has created, calls
    /// [`MachineQueue::answered`] or [`MachineQueue::resume_with`].
    pub(in crate::runtime) fn task(
        task: impl FnOnce(&Arc<MachineQueue>) + Send + 'static,
    ) -> QueuedWork {
        QueuedWork::Task(Box::new(task))
    }

    pub(in crate::runtime) fn restore(
        task: impl FnOnce(&Arc<MachineQueue>) + Send + 'static,
    ) -> QueuedWork {
        QueuedWork::Restore(Box::new(task))
    }
}

/// A prepared snapshot. The request to save it shares the view, which so outlives an answer that
/// comes after the group has stopped.
struct Prepared {
    /// Its job may wait behind those of other groups, for which the next start must not wait.
    unsaved: Arc<UntilStopped<PreparedView>>,
    view: Option<Arc<Mutex<PreparedView>>>,
    cancellation: Cancellation,
    queue: Arc<MachineQueue>,
}

/// The program's part of a prepared snapshot. It is dropped through the queue, so that its
/// destructor never runs concurrently with another callback of the state machine.
struct PreparedView {
    saver: Option<Box<dyn SnapshotSaver>>,
    queue: Arc<MachineQueue>,
    /// Set when the group stops, because a view that is being saved still uses the state's files.
    _guard: Arc<OnceLock<StateGuard>>,
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        let Some(view) = self.unsaved.take() else {
            return reply.send(Err(MachineError::cancelled()));
        };
        if self.queue.has_failed() {
            return reply.send(Err(MachineError::new("the state machine has failed")));
        }
        let own = self.view.insert(Arc::new(Mutex::new(view)));
        // A snapshot thread waits for this reply. The stop of the group fails it, and so frees the
        // thread even if the program never answers.
        let reply = self.queue.until_stopped(reply);
        let view = own.clone();
        let cancellation = &self.cancellation;
        let of_program = Reply::new(move |saved| {
            drop(view);
            if let Some(reply) = reply.take() {
                reply.send(saved);
            }
        })
        .cancelled_by(cancellation);
        let writer = Box::new(Cancellable::new(writer, cancellation));
        if let Some(saver) = own.lock().saver.as_mut()
            && !cancellation.is_cancelled()
        {
            saver.save(writer, of_program);
        }
    }
}

impl Drop for PreparedView {
    fn drop(&mut self) {
        if let Some(saver) = self.saver.take() {
            self.queue.release(saver);
        }
    }
}

/// A value that waits for an answer of the program: see [`MachineQueue::until_stopped`].
pub(in crate::runtime) struct UntilStopped<T>(Mutex<Option<T>>);

impl<T> UntilStopped<T> {
    /// `None` if the group has stopped.
    pub(in crate::runtime) fn take(&self) -> Option<T> {
        self.0.lock().take()
    }
}

trait Discard: Send + Sync {
    fn discard(&self);
}

impl<T: Send> Discard for UntilStopped<T> {
    fn discard(&self) {
        drop(self.take());
    }
}

pub(in crate::runtime) struct MachineQueue {
    pub(in crate::runtime) key: GroupKey,
    pub(in crate::runtime) group_id: GroupId,
    pub(in crate::runtime) kind: MachineKind,
    /// Whether `apply` and `evaluate` may run on the event loop.
    pub(in crate::runtime) quick: bool,
    pub(in crate::runtime) evaluates_from: Option<u64>,
    pub(in crate::runtime) alarm: Alarm,
    /// The program is in `evaluate`.
    is_evaluating: AtomicBool,
    pub(in crate::runtime) restores_asynchronously: bool,
    pub(in crate::runtime) pool: ThreadPool,
    dispatch: Dispatch,
    is_brief: Option<IsBrief>,
    state_id: StateId,
    /// The program has a request that it has not answered.
    has_open_request: AtomicBool,
    /// Cancelled when the group stops.
    cancellation: Cancellation,
    /// The restore that the program is working on.
    pub(in crate::runtime) restore: LatestJob,
    pub(in crate::runtime) restore_timeout_ms: u64,
    /// The current step of the snapshot that is being taken.
    pub(in crate::runtime) save: LatestJob,
    /// Consecutive restores whose snapshot could not be read.
    pub(in crate::runtime) failed_restores: AtomicU32,
    machine: Mutex<Option<Box<dyn RequestHandler>>>,
    state: Mutex<QueueState>,
    inbox: Arc<Inbox>,
    threads: Arc<MachineThreads>,
    system: Arc<dyn System>,
    metrics: Arc<GroupMetrics>,
}

#[derive(Default)]
struct QueueState {
    waiting: VecDeque<QueuedWork>,
    queries: VecDeque<Box<PendingQuery>>,
    concurrent: ConcurrentQueries,
    views: Views,
    /// How many queries have begun since the last other work.
    queries_in_turn: usize,
    /// A request is outstanding.
    busy: bool,
    /// A thread is processing the queue, or is scheduled to.
    has_thread: bool,
    /// That thread is the event loop, which takes the answer directly instead of through the inbox.
    inline: bool,
    inline_answer: Option<MachineAnswer>,
    /// That thread is in `apply` or `evaluate`, and afterwards sees to it that the event loop takes
    /// the answer.
    is_applying: bool,
    /// Answers in the inbox. The event loop must take them before a later answer that came inline.
    answers_in_inbox: usize,
    /// A required request failed. The state machine gets no more requests, because its state would
    /// diverge from the group's.
    failed: bool,
    /// The group has stopped: no more work is done, and answers are ignored.
    closed: bool,
    /// The state machine was dropped with an unanswered request: see [`lingering`].
    unanswered: Option<StateGuard>,
    /// The guard that all views share.
    guard_of_views: Weak<OnceLock<StateGuard>>,
    /// What is discarded when the state machine is dropped.
    until_stopped: Vec<Weak<dyn Discard>>,
    on_dropped: Option<Box<dyn FnOnce() + Send>>,
}

/// The views of the current state.
#[derive(Default)]
struct Views {
    /// A restore begins only after their release.
    unreleased: usize,
    /// Cancelled while a restore is queued, and when the group stops.
    cancellation: Cancellation,
    /// A restore does not wait until their jobs get a thread.
    unsaved: Vec<Weak<UntilStopped<PreparedView>>>,
}

impl MachineQueue {
    pub(in crate::runtime) fn new(
        group: &Arc<GroupHandle>,
        owner: StateOwner,
        machine: NewMachine,
        inbox: Arc<Inbox>,
        threads: Arc<MachineThreads>,
        system: Arc<dyn System>,
    ) -> MachineQueue {
        let group_id = group.options.group_id;
        let concurrent = ConcurrentQueries { handler: machine.query_handler, ..Default::default() };
        let key = group.key;
        let of_alarm = Arc::downgrade(&inbox);
        group.alarm.on_earlier(move || {
            // This fails only after close, when no alarm matters.
            let _ = of_alarm.upgrade().map(|inbox| inbox.command(LoopCommand::AlarmSet { key }));
        });
        MachineQueue {
            key,
            group_id,
            state_id: StateId { group_id, owner },
            has_open_request: AtomicBool::new(false),
            kind: machine.kind,
            quick: machine.quick,
            evaluates_from: machine.evaluates_from,
            alarm: group.alarm.clone(),
            is_evaluating: AtomicBool::new(false),
            restores_asynchronously: machine.restores_asynchronously,
            pool: machine.pool,
            dispatch: machine.dispatch,
            is_brief: machine.is_brief,
            cancellation: Cancellation::default(),
            restore: LatestJob::default(),
            restore_timeout_ms: group.options.snapshot_restore_timeout_ms,
            save: LatestJob::default(),
            failed_restores: AtomicU32::new(0),
            machine: Mutex::new(Some(machine.handler)),
            state: Mutex::new(QueueState { concurrent, ..QueueState::default() }),
            inbox,
            threads,
            system,
            metrics: group.metrics.clone(),
        }
    }

    /// Appends work to the queue. The replica limits how much can be queued.
    pub(in crate::runtime) fn push(self: &Arc<MachineQueue>, work: QueuedWork) {
        let mut state = self.state.lock();
        if state.closed || state.failed {
            return;
        }
        match work {
            QueuedWork::Query(query) if state.concurrent.handler.is_some() => {
                state.queries.push_back(query);
                self.schedule_concurrent_query(&mut state);
                drop(state);
                // The next tick tries again, and reports the failure.
                let _ = self.threads.start_query_threads();
                return;
            }
            QueuedWork::Query(query) => state.queries.push_back(query),
            QueuedWork::Restore(_) => {
                state.waiting.push_back(work);
                state.views.cancellation.cancel();
            }
            _ => state.waiting.push_back(work),
        }
        self.discard_cancelled_views(state);
    }

    /// Releases the cancelled views whose save has not begun, and schedules the work that waits.
    fn discard_cancelled_views(self: &Arc<MachineQueue>, mut state: MutexGuard<'_, QueueState>) {
        let mut cancelled = Vec::new();
        if state.views.cancellation.is_cancelled() {
            cancelled = std::mem::take(&mut state.views.unsaved);
        }
        self.schedule_thread(state);
        for view in cancelled.iter().filter_map(Weak::upgrade) {
            view.discard();
        }
    }

    /// What cancels a view that the current task prepares.
    pub(in crate::runtime) fn view_cancellation(&self) -> Cancellation {
        self.state.lock().views.cancellation.clone()
    }

    /// Fails the queries that wait. Call it before a restore, which may leave half a state.
    pub(in crate::runtime) fn drop_queries(&self) {
        let queries = std::mem::take(&mut self.state.lock().queries);
        drop(queries);
    }

    /// Applies or evaluates on the calling thread, the event loop's, if the state machine is quick
    /// and idle. Returns the answer if it was synchronous. Otherwise the answer comes through the
    /// inbox, and [`MachineQueue::start`] must follow.
    pub(in crate::runtime) fn perform_or_queue(
        self: &Arc<MachineQueue>,
        work: QueuedWork,
    ) -> Option<MachineAnswer> {
        let mut state = self.state.lock();
        let idle = !state.has_thread
            && !state.busy
            && state.waiting.is_empty()
            && !state.has_serial_query();
        if state.closed || state.failed {
            return None;
        }
        if !idle || !self.is_quick_for(&work) {
            state.waiting.push_back(work);
            return None;
        }
        state.has_thread = true;
        state.busy = true;
        state.inline = true;
        drop(state);
        self.perform(work);
        let mut state = self.state.lock();
        state.inline = false;
        state.has_thread = false;
        let answer = state.inline_answer.take();
        self.schedule_thread(state);
        answer
    }

    fn is_quick_for(&self, work: &QueuedWork) -> bool {
        match (work, &self.is_brief) {
            (QueuedWork::Apply(work), Some(is_brief)) => is_brief(&work.entries),
            _ => self.quick,
        }
    }

    /// Wakes a thread for the work that waits, unless the queue has one.
    pub(in crate::runtime) fn start(self: &Arc<MachineQueue>) {
        self.schedule_thread(self.state.lock());
    }

    /// Wraps a prepared snapshot so that it may be dropped on any thread.
    pub(in crate::runtime) fn prepared(
        self: &Arc<MachineQueue>,
        saver: Box<dyn SnapshotSaver>,
    ) -> Box<dyn SnapshotSaver> {
        let mut state = self.state.lock();
        let _guard = state.guard_of_views.upgrade().unwrap_or_default();
        state.guard_of_views = Arc::downgrade(&_guard);
        drop(state);
        let unsaved =
            self.until_stopped(PreparedView { saver: Some(saver), queue: self.clone(), _guard });
        let mut state = self.state.lock();
        state.views.unreleased += 1;
        state.views.unsaved.retain(|earlier| earlier.strong_count() > 0);
        state.views.unsaved.push(Arc::downgrade(&unsaved));
        let cancellation = state.views.cancellation.clone();
        self.discard_cancelled_views(state);
        Box::new(Prepared { unsaved, view: None, cancellation, queue: self.clone() })
    }

    /// Holds a call or a reply that waits for an answer of the program. The stop of the group drops
    /// it, which fails it, because that answer may never come.
    pub(in crate::runtime) fn until_stopped<T: Send + 'static>(
        &self,
        value: T,
    ) -> Arc<UntilStopped<T>> {
        let held = Arc::new(UntilStopped(Mutex::new(Some(value))));
        let mut state = self.state.lock();
        if state.closed {
            drop(state);
            held.discard();
        } else {
            state.until_stopped.retain(|earlier| earlier.strong_count() > 0);
            state.until_stopped.push(Arc::downgrade(&held) as Weak<dyn Discard>);
        }
        held
    }

    fn release(self: &Arc<MachineQueue>, saver: Box<dyn SnapshotSaver>) {
        let mut state = self.state.lock();
        if !state.closed || state.on_dropped.is_some() {
            // A restore in the queue may be waiting for it.
            state.waiting.push_front(QueuedWork::Release(saver));
            return self.schedule_thread(state);
        }
        drop(state);
        // The state machine has been dropped, so none of its callbacks is running.
        drop_quietly(self.group_id, saver);
    }

    /// Processes queued work, on a pool thread, until the state machine is busy or the queue is
    /// empty. Returns the inbox if the event loop has yet to learn of the last answer in it.
    #[must_use]
    pub(super) fn work(self: &Arc<MachineQueue>) -> Option<Arc<Inbox>> {
        loop {
            let mut state = self.state.lock();
            let has_answered = std::mem::take(&mut state.is_applying) && state.answers_in_inbox > 0;
            let Some(work) = state.begin_if(QueueState::can_begin_work) else {
                state.has_thread = false;
                if state.closed && state.concurrent.calls == 0 {
                    self.drop_machine(state);
                }
                return has_answered.then(|| self.inbox.clone());
            };
            state.is_applying = matches!(work, QueuedWork::Apply(_) | QueuedWork::Evaluate(_));
            drop(state);
            if has_answered {
                self.inbox.wake();
            }
            match (self.dispatch, &work) {
                (Dispatch::Scoped(scope), QueuedWork::Query(_)) => self.query_in_scope(scope, work),
                _ => self.perform_guarded(work),
            }
        }
    }

    /// A panic of the library's own code fails the state machine. If it ended this thread, the
    /// group could never stop.
    fn perform_guarded(self: &Arc<MachineQueue>, work: QueuedWork) {
        let performed = catch_panic("a request to the state machine", || {
            self.perform(work);
            Ok(())
        });
        let Err(error) = performed else { return };
        let mut state = self.state.lock();
        state.failed = true;
        let _discarded = state.keep_releases();
        drop(state);
        let event = ReplicaEvent::MachineFailed { error };
        // This fails only after close, when the group has stopped anyway.
        let _ = self.inbox.command(LoopCommand::Event { key: self.key, event });
    }

    /// Drops the queued work, and the state machine as soon as no thread is using it. Then calls
    /// `done`.
    pub(in crate::runtime) fn close(self: &Arc<MachineQueue>, done: Box<dyn FnOnce() + Send>) {
        let mut state = self.state.lock();
        state.closed = true;
        self.cancellation.cancel();
        state.views.cancellation.cancel();
        let _discarded = state.keep_releases();
        state.on_dropped = Some(done);
        self.schedule_thread(state);
    }

    /// Drops the state machine on a pool thread, since its destructor is the program's code.
    fn drop_machine(&self, mut state: MutexGuard<'_, QueueState>) {
        let done = state.on_dropped.take();
        let releases = std::mem::take(&mut state.waiting);
        let until_stopped = std::mem::take(&mut state.until_stopped);
        if self.has_open_request.load(Ordering::Relaxed) {
            state.unanswered.get_or_insert_with(|| lingering::guard(self.state_id, self.kind));
        }
        if state.concurrent.unanswered > 0 {
            state
                .concurrent
                .guard
                .get_or_insert_with(|| lingering::guard(self.state_id, self.kind));
        }
        let query_handler = state.concurrent.handler.take();
        let guard_of_views = state.guard_of_views.upgrade();
        drop(state);
        drop_quietly(self.group_id, query_handler);
        if let Some(guard) = guard_of_views {
            guard.get_or_init(|| lingering::guard(self.state_id, self.kind));
        }
        for held in until_stopped.iter().filter_map(Weak::upgrade) {
            held.discard();
        }
        for release in releases {
            drop_quietly(self.group_id, release);
        }
        let mut machine = self.machine.lock().take();
        if let Some(machine) = &mut machine {
            let guard = lingering::guard(self.state_id, self.kind);
            if catch_unwind(AssertUnwindSafe(|| machine.on_stop(guard))).is_err() {
                tracing::error!(group = self.group_id, "`on_stop` of a state machine panicked");
            }
        }
        drop_quietly(self.group_id, machine);
        if let Some(done) = done {
            done();
        }
    }

    /// Resumes work that was deferred until the snapshot storage responded. The state machine
    /// counted as busy in the meantime.
    pub(in crate::runtime) fn resume_with(self: &Arc<MachineQueue>, work: QueuedWork) {
        let mut state = self.state.lock();
        state.busy = false;
        if !state.closed {
            state.waiting.push_front(work);
        }
        self.schedule_thread(state);
    }

    fn perform(self: &Arc<MachineQueue>, work: QueuedWork) {
        match work {
            QueuedWork::Open => self.open(),
            QueuedWork::Apply(work) => self.apply(work),
            QueuedWork::Evaluate(batch) => self.evaluate(batch),
            QueuedWork::Query(query) => self.query(*query),
            QueuedWork::Task(task) | QueuedWork::Restore(task) => task(self),
            QueuedWork::Release(saver) => {
                drop_quietly(self.group_id, saver);
                self.state.lock().views.unreleased -= 1;
                self.answered(None);
            }
        }
    }

    fn open(self: &Arc<MachineQueue>) {
        let queue = self.clone();
        let is_on_disk = self.kind == MachineKind::OnDisk;
        if is_on_disk && lingering::wait(self.state_id, move || queue.resume_with(QueuedWork::Open))
        {
            tracing::warn!(
                group = self.group_id,
                "the group waits for a callback of its previous state machine, which still runs: \
                 if this lasts, restart the process"
            );
        } else if let (true, Err(bar)) = (is_on_disk, lingering::check_not_barred(self.state_id)) {
            self.answered(Some(MachineAnswer::Opened(Err(MachineError::new(bar.message)))));
        } else {
            self.call(Request::Open(self.reply(MachineAnswer::Opened)));
        }
    }

    fn apply(self: &Arc<MachineQueue>, ApplyWork { entries, woken_at_ms, keyed }: ApplyWork) {
        if let Some(time_ms) = woken_at_ms {
            self.alarm.clear_up_to(time_ms);
        }
        if entries.is_empty() {
            return self.answered(Some(MachineAnswer::Applied(Ok(Vec::new()))));
        }
        let begun = self.system.now();
        let queue = self.clone();
        self.call_apply(entries, move |results| {
            queue.metrics.observe_apply(queue.system.now().saturating_duration_since(begun));
            if let (Some(keyed), Ok(results)) = (keyed, &results) {
                keyed.set(results);
            }
            queue.answered(Some(MachineAnswer::Applied(results)));
        });
    }

    /// Calls `apply`, unless the program would misread the entries.
    pub(in crate::runtime) fn call_apply(
        self: &Arc<MachineQueue>,
        entries: Vec<AppliedEntry>,
        deliver: impl FnOnce(MachineResult<Vec<EntryResult>>) + Send + 'static,
    ) {
        if let Err(error) = check_entries(&entries, self.evaluates_from) {
            return deliver(Err(error));
        }
        let mut effects = Vec::new();
        if self.evaluates_from.is_some() {
            effects.extend((0..entries.len()).filter(|position| entries[*position].is_effect));
        }
        let reply = Reply::new(move |results: MachineResult<_>| {
            deliver(results.and_then(|results| check_results(results, &effects)));
        });
        self.call(Request::Apply(Apply { entries, reply }));
    }

    fn evaluate(self: &Arc<MachineQueue>, batch: Batch) {
        self.is_evaluating.store(true, Ordering::Relaxed);
        let queue = self.clone();
        let reply = self.reply(move |evaluation| {
            queue.is_evaluating.store(false, Ordering::Relaxed);
            MachineAnswer::Evaluated(evaluation)
        });
        self.call(Request::Evaluate(batch, reply));
    }

    pub(in crate::runtime) fn is_evaluating(&self) -> bool {
        self.is_evaluating.load(Ordering::Relaxed)
    }

    /// Returns a reply that delivers the answer to the event loop, and lets the next request begin.
    fn reply<T: Send + 'static>(
        self: &Arc<MachineQueue>,
        answer: impl FnOnce(MachineResult<T>) -> MachineAnswer + Send + 'static,
    ) -> Reply<T> {
        let queue = self.clone();
        Reply::new(move |result| queue.answered(Some(answer(result))))
    }

    /// Calls the program, and catches its panics: a dropped request answers itself with an error.
    pub(in crate::runtime) fn call(self: &Arc<MachineQueue>, request: Request) {
        let mut machine = self.machine.lock();
        let Some(machine) = machine.as_mut() else { return };
        let request = request.issued_by(self.clone(), &self.cancellation);
        self.has_open_request.store(true, Ordering::Relaxed);
        if !call_program(self, || machine.handle(request)) {
            tracing::error!(group = self.group_id, "a state machine callback panicked");
        }
    }

    /// Completes the current request, so that the next one may begin. `answer` is `None` if the
    /// event loop gets it another way.
    pub(in crate::runtime) fn answered(self: &Arc<MachineQueue>, answer: Option<MachineAnswer>) {
        let _discarded;
        let mut state = self.state.lock();
        state.busy = false;
        if state.closed {
            return self.end_request(state);
        }
        self.has_open_request.store(false, Ordering::Relaxed);
        if answer.as_ref().is_some_and(MachineAnswer::is_failure) {
            state.failed = true;
            _discarded = state.keep_releases();
        }
        match answer {
            Some(answer) if state.inline && state.answers_in_inbox == 0 => {
                state.inline_answer = Some(answer);
                return;
            }
            // The lock is held, so the next request's answer cannot overtake this one. A closed
            // node's inbox refuses the command, which is then no longer needed.
            Some(answer) => {
                state.answers_in_inbox += 1;
                let _ = self.inbox.leave(LoopCommand::Answered { key: self.key, answer });
                if !state.is_applying {
                    self.inbox.wake();
                }
            }
            None => (),
        }
        self.schedule_thread(state);
    }

    /// Records an answer after which the work is retried: the state machine stays busy until
    /// [`MachineQueue::resume_with`].
    pub(in crate::runtime) fn answered_before_retry(&self) {
        self.end_request(self.state.lock());
    }

    fn end_request(&self, mut state: MutexGuard<'_, QueueState>) {
        self.has_open_request.store(false, Ordering::Relaxed);
        let guard = state.unanswered.take();
        drop(state);
        drop(guard);
    }

    pub(in crate::runtime) fn has_failed(&self) -> bool {
        self.state.lock().failed
    }

    pub(in crate::runtime) fn is_stopped(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    /// The event loop has taken an answer out of the inbox.
    pub(in crate::runtime) fn answer_taken(&self) {
        let mut state = self.state.lock();
        assert!(state.answers_in_inbox > 0, "each answer is taken once");
        state.answers_in_inbox -= 1;
    }

    /// Sends the event loop a notification that is not the answer to a request.
    pub(in crate::runtime) fn notify_event_loop(&self, answer: MachineAnswer) {
        // This fails only after close, when the result is no longer needed.
        let _ = self.inbox.command(LoopCommand::Machine { key: self.key, answer });
    }

    /// Schedules a pool thread if there is work to do, unless this thread can relay that work.
    fn schedule_thread<'a>(self: &'a Arc<MachineQueue>, mut state: MutexGuard<'a, QueueState>) {
        while matches!(self.dispatch, Dispatch::Relayed)
            && !state.has_thread
            && let Some(work) = state.begin_if(QueueState::can_relay_next)
        {
            state.has_thread = true;
            drop(state);
            self.perform_guarded(work);
            state = self.state.lock();
            state.has_thread = false;
        }
        let wanted = if state.closed {
            state.on_dropped.is_some() && state.concurrent.calls == 0
        } else {
            !state.busy && state.can_begin_work()
        };
        if state.has_thread || !wanted {
            return;
        }
        state.has_thread = true;
        drop(state);
        self.threads.schedule(self.clone());
    }
}

impl Caller for MachineQueue {
    fn on_asynchronous_failure(&self) {
        self.state.lock().failed = true;
        if self.kind == MachineKind::OnDisk {
            self.state_id.on_asynchronous_failure();
        }
    }
}

impl QueueState {
    fn can_begin_work(&self) -> bool {
        self.can_begin_other_work() || self.has_serial_query()
    }

    fn can_begin_other_work(&self) -> bool {
        match self.waiting.front() {
            Some(QueuedWork::Restore(_)) => {
                self.concurrent.unanswered == 0 && self.views.unreleased == 0
            }
            next => next.is_some(),
        }
    }

    fn has_serial_query(&self) -> bool {
        self.concurrent.handler.is_none() && !self.queries.is_empty()
    }

    fn is_query_next(&self) -> bool {
        self.has_serial_query()
            && (self.queries_in_turn < QUERIES_PER_TURN || !self.can_begin_other_work())
    }

    fn can_relay_next(&self) -> bool {
        self.is_query_next()
            || matches!(self.waiting.front(), Some(QueuedWork::Apply(_) | QueuedWork::Evaluate(_)))
    }

    /// Takes the next work, with which the state machine is then busy, if it is free for that.
    fn begin_if(&mut self, is_wanted: fn(&QueueState) -> bool) -> Option<QueuedWork> {
        if self.busy || self.closed || !is_wanted(self) {
            return None;
        }
        self.busy = true;
        if !self.is_query_next() {
            self.queries_in_turn = 0;
            let work = self.waiting.pop_front();
            let is_restore = |work: &QueuedWork| matches!(work, QueuedWork::Restore(_));
            if work.as_ref().is_some_and(is_restore) && !self.waiting.iter().any(is_restore) {
                self.views.cancellation = Cancellation::default();
            }
            return work;
        }
        self.queries_in_turn += 1;
        self.queries.pop_front().map(QueuedWork::Query)
    }

    /// Removes all queued work except the releases of the program's objects. Drop the result after
    /// the lock, since that completes queries.
    fn keep_releases(&mut self) -> VecDeque<QueuedWork> {
        let mut others;
        (self.waiting, others) =
            self.waiting.drain(..).partition(|it| matches!(it, QueuedWork::Release(_)));
        others.extend(self.queries.drain(..).map(QueuedWork::Query));
        others
    }
}

/// Drops one of the program's objects, whose destructor may panic.
fn drop_quietly<T>(group_id: GroupId, object: T) {
    if catch_unwind(AssertUnwindSafe(|| drop(object))).is_err() {
        tracing::error!(group = group_id, "dropping the state machine or its snapshot panicked");
    }
}

/// Formats an error returned by one of the program's callbacks.
pub(in crate::runtime) fn describe(what: &str, group_id: GroupId, error: &MachineError) -> String {
    format!("{what} of group {group_id} failed: {error}")
}
