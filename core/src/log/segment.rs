//! A segment: a file of the journal. It has a fixed size, is allocated before its first use,
//! and is recycled.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::batch::{BATCH_HEADER_BYTES, BLOCK_BYTES, BatchHeader, is_intact};
use super::codec::FieldReader;
use super::newest::{NewestFile, NewestSegment};
use super::record::Lsn;
use super::summary::SegmentSummary;
use crate::disk::{DirectWriter, Disk, File, OpenMode};
use crate::os::file::SYNCS_IN_PIECES;
use crate::os::lock::{Mutex, MutexGuard};
use crate::types::error::{Code, Error, Result};

/// The folder of the journal below the log's root.
pub(super) const JOURNAL_FOLDER: &str = "journal";
const MAGIC: &[u8; 8] = b"LRJOURNL";
const FORMAT: u32 = 2;
/// The header fits in one sector, so that a power cut leaves either the old header or the new.
const HEADER_BYTES: usize = 512;
const SUFFIX: &str = ".segment";
/// The suffix of a file that is still being created. It gets its final name only when it is
/// complete, so a segment that is too short must be damaged.
const NEW_SUFFIX: &str = ".segment.new";
/// Bytes read at a time when a segment is scanned.
const CHUNK_BYTES: usize = 1 << 20;
/// Bytes between two syncs when a segment is zero-filled. Each sync delays the concurrent barriers.
/// With pieces of 2 MiB, that was more than one barrier in a hundred.
pub(super) const FILL_BYTES: usize = 16 << 20;

/// A journal file. All its blocks are allocated, and hold zeros or stale data from an earlier use.
#[derive(Clone)]
pub(super) struct SegmentFile {
    /// The number in the file's name; never 0.
    pub number: u64,
    pub path: PathBuf,
    /// For messages.
    pub display: Arc<str>,
    pub file: Arc<dyn File>,
    pub bytes: u64,
    /// See [`Disk::still_copies_on_write`].
    pub still_copies_on_write: bool,
}

/// One use of a segment file. Readers may still hold it after the file was recycled for
/// the next use.
pub(super) struct Segment {
    pub header: SegmentHeader,
    pub file: SegmentFile,
    summary: Mutex<SegmentSummary>,
}

impl Segment {
    pub fn new(header: SegmentHeader, file: SegmentFile, summary: SegmentSummary) -> Segment {
        Segment { header, file, summary: Mutex::new(summary) }
    }

    pub fn summary(&self) -> MutexGuard<'_, SegmentSummary> {
        self.summary.lock()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) struct SegmentHeader {
    /// Incremented for each use of any segment file, so it is unique to this use. 0 in a file that
    /// was never used.
    pub sequence: u64,
    /// Different for each use. A batch with another salt is left over from an earlier use.
    pub salt: u64,
    pub checkpoint: CheckpointMark,
    /// The length of the file.
    pub bytes: u64,
    /// The number of the file that was in use before this one; 0 if there was none.
    pub previous: u64,
}

/// The result of reading the header of a journal file.
pub(super) enum FoundHeader {
    /// It was never used.
    Fresh,
    Used(SegmentHeader),
    Unreadable(UnreadableSegment),
}

/// A file whose header is damaged, or that does not have the length it was created with.
pub(super) struct UnreadableSegment {
    pub file: SegmentFile,
    offset: u64,
    what: String,
}

impl UnreadableSegment {
    pub fn describe(&self) -> String {
        format!("{} is damaged at offset {}: {}", self.file.display, self.offset, self.what)
    }

    pub fn error(&self) -> Error {
        Error::damaged(self.describe())
    }
}

/// The state of the checkpoint when a segment became active. If recovery finds less in the
/// checkpoint, it has lost data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) struct CheckpointMark {
    /// The checkpoint's generation.
    pub generation: u64,
    /// The checkpoint held all live data from the records up to this position.
    pub checkpointed_lsn: Lsn,
    /// The oldest segment that was still needed.
    pub oldest_sequence: u64,
}

