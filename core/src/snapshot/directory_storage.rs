//! The built-in storage, in which each object is a file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::block::{BLOCK_BYTES_MAX, BlockHash};
use super::compression::unpack;
use super::files::FILES;
use super::store::FOLDERS;
use crate::disk::{AdaptedDisk, Disk, File, FileSystem, OpenMode, direct};
use crate::os::lock::Mutex;
use crate::os::memory::Buffer;
use crate::types::error::{Code, Error, Result};
use crate::types::file_system_adaptor::FileSystemAdaptor;
use crate::types::storage::{OBJECT_BYTES_MAX, Storage};

/// The suffix of a file that is being written.
const NEW: &str = ".new";
/// The suffix of a block that is not durable yet. If the process dies, the next one must sync the
/// block before relying on it.
const UNSYNCED: &str = ".unsynced";
/// The folder of backups.
const ARCHIVE: &str = "backups";
/// The maximum number of blocks synced together. Each holds an open file until then.
pub(super) const UNSYNCED_FILES_MAX: usize = 32;
/// The maximum number of bytes synced together.
pub(super) const UNSYNCED_BYTES_MAX: usize = 64 << 20;

/// A storage on a disk. Each object is a file, and each `/` in its name a folder. The storage's own
/// path may be a symbolic link, but none of its folders: that could belong to another storage,
/// whose objects would be deleted as unused.
pub struct DirectoryStorage {
    disk: Arc<dyn Disk>,
    /// The root, if the disk is this host's file system.
    folder: Option<PathBuf>,
    free_bytes_min: u64,
    /// Whether this is the folder's only user. Blocks are then synced in batches, which is faster.
    /// A power cut may tear an unsynced block, but that is detected, because a block's name is the
    /// hash of its content.
    is_exclusive: bool,
    /// Fails if the folder is not the one that was opened.
    check_owner: Box<dyn Fn() -> Result<()> + Send + Sync>,
    /// Makes temporary file names unique: two threads may put the same object concurrently.
    next_file: AtomicU64,
    unsynced: Mutex<Unsynced>,
}

/// What the next sync makes durable.
#[derive(Default)]
struct Unsynced {
    /// Blocks by path, each with its length in bytes.
    blocks: BTreeMap<PathBuf, (Arc<dyn File>, usize)>,
    /// Folders in which names have changed.
    folders: BTreeSet<PathBuf>,
    /// Folders of an archive that have lost objects. Each is used once, and deleted when empty.
    shrunk_folders: BTreeSet<PathBuf>,
    /// The error of a sync triggered by `put`. Earlier blocks may be lost, so the next `sync`
    /// must fail too.
    failure: Option<Error>,
}

/// The free space that a storage created by the program leaves on its disk.
const FREE_BYTES_MIN: u64 = 32 << 20;

impl std::fmt::Debug for DirectoryStorage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DirectoryStorage").finish_non_exhaustive()
    }
}

impl DirectoryStorage {
    /// A storage in a folder, for example on another disk or a network drive. The storage leaves
    /// 32 MiB of the disk free, because the log may share it.
    ///
    /// This call does not touch the disk, so an archive that is out of order keeps no program from
    /// starting. The folder is created when it is first used.
    ///
    /// **Errors**: `InvalidArgument` for an empty path, or one that begins like `s3://`. For that,
    /// see [`open_storage`](crate::open_storage).
    pub fn at(path: impl AsRef<Path>) -> Result<DirectoryStorage> {
        let path = DirectoryStorage::absolute_path(path.as_ref())?;
        DirectoryStorage::in_folder(path, FREE_BYTES_MIN)
    }

    /// The same for an absolute path. `put` leaves `free_bytes_min` bytes of the disk free.
    pub(crate) fn in_folder(path: PathBuf, free_bytes_min: u64) -> Result<DirectoryStorage> {
        let disk = FileSystem::new(path.clone()).shared_like_root();
        let storage = DirectoryStorage::open(Arc::new(disk), free_bytes_min)?;
        Ok(DirectoryStorage { folder: Some(path), ..storage })
    }

    /// Checks the path of a storage, and resolves it: the program may change the current directory.
    #[doc(hidden)]
    pub fn absolute_path(path: &Path) -> Result<PathBuf> {
        let invalid = |message| Error::rejected(Code::InvalidArgument, message);
        if let Some(scheme) = scheme_of(&path.to_string_lossy()) {
            // The rest may hold a password.
            return Err(invalid(format!(
                "an address that begins with '{scheme}:/' is not a folder; a storage is a path, \
                 or the text s3://BUCKET/PREFIX"
            )));
        }
        if let Some(mistake) = mistake_in(&path.to_string_lossy()) {
            return Err(invalid(format!(
                "the path of a storage {mistake}, and would become a folder with that name. Write \
                 an absolute path, or begin with ./ if you mean that"
            )));
        }
        std::path::absolute(path).map_err(|error| {
            invalid(format!("'{}' cannot be the path of a storage: {error}", path.display()))
        })
    }

