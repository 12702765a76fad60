//! Folders in snapshots: for machines that keep their state in files, such as the checkpoint of a
//! database.
//!
//! `docs/internals/formats.md` describes the bytes. They are self-delimiting, so a snapshot may
//! have other data before and after them.

use std::fs::{self, File};
use std::io::{self, BufRead, Read, Write};
use std::path::{Path, PathBuf};

use super::{SnapshotReader, SnapshotWriter};
use crate::diagnostics::printable::printable;
use crate::disk::sync_folder;
use crate::os::file::{RESERVED_CHARACTERS, private_folders, private_options};
use crate::os::process::with_signals_blocked;

/// The first bytes, with the version of the format.
const MAGIC: &[u8; 8] = b"lrfold\0\x01";
const END: u8 = 0;
const FOLDER: u8 = 1;
const FILE: u8 = 2;
/// The maximum length of a name, including its parent folders. Linux allows no longer paths.
const NAME_BYTES_MAX: usize = 4096;
const COPY_BYTES: usize = 256 << 10;

/// Writes the names and contents of all files and folders in `folder`, sorted by name, so that
/// equal folders give equal bytes. Owners, permissions and times are not written. Nothing in the
/// folder may change meanwhile.
///
/// **Errors**: those of the disk and of `writer`; `Unsupported` for what is neither a file nor a
/// folder, such as a symbolic link, and for a name that is not Unicode.
pub fn write_folder(writer: &mut (impl SnapshotWriter + ?Sized), folder: &Path) -> io::Result<()> {
    writer.announce_files(&at(folder, "list", file_lengths(folder))?)?;
    writer.write_all(MAGIC)?;
    write_entries(writer, folder, "", &mut vec![0; COPY_BYTES])?;
    writer.write_all(&[END])
}

fn file_lengths(folder: &Path) -> io::Result<Vec<u64>> {
    let mut lengths = Vec::new();
    let mut folders = vec![folder.to_path_buf()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                folders.push(entry.path());
            } else {
                lengths.push(metadata.len());
            }
        }
    }
    Ok(lengths)
}

fn write_entries(
    writer: &mut (impl Write + ?Sized),
    folder: &Path,
    prefix: &str,
    buffer: &mut [u8],
) -> io::Result<()> {
    let listed = at(folder, "list", fs::read_dir(folder))?;
    let mut names = Vec::new();
    for entry in listed {
        let name = at(folder, "list", entry)?.file_name().into_string().map_err(|name| {
            let message = format!("the name {name:?} in {} is not Unicode", folder.display());
            io::Error::new(io::ErrorKind::Unsupported, message)
        });
        names.push(name?);
    }
    names.sort();
    for name in names {
        let path = folder.join(&name);
        let name = format!("{prefix}{name}");
        let metadata = at(&path, "read", fs::symlink_metadata(&path))?;
        if metadata.is_dir() {
            write_head(writer, FOLDER, &name)?;
            write_entries(writer, &path, &format!("{name}/"), buffer)?;
        } else if metadata.is_file() {
            write_head(writer, FILE, &name)?;
            writer.write_all(&metadata.len().to_le_bytes())?;
            write_content(writer, &path, metadata.len(), buffer)?;
        } else {
            let message = format!("{} is neither a file nor a folder", path.display());
            return Err(io::Error::new(io::ErrorKind::Unsupported, message));
        }
    }
    Ok(())
}

