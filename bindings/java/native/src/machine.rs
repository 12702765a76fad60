//! Calls the program's state machine through `MachineBridge.java`. That answers a request by
//! returning, or later by its number.

use std::sync::{Arc, OnceLock};

use libraft::internals::lock::Mutex;
use libraft::machine::{
    Alarm, AnyReply, AppliedEntry, Argument, Batch, EntryResult, Evaluation, MachineError,
    MachineKind, MachineResult, Opened, QueryHandler, Refusal, Reply, Request, RequestHandler,
    RequestKind, Saved, SnapshotSaver, SnapshotWriter, StateGuard,
};
use libraft::{Bytes, Code, GroupOptions, Machine, Result};
use libraft_shared::{Class, Requests, Value};

use crate::callback::Callback;
use crate::encoding::{Values, Writer, read};
use crate::handles;
use crate::snapshot::Stream;

// The core numbers the kinds of requests from 1. These two calls are not among them.
const RELEASE: i32 = -1;
const DESTROY: i32 = -2;

static REQUESTS: Requests<Unanswered> = Requests::new();

pub struct JavaMachine {
    bridge: Arc<Bridge>,
    kind: MachineKind,
    is_quick: bool,
    restores_asynchronously: bool,
    has_query: bool,
    has_concurrent_queries: bool,
    evaluates_from: Option<u64>,
    alarm: Option<JavaAlarm>,
}

/// What `Alarm.java` refers to.
#[derive(Clone, Default)]
pub struct JavaAlarm(pub Alarm);

impl Class for JavaAlarm {
    const NAME: &str = "Alarm";
}

/// Shared by the state machine and its prepared snapshots. Dropping it calls `destroy`.
struct Bridge {
    callback: Callback,
    guard: OnceLock<StateGuard>,
}

struct Unanswered {
    reply: AnyReply,
    stream: Option<Arc<Mutex<Stream>>>,
    /// For a request to prepare a snapshot, the bridge that will save it. For a query, it delays
    /// `destroy`.
    bridge: Option<Arc<Bridge>>,
}

/// A view of the state. Java keeps it under the number of the request that prepared it.
struct Prepared {
    bridge: Arc<Bridge>,
    view: u64,
}

impl JavaMachine {
    /// Reads what `MachineBridge.start` returns.
    pub fn read(start: Value) -> Result<(GroupOptions, Machine)> {
        let mut given = Values::of_list(start)?;
        let callback = handles::take(given.read("machine")?)?;
        let machine = JavaMachine {
            bridge: Arc::new(Bridge { callback, guard: OnceLock::new() }),
            kind: match (given.read("is_concurrent")?, given.read("is_on_disk")?) {
                (_, true) => MachineKind::OnDisk,
                (true, _) => MachineKind::Concurrent,
                _ => MachineKind::InMemory,
            },
            is_quick: given.read("is_quick")?,
            restores_asynchronously: given.read("restores_asynchronously")?,
            has_query: given.read("has_query")?,
            has_concurrent_queries: given.read("has_concurrent_queries")?,
            evaluates_from: given.read("evaluates_from")?,
            alarm: given.read("alarm")?,
        };
        // The options come last, so that the state machine is destroyed even if they are wrong.
        Ok((given.read("options")?, Machine::deferred(machine)))
    }
}

impl RequestHandler for JavaMachine {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn quick(&self) -> bool {
        self.is_quick
    }

    fn restores_asynchronously(&self) -> bool {
        self.restores_asynchronously
    }

    fn concurrent_queries(&self) -> Option<QueryHandler> {
        let bridge = self.bridge.clone();
        let query = move |data, reply| bridge.ask(Request::Query(data, reply), None);
        (self.has_query && self.has_concurrent_queries).then(|| QueryHandler::deferred(query))
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.evaluates_from
    }

    fn alarm(&self) -> Option<Alarm> {
        self.alarm.as_ref().map(|it| it.0.clone())
    }

    fn handle(&mut self, request: Request) {
        match request {
            // Only on-disk state machines have this callback.
            Request::Open(reply) if self.kind != MachineKind::OnDisk => {
                reply.send(Ok(Opened::default()));
            }
            Request::Query(_, reply) if !self.has_query => {
                reply.send(Err(MachineError::no_query()))
            }
            request => self.bridge.ask(request, None),
        }
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.bridge.guard.get_or_init(|| guard);
    }
}

