//! A file whose pages have checksums. redb verifies its own only in a repair, and would otherwise
//! return what a damaged page says.
//!
//! The file consists of runs: a page of checksums, and the 1,024 pages that they belong to. redb
//! never overwrites a page of its last durable commit, so a crash leaves the checksums of those
//! intact, provided that a sector is written atomically. It does overwrite its header, which
//! therefore shares a sector with its checksum.
//!
//! The pages of checksums are cached, and written before each header and each sync.

use std::collections::btree_map::{BTreeMap, Entry};
use std::ops::Range;
use std::sync::Arc;
use std::{fmt, io};

use crc_fast::{CrcAlgorithm, Digest};
use redb::{BackendError, StorageBackend};

use crate::disk::File;
use crate::os::lock::Mutex;

const PAGE_BYTES: usize = 4096;
const SUM_BYTES: usize = 4;
const RUN_PAGES: u64 = (PAGE_BYTES / SUM_BYTES) as u64;
const SECTOR_BYTES: usize = 512;
const HEADER_BYTES_MAX: usize = SECTOR_BYTES - SUM_BYTES;
/// The cache takes at most 4 MiB, for 4 GiB of the file.
const CACHED_RUNS_MAX: usize = 1024;

pub(super) struct CheckedPages {
    file: Arc<dyn File>,
    /// By the number of their run.
    sums: Mutex<BTreeMap<u64, RunSums>>,
}

struct RunSums {
    page: Vec<u8>,
    is_changed: bool,
}

/// Adjacent pages within one run.
struct Extent {
    first_page: u64,
    /// Their part of the caller's buffer.
    bytes: Range<usize>,
}

impl StorageBackend for CheckedPages {
    fn len(&self) -> Result<u64, BackendError> {
        let pages = self.file.len()? / PAGE_BYTES as u64;
        Ok((pages - pages.div_ceil(RUN_PAGES + 1)) * PAGE_BYTES as u64)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let pages = length.div_ceil(PAGE_BYTES as u64);
        let mut sums = self.sums.lock();
        self.write_sums(&mut sums)?;
        sums.clear();
        Ok(self.file.set_len((pages + pages.div_ceil(RUN_PAGES)) * PAGE_BYTES as u64)?)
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
            self.read_exactly(pages, offset_of_page(first_page))?;
            let place = place_of_sums(first_page, pages.len() / PAGE_BYTES);
            let sums = self.with_sums(first_page, |run| run.page[place].to_vec())?;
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
            self.write_sums(&mut self.sums.lock())?;
            return Ok(self.file.write_at(&sector, offset_of_page(0))?);
        }
        for Extent { first_page, bytes } in extents(offset, data.len())? {
            let pages = &data[bytes];
            let numbered = (first_page..).zip(pages.chunks(PAGE_BYTES));
            let sums = Vec::from_iter(numbered.flat_map(|(number, page)| sum_of(number, page)));
            self.file.write_at(pages, offset_of_page(first_page))?;
            self.with_sums(first_page, |run| {
                run.page[place_of_sums(first_page, sums.len() / SUM_BYTES)].copy_from_slice(&sums);
                run.is_changed = true;
            })?;
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.write_sums(&mut self.sums.lock())?;
        Ok(self.file.sync()?)
    }
}

impl CheckedPages {
    pub(super) fn new(file: Arc<dyn File>) -> CheckedPages {
        CheckedPages { file, sums: Mutex::default() }
    }

    /// Gives access to the checksums of the run that has this page.
    fn with_sums<T>(&self, number: u64, access: impl FnOnce(&mut RunSums) -> T) -> io::Result<T> {
        let run = number / RUN_PAGES;
        let mut sums = self.sums.lock();
        if sums.len() == CACHED_RUNS_MAX && !sums.contains_key(&run) {
            if let Some((number, last)) = sums.last_key_value().filter(|(_, it)| it.is_changed) {
                self.file.write_at(&last.page, offset_of_run(*number))?;
            }
            sums.pop_last();
        }
        Ok(access(match sums.entry(run) {
            Entry::Occupied(cached) => cached.into_mut(),
            Entry::Vacant(missing) => {
                let mut page = vec![0; PAGE_BYTES];
                self.read_exactly(&mut page, offset_of_run(run))?;
                missing.insert(RunSums { page, is_changed: false })
            }
        }))
    }

    fn write_sums(&self, sums: &mut BTreeMap<u64, RunSums>) -> io::Result<()> {
        for (number, run) in sums.iter_mut().filter(|(_, run)| run.is_changed) {
            self.file.write_at(&run.page, offset_of_run(*number))?;
            run.is_changed = false;
        }
        Ok(())
    }

    fn read_exactly(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        if self.file.read_at(buffer, offset)? < buffer.len() {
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

fn offset_of_run(number: u64) -> u64 {
    number * (RUN_PAGES + 1) * PAGE_BYTES as u64
}

/// Where the checksums of adjacent pages are in the first page of their run.
fn place_of_sums(first_page: u64, count: usize) -> Range<usize> {
    let start = (first_page % RUN_PAGES) as usize * SUM_BYTES;
    start..start + count * SUM_BYTES
}

/// It depends on the number, so that a page is not accepted at another place.
fn sum_of(number: u64, page: &[u8]) -> [u8; SUM_BYTES] {
    let mut sum = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, (!(number as u32)).into());
    sum.update(page);
    (sum.finalize() as u32).to_le_bytes()
}

fn verify(number: u64, page: &[u8], sum: &[u8]) -> io::Result<()> {
    if sum_of(number, page) == sum {
        return Ok(());
    }
    let message = format!("the page at offset {} has a wrong checksum", offset_of_page(number));
    Err(io::Error::new(io::ErrorKind::InvalidData, message))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::disk::{Disk, FileSystem, OpenMode};

    #[test]
    fn the_checksum_of_a_page_is_a_crc32c_that_continues_its_number() {
        let page = Vec::from_iter((0..PAGE_BYTES).map(|at| (at % 251) as u8));
        for number in [0, 1, 70_000, 1 << 33] {
            let expected = crc32c::crc32c_append(number as u32, &page);
            assert_eq!(sum_of(number, &page), expected.to_le_bytes());
        }
    }

    #[test]
    fn the_checksums_of_more_runs_than_are_cached_are_in_the_file_before_a_header() {
        let name = format!("libraft-pages-{}", std::process::id());
        let disk = FileSystem::new(std::env::temp_dir());
        let file = disk.open(Path::new(&name), OpenMode::CreateNew).unwrap();
        disk.delete(Path::new(&name)).unwrap();
        let pages = CheckedPages::new(file.clone());
        let offset_in = |run: usize| (run as u64 * RUN_PAGES + 1) * PAGE_BYTES as u64;
        let runs = CACHED_RUNS_MAX + 10;
        pages.set_len(offset_in(runs)).unwrap();
        for run in 0..runs {
            pages.write(offset_in(run), &[run as u8; PAGE_BYTES]).unwrap();
        }
        assert_eq!(pages.sums.lock().len(), CACHED_RUNS_MAX);
        pages.write(0, b"header").unwrap();
        let reopened = CheckedPages::new(file);
        let mut page = [0; PAGE_BYTES];
        for run in 0..runs {
            reopened.read(offset_in(run), &mut page).unwrap();
            assert_eq!(page, [run as u8; PAGE_BYTES]);
        }
    }
}