    /// Experimental: a storage in the folder `root` of your own file system. Its files are the same
    /// as with [`at`](DirectoryStorage::at). This call does not touch the folder, which must exist,
    /// durably, when it is first used. The adaptor is dropped with the storage.
    ///
    /// **Errors**: `InvalidArgument` for an empty root; `Io` if the system has no random numbers.
    pub fn on(adaptor: impl FileSystemAdaptor, root: &str) -> Result<DirectoryStorage> {
        if root.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "the root of a storage is empty"));
        }
        // An adaptor need not create files exclusively, so each storage has numbers of its own.
        #[expect(clippy::disallowed_methods, reason = "the simulator has no adaptor")]
        let first_file = getrandom::u64().map_err(|error| {
            Error::rejected(Code::Io, format!("the system has no random numbers: {error}"))
        })?;
        let disk = AdaptedDisk { adaptor: Arc::new(adaptor), root: root.to_string() };
        let storage = DirectoryStorage::open(Arc::new(disk), 0)?;
        Ok(DirectoryStorage { next_file: first_file.into(), ..storage })
    }

    /// Opens the storage at the root of `disk`. Several nodes and processes may use it
    /// concurrently. `put` leaves `free_bytes_min` bytes of the disk free.
    ///
    /// A crash may leave files whose names end in `.new`. They can be deleted while the storage
    /// is not in use.
    #[doc(hidden)]
    pub fn open(disk: Arc<dyn Disk>, free_bytes_min: u64) -> Result<DirectoryStorage> {
        Ok(DirectoryStorage {
            disk,
            folder: None,
            free_bytes_min,
            is_exclusive: false,
            check_owner: Box::new(|| Ok(())),
            next_file: Default::default(),
            unsynced: Default::default(),
        })
    }

    /// Like `open`, but for a node's snapshot directory, which has no other users. Deletes files
    /// that a crash left half written.
    #[doc(hidden)]
    pub fn open_exclusively(disk: Arc<dyn Disk>, free_bytes_min: u64) -> Result<DirectoryStorage> {
        let storage = DirectoryStorage::open(disk, free_bytes_min)?;
        let storage = DirectoryStorage { is_exclusive: true, ..storage };
        storage.check_not_linked(Path::new(FILES))?;
        for folder in FOLDERS.map(Path::new) {
            storage.check_not_linked(folder)?;
            let listed = storage.list_folder(folder)?;
            storage.sync_later(folder, &listed);
            for name in listed {
                let path = folder.join(&name);
                if name.ends_with(NEW) {
                    storage.on_disk("delete", &path, storage.disk.delete(&path))?;
                } else if let Some(name) = name.strip_suffix(UNSYNCED) {
                    storage.keep_unsynced(&folder.join(name))?;
                }
            }
        }
        Ok(storage)
    }

    /// Makes every put, removal, sync and listing fail while `check` does. Snapshots written in
    /// place of an unmounted disk would be hidden later, when the log no longer has their entries.
    pub(crate) fn owned(
        self,
        check: impl Fn() -> Result<()> + Send + Sync + 'static,
    ) -> DirectoryStorage {
        DirectoryStorage { check_owner: Box::new(check), ..self }
    }

    /// The process that put the `listed` objects may have died before syncing their names, and the
    /// caller may rely on them.
    fn sync_later(&self, folder: &Path, listed: &[String]) {
        if !listed.is_empty() {
            self.unsynced.lock().folders.insert(folder.to_path_buf());
        }
    }

    /// Syncs an unsynced block and gives it its final name, unless a power cut has torn it. An
    /// intact file of that name may already exist.
    fn keep_unsynced(&self, path: &Path) -> Result<()> {
        let unsynced = unsynced_path(path);
        let mut content = Buffer::default();
        let file = self.disk.open(&unsynced, OpenMode::ReadWrite);
        let file = self.on_disk("open", &unsynced, file)?;
        let is_read = self.read_file(&unsynced, &*file, &mut content).is_ok();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let hash = BlockHash::parse(name);
        if is_read && hash.is_some_and(|hash| unpack(&mut content, &hash, BLOCK_BYTES_MAX)) {
            return self.sync_block(path, &*file);
        }
        self.on_disk("delete", &unsynced, self.disk.delete(&unsynced))
    }

    /// Creates the temporary file for an object.
    fn create(&self, name: &str) -> Result<(PathBuf, Arc<dyn File>)> {
        loop {
            let number = self.next_file.fetch_add(1, Ordering::Relaxed);
            let new = PathBuf::from(format!("{name}.{number}{NEW}"));
            match self.disk.open(&new, OpenMode::CreateNew) {
                // Another process is putting the same object, or died while doing so.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                created => return Ok((new.clone(), self.on_disk("create", &new, created)?)),
            }
        }
    }

    /// Writes the new file, and renames it to the object's name.
    fn write(&self, new: &Path, file: Arc<dyn File>, path: &Path, content: &[u8]) -> Result<()> {
        self.on_disk("write", new, direct::write_file(&*self.disk, new, &*file, content))?;
        if !self.is_synced_later(path) {
            self.on_disk("sync", new, file.sync())?;
            self.on_disk("close", new, file.close())?;
            return self.on_disk("rename", new, self.disk.rename(new, path));
        }
        // Hold the lock, so that a concurrent sync cannot give the block's final name to a file
        // that it has not synced.
        let mut unsynced = self.unsynced.lock();
        self.on_disk("rename", new, self.disk.rename(new, &unsynced_path(path)))?;
        unsynced.blocks.insert(path.to_path_buf(), (file, content.len()));
        let bytes: usize = unsynced.blocks.values().map(|(_, bytes)| bytes).sum();
        if unsynced.blocks.len() < UNSYNCED_FILES_MAX && bytes < UNSYNCED_BYTES_MAX {
            return Ok(());
        }
        let synced = self.sync_blocks(&mut unsynced);
        if let Err(error) = &synced {
            unsynced.failure = Some(error.clone());
        }
        synced
    }

    /// Makes blocks durable, and gives them their final names. The renames come after all syncs,
    /// because a sync waits for every earlier rename.
    fn sync_blocks(&self, unsynced: &mut Unsynced) -> Result<()> {
        let mut result = Ok(());
        let mut synced = Vec::new();
        for (path, (file, _)) in std::mem::take(&mut unsynced.blocks) {
            if result.is_ok() {
                result = self.on_disk("sync", &unsynced_path(&path), file.sync());
            }
            if result.is_ok() {
                synced.push(path);
            } else {
                // It is unknown what is durable, and a second sync could succeed even though data
                // was lost, so delete the block.
                let _ = self.disk.delete(&unsynced_path(&path));
            }
        }
        for path in synced {
            let unsynced = unsynced_path(&path);
            let renamed = self.on_disk("rename", &unsynced, self.disk.rename(&unsynced, &path));
            result = result.and(renamed);
        }
        result
    }

    /// Makes the content of a block durable, and gives it its final name.
    fn sync_block(&self, path: &Path, file: &dyn File) -> Result<()> {
        let unsynced = unsynced_path(path);
        self.on_disk("sync", &unsynced, file.sync())?;
        self.on_disk("rename", &unsynced, self.disk.rename(&unsynced, path))
    }

    fn is_synced_later(&self, path: &Path) -> bool {
        self.is_exclusive && is_block(path)
    }

    /// Opens the file of an object, if there is one.
    fn open_object(&self, path: &Path) -> Result<Option<Arc<dyn File>>> {
        let unsynced = self.is_synced_later(path).then(|| unsynced_path(path));
        for path in unsynced.as_deref().into_iter().chain([path]) {
            match self.disk.open(path, OpenMode::Read) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                opened => return self.on_disk("open", path, opened).map(Some),
            }
        }
        Ok(None)
    }

    fn read_file(&self, path: &Path, file: &dyn File, content: &mut Vec<u8>) -> Result<()> {
        // Direct I/O opens a file for writing, which the reader of an archive must not.
        let fits = if self.is_exclusive {
            direct::read_file(&*self.disk, path, file, content, OBJECT_BYTES_MAX)
        } else {
            file.read_all(content, OBJECT_BYTES_MAX)
        };
        if self.on_disk("read", path, fits)? {
            return Ok(());
        }
        let path = self.disk.display(path);
        let message = format!("{path} is damaged: it has more bytes than any object");
        Err(Error::rejected(Code::Corrupted, message))
    }

    /// Returns whether the file existed.
    fn delete(&self, path: &Path) -> Result<bool> {
        match self.disk.delete(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            deleted => self.on_disk("delete", path, deleted).map(|()| true),
        }
    }

    fn list_folder(&self, folder: &Path) -> Result<Vec<String>> {
        match self.disk.list(folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            listed => self.on_disk("list", folder, listed),
        }
    }

    fn is_link(&self, path: &Path) -> Result<bool> {
        self.on_disk("examine", path, self.disk.is_link(path))
    }

    fn check_not_linked(&self, folder: &Path) -> Result<()> {
        for path in folder.ancestors().filter(|path| !path.as_os_str().is_empty()) {
            if self.is_link(path)? {
                let message = format!(
                    "{} is a symbolic link, so its files may belong to another storage: replace \
                     it with a copy of the folder that it points to",
                    self.disk.display(path)
                );
                return Err(Error::rejected(Code::InvalidArgument, message));
            }
        }
        Ok(())
    }

    /// Whether `path` is a folder. Blocks are numerous and never folders, so they are not checked.
    fn is_folder(&self, path: &Path) -> Result<bool> {
        use io::ErrorKind::{NotADirectory, NotFound, PermissionDenied};
        if is_block(path) || self.is_link(path)? {
            return Ok(false);
        }
        // Any other error must fail the listing, which would otherwise lack the folder's objects.
        match self.disk.list(path) {
            Err(error) if error.kind() == NotADirectory => Ok(false),
            // What has been deleted meanwhile passes for an empty folder, and so is not listed.
            Err(error) if error.kind() == NotFound => {
                self.on_disk("examine", path, self.disk.exists(path)).map(|exists| !exists)
            }
            Err(error) if error.kind() == PermissionDenied && !is_of_archive(path) => Ok(false),
            listed => self.on_disk("list", path, listed).map(|_| true),
        }
    }

    /// Adds the action and the path to the error of a disk operation.
    fn on_disk<T>(&self, action: &str, path: &Path, result: io::Result<T>) -> Result<T> {
        result.map_err(|error| Error::from_io(action, self.disk.display(path), &error))
    }
}

