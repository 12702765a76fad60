//! The real file system.

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use super::{Disk, File, OpenMode};
use crate::os::file::{self, Folder};
use crate::os::process::with_signals_blocked;

/// The size of each part that `write_steadily` submits, and how many parts may be in flight. A
/// concurrent sync has to wait for them.
const STEADY_BYTES: usize = 512 << 10;
const STEADY_PARTS: usize = 8;

/// A directory tree on the real file system. Only the owner can read the files and folders that it
/// creates.
#[derive(Clone, Debug)]
pub struct FileSystem {
    root: PathBuf,
    /// Whether the group of the root gets the new files and folders, if it may write there.
    is_shared: bool,
}

impl FileSystem {
    /// The folder need not exist; `create_dir("")` creates it.
    pub fn new(root: PathBuf) -> FileSystem {
        FileSystem { root, is_shared: false }
    }

    /// For a folder that the users of several hosts may share.
    pub fn shared_like_root(self) -> FileSystem {
        FileSystem { is_shared: true, ..self }
    }

    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        if path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
            Ok(self.root.join(path))
        } else {
            let message = format!("{} leaves the folder {}", path.display(), self.root.display());
            Err(io::Error::new(io::ErrorKind::InvalidInput, message))
        }
    }
}

impl Disk for FileSystem {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut options = file::private_options();
        options.read(true);
        match mode {
            OpenMode::Read => {}
            OpenMode::ReadWrite | OpenMode::Direct => {
                options.write(true);
            }
            OpenMode::CreateNew => {
                options.write(true).create_new(true);
            }
        }
        let is_direct = mode == OpenMode::Direct;
        let path = self.resolve(path)?;
        let opened = open_with(&mut options, is_direct, &path)?;
        if self.is_shared && mode == OpenMode::CreateNew {
            file::share_like_parent(&path, false);
        }
        Ok(Arc::new(SystemFile(opened)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(self.resolve(from)?, self.resolve(to)?)
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(self.resolve(path)?)
    }

    fn delete_dir(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(self.resolve(path)?)
    }

    fn delete_empty_dir(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir(self.resolve(path)?)
    }

    /// Syncs the parent of every folder that it creates. If a power cut removed the folder,
    /// everything in it would be lost too.
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        create_durably(&self.resolve(path)?, &self.root, self.is_shared)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        sync_folder(&self.resolve(path)?)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in file::list(&self.resolve(path)?)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.resolve(path)?.try_exists()
    }

    fn is_link(&self, path: &Path) -> io::Result<bool> {
        match fs::symlink_metadata(self.resolve(path)?) {
            Err(error) if super::is_missing(&error) => Ok(false),
            found => Ok(found?.is_symlink()),
        }
    }

    fn inode(&self, path: &Path) -> io::Result<Option<(u64, u64)>> {
        file::id_at(&self.resolve(path)?).map(Some)
    }

    /// Windows has no such method, since it cannot delete a name of a file that is in use.
    #[cfg(unix)]
    fn link(&self, path: &Path, target: &Path) -> io::Result<()> {
        fs::hard_link(self.resolve(path)?, target)?;
        // Some file systems in user space always report one name.
        if self.link_count(path).is_ok_and(|count| count > 1) {
            return Ok(());
        }
        fs::remove_file(target)?;
        Err(io::ErrorKind::Unsupported.into())
    }

    fn link_count(&self, path: &Path) -> io::Result<u64> {
        file::link_count(&self.resolve(path)?)
    }

    fn stop_copy_on_write(&self, folder: &Path) {
        if let Err(error) = self.resolve(folder).and_then(|it| file::stop_copy_on_write(&it)) {
            tracing::warn!(folder = self.display(folder), %error, "cannot turn off copy on write");
        }
    }

    fn still_copies_on_write(&self, path: &Path) -> bool {
        let copies = |path| file::copies_on_write(&self.resolve(path).ok()?);
        copies(path) == Some(true) && path.parent().and_then(copies) == Some(false)
    }

