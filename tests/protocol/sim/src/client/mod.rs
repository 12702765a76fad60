//! The calls in a world: the sequential calls of clients, and those made from the
//! application's callbacks.

mod keyed;
mod routed;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use libraft::internals::error::{Code, Result};
use libraft::internals::ids::GroupId;
use libraft::{Client, Completion, Error, Group, Pending, ProposeOptions};

use crate::event::{Event, MS, RunId, SECOND, Time};
use crate::hub::{Hub, NodeRun};
use crate::machine::{Shared, lock};
use crate::observation::{Answer, CallId, Observation, Operation};
use crate::random::Random;
use crate::registers::Payload;
use keyed::KeyLoad;
pub use routed::Target;

/// The number of registers in use.
const KEYS: u64 = 5;
/// The first client id for calls made from callbacks.
const CALLBACK_CLIENTS: u64 = 1 << 32;

/// A group in one run of a node, with the registers of its state machine.
#[derive(Clone)]
pub struct Running {
    pub group: Group,
    pub shared: Shared,
    /// Its `proposal_timeout_ms`.
    pub timeout: Time,
}

/// How the clients of a world behave.
#[derive(Clone, Copy)]
pub struct Load {
    /// The longest time between two calls of a client.
    pause_max_ms: u64,
    /// The number of reads in every ten calls.
    reads: u64,
    /// A client waits for each call to complete before it makes the next. All clients then soon
    /// block on a node that hangs.
    waits: bool,
    /// Most proposals fill one or two journal blocks, so that many barriers are written in pieces.
    is_heavy: bool,
}

impl Load {
    pub fn drawn(random: &mut Random) -> Load {
        let pause_max_ms = 200 << random.below(4);
        let reads = random.between(1, 7);
        let waits = random.once_in(2);
        let is_heavy = random.once_in(3);
        Load { pause_max_ms, reads, waits, is_heavy }
    }

    /// Enough for the logs of many groups to exceed a node's budget within seconds.
    pub fn bulk() -> Load {
        Load { pause_max_ms: 100, reads: 1, waits: false, is_heavy: true }
    }
}

/// A call of the operator.
pub struct Call {
    pub what: &'static str,
    /// `None` if the call has no time limit.
    pub timeout: Option<Time>,
    pub done: Done,
}

/// The deadline of a call, in the running time of its node.
struct Deadline {
    run: NodeRun,
    /// The group that must run there. A routed call needs none.
    group_id: Option<GroupId>,
    at: Time,
}

#[derive(Default)]
struct Table {
    running: BTreeMap<(RunId, GroupId), Running>,
    clients: BTreeMap<RunId, Client>,
    /// The last answer to a query of each id.
    answers: BTreeMap<GroupId, libraft::QueryAnswer>,
    next_call: CallId,
    next_value: u64,
    keys: Option<KeyLoad>,
    /// Pending calls, each with the run of the node in which it was made and the waiting client.
    pending: BTreeMap<CallId, (RunId, Option<usize>)>,
    deadlines: BTreeMap<CallId, Deadline>,
    /// When a swap of a group was last acknowledged.
    written_at: BTreeMap<GroupId, Time>,
}

/// Makes calls. Clones share their state.
#[derive(Clone)]
pub struct Caller {
    hub: Hub,
    load: Load,
    table: Arc<Mutex<Table>>,
}

/// Called with the result of a call.
pub type Done = Box<dyn FnOnce(&Result<Completion>) + Send>;
/// Completes a call.
pub type Finish = Box<dyn FnOnce(Result<Completion>) + Send>;

impl Caller {
    pub fn new(hub: &Hub, load: Load) -> Caller {
        let table = Table { next_value: 1, ..Table::default() };
        Caller { hub: hub.clone(), load, table: Arc::new(Mutex::new(table)) }
    }

    pub fn runs(&self, run: RunId, group_id: GroupId, running: Running) {
        lock(&self.table).running.insert((run, group_id), running);
    }

    pub fn running(&self, run: RunId, group_id: GroupId) -> Option<Running> {
        lock(&self.table).running.get(&(run, group_id)).cloned()
    }

    pub fn stopped(&self, run: RunId, group_id: GroupId) -> Option<Running> {
        lock(&self.table).running.remove(&(run, group_id))
    }

