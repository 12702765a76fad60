//! Passes the core's calls to the program's storage.
//!
//! They come from several threads at once: from those of the library, and from those of the program
//! while they write or read a snapshot, or open a node.

use std::path::PathBuf;
use std::sync::Arc;

use libraft::lock::Mutex;
use libraft::snapshot::DirectoryStorage;
use libraft::storage::OBJECT_BYTES_MAX;
use libraft::{Cancellation, Code, Error, Storage};
use pyo3::exceptions::{PyKeyboardInterrupt, PyOSError};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBytes, PyList, PyString, PyTuple};

use crate::arguments::{bytes, object_name, path, text, type_name};
use crate::error::{describe, invalid, wrong_type, OrRaise};
use crate::interpreter::{call, try_attach, Detached, Process};
use crate::request::is_awaitable;

/// The methods of `libraft.Storage`.
const METHODS: [&str; 5] = ["put", "get", "remove", "list", "sync"];

/// Reads an option that takes a storage.
pub fn optional_storage(
    value: &Bound<'_, PyAny>,
    what: &str,
) -> PyResult<Option<Arc<dyn Storage>>> {
    if value.is_none() {
        return Ok(None);
    }
    storage(value, what).map(Some)
}

/// Checks a storage of the program. Its methods must not be coroutines.
pub fn storage(value: &Bound<'_, PyAny>, what: &str) -> PyResult<Arc<dyn Storage>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    static DIRECTORY: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let py = value.py();
    if !value.is_instance(CLASS.import(py, "libraft.storage", "Storage")?)? {
        let found = object_name(value);
        let message =
            format!("{what} must be an object of a subclass of libraft.Storage, not {found}");
        return Err(wrong_type(py, &message));
    }
    // The core uses its own storage without the interpreter. A subclass may have other methods.
    if value.get_type().is(DIRECTORY.import(py, "libraft.storage", "DirectoryStorage")?) {
        let native = value.getattr("_native")?.cast_into::<NativeStorage>()?;
        return native.get().storage(py);
    }
    let inspect = py.import("inspect")?;
    for name in METHODS {
        let method = value.getattr(name)?;
        for test in ["iscoroutinefunction", "isasyncgenfunction"] {
            if inspect.call_method1(test, (&method,))?.is_truthy()? {
                return Err(invalid(py, not_async(&type_name(value), name)));
            }
        }
    }
    Ok(Arc::new(PythonStorage { storage: Some(value.clone().unbind()), class: type_name(value) }))
}

fn not_async(class: &str, method: &str) -> String {
    format!(
        "{class}.{method} is asynchronous, but a storage cannot be: writer.write waits for it, and \
         so blocks the event loop that it would run on; write `def {method}`"
    )
}

/// A storage that the program implements.
struct PythonStorage {
    /// None once it is dropped.
    storage: Option<Py<PyAny>>,
    /// The name of its class, for messages.
    class: String,
}

impl PythonStorage {
    /// Calls a method, and converts what it returns. What it raises becomes an error of the core.
    fn ask<R>(
        &self,
        method: &str,
        name: &str,
        content: Option<&[u8]>,
        convert: impl FnOnce(&Bound<'_, PyAny>) -> PyResult<R>,
    ) -> Result<R, Error> {
        let answer = try_attach(|py| {
            let returned = self.call(py, method, name, content);
            let answer = returned.and_then(|returned| convert(&returned));
            answer.map_err(|error| self.failed(py, method, name, &error))
        });
        // The thread may be the program's own, which must not wait for the end of the process.
        answer.unwrap_or_else(|| Err(Error::rejected(Code::Closed, "the interpreter has ended")))
    }

    fn call<'py>(
        &self,
        py: Python<'py>,
        method: &str,
        name: &str,
        content: Option<&[u8]>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let arguments = match (method, content) {
            ("sync", _) => PyTuple::empty(py),
            (_, Some(content)) => (name, PyBytes::new(py, content)).into_pyobject(py)?,
            (_, None) => (name,).into_pyobject(py)?,
        };
        let storage = self.storage.as_ref().map(|storage| storage.bind(py));
        let returned = call(&storage.unwrap_or(py.None().bind(py)).getattr(method)?, &arguments)?;
        if is_awaitable(&returned) {
            // Close the coroutine, or Python warns that it was never awaited.
            let _ = returned.call_method0("close");
            return Err(invalid(py, not_async(&self.class, method)));
        }
        Ok(returned)
    }

    fn failed(&self, py: Python<'_>, method: &str, name: &str, error: &PyErr) -> Error {
        if error.is_instance_of::<PyKeyboardInterrupt>(py) {
            // The error of the core cannot carry it. So it is raised again at the next opportunity.
            // SAFETY: this thread is attached to the interpreter.
            unsafe { pyo3::ffi::PyErr_SetInterrupt() };
        }
        let place = if name.is_empty() { String::new() } else { format!(" for {name}") };
        let message = format!("{}.{method} failed{place}: {}", self.class, describe(py, error));
        Error::rejected(code_of(py, error), message)
    }
}

