//! The native methods of `SnapshotWriter.java` and `SnapshotReader.java`.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;

use jni::objects::{JByteArray, JClass};
use jni::strings::JNIString;
use jni::{jni_str, Env, EnvUnowned};
use libraft::cancellation::Cancellation;
use libraft::folder::{read_folder, write_folder};
use libraft::lock::Mutex;
use libraft::machine::{SnapshotInfo, SnapshotReader, SnapshotWriter};

use crate::boundary;
use crate::flat::{Reader, Writer};

/// The writer or the reader of a snapshot.
pub enum Stream {
    Writer(Box<dyn SnapshotWriter>),
    Reader {
        /// What Java had read ahead, and gave back.
        given_back: VecDeque<u8>,
        snapshot: SnapshotReader,
        has_failed: bool,
    },
}

/// Java has a pointer to this until the request is answered.
pub struct SharedStream {
    cancellation: Cancellation,
    stream: Arc<Mutex<Stream>>,
}

impl SharedStream {
    /// Whether the snapshot could not be read. The core then repeats the restore, or fetches it.
    pub fn has_failed_to_read(&self) -> bool {
        matches!(self.stream.try_lock().as_deref(), Some(Stream::Reader { has_failed: true, .. }))
    }
}

impl Stream {
    pub fn reader(snapshot: SnapshotReader) -> Stream {
        Stream::Reader { given_back: VecDeque::new(), snapshot, has_failed: false }
    }

    pub fn shared(self, cancellation: Cancellation) -> Box<SharedStream> {
        Box::new(SharedStream { cancellation, stream: Arc::new(Mutex::new(self)) })
    }

    /// The next reads begin with these bytes.
    fn give_back(&mut self, bytes: &[u8]) {
        if let Stream::Reader { given_back, .. } = self {
            for byte in bytes.iter().rev() {
                given_back.push_front(*byte);
            }
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Writer(writer) => writer.write(bytes),
            Stream::Reader { .. } => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Reader { given_back, .. } if !given_back.is_empty() => given_back.read(buffer),
            Stream::Reader { snapshot, has_failed, .. } => {
                snapshot.read(buffer).inspect_err(|_| *has_failed = true)
            }
            Stream::Writer(_) => Err(io::ErrorKind::Unsupported.into()),
        }
    }
}

/// What `SnapshotInfo.java` reads.
pub fn write_info(info: &SnapshotInfo) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.long(info.index);
    writer.long(info.term);
    writer.long(info.bytes);
    writer.finish()
}

/// How many bytes are copied at a time.
const COPY_BYTES: usize = 64 << 10;

/// Uses the stream behind a pointer.
///
/// # Safety
/// The Java stream uses its pointer only under its lock, and never after the request is answered.
unsafe fn with_stream<T>(
    env: &mut Env,
    pointer: i64,
    body: impl FnOnce(&mut Env, &mut Stream) -> jni::errors::Result<T>,
) -> jni::errors::Result<T> {
    // `body` may call a storage of the program. If that answers the request, the clone keeps the
    // stream. If it uses the stream, the lock is taken.
    // SAFETY: the caller guarantees it.
    let stream = unsafe { boundary::borrow::<SharedStream>(pointer) }.stream.clone();
    let Some(mut stream) = stream.try_lock() else {
        let error = io::Error::other("a storage cannot use the snapshot that is stored in it");
        return throw(env, &error);
    };
    body(env, &mut stream)
}

/// Writes a part of an array. Throws an `IOException` if that fails, as all methods here do.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotWriter_write<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
    array: JByteArray<'local>,
    start: i32,
    length: i32,
) {
    let write = |env: &mut Env, stream: &mut Stream| {
        let mut buffer = vec![0; (length as usize).min(COPY_BYTES)];
        let mut done = 0;
        while done < length as usize {
            let part = &mut buffer[..(length as usize - done).min(COPY_BYTES)];
            boundary::read_region(env, &array, start + done as i32, part)?;
            stream.write_all(part).or_else(|error| throw(env, &error))?;
            done += part.len();
        }
        Ok(())
    };
    // SAFETY: the caller is the Java stream that has the pointer.
    boundary::run(env, |env| unsafe { with_stream(env, pointer, write) });
}

/// Returns 1 if the state is only compared with those of other members.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotWriter_isComparison<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> i32 {
    let look = |_: &mut Env, stream: &mut Stream| {
        Ok(matches!(stream, Stream::Writer(writer) if writer.is_comparison()).into())
    };
    // SAFETY: the caller is the Java stream that has the pointer.
    boundary::run(env, |env| unsafe { with_stream(env, pointer, look) })
}

/// Returns 1 if the snapshot was cancelled.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotWriter_isCancelled<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> i32 {
    is_cancelled(env, pointer)
}

/// Returns 1 if the restore was cancelled.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotReader_isCancelled<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
) -> i32 {
    is_cancelled(env, pointer)
}

fn is_cancelled(env: EnvUnowned<'_>, pointer: i64) -> i32 {
    boundary::run(env, |_| {
        // SAFETY: the caller is the Java stream that has the pointer.
        let stream = unsafe { boundary::borrow::<SharedStream>(pointer) };
        Ok(stream.cancellation.is_cancelled().into())
    })
}

#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotWriter_writeFolder<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
    path: JByteArray<'local>,
) {
    let write = |env: &mut Env, stream: &mut Stream| {
        let path = read_path(env, &path)?;
        write_folder(stream, &path).or_else(|error| throw(env, &error))
    };
    // SAFETY: the caller is the Java stream that has the pointer.
    boundary::run(env, |env| unsafe { with_stream(env, pointer, write) });
}

/// Reads into a part of an array, and returns the number of bytes, which is 0 at the end.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotReader_read<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
    array: JByteArray<'local>,
    start: i32,
    length: i32,
) -> i32 {
    let read = |env: &mut Env, stream: &mut Stream| {
        let mut buffer = vec![0; (length as usize).min(COPY_BYTES)];
        let read = stream.read(&mut buffer).or_else(|error| throw(env, &error))?;
        boundary::write_region(env, &array, start, &buffer[..read])?;
        Ok(read as i32)
    };
    // SAFETY: the caller is the Java stream that has the pointer.
    boundary::run(env, |env| unsafe { with_stream(env, pointer, read) })
}

/// Reads a folder, which begins with the bytes that Java has read ahead.
#[no_mangle]
pub extern "system" fn Java_io_libraft_SnapshotReader_readFolder<'local>(
    env: EnvUnowned<'local>,
    _class: JClass<'local>,
    pointer: i64,
    ahead: JByteArray<'local>,
    path: JByteArray<'local>,
) {
    let read = |env: &mut Env, stream: &mut Stream| {
        stream.give_back(&boundary::read_array(env, &ahead)?);
        let path = read_path(env, &path)?;
        read_folder(stream, &path).or_else(|error| throw(env, &error))
    };
    // SAFETY: the caller is the Java stream that has the pointer.
    boundary::run(env, |env| unsafe { with_stream(env, pointer, read) });
}

/// Reads what `FlatWriter.path` in Java has written.
fn read_path(env: &mut Env, path: &JByteArray) -> jni::errors::Result<PathBuf> {
    let path = boundary::read_array(env, path)?;
    Reader::new(&path).path().or_else(|error| throw(env, &io::Error::other(error)))
}

fn throw<T>(env: &mut Env, error: &io::Error) -> jni::errors::Result<T> {
    env.throw_new(jni_str!("java/io/IOException"), JNIString::new(error.to_string()))?;
    Err(jni::errors::Error::JavaException)
}
