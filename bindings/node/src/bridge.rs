//! What one JavaScript environment, the main thread or a worker, shares with the library.
//!
//! A method that takes a `call` settles it exactly once, through the mailbox, even if it is
//! refused. Item `i` of `data` lies between `offsets[i]` and `offsets[i + 1]`.

use std::sync::Arc;

use bytes::Bytes;
use libraft::logging::{LogLevel, LogRecord};
use libraft::machine::{Alarm, AnyReply, EntryResult, Evaluation, MachineError, Refusal};
use libraft::{Canceller, Code, Error, ProposeOptions, Result};
use libraft_shared::calls::{Node, Runtime, Storage};
use libraft_shared::{Language, LogQueue, Value};
use napi::Env;
use napi::bindgen_prelude::{External, Function, Uint8ArraySlice, Unknown};
use napi_derive::napi;

use crate::machine::{HostedMachine, JsFactory, JsMachine, machine_error};
use crate::mailbox::{CallId, Item, LogNotice, Mailbox};
use crate::proposer::Proposer;
use crate::request::{Host, HostId, Request, RequestId, Waiter};
use crate::storage::JsStorage;
use crate::stream::Step;
use crate::value::{Js, Settled, map, settled, values};
use crate::wake::ThreadsafeFunction;

/// The timeout of a call, and whether it has a signal. `None` if it has no options.
type Limits = Option<(Js, bool)>;

/// Present if the call has a signal.
type Cancel = Option<External<Canceller>>;

#[napi]
#[derive(Clone)]
pub struct Bridge {
    mailbox: Arc<Mailbox>,
    log: Arc<LogQueue<LogNotice>>,
    runtime: Runtime,
}

// The environment.
#[napi]
impl Bridge {
    /// The library calls `wake` whenever there is something to [`take`](Bridge::take).
    #[napi(constructor, catch_unwind)]
    pub fn new(env: Env, wake: Function<'_, (), ()>) -> napi::Result<Bridge> {
        let mailbox = Arc::new(Mailbox::new(ThreadsafeFunction::new(&env, &wake)?));
        let log = LogQueue::new(LogNotice(mailbox.clone()));
        let bridge = Bridge { mailbox, log, runtime: Runtime::create() };
        env.add_env_cleanup_hook(bridge.clone(), |bridge| bridge.end())?;
        Ok(bridge)
    }

    #[napi(catch_unwind)]
    pub fn runtime(&self) -> Js {
        Js(self.runtime.into())
    }

    #[napi(catch_unwind)]
    pub fn take<'env>(
        &self,
        env: &'env Env,
        mut scratch: Uint8ArraySlice<'_>,
    ) -> napi::Result<Option<Unknown<'env>>> {
        // SAFETY: no JavaScript runs during this call, and no other thread has the array.
        self.mailbox.take(env, unsafe { scratch.as_mut() })
    }

    /// Sets whether this environment keeps the process alive.
    #[napi(catch_unwind)]
    pub fn keep_alive(&self, env: Env, on: bool) -> napi::Result<()> {
        self.mailbox.keep_alive(&env, on)
    }

    /// Closes all nodes and stores. JavaScript cannot answer meanwhile, so all requests fail.
    #[napi(catch_unwind)]
    pub fn end(&self) {
        if self.mailbox.is_closed() {
            return;
        }
        self.runtime.begin_exit();
        self.log.close();
        self.mailbox.close();
        self.runtime.wait_for_exit();
    }

    #[napi(catch_unwind)]
    pub fn set_log_level(&self, level: i32) -> Settled {
        let level = LogLevel::from_number(level).unwrap_or(LogLevel::Off);
        settled(self.log.set_level(level).map(|()| Value::Nothing))
    }

    #[napi(catch_unwind)]
    pub fn take_log(&self) -> Vec<Js> {
        self.log.take().into_iter().map(log_record).collect()
    }
}

// Calls.
#[napi]
impl Bridge {
    #[napi(catch_unwind)]
    pub fn call(&self, name: String, arguments: Vec<Js>) -> Settled {
        settled(Language::Node.call(&name, values(arguments)).map_err(|refusal| refusal.error))
    }

    #[napi(catch_unwind)]
    pub fn submit(&self, call: CallId, name: String, arguments: Vec<Js>, limits: Limits) -> Cancel {
        let (timeout, has_signal) = limits.unwrap_or((Js(Value::Nothing), false));
        let mailbox = self.mailbox.clone();
        let done = move |result| mailbox.post(Item::Settled(call, result));
        let submitted = Language::Node.submit(&name, values(arguments), timeout.0, done);
        let canceller = self.unless_refused(call, submitted.map_err(|refusal| refusal.error))?;
        has_signal.then(|| External::new(canceller))
    }

