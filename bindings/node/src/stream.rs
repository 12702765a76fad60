//! The streams of snapshots. The library's readers and writers wait for the disk, which JavaScript
//! must not do. So each stream has a thread, which executes its steps in order, and then answers.

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;

use bytes::Bytes;
use libraft::internals::folder::{read_folder, write_folder};
use libraft::machine::{MachineResult, Reply, SnapshotReader, SnapshotWriter};
use libraft::{Cancellation, Error, Result};
use libraft_shared::{Output, Value};

use crate::mailbox::{CallId, Item};
use crate::request::{Host, Waiter};
use crate::value::map;

/// How much one step reads.
const CHUNK_BYTES: usize = 1 << 18;

/// JavaScript's end of a stream. Dropping it fails the request.
pub struct Stream {
    commands: mpsc::Sender<Command>,
    pub cancellation: Cancellation,
}

/// A writer writes `bytes`, and then the folder. A reader takes back `bytes`, which JavaScript has
/// read ahead, and then reads the folder, or else a chunk.
pub struct Step {
    pub bytes: Bytes,
    pub folder: Option<String>,
}

enum Command {
    Step(CallId, Step),
    Finish(MachineResult<()>),
}

impl Stream {
    /// Returns false if the thread has ended.
    pub fn send(&self, call: CallId, step: Step) -> bool {
        self.commands.send(Command::Step(call, step)).is_ok()
    }

    pub fn finish(self, result: MachineResult<()>) {
        let _ = self.commands.send(Command::Finish(result));
    }
}

pub fn save(host: &Arc<Host>, mut writer: Box<dyn SnapshotWriter>, view: Value, reply: Reply<()>) {
    let arguments = vec![Value::Flag(writer.is_comparison()), view];
    start(host, "saveSnapshot", arguments, reply, move |Step { bytes, folder }| {
        writer.write_all(&bytes).map_err(failed("write"))?;
        if let Some(path) = folder {
            write_folder(&mut *writer, Path::new(&path))
                .map_err(failed(&format!("write the folder {path} to")))?;
        }
        Ok(Value::Nothing)
    });
}

pub fn restore(host: &Arc<Host>, mut reader: SnapshotReader, reply: Reply<()>) {
    let info = reader.info();
    let info = map([
        ("index", Value::Id(info.index.into())),
        ("term", Value::Id(info.term.into())),
        ("bytes", Value::Number(info.bytes.into())),
    ]);
    start(host, "restoreSnapshot", vec![info], reply, move |Step { bytes, folder }| {
        reader.unread(&bytes);
        if let Some(path) = folder {
            read_folder(&mut reader, Path::new(&path))
                .map_err(failed(&format!("create the folder {path} from")))?;
            return Ok(Value::Nothing);
        }
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        reader.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk).map_err(failed("read"))?;
        Ok(Value::Bytes(chunk.into()))
    });
}

/// The thread inherits the signal mask of the caller, which is a thread of the library.
fn start(
    host: &Arc<Host>,
    method: &'static str,
    arguments: Vec<Value>,
    reply: Reply<()>,
    mut execute: impl FnMut(Step) -> Result<Value> + Send + 'static,
) {
    let (commands, receiver) = mpsc::channel();
    let mailbox = host.mailbox.clone();
    let stream = Stream { commands, cancellation: reply.cancellation().clone() };
    let body = move || {
        for command in receiver {
            match command {
                Command::Step(call, step) => {
                    let result = execute(step).map(|value| Box::new(|| value) as Output);
                    mailbox.post(Item::Settled(call, result));
                }
                Command::Finish(result) => {
                    drop(execute);
                    return reply.send(result);
                }
            }
        }
    };
    // If the thread cannot start, the reply is dropped, which reports a failure.
    if thread::Builder::new().name("libraft-stream".into()).spawn(body).is_ok() {
        host.ask(method, arguments, Waiter::Stream(stream));
    }
}

fn failed(action: &str) -> impl Fn(io::Error) -> Error + '_ {
    move |error| Error::from_io(action, "the snapshot", &error)
}
