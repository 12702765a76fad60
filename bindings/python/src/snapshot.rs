//! Native readers and writers of snapshots. `libraft.SnapshotWriter` and `SnapshotReader` make file
//! objects of them.

use std::io::{self, Read, Write};
use std::path::PathBuf;

use libraft::internals::cancellation::Cancellation;
use libraft::internals::folder;
use libraft::internals::lock::Mutex;
use libraft::machine::{SnapshotInfo, SnapshotReader, SnapshotWriter};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::interpreter::try_attach;
use crate::value::{bytes, read};

/// How much memory a read reserves before it is known how many bytes there are.
const READ_BYTES: usize = 1 << 20;

/// Receives a snapshot from the program. It is closed when the callback has answered.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeWriter {
    cancellation: Cancellation,
    /// A copy, because an event loop must not wait for the writer while `awrite` uses it.
    is_comparison: bool,
    pub writer: Mutex<Box<dyn SnapshotWriter>>,
}

/// Passes all bytes to a function of Python.
struct CallingWriter(Py<PyAny>);

impl Write for CallingWriter {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let written = try_attach(|py| self.0.call1(py, (PyBytes::new(py, data),)).map(drop));
        written.ok_or(io::ErrorKind::BrokenPipe)??;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SnapshotWriter for CallingWriter {}

impl NativeWriter {
    pub fn new(writer: Box<dyn SnapshotWriter>, cancellation: Cancellation) -> NativeWriter {
        let is_comparison = writer.is_comparison();
        NativeWriter { cancellation, is_comparison, writer: Mutex::new(writer) }
    }
}

#[pymethods]
impl NativeWriter {
    /// A writer that belongs to no snapshot, and passes its bytes to `write`.
    #[new]
    fn calling(write: Py<PyAny>) -> NativeWriter {
        NativeWriter::new(Box::new(CallingWriter(write)), Cancellation::default())
    }

    /// Writes all of a bytes-like object, and returns its length.
    fn write(&self, py: Python<'_>, data: &Bound<'_, PyAny>) -> PyResult<usize> {
        let data = bytes(data, "data")?;
        let data = data.as_bytes();
        // Release the interpreter meanwhile, because this may wait for the disk.
        py.detach(|| self.writer.lock().write_all(data)).map_err(raised)?;
        Ok(data.len())
    }

    /// Whether the state is only compared with those of other members.
    fn is_comparison(&self) -> bool {
        self.is_comparison
    }

    /// Says that a folder follows, whose files have these lengths.
    fn announce_files(&self, py: Python<'_>, lengths: Vec<u64>) -> PyResult<()> {
        py.detach(|| self.writer.lock().announce_files(&lengths)).map_err(raised)
    }

    /// Whether the snapshot was cancelled.
    fn cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    /// Writes all files and folders in a folder.
    fn write_folder(&self, py: Python<'_>, folder: &Bound<'_, PyAny>) -> PyResult<()> {
        let folder: PathBuf = read(folder, "path")?;
        py.detach(|| folder::write_folder(&mut **self.writer.lock(), &folder)).map_err(raised)
    }
}

/// Provides a snapshot to the program. It is closed when the callback has answered.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeReader {
    cancellation: Cancellation,
    info: SnapshotInfo,
    reader: Mutex<SnapshotReader>,
}

impl NativeReader {
    pub fn new(reader: SnapshotReader, cancellation: Cancellation) -> NativeReader {
        NativeReader { cancellation, info: reader.info(), reader: Mutex::new(reader) }
    }
}

#[pymethods]
impl NativeReader {
    /// A reader that belongs to no snapshot, and gives `data`.
    #[new]
    fn of_bytes(data: Vec<u8>) -> NativeReader {
        let info = SnapshotInfo::new(0, 0, data.len() as u64);
        NativeReader::new(SnapshotReader::new(info, io::Cursor::new(data)), Cancellation::default())
    }

    /// Reads up to `size` bytes. Fewer are returned only at the end of the snapshot.
    pub fn read<'py>(&self, py: Python<'py>, size: usize) -> PyResult<Bound<'py, PyBytes>> {
        let read = py.detach(|| {
            let mut reader = self.reader.lock();
            // Do not reserve `size` bytes: it may be more than there is to read, or than there is
            // memory.
            let mut data = Vec::with_capacity(size.min(READ_BYTES));
            reader.by_ref().take(size as u64).read_to_end(&mut data).map(|_| data)
        });
        Ok(PyBytes::new(py, &read.map_err(raised)?))
    }

    /// Creates a folder with what `write_folder` wrote.
    fn read_folder(&self, py: Python<'_>, folder: &Bound<'_, PyAny>) -> PyResult<()> {
        let folder: PathBuf = read(folder, "path")?;
        py.detach(|| folder::read_folder(&mut self.reader.lock(), &folder)).map_err(raised)
    }

    /// Whether the restore was cancelled.
    fn cancelled(&self) -> bool {
        self.cancellation.is_cancelled()
    }

    /// Index, term and length of the snapshot.
    fn info(&self) -> (u64, u64, u64) {
        (self.info.index, self.info.term, self.info.bytes)
    }
}

pub fn raised(error: io::Error) -> PyErr {
    if error.kind() != io::ErrorKind::BrokenPipe {
        return error.into();
    }
    PyValueError::new_err("the snapshot is closed: it was cancelled, or its callback has answered")
}