    #[napi(catch_unwind)]
    pub fn cancel(&self, canceller: &External<Canceller>) {
        canceller.cancel();
    }

    /// Makes proposals that complete one by one, and have no other option.
    #[napi(catch_unwind)]
    pub fn propose_each(
        &self,
        calls: &[u32],
        group: Js,
        data: &[u8],
        offsets: &[u32],
        idempotent: bool,
    ) {
        let proposer = self.proposer(group, None);
        for (call, bounds) in calls.iter().zip(offsets.windows(2)) {
            if let Some(it) = self.unless_refused(*call, proposer.as_ref().map_err(Error::clone)) {
                it.propose(
                    *call,
                    &data[bounds[0] as usize..bounds[1] as usize],
                    ProposeOptions { idempotent, ..ProposeOptions::default() },
                );
            }
        }
    }

    #[napi(catch_unwind)]
    pub fn propose(
        &self,
        call: CallId,
        group: Js,
        data: &[u8],
        limits: Limits,
        options: Js,
    ) -> Cancel {
        let proposer = self.unless_refused(call, self.proposer(group, limits))?;
        let options = self.unless_refused(call, options.read("options"))?;
        proposer.propose(call, data, options).map(External::new)
    }

    #[napi(catch_unwind)]
    pub fn propose_batch(
        &self,
        call: CallId,
        group: Js,
        data: &[u8],
        offsets: &[u32],
        limits: Limits,
    ) -> Cancel {
        let offsets: Vec<usize> = offsets.iter().map(|offset| *offset as usize).collect();
        let proposer = self.unless_refused(call, self.proposer(group, limits))?;
        proposer.propose_batch(call, data, &offsets).map(External::new)
    }

    #[napi(catch_unwind)]
    pub fn read_index(&self, call: CallId, group: Js, limits: Limits) -> Cancel {
        let proposer = self.unless_refused(call, self.proposer(group, limits))?;
        proposer.read_index(call).map(External::new)
    }

    #[napi(catch_unwind)]
    pub fn start_group(&self, node: Js, options: Js, machine: HostedMachine<'_>) -> Settled {
        let machine = JsMachine::deferred(self.host(machine.0), machine);
        let start = |node: Node| node.start_group(options.read("options")?, machine);
        settled(node.read("this").and_then(start).map(Value::from))
    }

    #[napi(catch_unwind)]
    pub fn start_catalog(&self, node: Js, options: Js, host: HostId) -> Settled {
        let factory = JsFactory(self.host(host));
        let start = |node: Node| node.start_catalog(options.read("options")?, factory);
        settled(node.read("this").and_then(start).map(Value::from))
    }

    #[napi(catch_unwind)]
    pub fn storage(&self, host: HostId) -> External<Value> {
        External::new(Storage { inner: Arc::new(JsStorage(self.host(host))) }.into())
    }

    #[napi(catch_unwind)]
    pub fn alarm(&self) -> External<Alarm> {
        External::new(Alarm::new())
    }

    #[napi(catch_unwind)]
    pub fn wake_at(&self, alarm: &External<Alarm>, time_ms: Js) -> Settled {
        let set = time_ms.read::<Option<u64>>("time_ms").map(|it| alarm.wake_at(it));
        settled(set.map(|()| Value::Nothing))
    }

    #[napi(catch_unwind)]
    pub fn alarm_time_ms(&self, alarm: &External<Alarm>) -> Option<f64> {
        alarm.time_ms().map(|it| it as f64)
    }

    #[napi(catch_unwind)]
    pub fn is_cancelled(&self, request: RequestId) -> bool {
        self.mailbox.requests.with(request as u64, |it| it.is_cancelled()).unwrap_or(true)
    }

    /// Executes a [`Step`] of the stream of a request.
    #[napi(catch_unwind)]
    pub fn step(&self, call: CallId, request: RequestId, bytes: &[u8], folder: Option<String>) {
        let step = Step { bytes: Bytes::copy_from_slice(bytes), folder };
        let is_sent = self.mailbox.requests.with(request as u64, |request| match &request.waiter {
            Waiter::Stream(stream) => stream.send(call, step),
            _ => false,
        });
        if is_sent != Some(true) {
            let error = Error::rejected(Code::Stopped, "the callback of this stream has ended");
            self.mailbox.post(Item::Settled(call, Err(error)));
        }
    }
}