    /// Drops the group handles and the client of a run that is about to end.
    pub fn forget_groups(&self, run: RunId) {
        let mut table = lock(&self.table);
        let groups = std::mem::take(&mut table.running).into_iter();
        let (gone, kept): (Vec<_>, Vec<_>) = groups.partition(|((of, _), _)| *of == run);
        table.running.extend(kept);
        let client = table.clients.remove(&run);
        drop(table);
        // Dropping a handle is a call into the core.
        drop((gone, client));
    }

    /// Called when a run of a node has ended. Its clients stop waiting.
    pub fn on_run_ended(&self, run: RunId) {
        self.forget_groups(run);
        let mut table = lock(&self.table);
        let calls = std::mem::take(&mut table.pending).into_iter();
        let (lost, kept): (Vec<_>, Vec<_>) = calls.partition(|(_, (of, _))| *of == run);
        table.pending.extend(kept);
        drop(table);
        let mut clients: Vec<usize> =
            lost.into_iter().filter_map(|(_, (_, client))| client).collect();
        clients.dedup();
        for client in clients {
            self.next_turn_of(Some(client));
        }
    }

    pub fn pending(&self) -> usize {
        lock(&self.table).pending.len()
    }

    pub fn written_at(&self, group_id: GroupId) -> Time {
        lock(&self.table).written_at.get(&group_id).copied().unwrap_or(0)
    }

    /// Reports a call that has exceeded its timeout, in a group that runs on a node that `serves`.
    pub fn overdue(&self, serves: impl Fn(usize) -> bool) -> Option<String> {
        let Table { deadlines, pending, running, .. } = &mut *lock(&self.table);
        deadlines.retain(|call, _| pending.contains_key(call));
        let core = self.hub.core();
        let (call, Deadline { run, .. }) = deadlines.iter().find(|(_, deadline)| {
            let Deadline { run, group_id, at } = deadline;
            core.nodes[run.node].running_time(core.now) > *at
                && group_id.is_none_or(|group_id| running.contains_key(&(run.id, group_id)))
                && serves(run.node)
        })?;
        Some(format!("call {call} at {} has not ended, long after its timeout", run.place))
    }

    fn set_timeout(&self, call: CallId, run: &NodeRun, group_id: Option<GroupId>, timeout: Time) {
        let core = self.hub.core();
        // A skewed clock runs at 70% of the speed, and the library counts in ticks.
        let at = core.nodes[run.node].running_time(core.now) + timeout * 3 / 2 + SECOND;
        drop(core);
        lock(&self.table).deadlines.insert(call, Deadline { run: run.clone(), group_id, at });
    }

    /// Schedules a client's next call.
    fn next_turn_of(&self, client: Option<usize>) {
        let Some(client) = client else { return };
        let mut core = self.hub.core();
        let delay = if self.load.waits {
            core.random.skewed(1, self.load.pause_max_ms) * MS
        } else {
            core.random.between(1, self.load.pause_max_ms) * MS
        };
        core.after(delay, Event::Client { client });
    }

    fn add_call(&self, run: &NodeRun, client: Option<usize>) -> CallId {
        self.hub.count("calls");
        let mut table = lock(&self.table);
        let call = table.next_call;
        table.next_call += 1;
        table.pending.insert(call, (run.id, client));
        call
    }

    fn begin(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        client: Option<usize>,
        operation: Operation,
    ) -> CallId {
        let call = self.add_call(run, client);
        let timeout = lock(&self.table).running.get(&(run.id, group_id)).map(|it| it.timeout);
        if let Some(timeout) = timeout
            && !matches!(operation, Operation::Other(_))
        {
            self.set_timeout(call, run, Some(group_id), timeout);
        }
        let place = run.place;
        // The calls of a batch overlap, but a client makes only one call at a time. So each call
        // counts as another client's.
        let client = client.map_or(CALLBACK_CLIENTS + call, |client| client as u64);
        run.observe(move |see| {
            see(&Observation::Called { call, client, place, group_id, operation });
        });
        call
    }

    fn refused(&self, run: &NodeRun, call: CallId, error: &Error, client: Option<usize>) {
        lock(&self.table).pending.remove(&call);
        self.count_error(error);
        let error = error.clone();
        run.observe(move |see| see(&Observation::Refused { call, error: &error }));
        self.next_turn_of(client);
    }

