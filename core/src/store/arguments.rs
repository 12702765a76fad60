//! Copies the arguments of calls, and builds their errors.

use std::path::PathBuf;

use crate::{Bytes, Code, Error};

pub(super) fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

/// For the failure of a step that leaves no effect which the caller could see, such as the grant of
/// a lease that no one holds.
pub(super) fn without_effect(error: Error) -> Error {
    Error::rejected(error.code, error.message)
}

pub(super) fn copied(bytes: impl AsRef<[u8]>) -> Bytes {
    Bytes::copy_from_slice(bytes.as_ref())
}

/// The start of a key, for a message.
pub(super) fn quoted(key: &[u8]) -> String {
    let shown = &key[..key.len().min(64)];
    format!("'{}{}'", shown.escape_ascii(), if shown.len() < key.len() { "..." } else { "" })
}

/// The process may change its working directory later.
pub(crate) fn absolute(directory: PathBuf) -> Result<PathBuf, Error> {
    std::path::absolute(&directory).map_err(|error| {
        Error::from_io("resolve", format_args!("'{}'", directory.display()), &error)
    })
}
