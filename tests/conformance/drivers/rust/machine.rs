//! The ledger as a libraft state machine. It supports every kind and style, and fails on the
//! suite's request.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use libraft::Node;
use libraft::machine::{
    Alarm, Apply, Batch, Evaluation, MachineError, MachineKind, MachineResult, Opened,
    PreparedSnapshot, QueryHandler, Refusal, Reply, Request, RequestHandler, Saved, SnapshotReader,
    SnapshotSaver, SnapshotWriter,
};
use libraft_conformance::ledger::{self, Ledger};

/// The number of state machines dropped since the driver started.
pub static DESTROYED: AtomicU64 = AtomicU64::new(0);

/// The kind and the style of a state machine.
#[derive(Clone, Default)]
pub struct Form {
    pub kind: MachineKind,
    /// Answers from another thread, after the callback has returned.
    pub asynchronous: bool,
    pub quick: bool,
    pub evaluates_from: Option<u64>,
    /// The folder of an on-disk state machine.
    pub folder: PathBuf,
}

/// The state machine, as the library holds it.
pub struct LedgerMachine {
    form: Form,
    shared: Arc<Shared>,
}

/// Shared by the state machine and the driver's commands.
#[derive(Default)]
pub struct Shared {
    ledger: Mutex<Ledger>,
    alarm: Alarm,
    behaviour: Mutex<Behaviour>,
    released: Condvar,
    /// Signalled when an `apply` that blocks or pends has begun.
    entered: Condvar,
}

/// The behaviour that the command `machine` has asked for.
#[derive(Default)]
struct Behaviour {
    block: Duration,
    fail: String,
    /// The callback that does not answer, and how often the waiting ones were released.
    pend: String,
    releases: u64,
    close: Option<CloseInCallback>,
    /// An `apply` that blocks or pends has begun.
    inside: bool,
}

/// Closes a node from inside of `apply`, and reports the result.
pub struct CloseInCallback {
    pub node: Node,
    pub report: Box<dyn FnOnce(Result<(), libraft::Error>) + Send>,
}

impl LedgerMachine {
    pub fn new(form: Form) -> (LedgerMachine, Arc<Shared>) {
        let shared = Arc::<Shared>::default();
        (LedgerMachine { form, shared: shared.clone() }, shared)
    }

    /// Runs `body` here or, in an asynchronous state machine, on a new thread.
    fn run(&self, body: impl FnOnce(&Shared) + Send + 'static) {
        let shared = self.shared.clone();
        if self.form.asynchronous {
            // If no thread can be started, `body` is dropped together with its reply, and
            // the group fails.
            let _ = std::thread::Builder::new().spawn(move || body(&shared));
        } else {
            body(&shared);
        }
    }
}

impl Drop for LedgerMachine {
    fn drop(&mut self) {
        DESTROYED.fetch_add(1, Ordering::SeqCst);
    }
}

impl Shared {
    pub fn ledger(&self) -> Ledger {
        lock(&self.ledger).clone()
    }

    pub fn value(&self, key: &[u8]) -> Option<Vec<u8>> {
        lock(&self.ledger).items.get(key).cloned()
    }

    pub fn set_block(&self, block: Duration) {
        lock(&self.behaviour).block = block;
    }

    pub fn set_fail(&self, callback: &str) {
        lock(&self.behaviour).fail = callback.to_string();
    }

    pub fn set_pend(&self, callback: &str) {
        lock(&self.behaviour).pend = callback.to_string();
    }

    pub fn release(&self) {
        let mut behaviour = lock(&self.behaviour);
        behaviour.pend.clear();
        behaviour.releases += 1;
        self.released.notify_all();
    }

    /// Waits until an `apply` that blocks or pends has begun.
    pub fn wait_entered(&self) {
        let behaviour = lock(&self.behaviour);
        let entered = self.entered.wait_while(behaviour, |behaviour| !behaviour.inside);
        drop(entered.unwrap_or_else(PoisonError::into_inner));
    }

    pub fn close_in_next_apply(&self, close: CloseInCallback) {
        lock(&self.behaviour).close = Some(close);
    }

    /// Every callback calls this first. It waits or fails if the suite has asked for that.
    fn behave(&self, callback: &str) -> MachineResult<()> {
        let mut behaviour = lock(&self.behaviour);
        let releases = behaviour.releases;
        if behaviour.pend == callback {
            behaviour = self
                .released
                .wait_while(behaviour, |behaviour| behaviour.releases == releases)
                .unwrap_or_else(PoisonError::into_inner);
        }
        if behaviour.fail == callback {
            return Err(MachineError::new(format!("planned failure of {callback}")));
        }
        Ok(())
    }

    fn apply(&self, request: Apply) {
        let (block, close) = {
            let mut behaviour = lock(&self.behaviour);
            behaviour.inside = behaviour.pend == "apply" || !behaviour.block.is_zero();
            self.entered.notify_all();
            (behaviour.block, behaviour.close.take())
        };
        std::thread::sleep(block);
        if let Some(close) = close {
            (close.report)(close.node.close().wait());
        }
        let applied = self.behave("apply").and_then(|()| {
            let mut ledger = lock(&self.ledger);
            let results = request.entries.iter().map(|entry| {
                let count = ledger.apply(entry.index, &entry.data).map_err(MachineError::new)?;
                if entry.data.starts_with(b"w") {
                    ledger.wake_after(entry, &self.alarm);
                }
                if let Some(message) = entry.data.strip_prefix(b"!") {
                    return Ok(Err(Refusal::new(String::from_utf8_lossy(message))));
                }
                Ok(Ok(Bytes::copy_from_slice(&count.to_le_bytes())))
            });
            results.collect::<MachineResult<Vec<_>>>()
        });
        let short = lock(&self.behaviour).fail == "results";
        request.reply.send(applied.map(|mut results| {
            results.truncate(results.len() - usize::from(short));
            results
        }));
    }