// Answers to requests.
#[napi]
impl Bridge {
    #[napi(catch_unwind)]
    pub fn answer(&self, request: RequestId, value: Js) {
        if let Some(request) = self.request(request) {
            request.answer(value);
        }
    }

    /// `refused` has the positions of the results that are the messages of refusals.
    #[napi(catch_unwind)]
    pub fn applied(&self, request: RequestId, data: &[u8], offsets: &[u32], refused: Vec<u32>) {
        let waiter = self.request(request).map(|request| request.waiter);
        if let Some(Waiter::Reply(AnyReply::Applied(reply))) = waiter {
            reply.send(Ok(results(data, offsets, refused)));
        }
    }

    #[napi(catch_unwind)]
    pub fn evaluated(
        &self,
        request: RequestId,
        data: &[u8],
        offsets: &[u32],
        refused: Vec<u32>,
        effect: Js,
    ) {
        let waiter = self.request(request).map(|request| request.waiter);
        if let Some(Waiter::Reply(AnyReply::Evaluated(reply))) = waiter {
            let effect = effect.read::<Bytes>("effect").map_err(machine_error);
            reply.send(effect.map(|it| Evaluation::new(results(data, offsets, refused), it)));
        }
    }

    /// Answers `start` of a factory.
    #[napi(catch_unwind)]
    pub fn started(&self, request: RequestId, options: Js, machine: HostedMachine<'_>) {
        let machine = JsMachine::deferred(self.host(machine.0), machine);
        if let Some(Request { waiter: Waiter::Start(reply), .. }) = self.request(request) {
            reply.send(options.read("options").map(|it| (it, machine)).map_err(machine_error));
        }
    }

    #[napi(catch_unwind)]
    pub fn fail(&self, request: RequestId, message: String, is_synchronous: bool, is_full: bool) {
        let error = MachineError::new(message);
        let error = if is_synchronous { error.synchronous() } else { error };
        if let Some(request) = self.request(request) {
            request.fail(error, if is_full { Code::NoSpace } else { Code::Io });
        }
    }

    /// Fails `evaluate` with a fault of the host.
    #[napi(catch_unwind)]
    pub fn fail_host(&self, request: RequestId, message: String) {
        if let Some(request) = self.request(request) {
            request.fail(MachineError::host_fault(message), Code::Io);
        }
    }

    /// `destroy` of a state machine has ended.
    #[napi(catch_unwind)]
    pub fn destroyed(&self, guard: RequestId) {
        self.mailbox.guards.take(guard as u64);
    }
}

impl Bridge {
    fn host(&self, id: HostId) -> Arc<Host> {
        Arc::new(Host { mailbox: self.mailbox.clone(), id, guard: Default::default() })
    }

    fn request(&self, request: RequestId) -> Option<Request> {
        self.mailbox.requests.take(request as u64)
    }

    fn proposer(&self, group: Js, limits: Limits) -> Result<Arc<Proposer>> {
        let (timeout, is_cancellable) = limits.unwrap_or((Js(Value::Nothing), false));
        let group = group.read("this")?;
        let timeout = timeout.read("timeout")?;
        Ok(Arc::new(Proposer { group, mailbox: self.mailbox.clone(), timeout, is_cancellable }))
    }

    fn unless_refused<T>(&self, call: CallId, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.mailbox.post(Item::Settled(call, Err(error)))).ok()
    }
}

fn results(data: &[u8], offsets: &[u32], refused: Vec<u32>) -> Vec<EntryResult> {
    let data = Bytes::copy_from_slice(data);
    let results = offsets.windows(2).map(|it| data.slice(it[0] as usize..it[1] as usize));
    let mut results = Vec::from_iter(results.map(Ok));
    for position in refused {
        let result = &mut results[position as usize];
        if let Ok(message) = result {
            *result = Err(Refusal::new(String::from_utf8_lossy(message)));
        }
    }
    results
}

fn log_record(record: LogRecord) -> Js {
    let fields = record.fields.into_iter().map(|(name, text)| (name, Value::Text(text)));
    Js(map([
        ("level", Value::Number(record.level as i128)),
        ("target", Value::Text(record.target.into())),
        ("line", Value::Number(record.line.into())),
        ("message", Value::Text(record.message)),
        ("fields", map(fields)),
    ]))
}
