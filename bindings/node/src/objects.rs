//! The state of a replicated object. `libraft_shared::objects` documents these methods.
//!
//! Calls, results and records are JSON, so they cross as strings, which costs less than buffers.

use libraft::Bytes;
use libraft::internals::lock::{Mutex, MutexGuard};
use libraft::machine::{Alarm, Batch, MachineError};
use libraft_shared::objects::{
    self, Class, Draft, ObjectMachine, Outcome, QueryStep, Record, SharedObject, Snapshot,
    SnapshotLoader, Step,
};
use napi::bindgen_prelude::{Buffer, Either, External};
use napi::{Error, Result};
use napi_derive::napi;

/// The index and the time. Then a call and whether it is a timer's, or the attributes that the
/// state lacks and its version.
type JsStep = (f64, f64, Either<String, Vec<String>>, Either<bool, f64>);

/// The text of a result, or that of a refusal in an array.
type JsResult = Either<String, Vec<String>>;

#[napi]
pub struct NativeObject(SharedObject);

// The callbacks of the state machine.
#[napi]
impl NativeObject {
    #[napi(constructor, catch_unwind)]
    pub fn new(
        alarm: &External<Alarm>,
        version_min: u32,
        version: u32,
        attributes: Vec<String>,
    ) -> NativeObject {
        let class = Class {
            language: "JavaScript".into(),
            version_min: version_min.into(),
            version: version.into(),
            attributes: attributes.into_iter().collect(),
            ..Class::default()
        };
        NativeObject(SharedObject(
            Mutex::new(ObjectMachine::new(class, Alarm::clone(alarm))).into(),
        ))
    }

    #[napi(catch_unwind)]
    pub fn shared(&self) -> External<SharedObject> {
        External::new(self.0.clone())
    }

    #[napi(catch_unwind)]
    pub fn has_begun(&self) -> bool {
        self.machine().has_begun()
    }

    #[napi(catch_unwind)]
    pub fn has_parts(&self) -> bool {
        self.machine().has_parts()
    }

    #[napi(catch_unwind)]
    pub fn set_unconverted(&self, attributes: Vec<String>) {
        self.machine().set_unconverted(attributes);
    }

    #[napi(catch_unwind)]
    pub fn apply(&self, index: f64, effect: &[u8]) -> Result<()> {
        self.machine().apply([(index as u64, effect)]).map_err(thrown)
    }

    #[napi(catch_unwind)]
    pub fn snapshot(&self) -> NativeObjectSnapshot {
        NativeObjectSnapshot(Some(self.machine().snapshot()))
    }

    #[napi(catch_unwind)]
    pub fn restore(&self, loader: &mut NativeObjectLoader) -> Result<()> {
        self.machine().restore(std::mem::take(&mut loader.0)).map_err(thrown)
    }

    /// The answer, the attributes that the draft lacks, or null to use the object itself.
    #[napi(catch_unwind)]
    pub fn begin_query(&self, data: &[u8]) -> Option<Either<String, Vec<String>>> {
        let step = self.machine().begin_query(data);
        match step {
            QueryStep::Answer(answer) => Some(Either::A(text(&answer))),
            QueryStep::OnDraft(lacks) => Some(Either::B(lacks)),
            QueryStep::OnObject => None,
        }
    }

    #[napi(catch_unwind)]
    pub fn end_query(&self, result: String) -> String {
        text(&self.machine().end_query(result.as_bytes()))
    }

    #[napi(catch_unwind)]
    pub fn pass_query_on(&self, why: String) -> String {
        text(&self.machine().pass_query_on(&why))
    }

    #[napi(catch_unwind)]
    pub fn begin_batch(&self, requests: Vec<&[u8]>, time_ms: f64, index: f64, term: f64) {
        self.machine().begin_batch(Batch {
            requests: requests.into_iter().map(Bytes::copy_from_slice).collect(),
            time_ms: time_ms as u64,
            index: index as u64,
            term: term as u64,
            machine_version: 0,
        });
    }

    #[napi(catch_unwind)]
    pub fn next_step(&self) -> Option<JsStep> {
        Some(match self.machine().next_step()? {
            Step::Prepare { index, time_ms, lacks, version } => {
                (index as f64, time_ms as f64, Either::B(lacks), Either::B(version as f64))
            }
            Step::Call { index, time_ms, data, is_timer } => {
                (index as f64, time_ms as f64, Either::A(text(&data)), Either::A(is_timer))
            }
        })
    }

    #[napi(catch_unwind)]
    pub fn end_step(&self, outcome: String, text: String) -> Result<()> {
        self.machine().end_step(match outcome.as_str() {
            "returned" => Outcome::Returned(text.into()),
            "raised" => Outcome::Raised(text.into()),
            "queried" => Outcome::Queried(text.into()),
            "refused" => Outcome::Refused(text),
            "not yet" => Outcome::NotYet,
            _ => return Err(Error::from_reason(format!("{outcome} is no outcome"))),
        });
        Ok(())
    }

