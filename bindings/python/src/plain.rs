//! The plain values that most calls and records of replicated objects consist of.

use std::fmt;

use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyBytes, PyDict, PyFloat, PyInt, PyList, PyString};
use serde::Serialize;
use serde::de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor};

/// How deep the arrays and objects of an argument or a result may nest.
const DEPTH_MAX: usize = 60;

/// The value as JSON, or None unless JSON gives it back as it is.
#[pyfunction]
pub fn plain_json<'py>(value: &Bound<'py, PyAny>) -> Option<Bound<'py, PyBytes>> {
    let mut json = Vec::with_capacity(128);
    write(value, DEPTH_MAX, &mut json).map(|()| PyBytes::new(value.py(), &json))
}

fn write(value: &Bound<'_, PyAny>, depth_left: usize, json: &mut Vec<u8>) -> Option<()> {
    if let Ok(text) = value.cast_exact::<PyString>() {
        write_text(text.to_str().ok()?, json)
    } else if value.is_exact_instance_of::<PyInt>() {
        write_scalar(value.extract::<i64>().ok()?, json)
    } else if let Ok(list) = value.cast_exact::<PyList>() {
        let depth_left = depth_left.checked_sub(1)?;
        write_all(*b"[]", list.iter(), json, |item, json| write(&item, depth_left, json))
    } else if let Ok(dict) = value.cast_exact::<PyDict>() {
        let depth_left = depth_left.checked_sub(1)?;
        // A copy, because the iterator panics if another thread changes the dict.
        write_all(*b"{}", dict.copy().ok()?.iter(), json, |(key, item), json| {
            write_text(key.cast_exact::<PyString>().ok()?.to_str().ok()?, json)?;
            json.push(b':');
            write(&item, depth_left, json)
        })
    } else if let Ok(number) = value.cast_exact::<PyFloat>() {
        write_scalar(Some(number.value()).filter(|it| it.is_finite())?, json)
    } else if let Ok(flag) = value.cast::<PyBool>() {
        write_scalar(flag.is_true(), json)
    } else {
        write_scalar(value.is_none().then_some(())?, json)
    }
}

fn write_text(text: &str, json: &mut Vec<u8>) -> Option<()> {
    // Without an early exit, this search runs on vectors.
    if text.bytes().fold(false, |any, byte| any | (byte < b' ') | (byte == b'"') | (byte == b'\\'))
    {
        return write_scalar(text, json);
    }
    json.reserve(text.len() + 128);
    for part in [b"\"", text.as_bytes(), b"\""] {
        json.extend_from_slice(part);
    }
    Some(())
}

fn write_scalar(scalar: impl Serialize, json: &mut Vec<u8>) -> Option<()> {
    serde_json::to_writer(json, &scalar).ok()
}

fn write_all<T>(
    [open, close]: [u8; 2],
    items: impl Iterator<Item = T>,
    json: &mut Vec<u8>,
    write_item: impl Fn(T, &mut Vec<u8>) -> Option<()>,
) -> Option<()> {
    json.push(open);
    for (position, item) in items.enumerate() {
        if position > 0 {
            json.push(b',');
        }
        write_item(item, json)?;
    }
    json.push(close);
    Some(())
}

/// What `json.loads` returns, or None if the JSON is invalid or has a float, a large integer or a
/// lone surrogate, which are left to Python.
#[pyfunction]
pub fn parse_plain<'py>(py: Python<'py>, json: &[u8]) -> Option<Bound<'py, PyAny>> {
    let mut reader = serde_json::Deserializer::from_slice(json);
    let value = Plain(py).deserialize(&mut reader).ok()?;
    reader.end().ok().and(Some(value))
}

#[derive(Clone, Copy)]
struct Plain<'py>(Python<'py>);

impl<'py> Plain<'py> {
    fn of<E: de::Error>(self, value: impl IntoPyObject<'py>) -> Result<Bound<'py, PyAny>, E> {
        value.into_bound_py_any(self.0).map_err(E::custom)
    }
}

impl<'de, 'py> DeserializeSeed<'de> for Plain<'py> {
    type Value = Bound<'py, PyAny>;

    fn deserialize<D: de::Deserializer<'de>>(self, reader: D) -> Result<Self::Value, D::Error> {
        reader.deserialize_any(self)
    }
}

impl<'de, 'py> Visitor<'de> for Plain<'py> {
    type Value = Bound<'py, PyAny>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a plain value")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Self::Value, E> {
        self.of(self.0.None())
    }

    fn visit_bool<E: de::Error>(self, flag: bool) -> Result<Self::Value, E> {
        self.of(flag)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Self::Value, E> {
        self.of(number)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Self::Value, E> {
        self.of(number)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        self.of(text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let list = PyList::empty(self.0);
        while let Some(item) = items.next_element_seed(self)? {
            list.append(item).map_err(de::Error::custom)?;
        }
        Ok(list.into_any())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let dict = PyDict::new(self.0);
        while let Some((key, item)) = items.next_entry_seed(self, self)? {
            dict.set_item(key, item).map_err(de::Error::custom)?;
        }
        Ok(dict.into_any())
    }
}

/// The value of a pickle of protocol 5 that is one text or one integer of 32 bits, or else None.
/// Those need no unpickler, which takes longer to create than to run.
#[pyfunction]
pub fn unpickle_plain<'py>(py: Python<'py>, pickle: &[u8]) -> Option<Bound<'py, PyAny>> {
    let [0x80, 5, rest @ .., b'.'] = pickle else { return None };
    let unframed = if rest.first() == Some(&0x95) { rest.get(9..)? } else { rest };
    let text = |length: usize, bytes: &[u8]| {
        let text = str::from_utf8(bytes).ok().filter(|it| it.len() == length)?;
        text.into_bound_py_any(py).ok()
    };
    let number = match *unframed {
        [0x8c, length, ref bytes @ .., 0x94] => return text(length.into(), bytes),
        [b'X', a, b, c, d, ref bytes @ .., 0x94] => {
            return text(u32::from_le_bytes([a, b, c, d]) as usize, bytes);
        }
        [b'K', a] => a.into(),
        [b'M', a, b] => u16::from_le_bytes([a, b]).into(),
        [b'J', a, b, c, d] => i32::from_le_bytes([a, b, c, d]),
        _ => return None,
    };
    number.into_bound_py_any(py).ok()
}
