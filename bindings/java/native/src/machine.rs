//! Calls the program's state machine through `MachineBridge.java`.
//!
//! Every request is one call: `byte[] call(int kind, byte[] input, long request, long stream)`. It
//! returns a zero and the data of the answer, or a one and the text of an error. If it returns
//! null, the answer comes later: the bridge calls the native method `answer` with the number of the
//! request.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use jni::objects::JObject;
use jni::sys::jvalue;
use jni::{jni_sig, Env};
use libraft::machine::{
    AppliedEntry, Argument, MachineError, MachineKind, MachineResult, Opened, Reply, Request,
    RequestHandler, RequestKind, Saved, SnapshotSaver, SnapshotWriter, StateGuard,
};
use libraft::{Code, Error};

use crate::attach;
use crate::boundary::Failure;
use crate::flat::{Reader, Writer};
use crate::java_object::{new_array, JavaObject};
use crate::request::{Unanswered, REQUESTS};
use crate::snapshot::{write_info, Stream};
use crate::storage::OptionStorages;

// The core numbers the kinds of requests. These two calls are not requests, and follow them.
const RELEASE: i32 = 7;
const DESTROY: i32 = 8;

/// The bridge to the program's object. The state machine, its requests and its prepared snapshots
/// share it. When the last of them is dropped, the program's `destroy` is called.
pub struct Bridge {
    object: JavaObject,
    guard: OnceLock<StateGuard>,
}

/// The result of a call to the bridge.
pub enum Called {
    Answered(Vec<u8>),
    /// The bridge will answer later, and owns the request.
    Pending,
    /// The call to Java itself failed.
    Broken(String),
}

impl Bridge {
    /// Passes a request to the program. `view` is the prepared view to save.
    fn ask(self: &Arc<Bridge>, request: Request, view: Option<u64>) {
        let (kind, argument, reply) = request.into_parts();
        let mut input = view.map_or(Vec::new(), |view| view.to_le_bytes().to_vec());
        let mut stream = None;
        match argument {
            Argument::None => (),
            Argument::Entries(entries) => input = flatten(&entries),
            Argument::Writer(writer) => stream = Some(Stream::Writer(writer)),
            Argument::Reader(reader) => {
                input = write_info(&reader.info());
                stream = Some(Stream::reader(reader));
            }
        }
        let stream = stream.map(|stream| stream.shared(reply.cancellation().clone()));
        let pointer = stream.as_deref().map_or(0, |stream| (&raw const *stream) as u64);
        let bridge = (kind == RequestKind::PrepareSnapshot).then(|| self.clone());
        // If the table is full it drops the request, which reports a failure.
        let Some(number) = REQUESTS.insert(Unanswered { reply, stream, bridge }) else {
            return;
        };
        let answer = match self.call(kind as i32, &input, number, pointer) {
            // The bridge answers by the number, and may have done so already.
            Called::Pending => return,
            Called::Answered(answer) => Ok(answer),
            Called::Broken(why) => Err(why),
        };
        match (REQUESTS.take(number), answer) {
            (Some(request), Ok(answer)) => request.answer(&answer),
            (Some(request), Err(why)) => request.fail(why),
            (None, _) => (),
        }
    }

    fn call(&self, kind: i32, input: &[u8], request: u64, stream: u64) -> Called {
        let answer = attach::with_env(|env| {
            let input = new_array(env, input)?;
            let arguments = [
                jvalue { i: kind },
                jvalue { l: input.as_raw() },
                jvalue { j: request as i64 },
                jvalue { j: stream as i64 },
            ];
            // SAFETY: `JavaMachine::new` names these types.
            unsafe { self.object.call(env, &arguments) }
        });
        match answer {
            Ok(Some(answer)) => Called::Answered(answer),
            Ok(None) => Called::Pending,
            Err(error) => Called::Broken(format!("the state machine could not be called: {error}")),
        }
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        // The bridge catches and logs what the program throws.
        self.call(DESTROY, &[], 0, 0);
    }
}

