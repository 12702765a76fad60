//! The checkpoint in sled 0.34, with workarounds for sled's weaknesses. Data is considered durable
//! only after our own sync, panics are caught, and the store can be rebuilt while the journal still
//! has its records.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use super::checkpoint::{
    CheckpointState, KeyValueStore, ROW_AMPLIFICATION_MAX, STATE_KEY, Visit, WriteBatch, space_for,
};
use super::generation::CheckpointFolder;
use super::record::Lsn;
use super::sled_process::claim_sled;
use crate::disk::{Disk, FileSystem, OpenMode, is_missing, sync_folder};
use crate::os;
use crate::os::fork::CloseOnFork;
use crate::os::lock::{Mutex, RwLock};
use crate::os::process::with_signals_blocked;
use crate::types::error::{Code, Error, Result, panic_text};

/// sled puts tree nodes that are larger than a quarter of this into separate files, and
/// never syncs those.
const SEGMENT_BYTES: usize = 8 << 20;
/// Small, because entries in the checkpoint are seldom read again.
const CACHE_BYTES: u64 = 4 << 20;
/// sled's threads normally release its lock almost immediately. Exceeding this timeout is an error.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(30);
/// Garbage is freed two epochs later, and each collection advances the epoch once.
const COLLECTIONS_MIN: usize = 4;
const ROWS_PER_COLLECTION: usize = 16;
const STAT_FAILURES_MAX: usize = 4;
const WATCHDOG_POLL: Duration = Duration::from_millis(50);
const UNLOCK_POLL: Duration = Duration::from_millis(1);

/// The sled file that holds all its segments.
const DATABASE: &str = "db";
/// Our file beside it, with the progress row as of the last sync or an earlier one. It is never
/// synced, and may be missing. See `SledCheckpoints::open`.
const SYNCED: &str = "synced";

/// A folder with one subfolder per generation.
pub(super) struct SledCheckpoints {
    folder: PathBuf,
    disk: FileSystem,
}

/// The suffix of the copy that exists while sled opens a database; see `SledCheckpoints::keep`.
const BEFORE: &str = ".before";
/// The suffix of that copy while it is being created or deleted.
const PARTIAL: &str = ".partial";
const COPY_BYTES: usize = 1 << 20;

struct SledCheckpoint {
    folder: PathBuf,
    open: RwLock<Option<OpenSled>>,
    /// If the database file is shorter than this, another program has truncated it.
    bytes_min: AtomicU64,
    /// The copy from before the opening, until that is confirmed.
    copy: Mutex<Option<KeptCopy>>,
}

/// A copy that `SledCheckpoints::keep` has made.
struct KeptCopy {
    checkpoints: SledCheckpoints,
    name: String,
}

struct OpenSled {
    database: sled::Db,
    /// Opened before the first write, because the kernel reports a failed write-back only to
    /// descriptors that were open at the time.
    file: CloseOnFork<File>,
    synced: File,
    /// The last batch, if sled has failed to apply it. sled keeps the part that it has applied, so
    /// reads see the whole batch from here, and nothing is flushed until it is complete.
    torn: RwLock<Arc<Values>>,
}

type Values = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

impl SledCheckpoints {
    pub fn new(folder: PathBuf) -> SledCheckpoints {
        SledCheckpoints { disk: FileSystem::new(folder.clone()), folder }
    }

    /// Copies a database before sled opens it, and restores the copy if the previous open was
    /// interrupted. When sled opens a database, it overwrites free segments with zeros. Only its
    /// new snapshot file records that they are free, and sled does not make that file's name
    /// durable first. A power cut in between could lose both the old segments and the new file.
    ///
    /// Returns whether there is a copy, which is whenever there is a database.
    pub(super) fn keep(&self, name: &str) -> io::Result<bool> {
        self.restore(name)?;
        let before = format!("{name}{BEFORE}");
        let partial = format!("{name}{PARTIAL}");
        let name = Path::new(name);
        let before = Path::new(&before);
        let partial = Path::new(&partial);
        if !self.disk.exists(&name.join(DATABASE))? {
            return Ok(false);
        }
        // Free the space of a part. If this fails too, the next opening does it.
        self.copy(name, partial).inspect_err(|_| {
            let _ = self.disk.delete_dir(partial);
        })?;
        self.disk.rename(partial, before)?;
        self.disk.sync_dir(Path::new(""))?;
        Ok(true)
    }