impl SegmentHeader {
    pub fn encode(&self) -> Vec<u8> {
        let mut block = vec![0; BLOCK_BYTES];
        block[..8].copy_from_slice(MAGIC);
        block[12..16].copy_from_slice(&FORMAT.to_le_bytes());
        let numbers = [
            self.sequence,
            self.salt,
            self.checkpoint.generation,
            self.checkpoint.checkpointed_lsn,
            self.checkpoint.oldest_sequence,
            self.bytes,
            self.previous,
        ];
        for (position, number) in numbers.into_iter().enumerate() {
            let at = 16 + 8 * position;
            block[at..at + 8].copy_from_slice(&number.to_le_bytes());
        }
        let crc = crc32c::crc32c(&block[12..HEADER_BYTES]);
        block[8..12].copy_from_slice(&crc.to_le_bytes());
        block
    }

    /// `Ok(None)` if the block holds no header, or a damaged one.
    fn decode(block: &[u8], display: &str) -> Result<Option<SegmentHeader>> {
        let (Some(header), Some(crc)) = (block.get(..HEADER_BYTES), block.get(8..12)) else {
            return Ok(None);
        };
        if &header[..8] != MAGIC || crc32c::crc32c(&header[12..]).to_le_bytes() != crc {
            return Ok(None);
        }
        let mut fields = FieldReader(&header[12..]);
        let format = fields.u32().unwrap_or(0);
        if format != FORMAT {
            let message = format!(
                "{display} has format {format}, this version reads format {FORMAT}; \
                 use the version of libraft that wrote it"
            );
            let code = if format > FORMAT { Code::NewerFormat } else { Code::Unsupported };
            return Err(Error::rejected(code, message));
        }
        let mut next = || fields.u64().unwrap_or(0);
        let sequence = next();
        let salt = next();
        let checkpoint = CheckpointMark {
            generation: next(),
            checkpointed_lsn: next(),
            oldest_sequence: next(),
        };
        let bytes = next();
        let previous = next();
        Ok(Some(SegmentHeader { sequence, salt, checkpoint, bytes, previous }))
    }
}

/// Creates, opens and deletes the files of the journal.
pub(super) struct SegmentFiles {
    disk: Arc<dyn Disk>,
    next_number: AtomicU64,
}

impl SegmentFiles {
    /// Opens all files of the journal, creating its folder if necessary.
    pub fn open(disk: Arc<dyn Disk>) -> Result<(SegmentFiles, Vec<SegmentFile>)> {
        let folder = Path::new(JOURNAL_FOLDER);
        let fail = |what, path: &Path, error| Error::from_io(what, disk.display(path), &error);
        disk.create_dir(folder).map_err(|error| fail("create", folder, error))?;
        disk.stop_copy_on_write(folder);
        let mut files = Vec::new();
        let mut next_number = 1;
        for name in disk.list(folder).map_err(|error| fail("list", folder, error))? {
            if name.ends_with(NEW_SUFFIX) {
                // The process died while creating this file.
                let path = folder.join(&name);
                disk.delete(&path).map_err(|error| fail("delete", &path, error))?;
            }
            let number = name.strip_suffix(SUFFIX).and_then(|number| number.parse::<u64>().ok());
            let Some(number) = number else { continue };
            next_number = next_number.max(number + 1);
            let path = folder.join(&name);
            let file = disk
                .open(&path, OpenMode::ReadWrite)
                .map_err(|error| fail("open", &path, error))?;
            let bytes = file.len().map_err(|error| fail("measure", &path, error))?;
            let bytes = bytes / BLOCK_BYTES as u64 * BLOCK_BYTES as u64;
            let display = disk.display(&path).into();
            let still_copies_on_write = disk.still_copies_on_write(&path);
            files.push(SegmentFile { number, path, display, file, bytes, still_copies_on_write });
        }
        Ok((SegmentFiles { disk, next_number: AtomicU64::new(next_number) }, files))
    }

