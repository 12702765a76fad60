//! *File sets*: the large files of a received snapshot, each stored as a file of its own, so that
//! the state machine can take it with a hard link.
//!
//! A block that has bytes of such a file is *placed*: those bytes are in the file, and its other
//! bytes, if any, in a *remainder* beside it. All other blocks are objects in the storage. Neither
//! form is trusted: a block is assembled and checked against its hash whenever it is read.
//!
//! **A file that has a second name belongs to the state machine: it is never written or linked.**
//! The file system keeps that count, so the rule needs no record, and holds after any crash.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::block::Block;
use super::manifest::Manifest;
use super::store::parse_group_id;
use crate::disk::{Disk, File, OpenMode, is_missing};
use crate::os::memory::Buffer;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Uuid};

mod table;
mod writer;

pub(super) use table::{FileSetTable, FileSetUse};
pub(super) use writer::{FileSetWriter, placed_bytes};

/// The folder of all file sets in the snapshot directory.
pub(super) const FILES: &str = "files";
/// The most files in a set. Further ones stay in blocks, and are copied.
pub(super) const FILES_MAX: usize = 50_000;

/// The part of a manifest that says which bytes of the stream are in files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileSet {
    /// The id of the first snapshot that was received into it.
    pub(super) id: Uuid,
    /// In the order of the stream.
    pub(super) files: Vec<PlacedFile>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PlacedFile {
    /// See `ScannedFile::key`.
    pub key: u64,
    /// Where its content begins in the stream.
    pub offset: u64,
    pub bytes: u64,
}

impl FileSet {
    /// The files that have some of the `bytes` bytes at `offset` of the stream.
    pub(super) fn overlapping(&self, offset: u64, bytes: u32) -> &[PlacedFile] {
        let first = self.files.partition_point(|file| file.offset + file.bytes <= offset);
        let end = self.files.partition_point(|file| file.offset < offset + u64::from(bytes));
        &self.files[first..end]
    }
}

/// The disk of the built-in storage. A storage of the program has no file sets.
#[derive(Clone)]
pub struct FileSetDisk {
    pub disk: Arc<dyn Disk>,
    /// A transfer leaves this many bytes free.
    pub free_bytes_min: u64,
}

impl FileSetDisk {
    pub(super) fn list(&self) -> Result<Vec<(GroupId, Uuid)>> {
        let names = self.list_folder(Path::new(FILES))?;
        let parse = |name: &String| {
            let (group_id, id) = name.split_once('-')?;
            Some((parse_group_id(group_id)?, id.parse().ok()?))
        };
        Ok(names.iter().filter_map(parse).collect())
    }

    /// Removes only names, so the state machine keeps the files that it has linked.
    pub(super) fn delete(&self, group_id: GroupId, id: Uuid) -> Result<()> {
        let folder = folder_of(group_id, id);
        match self.disk.delete_dir(&folder) {
            Err(error) if is_missing(&error) => Ok(()),
            // A file system may not free the space until a sync.
            deleted => self.at(
                "delete",
                &folder,
                deleted.and_then(|()| self.disk.sync_dir(FILES.as_ref())),
            ),
        }
    }

    fn list_folder(&self, folder: &Path) -> Result<Vec<String>> {
        match self.disk.list(folder) {
            Err(error) if is_missing(&error) => Ok(Vec::new()),
            listed => self.at("list", folder, listed),
        }
    }

    fn open(&self, path: &Path, mode: OpenMode) -> Result<Option<Arc<dyn File>>> {
        match self.disk.open(path, mode) {
            Err(error) if is_missing(&error) => Ok(None),
            opened => self.at("open", path, opened).map(Some),
        }
    }

    /// Adds the action and the path to the error of a disk operation.
    fn at<T>(&self, action: &str, path: &Path, result: io::Result<T>) -> Result<T> {
        result.map_err(|error| Error::from_io(action, self.disk.display(path), &error))
    }
}

/// Reads the placed blocks of a snapshot, and links its files. It keeps no file open, because
/// closing one would release the POSIX locks that the state machine has taken on it meanwhile.
pub(super) struct FileSetReader {
    disk: FileSetDisk,
    folder: PathBuf,
    /// For each file, whether it may be linked.
    is_free: Vec<bool>,
    set: Arc<FileSet>,
}