    /// Replaces a database with its copy, if there is one.
    fn restore(&self, name: &str) -> io::Result<()> {
        let before = format!("{name}{BEFORE}");
        let partial = format!("{name}{PARTIAL}");
        let name = Path::new(name);
        let before = Path::new(&before);
        let partial = Path::new(&partial);
        if self.disk.exists(partial)? {
            self.disk.delete_dir(partial)?;
        }
        if self.disk.exists(before)? {
            if self.disk.exists(name)? {
                self.disk.delete_dir(name)?;
            }
            self.disk.rename(before, name)?;
            self.disk.sync_dir(Path::new(""))?;
        }
        Ok(())
    }

    /// sled erases what it fails to read while it opens a database. So if it recovers less
    /// than was synced, it gets a second attempt, from the copy. That is kept until the result is
    /// confirmed.
    fn open_with_copy(&self, generation: u64) -> Result<Arc<dyn KeyValueStore>> {
        let name = format!("{generation:08}");
        let folder = self.folder.join(&name);
        let fail = |error: io::Error| Error::from_io("open", folder.display(), &error);
        let mut is_kept = self.keep(&name).map_err(fail)?;
        let synced_lsn = self.synced_lsn(Path::new(&name)).map_err(fail)?;
        if synced_lsn > 0 && !self.disk.exists(&Path::new(&name).join(DATABASE)).map_err(fail)? {
            // sled would create one, and delete the snapshot file of the missing one.
            let message = format!("{} is missing", database(&folder));
            return Err(Error::rejected(Code::Corrupted, message));
        }
        let mut opened = SledCheckpoint::open(&folder);
        if is_kept && !has_reached(&opened, synced_lsn)? {
            drop(opened);
            is_kept = self.keep(&name).map_err(fail)?;
            opened = SledCheckpoint::open(&folder);
        }
        // If this fails too, the next opening restores the copy.
        let store = opened.inspect_err(|_| drop(self.restore(&name)))?;
        let checkpoints = SledCheckpoints::new(self.folder.clone());
        *store.copy.lock() = is_kept.then_some(KeptCopy { checkpoints, name });
        Ok(Arc::new(store))
    }

    /// A position that the database is known to have reached; 0 if there is none.
    fn synced_lsn(&self, name: &Path) -> io::Result<Lsn> {
        let row = match fs::read(self.folder.join(name).join(SYNCED)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            row => row?,
        };
        Ok(CheckpointState::decode(&row).map_or(0, |state| state.checkpointed_lsn))
    }

    /// Copies the files that sled recovers from: the segments and the snapshot file. Some segments
    /// may already be zeroed, and only the snapshot file records that they are free. Without it,
    /// sled could mistake the data after them for a torn write, and zero that too.
    fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.create_dir(to)?;
        for name in self.disk.list(from)? {
            if name == DATABASE || name == SYNCED || is_replaceable(&name) {
                self.copy_file(&from.join(&name), &to.join(&name))?;
            }
        }
        self.disk.sync_dir(to)
    }

    fn copy_file(&self, from: &Path, to: &Path) -> io::Result<()> {
        let from = self.disk.open(from, OpenMode::Read)?;
        let to = self.disk.open(to, OpenMode::CreateNew)?;
        let mut buffer = vec![0; COPY_BYTES];
        let mut offset = 0;
        loop {
            let count = from.read_at(&mut buffer, offset)?;
            if count == 0 {
                return to.sync();
            }
            to.write_at(&buffer[..count], offset)?;
            offset += count as u64;
        }
    }

    /// Deletes the copy. It is renamed first, so that the next open cannot restore a partly
    /// deleted copy.
    fn forget(&self, name: &str) -> io::Result<()> {
        let before = format!("{name}{BEFORE}");
        let partial = format!("{name}{PARTIAL}");
        self.disk.rename(Path::new(&before), Path::new(&partial))?;
        self.disk.sync_dir(Path::new(""))?;
        self.disk.delete_dir(Path::new(&partial))
    }
}

impl CheckpointFolder for SledCheckpoints {
    fn generations(&self) -> Result<Vec<u64>> {
        let fail = |error| Error::from_io("list", self.folder.display(), &error);
        self.disk.create_dir(Path::new("")).map_err(fail)?;
        self.disk.stop_copy_on_write(Path::new(""));
        let names = self.disk.list(Path::new("")).map_err(fail)?;
        let number = |name: &String| name.strip_suffix(BEFORE).unwrap_or(name).parse().ok();
        let mut generations: Vec<u64> = names.iter().filter_map(number).collect();
        generations.sort_unstable();
        generations.dedup();
        Ok(generations)
    }

