//! The format of everything that is passed between Java and Rust: little-endian numbers, and bytes
//! and texts after their length.
//!
//! `FlatWriter.java` and `FlatReader.java` implement the same format.

use std::path::PathBuf;

use libraft::{Code, Error, Result};

pub mod event;
pub mod options;
pub mod status;

/// Writes values one after the other.
#[derive(Default)]
pub struct Writer(Vec<u8>);

impl Writer {
    /// Appends to `bytes`.
    pub fn append_to(bytes: Vec<u8>) -> Writer {
        Writer(bytes)
    }

    pub fn byte(&mut self, value: u8) {
        self.0.push(value);
    }

    pub fn int(&mut self, value: i32) {
        self.0.extend_from_slice(&value.to_le_bytes());
    }

    pub fn long(&mut self, value: u64) {
        self.0.extend_from_slice(&value.to_le_bytes());
    }

    /// The length fits into an `i32`: payloads and results are limited to much less than a Java
    /// array can hold.
    pub fn bytes(&mut self, value: &[u8]) {
        self.int(value.len() as i32);
        self.0.extend_from_slice(value);
    }

    pub fn text(&mut self, value: &str) {
        self.bytes(value.as_bytes());
    }

    /// Writes a byte that says whether there is a value, and then the value.
    pub fn optional<T>(&mut self, value: Option<&T>, write: impl FnOnce(&mut Writer, &T)) {
        self.byte(u8::from(value.is_some()));
        if let Some(value) = value {
            write(self, value);
        }
    }

    pub fn raw(&mut self, value: &[u8]) {
        self.0.extend_from_slice(value);
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Overwrites the number at `position`. This is for a count that was not known when it was
    /// written.
    pub fn set_int(&mut self, position: usize, value: i32) {
        self.0[position..position + 4].copy_from_slice(&value.to_le_bytes());
    }

    pub fn finish(self) -> Vec<u8> {
        self.0
    }
}

/// Reads values one after the other. A missing value is an error, because it means that the Java
/// half and this one do not match.
pub struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader(bytes)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn byte(&mut self) -> Result<u8> {
        Ok(self.take(1)?[0])
    }

    pub fn int(&mut self) -> Result<i32> {
        let mut value = [0; 4];
        value.copy_from_slice(self.take(4)?);
        Ok(i32::from_le_bytes(value))
    }

    pub fn long(&mut self) -> Result<u64> {
        let mut value = [0; 8];
        value.copy_from_slice(self.take(8)?);
        Ok(u64::from_le_bytes(value))
    }

    pub fn count(&mut self) -> Result<usize> {
        usize::try_from(self.int()?).map_err(|_| disagreement())
    }

    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.count()?;
        self.take(length)
    }

    pub fn text(&mut self) -> Result<String> {
        String::from_utf8(self.bytes()?.to_vec())
            .map_err(|_| Error::rejected(Code::InvalidUtf8, "a text is not UTF-8"))
    }

    /// Reads a count, and then as many texts.
    pub fn texts(&mut self) -> Result<Vec<String>> {
        (0..self.count()?).map(|_| self.text()).collect()
    }

    /// Reads a path, which may contain any bytes on Unix, and is UTF-8 on Windows.
    pub fn path(&mut self) -> Result<PathBuf> {
        Ok(libraft::os::file::path_from_bytes(self.bytes()?))
    }

    /// Reads a position in `values`, and returns what is there.
    pub fn one_of<T: Clone>(&mut self, values: &[T]) -> Result<T> {
        let position = self.count()?;
        values.get(position).cloned().ok_or_else(disagreement)
    }

    pub fn rest(self) -> &'a [u8] {
        self.0
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        if length > self.0.len() {
            return Err(disagreement());
        }
        let (taken, rest) = self.0.split_at(length);
        self.0 = rest;
        Ok(taken)
    }
}

/// The error for a number that the Java half knows and this one does not.
pub fn unknown(what: &str, number: u8) -> Error {
    Error::rejected(Code::Internal, format!("there is no {what} with number {number}"))
}

fn disagreement() -> Error {
    Error::rejected(
        Code::Internal,
        "the Java half and the native half of libraft disagree: are they of the same version?",
    )
}