fn write_head(writer: &mut (impl Write + ?Sized), kind: u8, name: &str) -> io::Result<()> {
    if name.len() > NAME_BYTES_MAX {
        let message = format!("a name of {} bytes is too long: {name:?}", name.len());
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    writer.write_all(&[kind])?;
    writer.write_all(&(name.len() as u16).to_le_bytes())?;
    writer.write_all(name.as_bytes())
}

fn write_content(
    writer: &mut (impl Write + ?Sized),
    path: &Path,
    length: u64,
    buffer: &mut [u8],
) -> io::Result<()> {
    let mut file = at(path, "open", File::open(path))?;
    let mut left = length;
    while left > 0 {
        let wanted = buffer.len().min(usize::try_from(left).unwrap_or(usize::MAX));
        let read = at(path, "read", file.read(&mut buffer[..wanted]))?;
        if read == 0 {
            let message = format!("{} became shorter while it was saved", path.display());
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
        }
        writer.write_all(&buffer[..read])?;
        left -= read as u64;
    }
    Ok(())
}

/// Creates `folder` with what [`write_folder`] wrote. All of it is durable on return. The folder
/// must be empty, or not exist yet. After an error, delete what is in it and start again. Only the
/// user may read what is created.
///
/// The files of an on-disk state are hard-linked where possible, and copied otherwise. Either way
/// they belong to the state machine. A restore can be interrupted, so read into a temporary folder,
/// rename it, and delete a leftover one in `open`. See `docs/concepts/snapshots.md`.
///
/// **Errors**: those of the disk and of `reader`; `InvalidData` if these are not the bytes of a
/// folder, or if a name would escape it.
pub fn read_folder(reader: &mut SnapshotReader, folder: &Path) -> io::Result<()> {
    let created = missing_folders(folder);
    at(folder, "create", private_folders().recursive(true).create(folder))?;
    if at(folder, "list", fs::read_dir(folder))?.next().is_some() {
        let message =
            format!("{} is not empty: a snapshot needs a folder of its own", folder.display());
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, message));
    }
    let mut magic = [0; MAGIC.len()];
    reader.read_exact(&mut magic)?;
    if magic != *MAGIC {
        return Err(invalid("no folder was written at this place of the snapshot"));
    }
    let mut folders = vec![folder.to_path_buf()];
    let mut buffer = vec![0; COPY_BYTES];
    loop {
        let mut kind = [0];
        reader.read_exact(&mut kind)?;
        match kind[0] {
            END => break,
            FOLDER => {
                let path = folder.join(read_name(reader)?);
                at(&path, "create", private_folders().create(&path))?;
                folders.push(path);
            }
            FILE => {
                let path = folder.join(read_name(reader)?);
                read_content(reader, &path, &mut buffer)?;
            }
            other => return Err(invalid(format!("a folder cannot hold anything of kind {other}"))),
        }
    }
    // A folder's directory entry is in its parent.
    let parents = created.iter().filter_map(|folder| folder.parent()).chain(folder.parent());
    for folder in folders.iter().rev().map(PathBuf::as_path).chain(parents) {
        // The parent of a relative path of one name.
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        at(folder, "sync", sync_folder(folder))?;
    }
    Ok(())
}

/// The folder and those of its ancestors that do not exist yet.
fn missing_folders(folder: &Path) -> Vec<&Path> {
    folder.ancestors().take_while(|path| !path.as_os_str().is_empty() && !path.exists()).collect()
}

/// Reads a name, and refuses one that would escape the folder.
fn read_name(reader: &mut SnapshotReader) -> io::Result<PathBuf> {
    let mut length = [0; 2];
    reader.read_exact(&mut length)?;
    let length = usize::from(u16::from_le_bytes(length));
    if length > NAME_BYTES_MAX {
        return Err(invalid(format!("a name of {length} bytes is too long")));
    }
    let mut name = vec![0; length];
    reader.read_exact(&mut name)?;
    let name = String::from_utf8(name).map_err(|_| invalid("a name is not UTF-8"))?;
    let shown = || printable(&name, NAME_BYTES_MAX);
    if name.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(invalid(format!("the name {:?} leads out of the folder", shown())));
    }
    if name.contains(RESERVED_CHARACTERS) {
        return Err(invalid(format!("this system does not allow the name {:?}", shown())));
    }
    Ok(name.split('/').collect())
}

