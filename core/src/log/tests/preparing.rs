//! How segments are prepared and recycled: how much is written and read for that, and how large the
//! journal grows.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::disk::{Disk, File, OpenMode};
use crate::log::segment::{FILL_BYTES, SegmentFiles};

#[derive(Default)]
struct Counts {
    written_bytes: AtomicUsize,
    read_bytes: AtomicUsize,
    /// The bytes written since the last sync, and the most that a sync had to write.
    unsynced_bytes: AtomicUsize,
    unsynced_bytes_max: AtomicUsize,
}

struct CountingDisk {
    disk: MemoryDisk,
    counts: Arc<Counts>,
}

struct CountingFile {
    file: Arc<dyn File>,
    counts: Arc<Counts>,
}

#[test]
fn a_segment_is_prepared_in_pieces_that_block_no_writer() {
    let counts = Arc::<Counts>::default();
    let disk = MemoryDisk::new();
    disk.create_dir(Path::new("journal")).unwrap();
    let disk = Arc::new(CountingDisk { disk, counts: counts.clone() });
    let files = SegmentFiles::open(disk).unwrap().0;
    let bytes = FILL_BYTES as u64 + 4096;
    let prepared = files.create(bytes, bytes).unwrap();
    assert_eq!(prepared.file.len().unwrap(), bytes);
    assert_eq!(counts.unsynced_bytes_max.load(Ordering::Relaxed), FILL_BYTES);
}

const SEGMENT_BYTES: u64 = 1 << 20;
const JOURNAL_BYTES: u64 = 8 * SEGMENT_BYTES;

/// A log of one group with all due maintenance done, and what it writes and reads from now on.
fn counted_log() -> (Log, LogId, Arc<Counts>) {
    let counts = Arc::<Counts>::default();
    let disk = Arc::new(CountingDisk { disk: MemoryDisk::new(), counts: counts.clone() });
    let options = LogOptions { segment_bytes: SEGMENT_BYTES, segments_max: 8, ..small() };
    let (mut log, _) = Log::open(disk, options).unwrap();
    let log_id = log.create_group(1);
    log.barrier().unwrap();
    log.maintain().unwrap();
    counts.written_bytes.store(0, Ordering::Relaxed);
    (log, log_id, counts)
}

#[test]
fn large_entries_that_are_compacted_in_time_are_written_once() {
    let (mut log, log_id, counts) = counted_log();
    let count = 200;
    let bytes = 200_000;
    for index in 1..=count {
        assert!(log.admits(bytes));
        log.append(log_id, entries(index, 1, 1, bytes as usize), true);
        // As a replica does: a quarter of the journal is retained, and as much follows it.
        if index % 10 == 0 {
            log.append(log_id, Record::Compact { index: index - 10, term: 1 }, true);
        }
        log.barrier().unwrap();
        log.maintain().unwrap();
    }
    let written_bytes = counts.written_bytes.load(Ordering::Relaxed) as u64;
    assert!(written_bytes < count * bytes / 100 * 103, "{written_bytes} bytes were written");
    assert_eq!(counts.read_bytes.load(Ordering::Relaxed), 0);
}

#[test]
fn tiny_batches_recycle_a_small_journal_without_reading_it() {
    for bytes in [16, 256, 1024] {
        let (mut log, log_id, counts) = counted_log();
        for index in 1..=1_500 {
            log.append(log_id, entries(index, 1, 1, bytes), true);
            log.barrier().unwrap();
            log.maintain().unwrap();
            assert!(log.status().journal_bytes <= 3 * SEGMENT_BYTES, "{bytes}: {:?}", log.status());
        }
        assert_eq!(counts.read_bytes.load(Ordering::Relaxed), 0, "{bytes}");
        let Record::Entries(expected) = entries(1, 1_500, 1, bytes) else { unreachable!() };
        assert!(log.reader(log_id).read(1, 1_501, u64::MAX).unwrap() == expected);
    }
}

#[test]
fn a_journal_that_grows_writes_each_block_once() {
    for (bytes, blocks) in [(2_000, 1), (3_900, 1), (8_000, 2), (16 << 10, 5)] {
        let (mut log, log_id, counts) = counted_log();
        let count = 1_200 / blocks;
        for index in 1..=count {
            log.append(log_id, entries(index, 1, 1, bytes), true);
            log.barrier().unwrap();
            log.maintain().unwrap();
        }
        let written_blocks = counts.written_bytes.load(Ordering::Relaxed) / BLOCK_BYTES;
        assert!((1_200..1_220).contains(&written_blocks), "{bytes}: {written_blocks} blocks");
    }
}

#[test]
fn the_journal_keeps_to_its_size_while_checkpoints_lag_and_shrinks_when_it_is_idle() {
    let (mut log, log_id, _) = counted_log();
    let mut last = 0;
    for _ in 0..20 {
        while log.admits(100_000) {
            last += 1;
            log.append(log_id, entries(last, 1, 1, 100_000), true);
            log.barrier().unwrap();
            assert!(log.status().journal_bytes <= JOURNAL_BYTES, "{:?}", log.status());
        }
        let job = log.begin_maintenance(false).expect("a log that is behind has work to do");
        log.finish_maintenance(job.run()).unwrap();
    }
    assert!(last * 100_000 > 2 * JOURNAL_BYTES);
    log.append(log_id, Record::Compact { index: last, term: 1 }, true);
    log.barrier().unwrap();
    while let Some(job) = log.begin_maintenance(true) {
        log.finish_maintenance(job.run()).unwrap();
    }
    assert_eq!(log.status().journal_bytes, 3 * SEGMENT_BYTES);
}

impl Disk for CountingDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let file = self.disk.open(path, mode)?;
        let counts = self.counts.clone();
        Ok(Arc::new(CountingFile { file, counts }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        self.disk.delete(path)
    }

    fn delete_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.delete_dir(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.create_dir(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.sync_dir(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        self.disk.list(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn available_bytes(&self) -> io::Result<u64> {
        self.disk.available_bytes()
    }

    fn display(&self, path: &Path) -> String {
        self.disk.display(path)
    }
}

impl File for CountingFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.counts.read_bytes.fetch_add(buffer.len(), Ordering::Relaxed);
        self.file.read_at(buffer, offset)
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        let Counts { written_bytes, unsynced_bytes, unsynced_bytes_max, .. } = &*self.counts;
        written_bytes.fetch_add(buffer.len(), Ordering::Relaxed);
        let unsynced = unsynced_bytes.fetch_add(buffer.len(), Ordering::Relaxed) + buffer.len();
        unsynced_bytes_max.fetch_max(unsynced, Ordering::Relaxed);
        self.file.write_at(buffer, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.counts.unsynced_bytes.store(0, Ordering::Relaxed);
        self.file.sync()
    }

    fn allocate(&self, offset: u64, length: u64) -> io::Result<()> {
        self.file.allocate(offset, length)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}
