//! A state machine that keeps every entry in order, so that a test detects lost, duplicated and
//! reordered entries.

use std::io::{Read, Write};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use libraft::machine::{
    AppliedEntry, MachineError, MachineResult, SnapshotReader, SnapshotWriter, StateMachine,
};

/// What was applied, shared with the program.
pub type Applied = Arc<Mutex<Vec<Bytes>>>;

/// A defective list cannot apply entries that begin with this.
pub const POISON: &str = "poison";

pub struct List {
    applied: Applied,
    quick: bool,
    pub is_defective: bool,
    /// Whether a comparison finds another state than on the other members.
    pub differs: bool,
    /// Whether its results are other ones than on the other members.
    pub miscounts: bool,
}

impl List {
    pub fn new(quick: bool) -> (List, Applied) {
        let applied = Applied::default();
        (
            List {
                applied: applied.clone(),
                quick,
                is_defective: false,
                differs: false,
                miscounts: false,
            },
            applied,
        )
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<Bytes>> {
        self.applied.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    fn save(&self, writer: &mut dyn Write) -> MachineResult<()> {
        for entry in self.lock().iter() {
            writer.write_all(&(entry.len() as u32).to_le_bytes())?;
            writer.write_all(entry)?;
        }
        Ok(())
    }

    fn restore(&self, reader: &mut dyn Read) -> MachineResult<()> {
        let mut saved = Vec::new();
        reader.read_to_end(&mut saved)?;
        let mut saved = Bytes::from(saved);
        let mut entries = Vec::new();
        while saved.len() >= 4 {
            let length = saved.split_to(4);
            let length = u32::from_le_bytes([length[0], length[1], length[2], length[3]]);
            entries.push(saved.split_to(length as usize));
        }
        *self.lock() = entries;
        Ok(())
    }
}

impl StateMachine for List {
    fn quick(&self) -> bool {
        self.quick
    }

    /// The result of an entry is its position in the list, from 0.
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut results = Vec::new();
        let mut applied = self.lock();
        for entry in entries {
            if self.is_defective && entry.data.starts_with(POISON.as_bytes()) {
                drop(applied);
                return Err(MachineError::new("a defect of the program"));
            }
            let position = applied.len() as u64 + u64::from(self.miscounts);
            results.push(Bytes::copy_from_slice(&position.to_le_bytes()));
            // A copy, because the entry is a slice of a larger buffer, which would
            // otherwise stay in memory.
            applied.push(Bytes::copy_from_slice(&entry.data));
        }
        drop(applied);
        Ok(results)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        if self.differs && writer.is_comparison() {
            writer.write_all(b"different")?;
        }
        self.save(writer)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.restore(reader)
    }
}