/// Fails unless `bytes` more fit on the disk, and leave `free_bytes_min`.
pub(super) fn check_space(disk: &dyn Disk, free_bytes_min: u64, bytes: usize) -> Result<()> {
    let root = || disk.display(Path::new(""));
    let available = disk
        .available_bytes()
        .map_err(|error| Error::from_io("ask for the free space of", root(), &error))?;
    if available >= free_bytes_min.saturating_add(bytes as u64) {
        return Ok(());
    }
    let message = format!(
        "a snapshot does not fit into {}: {available} bytes are free, its next part needs \
         {bytes}, and {free_bytes_min} must stay free; free space there",
        root()
    );
    Err(Error::rejected(Code::NoSpace, message))
}

fn unsynced_path(path: &Path) -> PathBuf {
    PathBuf::from(format!("{}{UNSYNCED}", path.display()))
}

/// One slash is enough, because the path types of some languages drop the second. A single letter
/// is a drive of Windows.
fn scheme_of(address: &str) -> Option<&str> {
    let (scheme, _) = address.split_once(":/")?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte);
    (scheme.len() > 1 && scheme.bytes().all(is_allowed)).then_some(scheme)
}

/// What a shell, `scp` or Windows would have understood in the first part of a path.
fn mistake_in(address: &str) -> Option<&'static str> {
    let first = address.split(std::path::is_separator).next().unwrap_or_default();
    let is_drive = |host: &str| host.len() == 1;
    if first.starts_with(['~', '%']) || first.contains('$') {
        Some("begins with `~` or a variable, which only a shell expands")
    } else if first.starts_with(|it: char| it.is_whitespace() || "\"'`".contains(it)) {
        Some("begins with a quote or a space")
    } else if address.starts_with("s3//") {
        Some("lacks the colon of s3://")
    } else if first.starts_with('\\') || first.split_once(':').is_some_and(|it| !is_drive(it.0)) {
        Some("names a host, whose folder must be mounted")
    } else {
        None
    }
}