    fn count_error(&self, error: &Error) {
        self.hub.count(match error.code {
            Code::Busy => "answers busy",
            Code::NotLeader => "answers not leader",
            Code::NoLeader => "answers no leader",
            Code::Timeout => "answers timeout",
            Code::NoSpace => "answers no space",
            Code::Overwritten => "answers overwritten",
            Code::OutcomeLost => "answers outcome lost",
            Code::AlreadyApplied => "keys: answers already applied",
            Code::IdempotencyConflict => "keys: answers conflict",
            Code::EntryRefused => "evaluate: answers refused",
            Code::EvaluateFailed | Code::TooLarge => "evaluate: answers rejected",
            Code::QuotaExceeded => "keys: answers table full",
            Code::Stopped | Code::Closed => "answers closed",
            Code::MembershipInvalid | Code::MembershipBusy => "answers membership",
            Code::Forming => "answers forming",
            Code::Removed => "answers removed",
            Code::StorageFailed | Code::Io => "answers storage failed",
            Code::ApplyFailed | Code::SaveFailed | Code::RestoreFailed => "answers machine failed",
            Code::UnknownMember => "answers unknown member",
            _ => "answers with another error",
        });
    }

    /// Handles a completed call. If the node's run has ended, no client gets the result.
    fn completed(&self, run: &NodeRun, call: CallId, answer: Answer) -> bool {
        if run.is_over() {
            return false;
        }
        let known = lock(&self.table).pending.remove(&call);
        if let Answer::Failed(error) = &answer {
            self.count_error(error);
        }
        run.observe(move |see| see(&Observation::Completed { call, answer }));
        self.next_turn_of(known.and_then(|(_, client)| client));
        true
    }

    fn swap_answer(&self, group_id: GroupId, result: Result<Completion>) -> Answer {
        match result {
            Ok(completion) => {
                self.hub.count("swaps applied");
                let now = self.hub.core().now;
                lock(&self.table).written_at.insert(group_id, now);
                Answer::Value(value_of(&completion.result), completion)
            }
            Err(error) => Answer::Failed(error),
        }
    }

    fn drawn_padding(&self) -> usize {
        if self.load.is_heavy {
            self.draw(8_000) as usize
        } else {
            self.hub.core().random.skewed(0, 4_000) as usize
        }
    }

    fn fresh_value(&self) -> u64 {
        let mut table = lock(&self.table);
        table.next_value += 1;
        table.next_value
    }

    fn draw(&self, limit: u64) -> u64 {
        self.hub.core().random.below(limit)
    }

    fn begin_swap(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        client: Option<usize>,
        padding: usize,
    ) -> (CallId, Bytes) {
        let key = self.draw(KEYS) as u8;
        let value = self.fresh_value();
        let call = self.begin(run, group_id, client, Operation::Swap { key, value });
        (call, Payload { call, key, value }.encode(padding))
    }

    /// Returns whether the call was accepted.
    fn accepted(
        &self,
        run: &NodeRun,
        call: CallId,
        client: Option<usize>,
        result: Result<()>,
    ) -> bool {
        if let Err(error) = &result {
            self.refused(run, call, error, client);
        }
        result.is_ok()
    }

    /// Swaps a value into a random register. Returns `false` if no completion will follow.
    pub fn swap(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        client: Option<usize>,
        done: Option<Done>,
    ) -> bool {
        self.swap_padded(run, group_id, client, done, self.drawn_padding())
    }

    /// Like `swap`, with additional padding in the proposal.
    pub fn swap_padded(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        client: Option<usize>,
        done: Option<Done>,
        padding: usize,
    ) -> bool {
        let Some(running) = self.running(run.id, group_id) else { return false };
        let (call, data) = self.begin_swap(run, group_id, client, padding);
        let caller = self.clone();
        let run_then = run.clone();
        let callback = self.draw(20) == 0;
        // Whoever waits for this swap wants it applied.
        let options =
            if done.is_some() { ProposeOptions::new() } else { self.drawn_options(run, call) };
        let deliver = move |result: Result<Completion>| {
            if let Some(done) = done {
                done(&result);
            }
            let answer = caller.swap_answer(group_id, result);
            if caller.completed(&run_then, call, answer) && callback {
                caller.call_back(&run_then, group_id);
            }
        };
        let proposed = self.submit(running.group.propose_with(&data, options), deliver);
        self.accepted(run, call, client, proposed)
    }

    /// Submits a call whose callback runs on the completion thread or the event loop, at random.
    pub fn submit(
        &self,
        call: Pending<'_, Completion>,
        deliver: impl FnOnce(Result<Completion>) + Send + 'static,
    ) -> Result<()> {
        match self.draw(2) {
            0 => call.on_complete(deliver),
            _ => call.on_complete_quick(deliver),
        }
    }

