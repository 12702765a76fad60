//! Checks the arguments that a program passes. A wrong argument becomes an exception with a code.

use std::path::PathBuf;

use libraft::{Code, Error, InitialMember};
use pyo3::exceptions::PyOverflowError;
use pyo3::ffi;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyBytes, PyDict, PyMapping, PyMemoryView, PySequence, PyString, PyType};

use crate::error::{invalid, to_exception, wrong_type};

/// Converts a bytes-like object to `bytes`. Anything that is not `bytes` already is copied.
pub fn bytes<'py>(value: &Bound<'py, PyAny>, what: &str) -> PyResult<Bound<'py, PyBytes>> {
    if let Ok(bytes) = value.cast::<PyBytes>() {
        return Ok(bytes.clone());
    }
    let py = value.py();
    // `bytes()` would also accept 5 and [1, 2]. A memory view accepts only objects with a buffer.
    let Ok(view) = PyMemoryView::from(value) else {
        let hint = if value.is_instance_of::<PyString>() { ": encode the text first" } else { "" };
        let message = format!("{what} must be bytes-like, not {}{hint}", type_name(value));
        return Err(wrong_type(py, &message));
    };
    // SAFETY: this thread is attached, and `view` is an object; the result is a new reference, or
    //     NULL with an exception set. What PyBytes_FromObject returns is a bytes object.
    unsafe {
        let bytes = ffi::PyBytes_FromObject(view.as_ptr());
        Ok(Bound::from_owned_ptr_or_err(py, bytes)?.cast_into_unchecked())
    }
}

/// A key or a value of a store: a str, as UTF-8, or a bytes-like object.
pub fn data(value: &Bound<'_, PyAny>, what: &str) -> PyResult<libraft::Bytes> {
    if value.is_instance_of::<PyString>() {
        return Ok(text(value, what)?.into());
    }
    let bytes = bytes(value, what).map_err(|_| {
        let message = format!("{what} must be a str or bytes-like, not {}", type_name(value));
        wrong_type(value.py(), &message)
    })?;
    Ok(libraft::Bytes::copy_from_slice(bytes.as_bytes()))
}

/// An unsigned integer of 64 bits.
pub fn number(value: &Bound<'_, PyAny>, what: &str) -> PyResult<u64> {
    within(value, what, "an unsigned integer of at most 64 bits")
}

/// A signed integer of 64 bits.
pub fn signed_number(value: &Bound<'_, PyAny>, what: &str) -> PyResult<i64> {
    within(value, what, "between -2^63 and 2^63 - 1")
}

fn within<'py, T>(value: &Bound<'py, PyAny>, what: &str, range: &str) -> PyResult<T>
where
    T: for<'a> FromPyObject<'a, 'py, Error = PyErr>,
{
    let py = value.py();
    value.extract::<T>().map_err(|error| {
        if error.is_instance_of::<PyOverflowError>(py) {
            return invalid(py, format!("{what} must be {range}"));
        }
        wrong_type(py, &format!("{what} must be an int, not {}", type_name(value)))
    })
}

pub fn boolean(value: &Bound<'_, PyAny>, what: &str) -> PyResult<bool> {
    match value.cast::<PyBool>() {
        Ok(boolean) => Ok(boolean.is_true()),
        Err(_) => {
            Err(wrong_type(value.py(), &format!("{what} must be a bool, not {}", type_name(value))))
        }
    }
}

pub fn text(value: &Bound<'_, PyAny>, what: &str) -> PyResult<String> {
    let py = value.py();
    let Ok(text) = value.cast::<PyString>() else {
        return Err(wrong_type(py, &format!("{what} must be a str, not {}", type_name(value))));
    };
    text.extract::<String>().map_err(|_| {
        let message = format!("{what} cannot be written in UTF-8: it has a lone surrogate");
        to_exception(py, &Error::rejected(Code::InvalidUtf8, message))
    })
}

