//! Tests in which maintenance fails halfway, for lack of descriptors or space.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use super::checkpoint::{Folder, fill};
use super::model::{Model, ModelGroup};
use super::*;
use crate::disk::{File, OpenMode};
use crate::log::checkpoint::{Visit, WriteBatch};
use crate::types::ids::Uuid;

type Rule = Box<dyn FnMut(&str, &str) -> bool + Send>;

/// A disk whose calls that need a descriptor fail with the error number when the rule says so.
#[derive(Clone)]
struct Short(MemoryDisk, Arc<Mutex<Rule>>, i32);

impl Short {
    fn new(disk: &MemoryDisk) -> Short {
        Short(disk.clone(), Arc::new(Mutex::new(Box::new(|_, _| false))), libc::EMFILE)
    }
    fn fail(&self, rule: impl FnMut(&str, &str) -> bool + Send + 'static) {
        *self.1.lock().unwrap() = Box::new(rule);
    }
    fn call(&self, call: &str, path: &Path) -> io::Result<()> {
        if (self.1.lock().unwrap())(call, path.to_str().unwrap()) {
            Err(io::Error::from_raw_os_error(self.2))
        } else {
            Ok(())
        }
    }
    fn log(&self) -> Log {
        Log::open(Arc::new(self.clone()), small()).unwrap().0
    }
}

impl Disk for Short {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.call(&format!("{mode:?}"), path)?;
        self.0.open(path, mode)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn delete(&self, path: &Path) -> io::Result<()> {
        if path.starts_with("values") {
            self.call("delete", path)?;
        }
        self.0.delete(path)
    }
    fn delete_dir(&self, path: &Path) -> io::Result<()> {
        self.call("delete_dir", path)?;
        self.0.delete_dir(path)
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.0.create_dir(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.call("sync_dir", path)?;
        self.0.sync_dir(path)
    }
    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        self.call("list", path)?;
        self.0.list(path)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.0.exists(path)
    }
    fn available_bytes(&self) -> io::Result<u64> {
        // A quota does not show in the free space.
        if self.2 == libc::EDQUOT {
            return Ok(1 << 40);
        }
        self.0.available_bytes()
    }
    fn display(&self, path: &Path) -> String {
        self.0.display(path)
    }
}

#[test]
fn a_power_cut_after_half_a_checkpoint_and_a_reclaim_leaves_a_log_that_opens() {
    let disk = MemoryDisk::new();
    let mut short = Short::new(&disk);
    short.2 = libc::EIO;
    let mut log = short.log();
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 100);
    // The second batch of the next checkpoint cannot open its value file.
    let mut writes = 0;
    short.fail(move |call, path| {
        let is_write = call == "ReadWrite" && path.starts_with("values");
        writes += u32::from(is_write);
        writes == 1 && call == "CreateNew" && path.starts_with("values") || is_write && writes == 2
    });
    let mut next = 801;
    while log.temporary_failure().is_none() {
        assert!(next < 2000, "the checkpoint does not fail");
        fill(&mut log, log_id, next, 1);
        next += 8;
    }
    short.fail(|_, _| false);
    // Another group compacts entries that never reached the checkpoint.
    let other = log.create_group(2);
    log.append(other, entries(1, 2, 1, 10), true);
    log.append(other, Record::Compact { index: 1, term: 1 }, true);
    log.barrier().unwrap();
    log.maintain().unwrap();
    log.append(log_id, entries(next, 1, 1, 60_000), true);
    log.barrier().unwrap();
    if let Err(error) = open(&disk.crash(1), 2) {
        panic!("{error}");
    }
}

#[test]
fn a_log_that_has_used_up_its_disk_or_quota_leaves_room_for_the_snapshot_that_frees_it() {
    for errno in [libc::ENOSPC, libc::EDQUOT] {
        let disk = MemoryDisk::new();
        let mut short = Short::new(&disk);
        short.2 = errno;
        let mut log = short.log();
        let (log_id, last) = fill_disk(&mut log, &disk);
        tick(&mut log, 2);
        assert!(reserve::bytes(&disk).unwrap() < 64 << 10, "{errno}: the reserve is released");
        let snapshot = disk.open(Path::new("snapshot"), OpenMode::CreateNew).unwrap();
        snapshot.allocate(0, 20_000).unwrap();
        for term in 1..=8 {
            tick(&mut log, 2);
            assert!(log.status().full, "{errno}: nothing was freed");
            let vote = Record::HardState(HardState { term, ..HardState::default() });
            assert_eq!(log.append(log_id, vote, true), log.barrier().unwrap(), "{errno}");
        }
        tick(&mut log, 2);
        assert_eq!(log.temporary_failure().is_some(), errno == libc::EDQUOT);
        log.append(log_id, Record::Compact { index: last - 1, term: 1 }, true);
        tick(&mut log, 10);
        assert!(log.admits(2000) && log.temporary_failure().is_none(), "{:?}", log.status());
        assert!(reserve::bytes(&disk).unwrap() > 64 << 10, "{errno}: it is reserved again");
        let (log, groups) = open(&disk.crash(1), 2).unwrap();
        assert_eq!((groups[0].hard_state.term, log.read_all(&groups[0]).unwrap().len()), (8, 1));
    }
}

