//! Append-only files for the large values of the built-in checkpoint store. sled holds only a
//! reference to each, because its cache does not keep to its limit with large values, and because
//! it writes them several times. The design is that of WiscKey (Lu et al., FAST 2016).
//!
//! A file is open only during a call, so the number of descriptors does not follow the log's size.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::batch::BLOCK_BYTES;
use super::checkpoint::KeyValueStore;
use super::codec::FieldReader;
use crate::disk::{Disk, OpenMode, is_missing};
use crate::types::error::{Code, Error, Result};

const FOLDER: &str = "values";
const SUFFIX: &str = ".values";
const REFERENCE_BYTES: usize = 28;
/// A file is full at a sixteenth of the live bytes, within these limits.
const FILE_BYTES_MIN: u64 = 1 << 20;
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The location and checksum of a value.
#[derive(Clone, Copy)]
pub(super) struct ValuePointer {
    pub file: u64,
    offset: u64,
    pub length: u32,
    crc: u32,
}

impl ValuePointer {
    pub fn encode(&self) -> Vec<u8> {
        let mut row = Vec::with_capacity(REFERENCE_BYTES);
        row.extend_from_slice(&self.file.to_le_bytes());
        row.extend_from_slice(&self.offset.to_le_bytes());
        row.extend_from_slice(&self.length.to_le_bytes());
        row.extend_from_slice(&self.crc.to_le_bytes());
        let check = crc32c::crc32c(&row);
        row.extend_from_slice(&check.to_le_bytes());
        row
    }

    /// `None` if the row is not a reference.
    pub fn decode(row: &[u8]) -> Option<ValuePointer> {
        if row.len() != REFERENCE_BYTES {
            return None;
        }
        let mut fields = FieldReader(row);
        let file = fields.u64()?;
        let offset = fields.u64()?;
        let pointer = ValuePointer { file, offset, length: fields.u32()?, crc: fields.u32()? };
        (fields.u32()? == crc32c::crc32c(&row[..REFERENCE_BYTES - 4])).then_some(pointer)
    }

    /// Reads and verifies the value. It may run concurrently with anything, and fails if the file
    /// was deleted meanwhile. `tree` holds this reference.
    pub fn read(&self, disk: &dyn Disk, tree: &dyn KeyValueStore) -> Result<Vec<u8>> {
        let path = path_of(self.file);
        let mut value = vec![0; self.length as usize];
        let file = disk.open(&path, OpenMode::Read);
        let count = file.and_then(|file| file.read_at(&mut value, self.offset));
        let count = count.map_err(|error| match error.kind() {
            // sled takes damage to its last changes for a torn write, and returns to older ones.
            io::ErrorKind::NotFound => Error::damaged(format!(
                "{} is missing. If nobody has removed it, then {} is damaged",
                disk.display(&path),
                tree.display()
            )),
            _ => Error::from_io("read", disk.display(&path), &error),
        })?;
        if count == value.len() && crc32c::crc32c(&value) == self.crc {
            return Ok(value);
        }
        let path = disk.display(&path);
        let offset = self.offset;
        Err(Error::damaged(format!("{path} is damaged at offset {offset}: entries are unreadable")))
    }
}

/// Writes and deletes the files, and counts the referenced bytes in each.
pub(super) struct ValueFiles {
    disk: Arc<dyn Disk>,
    files: BTreeMap<u64, Usage>,
    /// The unreferenced files whose deletion has failed, with their sizes. Their numbers are below
    /// `next_number`.
    undeleted: BTreeMap<u64, u64>,
    /// The file to append to. Never one from an earlier opening, whose end may be torn.
    active: Option<u64>,
    next_number: u64,
    file_bytes_min: u64,
}

#[derive(Clone, Copy, Default)]
struct Usage {
    disk_bytes: u64,
    /// Never less than the size of the referenced values: at 0 the file is deleted.
    live_bytes: u64,
}

impl ValueFiles {
    /// Lists the files. All count as unreferenced until `recount`. A log with small segments also
    /// has small value files.
    pub fn open(disk: Arc<dyn Disk>, segment_bytes: u64) -> Result<ValueFiles> {
        let folder = Path::new(FOLDER);
        let names = match disk.list(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names.map_err(|error| Error::from_io("list", disk.display(folder), &error))?,
        };
        let mut files = BTreeMap::new();
        for number in names.iter().filter_map(|name| name.strip_suffix(SUFFIX)?.parse().ok()) {
            let path = path_of(number);
            let length = disk.open(&path, OpenMode::Read).and_then(|file| file.len());
            let disk_bytes = length.map_err(|error| failure("open", &*disk, &path, &error))?;
            files.insert(number, Usage { disk_bytes, live_bytes: 0 });
        }
        let file_bytes_min = FILE_BYTES_MIN.min(segment_bytes);
        Ok(ValueFiles {
            disk,
            files,
            undeleted: BTreeMap::new(),
            active: None,
            next_number: 1,
            file_bytes_min,
        })
    }

