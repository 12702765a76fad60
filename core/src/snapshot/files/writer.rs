//! Writes the blocks of an incoming stream to their places in a file set.
//!
//! The layout comes from the stream itself, and is only a way to store its bytes: a false name or
//! length never becomes a path or an allocation. An interrupted transfer leaves no index. The next
//! one reads what is at the place of each block, and compares the hash.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{
    FILES_MAX, FileSet, FileSetDisk, FileSetUse, PlacedFile, file_name, folder_of, remainder_name,
};
use crate::disk::{File, OpenMode, is_missing};
use crate::machine::folder::{FolderScanner, ScannedFile};
use crate::os::memory::Buffer;
use crate::snapshot::block::Block;
use crate::snapshot::directory_storage::{UNSYNCED_BYTES_MAX, UNSYNCED_FILES_MAX, check_space};
use crate::types::error::Result;
use crate::types::ids::GroupId;

/// A smaller file stays in its block, since a copy costs no more than a file of its own.
const FILE_BYTES_MIN: u64 = 16 << 10;

/// How much of files with these lengths a receiver stores as files, and so never compresses.
pub(in crate::snapshot) fn placed_bytes(lengths: &[u64]) -> u64 {
    let large = lengths.iter().filter(|bytes| **bytes >= FILE_BYTES_MIN);
    large.take(FILES_MAX).fold(0, |sum, bytes| bytes.saturating_add(sum))
}

pub(in crate::snapshot) struct FileSetWriter {
    disk: FileSetDisk,
    folder: PathBuf,
    is_resumed: bool,
    set: FileSet,
    scanner: FolderScanner,
    stream_bytes: u64,
    /// The file of which the next byte of the stream is a part.
    current: Option<OpenFile>,
    /// The names that this stream has used in the folder.
    names: BTreeSet<String>,
    unsynced: Vec<OpenFile>,
    unsynced_bytes: usize,
    /// What this transfer has written to new files.
    added_bytes: u64,
}

struct OpenFile {
    path: PathBuf,
    file: Arc<dyn File>,
    is_new: bool,
    /// The file that had this name, and belongs to the state machine.
    replaced: Option<Arc<dyn File>>,
}

impl FileSetWriter {
    /// Does not access the disk: the folder is created with the first file.
    pub fn new(disk: FileSetDisk, group_id: GroupId, set: FileSetUse) -> FileSetWriter {
        FileSetWriter {
            disk,
            folder: folder_of(group_id, set.id),
            is_resumed: set.is_resumed,
            set: FileSet { id: set.id, files: Vec::new() },
            scanner: FolderScanner::default(),
            stream_bytes: 0,
            current: None,
            names: BTreeSet::new(),
            unsynced: Vec::new(),
            unsynced_bytes: 0,
            added_bytes: 0,
        }
    }

    pub fn is_resumed(&self) -> bool {
        self.is_resumed
    }

    /// Reads what an earlier transfer has left at the place of the next block, which is the last of
    /// `blocks`. It may be shorter than the block, or differ from it.
    pub fn read_in_place(&self, blocks: &[Block], content: &mut Buffer) {
        content.clear();
        if !self.is_resumed {
            return;
        }
        let block_bytes = blocks[blocks.len() - 1].bytes as usize;
        content.grow_to(block_bytes);
        let mut remainder = Vec::new();
        self.append(&remainder_name(blocks), 0, block_bytes, &mut remainder);
        let mut rest = &remainder[..];
        let mut scanner = self.scanner.clone();
        loop {
            let start = content.len();
            let left = block_bytes - start;
            if let Some(file) = scanner.file().filter(|file| file.bytes >= FILE_BYTES_MIN) {
                let wanted = (file.bytes - file.offset).min(left as u64) as usize;
                self.append(&file_name(file.key), file.offset, wanted, content);
                scanner.advance(&content[start..]);
            } else {
                let (own, others) = rest.split_at(scanner.advance(&rest[..left.min(rest.len())]));
                content.extend_from_slice(own);
                rest = others;
            }
            if content.len() == start {
                return;
            }
        }
    }

