//! A file whose pages have checksums. redb verifies its own only in a repair, and would otherwise
//! return what a damaged page says.
//!
//! The file consists of runs: a page of checksums, and the 1,024 pages that they belong to. redb
//! never overwrites a page of its last durable commit, so a crash leaves the checksums of those
//! intact, provided that a sector is written atomically. It does overwrite its header, which
//! therefore shares a sector with its checksum.

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, io};

use redb::{BackendError, StorageBackend};

use crate::disk::File;

const PAGE_BYTES: usize = 4096;
const SUM_BYTES: usize = 4;
const RUN_PAGES: u64 = (PAGE_BYTES / SUM_BYTES) as u64;
const SECTOR_BYTES: usize = 512;
const HEADER_BYTES_MAX: usize = SECTOR_BYTES - SUM_BYTES;

pub(super) struct CheckedPages(pub Arc<dyn File>);

/// Adjacent pages within one run.
struct Extent {
    first_page: u64,
    /// Their part of the caller's buffer.
    bytes: Range<usize>,
}

impl StorageBackend for CheckedPages {
    fn len(&self) -> Result<u64, BackendError> {
        let pages = self.0.len()? / PAGE_BYTES as u64;
        Ok((pages - pages.div_ceil(RUN_PAGES + 1)) * PAGE_BYTES as u64)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let pages = length.div_ceil(PAGE_BYTES as u64);
        Ok(self.0.set_len((pages + pages.div_ceil(RUN_PAGES)) * PAGE_BYTES as u64)?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        if offset == 0 && out.len() <= HEADER_BYTES_MAX {
            let mut sector = [0; SECTOR_BYTES];
            self.read_exactly(&mut sector, offset_of_page(0))?;
            let (header, sum) = sector.split_at(HEADER_BYTES_MAX);
            verify(0, header, sum)?;
            out.copy_from_slice(&header[..out.len()]);
            return Ok(());
        }
        for Extent { first_page, bytes } in extents(offset, out.len())? {
            let pages = &mut out[bytes];
            let mut sums = vec![0; pages.len() / PAGE_BYTES * SUM_BYTES];
            self.read_exactly(pages, offset_of_page(first_page))?;
            self.read_exactly(&mut sums, offset_of_sum(first_page))?;
            let pairs = pages.chunks(PAGE_BYTES).zip(sums.chunks(SUM_BYTES));
            for (number, (page, sum)) in (first_page..).zip(pairs) {
                verify(number, page, sum)?;
            }
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        if offset == 0 && data.len() <= HEADER_BYTES_MAX {
            let mut sector = data.to_vec();
            sector.resize(HEADER_BYTES_MAX, 0);
            sector.extend(sum_of(0, &sector));
            return Ok(self.0.write_at(&sector, offset_of_page(0))?);
        }
        for Extent { first_page, bytes } in extents(offset, data.len())? {
            let pages = &data[bytes];
            let numbered = (first_page..).zip(pages.chunks(PAGE_BYTES));
            let sums = Vec::from_iter(numbered.flat_map(|(number, page)| sum_of(number, page)));
            self.0.write_at(pages, offset_of_page(first_page))?;
            self.0.write_at(&sums, offset_of_sum(first_page))?;
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync()?)
    }
}

impl CheckedPages {
    fn read_exactly(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        if self.0.read_at(buffer, offset)? < buffer.len() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it has lost its end"));
        }
        Ok(())
    }
}

impl fmt::Debug for CheckedPages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CheckedPages").finish_non_exhaustive()
    }
}

fn extents(offset: u64, length: usize) -> io::Result<impl Iterator<Item = Extent>> {
    if offset == 0 || offset % PAGE_BYTES as u64 != 0 || length % PAGE_BYTES != 0 {
        return Err(io::Error::other(format!("{length} bytes at {offset} are not whole pages")));
    }
    let mut start = 0;
    Ok(std::iter::from_fn(move || {
        let first_page = (offset + start as u64) / PAGE_BYTES as u64;
        let end = length.min(start + (RUN_PAGES - first_page % RUN_PAGES) as usize * PAGE_BYTES);
        let bytes = std::mem::replace(&mut start, end)..end;
        (!bytes.is_empty()).then_some(Extent { first_page, bytes })
    }))
}

fn offset_of_page(number: u64) -> u64 {
    (number + number / RUN_PAGES + 1) * PAGE_BYTES as u64
}

fn offset_of_sum(number: u64) -> u64 {
    number / RUN_PAGES * (RUN_PAGES + 1) * PAGE_BYTES as u64 + number % RUN_PAGES * SUM_BYTES as u64
}

/// It depends on the number, so that a page is not accepted at another place.
fn sum_of(number: u64, page: &[u8]) -> [u8; SUM_BYTES] {
    crc32c::crc32c_append(number as u32, page).to_le_bytes()
}

fn verify(number: u64, page: &[u8], sum: &[u8]) -> io::Result<()> {
    if sum_of(number, page) == sum {
        return Ok(());
    }
    let message = format!("the page at offset {} has a wrong checksum", offset_of_page(number));
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}