    fn available_bytes(&self) -> io::Result<u64> {
        file::available_bytes(&self.root)
    }

    fn display(&self, path: &Path) -> String {
        self.root.join(path).display().to_string()
    }
}

/// Opens a regular file, and rejects anything else. A symbolic link could point to a file that is
/// not ours, and opening a pipe could block forever.
pub fn open_regular(options: &mut fs::OpenOptions, path: &Path) -> io::Result<fs::File> {
    open_with(options, false, path)
}

fn open_with(options: &mut fs::OpenOptions, is_direct: bool, path: &Path) -> io::Result<fs::File> {
    let no_file = |what| Err(io::Error::new(io::ErrorKind::InvalidInput, what));
    let Some(file) = file::open_in_place(options, path, is_direct)? else {
        return no_file("it is a symbolic link, where a file should be");
    };
    if !file.metadata()?.is_file() {
        return no_file("it is not a regular file");
    }
    Ok(file)
}

/// Makes the directory entry of an existing folder durable. The program that created it may not
/// have synced it.
pub fn sync_name(folder: &Path) -> io::Result<()> {
    match folder.parent().map(sync_folder) {
        // A folder can be usable without read permission on its parent, which then
        // cannot be synced.
        Some(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced.unwrap_or(Ok(())),
    }
}

/// Folders above `root` may be shared with other users, and get the usual permissions.
fn create_durably(folder: &Path, root: &Path, is_shared: bool) -> io::Result<()> {
    if is_folder(folder)? {
        return Ok(());
    }
    let parent = match folder.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => return Err(io::ErrorKind::NotFound.into()),
    };
    create_durably(parent, root, is_shared)?;
    // Opened first: a later call would find the folder, and not sync its name.
    let parent = Folder::open(parent)?;
    let builder =
        if folder.starts_with(root) { file::private_folders() } else { fs::DirBuilder::new() };
    match builder.create(folder) {
        // Another thread may have created it meanwhile.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && is_folder(folder)? => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let message = format!("{} exists and is not a folder", folder.display());
            return Err(io::Error::new(io::ErrorKind::NotADirectory, message));
        }
        result => result?,
    }
    if is_shared {
        file::share_like_parent(folder, true);
    }
    parent.sync().inspect_err(|_| {
        let _ = fs::remove_dir(folder);
    })
}

fn is_folder(path: &Path) -> io::Result<bool> {
    match fs::metadata(path) {
        Err(error) if super::is_missing(&error) => Ok(false),
        metadata => Ok(metadata?.is_dir()),
    }
}

/// Makes the names in a folder durable.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    Folder::open(folder)?.sync()
}

struct SystemFile(fs::File);

impl File for SystemFile {
    fn inode(&self) -> io::Result<Option<(u64, u64)>> {
        file::id_of(&self.0).map(Some)
    }