pub struct JavaMachine {
    bridge: Arc<Bridge>,
    kind: MachineKind,
    quick: bool,
    /// The storages in the options of the group, which ends with its state machine.
    pub storages: OptionStorages,
}

impl JavaMachine {
    pub fn new(
        env: &mut Env,
        object: &JObject,
        kind: i32,
        quick: bool,
    ) -> Result<JavaMachine, Failure> {
        let kind = [MachineKind::InMemory, MachineKind::Concurrent, MachineKind::OnDisk]
            .into_iter()
            .find(|known| *known as i32 == kind)
            .ok_or_else(|| {
                Error::rejected(Code::Internal, "there is no such kind of state machine")
            })?;
        let object = JavaObject::new(env, object, &jni_sig!("(I[BJJ)[B"))?;
        let (bridge, storages) =
            (Arc::new(Bridge { object, guard: OnceLock::new() }), OptionStorages::default());
        Ok(JavaMachine { bridge, kind, quick, storages })
    }
}

impl RequestHandler for JavaMachine {
    fn kind(&self) -> MachineKind {
        self.kind
    }

    fn quick(&self) -> bool {
        self.quick
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.bridge.guard.get_or_init(|| guard);
    }

    fn handle(&mut self, request: Request) {
        match request {
            // Only on-disk state machines have this callback.
            Request::Open(reply) if self.kind != MachineKind::OnDisk => {
                reply.send(Ok(Opened::default()));
            }
            request => self.bridge.ask(request, None),
        }
    }
}

/// The number of entries; the index, term, end and machine version of each; then the payloads,
/// concatenated.
fn flatten(entries: &[AppliedEntry]) -> Vec<u8> {
    let payloads: usize = entries.iter().map(|entry| entry.data.len()).sum();
    let table = entries.len() * 28;
    let mut writer = Writer::append_to(Vec::with_capacity(4 + table + payloads));
    writer.int(entries.len() as i32);
    let mut end = 0;
    for entry in entries {
        end += entry.data.len();
        writer.long(entry.index);
        writer.long(entry.term);
        writer.int(end as i32);
        writer.long(entry.machine_version);
    }
    for entry in entries {
        writer.raw(&entry.data);
    }
    writer.finish()
}

/// A prepared view of the state. The bridge keeps the view under this number.
pub struct Prepared {
    bridge: Arc<Bridge>,
    view: u64,
}

impl Prepared {
    pub fn new(bridge: Arc<Bridge>, view: u64) -> Prepared {
        Prepared { bridge, view }
    }
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.bridge.ask(Request::SaveSnapshot(writer, reply), Some(self.view));
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        self.bridge.call(RELEASE, &self.view.to_le_bytes(), 0, 0);
    }
}

/// The data of an answer, or its error.
pub fn read_answer(answer: &[u8]) -> MachineResult<&[u8]> {
    match answer.split_first() {
        Some((0, data)) => Ok(data),
        Some((_, text)) => Err(MachineError::new(String::from_utf8_lossy(text))),
        None => Err(MachineError::new("the bridge to the state machine returned no answer")),
    }
}

/// Reads the results of entries: their number, their lengths, and then the results, concatenated.
pub fn read_results(data: &[u8]) -> libraft::Result<Vec<Bytes>> {
    let mut reader = Reader::new(data);
    let count = reader.count()?;
    let mut ends = Vec::with_capacity(count);
    let mut end = 0;
    for _ in 0..count {
        end += reader.count()?;
        ends.push(end);
    }
    let flat = Bytes::copy_from_slice(reader.rest());
    if flat.len() != end {
        return Err(Error::rejected(Code::Internal, "the results have the wrong length"));
    }
    let mut start = 0;
    let results = ends.into_iter().map(|end| {
        let result = flat.slice(start..end);
        start = end;
        result
    });
    Ok(results.collect())
}
