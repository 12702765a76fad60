//! The store's state machine, as a part of the register machine of a store world.
//!
//! Both get every entry. The registers only hash a command of the store, so the rules for state
//! machines follow the store too. To the store a swap is an entry that is no command, which it must
//! refuse.

use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use libraft::internals::ids::{GroupId, Index};
use libraft::machine::{
    AppliedEntry, ConcurrentStateMachine, MachineResult, PreparedSnapshot, SnapshotReader,
    SnapshotWriter,
};
use libraft::store::{Command, Response, StoreMachine, StoreSnapshot};

use super::StoreObservation;
use crate::hub::NodeRun;
use crate::machine::{hash_of, lock};
use crate::observation::{Observation, Violation};
use crate::registers::Payload;
use crate::system::sleep;

/// Members take their snapshots at different indexes. To have some that can be compared, each also
/// writes one after every entry whose index is a multiple of this.
const COMPARED_EVERY: Index = 16;

/// See the module.
pub struct HostedStore {
    machine: StoreMachine,
    run: NodeRun,
    group_id: GroupId,
}

/// A view of a [`HostedStore`].
pub struct PreparedStore {
    snapshot: StoreSnapshot,
    applied: Index,
    run: NodeRun,
    group_id: GroupId,
}

impl HostedStore {
    pub fn new(machine: StoreMachine, run: &NodeRun, group_id: GroupId) -> HostedStore {
        HostedStore { machine, run: run.clone(), group_id }
    }

    /// For a store on disk. Returns the last entry of its file, which must have kept `synced`.
    pub fn open(&mut self, synced: Index) -> Index {
        self.run.hub.count("store: files opened");
        let opened = libraft::OnDiskStateMachine::open(&mut self.machine);
        if !opened.as_ref().is_ok_and(|index| *index >= synced) {
            let place = self.run.place;
            let what = format!("{place} has synced entry {synced}, and its file has {opened:?}");
            self.run.hub.break_rule(Violation { rule: "durability", what });
        }
        opened.unwrap_or(0)
    }

    pub fn sync(&mut self) -> MachineResult<()> {
        libraft::OnDiskStateMachine::sync(&mut self.machine)
    }

    /// Applies entries, and replaces the `results` of those that are commands.
    pub fn apply(&mut self, entries: &[AppliedEntry], results: &mut [Bytes]) -> MachineResult<()> {
        // Only some programs apply the poison, and their stores must equal those of the others.
        let all = entries.iter().zip(results).filter(|(entry, _)| !Payload::is_poison(&entry.data));
        let (entries, results): (Vec<_>, Vec<_>) = all.map(|(e, r)| (e.clone(), r)).unzip();
        let mut results = results.into_iter();
        let is_compared = |entry: &AppliedEntry| entry.index % COMPARED_EVERY == 0;
        for batch in entries.split_inclusive(is_compared) {
            for ((entry, own), result) in batch.iter().zip(self.observe(batch)?).zip(&mut results) {
                if let Ok(command) = Command::decode(&entry.data) {
                    self.count(&command, &own);
                    *result = own;
                }
            }
            if let Some(last) = batch.last().filter(|last| is_compared(last)) {
                self.prepare(last.index)?.bytes()?;
            }
        }
        Ok(())
    }

    /// Watchers complete inside `apply`, and the judge must know the entries before their events.
    /// So the observation is queued first, and gets its results afterwards.
    fn observe(&mut self, batch: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = Arc::new(Mutex::new(Vec::new()));
        let place = self.run.place;
        let group_id = self.group_id;
        let entries = batch.to_vec();
        let filled = results.clone();
        self.run.observe(move |see| {
            for (entry, result) in entries.into_iter().zip(lock(&filled).drain(..)) {
                let seen =
                    &StoreObservation::Applied { index: entry.index, data: entry.data, result };
                see(&Observation::Store { place, group_id, seen });
            }
        });
        let applied = self.machine.apply(batch)?;
        lock(&results).clone_from(&applied);
        Ok(applied)
    }

    /// Counts the commands that the store proposes by itself, once for each member.
    fn count(&self, command: &Command, result: &[u8]) {
        let what = match (command, Response::decode(result)) {
            (Command::Expire(_), _) => "store: expiries of leases applied",
            (Command::ExpireKeys(_), _) => "store: expiries of idempotency keys applied",
            (Command::Compact(_), Ok(_)) => "store: compactions applied",
            (Command::Form { has_predecessor: true, .. }, _) => "store: new formations applied",
            (Command::Grant { .. }, Err(error)) if error.code == libraft::Code::Busy => {
                "store: locks refused after a new formation"
            }
            _ => return,
        };
        self.run.hub.count(what);
    }

    /// `applied` is the last entry that was applied.
    pub fn prepare(&mut self, applied: Index) -> MachineResult<PreparedStore> {
        let run = self.run.clone();
        let group_id = self.group_id;
        Ok(PreparedStore { snapshot: self.machine.prepare_snapshot()?, applied, run, group_id })
    }

    /// Reads what [`PreparedStore::save`] has written, as a snapshot for [`HostedStore::restore`].
    pub fn read(reader: &mut SnapshotReader) -> io::Result<SnapshotReader> {
        let mut length = [0; 8];
        let mut bytes = Vec::new();
        reader.read_exact(&mut length)?;
        reader.by_ref().take(u64::from_le_bytes(length)).read_to_end(&mut bytes)?;
        Ok(SnapshotReader::new(reader.info(), io::Cursor::new(bytes)))
    }

    pub fn restore(&mut self, mut reader: SnapshotReader) -> MachineResult<()> {
        self.run.hub.count("store: snapshots restored");
        self.machine.restore_snapshot(&mut reader)
    }
}

impl PreparedStore {
    /// Writes the length of the store's snapshot, and then the snapshot. It often waits first, so
    /// that entries and compactions are applied while the view exists.
    pub fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let pause_ms = self.run.hub.core().random.skewed(0, 1_000);
        sleep(&self.run, Duration::from_millis(pause_ms));
        let bytes = self.bytes()?;
        writer.write_all(&(bytes.len() as u64).to_le_bytes())?;
        Ok(writer.write_all(&bytes)?)
    }

    fn bytes(self) -> MachineResult<Vec<u8>> {
        let PreparedStore { snapshot, applied, run, group_id } = self;
        let mut buffer = Buffer(Vec::new());
        snapshot.save(&mut buffer)?;
        StoreObservation::Saved { applied, content: hash_of(&buffer.0) }.report(&run, group_id);
        Ok(buffer.0)
    }
}

struct Buffer(Vec<u8>);

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotWriter for Buffer {}
