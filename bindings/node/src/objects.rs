//! The state of a replicated object. `libraft_shared::objects` documents these methods.
//!
//! Calls, results and records are JSON, so they cross as strings, which costs less than buffers.

use libraft::Bytes;
use libraft::machine::{Alarm, Batch, MachineError};
use libraft_shared::objects::{
    self, Class, Draft, ObjectMachine, Outcome, QueryStep, Record, Snapshot, SnapshotLoader, Step,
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
pub struct NativeObject(ObjectMachine);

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
        NativeObject(ObjectMachine::new(class, Alarm::clone(alarm)))
    }

    #[napi(catch_unwind)]
    pub fn has_begun(&self) -> bool {
        self.0.has_begun()
    }

    #[napi(catch_unwind)]
    pub fn has_parts(&self) -> bool {
        self.0.has_parts()
    }

    #[napi(catch_unwind)]
    pub fn set_unconverted(&mut self, attributes: Vec<String>) {
        self.0.set_unconverted(attributes);
    }

    #[napi(catch_unwind)]
    pub fn apply(&mut self, index: f64, effect: &[u8]) -> Result<()> {
        self.0.apply([(index as u64, effect)]).map_err(thrown)
    }

    #[napi(catch_unwind)]
    pub fn snapshot(&self) -> NativeObjectSnapshot {
        NativeObjectSnapshot(Some(self.0.snapshot()))
    }

    #[napi(catch_unwind)]
    pub fn restore(&mut self, loader: &mut NativeObjectLoader) -> Result<()> {
        self.0.restore(std::mem::take(&mut loader.0)).map_err(thrown)
    }

    /// The answer, the attributes that the draft lacks, or null to use the object itself.
    #[napi(catch_unwind)]
    pub fn begin_query(&mut self, data: &[u8]) -> Option<Either<String, Vec<String>>> {
        match self.0.begin_query(data) {
            QueryStep::Answer(answer) => Some(Either::A(text(&answer))),
            QueryStep::OnDraft(lacks) => Some(Either::B(lacks)),
            QueryStep::OnObject => None,
        }
    }

    #[napi(catch_unwind)]
    pub fn end_query(&mut self, result: String) -> String {
        text(&self.0.end_query(result.as_bytes()))
    }

    #[napi(catch_unwind)]
    pub fn pass_query_on(&mut self, why: String) -> String {
        text(&self.0.pass_query_on(&why))
    }

    #[napi(catch_unwind)]
    pub fn begin_batch(&mut self, requests: Vec<&[u8]>, time_ms: f64, index: f64, term: f64) {
        self.0.begin_batch(Batch {
            requests: requests.into_iter().map(Bytes::copy_from_slice).collect(),
            time_ms: time_ms as u64,
            index: index as u64,
            term: term as u64,
            machine_version: 0,
        });
    }

    #[napi(catch_unwind)]
    pub fn next_step(&mut self) -> Option<JsStep> {
        Some(match self.0.next_step()? {
            Step::Prepare { index, time_ms, lacks, version } => {
                (index as f64, time_ms as f64, Either::B(lacks), Either::B(version as f64))
            }
            Step::Call { index, time_ms, data, is_timer } => {
                (index as f64, time_ms as f64, Either::A(text(&data)), Either::A(is_timer))
            }
        })
    }

    #[napi(catch_unwind)]
    pub fn end_step(&mut self, outcome: String, text: String) -> Result<()> {
        self.0.end_step(match outcome.as_str() {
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
    pub fn end_batch(&mut self) -> (Vec<JsResult>, Buffer) {
        let evaluation = self.0.end_batch();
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
    pub fn get(&mut self, table: String, identity: String) -> Result<Option<String>> {
        Ok(self.draft()?.get(table.as_bytes(), identity.as_bytes()).map(|it| text(&it.value)))
    }

    #[napi(catch_unwind)]
    pub fn has(&mut self, table: String, identity: String) -> Result<bool> {
        Ok(self.draft()?.get(table.as_bytes(), identity.as_bytes()).is_some())
    }

    #[napi(catch_unwind)]
    pub fn count(&mut self, table: String) -> Result<f64> {
        Ok(self.draft()?.count(table.as_bytes()) as f64)
    }

    /// The position and the identity of the record after a position. Positions begin at 1.
    #[napi(catch_unwind)]
    pub fn next(&mut self, table: String, after: f64) -> Result<Option<(f64, String)>> {
        let next = self.draft()?.next(table.as_bytes(), Some(after as u64), false);
        Ok(next.map(|(position, record)| (position as f64, text(&record.identity))))
    }

    #[napi(catch_unwind)]
    pub fn put(&mut self, table: String, identity: String, value: String) -> Result<()> {
        self.draft()?.put(table.as_bytes(), record((identity, value)));
        Ok(())
    }

    #[napi(catch_unwind)]
    pub fn remove(&mut self, table: String, identity: String) -> Result<bool> {
        Ok(self.draft()?.remove(table.as_bytes(), identity.as_bytes()))
    }

    #[napi(catch_unwind)]
    pub fn replace(&mut self, table: String, records: Vec<(String, String)>) -> Result<()> {
        self.draft()?.replace(table.as_bytes(), records.into_iter().map(record).collect());
        Ok(())
    }

    #[napi(catch_unwind)]
    pub fn schedule(&mut self, time_ms: f64, call: String) -> Result<f64> {
        Ok(self.draft()?.schedule(time_ms as u64, call.into()) as f64)
    }

    #[napi(catch_unwind)]
    pub fn cancel(&mut self, number: f64) -> Result<bool> {
        Ok(self.draft()?.cancel(number as u64))
    }
}

impl NativeObject {
    fn draft(&mut self) -> Result<&mut Draft> {
        let outside = || Error::from_reason("the state is used outside of a command or a query");
        self.0.draft().ok_or_else(outside)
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