    /// Creates a segment file of `bytes` bytes. All its blocks are allocated, and the first
    /// `written` bytes are zero-filled, so that a later sync of that range writes no metadata.
    /// An error leaves no file behind. After a power cut, either the file is complete or
    /// recovery deletes it.
    pub fn create(&self, bytes: u64, written: u64) -> Result<SegmentFile> {
        assert_eq!(bytes % BLOCK_BYTES as u64, 0, "a segment consists of whole blocks");
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let path = segment_path(number);
        let new = Path::new(JOURNAL_FOLDER).join(format!("{number:08}{NEW_SUFFIX}"));
        let display = self.disk.display(&path);
        let result = self.make(&new, bytes, written.min(bytes)).and_then(|file| {
            self.disk.rename(&new, &path)?;
            self.disk.sync_dir(Path::new(JOURNAL_FOLDER))?;
            Ok(file)
        });
        if result.is_err() {
            // Free the space. If this fails too, the next recovery deletes the file or uses it.
            let _ = self.disk.delete(&new);
            let _ = self.disk.delete(&path);
        }
        let file = result.map_err(|error| Error::from_io("create", &display, &error))?;
        let display = display.into();
        Ok(SegmentFile { number, path, display, file, bytes, still_copies_on_write: false })
    }

    fn make(&self, path: &Path, bytes: u64, written: u64) -> io::Result<Arc<dyn File>> {
        let file = self.disk.open(path, OpenMode::CreateNew)?;
        let written = match file.allocate(0, bytes) {
            // This file system cannot allocate blocks, so the whole file must be written.
            Err(error) if error.kind() == io::ErrorKind::Unsupported => bytes,
            result => result.map(|()| written)?,
        };
        let mut direct = DirectWriter::default();
        direct.attach(&*self.disk, path, &*file);
        for offset in (0..written).step_by(FILL_BYTES) {
            let bytes = FILL_BYTES.min((written - offset) as usize);
            let zeros = std::iter::repeat_n(&[0; BLOCK_BYTES][..], bytes / BLOCK_BYTES);
            direct.write(&*file, zeros, bytes, offset)?;
            if SYNCS_IN_PIECES {
                file.sync()?;
            }
        }
        let header = SegmentHeader { bytes, ..SegmentHeader::default() };
        file.write_at(&header.encode(), 0)?;
        file.sync()?;
        Ok(file)
    }

    /// Prepares `direct` for writing to `file`.
    pub fn attach(&self, direct: &mut DirectWriter, file: &SegmentFile) {
        direct.attach(&*self.disk, &file.path, &*file.file);
    }

    /// The error for a file that should exist and does not.
    pub fn missing(&self, number: u64) -> Error {
        Error::damaged(format!("{} is missing", self.display_segment(number)))
    }

    pub fn display_segment(&self, number: u64) -> String {
        self.disk.display(&segment_path(number))
    }

    /// Opens the file `newest`, which names the newest segment, and writes `newest` into it.
    pub fn open_newest(&self, newest: NewestSegment) -> Result<NewestFile> {
        NewestFile::open(&*self.disk, newest)
    }

    /// Reads from the file `newest` which segment is the newest. `None` if that file is
    /// missing or damaged.
    pub fn read_newest(&self) -> Result<Option<NewestSegment>> {
        NewestFile::read(&*self.disk)
    }

    /// Some file systems count the space as free only once the deletion is durable.
    pub fn delete(&self, file: &SegmentFile) -> Result<()> {
        let deleted = match self.disk.delete(&file.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => self.disk.sync_dir(Path::new(JOURNAL_FOLDER)),
        };
        deleted.map_err(|error| Error::from_io("delete", &file.display, &error))
    }

    pub fn disk(&self) -> &dyn Disk {
        &*self.disk
    }

    /// The folder of the log, for messages.
    pub fn display(&self) -> String {
        self.disk.display(Path::new(""))
    }

