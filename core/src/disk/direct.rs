//! Writes and reads whole blocks with direct I/O, which saves the copy into the page cache and the
//! write-back from it.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::{Disk, File, OpenMode};
use crate::os::memory::{HUGE_PAGE_BYTES, Pages};

/// Direct I/O needs offsets, lengths and addresses that are multiples of this.
pub const BLOCK_BYTES: usize = 4096;
/// The most bytes in one write. From a huge page, the device gets a few large requests instead of
/// many small ones.
const BUFFER_BYTES_MAX: usize = HUGE_PAGE_BYTES;
/// A smaller file is not worth a second descriptor and a buffer.
const FILE_BYTES_MIN: usize = 256 << 10;

/// Writes to one file at a time, through an aligned buffer. If the file cannot be opened for direct
/// I/O, it is written through the page cache. Either way, the data is durable only after
/// [`File::sync`], and every reader of the file sees it.
#[derive(Default)]
pub struct DirectWriter {
    buffer: Option<Pages>,
    /// The padding of the last write, which the next one need not write into the buffer again.
    zeros: Range<usize>,
    direct: Option<Arc<dyn File>>,
}

impl DirectWriter {
    /// From now on, `write` is called with `file`, which is open at `path`.
    pub fn attach(&mut self, disk: &dyn Disk, path: &Path, file: &dyn File) {
        // The old descriptor is closed first, since the process may have none to spare.
        self.direct = None;
        self.direct = open_direct(disk, path, file);
    }

    /// Writes `pieces`, which have `bytes` in all, and then zeros up to the end of a block.
    /// `offset` is the start of a block.
    pub fn write<'a>(
        &mut self,
        file: &dyn File,
        pieces: impl Iterator<Item = &'a [u8]>,
        bytes: usize,
        mut offset: u64,
    ) -> io::Result<()> {
        assert_eq!(offset % BLOCK_BYTES as u64, 0, "a write shares no block with an earlier one");
        let capacity = bytes.next_power_of_two().clamp(BLOCK_BYTES, BUFFER_BYTES_MAX);
        // The buffer grows on demand, so that a node that writes little holds little memory.
        if self.buffer.as_ref().is_none_or(|buffer| buffer.bytes() < capacity) {
            self.buffer = Pages::map(capacity).or(self.buffer.take());
        }
        let Some(buffer) = self.buffer.as_mut().map(Pages::as_mut_slice) else {
            // A shortage of memory must not fail the write.
            for piece in pieces {
                file.write_at(piece, offset)?;
                offset += piece.len() as u64;
            }
            let padding = bytes.next_multiple_of(BLOCK_BYTES) - bytes;
            return file.write_at(&[0; BLOCK_BYTES][..padding], offset);
        };
        let mut filled = 0;
        let mut zeros = std::mem::take(&mut self.zeros);
        for mut piece in pieces {
            while !piece.is_empty() {
                if filled == buffer.len() {
                    flush(&mut self.direct, file, buffer, offset)?;
                    offset += std::mem::take(&mut filled) as u64;
                    zeros = 0..0;
                }
                let (now, later) = piece.split_at(piece.len().min(buffer.len() - filled));
                buffer[filled..][..now.len()].copy_from_slice(now);
                piece = later;
                filled += now.len();
            }
        }
        let end = filled.next_multiple_of(BLOCK_BYTES);
        let stale_end = if zeros.end == end { zeros.start.max(filled) } else { end };
        buffer[filled..stale_end].fill(0);
        self.zeros = filled..end;
        flush(&mut self.direct, file, &buffer[..end], offset)
    }
}

/// Writes the whole of `file`, which is new and open at `path`.
pub fn write_file(disk: &dyn Disk, path: &Path, file: &dyn File, content: &[u8]) -> io::Result<()> {
    let Some((direct, mut pages)) = for_file(disk, path, file, content.len()) else {
        return file.write_steadily(content);
    };
    let (blocks, rest) = content.split_at(content.len() / BLOCK_BYTES * BLOCK_BYTES);
    let mut direct = Some(direct);
    for (offset, part) in (0..).step_by(pages.bytes()).zip(blocks.chunks(pages.bytes())) {
        let buffer = &mut pages.as_mut_slice()[..part.len()];
        buffer.copy_from_slice(part);
        flush(&mut direct, file, buffer, offset)?;
    }
    file.write_steadily_at(rest, blocks.len() as u64)
}

/// Like [`File::read_all`], for a file that is open at `path`, and probably not in the page cache.
pub fn read_file(
    disk: &dyn Disk,
    path: &Path,
    file: &dyn File,
    content: &mut Vec<u8>,
    bytes_max: usize,
) -> io::Result<bool> {
    let bytes = usize::try_from(file.len()?).ok().filter(|bytes| *bytes <= bytes_max);
    let Some(bytes) = bytes else { return Ok(false) };
    content.clear();
    if let Some((direct, mut pages)) = for_file(disk, path, file, bytes) {
        content.reserve_exact(bytes);
        while bytes - content.len() >= BLOCK_BYTES {
            let blocks = (bytes - content.len()).min(pages.bytes()) / BLOCK_BYTES;
            let buffer = &mut pages.as_mut_slice()[..blocks * BLOCK_BYTES];
            // The read through the page cache reports a failure that lasts.
            if direct.read_at(buffer, content.len() as u64).ok() != Some(buffer.len()) {
                break;
            }
            content.extend_from_slice(buffer);
        }
    }
    let start = content.len();
    content.resize(bytes, 0);
    let read = file.read_at(&mut content[start..], start as u64)?;
    content.truncate(start + read);
    Ok(true)
}