#[test]
fn a_log_whose_disk_another_program_has_filled_leaves_the_released_space_to_snapshots() {
    for count in [30, 45, 60, 80] {
        let disk = MemoryDisk::new();
        let options = LogOptions { segment_bytes: 32 << 20, segments_max: 8, ..small() };
        let mut log = Log::open(Arc::new(disk.clone()), options).unwrap().0;
        let log_id = log.create_group(1);
        let mut last = 0;
        let mut journal_bytes = 0;
        while log.admits(1 << 20) {
            last += 1;
            log.append(log_id, entries(last, 1, 1, 1 << 20), true);
            tick(&mut log, 2);
            if last == count {
                disk.set_capacity(Some(disk.used_bytes()));
                journal_bytes = log.status().journal_bytes;
            }
        }
        tick(&mut log, 10);
        assert!(log.status().journal_bytes <= journal_bytes, "{count}: {:?}", log.status());
        log.append(log_id, Record::Compact { index: last, term: 1 }, true);
        tick(&mut log, 100);
        assert!(log.admits(1 << 20), "{count}: {:?}", log.status());
    }
}

#[test]
fn a_disk_without_inodes_is_tried_once_for_each_retry() {
    let mut short = Short::new(&MemoryDisk::new());
    short.2 = libc::ENOSPC;
    let mut log = short.log();
    log.options.segments_max = 8;
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 1);
    short.fail(|call, _| call == "CreateNew");
    fill(&mut log, log_id, 9, 10);
    for _ in 0..3 {
        log.retry();
        assert!(log.maintain().unwrap() < 10 && log.status().full);
    }
    short.fail(|_, _| false);
    tick(&mut log, 3);
    assert!(log.admits(2000) && log.temporary_failure().is_none());
}

#[test]
fn a_generation_that_a_failed_renewal_left_behind_is_not_preferred() {
    let disk = MemoryDisk::new();
    let short = Short::new(&disk);
    let mut log = short.log();
    let busy = log.create_group(1);
    let quiet = log.create_group(2);
    for round in 0..160 {
        log.append(quiet, entries(round + 1, 1, 1, 1000), true);
        fill(&mut log, busy, round * 8 + 1, 1);
    }
    // The descriptors run out at the last sync of the new generation, so it cannot be deleted.
    let mut syncs = 0;
    short.fail(move |call, path| {
        syncs += u32::from(call == "sync_dir" && path.starts_with("checkpoint"));
        syncs >= 2
    });
    log.maintenance.renew();
    log.maintain().unwrap();
    assert!(log.temporary_failure().is_some(), "the renewal does not fail");
    short.fail(|_, _| false);
    log.remove_group(busy);
    log.barrier().unwrap();
    log.maintain().unwrap();
    // The process is killed before the renewal is retried.
    let killed = disk.image();
    let before = killed.list(Path::new("checkpoint")).unwrap();
    if let Err(error) = open(&killed, 2) {
        let after = killed.list(Path::new("checkpoint")).unwrap();
        panic!("{error}; generations {before:?} -> {after:?}");
    }
}

#[test]
fn a_full_disk_gets_its_space_back_though_reclaiming_fails_once() {
    let mut stuck = Vec::new();
    for fails in [false, true] {
        let disk = MemoryDisk::new();
        let short = Short::new(&disk);
        let mut log = short.log();
        let log_id = log.create_group(1);
        fill(&mut log, log_id, 1, 100);
        disk.set_capacity(Some(disk.used_bytes() + 20_000));
        let mut next = 801;
        while log.admits(8000) {
            fill(&mut log, log_id, next, 1);
            next += 8;
        }
        log.append(log_id, Record::Compact { index: 500, term: 1 }, true);
        log.barrier().unwrap();
        let mut once = fails;
        short.fail(move |_, path| path.starts_with("checkpoint") && std::mem::take(&mut once));
        tick(&mut log, 100);
        log.append(log_id, Record::Compact { index: 600, term: 1 }, true);
        tick(&mut log, 100);
        if !log.admits(8000) {
            stuck.push((fails, log.status(), log.temporary_failure().cloned()));
        }
    }
    assert!(stuck.is_empty(), "{stuck:?}");
}