    pub fn available_bytes(&self) -> Result<u64> {
        self.disk.available_bytes().map_err(|error| {
            Error::from_io("ask for the space left on", self.disk.display(Path::new("")), &error)
        })
    }
}

/// Fails if a log that has been opened before has lost its whole journal. It would pass for a new
/// one, and the node would forget its votes.
pub fn check_journal_exists(disk: Arc<dyn Disk>) -> Result<()> {
    if NewestFile::read(&*disk)?.is_some() {
        return Ok(());
    }
    let path = Path::new(JOURNAL_FOLDER);
    let folder = disk.display(Path::new(JOURNAL_FOLDER));
    let lost = |what| Error::damaged(format!("{folder} {what}, although this node has run before"));
    // An empty folder must not be created in the place of one that is to be moved back.
    if !disk.exists(path).map_err(|error| Error::from_io("list", &folder, &error))? {
        return Err(lost("is missing"));
    }
    for file in SegmentFiles::open(disk)?.1 {
        // Recovery names one that is damaged.
        if !matches!(file.identify()?, FoundHeader::Fresh) {
            return Ok(());
        }
    }
    Err(lost("has neither a used segment nor an intact file `newest`"))
}

fn segment_path(number: u64) -> PathBuf {
    Path::new(JOURNAL_FOLDER).join(format!("{number:08}{SUFFIX}"))
}

impl SegmentFile {
    pub fn write(&self, bytes: &[u8], offset: u64) -> Result<()> {
        self.file
            .write_at(bytes, offset)
            .map_err(|error| Error::from_io("write", &self.display, &error))
    }

    /// Writes `bytes`, padded to whole blocks. `direct` is attached to this file.
    pub fn write_blocks<'a>(
        &self,
        direct: &mut DirectWriter,
        pieces: impl Iterator<Item = &'a [u8]>,
        bytes: usize,
        offset: u64,
    ) -> Result<()> {
        assert!(offset + bytes as u64 <= self.bytes, "a segment never grows");
        let written = direct.write(&*self.file, pieces, bytes, offset);
        written.map_err(|error| Error::from_io("write", &self.display, &error))
    }

    pub fn sync(&self) -> Result<()> {
        self.file.sync().map_err(|error| Error::from_io("sync", &self.display, &error))
    }

    /// Durably erases the header of a torn batch that may begin at `offset`. Otherwise another
    /// torn write could supply the sectors that it lacks, and the batch would reappear.
    pub fn erase_torn_batch(&self, offset: u64) -> Result<()> {
        self.write(&[0; BLOCK_BYTES], offset)?;
        self.sync()
    }

    /// Reads from `offset` until `buffer` is full or the file ends. Returns the number
    /// of bytes read.
    pub fn read(&self, buffer: &mut [u8], offset: u64) -> Result<usize> {
        self.file
            .read_at(buffer, offset)
            .map_err(|error| Error::from_io("read", &self.display, &error))
    }

    /// Reads the header. **Errors**: `NewerFormat`; `Io`.
    pub fn identify(&self) -> Result<FoundHeader> {
        let length = self.file.len();
        let length = length.map_err(|error| Error::from_io("measure", &self.display, &error))?;
        let mut block = [0; HEADER_BYTES];
        let count = self.read(&mut block, 0)?;
        let unreadable = |offset, what: &str| {
            Ok(FoundHeader::Unreadable(UnreadableSegment {
                file: self.clone(),
                offset,
                what: what.into(),
            }))
        };
        if count < HEADER_BYTES {
            return unreadable(length, "it was cut off");
        }
        match SegmentHeader::decode(&block, &self.display)? {
            Some(header) if header.bytes != length => {
                let what = format!("it has {length} bytes, and was made with {}", header.bytes);
                unreadable(length.min(header.bytes), &what)
            }
            Some(header) if header.sequence == 0 => Ok(FoundHeader::Fresh),
            Some(header) => Ok(FoundHeader::Used(header)),
            None => unreadable(0, "the header is unreadable"),
        }
    }

    pub fn corrupted(&self, offset: u64, what: &str) -> Error {
        Error::damaged(format!("{} is damaged at offset {offset}: {what}", self.display))
    }

    /// The error for a record that only a newer version can read.
    pub fn written_by_newer(&self, offset: u64) -> Error {
        let message = format!(
            "{} has a record at offset {offset} that this version does not know; use the version of libraft that \
             wrote it, or a newer one",
            self.display
        );
        Error::rejected(Code::NewerFormat, message)
    }
}