/// The code for an exception. The library frees space after `NoSpace`.
fn code_of(py: Python<'_>, error: &PyErr) -> Code {
    static ERROR: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let value = error.value(py);
    let number = |name| value.getattr(name).and_then(|found| found.extract::<i32>()).ok();
    let class = ERROR.import(py, "libraft.errors", "Error");
    if class.and_then(|class| value.is_instance(class)).unwrap_or(false) {
        return number("code").and_then(Code::from_number).unwrap_or(Code::Io);
    }
    match number("errno").filter(|_| error.is_instance_of::<PyOSError>(py)) {
        Some(errno) => Error::from_io("", "", &libraft::os::error::from_errno(errno)).code,
        None => Code::Io,
    }
}

impl Storage for PythonStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        self.ask("put", name, Some(content), |_| Ok(()))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool, Error> {
        let found = self.ask("get", name, None, |returned| {
            if returned.is_none() {
                return Ok(false);
            }
            let found = bytes(returned, "what get returns")?;
            let found = found.as_bytes();
            if found.len() > OBJECT_BYTES_MAX {
                let message = format!("it has {} bytes, more than any object", found.len());
                return Err(invalid(returned.py(), message));
            }
            content.clear();
            content.extend_from_slice(found);
            Ok(true)
        });
        match found {
            Err(error) if error.code == Code::NotFound => Ok(false),
            found => found,
        }
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.ask("remove", name, None, |_| Ok(()))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, Error> {
        self.ask("list", prefix, None, |returned| {
            let py = returned.py();
            if returned.is_instance_of::<PyString>() {
                return Err(wrong_type(py, "list must return an iterable of names, not one str"));
            }
            // A generator runs the program's code.
            let names = call(&py.get_type::<PyList>(), &PyTuple::new(py, [returned])?)?;
            let names = names.cast_into::<PyList>()?;
            names.iter().map(|name| text(&name, "a name that list returns")).collect()
        })
    }

    fn sync(&self) -> Result<(), Error> {
        self.ask("sync", "", None, |_| Ok(()))
    }

    fn display(&self, name: &str) -> String {
        format!("{name} in {}", self.class)
    }
}

impl Drop for PythonStorage {
    fn drop(&mut self) {
        let storage = self.storage.take();
        // If the interpreter has ended, nothing is left to be freed.
        try_attach(|_| drop(storage));
    }
}

/// The storage of the core that `libraft.DirectoryStorage` uses.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeStorage {
    directory: PathBuf,
    /// Locked only while attached to the interpreter, so never during a fork.
    opened: Mutex<(Process, Arc<dyn Storage>)>,
}

impl NativeStorage {
    /// A forked child opens the directory again, since its parent's storage may be locked forever.
    fn storage(&self, py: Python<'_>) -> PyResult<Arc<dyn Storage>> {
        let (process, storage) = self.opened.lock().clone();
        if process.is_current() {
            return Ok(storage);
        }
        let storage = Arc::new(DirectoryStorage::at(&self.directory).or_raise(py)?);
        *self.opened.lock() = (Process::default(), storage.clone());
        Ok(storage)
    }
}

#[pymethods]
impl NativeStorage {
    /// Opens a storage in a directory.
    #[staticmethod]
    fn open_directory(py: Python<'_>, directory: &Bound<'_, PyAny>) -> PyResult<NativeStorage> {
        let directory = path(directory, "`path`")?;
        let opened = py.detached(|| DirectoryStorage::at(&directory));
        let storage: Arc<dyn Storage> = Arc::new(opened.or_raise(py)?);
        let directory = std::path::absolute(directory)?;
        Ok(NativeStorage { directory, opened: Mutex::new((Process::default(), storage)) })
    }

    /// Whether the storage call on this thread was cancelled.
    #[staticmethod]
    fn is_call_cancelled() -> bool {
        Cancellation::of_storage_call().is_cancelled()
    }

    /// Stores an object.
    fn put(&self, py: Python<'_>, name: &str, data: &Bound<'_, PyAny>) -> PyResult<()> {
        let storage = self.storage(py)?;
        let data = bytes(data, "data")?;
        let data = data.as_bytes();
        py.detached(|| storage.put(name, data)).or_raise(py)
    }

    /// Returns an object, or None.
    fn get<'py>(&self, py: Python<'py>, name: &str) -> PyResult<Option<Bound<'py, PyBytes>>> {
        let storage = self.storage(py)?;
        let mut content = Vec::new();
        let is_found = py.detached(|| storage.get(name, &mut content)).or_raise(py)?;
        Ok(is_found.then(|| PyBytes::new(py, &content)))
    }

    /// Removes an object.
    fn remove(&self, py: Python<'_>, name: &str) -> PyResult<()> {
        let storage = self.storage(py)?;
        py.detached(|| storage.remove(name)).or_raise(py)
    }

    /// The names that begin with `prefix`.
    fn list(&self, py: Python<'_>, prefix: &str) -> PyResult<Vec<String>> {
        let storage = self.storage(py)?;
        py.detached(|| storage.list(prefix)).or_raise(py)
    }

    /// Makes all earlier puts and removals durable.
    fn sync(&self, py: Python<'_>) -> PyResult<()> {
        let storage = self.storage(py)?;
        py.detached(|| storage.sync()).or_raise(py)
    }
}