    fn evaluate(&self, batch: &Batch) -> MachineResult<Evaluation> {
        self.behave("evaluate")?;
        self.behave("host").map_err(MachineError::host_fault)?;
        ledger::evaluate(batch).map_err(MachineError::new)
    }

    fn query(&self, key: &[u8]) -> MachineResult<Bytes> {
        self.behave("query")?;
        Ok(self.value(key).unwrap_or_default().into())
    }

    fn restore(&self, bytes: &[u8], folder: Option<&Path>) -> MachineResult<()> {
        let ledger = Ledger::from_bytes(bytes)
            .ok_or_else(|| MachineError::new("the snapshot is not a ledger"))?;
        *lock(&self.ledger) = ledger;
        match folder {
            Some(folder) => self.sync(folder),
            None => Ok(()),
        }
    }

    /// Writes the state to its file atomically.
    fn sync(&self, folder: &Path) -> MachineResult<()> {
        let new = folder.join("state.new");
        let mut file = std::fs::File::create(&new)?;
        file.write_all(&lock(&self.ledger).to_bytes())?;
        file.sync_all()?;
        std::fs::rename(new, folder.join("state"))?;
        Ok(std::fs::File::open(folder)?.sync_all()?)
    }

    fn open(&self, folder: &Path) -> MachineResult<Opened> {
        match std::fs::read(folder.join("state")) {
            Ok(bytes) => self.restore(&bytes, None)?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
        Ok(Opened { applied_index: lock(&self.ledger).applied })
    }
}

impl RequestHandler for LedgerMachine {
    fn kind(&self) -> MachineKind {
        self.form.kind
    }

    fn quick(&self) -> bool {
        self.form.quick
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.form.evaluates_from
    }

    fn alarm(&self) -> Option<Alarm> {
        Some(self.shared.alarm.clone())
    }

    fn concurrent_queries(&self) -> Option<QueryHandler> {
        let shared = self.shared.clone();
        let is_concurrent = self.form.kind != MachineKind::InMemory;
        is_concurrent.then(|| QueryHandler::new(move |key| shared.query(key)))
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => self.open(reply),
            Request::Apply(request) => self.apply(request),
            Request::Evaluate(batch, reply) => {
                self.run(move |shared| reply.send(shared.evaluate(&batch)));
            }
            Request::Sync(reply) => self.sync(reply),
            Request::Query(key, reply) => reply.send(self.shared.query(&key)),
            Request::PrepareSnapshot(reply) => self.prepare_snapshot(reply),
            Request::SaveSnapshot(writer, reply) => self.save_snapshot(writer, reply),
            Request::RestoreSnapshot(reader, reply) => self.restore_snapshot(reader, reply),
        }
    }
}

impl LedgerMachine {
    fn open(&mut self, reply: Reply<Opened>) {
        let opened = self.shared.behave("open").and_then(|()| match self.form.kind {
            MachineKind::OnDisk => self.shared.open(&self.form.folder),
            _ => Ok(Opened::default()),
        });
        reply.send(opened);
    }

    fn apply(&mut self, request: Apply) {
        self.run(move |shared| shared.apply(request));
    }

    fn sync(&mut self, reply: Reply<()>) {
        let behaved = self.shared.behave("sync");
        reply.send(behaved.and_then(|()| self.shared.sync(&self.form.folder)));
    }

    fn prepare_snapshot(&mut self, reply: Reply<Box<dyn SnapshotSaver>>) {
        let prepared = self.shared.behave("prepare").map(|()| {
            let bytes = lock(&self.shared.ledger).to_bytes();
            Prepared { bytes, shared: self.shared.clone() }.into_saver()
        });
        reply.send(prepared);
    }

    fn save_snapshot(&mut self, mut writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.run(move |shared| {
            let saved = shared.behave("save").and_then(|()| {
                let bytes = lock(&shared.ledger).to_bytes();
                write(&bytes, &mut *writer)
            });
            reply.send(saved.map(|()| writer.finish()));
        });
    }

    fn restore_snapshot(&mut self, mut reader: SnapshotReader, reply: Reply<()>) {
        let folder = (self.form.kind == MachineKind::OnDisk).then(|| self.form.folder.clone());
        self.run(move |shared| {
            let restored = shared.behave("restore").and_then(|()| {
                let mut bytes = Vec::new();
                reader.read_to_end(&mut bytes)?;
                shared.restore(&bytes, folder.as_deref())
            });
            reply.send(restored);
        });
    }
}

/// The state as it was when the snapshot was prepared.
struct Prepared {
    bytes: Vec<u8>,
    shared: Arc<Shared>,
}

impl PreparedSnapshot for Prepared {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        self.shared.behave("save")?;
        write(&self.bytes, writer)
    }
}

/// The length of a state's header, which contains a hash of all entries.
const HEAD_BYTES: usize = 36;

/// Writes the state. For a comparison, the header is enough.
fn write(state: &[u8], writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
    let length = if writer.is_comparison() { HEAD_BYTES } else { state.len() };
    Ok(writer.write_all(&state[..length])?)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
