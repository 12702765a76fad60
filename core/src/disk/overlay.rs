//! A disk that reads from an underlying disk and keeps all changes in memory.
//!
//! Opening a log completes operations that a crash interrupted. On an overlay, the same code
//! inspects a directory without modifying it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Disk, File, OpenMode};
use crate::os::lock::Mutex;

/// The free space that it reports, so that a full disk can be inspected too.
const AVAILABLE_BYTES: u64 = 1 << 40;

/// See the module documentation. Intended for a few small changes; it cannot rename folders.
pub(crate) struct Overlay {
    below: Arc<dyn Disk>,
    /// Each name here shadows the same name on the underlying disk, including a folder's contents.
    names: Mutex<Names>,
}

type Names = BTreeMap<PathBuf, OverlayEntry>;

enum OverlayEntry {
    File(Arc<PatchedFile>),
    Folder,
    Deleted,
}

impl Overlay {
    pub(crate) fn new(below: Arc<dyn Disk>) -> Overlay {
        Overlay { below, names: Mutex::default() }
    }

    fn has(&self, names: &Names, path: &Path) -> io::Result<bool> {
        match names.get(path) {
            Some(name) => Ok(!matches!(name, OverlayEntry::Deleted)),
            None => Ok(!is_hidden(names, path) && self.below.exists(path)?),
        }
    }

    fn file(&self, names: &Names, path: &Path) -> io::Result<Arc<PatchedFile>> {
        match names.get(path) {
            Some(OverlayEntry::File(file)) => Ok(file.clone()),
            _ if is_hidden(names, path) => Err(ErrorKind::NotFound.into()),
            _ => PatchedFile::over(Some(self.below.open(path, OpenMode::Read)?)),
        }
    }
}

fn is_hidden(names: &Names, path: &Path) -> bool {
    path.ancestors().any(|ancestor| names.contains_key(ancestor))
}

impl Disk for Overlay {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut names = self.names.lock();
        let file = match mode {
            OpenMode::Read => return Ok(self.file(&names, path)?),
            OpenMode::ReadWrite | OpenMode::Direct => self.file(&names, path)?,
            OpenMode::CreateNew if self.has(&names, path)? => {
                return Err(ErrorKind::AlreadyExists.into());
            }
            OpenMode::CreateNew => PatchedFile::over(None)?,
        };
        names.insert(path.to_path_buf(), OverlayEntry::File(file.clone()));
        Ok(file)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut names = self.names.lock();
        let file = self.file(&names, from)?;
        names.insert(from.to_path_buf(), OverlayEntry::Deleted);
        names.insert(to.to_path_buf(), OverlayEntry::File(file));
        Ok(())
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        let mut names = self.names.lock();
        if !self.has(&names, path)? {
            return Err(ErrorKind::NotFound.into());
        }
        names.retain(|name, _| !name.starts_with(path));
        names.insert(path.to_path_buf(), OverlayEntry::Deleted);
        Ok(())
    }

    fn delete_dir(&self, path: &Path) -> io::Result<()> {
        self.delete(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let mut names = self.names.lock();
        for folder in path.ancestors() {
            if !self.has(&names, folder)? {
                names.insert(folder.to_path_buf(), OverlayEntry::Folder);
            }
        }
        Ok(())
    }

    fn sync_dir(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let names = self.names.lock();
        let mut listed: BTreeSet<String> = match names.get(path) {
            Some(OverlayEntry::Folder) => BTreeSet::new(),
            _ if is_hidden(&names, path) => return Err(ErrorKind::NotFound.into()),
            _ => self.below.list(path)?.into_iter().collect(),
        };
        for (child, name) in names.iter().filter(|(child, _)| child.parent() == Some(path)) {
            let child = child.file_name().unwrap_or_default().to_string_lossy().into_owned();
            match name {
                OverlayEntry::Deleted => listed.remove(&child),
                _ => listed.insert(child),
            };
        }
        Ok(listed.into_iter().collect())
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.has(&self.names.lock(), path)
    }

    fn available_bytes(&self) -> io::Result<u64> {
        Ok(AVAILABLE_BYTES)
    }

    fn display(&self, path: &Path) -> String {
        self.below.display(path)
    }
}

