//! The file `newest`, which names the newest segment. The loss of any other segment leaves a gap
//! before the next one; the loss of the newest can only be detected through this file.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::batch::BLOCK_BYTES;
use super::codec::FieldReader;
use super::record::Lsn;
use super::segment::JOURNAL_FOLDER;
use crate::disk::{Disk, File, OpenMode, is_replaced};
use crate::types::error::{Code, Error, Result};

const FILE: &str = "newest";
const NEW_FILE: &str = "newest.new";
const MAGIC: &[u8; 8] = b"LRNEWEST";
const FORMAT: u32 = 1;
/// The content fits in one sector, so that a power cut leaves either the old content or the new.
const SECTOR_BYTES: usize = 512;

/// The newest segment. If its file does not exist, it was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub(super) struct NewestSegment {
    /// The sequence number in its header; 0 if no segment holds any records.
    pub sequence: u64,
    /// The number of its file.
    pub number: u64,
    /// The number of the file that holds the end of the journal until this segment has a batch; 0
    /// if there is none, or the segment is known to have one.
    pub previous: u64,
    /// The journal is known to be durable up to here. A seal could be lost with the data before it.
    pub sealed_lsn: Lsn,
}

impl NewestSegment {
    fn encode(self) -> Vec<u8> {
        let mut sector = vec![0; SECTOR_BYTES];
        sector[..8].copy_from_slice(MAGIC);
        sector[12..16].copy_from_slice(&FORMAT.to_le_bytes());
        sector[16..24].copy_from_slice(&self.sequence.to_le_bytes());
        sector[24..32].copy_from_slice(&self.number.to_le_bytes());
        sector[32..40].copy_from_slice(&self.previous.to_le_bytes());
        sector[40..48].copy_from_slice(&self.sealed_lsn.to_le_bytes());
        let crc = crc32c::crc32c(&sector[12..]);
        sector[8..12].copy_from_slice(&crc.to_le_bytes());
        sector
    }

    /// `Ok(None)` if it is damaged.
    fn decode(sector: &[u8], display: &str) -> Result<Option<NewestSegment>> {
        let intact = sector.len() == SECTOR_BYTES
            && &sector[..8] == MAGIC
            && crc32c::crc32c(&sector[12..]).to_le_bytes() == sector[8..12];
        if !intact {
            return Ok(None);
        }
        let mut fields = FieldReader(&sector[12..]);
        let format = fields.u32().unwrap_or(0);
        if format > FORMAT {
            let message = format!(
                "{display} has format {format}, this version reads up to {FORMAT}; \
                 use the version of libraft that wrote it, or a newer one"
            );
            return Err(Error::rejected(Code::NewerFormat, message));
        }
        let mut next = || fields.u64().unwrap_or(0);
        Ok(Some(NewestSegment {
            sequence: next(),
            number: next(),
            previous: next(),
            sealed_lsn: next(),
        }))
    }
}

/// The open file. It is written before the first batch of each segment, and after each seal. It
/// never grows, so writing it works on a full disk too.
#[derive(Clone)]
pub(super) struct NewestFile {
    file: Arc<dyn File>,
    display: String,
}

impl NewestFile {
    /// Reads the file. `None` if it is missing or damaged. A missing newest segment then goes
    /// undetected, but that requires damage to two files at once.
    pub fn read(disk: &dyn Disk) -> Result<Option<NewestSegment>> {
        let path = path(FILE);
        let display = disk.display(&path);
        let fail = |error| Error::from_io("read", &display, &error);
        if !disk.exists(&path).map_err(fail)? {
            return Ok(None);
        }
        let file = disk.open(&path, OpenMode::Read).map_err(fail)?;
        let mut sector = [0; SECTOR_BYTES];
        let count = file.read_at(&mut sector, 0).map_err(fail)?;
        NewestSegment::decode(&sector[..count], &display)
    }

    /// Opens the file, or creates it if it is missing, has the wrong length or is still copied on
    /// write. Durably writes `newest` into it.
    pub fn open(disk: &dyn Disk, newest: NewestSegment) -> Result<NewestFile> {
        let new = path(NEW_FILE);
        let path = path(FILE);
        let display = disk.display(&path);
        let make = || {
            if disk.exists(&path)? && !disk.still_copies_on_write(&path) {
                let file = disk.open(&path, OpenMode::ReadWrite)?;
                if file.len()? == BLOCK_BYTES as u64 {
                    return Ok(file);
                }
            }
            if disk.exists(&new)? {
                // The process died while creating this file.
                disk.delete(&new)?;
            }
            let file = disk.open(&new, OpenMode::CreateNew)?;
            let mut block = newest.encode();
            block.resize(BLOCK_BYTES, 0);
            file.write_at(&block, 0)?;
            file.sync()?;
            disk.rename(&new, &path)?;
            Ok(file)
        };
        // The process that created the file may have died before its name was durable, so always
        // sync the folder.
        let made = make().and_then(|file| disk.sync_dir(Path::new(JOURNAL_FOLDER)).map(|()| file));
        let file = made.map_err(|error| Error::from_io("create", &display, &error))?;
        let opened = NewestFile { file, display };
        opened.write(newest)?;
        Ok(opened)
    }

    /// **Errors**: `Corrupted` if the file is no longer the one that was opened.
    pub fn check(&self, disk: &dyn Disk) -> Result<()> {
        let is_cut = self.file.len().is_ok_and(|bytes| bytes < BLOCK_BYTES as u64);
        if is_cut || is_replaced(disk, &path(FILE), &*self.file) {
            Err(Error::file_replaced(&self.display))
        } else {
            Ok(())
        }
    }

    /// Records a later `sealed_lsn`. The earlier one stays true, so this is unsynced and may fail.
    pub fn note_seal(&self, newest: NewestSegment) {
        if let Err(error) = self.file.write_at(&newest.encode(), 0) {
            tracing::debug!(file = self.display, %error, "the seal was not recorded");
        }
    }

    /// Durably records a new newest segment.
    pub fn write(&self, newest: NewestSegment) -> Result<()> {
        let result = self.file.write_at(&newest.encode(), 0).and_then(|()| self.file.sync());
        result.map_err(|error| Error::from_io("write", &self.display, &error))
    }
}

fn path(name: &str) -> PathBuf {
    Path::new(JOURNAL_FOLDER).join(name)
}
