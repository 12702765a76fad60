//! A node's directory with its log and snapshots, opened as a real node opens it.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use libraft::Result;
use libraft::internals::directory::Directory;
use libraft::internals::disk::{Disk, File, FileSystem, OpenMode};
use libraft::internals::ids::Uuid;
use libraft::internals::log::{
    CheckpointPlace, Log, LogOptions, Lsn, ProgramStore, RecoveredGroup, SLED_FOLDER,
};
use libraft::internals::snapshot::{BlockSizes, DirectoryStorage, SnapshotStore};

use crate::adaptor::adapted;
use crate::external_store::ExternalStore;

const CLUSTER: &str = "storage";
const NODE_ID: u64 = 1;
const FREE_BYTES_MIN: u64 = 1 << 20;
/// Small, so that test snapshots consist of several blocks.
pub const BLOCK_SIZES: BlockSizes = BlockSizes {
    bytes_min: 16 << 10,
    bytes_average: 64 << 10,
    bytes_max: 256 << 10,
    chunk_bytes: 1 << 10,
};

pub struct Node {
    pub directory: Directory,
    pub log: Log,
    pub snapshots: SnapshotStore,
    pub recovered: Vec<RecoveredGroup>,
    pub disk: Arc<TightDisk>,
}

/// How a node is opened.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    pub segment_bytes: u64,
    pub segments_max: usize,
    pub seed: u64,
}

impl Node {
    pub fn open(root: &Path, settings: Settings) -> Result<Node> {
        let incarnation = Uuid((u128::from(settings.seed) << 64 | 1).to_le_bytes());
        let directory = Directory::open(root, None, None, CLUSTER, NODE_ID, incarnation)?;
        let real = FileSystem::new(directory.log_directory());
        let is_adapted = std::env::var_os("LIBRAFT_LOG_ADAPTOR").is_some();
        let disk = Arc::new(TightDisk {
            disk: if is_adapted { adapted(real).open()? } else { Arc::new(real) },
            is_tight: AtomicBool::new(false),
            refuses_values: AtomicBool::new(false),
        });
        let checkpoint = match ExternalStore::open(root)? {
            Some(store) => {
                let owner = directory.identity().store_owner();
                CheckpointPlace::Program(ProgramStore { store: Arc::new(store), owner })
            }
            None => CheckpointPlace::Sled(directory.log_directory().join(SLED_FOLDER)),
        };
        let options = LogOptions {
            segment_bytes: settings.segment_bytes,
            segments_max: settings.segments_max,
            free_bytes_min: FREE_BYTES_MIN,
            salt_seed: settings.seed,
            checkpoint,
        };
        let (log, recovered) = Log::open(disk.clone(), options)?;
        let snapshot_disk = Arc::new(FileSystem::new(directory.snapshot_directory()));
        let storage = Arc::new(DirectoryStorage::open_exclusively(snapshot_disk, FREE_BYTES_MIN)?);
        let snapshots = SnapshotStore::open(storage, &recovered, BLOCK_SIZES)?;
        Ok(Node { directory, log, snapshots, recovered, disk })
    }

    /// Makes all appended records durable. Returns the last position.
    pub fn barrier(&mut self) -> Result<Lsn> {
        match self.log.begin_barrier() {
            Some(barrier) => self.log.finish_barrier(barrier.run()),
            None => Ok(self.log.status().durable_lsn),
        }
    }

    /// Runs all maintenance that is due.
    pub fn maintain(&mut self) -> Result<()> {
        while let Some(job) = self.log.begin_maintenance(false) {
            self.log.finish_maintenance(job.run())?;
        }
        Ok(())
    }

    pub fn close(self) -> Result<()> {
        let Node { directory, log, snapshots, .. } = self;
        log.close()?;
        drop(snapshots);
        directory.release()
    }
}

/// A disk that can pretend to be full, so that a test can make the log rewrite its checkpoint.
pub struct TightDisk {
    disk: Arc<dyn Disk>,
    is_tight: AtomicBool,
    refuses_values: AtomicBool,
}

impl TightDisk {
    pub fn set_tight(&self, is_tight: bool) {
        self.is_tight.store(is_tight, Ordering::Relaxed);
    }

    /// The next write to a value file finds the disk full. The log then renews sled.
    pub fn refuse_values_once(&self) {
        self.refuses_values.store(true, Ordering::Relaxed);
    }
}

impl Disk for TightDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let writes_values = mode == OpenMode::ReadWrite && path.starts_with("values");
        if writes_values && self.refuses_values.swap(false, Ordering::Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.disk.open(path, mode)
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
        if self.is_tight.load(Ordering::Relaxed) { Ok(0) } else { self.disk.available_bytes() }
    }

    fn display(&self, path: &Path) -> String {
        self.disk.display(path)
    }
}