    fn open(&self, generation: u64) -> Result<Arc<dyn KeyValueStore>> {
        self.open_with_copy(generation)
    }

    fn delete(&self, generation: u64) -> Result<()> {
        let name = format!("{generation:08}");
        for name in [format!("{name}{BEFORE}"), format!("{name}{PARTIAL}"), name] {
            let path = Path::new(&name);
            let result = self
                .disk
                .exists(path)
                .and_then(|exists| if exists { self.disk.delete_dir(path) } else { Ok(()) });
            let fail = |error| Error::from_io("delete", self.disk.display(path), &error);
            result.map_err(fail)?;
        }
        // A generation that a power cut brought back could be preferred to the one in use.
        let synced = self.disk.sync_dir(Path::new(""));
        synced.map_err(|error| Error::from_io("sync", self.folder.display(), &error))
    }

    fn spare_bytes(&self) -> u64 {
        4 * SEGMENT_BYTES as u64
    }

    /// A new database takes only what is written to it, so a small one needs no spare segments.
    fn space_for_copy(&self, bytes: u64) -> u64 {
        space_for(bytes, self.spare_bytes()).min(ROW_AMPLIFICATION_MAX * bytes + (1 << 20))
    }

    fn display(&self) -> String {
        self.folder.display().to_string()
    }
}

/// Whether a database was opened, and holds the records up to `lsn`. Fails if that is not known.
fn has_reached(opened: &Result<SledCheckpoint>, lsn: Lsn) -> Result<bool> {
    match opened.as_ref().map_err(Error::clone).and_then(|store| CheckpointState::read(store)) {
        Ok(state) => Ok(state.map_or(0, |state| state.checkpointed_lsn) >= lsn),
        Err(error) if error.code == Code::Corrupted => Ok(false),
        Err(error) => Err(error),
    }
}

#[expect(clippy::disallowed_methods, reason = "simulations have a checkpoint without sled")]
fn open_database(folder: &Path) -> Result<sled::Db> {
    claim_sled()?;
    // sled starts its threads once per process, and waits forever if it gets none.
    let probe = std::thread::Builder::new().name("libraft-sled".to_string()).spawn(|| {});
    let _ = probe.map_err(|error| Error::of_system("cannot start sled's threads", &error))?.join();
    guarded(folder, || {
        let config = sled::Config::new()
            .path(folder)
            .flush_every_ms(None)
            .segment_size(SEGMENT_BYTES)
            .cache_capacity(CACHE_BYTES);
        // sled creates its folders if `stat` fails, and then reports that they exist.
        for _ in 0..STAT_FAILURES_MAX {
            match config.open() {
                Err(sled::Error::Io(error)) if error.kind() == io::ErrorKind::AlreadyExists => {
                    fs::metadata(folder)?;
                }
                opened => return opened,
            }
        }
        config.open()
    })
}

fn is_snapshot(name: &str) -> bool {
    name.starts_with("snap.") && !is_incomplete(name)
}

/// A snapshot file that sled was still writing when the process died. sled would mistake it for
/// the newest one.
fn is_incomplete(name: &str) -> bool {
    name.starts_with("snap.") && name.ends_with(".generating")
}

/// Whether sled can regenerate this file. If a database seems damaged, these files are deleted and
/// it is reopened. They are sled's settings, which never vary here, and the snapshot file, without
/// which sled reads all segments. If it finds too few of them, the store holds less than the
/// journal relies on, and `generation::open` rejects it.
fn is_replaceable(name: &str) -> bool {
    name == "conf" || is_snapshot(name)
}

fn delete_files(folder: &Path, which: fn(&str) -> bool) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if which(&entry.file_name().to_string_lossy()) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Restricts sled's files to their owner. sled creates all of them when it opens a database.
fn make_private(folder: &Path) -> io::Result<()> {
    os::file::make_private(folder, true);
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() || kind.is_file() {
            os::file::make_private(&entry.path(), kind.is_dir());
        }
    }
    Ok(())
}