#[test]
fn a_disk_that_a_backlog_has_filled_is_full_and_not_behind() {
    // With one of these sizes, the journal reaches its limit just before the disk is full.
    for capacity_bytes in (300_000..600_000).step_by(20_000) {
        let disk = MemoryDisk::new();
        disk.set_capacity(Some(capacity_bytes));
        let (mut log, _) = open(&disk, 1).unwrap();
        let log_id = log.create_group(1);
        let mut last = 0;
        while log.admits(8000) {
            last += 1;
            log.append(log_id, entries(last, 1, 1, 8000), true);
            tick(&mut log, 2);
        }
        tick(&mut log, 10);
        assert_eq!(log.admission(8000), LogAdmission::Full, "{capacity_bytes}: {:?}", log.status());
        log.append(log_id, Record::Compact { index: last, term: 1 }, true);
        tick(&mut log, 10);
        assert!(log.admits(8000), "{capacity_bytes}: {:?}", log.status());
    }
}

/// Random records, with jobs that overlap barriers, shortages, kills and power cuts.
fn shortages(seed: u64, has_faults: bool) -> std::result::Result<(), String> {
    let mut random = Random(seed);
    let disk = MemoryDisk::new();
    let short = Short::new(&disk);
    let mut log = short.log();
    let mut model = Model::default();
    for group_id in 1..=3 {
        let log_id = log.create_group(group_id);
        model.groups.insert(log_id, ModelGroup { group_id, ..ModelGroup::default() });
    }
    let mut faults = Random(!seed);
    let mut left = 0;
    short.fail(move |_, _| {
        if has_faults && left == 0 && faults.below(25) == 0 {
            left = 1 + faults.below(3);
        }
        let fails = left > 0;
        left -= u64::from(fails);
        fails
    });
    let mut job = None::<MaintenanceJob>;
    let mut finished = None;
    for step in 0..300 {
        for _ in 0..2 {
            let log_id = 1 + random.below(3);
            let group = model.groups.get_mut(&log_id).unwrap();
            let last = group.last();
            let low = group.compacted.0;
            let term = group.last_term().max(1);
            let record = match random.below(40) {
                0..=2 if last > low => {
                    let index = low + 1 + random.below((last - low).div_ceil(log_id * log_id));
                    Record::Compact { index, term: group.entries[&index].1.term }
                }
                3 if log_id == 1 => Record::Reset {
                    index: low + 1 + random.below(last - low + 5),
                    term: term + 1,
                    membership: Bytes::new(),
                    snapshot: Uuid([1; 16]),
                    hard_state: HardState::default(),
                },
                _ if !log.admits(10_000) => continue,
                4 if last > low => {
                    entries(last - random.below((last - low).min(30)), 2, term + 1, 700)
                }
                _ => entries(
                    last + 1,
                    1 + random.below(5),
                    term,
                    [20, 1500, 2500][random.below(3) as usize],
                ),
            };
            let lsn = log.append(log_id, record.clone(), true);
            group.apply(&record, lsn);
        }
        let barrier = log.begin_barrier();
        for _ in 0..random.below(7) {
            if let Some(done) = finished.take() {
                log.finish_maintenance(done).map_err(|error| format!("job: {error}"))?;
            } else if let Some(job) = job.take() {
                finished = Some(job.run());
            } else {
                job = log.begin_maintenance(random.below(10) == 0);
            }
        }
        if let Some(barrier) = barrier {
            log.finish_barrier(barrier.run()).map_err(|error| format!("barrier: {error}"))?;
        }
        if random.below(4) == 0 && log.retry_delay().is_some() {
            log.retry();
        }
        let status = log.status();
        if status.durable_lsn == status.appended_lsn && step % 6 == 0 {
            let after = if step % 12 == 0 { disk.crash(seed + step) } else { disk.image() };
            let (log, groups) = open(&after, 9).map_err(|error| format!("step {step}: {error}"))?;
            model.check(&log, &groups, &format!("seed {seed}, step {step}"));
        }
    }
    short.fail(|_, _| false);
    if let Some(done) = finished.or(job.map(MaintenanceJob::run)) {
        log.finish_maintenance(done).map_err(|error| format!("job: {error}"))?;
    }
    tick(&mut log, 5);
    if log.admits(1000) && log.temporary_failure().is_none() {
        Ok(())
    } else {
        Err(format!("stuck: {:?} {:?}", log.status(), log.temporary_failure()))
    }
}

#[test]
fn random_shortages_lose_nothing() {
    let run =
        |seed| shortages(seed, seed % 5 != 0).err().map(|error| format!("seed {seed}, {error}"));
    let failures: Vec<String> = (0..5).chain([337]).filter_map(run).collect();
    assert!(failures.is_empty(), "{failures:?}");
}

