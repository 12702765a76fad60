//! Snapshots: read or write a state machine's state.

use std::ffi::{c_char, c_void};
use std::io::{self, Read, Write};
use std::mem::MaybeUninit;

use libraft::internals::folder;
use libraft::internals::lock::Mutex;
use libraft::machine::{SnapshotInfo, SnapshotReader, SnapshotWriter};
use libraft::{Code, Error, Result};

use crate::base::error::libraft_error;
use crate::boundary::{self, Out};
use crate::handle;

/// Takes the state that save_snapshot writes. Valid until the request is answered. Its functions
/// may wait for the disk or the network, also in the callback. If one fails, answer with its code.
pub struct libraft_snapshot_writer;

/// Yields the state that restore_snapshot reads. Valid until the request is answered. Its functions
/// may wait for the disk or the network, also in the callback. If one fails, answer with its code.
pub struct libraft_snapshot_reader;

/// Writes the next `data_len` bytes of the state. The function either takes all of them or fails.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_writer_write(
    writer: *mut libraft_snapshot_writer,
    data: *const c_void,
    data_len: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let data = boundary::bytes(data, data_len, "data")?;
            handle::get(writer)?.write(data)
        })
    }
}

/// Returns 1 if the state is not kept, but only compared with those of other members: see the
/// option `state_comparison_interval_ms`. A state machine that always has a hash of its state may
/// then write that in place of the state. Returns 0 otherwise, and if `writer` is NULL or not a
/// valid handle.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_writer_is_comparison(
    writer: *const libraft_snapshot_writer,
) -> i32 {
    boundary::value(0, || {
        handle::get(writer).is_ok_and(|writer| writer.0.lock().is_comparison()).into()
    })
}

/// Writes the names and contents of all files and folders below the folder `path`, such as a
/// checkpoint of a database. libraft_snapshot_reader_read_folder creates them again. The state may
/// have other parts before and after. Nothing in the folder may change meanwhile. Owners,
/// permissions and times are not written. Fails with LIBRAFT_ERR_UNSUPPORTED for what is neither a
/// file nor a folder, such as a symbolic link.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_writer_write_folder(
    writer: *mut libraft_snapshot_writer,
    path: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let path = boundary::required_path(path, "path")?;
            let writer = handle::get(writer)?;
            let written = folder::write_folder(&mut **writer.0.lock(), &path);
            written.map_err(|error| stream_error(error, "write a folder to the snapshot"))
        })
    }
}

/// Fills `buffer` with the next `capacity` bytes of the state. `*length` is the number of bytes
/// that were read, which is less than `capacity` only if the state has ended. Check it: the end of
/// the state is not an error.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_reader_read(
    reader: *mut libraft_snapshot_reader,
    buffer: *mut c_void,
    capacity: usize,
    length: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let length = Out::required(length, "length")?;
            if buffer.is_null() || capacity == 0 || capacity > isize::MAX as usize {
                return Err(boundary::invalid("buffer is NULL or has no capacity"));
            }
            let buffer = std::slice::from_raw_parts_mut(buffer.cast(), capacity);
            length.set(handle::get(reader)?.read(buffer)?);
            Ok(())
        })
    }
}

/// Creates the folder `path` with everything that libraft_snapshot_writer_write_folder wrote at
/// this position in the state. It must be empty, or not exist yet. Everything in it is durable on
/// return. After an error, delete what is in it before you try again. The files of an on-disk state
/// are hard-linked where possible, and copied otherwise. Either way they are the program's.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_reader_read_folder(
    reader: *mut libraft_snapshot_reader,
    path: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let path = boundary::required_path(path, "path")?;
            let reader = handle::get(reader)?;
            let read = folder::read_folder(&mut reader.stream.lock(), &path);
            read.map_err(|error| stream_error(error, "read a folder from the snapshot"))
        })
    }
}

/// Metadata of a snapshot, available before it is read.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_snapshot_info {
    pub struct_size: usize,
    /// The index of the last entry that the snapshot includes. An on-disk state machine may store
    /// it as its applied index.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The length of the state in bytes.
    pub bytes: u64,
}

/// Gets the metadata of the snapshot that `reader` yields. It belongs to the reader.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_snapshot_reader_info(
    reader: *const libraft_snapshot_reader,
    info: *mut *const libraft_snapshot_info,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let reader = handle::get(reader)?;
            Out::required(info, "info")?.set(&raw const reader.info);
            Ok(())
        })
    }
}

/// The program's buffer is initialised in pieces of this size, so that a short state does not pay
/// for a large buffer.
const PIECE_BYTES: usize = 1 << 20;

/// A writer that the program may use from any thread.
pub struct WriterObject(Mutex<Box<dyn SnapshotWriter>>);

impl WriterObject {
    pub fn new(writer: Box<dyn SnapshotWriter>) -> WriterObject {
        WriterObject(Mutex::new(writer))
    }

    pub fn flush(&self) -> Result<()> {
        self.0.lock().flush().map_err(|error| stream_error(error, "write to the snapshot"))
    }

    fn write(&self, data: &[u8]) -> Result<()> {
        let written = self.0.lock().write_all(data);
        written.map_err(|error| stream_error(error, "write to the snapshot"))
    }
}

/// A reader that the program may use from any thread.
pub struct ReaderObject {
    info: libraft_snapshot_info,
    stream: Mutex<SnapshotReader>,
}

impl ReaderObject {
    pub fn new(reader: SnapshotReader) -> ReaderObject {
        let SnapshotInfo { index, term, bytes } = reader.info();
        let info = libraft_snapshot_info {
            struct_size: size_of::<libraft_snapshot_info>(),
            index,
            term,
            bytes,
        };
        ReaderObject { info, stream: Mutex::new(reader) }
    }

    fn read(&self, buffer: &mut [MaybeUninit<u8>]) -> Result<usize> {
        let mut reader = self.stream.lock();
        let mut filled = 0;
        for piece in buffer.chunks_mut(PIECE_BYTES) {
            let start = piece.as_mut_ptr().cast::<u8>();
            let length = piece.len();
            // SAFETY: these are the bytes of `piece`, and they are initialised first.
            let piece = unsafe {
                start.write_bytes(0, length);
                std::slice::from_raw_parts_mut(start, length)
            };
            let count =
                reader.read(piece).map_err(|error| stream_error(error, "read the snapshot"))?;
            filled += count;
            if count < length {
                break;
            }
        }
        Ok(filled)
    }
}

/// Converts an error of a stream. An error of the library itself travels inside `io::Error` and is
/// returned as it is; others get the closest code.
fn stream_error(error: io::Error, what: &str) -> Error {
    if let Some(inner) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        return inner.clone();
    }
    let code = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Code::NoSpace,
        // The stream ended within a folder, or a file became shorter while it was read.
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Code::Corrupted,
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            Code::PermissionDenied
        }
        io::ErrorKind::Unsupported => Code::Unsupported,
        // The folder to read into is not empty.
        io::ErrorKind::AlreadyExists => Code::InvalidArgument,
        _ => return Error::of_system(format!("cannot {what}"), &error),
    };
    Error::rejected(code, format!("cannot {what}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_core_come_through_a_stream_as_they_are() {
        let inner = Error::rejected(Code::Corrupted, "chunk 7");
        let error = stream_error(io::Error::other(inner), "read");
        assert_eq!((error.code, error.message.as_str()), (Code::Corrupted, "chunk 7"));
        let full = stream_error(io::ErrorKind::StorageFull.into(), "write");
        assert_eq!(full.code, Code::NoSpace);
    }
}
