//! An adaptor over one of the library's own disks, which asserts what the library promises to an
//! adaptor. The node tests of the core use it too.

use std::io;
use std::path::Path;
use std::sync::Arc;

use libraft::internals::disk::{Disk, File, OpenMode};
use libraft::{FileMode, FileSystemAdaptor, LogFileSystem, RandomAccessAdaptor};

const ROOT: &str = "adapted";
/// No read moves more.
const PIECE_BYTES: usize = 10_001;

struct Adaptor<D>(D);

pub fn adapted(disk: impl Disk) -> LogFileSystem {
    LogFileSystem::new(Adaptor(disk), ROOT).expect("the root is not empty")
}

fn inner(path: &str) -> &Path {
    Path::new(path).strip_prefix(ROOT).expect("a path begins with the root")
}

impl<D: Disk> FileSystemAdaptor for Adaptor<D> {
    type File = Arc<dyn File>;

    fn open(&self, path: &str, mode: FileMode) -> io::Result<Self::File> {
        let mode = if mode == FileMode::Read { OpenMode::Read } else { OpenMode::CreateNew };
        self.0.open(inner(path), mode)
    }

    fn read(&self, _: &mut Self::File, _: &mut [u8]) -> io::Result<usize> {
        panic!("a log reads only at offsets")
    }

    fn write(&self, _: &mut Self::File, _: &[u8]) -> io::Result<usize> {
        panic!("a log writes only at offsets")
    }

    fn sync(&self, file: &mut Self::File) -> io::Result<()> {
        file.sync()
    }

    fn close(&self, _: Self::File) -> io::Result<()> {
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        assert_eq!(inner(from).parent(), inner(to).parent());
        self.0.rename(inner(from), inner(to))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let is_folder = |name: &str| self.0.list(&inner(folder).join(name)).is_ok();
        let names = self.0.list(inner(folder))?.into_iter().rev();
        Ok(names.map(|name| if is_folder(&name) { name + "/" } else { name }).collect())
    }

    fn delete_file(&self, path: &str) -> io::Result<()> {
        self.0.delete(inner(path))
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.0.create_dir(inner(path))
    }

    fn sync_folder(&self, path: &str) -> io::Result<()> {
        self.0.sync_dir(inner(path))
    }
}

impl<D: Disk> RandomAccessAdaptor for Adaptor<D> {
    fn open_for_update(&self, path: &str) -> io::Result<Self::File> {
        self.0.open(inner(path), OpenMode::ReadWrite)
    }

    fn read_at(&self, file: &mut Self::File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let count = buffer.len().min(PIECE_BYTES);
        file.read_at(&mut buffer[..count], offset)
    }

    fn write_at(&self, file: &mut Self::File, data: &[u8], offset: u64) -> io::Result<()> {
        assert!(offset <= file.len()?, "a write leaves no hole");
        file.write_at(data, offset)
    }

    fn size(&self, file: &mut Self::File) -> io::Result<u64> {
        file.len()
    }

    fn truncate(&self, file: &mut Self::File, size_bytes: u64) -> io::Result<()> {
        assert!(size_bytes <= file.len()?, "a file only gets shorter");
        file.set_len(size_bytes)
    }
}