/// A PEM file: its path as a str or os.PathLike, or its content as a str or bytes.
pub fn pem(value: &Bound<'_, PyAny>, what: &str) -> PyResult<String> {
    let py = value.py();
    if let Ok(bytes) = value.cast::<PyBytes>() {
        // Only comments in a PEM file can be other than ASCII.
        let content = String::from_utf8_lossy(bytes.as_bytes());
        if content.contains("-----BEGIN") {
            return Ok(content.into_owned());
        }
        // The core would mistake it for a path, and might show a key in its error.
        let message = format!("{what} is not the content of a PEM file: it has no `-----BEGIN`");
        return Err(to_exception(py, &Error::rejected(Code::InvalidArgument, message)));
    }
    let decoded = py.import("os")?.call_method1("fsdecode", (value,)).map_err(|_| {
        let given = type_name(value);
        wrong_type(py, &format!("{what} must be a str, bytes or os.PathLike, not {given}"))
    })?;
    text(&decoded, what)
}

/// A sequence of str. A set is refused, because the order matters.
pub fn texts(value: &Bound<'_, PyAny>, what: &str) -> PyResult<Vec<String>> {
    let is_one_text = value.is_instance_of::<PyString>() || value.is_instance_of::<PyBytes>();
    if is_one_text || value.cast::<PySequence>().is_err() {
        let message = format!("{what} must be a list of str, not {}", type_name(value));
        return Err(wrong_type(value.py(), &message));
    }
    let count = value.len()?;
    let read = |at| text(&value.get_item(at)?, &format!("item {} of {count} in {what}", at + 1));
    (0..count).map(read).collect()
}

/// A str, bytes or os.PathLike.
pub fn path(value: &Bound<'_, PyAny>, what: &str) -> PyResult<PathBuf> {
    value.extract::<PathBuf>().map_err(|_| {
        let message = format!("{what} must be a str or os.PathLike, not {}", type_name(value));
        wrong_type(value.py(), &message)
    })
}

pub fn optional_path(value: &Bound<'_, PyAny>, what: &str) -> PyResult<Option<PathBuf>> {
    if value.is_none() {
        return Ok(None);
    }
    path(value, what).map(Some)
}

/// `{node_id: address}`.
pub fn initial_members(value: &Bound<'_, PyAny>, what: &str) -> PyResult<Vec<InitialMember>> {
    let Ok(members) = value.cast::<PyMapping>() else {
        let message =
            format!("{what} must be a dict of node ids and addresses, not {}", type_name(value));
        return Err(wrong_type(value.py(), &message));
    };
    let mut initial = Vec::new();
    for member in members.items()? {
        let (node_id, address) = member.extract::<(Bound<'_, PyAny>, Bound<'_, PyAny>)>()?;
        initial.push(InitialMember {
            node_id: number(&node_id, "the node id of an initial member")?,
            address: text(&address, "the address of an initial member")?,
        });
    }
    Ok(initial)
}

/// Returns an error if the call lacks a keyword argument that has no default.
pub fn require(
    py: Python<'_>,
    keywords: Option<&Bound<'_, PyDict>>,
    function: &str,
    names: &[&str],
) -> PyResult<()> {
    for name in names {
        if !keywords.map_or(Ok(false), |keywords| keywords.contains(name))? {
            return Err(wrong_type(py, &format!("{function} needs the keyword argument `{name}`")));
        }
    }
    Ok(())
}

/// The error for a keyword argument that `function` does not have.
pub fn unknown(py: Python<'_>, function: &str, name: &str) -> PyErr {
    let message = format!("{function} has no option `{name}`: help(libraft.{function}) has them");
    invalid(py, message)
}

/// The name of an object's type, for messages.
pub fn type_name(value: &Bound<'_, PyAny>) -> String {
    value.get_type().name().map_or_else(|_| "?".to_string(), |name| name.to_string())
}

/// What a program passed in place of an object of some class, for messages.
pub fn object_name(value: &Bound<'_, PyAny>) -> String {
    match value.cast::<PyType>().map(|class| class.name()) {
        Ok(Ok(class)) => format!("the class {class} itself"),
        _ => type_name(value),
    }
}