/// Syncs what sled itself never syncs: its settings, and the names of its files.
fn sync_all(folder: &Path, file: &File) -> io::Result<()> {
    File::options().write(true).open(folder.join("conf"))?.sync_all()?;
    file.sync_all()?;
    sync_folder(&folder.join("blobs"))?;
    sync_folder(folder)
}

/// The path of sled's data, for messages.
fn database(folder: &Path) -> String {
    folder.join(DATABASE).display().to_string()
}

/// Calls into sled, and converts a panic into an error. Any call may write, or start a thread that
/// outlives the node and must not receive the program's signals.
fn guarded<T>(folder: &Path, call: impl FnOnce() -> sled::Result<T>) -> Result<T> {
    match with_signals_blocked(|| catch_unwind(AssertUnwindSafe(call))) {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(sled::Error::Io(error))) => {
            Err(Error::from_io("read or write", folder.display(), &error))
        }
        Ok(Err(error)) => {
            let message = format!("{} is damaged: {error}", database(folder));
            Err(Error::rejected(Code::Corrupted, message))
        }
        Err(panic) => {
            let text = panic_text(&*panic);
            // sled also panics on OS errors, for example if its final sync fails when
            // it is dropped.
            if text.contains("Os { code: ") {
                let error = io::Error::other(format!("sled panicked: {text}"));
                return Err(Error::from_io("read or write", database(folder), &error));
            }
            let message = format!("{} is damaged: sled panicked: {text}", database(folder));
            Err(Error::rejected(Code::Corrupted, message))
        }
    }
}

impl SledCheckpoint {
    fn open(folder: &Path) -> Result<SledCheckpoint> {
        let fail = |error: io::Error| Error::from_io("open", folder.display(), &error);
        FileSystem::new(folder.to_path_buf()).create_dir(Path::new("")).map_err(fail)?;
        delete_files(folder, is_incomplete).map_err(fail)?;
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        // Before sled opens and locks this file, so that no forked child keeps that lock.
        let file = CloseOnFork::open_file(|| options.open(folder.join(DATABASE))).map_err(fail)?;
        let database = match open_database(folder) {
            Ok(database) => database,
            Err(first) if first.code != Code::Corrupted => return Err(first),
            Err(_) => {
                delete_files(folder, is_replaceable).map_err(fail)?;
                open_database(folder)?
            }
        };
        let finish_opening = || {
            let synced = options.open(folder.join(SYNCED))?;
            make_private(folder)?;
            sync_all(folder, &file)?;
            Ok(synced)
        };
        let synced = match finish_opening() {
            Ok(synced) => synced,
            Err(error) => return drop_database(folder, database).and(Err(fail(error))),
        };
        let bytes_min = AtomicU64::new(length_min(&file));
        let open = RwLock::new(Some(OpenSled { database, file, synced, torn: RwLock::default() }));
        Ok(SledCheckpoint { folder: folder.to_path_buf(), open, bytes_min, copy: Mutex::default() })
    }

    /// Applies `values` in one batch with the torn one, if there is one.
    fn write(&self, open: &OpenSled, mut values: Values) -> Result<()> {
        for (key, value) in open.torn.read().iter() {
            values.entry(key.clone()).or_insert_with(|| value.clone());
        }
        if values.is_empty() {
            return Ok(());
        }
        let mut batch = sled::Batch::default();
        for (key, value) in &values {
            match value {
                Some(value) => batch.insert(&key[..], &value[..]),
                None => batch.remove(&key[..]),
            }
        }
        let applied = guarded(&self.folder, || open.database.apply_batch(batch));
        *open.torn.write() = if applied.is_ok() { Arc::default() } else { Arc::new(values) };
        applied
    }

    /// Like `write`, and flushes. Otherwise sled buffers unwritten data in memory without limit.
    fn write_and_flush(&self, values: Values) -> Result<()> {
        let rows = values.len();
        self.with(|open| {
            with_watchdog(&open.database, || {
                self.write(open, values)?;
                guarded(&self.folder, || open.database.flush()).map(drop)
            })?;
            collect_garbage(&self.folder, rows)
        })
    }

    fn with<T>(&self, call: impl FnOnce(&OpenSled) -> Result<T>) -> Result<T> {
        call(self.open.read().as_ref().ok_or_else(|| self.closed())?)
    }

    /// The error is temporary, since a renewal replaces or reopens the database.
    fn closed(&self) -> Error {
        Error::rejected(Code::Io, format!("{} is closed", self.folder.display()))
    }