struct PatchedFile {
    below: Option<Arc<dyn File>>,
    changes: Mutex<FilePatch>,
}

struct FilePatch {
    length: u64,
    /// The length of the underlying file's prefix that has not been truncated.
    below_length: u64,
    /// The offset and data of each write, oldest first.
    writes: Vec<(u64, Vec<u8>)>,
}

impl PatchedFile {
    fn over(below: Option<Arc<dyn File>>) -> io::Result<Arc<PatchedFile>> {
        let length = below.as_ref().map_or(Ok(0), |file| file.len())?;
        let changes = Mutex::new(FilePatch { length, below_length: length, writes: Vec::new() });
        Ok(Arc::new(PatchedFile { below, changes }))
    }
}

/// How many of the `count` bytes starting at `offset` are before `end`.
fn before(end: u64, offset: u64, count: usize) -> usize {
    end.saturating_sub(offset).min(count as u64) as usize
}

impl File for PatchedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let changes = self.changes.lock();
        let count = before(changes.length, offset, buffer.len());
        let kept = &mut buffer[..before(changes.below_length, offset, count)];
        let read = self.below.as_ref().map_or(Ok(0), |file| file.read_at(kept, offset))?;
        buffer[read..count].fill(0);
        for (at, bytes) in &changes.writes {
            let target = &mut buffer[before(*at, offset, count)..count];
            let source = &bytes[before(offset, *at, bytes.len())..];
            let common = target.len().min(source.len());
            target[..common].copy_from_slice(&source[..common]);
        }
        Ok(count)
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        changes.length = changes.length.max(offset + buffer.len() as u64);
        changes.writes.push((offset, buffer.to_vec()));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn allocate(&self, offset: u64, length: u64) -> io::Result<()> {
        self.write_at(&[], offset + length)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        changes.length = length;
        changes.below_length = changes.below_length.min(length);
        for (at, bytes) in &mut changes.writes {
            bytes.truncate(before(length, *at, bytes.len()));
        }
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.changes.lock().length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    fn content(disk: &dyn Disk, path: &str, offset: u64) -> Vec<u8> {
        let mut buffer = vec![b'?'; 32];
        let file = disk.open(Path::new(path), OpenMode::Read).unwrap();
        let count = file.read_at(&mut buffer, offset).unwrap();
        buffer[..count].to_vec()
    }

    #[test]
    fn changes_are_seen_through_the_overlay_and_not_below_it() {
        let below = Arc::new(MemoryDisk::new());
        below.create_dir(Path::new("tmp")).unwrap();
        for name in ["old", "tmp/left"] {
            below
                .open(Path::new(name), OpenMode::CreateNew)
                .unwrap()
                .write_at(b"abcdef", 0)
                .unwrap();
        }
        let overlay = Overlay::new(below.clone());
        let file = overlay.open(Path::new("old"), OpenMode::ReadWrite).unwrap();
        file.write_at(b"XYZ", 2).unwrap();
        file.set_len(4).unwrap();
        file.write_at(b"!", 6).unwrap();
        overlay.rename(Path::new("old"), Path::new("new")).unwrap();
        overlay.delete_dir(Path::new("tmp")).unwrap();
        overlay.create_dir(Path::new("tmp/inner")).unwrap();

        assert_eq!(content(&overlay, "new", 0), b"abXY\0\0!");
        assert_eq!(content(&overlay, "new", 3), b"Y\0\0!");
        assert_eq!(overlay.list(Path::new("")).unwrap(), ["new", "tmp"]);
        assert_eq!(overlay.list(Path::new("tmp")).unwrap(), ["inner"]);
        assert!(!overlay.exists(Path::new("tmp/left")).unwrap());
        assert_eq!(below.list(Path::new("")).unwrap(), ["old", "tmp"]);
        assert_eq!([content(&*below, "old", 0), content(&*below, "tmp/left", 0)], [b"abcdef"; 2]);
    }
}