    /// Appends up to `bytes` bytes of a file to `content`. What cannot be read is sent again.
    fn append(&self, name: &str, offset: u64, bytes: usize, content: &mut Vec<u8>) {
        let path = self.folder.join(name);
        let current = self.current.as_ref().filter(|current| current.path == path);
        let replaced = current.and_then(|current| current.replaced.clone());
        let Some(file) = replaced.or_else(|| self.disk.disk.open(&path, OpenMode::Read).ok())
        else {
            return;
        };
        let start = content.len();
        let available = file.len().unwrap_or(0).saturating_sub(offset);
        content.resize(start + available.min(bytes as u64) as usize, 0);
        let count = file.read_at(&mut content[start..], offset).unwrap_or(0);
        content.truncate(start + count);
    }

    /// The length of the set's own files, whose space the stream may reuse.
    pub fn held_bytes(&self) -> u64 {
        let disk = &self.disk.disk;
        let mut bytes = 0;
        for name in self.disk.list_folder(&self.folder).unwrap_or_default() {
            let path = self.folder.join(name);
            if disk.link_count(&path).is_ok_and(|count| count == 1) {
                bytes += disk.open(&path, OpenMode::Read).and_then(|file| file.len()).unwrap_or(0);
            }
        }
        bytes
    }

    /// Fails unless the disk has room for a block.
    pub fn check_space(&self, bytes: usize) -> Result<()> {
        check_space(&*self.disk.disk, self.disk.free_bytes_min, bytes)
    }

    /// Takes the next block of the stream, which is the last of `blocks`. `is_in_place` says that
    /// `content` comes from `read_in_place`. Returns false if it has no bytes of a large file, and
    /// so must be stored as an object. Not called again after an error.
    pub fn place(&mut self, blocks: &[Block], content: &[u8], is_in_place: bool) -> Result<bool> {
        let mut remainder = Vec::new();
        let mut is_placed = false;
        let mut rest = content;
        while !rest.is_empty() {
            if let Some(file) = self.scanner.file().filter(|file| file.offset == 0) {
                self.begin_file(file)?;
            }
            let (part, others) = rest.split_at(self.scanner.advance(rest));
            rest = others;
            self.stream_bytes += part.len() as u64;
            let (Some(open), Some(placed)) = (self.current.take(), self.set.files.last_mut())
            else {
                remainder.push(part);
                continue;
            };
            is_placed = true;
            let offset = placed.bytes;
            placed.bytes += part.len() as u64;
            if open.is_new || !is_in_place {
                self.write(&open, part, offset)?;
            }
            if self.scanner.file().is_some() {
                self.current = Some(open);
            } else {
                self.end_file(open, offset + part.len() as u64)?;
            }
        }
        if is_placed && !remainder.is_empty() {
            let remainder = remainder.concat();
            let open = self.open(remainder_name(blocks))?;
            self.write(&open, &remainder, 0)?;
            self.end_file(open, remainder.len() as u64)?;
        }
        if self.unsynced_bytes >= UNSYNCED_BYTES_MAX {
            self.sync()?;
        }
        Ok(is_placed)
    }

    /// Makes the set durable, and deletes what earlier transfers have left in it. `None` if the
    /// stream has no large file.
    pub fn finish(&mut self) -> Result<Option<FileSet>> {
        // A stream may end within what looked like a file.
        if let (Some(open), Some(placed)) = (self.current.take(), self.set.files.last()) {
            self.end_file(open, placed.bytes)?;
        }
        self.added_bytes = 0;
        self.delete_unused(u64::MAX)?;
        if self.set.files.is_empty() {
            return Ok(None);
        }
        self.sync()?;
        Ok(Some(self.set.clone()))
    }