    /// Waits until sled's lock is released. sled's own threads may keep the file open briefly after
    /// the handle is dropped.
    #[expect(clippy::disallowed_methods, reason = "simulations have a checkpoint without sled")]
    fn wait_unlocked(&self, file: &File) -> Result<()> {
        for _ in 0..UNLOCK_TIMEOUT.as_millis() / UNLOCK_POLL.as_millis() {
            if os::file::try_lock(file, false).is_ok() {
                // A child that has not run yet shares the descriptor, so closing is not enough.
                let _ = os::file::unlock(file);
                return Ok(());
            }
            std::thread::sleep(UNLOCK_POLL);
        }
        let message = format!("{} is still locked by sled", self.folder.display());
        Err(Error::rejected(Code::Internal, message))
    }
}

/// Runs `work`, which writes to sled. If sled's thread fails to write a batch, it records the error
/// but does not wake the threads that wait for the write. Another wait finds the error, and does.
#[expect(clippy::disallowed_methods, reason = "simulations have a checkpoint without sled")]
fn with_watchdog(database: &sled::Db, work: impl FnOnce() -> Result<()>) -> Result<()> {
    let (running, ended) = mpsc::channel::<()>();
    let watch = move || {
        while ended.recv_timeout(WATCHDOG_POLL) == Err(mpsc::RecvTimeoutError::Timeout) {
            if database.context.global_error().is_err() {
                let _ = database.context.pagecache.log.make_stable(i64::MAX);
            }
        }
    };
    std::thread::scope(move |scope| {
        let _running = running;
        let thread = std::thread::Builder::new().name("libraft-sled".to_string());
        let spawned = with_signals_blocked(|| thread.spawn_scoped(scope, watch));
        spawned.map_err(|error| Error::of_system("cannot start a thread for sled", &error))?;
        work()
    })
}

/// sled copies a node of its tree for each row that it writes, and leaves the old one to the
/// collector of crossbeam-epoch. That frees a few hundred objects at a time, and only while sled is
/// in use. So an idle node would keep kilobytes for each row of its last batches.
fn collect_garbage(folder: &Path, rows: usize) -> Result<()> {
    guarded(folder, || {
        for _ in 0..COLLECTIONS_MIN + rows / ROWS_PER_COLLECTION {
            crossbeam::epoch::pin().flush();
        }
        Ok(())
    })
}

/// sled shortens its file only by whole segments, and never to nothing.
fn length_min(file: &File) -> u64 {
    file.metadata().map_or(0, |metadata| metadata.len().min(SEGMENT_BYTES as u64))
}

fn drop_database(folder: &Path, database: sled::Db) -> Result<()> {
    let dropped = guarded(folder, || {
        drop(database);
        Ok(())
    });
    // The only call that makes this fail is a sync.
    dropped.map_err(|error| Error { code: Code::StorageFailed, ..error })
}