/// A batch that was found in a segment.
pub(super) struct ScannedBatch<'a> {
    pub header: BatchHeader,
    /// Where it begins in the file.
    pub offset: u64,
    pub frames: &'a [u8],
}

/// Reads the batches of a segment sequentially.
pub(super) struct Scanner<'a> {
    file: &'a SegmentFile,
    offset: u64,
    window: Vec<u8>,
    window_offset: u64,
}

impl<'a> Scanner<'a> {
    pub fn new(file: &'a SegmentFile) -> Scanner<'a> {
        Scanner { file, offset: BLOCK_BYTES as u64, window: Vec::new(), window_offset: 0 }
    }

    /// Where the next batch would begin.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    pub fn skip_to(&mut self, offset: u64) {
        self.offset = offset;
    }

    /// Returns the next batch and advances past it. Returns `None`, without advancing, if there is
    /// no intact batch with this salt at the current offset. A `salt` of `None` matches any salt.
    pub fn next(&mut self, salt: Option<u64>) -> Result<Option<ScannedBatch<'_>>> {
        let Some(header) = self.intact(salt)? else { return Ok(None) };
        let offset = self.offset;
        self.offset += header.block_bytes();
        let from = (offset - self.window_offset) as usize;
        let frames = &self.window[from + BATCH_HEADER_BYTES..from + header.total_bytes()];
        Ok(Some(ScannedBatch { header, offset, frames }))
    }

    /// Searches from here to the end of the file for an intact batch numbered `sequence` or higher.
    /// Returns its offset and its number.
    pub fn find(&mut self, salt: Option<u64>, sequence: u64) -> Result<Option<(u64, u64)>> {
        while self.offset < self.file.bytes {
            match self.intact(salt)? {
                Some(header) if header.sequence >= sequence => {
                    return Ok(Some((self.offset, header.sequence)));
                }
                _ => self.offset += BLOCK_BYTES as u64,
            }
        }
        Ok(None)
    }

    fn intact(&mut self, salt: Option<u64>) -> Result<Option<BatchHeader>> {
        if self.offset >= self.file.bytes {
            return Ok(None);
        }
        let header = BatchHeader::parse(self.load(BATCH_HEADER_BYTES)?);
        let Some(header) = header else { return Ok(None) };
        let foreign = salt.is_some_and(|salt| salt != header.salt);
        if foreign || header.total_bytes() as u64 > self.file.bytes - self.offset {
            return Ok(None);
        }
        let bytes = self.load(header.total_bytes())?;
        Ok((bytes.len() == header.total_bytes() && is_intact(bytes)).then_some(header))
    }

    /// The next `count` bytes, or fewer at the end of the file.
    fn load(&mut self, count: usize) -> Result<&[u8]> {
        let window_end = self.window_offset + self.window.len() as u64;
        let held = self.offset >= self.window_offset && self.offset + count as u64 <= window_end;
        if !held {
            let wanted = count.max(CHUNK_BYTES) as u64;
            let wanted = wanted.min(self.file.bytes - self.offset) as usize;
            if self.window.len() != wanted {
                // `vec!` gets zeroed memory from the system, which is faster than filling it here.
                self.window = vec![0; wanted];
            }
            let filled = self.file.read(&mut self.window, self.offset)?;
            self.window.truncate(filled);
            self.window_offset = self.offset;
        }
        let from = (self.offset - self.window_offset) as usize;
        let to = (from + count).min(self.window.len());
        Ok(&self.window[from..to])
    }
}