    /// Swaps values into several registers at once.
    fn batch(&self, run: &NodeRun, group_id: GroupId, client: Option<usize>) {
        let Some(running) = self.running(run.id, group_id) else {
            return self.next_turn_of(client);
        };
        let count = 2 + self.draw(8) as usize;
        let mut calls = Vec::new();
        let mut payloads = Vec::new();
        for position in 0..count {
            // The client continues when the last swap has completed.
            let waits = if position + 1 == count { client } else { None };
            let (call, payload) = self.begin_swap(run, group_id, None, self.drawn_padding());
            lock(&self.table).pending.insert(call, (run.id, waits));
            calls.push(call);
            payloads.push(payload);
        }
        let caller = self.clone();
        let run_then = run.clone();
        let batch = calls.clone();
        let deliver = move |results: Result<Vec<_>>| {
            let results = results.expect("an accepted batch has a result for each entry");
            for (call, result) in batch.into_iter().zip(results) {
                let answer = caller.swap_answer(group_id, result);
                caller.completed(&run_then, call, answer);
            }
        };
        self.hub.count("batches");
        if let Err(error) = running.group.propose_batch(payloads).on_complete(deliver) {
            for call in calls {
                self.refused(run, call, &error, None);
            }
            self.next_turn_of(client);
        }
    }

    /// Reads a register, linearizably.
    pub fn read(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        client: Option<usize>,
        done: Option<Done>,
    ) -> bool {
        let Some(running) = self.running(run.id, group_id) else { return false };
        let key = self.draw(KEYS) as u8;
        let call = self.begin(run, group_id, client, Operation::Read { key });
        let caller = self.clone();
        let run_then = run.clone();
        let shared = running.shared;
        let asked = self.submit(running.group.read_index(), move |result| {
            if let Some(done) = done {
                done(&result);
            }
            let answer = match result {
                Ok(completion) => {
                    caller.hub.count("reads");
                    Answer::Value(lock(&shared).read(key), completion)
                }
                Err(error) => Answer::Failed(error),
            };
            caller.completed(&run_then, call, answer);
        });
        self.accepted(run, call, client, asked)
    }

    /// Makes any other call.
    pub fn other(
        &self,
        run: &NodeRun,
        group_id: GroupId,
        Call { what, timeout, done }: Call,
        make: impl FnOnce(&Group, Finish) -> Result<()>,
    ) {
        let Some(running) = self.running(run.id, group_id) else { return };
        let call = self.begin(run, group_id, None, Operation::Other(what));
        if let Some(timeout) = timeout {
            self.set_timeout(call, run, Some(group_id), timeout);
        }
        let caller = self.clone();
        let run_then = run.clone();
        let done = Arc::new(Mutex::new(Some(done)));
        let done_then = done.clone();
        let finish = Box::new(move |result: Result<Completion>| {
            let done = lock(&done_then).take();
            if let Some(done) = done
                && !run_then.is_over()
            {
                done(&result);
            }
            let answer = result.map_or_else(Answer::Failed, Answer::Done);
            caller.completed(&run_then, call, answer);
        });
        if let Err(error) = make(&running.group, finish) {
            self.refused(run, call, &error, None);
            let done = lock(&done).take();
            if let Some(done) = done {
                done(&Err(error));
            }
        }
    }

    /// Makes a call from inside an application callback.
    pub fn call_back(&self, run: &NodeRun, group_id: GroupId) {
        match self.draw(3) {
            0 => {
                self.swap(run, group_id, None, None);
            }
            1 => {
                self.read(run, group_id, None, None);
            }
            _ => {
                let Some(running) = self.running(run.id, group_id) else { return };
                // The results do not matter here; the calls just must not block.
                drop((running.group.status(), running.group.members()));
            }
        }
    }

    /// Makes a client's next call, to a group in this run of the node.
    pub fn next_call(&self, run: &NodeRun, group_id: GroupId, client: usize) {
        let waiting = self.load.waits.then_some(client);
        match self.draw(10) {
            0 => self.batch(run, group_id, waiting),
            drawn if drawn <= self.load.reads => {
                self.read(run, group_id, waiting, None);
            }
            _ => {
                self.swap(run, group_id, waiting, None);
            }
        }
        if waiting.is_none() {
            self.next_turn_of(Some(client));
        }
    }
}

fn value_of(result: &Bytes) -> u64 {
    result.first_chunk().map_or(u64::MAX, |bytes| u64::from_le_bytes(*bytes))
}
