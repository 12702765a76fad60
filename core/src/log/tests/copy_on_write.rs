//! The log on a model of btrfs. Only root can mount the real one.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use super::checkpoint::fill;
use super::*;
use crate::disk::{File, OpenMode};

const MIB: u64 = 1 << 20;

/// A file takes copy on write from its folder when it is created, and keeps it. A write to such a
/// file fails while the disk is full. An extent is freed only as a whole.
#[derive(Clone)]
struct Btrfs {
    disk: MemoryDisk,
    /// False stands for a release that leaves copy on write on.
    may_stop: bool,
    folders_in_place: Arc<Mutex<BTreeSet<PathBuf>>>,
    inodes: Arc<Mutex<BTreeMap<PathBuf, Arc<Inode>>>>,
    is_full: Arc<AtomicBool>,
}

struct Inode {
    is_copied: bool,
    /// The offset and the length of each allocation.
    extents: Mutex<Vec<(u64, u64)>>,
}

struct BtrfsFile {
    file: Arc<dyn File>,
    inode: Arc<Inode>,
    is_full: Arc<AtomicBool>,
}

#[test]
fn a_new_log_writes_its_segments_while_the_disk_is_full() {
    let disk = Btrfs::new();
    let (mut log, _) = disk.log();
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 1);
    disk.is_full.store(true, Ordering::SeqCst);
    log.append(log_id, entries(9, 1, 1, 10), true);
    log.barrier().unwrap();
    log.close().unwrap();
    assert_eq!(disk.log().1[0].last_index, 9);
}

#[test]
fn files_of_the_journal_that_are_copied_on_write_are_replaced_and_no_entry_is_lost() {
    let disk = Btrfs::new();
    let (mut log, _) = Btrfs { may_stop: false, ..disk.clone() }.log();
    let log_id = log.create_group(1);
    fill(&mut log, log_id, 1, 40);
    log.close().unwrap();
    assert!(disk.copied_in_journal().len() > 2);

    let (mut log, _) = disk.log();
    disk.is_full.store(true, Ordering::SeqCst);
    log.append(log_id, entries(321, 8, 1, 10), true);
    log.barrier().expect("the first write goes to a new file");
    disk.is_full.store(false, Ordering::SeqCst);
    fill(&mut log, log_id, 329, 40);
    assert_eq!(disk.copied_in_journal(), Vec::<PathBuf>::new());
    log.close().unwrap();
    let (log, groups) = disk.log();
    assert_eq!(log.read_all(&groups[0]).unwrap().len(), 648);
}

#[test]
fn the_part_of_the_reserve_that_is_released_is_free() {
    let disk = Btrfs::new();
    let path = Path::new("reserve");
    let held_bytes = || disk.inode_at(path).extents.lock().unwrap().iter().map(|it| it.1).sum();
    // The first round finds a reserve that is a single extent.
    disk.create_dir(Path::new("")).unwrap();
    disk.open(path, OpenMode::CreateNew).unwrap().allocate(0, 6 * MIB).unwrap();
    drop(disk.log());
    for bytes in [2 * MIB, 6 * MIB, 3 * MIB] {
        reserve::resize(&disk, bytes).unwrap();
        assert_eq!((reserve::bytes(&disk).unwrap(), held_bytes()), (bytes, bytes));
    }
}

impl Btrfs {
    fn new() -> Btrfs {
        Btrfs {
            disk: MemoryDisk::new(),
            may_stop: true,
            folders_in_place: Arc::default(),
            inodes: Arc::default(),
            is_full: Arc::default(),
        }
    }

    fn log(&self) -> (Log, Vec<RecoveredGroup>) {
        Log::open(Arc::new(self.clone()), small()).unwrap()
    }

    fn inode_at(&self, path: &Path) -> Arc<Inode> {
        Arc::clone(&self.inodes.lock().unwrap()[path])
    }

    fn would_copy(&self, path: &Path) -> bool {
        !self.folders_in_place.lock().unwrap().contains(path.parent().unwrap())
    }

    fn copied_in_journal(&self) -> Vec<PathBuf> {
        let folder = Path::new("journal");
        let paths = self.list(folder).unwrap().into_iter().map(|name| folder.join(name));
        paths.filter(|path| self.inode_at(path).is_copied).collect()
    }
}

impl Disk for Btrfs {
    fn stop_copy_on_write(&self, folder: &Path) {
        if self.may_stop {
            self.folders_in_place.lock().unwrap().insert(folder.to_path_buf());
        }
    }

    fn still_copies_on_write(&self, path: &Path) -> bool {
        self.exists(path).unwrap() && self.inode_at(path).is_copied && !self.would_copy(path)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let file = self.disk.open(path, mode)?;
        if mode == OpenMode::CreateNew {
            let inode = Inode { is_copied: self.would_copy(path), extents: Mutex::default() };
            self.inodes.lock().unwrap().insert(path.to_path_buf(), Arc::new(inode));
        }
        let is_full = Arc::clone(&self.is_full);
        Ok(Arc::new(BtrfsFile { file, inode: self.inode_at(path), is_full }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)?;
        let inode = self.inode_at(from);
        self.inodes.lock().unwrap().insert(to.to_path_buf(), inode);
        Ok(())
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

impl File for BtrfsFile {
    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        if self.inode.is_copied && self.is_full.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.file.write_at(buffer, offset)
    }

    fn allocate(&self, offset: u64, length: u64) -> io::Result<()> {
        self.inode.extents.lock().unwrap().push((offset, length));
        self.file.allocate(offset, length)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.inode.extents.lock().unwrap().retain(|(offset, _)| *offset < length);
        self.file.set_len(length)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buffer, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}