fn read_content(reader: &mut SnapshotReader, path: &Path, buffer: &mut [u8]) -> io::Result<()> {
    let mut length = [0; 8];
    reader.read_exact(&mut length)?;
    let mut left = u64::from_le_bytes(length);
    if reader.link(left, path) {
        // Its content is durable already.
        return Ok(());
    }
    let mut file = at(path, "create", private_options().write(true).create_new(true).open(path))?;
    while left > 0 {
        let wanted = buffer.len().min(usize::try_from(left).unwrap_or(usize::MAX));
        reader.read_exact(&mut buffer[..wanted])?;
        at(path, "write", with_signals_blocked(|| file.write_all(&buffer[..wanted])))?;
        left -= wanted as u64;
    }
    at(path, "sync", file.sync_all())
}

/// Finds the contents of files in a stream that passes by in pieces. Other data may look like a
/// folder, so what it finds proves nothing.
#[derive(Clone, Default)]
pub(crate) struct FolderScanner {
    /// How many folders have begun.
    folder_count: u64,
    is_in_folder: bool,
    /// In a folder, what has passed of the next item's head. Outside, the last bytes.
    head: Vec<u8>,
    file: Option<ScannedFile>,
}

#[derive(Clone, Copy)]
pub(crate) struct ScannedFile {
    /// A hash of the folder's number and the file's name, which is the same in the next snapshot.
    pub key: u64,
    pub bytes: u64,
    /// How much of it has passed.
    pub offset: u64,
}

impl FolderScanner {
    /// The file to whose content the next byte belongs.
    pub fn file(&self) -> Option<ScannedFile> {
        self.file
    }

    /// Passes `bytes` up to where the content of a file begins or ends, and returns their number.
    pub fn advance(&mut self, bytes: &[u8]) -> usize {
        if let Some(file) = &mut self.file {
            let count = (file.bytes - file.offset).min(bytes.len() as u64);
            file.offset += count;
            self.file.take_if(|file| file.offset == file.bytes);
            return count as usize;
        }
        let mut rest = bytes;
        while !rest.is_empty() && self.file.is_none() {
            let count =
                if self.is_in_folder { self.pass_head(rest) } else { self.pass_other(rest) };
            rest = &rest[count..];
        }
        bytes.len() - rest.len()
    }

    fn pass_other(&mut self, bytes: &[u8]) -> usize {
        let count = { bytes }.skip_until(MAGIC[MAGIC.len() - 1]).unwrap_or(bytes.len());
        self.head.extend_from_slice(&bytes[count.saturating_sub(MAGIC.len())..count]);
        self.head.drain(..self.head.len().saturating_sub(MAGIC.len()));
        if self.head == MAGIC {
            self.head.clear();
            self.is_in_folder = true;
            self.folder_count += 1;
        }
        count
    }

    fn pass_head(&mut self, bytes: &[u8]) -> usize {
        let count = (head_bytes(&self.head) - self.head.len()).min(bytes.len());
        self.head.extend_from_slice(&bytes[..count]);
        if self.head.len() < head_bytes(&self.head) {
            return count;
        }
        match (self.head[0], self.head.split_last_chunk()) {
            (FOLDER, _) => {}
            (FILE, Some((name, length))) => {
                let mut key = [0; 8];
                let mut hasher = blake3::Hasher::new();
                hasher.update(&self.folder_count.to_le_bytes()).update(name);
                hasher.finalize_xof().fill(&mut key);
                let bytes = u64::from_le_bytes(*length);
                let file = ScannedFile { key: u64::from_le_bytes(key), bytes, offset: 0 };
                self.file = (bytes > 0).then_some(file);
            }
            _ => self.is_in_folder = false,
        }
        self.head.clear();
        count
    }
}

/// The length of an item up to its content, as far as its first bytes tell.
fn head_bytes(head: &[u8]) -> usize {
    match *head {
        [FOLDER, low, high, ..] => 3 + usize::from(u16::from_le_bytes([low, high])),
        [FILE, low, high, ..] => 3 + usize::from(u16::from_le_bytes([low, high])) + 8,
        [FOLDER | FILE, ..] => 3,
        _ => 1,
    }
}

fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// Adds the action and the path to the error of a disk operation.
fn at<T>(path: &Path, action: &str, result: io::Result<T>) -> io::Result<T> {
    result.map_err(|error| {
        // The name may come from a snapshot.
        let path = printable(&path.to_string_lossy(), NAME_BYTES_MAX);
        io::Error::new(error.kind(), format!("cannot {action} {path}: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scratch(name: &str) -> PathBuf {
        let path =
            std::env::temp_dir().join(format!("libraft-folder-{}-{name}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        fs::create_dir_all(&path).unwrap();
        path
    }

    fn written(folder: &Path) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_folder(&mut bytes, folder).unwrap();
        bytes
    }

    fn reader_of(stream: &[u8]) -> SnapshotReader {
        SnapshotReader::new(Default::default(), io::Cursor::new(stream.to_vec()))
    }

    /// A folder with one entry, as `write_folder` would write it.
    fn entry(kind: u8, name: &str, content: &[u8]) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        bytes.push(kind);
        bytes.extend((name.len() as u16).to_le_bytes());
        bytes.extend(name.as_bytes());
        bytes.extend(content);
        bytes.push(END);
        bytes
    }

    #[test]
    fn a_folder_comes_back_as_it_was_and_leaves_the_rest_of_the_stream_alone() {
        let root = scratch("round");
        let from = root.join("from");
        let to = root.join("to");
        fs::create_dir_all(from.join("sub/empty")).unwrap();
        fs::write(from.join("sub/big"), vec![7; COPY_BYTES + 1]).unwrap();
        fs::write(from.join("a"), b"").unwrap();
        let mut stream = written(&from);
        stream.extend(b"rest");
        let mut reader = reader_of(&stream);
        read_folder(&mut reader, &to).unwrap();
        assert_eq!(io::read_to_string(reader).unwrap(), "rest");
        assert_eq!(fs::read(to.join("sub/big")).unwrap(), vec![7; COPY_BYTES + 1]);
        assert!(to.join("sub/empty").is_dir());
        assert_eq!(written(&to), written(&from));

        let again = read_folder(&mut reader_of(&stream), &to).unwrap_err();
        assert!(again.to_string().contains("is not empty"), "{again}");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn the_bytes_are_the_same_on_every_system() {
        let root = scratch("portable");
        fs::create_dir_all(root.join("a/\u{fc}")).unwrap();
        assert_eq!(written(&root), b"lrfold\0\x01\x01\x01\0a\x01\x04\0a/\xc3\xbc\0");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn a_name_that_leaves_the_folder_is_refused_and_nothing_is_written_outside() {
        let root = scratch("names");
        let absolute = root.join("outside").display().to_string();
        for name in ["../outside", "a/../../outside", ".", "", &absolute] {
            let stream = entry(FILE, name, &[0; 8]);
            let error = read_folder(&mut reader_of(&stream), &root.join("inside")).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{name}: {error}");
        }
        assert!(!root.join("outside").exists());
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    #[cfg(unix)]
    fn what_is_neither_file_nor_folder_is_refused_by_name() {
        let root = scratch("link");
        std::os::unix::fs::symlink("/etc/passwd", root.join("link")).unwrap();
        let error = write_folder(&mut Vec::new(), &root).unwrap_err();
        assert!(error.to_string().contains("link is neither a file nor a folder"), "{error}");
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn a_stream_that_ends_early_or_lies_about_a_length_is_an_error() {
        let root = scratch("short");
        let lie = entry(FILE, "file", &u64::MAX.to_le_bytes());
        for (number, stream) in [&lie[..], &lie[..4], b"something else"].iter().enumerate() {
            let folder = root.join(number.to_string());
            assert!(read_folder(&mut reader_of(stream), &folder).is_err());
        }
        fs::remove_dir_all(root).unwrap();
    }
}