impl Bridge {
    /// Passes a request to the program. `view` is the prepared view to save.
    fn ask(self: &Arc<Bridge>, request: Request, view: Option<u64>) {
        let (kind, argument, reply) = request.into_parts();
        let (input, stream) = match argument {
            Argument::None => (Vec::new(), None),
            Argument::Entries(entries) => (flatten(&entries), None),
            Argument::Batch(batch) => (encode(&batch), None),
            Argument::Data(data) => (data.into(), None),
            Argument::Writer(writer) => (numbers(view.as_slice()), Some(Stream::Writer(writer))),
            Argument::Reader(reader) => {
                let info = reader.info();
                let stream = Stream::Reader(reader);
                (numbers(&[info.index, info.term, info.bytes]), Some(stream))
            }
        };
        let stream = stream.map(|stream| Arc::new(Mutex::new(stream)));
        let bridge =
            matches!(kind, RequestKind::PrepareSnapshot | RequestKind::Query).then(|| self.clone());
        // If the table is full it drops the request, which reports a failure.
        let Some(number) = REQUESTS.insert(Unanswered { reply, stream, bridge }) else { return };
        if let Some(value) = self.callback.request(kind as i32, number, &input) {
            answer(number, value);
        }
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        self.callback.request(DESTROY, 0, &[]);
    }
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.bridge.ask(Request::SaveSnapshot(writer, reply), Some(self.view));
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        self.bridge.callback.request(RELEASE, self.view, &[]);
    }
}

/// Answers a request, unless that has happened.
pub fn answer(number: u64, value: Value) {
    let Some(Unanswered { reply, stream: _stream, bridge }) = REQUESTS.take(number) else { return };
    match (reply, value) {
        // This includes a call into Java that has found no memory.
        (AnyReply::Evaluated(reply), Value::Error(error)) if error.code != Code::EvaluateFailed => {
            reply.send(Err(MachineError::host_fault(error.message)));
        }
        (reply, Value::Error(error)) => reply.fail(MachineError::new(error.message)),
        (AnyReply::Opened(reply), index) => {
            reply.send(read("applied_index", index).map(Opened::new).map_err(MachineError::from));
        }
        (AnyReply::Applied(reply), list) => reply.send(results(list)),
        (AnyReply::Evaluated(reply), pair) => reply.send(evaluation(pair)),
        (AnyReply::Queried(reply), result) => reply.send(Ok(bytes(result))),
        (AnyReply::Prepared(reply), _) => {
            let bridge = bridge.expect("`ask` keeps it for this kind");
            reply.send(Ok(Box::new(Prepared { bridge, view: number })));
        }
        (AnyReply::Done(reply), _) => reply.send(Ok(())),
    }
}

pub fn is_cancelled(number: u64) -> bool {
    REQUESTS.with(number, |request| request.reply.cancellation().is_cancelled()).unwrap_or(true)
}

pub fn stream(number: u64) -> Option<Arc<Mutex<Stream>>> {
    REQUESTS.with(number, |request| request.stream.clone())?
}

fn evaluation(pair: Value) -> MachineResult<Evaluation> {
    let mut pair = Values::of_list(pair)?;
    Ok(Evaluation::new(results(pair.value())?, bytes(pair.value())))
}

/// Text is the message of a refusal.
fn results(list: Value) -> MachineResult<Vec<EntryResult>> {
    let result = |value| match value {
        Value::Text(message) => Err(Refusal::new(message)),
        value => Ok(bytes(value)),
    };
    Ok(Values::of_list(list)?.rest().into_iter().map(result).collect())
}

/// Null is an empty result.
fn bytes(result: Value) -> Bytes {
    match result {
        Value::Bytes(bytes) => bytes,
        _ => Bytes::new(),
    }
}

fn numbers(numbers: &[u64]) -> Vec<u8> {
    let mut out = Writer::default();
    for number in numbers {
        out.number(*number);
    }
    out.into_written()
}

/// For `Batch.java`.
fn encode(batch: &Batch) -> Vec<u8> {
    let mut out = Writer::default();
    for number in [batch.index, batch.term, batch.machine_version, batch.time_ms] {
        out.number(number);
    }
    out.byte_strings(&batch.requests);
    out.into_written()
}

/// For `Entries.java`, which reads in place: the number of entries; the index, term, end, machine
/// version and time of each, and whether it is an effect; then the payloads.
fn flatten(entries: &[AppliedEntry]) -> Vec<u8> {
    let payloads: usize = entries.iter().map(|entry| entry.data.len()).sum();
    let mut flat = Vec::with_capacity(4 + entries.len() * 37 + payloads);
    let mut end = 0;
    flat.extend((entries.len() as u32).to_le_bytes());
    for entry in entries {
        end += entry.data.len() as u32;
        flat.extend(entry.index.to_le_bytes());
        flat.extend(entry.term.to_le_bytes());
        flat.extend(end.to_le_bytes());
        flat.extend(entry.machine_version.to_le_bytes());
        flat.extend(entry.time_ms.to_le_bytes());
        flat.push(entry.is_effect.into());
    }
    for entry in entries {
        flat.extend_from_slice(&entry.data);
    }
    flat
}
