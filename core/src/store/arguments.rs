//! Copies the arguments of calls, and describes those that are invalid.

use crate::{Bytes, Code, Error};

pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

pub(super) fn copied(bytes: impl AsRef<[u8]>) -> Bytes {
    Bytes::copy_from_slice(bytes.as_ref())
}

/// The start of a key, for a message.
pub(super) fn quoted(key: &[u8]) -> String {
    let shown = &key[..key.len().min(64)];
    format!("'{}{}'", shown.escape_ascii(), if shown.len() < key.len() { "..." } else { "" })
}