/// Whether an archive may have made this folder, unlike `lost+found`.
fn is_of_archive(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    path.starts_with(ARCHIVE)
        && (name == ARCHIVE || name.starts_with(|it: char| it.is_ascii_digit()))
}

fn is_block(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| BlockHash::parse(name).is_some())
}

impl Storage for DirectoryStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        (self.check_owner)()?;
        let path = Path::new(name);
        let folder = path.parent().unwrap_or(Path::new(""));
        self.on_disk("create", folder, self.disk.create_dir(folder))?;
        check_space(&*self.disk, self.free_bytes_min, content.len())?;
        let (new, file) = self.create(name)?;
        let written = self.write(&new, file, path, content);
        if written.is_err() {
            // Report the first error. `open_exclusively` cleans up a file that cannot
            // be deleted now.
            let _ = self.disk.delete(&new);
        }
        self.unsynced.lock().folders.insert(folder.to_path_buf());
        written
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let path = Path::new(name);
        let Some(file) = self.open_object(path)? else { return Ok(false) };
        self.read_file(path, &*file, content)?;
        self.on_disk("close", path, file.close())?;
        Ok(true)
    }

    fn remove(&self, name: &str) -> Result<()> {
        (self.check_owner)()?;
        let path = Path::new(name);
        let mut unsynced = self.unsynced.lock();
        // Its space is freed only when the file is closed.
        unsynced.blocks.remove(path);
        let was_unsynced = self.is_synced_later(path) && self.delete(&unsynced_path(path))?;
        if self.delete(path)? || was_unsynced {
            unsynced.folders.extend(path.parent().map(Path::to_path_buf));
            if path.starts_with(ARCHIVE) {
                // Those of the chain and of its formation.
                unsynced.shrunk_folders.extend(path.ancestors().skip(1).take(2).map(PathBuf::from));
            }
            return Ok(());
        }
        // The object may only be hidden.
        (self.check_owner)()
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let top = prefix.trim_end_matches('/');
        if !self.is_exclusive {
            // A folder that cannot even be created is out of order, and must not pass for empty.
            // For an archive, that includes a bare mount point.
            let root = Path::new(if Path::new(top).starts_with(ARCHIVE) { ARCHIVE } else { "" });
            (self.check_owner)()?;
            self.on_disk("create", root, self.disk.create_dir(root))?;
        }
        self.check_not_linked(Path::new(top))?;
        let mut names = Vec::new();
        let mut folders = vec![top.to_string()];
        while let Some(folder) = folders.pop() {
            let listed = self.list_folder(Path::new(&folder))?;
            // Whoever relies on the objects of a folder lists that very folder.
            if !self.is_exclusive && folder == top {
                self.sync_later(Path::new(&folder), &listed);
            }
            for name in listed {
                let name = if folder.is_empty() { name } else { format!("{folder}/{name}") };
                if let Some(folder) = name.strip_suffix('/') {
                    folders.push(folder.to_string());
                } else if !self.disk.marks_folders() && self.is_folder(Path::new(&name))? {
                    folders.push(name);
                } else if !name.ends_with(NEW) {
                    names.push(name.strip_suffix(UNSYNCED).map_or(name.clone(), str::to_string));
                }
            }
        }
        (self.check_owner)()?;
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn sync(&self) -> Result<()> {
        // Hold the lock throughout: another thread's objects must be durable when its own
        // sync returns.
        let mut unsynced = self.unsynced.lock();
        let earlier = unsynced.failure.take();
        let synced = self.sync_blocks(&mut unsynced);
        (self.check_owner)().and(earlier.map_or(synced, Err))?;
        let mut result = Ok(());
        while let Some(folder) = unsynced.folders.first() {
            match self.disk.sync_dir(folder) {
                // Any node may delete a chain. A backup lists its own after the sync.
                Err(error)
                    if error.kind() == io::ErrorKind::NotFound && folder.starts_with(ARCHIVE) => {}
                // Its objects are lost, which fails this call. Later calls do not depend on them.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    result = self.on_disk("sync", folder, Err(error));
                }
                synced => self.on_disk("sync", folder, synced)?,
            }
            unsynced.folders.pop_first();
        }
        while let Some(folder) = unsynced.shrunk_folders.pop_last() {
            // An empty folder that stays only makes the listings slower.
            let _ = self.disk.delete_empty_dir(&folder);
        }
        result
    }

    fn display(&self, name: &str) -> String {
        self.disk.display(Path::new(name))
    }

    fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;

    #[test]
    fn a_block_that_a_power_cut_has_torn_does_not_replace_a_whole_one() {
        let disk = Arc::new(MemoryDisk::new());
        let name = format!("blocks/{}", BlockHash::of(b"whole"));
        let open = || DirectoryStorage::open_exclusively(disk.clone(), 0).unwrap();
        let storage = open();
        storage.put(&name, b"whole").unwrap();
        storage.sync().unwrap();
        let torn = disk.open(&unsynced_path(Path::new(&name)), OpenMode::CreateNew).unwrap();
        torn.write_at(b"who", 0).unwrap();
        let mut content = Vec::new();
        assert!(open().get(&name, &mut content).unwrap());
        assert_eq!(content, b"whole");
    }
}