impl FileSetReader {
    pub fn new(disk: &FileSetDisk, manifest: &Manifest) -> Option<FileSetReader> {
        let set = manifest.files.clone()?;
        let folder = folder_of(manifest.point.group_id, set.id);
        let is_free = vec![false; set.files.len()];
        Some(FileSetReader { disk: disk.clone(), folder, is_free, set })
    }

    /// Reads and verifies the last of `blocks`, which begins at `offset` of the stream. Returns
    /// false if it is not placed.
    pub fn read(&self, blocks: &[Block], offset: u64, content: &mut Buffer) -> Result<bool> {
        let block = blocks[blocks.len() - 1];
        let files = self.set.overlapping(offset, block.bytes);
        if files.is_empty() {
            return Ok(false);
        }
        content.grow_to(block.bytes as usize);
        content.resize(block.bytes as usize, 0);
        let mut gaps = Vec::new();
        let mut filled = 0;
        for file in files {
            let start = file.offset.saturating_sub(offset) as usize;
            let end = (file.offset + file.bytes - offset).min(block.bytes.into()) as usize;
            let from = offset.saturating_sub(file.offset);
            self.read_part(&file_name(file.key), from, &mut content[start..end])?;
            gaps.push(filled..start);
            filled = end;
        }
        gaps.push(filled..content.len());
        let mut remainder = vec![0; gaps.iter().map(|gap| gap.len()).sum()];
        if !remainder.is_empty() {
            self.read_part(&remainder_name(blocks), 0, &mut remainder)?;
        }
        let mut rest = &remainder[..];
        for gap in gaps {
            let (own, others) = rest.split_at(gap.len());
            content[gap].copy_from_slice(own);
            rest = others;
        }
        if Block::of(content) != block {
            return Err(self.changed(&format!("block {} does not match its hash", block.hash)));
        }
        Ok(true)
    }

    /// Finds the files that may be linked. Call it before the blocks are verified, and before the
    /// restore begins: during that, a state machine may change a file and then drop its own name.
    ///
    /// **Errors**: `Corrupted` if a file is missing or has another length; those of the disk.
    pub fn find_free_files(&mut self) -> Result<()> {
        for (number, file) in self.set.files.iter().enumerate() {
            let name = file_name(file.key);
            let path = self.folder.join(&name);
            if self.disk.at("examine", &path, self.open(&name)?.len())? != file.bytes {
                return Err(self.changed(&format!("{name} does not have {} bytes", file.bytes)));
            }
            self.is_free[number] = self.disk.disk.link_count(&path).is_ok_and(|count| count == 1);
        }
        Ok(())
    }

    /// Gives the name `target` to the file that has exactly these bytes of the stream. Returns
    /// false if the caller must copy them instead.
    pub fn link(&mut self, offset: u64, bytes: u64, target: &Path) -> bool {
        let files = &self.set.files;
        let Ok(number) = files.binary_search_by_key(&offset, |file| file.offset) else {
            return false;
        };
        files[number].bytes == bytes
            && std::mem::take(&mut self.is_free[number])
            && self.disk.disk.link(&self.folder.join(file_name(files[number].key)), target).is_ok()
    }

    /// What lies beyond the end of the file is left to the check of the hash.
    fn read_part(&self, name: &str, offset: u64, part: &mut [u8]) -> Result<()> {
        let read = self.open(name)?.read_at(part, offset);
        let count = self.disk.at("read", &self.folder.join(name), read)?;
        part[count..].fill(0);
        Ok(())
    }

    fn open(&self, name: &str) -> Result<Arc<dyn File>> {
        let file = self.disk.open(&self.folder.join(name), OpenMode::Read)?;
        file.ok_or_else(|| self.changed(&format!("{name} is missing")))
    }

    fn changed(&self, what: &str) -> Error {
        let message = format!(
            "the snapshot in {} is damaged, or the state machine has changed its files in an \
             interrupted restore: {what}",
            self.disk.disk.display(&self.folder)
        );
        Error::rejected(Code::Corrupted, message)
    }
}

fn folder_of(group_id: GroupId, id: Uuid) -> PathBuf {
    Path::new(FILES).join(format!("{group_id}-{id}"))
}

fn file_name(key: u64) -> String {
    format!("{key:016x}")
}

/// The remainder of the last of `blocks`. Equal blocks may have different bytes in files, so the
/// name says which occurrence in the stream this is.
fn remainder_name(blocks: &[Block]) -> String {
    let hash = blocks[blocks.len() - 1].hash;
    format!("{hash}-{}", blocks.iter().filter(|block| block.hash == hash).count())
}