/// `None` if a file of this size is better used through the page cache, or must be.
fn for_file(
    disk: &dyn Disk,
    path: &Path,
    file: &dyn File,
    bytes: usize,
) -> Option<(Arc<dyn File>, Pages)> {
    let direct = (bytes >= FILE_BYTES_MIN).then(|| open_direct(disk, path, file))??;
    Some((direct, Pages::map(BUFFER_BYTES_MAX)?))
}

fn open_direct(disk: &dyn Disk, path: &Path, file: &dyn File) -> Option<Arc<dyn File>> {
    let direct = disk.open(path, OpenMode::Direct).ok()?;
    // The name may belong to another file by now.
    (direct.inode().ok()? == file.inode().ok()?).then_some(direct)
}

fn flush(
    direct: &mut Option<Arc<dyn File>>,
    file: &dyn File,
    blocks: &[u8],
    offset: u64,
) -> io::Result<()> {
    match direct.as_ref().map(|direct| direct.write_at(blocks, offset)) {
        // This device needs a larger alignment, or the file system has only accepted the flag.
        Some(Err(error)) if error.kind() == io::ErrorKind::InvalidInput => *direct = None,
        Some(written) => return written,
        None => {}
    }
    file.write_at(blocks, offset)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::FileSystem;

    fn disk(name: &str) -> FileSystem {
        let name = format!("libraft-direct-{}-{name}", std::process::id());
        let disk = FileSystem::new(std::env::temp_dir().join(name));
        disk.create_dir(Path::new("")).unwrap();
        disk
    }

    fn content(file: &dyn File) -> Vec<u8> {
        let mut bytes = vec![0; file.len().unwrap() as usize];
        assert_eq!(file.read_at(&mut bytes, 0).unwrap(), bytes.len());
        bytes
    }

    #[test]
    fn a_reader_of_the_page_cache_sees_every_write_whatever_its_size() {
        let disk = disk("sizes");
        let path = Path::new("file");
        let file = disk.open(path, OpenMode::CreateNew).unwrap();
        let mut writer = DirectWriter::default();
        writer.attach(&disk, path, &*file);
        for blocks in [1, 3, BUFFER_BYTES_MAX / BLOCK_BYTES, 1_100] {
            let bytes: Vec<u8> =
                (0..blocks * BLOCK_BYTES).map(|at| (at / 7 + blocks) as u8).collect();
            writer.write(&*file, bytes.chunks(1_001), bytes.len(), BLOCK_BYTES as u64).unwrap();
            assert!(content(&*file)[BLOCK_BYTES..] == bytes, "{blocks} blocks");
        }
        disk.delete_dir(Path::new("")).unwrap();
    }

    #[test]
    fn a_whole_file_has_its_exact_length_and_is_read_back_whatever_its_size() {
        let disk = disk("whole");
        let mut read = vec![1; 10];
        for bytes in [0, 100, FILE_BYTES_MIN, FILE_BYTES_MIN + 1, 2 * BUFFER_BYTES_MAX + 5_000] {
            let name = bytes.to_string();
            let path = Path::new(&name);
            let file = disk.open(path, OpenMode::CreateNew).unwrap();
            let written = Vec::from_iter((0..bytes).map(|at| (at % 251) as u8));
            write_file(&disk, path, &*file, &written).unwrap();
            assert!(read_file(&disk, path, &*file, &mut read, bytes).unwrap());
            assert!(read == written && content(&*file) == written, "{bytes} bytes");
            assert_eq!(read_file(&disk, path, &*file, &mut read, 99).unwrap(), bytes == 0);
        }
        disk.delete_dir(Path::new("")).unwrap();
    }

    #[test]
    fn a_write_is_padded_with_zeros_whatever_was_written_before() {
        let disk = disk("padding");
        let path = Path::new("file");
        let file = disk.open(path, OpenMode::CreateNew).unwrap();
        let mut writer = DirectWriter::default();
        for bytes in [100, 50, 4_000, 10, 9_000, 20, 8_200, 30, BUFFER_BYTES_MAX + 40, 30] {
            file.set_len(0).unwrap();
            let mut expected = vec![7; bytes];
            writer.write(&*file, expected.chunks(1_001), bytes, 0).unwrap();
            expected.resize(bytes.next_multiple_of(BLOCK_BYTES), 0);
            assert!(content(&*file) == expected, "{bytes} bytes");
        }
        disk.delete_dir(Path::new("")).unwrap();
    }

    #[test]
    fn a_file_that_has_taken_the_name_is_not_written() {
        let disk = disk("replaced");
        let path = Path::new("file");
        let file = disk.open(path, OpenMode::CreateNew).unwrap();
        disk.delete(path).unwrap();
        let other = disk.open(path, OpenMode::CreateNew).unwrap();
        let mut writer = DirectWriter::default();
        writer.attach(&disk, path, &*file);
        writer.write(&*file, [&[7; BLOCK_BYTES][..]].into_iter(), BLOCK_BYTES, 0).unwrap();
        assert_eq!((content(&*file).len(), content(&*other).len()), (BLOCK_BYTES, 0));
        disk.delete_dir(Path::new("")).unwrap();
    }
}
