//! Converts arguments to the values of `libraft_shared`, and its values to results.

use std::time::Duration;

use libraft::{Bytes, Code, Error};
use libraft_shared::{FromArgument, Language, Shape, Value};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{IntoPyDict, PyBool, PyBytes, PyDict, PyFloat, PyInt, PyList};
use pyo3::types::{PyMemoryView, PyString, PyTuple, PyType};
use pyo3::{IntoPyObjectExt, ffi};

use crate::error::{OrRaise, new_exception, wrong_type};
use crate::group::Completion;
use crate::handle::Handle;

/// No call takes deeper arguments, and a list that contains itself must not overflow the stack.
const DEPTH_MAX: usize = 8;

pub fn from_python(object: &Bound<'_, PyAny>) -> PyResult<Value> {
    from_nested(object, 0)
}

fn from_nested(object: &Bound<'_, PyAny>, depth: usize) -> PyResult<Value> {
    let py = object.py();
    if depth > DEPTH_MAX {
        return Err(wrong_type(py, "an argument is nested too deeply"));
    }
    let inner = |item: Bound<'_, PyAny>| from_nested(&item, depth + 1);
    Ok(if object.is_none() {
        Value::Nothing
    } else if let Ok(string) = object.cast::<PyString>() {
        Value::Text(text(string)?)
    } else if let Ok(bytes) = object.cast::<PyBytes>() {
        Value::Bytes(Bytes::copy_from_slice(bytes.as_bytes()))
    } else if let Ok(handle) = object.cast::<Handle>() {
        handle.get().0.clone()
    } else if let Ok(flag) = object.cast::<PyBool>() {
        Value::Flag(flag.is_true())
    } else if object.is_instance_of::<PyInt>() {
        object.extract().map_or_else(|_| Value::Other("so large a number".into()), Value::Number)
    } else if let Ok(number) = object.cast::<PyFloat>() {
        Value::Float(number.value())
    } else if let Ok(dict) = object.cast::<PyDict>() {
        // A copy, because another thread may change the original.
        let pairs = dict.copy()?.iter().map(|(key, item)| Ok((text(&key.str()?)?, inner(item)?)));
        Value::Map(pairs.collect::<PyResult<_>>()?)
    } else if object.is_instance_of::<PyList>() || object.is_instance_of::<PyTuple>() {
        Value::List(object.try_iter()?.map(|item| inner(item?)).collect::<PyResult<_>>()?)
    } else if object.is_instance(imported!(py, "datetime", "timedelta")?)? {
        let negative = |_| Value::Other("a negative timedelta".into());
        object.extract::<Duration>().map_or_else(negative, Value::Duration)
    } else if let Ok(class) = object.cast::<PyType>() {
        Value::Other(format!("the class {} itself", class.name()?))
    } else if object.hasattr("__fspath__")? {
        Value::Path(object.extract()?)
    } else {
        match imported!(py, "libraft._values", "simplify")?.call1((object,))? {
            unknown if unknown.is_none() => Value::Other(type_name(object)),
            simplified => inner(simplified)?,
        }
    })
}

/// Reads the argument `timeout`: `DEFAULT`, None for no limit, seconds, or a timedelta.
pub fn timeout(object: &Bound<'_, PyAny>) -> PyResult<Value> {
    match object {
        _ if object.is(object.py().Ellipsis()) => Ok(Value::Nothing),
        _ if object.is_none() => Ok(Value::Float(f64::INFINITY)),
        _ => from_python(object),
    }
}

/// Reads an argument of a call that is written by hand, or the result of a callback.
pub fn read<T: FromArgument>(object: &Bound<'_, PyAny>, name: &str) -> PyResult<T> {
    Language::Python.read(name, from_python(object)?).or_raise(object.py())
}

/// Converts a bytes-like object to `bytes`. Anything that is not `bytes` already is copied.
pub fn bytes<'py>(object: &Bound<'py, PyAny>, what: &str) -> PyResult<Bound<'py, PyBytes>> {
    if let Ok(bytes) = object.cast::<PyBytes>() {
        return Ok(bytes.clone());
    }
    // `bytes()` would also accept 5 and [1, 2]. A memory view accepts only objects with a buffer.
    let Ok(view) = PyMemoryView::from(object) else {
        let hint = if object.is_instance_of::<PyString>() { ": encode the text first" } else { "" };
        let message = format!("{what} must be bytes-like, not {}{hint}", type_name(object));
        return Err(wrong_type(object.py(), message));
    };
    Ok(view.call_method0(pyo3::intern!(object.py(), "tobytes"))?.cast_into()?)
}