impl KeyValueStore for SledCheckpoint {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.with(|open| match open.torn.read().get(key) {
            Some(value) => Ok(value.clone()),
            None => guarded(&self.folder, || Ok(open.database.get(key)?.map(|it| it.to_vec()))),
        })
    }

    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()> {
        self.with(|open| {
            let torn = Arc::clone(&open.torn.read());
            let mut puts = (torn.iter())
                .filter(|(key, _)| (low..=high).contains(&&key[..]))
                .filter_map(|(key, value)| Some((key, value.as_ref()?)))
                .peekable();
            let mut range = guarded(&self.folder, || Ok(open.database.range(low..=high)))?;
            loop {
                let row = guarded(&self.folder, || range.next().transpose())?;
                let precedes = |put: &[u8]| row.as_ref().is_none_or(|(key, _)| put < &key[..]);
                while let Some((key, value)) = puts.next_if(|(key, _)| precedes(key)) {
                    if !visit(key, value)? {
                        return Ok(());
                    }
                }
                let Some((key, value)) = row else { return Ok(()) };
                if !torn.contains_key(&key[..]) && !visit(&key, &value)? {
                    return Ok(());
                }
            }
        })
    }

    fn apply(&self, changes: WriteBatch) -> Result<()> {
        assert!(self.copy.lock().is_none(), "closing would undo this batch");
        let mut values = changes.values;
        // sled cannot delete a range.
        for (low, high) in &changes.deleted_ranges {
            self.scan(low, high, &mut |key, _| {
                values.entry(key.to_vec()).or_insert(None);
                Ok(true)
            })?;
        }
        self.write_and_flush(values)
    }

    fn sync(&self) -> Result<()> {
        self.write_and_flush(Values::new())?;
        let progress = self.get(STATE_KEY)?.unwrap_or_default();
        self.with(|open| {
            open.file.sync_data().map_err(|error| Error {
                code: Code::StorageFailed,
                ..Error::from_io("sync", self.folder.display(), &error)
            })?;
            self.bytes_min.fetch_max(length_min(&open.file), Ordering::Relaxed);
            // If this fails, the file has an earlier position, or none.
            let _ = os::file::write_all_at(&open.synced, &progress, 0);
            Ok(())
        })
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.with(|open| guarded(&self.folder, || open.database.size_on_disk()))
    }

    fn check_files(&self) -> Result<()> {
        let look = |file: &File| io::Result::Ok((os::file::id_of(file)?, file.metadata()?.len()));
        let Some(Ok((held, bytes))) = self.open.read().as_ref().map(|open| look(&open.file)) else {
            return Ok(());
        };
        let is_replaced = match os::file::id_at(&self.folder.join(DATABASE)) {
            Ok(found) => found != held,
            Err(error) => is_missing(&error),
        };
        let is_cut = bytes < self.bytes_min.load(Ordering::Relaxed);
        if is_replaced || is_cut { Err(Error::file_replaced(self.display())) } else { Ok(()) }
    }

    fn confirm(&self) -> Result<()> {
        let Some(KeptCopy { checkpoints, name }) = self.copy.lock().take() else { return Ok(()) };
        let fail = |error| Error::from_io("open", self.folder.display(), &error);
        checkpoints.forget(&name).map_err(fail)
    }

    /// sled evicts pages before they are written. After a failed write, reading one of those
    /// returns that error for ever.
    fn needs_reopening(&self) -> bool {
        self.open.read().as_ref().is_none_or(|open| open.database.context.global_error().is_err())
    }

    fn close(&self) -> Result<()> {
        let Some(open) = self.open.write().take() else { return Ok(()) };
        if let Err(error) = self.write(&open, Values::new())
            && open.database.context.global_error().is_ok()
        {
            // Dropping it would flush the torn batch. It stays locked until the process ends,
            // so children must still close its file.
            std::mem::forget(open);
            return Err(error);
        }
        drop_database(&self.folder, open.database)?;
        self.wait_unlocked(&open.file)?;
        let Some(KeptCopy { checkpoints, name }) = self.copy.lock().take() else { return Ok(()) };
        let fail = |error| Error::from_io("restore", self.folder.display(), &error);
        checkpoints.restore(&name).map_err(fail)
    }

    fn display(&self) -> String {
        database(&self.folder)
    }
}

impl Drop for SledCheckpoint {
    fn drop(&mut self) {
        // `drop` cannot report an error.
        let _ = self.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(store: &SledCheckpoint) -> Vec<(u8, u8)> {
        let mut rows = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            rows.push((key[0], value[0]));
            Ok(true)
        };
        store.scan(&[1], &[9], &mut visit).unwrap();
        rows
    }

    #[test]
    fn a_batch_that_sled_has_applied_in_part_is_read_and_stored_as_a_whole() {
        let folder = std::env::temp_dir().join(format!("libraft-torn-{}", std::process::id()));
        let values = |rows: &[(u8, Option<u8>)]| -> Values {
            rows.iter().map(|(key, value)| (vec![*key], value.map(|it| vec![it]))).collect()
        };
        let store = SledCheckpoint::open(&folder).unwrap();
        store.write_and_flush(values(&[(2, Some(0)), (3, Some(0)), (5, Some(0))])).unwrap();
        let torn = values(&[(1, Some(1)), (2, None), (3, Some(1)), (7, Some(1))]);
        *store.open.read().as_ref().unwrap().torn.write() = Arc::new(torn);
        let expected = [(1, 1), (3, 1), (5, 0), (7, 1)];
        assert_eq!((rows(&store), store.get(&[2]).unwrap()), (expected.to_vec(), None));
        store.close().unwrap();
        assert_eq!(rows(&SledCheckpoint::open(&folder).unwrap()), expected);
        fs::remove_dir_all(folder).unwrap();
    }
}