    #[napi(catch_unwind)]
    pub fn end_batch(&self) -> (Vec<JsResult>, Buffer) {
        let evaluation = self.machine().end_batch();
        let results = evaluation.results.iter().map(|result| match result {
            Ok(result) => Either::A(text(result)),
            Err(refusal) => Either::B(vec![refusal.message().to_string()]),
        });
        (results.collect(), Vec::from(evaluation.effect).into())
    }
}

// The draft. A record's key follows from its identity.
#[napi]
impl NativeObject {
    #[napi(catch_unwind)]
    pub fn get(&self, table: String, identity: String) -> Result<Option<String>> {
        self.on_draft(|draft| {
            draft.get(table.as_bytes(), identity.as_bytes()).map(|it| text(&it.value))
        })
    }

    #[napi(catch_unwind)]
    pub fn has(&self, table: String, identity: String) -> Result<bool> {
        self.on_draft(|draft| draft.get(table.as_bytes(), identity.as_bytes()).is_some())
    }

    #[napi(catch_unwind)]
    pub fn count(&self, table: String) -> Result<f64> {
        self.on_draft(|draft| draft.count(table.as_bytes()) as f64)
    }

    /// The position and the identity of the record after a position. Positions begin at 1.
    #[napi(catch_unwind)]
    pub fn next(&self, table: String, after: f64) -> Result<Option<(f64, String)>> {
        self.on_draft(|draft| {
            let next = draft.next(table.as_bytes(), Some(after as u64), false);
            next.map(|(position, record)| (position as f64, text(&record.identity)))
        })
    }

    #[napi(catch_unwind)]
    pub fn put(&self, table: String, identity: String, value: String) -> Result<()> {
        self.on_draft(|draft| draft.put(table.as_bytes(), record((identity, value)))).map(drop)
    }

    #[napi(catch_unwind)]
    pub fn remove(&self, table: String, identity: String) -> Result<bool> {
        self.on_draft(|draft| draft.remove(table.as_bytes(), identity.as_bytes()))
    }

    #[napi(catch_unwind)]
    pub fn replace(&self, table: String, records: Vec<(String, String)>) -> Result<()> {
        self.on_draft(|draft| {
            draft.replace(table.as_bytes(), records.into_iter().map(record).collect())
        })
    }

    #[napi(catch_unwind)]
    pub fn schedule(&self, time_ms: f64, call: String) -> Result<f64> {
        self.on_draft(|draft| draft.schedule(time_ms as u64, call.into()) as f64)
    }

    #[napi(catch_unwind)]
    pub fn cancel(&self, number: f64) -> Result<bool> {
        self.on_draft(|draft| draft.cancel(number as u64))
    }
}

impl NativeObject {
    fn machine(&self) -> MutexGuard<'_, ObjectMachine> {
        self.0.0.lock()
    }

    fn on_draft<T>(&self, call: impl FnOnce(&mut Draft) -> T) -> Result<T> {
        let outside = || Error::from_reason("the state is used outside of a command or a query");
        self.machine().draft().map(call).ok_or_else(outside)
    }
}

#[napi]
pub struct NativeObjectSnapshot(Option<Snapshot>);

#[napi]
impl NativeObjectSnapshot {
    #[napi(catch_unwind)]
    pub fn next_chunk(&mut self) -> Option<Buffer> {
        self.0.as_mut()?.next().map(Buffer::from)
    }

    /// The garbage collector does not know how much memory a view keeps.
    #[napi(catch_unwind)]
    pub fn release(&mut self) {
        self.0 = None;
    }
}

#[napi]
#[derive(Default)]
pub struct NativeObjectLoader(SnapshotLoader);

#[napi]
impl NativeObjectLoader {
    #[napi(constructor, catch_unwind)]
    pub fn new() -> NativeObjectLoader {
        NativeObjectLoader::default()
    }

    #[napi(catch_unwind)]
    pub fn magic(&self) -> Buffer {
        objects::SNAPSHOT_MAGIC.into()
    }

    #[napi(catch_unwind)]
    pub fn push(&mut self, chunk: &[u8]) -> Result<()> {
        self.0.push(chunk).map_err(thrown)
    }
}

#[napi(catch_unwind)]
pub fn allow_test_clock() {
    objects::allow_test_clock();
}

fn record((identity, value): (String, String)) -> Record {
    Record { identity: identity.into(), key: Bytes::new(), value: value.into() }
}

/// Bytes that are not UTF-8 become the empty text, which is not JSON either.
fn text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).unwrap_or_default().to_string()
}

fn thrown(error: MachineError) -> Error {
    Error::from_reason(error.message)
}