    fn begin_file(&mut self, file: ScannedFile) -> Result<()> {
        let name = file_name(file.key);
        let has_room = self.set.files.len() < FILES_MAX;
        if file.bytes >= FILE_BYTES_MIN && has_room && !self.names.contains(&name) {
            self.current = Some(self.open(name)?);
            self.set.files.push(PlacedFile { key: file.key, offset: self.stream_bytes, bytes: 0 });
        }
        Ok(())
    }

    fn open(&mut self, name: String) -> Result<OpenFile> {
        let disk = &self.disk;
        if self.names.is_empty() {
            disk.at("create", &self.folder, disk.disk.create_dir(&self.folder))?;
        }
        let path = self.folder.join(&name);
        self.names.insert(name);
        let link_count = match disk.disk.link_count(&path) {
            Err(error) if is_missing(&error) => 0,
            counted => disk.at("examine", &path, counted)?,
        };
        let mut replaced = None;
        if link_count > 1 {
            replaced = disk.open(&path, OpenMode::Read)?;
            disk.at("delete", &path, disk.disk.delete(&path))?;
        }
        let is_new = link_count != 1;
        let mode = if is_new { OpenMode::CreateNew } else { OpenMode::ReadWrite };
        let file = disk.at("open", &path, disk.disk.open(&path, mode))?;
        Ok(OpenFile { path, file, is_new, replaced })
    }

    fn write(&mut self, open: &OpenFile, part: &[u8], offset: u64) -> Result<()> {
        self.unsynced_bytes += part.len();
        if open.is_new {
            self.added_bytes += part.len() as u64;
        }
        self.or_delete("write", &open.path, open.file.write_steadily_at(part, offset))
    }

    fn end_file(&mut self, open: OpenFile, bytes: u64) -> Result<()> {
        if !open.is_new {
            self.or_delete("truncate", &open.path, open.file.set_len(bytes))?;
        }
        self.unsynced.push(OpenFile { replaced: None, ..open });
        if self.unsynced.len() >= UNSYNCED_FILES_MAX {
            self.sync()?;
        }
        Ok(())
    }

    /// Also syncs the files that were found in place, since their writer may have died before it
    /// did.
    fn sync(&mut self) -> Result<()> {
        for open in self.unsynced.iter().chain(&self.current) {
            self.or_delete("sync", &open.path, open.file.sync())?;
        }
        self.unsynced.clear();
        self.unsynced_bytes = 0;
        self.disk.at("sync", &self.folder, self.disk.disk.sync_dir(&self.folder))
    }

    /// After a failure, the file may read as intact and pass a later sync although its content is
    /// not durable. So the next transfer must not find it.
    fn or_delete(&self, action: &str, path: &Path, result: io::Result<()>) -> Result<()> {
        if result.is_err() {
            // The first error is reported.
            let _ = self.disk.disk.delete(path);
        }
        self.disk.at(action, path, result)
    }

    /// Deletes files that this stream has not used, until `bytes` are freed.
    fn delete_unused(&self, mut bytes: u64) -> Result<()> {
        if !self.is_resumed || bytes == 0 {
            return Ok(());
        }
        let disk = &self.disk;
        for name in disk.list_folder(&self.folder)? {
            if bytes > 0 && !self.names.contains(&name) {
                let path = self.folder.join(name);
                let length = disk.disk.open(&path, OpenMode::Read).and_then(|file| file.len());
                disk.at("delete", &path, disk.disk.delete(&path))?;
                bytes = bytes.saturating_sub(length.unwrap_or(0));
            }
        }
        Ok(())
    }
}

impl Drop for FileSetWriter {
    /// The unused files may lie ahead in the stream, or be gone from the state. They make way for
    /// what was added, so that failed transfers of a changing state do not pile up.
    fn drop(&mut self) {
        // The end of the next transfer deletes what is left.
        let _ = self.delete_unused(self.added_bytes);
    }
}