fn text(string: &Bound<'_, PyString>) -> PyResult<String> {
    let message = "an argument cannot be written in UTF-8: it has a lone surrogate";
    let text = string.extract::<String>();
    text.map_err(|_| Error::rejected(Code::InvalidUtf8, message)).or_raise(string.py())
}

/// The name of an object's type, for messages.
pub fn type_name(object: &Bound<'_, PyAny>) -> String {
    object.get_type().name().map_or_else(|_| "?".to_string(), |name| name.to_string())
}

pub fn to_python<'py>(py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
    match value {
        Value::Nothing => Ok(py.None().into_bound(py)),
        Value::Flag(flag) => flag.into_bound_py_any(py),
        // The stable ABI converts 128 bits in several steps.
        Value::Number(number) | Value::Id(number) => match i64::try_from(*number) {
            Ok(small) => small.into_bound_py_any(py),
            Err(_) => number.into_bound_py_any(py),
        },
        Value::Duration(duration) => duration.as_secs_f64().into_bound_py_any(py),
        Value::Text(text) => text.into_bound_py_any(py),
        Value::Bytes(bytes) => Ok(PyBytes::new(py, bytes).into_any()),
        Value::Completion(done) => Completion((**done).clone()).into_bound_py_any(py),
        Value::Error(error) => new_exception(py, error),
        Value::List(items) => all_to_python(py, items)?.into_bound_py_any(py),
        Value::Record(shape, fields) => record(py, shape, all_to_python(py, fields)?),
        _ => Handle(value.clone()).into_bound_py_any(py).and_then(|it| with_class(value, it)),
    }
}

fn all_to_python<'py>(py: Python<'py>, values: &[Value]) -> PyResult<Vec<Bound<'py, PyAny>>> {
    values.iter().map(|value| to_python(py, value)).collect()
}

/// An encoded value gets its class from the generated method, and an internal object has none.
fn with_class<'py>(value: &Value, handle: Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let Value::Object(object) = value else { return Ok(handle) };
    let classes = imported!(handle.py(), "libraft.calls", "_CLASSES")?.cast::<PyDict>()?;
    match classes.get_item(object.class())? {
        Some(class) => class.call1((handle,)),
        None => Ok(handle),
    }
}

fn record<'py>(
    py: Python<'py>,
    shape: &Shape,
    fields: Vec<Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyAny>> {
    let Some((variant, _)) = shape.variant else { return dataclass(py, shape, fields) };
    if shape.is_constant {
        return imported!(py, "libraft._values", "constant")?.call1((shape.name, variant));
    }
    let fields = shape.fields.iter().zip(fields).into_py_dict(py)?;
    imported!(py, "libraft._values", "variant")?.call1((shape.name, variant, fields))
}

/// Does what the `__init__` of a frozen dataclass does, in a fifth of its time.
fn dataclass<'py>(
    py: Python<'py>,
    shape: &Shape,
    fields: Vec<Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyAny>> {
    static LAYOUTS: PyOnceLock<Py<PyDict>> = PyOnceLock::new();
    let layouts = LAYOUTS.get_or_init(py, || PyDict::new(py).unbind()).bind(py);
    let (class, names): (Bound<PyAny>, Bound<PyTuple>) = match layouts.get_item(shape.id)? {
        Some(layout) => layout.extract()?,
        None => {
            let class = imported!(py, "libraft.records", "__dict__")?.get_item(shape.name)?;
            let names = class.getattr("__match_args__")?.cast_into()?;
            layouts.set_item(shape.id, (&class, &names))?;
            (class, names)
        }
    };
    assert_eq!(names.len(), fields.len(), "a dataclass has the fields of its shape");
    let record = imported!(py, "libraft._values", "new_object")?.call1((class,))?;
    for (name, field) in names.iter_borrowed().zip(fields) {
        // SAFETY: the thread is attached, and holds a reference to each of the three.
        if unsafe { ffi::PyObject_GenericSetAttr(record.as_ptr(), name.as_ptr(), field.as_ptr()) }
            < 0
        {
            return Err(PyErr::fetch(py));
        }
    }
    Ok(record)
}