    /// Sets the referenced bytes of all files.
    pub fn recount(&mut self, live_bytes: &BTreeMap<u64, u64>) {
        for usage in self.files.values_mut() {
            usage.live_bytes = 0;
        }
        for (number, bytes) in live_bytes {
            self.files.entry(*number).or_default().live_bytes = *bytes;
        }
        let last = self.files.last_key_value().map_or(0, |(number, _)| *number);
        self.next_number = self.next_number.max(last.saturating_add(1));
    }

    /// Replaces each value with a reference to it. The values are durable when this returns, and
    /// count as referenced.
    pub fn append(&mut self, values: Vec<&mut Vec<u8>>) -> Result<()> {
        if values.is_empty() {
            return Ok(());
        }
        let full_bytes = (self.live_bytes() / 16).clamp(self.file_bytes_min, FILE_BYTES_MAX);
        let has_room = |number: &u64| self.usage(*number).disk_bytes < full_bytes;
        let active = self.active.filter(has_room);
        // After an error the file's end is unknown, so it is not appended to again.
        self.active = None;
        let number = active.map_or_else(|| self.create(), Ok)?;
        assert!(self.files.contains_key(&number), "the active file is not deleted");
        let mut offset = self.usage(number).disk_bytes;
        assert_eq!(offset % BLOCK_BYTES as u64, 0, "a torn write cannot damage earlier values");
        self.write(number, &values)?;
        self.active = Some(number);
        for value in values {
            let length = value.len() as u32;
            let crc = crc32c::crc32c(value);
            *value = ValuePointer { file: number, offset, length, crc }.encode();
            offset += u64::from(length);
        }
        assert!(offset <= self.usage(number).disk_bytes, "a reference lies within its file");
        Ok(())
    }

    fn create(&mut self) -> Result<u64> {
        let disk = &*self.disk;
        let folder = Path::new(FOLDER);
        let number = self.next_number;
        let path = path_of(number);
        let fail = |error| failure("create", disk, &path, &error);
        // A folder with files is not created again: the operator may have to move it back.
        if self.files.is_empty() {
            disk.create_dir(folder).map_err(fail)?;
            // The process that created the folder may have died before it synced the name.
            disk.sync_dir(Path::new("")).map_err(fail)?;
        }
        self.next_number = number.saturating_add(1);
        disk.open(&path, OpenMode::CreateNew).map_err(fail)?;
        self.files.insert(number, Usage::default());
        disk.sync_dir(folder).map_err(fail)?;
        Ok(number)
    }

    /// Writes whole blocks, so that a torn write cannot damage the values of an earlier one.
    fn write(&mut self, number: u64, values: &[&mut Vec<u8>]) -> Result<()> {
        let disk = &*self.disk;
        let path = path_of(number);
        let usage = self.files.entry(number).or_default();
        let bytes: usize = values.iter().map(|value| value.len()).sum();
        let padded_bytes = bytes.next_multiple_of(BLOCK_BYTES);
        let mut blocks = Vec::with_capacity(padded_bytes);
        for value in values {
            blocks.extend_from_slice(value);
        }
        blocks.resize(padded_bytes, 0);
        let fail = |error| failure("write", disk, &path, &error);
        let file = disk.open(&path, OpenMode::ReadWrite).map_err(fail)?;
        if file.len().map_err(fail)? != usage.disk_bytes {
            let path = disk.display(&path);
            let bytes = usage.disk_bytes;
            return Err(Error::damaged(format!("{path} is damaged: it should have {bytes} bytes")));
        }
        if let Err(error) = file.write_at(&blocks, usage.disk_bytes) {
            // Free the space. If this fails too, it is freed with the file.
            let _ = file.set_len(usage.disk_bytes);
            return Err(fail(error));
        }
        usage.disk_bytes += padded_bytes as u64;
        file.sync().map_err(|error| Error {
            code: Code::StorageFailed,
            ..Error::from_io("sync", disk.display(&path), &error)
        })?;
        usage.live_bytes += bytes as u64;
        Ok(())
    }

    /// Call this once for each reference that was deleted or overwritten.
    pub fn release(&mut self, pointer: ValuePointer) {
        if let Some(usage) = self.files.get_mut(&pointer.file) {
            usage.live_bytes = usage.live_bytes.saturating_sub(u64::from(pointer.length));
        }
    }