/// Makes the descriptors of sled's current files read-only, so that its next write fails.
#[cfg(target_os = "linux")]
fn break_writes_of_sled(folder: &Folder) {
    use std::os::fd::AsRawFd;
    for entry in std::fs::read_dir("/proc/self/fd").unwrap().flatten() {
        let Ok(path) = std::fs::read_link(entry.path()) else { continue };
        if path.starts_with(&folder.0) && path.ends_with("db") {
            let number = entry.file_name().to_str().unwrap().parse().unwrap();
            let read_only = std::fs::File::open(path).unwrap();
            // SAFETY: both descriptors are open. `number` stays so, and refers to the same file.
            assert_eq!(unsafe { libc::dup2(read_only.as_raw_fd(), number) }, number);
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_failed_write_of_sled_is_repaired_without_a_restart() {
    let folder = Folder::new("failed-write");
    let (mut log, _) = folder.open(small()).unwrap();
    // So many rows make sled evict pages before it has written them.
    let groups = Vec::from_iter((1..=400).map(|group_id| log.create_group(group_id)));
    for index in 1..=12 {
        if index % 3 == 0 {
            break_writes_of_sled(&folder);
        }
        for log_id in &groups {
            log.append(*log_id, entries(index, 1, 1, 200), true);
        }
        log.barrier().unwrap();
        tick(&mut log, 4);
        assert!(log.temporary_failure().is_none(), "{:?}", log.temporary_failure());
    }
    assert!(log.maintenance.generation > 2, "no write has failed");
    log.close().unwrap();
    let (log, groups) = folder.open(small()).unwrap();
    assert!(groups.iter().all(|group| log.read_all(group).unwrap().len() == 12));
}

#[test]
fn a_reopened_tree_with_an_earlier_row_is_not_accepted() {
    use super::super::checkpoint::{CheckpointState, STATE_KEY, WriteBatch};

    fn progress(checkpointed_lsn: Lsn) -> Vec<u8> {
        CheckpointState { checkpointed_lsn, ..CheckpointState::default() }.encode()
    }

    /// Its second opening silently loses a change, as sled's does after a failed read.
    struct Lossy(FileCheckpoints, AtomicU32);

    impl CheckpointFolder for Lossy {
        fn generations(&self) -> Result<Vec<u64>> {
            self.0.generations()
        }
        fn open(&self, generation: u64) -> Result<Arc<dyn KeyValueStore>> {
            if self.1.fetch_add(1, Ordering::Relaxed) != 1 {
                return self.0.open(generation);
            }
            let lossy = FileCheckpoints::new(Arc::new(MemoryDisk::new())).open(1)?;
            let mut changes = WriteBatch::default();
            changes.put(STATE_KEY.to_vec(), progress(3));
            lossy.apply(changes).map(|()| lossy)
        }
        fn delete(&self, generation: u64) -> Result<()> {
            self.0.delete(generation)
        }
        fn spare_bytes(&self) -> u64 {
            0
        }
        fn display(&self) -> String {
            self.0.display()
        }
    }

    let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
    let folder = Arc::new(Lossy(FileCheckpoints::new(disk.clone()), AtomicU32::new(0)));
    let (store, _) = BuiltinStore::open(folder, disk, 1 << 16, CheckpointMark::default()).unwrap();
    for lsn in [3, 5] {
        let mut changes = WriteBatch::default();
        changes.put(STATE_KEY.to_vec(), progress(lsn));
        store.apply(changes).and_then(|()| store.sync()).unwrap();
    }
    store.close().unwrap();
    assert!(store.renew(u64::MAX).unwrap_err().is_temporary());
    assert!(store.renew(u64::MAX).unwrap());
    assert_eq!(store.get(STATE_KEY).unwrap(), Some(progress(5)));
}

/// A tree that fails as sled does: after one failed write, every write fails with the same error.
struct Sticky(Arc<dyn KeyValueStore>, Arc<Mutex<Option<Code>>>, Mutex<Option<Code>>);
struct StickyFolder(FileCheckpoints, Arc<Mutex<Option<Code>>>, u64);

impl Sticky {
    /// sled cannot read the pages that it has evicted. Here that depends on the error.
    fn check_readable(&self) -> Result<()> {
        let failed = self.2.lock().unwrap().filter(|code| *code == Code::NoSpace);
        failed.map_or(Ok(()), |code| Err(Error::rejected(code, "sled's first error")))
    }

    fn check(&self) -> Result<()> {
        let mut failed = self.2.lock().unwrap();
        *failed = failed.or(self.1.lock().unwrap().take());
        failed.map_or(Ok(()), |code| Err(Error::rejected(code, "sled's first error")))
    }
}

impl KeyValueStore for Sticky {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.0.get(key)
    }
    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()> {
        self.check_readable().and_then(|()| self.0.scan(low, high, visit))
    }
    fn apply(&self, changes: WriteBatch) -> Result<()> {
        // Reads see a batch that has failed.
        self.0.apply(changes).and_then(|()| self.check())
    }
    fn sync(&self) -> Result<()> {
        self.check().and_then(|()| self.0.sync())
    }
    fn disk_bytes(&self) -> Result<u64> {
        self.0.disk_bytes()
    }
    fn close(&self) -> Result<()> {
        self.0.close()
    }
    fn display(&self) -> String {
        self.0.display()
    }
    fn needs_reopening(&self) -> bool {
        self.2.lock().unwrap().is_some() || self.0.needs_reopening()
    }
}

impl CheckpointFolder for StickyFolder {
    fn generations(&self) -> Result<Vec<u64>> {
        self.0.generations()
    }
    fn open(&self, generation: u64) -> Result<Arc<dyn KeyValueStore>> {
        Ok(Arc::new(Sticky(self.0.open(generation)?, self.1.clone(), Mutex::new(None))))
    }
    fn delete(&self, generation: u64) -> Result<()> {
        self.0.delete(generation)
    }
    fn spare_bytes(&self) -> u64 {
        self.2
    }
    fn display(&self) -> String {
        self.0.display()
    }
}

/// The next write of the log's tree fails with the code that is put into the second value.
fn sticky_log(disk: &MemoryDisk, spare_bytes: u64) -> (Log, Arc<Mutex<Option<Code>>>) {
    let mut log = open(disk, 1).unwrap().0;
    let fault = Arc::new(Mutex::new(None));
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let folder =
        Arc::new(StickyFolder(FileCheckpoints::new(disk.clone()), fault.clone(), spare_bytes));
    log.checkpoint =
        BuiltinStore::open(folder, disk, 64 << 10, CheckpointMark::default()).unwrap().0;
    log.space.start_bytes = log.checkpoint.start_bytes().unwrap();
    (log, fault)
}

/// Random records on a disk whose free space comes and goes, with a tree that fails as sled does.
/// Then all faults end, and the log must serve again. Kills and power cuts must lose nothing.
fn run_with_sticky_failures(seed: u64) -> std::result::Result<(), String> {
    let mut random = Random(seed);
    let disk = MemoryDisk::new();
    // With spare bytes, there is often room to reopen the tree, but not to renew it.
    let spare_bytes = [0, 100_000][seed as usize / 2 % 2];
    let (mut log, fault) = sticky_log(&disk, spare_bytes);
    let mut model = Model::default();
    for group_id in 1..=3 {
        let log_id = log.create_group(group_id);
        model.groups.insert(log_id, ModelGroup { group_id, ..ModelGroup::default() });
    }
    let mut job = None::<MaintenanceJob>;
    let mut finished = None;
    for step in 0..100 + random.below(200) {
        match random.below(40) {
            0 => disk.set_capacity(Some(disk.used_bytes() + random.below(150_000))),
            1 | 2 => disk.set_capacity(None),
            3 => *fault.lock().unwrap() = Some([Code::NoSpace, Code::Io][seed as usize % 2]),
            _ => {}
        }
        for _ in 0..2 {
            let log_id = 1 + random.below(3);
            let group = model.groups.get_mut(&log_id).unwrap();
            let last = group.last();
            let low = group.compacted.0;
            let term = group.last_term().max(1);
            let record = match random.below(40) {
                0..=1 if last > low => {
                    let index = low + 1 + random.below((last - low).div_ceil(log_id * log_id));
                    Record::Compact { index, term: group.entries[&index].1.term }
                }
                _ if !log.admits(10_000) => continue,
                3 if log_id == 1 => Record::Reset {
                    index: low + 1 + random.below(last - low + 5),
                    term: term + 1,
                    membership: Bytes::new(),
                    snapshot: Uuid([1; 16]),
                    hard_state: HardState::default(),
                },
                4 if last > low => {
                    entries(last - random.below((last - low).min(30)), 2, term + 1, 700)
                }
                _ => entries(
                    last + 1,
                    1 + random.below(4),
                    term,
                    [20, 1500, 2500][random.below(3) as usize],
                ),
            };
            let lsn = log.append(log_id, record.clone(), true);
            group.apply(&record, lsn);
        }
        let barrier = log.begin_barrier();
        for _ in 0..random.below(9) {
            if let Some(done) = finished.take() {
                log.finish_maintenance(done).map_err(|error| format!("job: {error}"))?;
            } else if let Some(job) = job.take() {
                finished = Some(job.run());
            } else {
                job = log.begin_maintenance(random.below(10) == 0);
            }
        }
        if let Some(barrier) = barrier {
            log.finish_barrier(barrier.run()).map_err(|error| format!("barrier: {error}"))?;
        }
        if random.below(4) == 0 && log.retry_delay().is_some() {
            log.retry();
        }
        let status = log.status();
        if status.durable_lsn == status.appended_lsn && step % 15 == 0 {
            let after = if step % 30 == 0 { disk.crash(seed + step) } else { disk.image() };
            after.set_capacity(None);
            let (log, groups) = open(&after, 9).map_err(|error| format!("step {step}: {error}"))?;
            model.check(&log, &groups, &format!("seed {seed}, step {step}"));
        }
    }
    *fault.lock().unwrap() = None;
    disk.set_capacity(None);
    if let Some(done) = finished.or(job.map(MaintenanceJob::run)) {
        log.finish_maintenance(done).map_err(|error| format!("job: {error}"))?;
    }
    tick(&mut log, 100);
    if log.admits(1000) && log.temporary_failure().is_none() {
        return Ok(());
    }
    Err(format!("stuck: {:?}, {:?}", log.admission(1000), log.temporary_failure()))
}

#[test]
fn the_log_serves_again_after_any_mix_of_a_full_disk_and_failed_writes_of_the_tree() {
    for seed in 0..24 {
        assert_eq!(run_with_sticky_failures(seed), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_tree_that_is_refused_space_once_while_it_reclaims_is_renewed() {
    let disk = MemoryDisk::new();
    disk.set_capacity(Some(1 << 30));
    let (mut log, fault) = sticky_log(&disk, 0);
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 100);
    *fault.lock().unwrap() = Some(Code::NoSpace);
    log.append(log_id, Record::Compact { index: 800, term: 1 }, true);
    tick(&mut log, 200);
    assert!(log.maintenance.generation > 1);
    assert!(log.admits(1 << 20) && log.temporary_failure().is_none());
}

#[test]
fn a_renewal_without_room_waits_for_it() {
    let disk = MemoryDisk::new();
    let (mut log, fault) = sticky_log(&disk, 0);
    let groups = Vec::from_iter((1..=3000).map(|group_id| log.create_group(group_id)));
    for log_id in groups.iter() {
        append_each(&mut log, *log_id, 1..2, 150);
    }
    let before = log.maintenance.state.checkpointed_lsn;
    let mut index = 2;
    while log.maintenance.state.checkpointed_lsn == before {
        append_each(&mut log, groups[0], index..index + 1, 2000);
        index += 1;
    }
    // That is enough for a segment, but not for a copy of the tree.
    disk.set_capacity(Some(disk.used_bytes() + 400_000));
    log.measure_free_space();
    log.maintain().unwrap();
    *fault.lock().unwrap() = Some(Code::Io);
    log.append(groups[1], Record::Compact { index: 1, term: 1 }, true);
    for _ in 0..20 {
        log.barrier().unwrap();
        log.retry();
        for count in 0.. {
            let Some(job) = log.begin_maintenance(false) else { break };
            log.finish_maintenance(job.run()).unwrap();
            assert!(count < 100, "the same jobs are repeated without a pause");
        }
    }
    disk.set_capacity(None);
    tick(&mut log, 20);
    assert!(log.maintenance.generation > 1 && log.admits(1000));
}

#[test]
fn a_value_file_whose_deletion_fails_is_counted_and_deleted_later() {
    let disk = MemoryDisk::new();
    let short = Short::new(&disk);
    let mut log = short.log();
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 200);
    let before = disk.used_bytes();
    short.fail(|call, path| call == "delete" && path.starts_with("values"));
    log.append(log_id, Record::Compact { index: 1000, term: 1 }, true);
    tick(&mut log, 5);
    assert!(log.status().checkpoint_bytes > before / 2);
    short.fail(|_, _| false);
    log.append(log_id, Record::Compact { index: 1600, term: 1 }, true);
    tick(&mut log, 5);
    assert!(disk.used_bytes() < before / 4, "{} of {before}", disk.used_bytes());
}

#[test]
fn a_full_log_recovers_from_failed_deletions_of_value_files() {
    let disk = MemoryDisk::new();
    let short = Short::new(&disk);
    let mut log = short.log();
    let (log_id, last) = fill_disk(&mut log, &disk);
    short.fail(|call, _| call == "delete");
    log.append(log_id, Record::Compact { index: last, term: 1 }, true);
    tick(&mut log, 10);
    short.fail(|_, _| false);
    tick(&mut log, 10);
    assert!(log.admits(2000) && disk.used_bytes() < 1 << 20, "{}", disk.used_bytes());
}

#[test]
fn a_full_log_recovers_from_a_failed_write_without_room_for_a_new_tree() {
    const SPARE_BYTES: u64 = 800_000;
    for code in [Code::Io, Code::NoSpace] {
        let disk = MemoryDisk::new();
        let (mut log, fault) = sticky_log(&disk, SPARE_BYTES);
        log.options.free_bytes_min = SPARE_BYTES;
        let (log_id, last) = fill_disk(&mut log, &disk);
        // That is enough to reclaim, and to reopen the tree.
        disk.set_capacity(Some(disk.used_bytes() + SPARE_BYTES * 3 / 4));
        *fault.lock().unwrap() = Some(code);
        log.append(log_id, Record::Compact { index: last - 1, term: 1 }, true);
        tick(&mut log, 50);
        assert!(fault.lock().unwrap().is_none(), "no write has failed");
        assert!(log.admits(2000) && log.status().checkpoint_bytes < 100_000, "{:?}", log.status());
        let (log, groups) = open(&disk.crash(1), 2).unwrap();
        assert_eq!(log.read_all(&groups[0]).unwrap().len(), 1);
    }
}

#[test]
fn a_renewal_without_room_does_not_hold_up_a_tree_that_works() {
    let disk = MemoryDisk::new();
    let (mut log, _) = sticky_log(&disk, 800_000);
    log.options.free_bytes_min = 800_000;
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 100);
    log.append(log_id, Record::Compact { index: 800, term: 1 }, true);
    tick(&mut log, 10);
    // That is enough for a checkpoint without entries.
    disk.set_capacity(Some(disk.used_bytes() + 420_000));
    log.maintenance.renew();
    for index in 801..1200 {
        tick(&mut log, 2);
        assert!(log.admits(2000), "{index}: {:?}", log.status());
        log.append(log_id, entries(index, 1, 1, 2000), true);
        log.append(log_id, Record::Compact { index, term: 1 }, true);
    }
}

/// Fills a small disk with the entries of a new group. Returns its log and last index.
fn fill_disk(log: &mut Log, disk: &MemoryDisk) -> (LogId, u64) {
    disk.set_capacity(Some(3 << 20));
    let log_id = log.create_group(1);
    let mut last = 0;
    while log.admits(2000) {
        last += 1;
        log.append(log_id, entries(last, 1, 1, 2000), true);
        tick(log, 2);
    }
    (log_id, last)
}

/// Each entry has a term of its own, and so a row in the store.
fn append_each(log: &mut Log, log_id: LogId, indexes: std::ops::Range<u64>, bytes: usize) {
    for index in indexes {
        log.append(log_id, entries(index, 1, index, bytes), true);
        log.barrier().unwrap();
        log.maintain().unwrap();
    }
}

/// A log with the real sled, and two groups with this many entries of 5 kB.
#[cfg(target_os = "linux")]
fn log_with_backlog(folder: &Folder, count: u64) -> (Log, [LogId; 2]) {
    let checkpoint = CheckpointPlace::Sled(folder.0.join("sled"));
    let options = LogOptions { checkpoint, segment_bytes: 1 << 20, segments_max: 4, ..small() };
    let mut log = Log::open(Arc::new(MemoryDisk::new()), options).unwrap().0;
    let groups = [log.create_group(1), log.create_group(2)];
    append_each(&mut log, groups[0], 1..count + 1, 5000);
    append_each(&mut log, groups[1], 1..1001, 5000);
    (log, groups)
}

#[test]
#[cfg(target_os = "linux")]
fn a_write_of_sled_that_fails_while_reclaiming_is_repaired() {
    // With the larger count, sled must be reopened, which undoes the deletions.
    for count in [1000, 3000] {
        let folder = Folder::new(&format!("reclaiming-{count}"));
        let (mut log, groups) = log_with_backlog(&folder, count);
        let before = log.status().checkpoint_bytes;
        break_writes_of_sled(&folder);
        log.append(groups[0], Record::Compact { index: count, term: count }, true);
        tick(&mut log, 50);
        assert!(log.maintenance.generation > 1 && log.temporary_failure().is_none());
        assert!(log.status().checkpoint_bytes + count * 2500 < before, "the space comes back");
        assert_eq!(log.reader(groups[1]).read(1, 1001, u64::MAX).unwrap().len(), 1000);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_write_of_sled_that_fails_in_an_idle_checkpoint_is_repaired() {
    let folder = Folder::new("idle");
    let (mut log, [_, busy]) = log_with_backlog(&folder, 1000);
    log.append(busy, Record::Compact { index: 1000, term: 1000 }, true);
    tick(&mut log, 5);
    let generation = log.maintenance.generation;
    break_writes_of_sled(&folder);
    while log.temporary_failure().is_none() {
        let job = log.begin_maintenance(true).expect("a sparse segment is checkpointed");
        log.finish_maintenance(job.run()).unwrap();
    }
    // The node is no longer idle, so that checkpoint is not repeated.
    tick(&mut log, 50);
    assert!(log.temporary_failure().is_none() && log.maintenance.generation > generation);
}

/// A log with the real sled, on a disk that both share.
#[cfg(target_os = "linux")]
struct SharedDisk {
    folder: Folder,
    disk: MemoryDisk,
    bytes: u64,
}

#[cfg(target_os = "linux")]
impl SharedDisk {
    fn new(name: &str) -> SharedDisk {
        SharedDisk { folder: Folder::new(name), disk: MemoryDisk::new(), bytes: 256 << 20 }
    }

    fn open(&self, segment_bytes: u64) -> Log {
        let checkpoint = CheckpointPlace::Sled(self.folder.0.join("sled"));
        let options = LogOptions { checkpoint, segment_bytes, segments_max: 4, ..small() };
        Log::open(Arc::new(self.disk.clone()), options).unwrap().0
    }

    /// Shrinks the disk until this many MiB are free, apart from what sled has.
    fn leave(&mut self, log: &mut Log, mib: u64) {
        self.bytes = self.disk.used_bytes() + (mib << 20);
        self.tick(log);
    }

    /// Appends entries of 100 kB and compacts them. The log must never stay full.
    fn write(&self, log: &mut Log, log_id: LogId, indexes: std::ops::Range<u64>) {
        for index in indexes {
            self.tick(log);
            assert!(log.admits(100_000), "{index}: {:?}", log.status());
            log.append(log_id, entries(index, 1, 1, 100_000), true);
            log.append(log_id, Record::Compact { index, term: 1 }, true);
        }
        self.tick(log);
    }

    /// Runs the work that is due. Returns the size of sled.
    fn tick(&self, log: &mut Log) -> u64 {
        let mut sled_bytes = 0;
        for _ in 0..4 {
            let generations = std::fs::read_dir(self.folder.0.join("sled")).unwrap();
            let files = generations.map(|it| it.unwrap().path().join("db").metadata().unwrap());
            sled_bytes = files.map(|file| file.len()).sum();
            self.disk.set_capacity(Some(self.bytes.saturating_sub(sled_bytes)));
            log.measure_free_space();
            tick(log, 1);
        }
        sled_bytes
    }
}

#[test]
#[cfg(target_os = "linux")]
fn sled_does_not_outgrow_a_disk_whose_snapshots_have_taken_all_that_they_may() {
    let mut shared = SharedDisk::new("outgrow");
    let mut log = shared.open(1 << 20);
    let groups = Vec::from_iter((1..=300).map(|group_id| log.create_group(group_id)));
    shared.tick(&mut log);
    shared.bytes = shared.disk.used_bytes() + log.free_bytes_min() / 2 + (6 << 20);
    for round in 1..=150 {
        for log_id in &groups {
            log.append(*log_id, Record::Meta(vec![round; 600].into()), true);
        }
        let sled_bytes = shared.tick(&mut log);
        assert!(log.admits(2000) && sled_bytes < 6 << 20, "{round}: {:?}", log.status());
        // sled takes 8 MiB when it is opened.
        if round % 60 == 0 {
            log.close().unwrap();
            log = shared.open(1 << 20);
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_few_entries_that_are_never_compacted_do_not_keep_a_short_disk_full() {
    let mut shared = SharedDisk::new("stopped");
    let mut log = shared.open(1 << 20);
    let stopped = log.create_group(1);
    let busy = log.create_group(2);
    log.append(stopped, entries(1, 10, 1, 1000), true);
    shared.tick(&mut log);
    shared.leave(&mut log, 18);
    shared.write(&mut log, busy, 1..60);
    assert_eq!(log.reader(stopped).read(1, 11, u64::MAX).unwrap().len(), 10);
}

#[test]
#[cfg(target_os = "linux")]
fn sled_is_renewed_on_a_full_disk() {
    let mut shared = SharedDisk::new("later");
    let mut log = shared.open(1 << 20);
    let log_id = log.create_group(1);
    shared.write(&mut log, log_id, 1..2);
    log.close().unwrap();
    shared.disk.set_capacity(Some(shared.disk.used_bytes()));
    let mut log = shared.open(1 << 20);
    shared.leave(&mut log, 0);
    assert!(shared.tick(&mut log) < 1 << 20 && log.maintenance.generation > 1);
    shared.leave(&mut log, 60);
    shared.write(&mut log, log_id, 2..20);
}

#[test]
fn a_checkpoint_without_room_is_planned_again_if_its_entries_were_compacted_meanwhile() {
    let disk = MemoryDisk::new();
    let (mut log, _) = sticky_log(&disk, 800_000);
    log.options.free_bytes_min = 800_000;
    let log_id = log.create_group(1);
    let mut last = 0;
    tick(&mut log, 2);
    disk.set_capacity(Some(disk.used_bytes() + 410_000));
    tick(&mut log, 2);
    while log.live.len() < 2 || !log.ready.is_empty() {
        last += 1;
        log.append(log_id, entries(last, 1, 1, 2000), true);
        log.barrier().unwrap();
    }
    let job = log.begin_maintenance(false).unwrap().run();
    log.append(log_id, Record::Compact { index: last, term: 1 }, true);
    log.finish_maintenance(job).unwrap();
    tick(&mut log, 10);
    assert!(log.admits(2000), "{:?}", log.status());
}
