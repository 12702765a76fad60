//! The errors of a client that is closed, or whose history has ended.

use crate::{Code, Error};

pub(in crate::store) fn closed() -> Error {
    Error::rejected(Code::Closed, "the store is closed")
}

pub(super) fn history_ended(code: Code) -> Error {
    let message = "the store was restored, recovered, emptied or rolled back, so what this process \
                   has read may be gone: read the current state, and continue from its revision";
    Error::rejected(code, message)
}