    fn used_bytes(&self) -> io::Result<u64> {
        file::used_bytes(&self.0)
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match file::read_at(&self.0, &mut buffer[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        file::write_all_at(&self.0, buffer, offset)
    }

    fn write_steadily_at(&self, buffer: &[u8], start: u64) -> io::Result<()> {
        for (number, part) in buffer.chunks(STEADY_BYTES).enumerate() {
            let offset = start + (number * STEADY_BYTES) as u64;
            self.write_at(part, offset)?;
            file::write_back(&self.0, offset, STEADY_BYTES, false)?;
            if let Some(before) = offset.checked_sub((STEADY_PARTS * STEADY_BYTES) as u64) {
                file::write_back(&self.0, before, STEADY_BYTES, true)?;
            }
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn allocate(&self, offset: u64, length: u64) -> io::Result<()> {
        file::allocate(&self.0, offset, length)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        with_signals_blocked(|| self.0.set_len(length))
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(name: &str) -> PathBuf {
        let folder = std::env::temp_dir().join(format!("libraft-fs-{}-{name}", std::process::id()));
        let _ = fs::remove_dir_all(&folder);
        folder
    }

    #[test]
    fn a_file_is_written_read_renamed_and_deleted() {
        let root = folder("cycle");
        let disk = FileSystem::new(root.clone());
        disk.create_dir(Path::new("a/b")).unwrap();
        let file = disk.open(Path::new("a/b/x"), OpenMode::CreateNew).unwrap();
        file.allocate(0, 8192).unwrap();
        assert_eq!(file.len().unwrap(), 8192);
        file.write_at(b"hello", 4000).unwrap();
        file.sync().unwrap();
        let mut buffer = [0; 8];
        assert_eq!(file.read_at(&mut buffer, 8190).unwrap(), 2);
        assert_eq!(file.read_at(&mut buffer, 9000).unwrap(), 0);
        disk.rename(Path::new("a/b/x"), Path::new("a/y")).unwrap();
        disk.sync_dir(Path::new("a")).unwrap();
        assert_eq!(disk.list(Path::new("a")).unwrap(), ["b", "y"]);
        let file = disk.open(Path::new("a/y"), OpenMode::Read).unwrap();
        assert_eq!(file.read_at(&mut buffer[..5], 4000).unwrap(), 5);
        assert_eq!(&buffer[..5], b"hello");
        disk.delete(Path::new("a/y")).unwrap();
        assert!(!disk.exists(Path::new("a/y")).unwrap());
        assert!(disk.available_bytes().unwrap() > 0);
        disk.delete_dir(Path::new("a")).unwrap();
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    #[cfg(unix)]
    fn what_is_no_regular_file_is_refused_and_left_alone() {
        let root = folder("irregular");
        let disk = FileSystem::new(root.clone());
        disk.create_dir(Path::new("folder")).unwrap();
        fs::write(root.join("victim"), "precious").unwrap();
        std::os::unix::fs::symlink(root.join("victim"), root.join("link")).unwrap();
        assert!(
            std::process::Command::new("mkfifo").arg(root.join("pipe")).status().unwrap().success()
        );
        for (name, reason) in [("link", "symbolic link"), ("pipe", "not a regular file")] {
            for mode in [OpenMode::Read, OpenMode::ReadWrite] {
                let error = disk.open(Path::new(name), mode).err().unwrap();
                assert!(error.to_string().contains(reason), "{name}: {error}");
            }
        }
        let error = disk.open(Path::new("folder"), OpenMode::Read).err().unwrap();
        assert!(error.to_string().contains("not a regular file"), "{error}");
        let error = disk.create_dir(Path::new("victim/below")).err().unwrap();
        assert!(error.to_string().contains("victim exists and is not a folder"), "{error}");
        assert_eq!(fs::read(root.join("victim")).unwrap(), b"precious");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn a_path_that_leaves_the_folder_is_refused() {
        let disk = FileSystem::new(folder("leave"));
        for path in ["../x", "/etc/passwd", "a/../../x"] {
            let error = disk.open(Path::new(path), OpenMode::Read).err().unwrap();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput, "{path}");
        }
    }

    #[test]
    fn what_is_missing_is_reported_as_not_found_and_what_exists_is_not_created_again() {
        let root = folder("missing");
        let disk = FileSystem::new(root.clone());
        disk.create_dir(Path::new("")).unwrap();
        let missing = Path::new("missing");
        let kind = |error: io::Error| error.kind();
        let not_found = io::ErrorKind::NotFound;
        assert_eq!(disk.open(missing, OpenMode::ReadWrite).err().map(kind), Some(not_found));
        assert_eq!(disk.list(missing).err().map(kind), Some(not_found));
        disk.open(missing, OpenMode::CreateNew).unwrap();
        let again = disk.open(missing, OpenMode::CreateNew).err().map(kind);
        assert_eq!(again, Some(io::ErrorKind::AlreadyExists));
        fs::remove_dir_all(root).unwrap();
    }
}
