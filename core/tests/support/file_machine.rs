//! A state machine that keeps its state in a file: the simplest correct on-disk state machine.
//!
//! The file is a sequence of records (index, length, bytes), so an entry is never stored without
//! its index. A crash may lose records that were not synced. An incomplete record at the end is
//! dropped at the next start.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use libraft::Bytes;
use libraft::machine::{
    AppliedEntry, Machine, MachineError, MachineResult, OnDiskStateMachine, PreparedSnapshot,
    SnapshotReader, SnapshotWriter,
};

const HEAD_BYTES: usize = 12;

pub struct FileMachine {
    path: PathBuf,
    file: File,
    seen: Arc<Mutex<Seen>>,
}

/// What a test can observe of a state machine.
#[derive(Default)]
pub struct Seen {
    /// The indexes of the entries that were passed to `apply` since the state machine was opened.
    pub applied: Vec<u64>,
    pub opened_at: u64,
    pub restores: usize,
    pub syncs: usize,
    /// The length of the file when it was last synced.
    pub synced_bytes: u64,
    /// How many times the whole state was prepared for sending to a peer.
    pub streams: usize,
    /// Whether each save that has ended has succeeded.
    pub saves: Vec<bool>,
    /// Set by a test: every save fails.
    pub fails_to_save: bool,
    /// Saves wait while a test holds this.
    pub save_gate: Arc<Mutex<()>>,
    /// So do restores.
    pub restore_gate: Arc<Mutex<()>>,
}

impl FileMachine {
    pub fn open(path: &Path) -> (Machine, Arc<Mutex<Seen>>) {
        // Windows cannot truncate a file that is open for appending.
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path);
        let seen = Arc::new(Mutex::new(Seen::default()));
        let machine = FileMachine {
            path: path.to_path_buf(),
            file: file.expect("the machine's file can be opened"),
            seen: seen.clone(),
        };
        (Machine::on_disk(machine), seen)
    }

    fn seen(&self) -> std::sync::MutexGuard<'_, Seen> {
        self.seen.lock().expect("no machine panics while it holds this")
    }

    fn sync(&mut self) -> MachineResult<()> {
        self.file.sync_data()?;
        let bytes = self.file.metadata()?.len();
        let mut seen = self.seen();
        seen.syncs += 1;
        seen.synced_bytes = bytes;
        Ok(())
    }

    fn recover(&mut self) -> MachineResult<u64> {
        let mut bytes = Vec::new();
        self.file.rewind()?;
        self.file.read_to_end(&mut bytes)?;
        let (records, whole) = parse(&bytes);
        self.file.set_len(whole as u64)?;
        self.file.seek(SeekFrom::End(0))?;
        let applied_index = records.last().map_or(0, |(index, _)| *index);
        self.seen().opened_at = applied_index;
        Ok(applied_index)
    }

    fn restore(&mut self, reader: &mut dyn Read) -> MachineResult<()> {
        let gate = self.seen().restore_gate.clone();
        drop(gate.lock());
        let new = self.path.with_extension("new");
        let mut file =
            OpenOptions::new().read(true).write(true).create(true).truncate(true).open(&new)?;
        std::io::copy(reader, &mut file)?;
        file.sync_all()?;
        // This closes the old file, which wine could not replace otherwise.
        self.file = file;
        let renaming = NAMES.lock();
        std::fs::rename(&new, &self.path)?;
        drop(renaming);
        self.seen().restores += 1;
        self.sync()
    }
}

impl OnDiskStateMachine for FileMachine {
    type Snapshot = View;

    fn open(&mut self) -> MachineResult<u64> {
        self.recover()
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut bytes = Vec::new();
        for entry in entries {
            bytes.extend_from_slice(&entry.index.to_le_bytes());
            bytes.extend_from_slice(&(entry.data.len() as u32).to_le_bytes());
            bytes.extend_from_slice(&entry.data);
        }
        self.file.write_all(&bytes)?;
        self.seen().applied.extend(entries.iter().map(|entry| entry.index));
        let results = entries.iter().map(|entry| entry.data.clone()).collect();
        Ok(results)
    }

    fn sync(&mut self) -> MachineResult<()> {
        FileMachine::sync(self)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        self.seen().streams += 1;
        if self.seen().fails_to_save {
            return Ok(View(None, self.seen.clone()));
        }
        let file = File::open(&self.path)?;
        let bytes = file.metadata()?.len();
        Ok(View(Some(file.take(bytes)), self.seen.clone()))
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.restore(reader)
    }
}

/// A prefix of the file, fixed at one moment. It never changes, because the file is append-only.
/// `None` if saving it fails.
pub struct View(Option<std::io::Take<File>>, Arc<Mutex<Seen>>);

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let seen = || self.1.lock().expect("no machine panics while it holds this");
        let gate = seen().save_gate.clone();
        drop(gate.lock());
        let mut file = self.0.ok_or_else(|| MachineError::new("a page is unreadable"))?;
        let saved = std::io::copy(&mut file, writer);
        seen().saves.push(saved.is_ok());
        Ok(saved.map(drop)?)
    }
}

/// Keeps a test's read apart from a restore's rename: wine cannot replace a file that is open.
static NAMES: Mutex<()> = Mutex::new(());

/// Returns the complete records of a file, and their total length in bytes.
fn parse(bytes: &[u8]) -> (Vec<(u64, String)>, usize) {
    let mut records = Vec::new();
    let mut rest = bytes;
    while rest.len() >= HEAD_BYTES {
        let index = u64::from_le_bytes(rest[..8].try_into().expect("eight bytes"));
        let length = u32::from_le_bytes(rest[8..12].try_into().expect("four bytes")) as usize;
        let Some(data) = rest.get(HEAD_BYTES..HEAD_BYTES + length) else { break };
        records.push((index, String::from_utf8_lossy(data).into_owned()));
        rest = &rest[HEAD_BYTES + length..];
    }
    (records, bytes.len() - rest.len())
}

/// Returns the index and text of each entry in a state machine's file.
pub fn records(path: &Path) -> Vec<(u64, String)> {
    let _reading = NAMES.lock();
    parse(&std::fs::read(path).expect("the machine's file can be read")).0
}