    /// Call this when no reference to these files is left.
    pub fn release_files(&mut self, numbers: &BTreeSet<u64>) {
        let has_active = self.active.is_some_and(|active| numbers.contains(&active));
        assert!(!has_active, "values are not moved to a file that is to be deleted");
        for (_, usage) in self.files.iter_mut().filter(|(number, _)| numbers.contains(number)) {
            usage.live_bytes = 0;
        }
    }

    /// Deletes the unreferenced files. The deletion of their references must be durable.
    pub fn delete_unreferenced(&mut self) {
        let unreferenced: Vec<u64> = self.unreferenced().collect();
        for number in &unreferenced {
            self.undeleted.extend(self.files.remove(number).map(|it| (*number, it.disk_bytes)));
            self.active.take_if(|active| active == number);
        }
        if let Err(error) = self.delete_undeleted() {
            let folder = self.disk.display(Path::new(FOLDER));
            if !unreferenced.is_empty() {
                tracing::warn!(%error, "an unused file in {folder} was not deleted; that is retried");
            }
        }
    }

    pub fn retry_deletions(&mut self) {
        // The first failure was logged.
        let _ = self.delete_undeleted();
    }

    /// A file that a power cut brings back is found when the log is next opened.
    fn delete_undeleted(&mut self) -> io::Result<()> {
        let count = self.undeleted.len();
        let mut result = Ok(());
        self.undeleted.retain(|number, _| match self.disk.delete(&path_of(*number)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                result = Err(error);
                true
            }
            _ => false,
        });
        if self.undeleted.len() < count {
            // Some file systems count the space as free only once the deletion is durable.
            let _ = self.disk.sync_dir(Path::new(FOLDER));
        }
        result
    }

    /// A small active file is kept, which saves frequent small checkpoints the creation of one.
    pub fn unreferenced(&self) -> impl Iterator<Item = u64> + '_ {
        let is_kept = |number, usage: &Usage| {
            self.active == Some(number) && usage.disk_bytes < self.file_bytes_min
        };
        self.files.iter().filter_map(move |(number, usage)| {
            (usage.live_bytes == 0 && !is_kept(*number, usage)).then_some(*number)
        })
    }

    /// The files whose live values should be copied so that the files can be deleted, each with its
    /// live bytes, the sparsest first. There are none while at least half of all bytes are live.
    pub fn sparse(&self) -> Vec<(u64, u64)> {
        if self.disk_bytes() <= 2 * self.live_bytes() + self.file_bytes_min {
            return Vec::new();
        }
        let is_sparse = |(_, usage): &(&u64, &Usage)| 2 * usage.live_bytes < usage.disk_bytes;
        let mut sparse: Vec<_> = self.files.iter().filter(is_sparse).collect();
        sparse.sort_by_key(|(_, usage)| usage.live_bytes * 1024 / usage.disk_bytes);
        sparse.into_iter().map(|(number, usage)| (*number, usage.live_bytes)).collect()
    }

    /// Fails with `Corrupted` if a file with live values has vanished or shrunk since it was
    /// listed or written. It is opened by name for every call, so a copy of it does no harm.
    pub fn check(&self) -> Result<()> {
        for (number, usage) in &self.files {
            let path = path_of(*number);
            let is_lost = || match self.disk.open(&path, OpenMode::Read) {
                Ok(file) => file.len().is_ok_and(|bytes| bytes < usage.disk_bytes),
                Err(error) => is_missing(&error),
            };
            if usage.live_bytes > 0 && usage.disk_bytes > 0 && is_lost() {
                return Err(Error::file_replaced(self.disk.display(&path)));
            }
        }
        Ok(())
    }

    /// Makes the next append create a file.
    pub fn seal(&mut self) {
        self.active = None;
    }

    pub fn undeleted_bytes(&self) -> u64 {
        self.undeleted.values().sum()
    }

    pub fn disk_bytes(&self) -> u64 {
        self.files.values().map(|usage| usage.disk_bytes).sum()
    }

    fn live_bytes(&self) -> u64 {
        self.files.values().map(|usage| usage.live_bytes).sum()
    }

    fn usage(&self, number: u64) -> Usage {
        self.files.get(&number).copied().unwrap_or_default()
    }
}

fn path_of(number: u64) -> PathBuf {
    Path::new(FOLDER).join(format!("{number:08}{SUFFIX}"))
}

fn failure(action: &str, disk: &dyn Disk, path: &Path, error: &io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::NotFound => Error::damaged(format!("{} is missing", disk.display(path))),
        _ => Error::from_io(action, disk.display(path), error),
    }
}
