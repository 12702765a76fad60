//! Temporary errors of the operating system: which ones they are, and when to retry.
//!
//! `os` has their numbers. A full disk is temporary too, but has its own code
//! and its own handling: see `log/reserve.rs`.

use std::io;
use std::time::Duration;

use super::error::{Code, Error};
use crate::os::error::advice_for_shortage;

const DELAY_MIN: Duration = Duration::from_millis(100);
const DELAY_MAX: Duration = Duration::from_secs(1);

/// If a call failed for lack of a resource, or was interrupted, returns advice for an operator.
fn advice(error: &io::Error) -> Option<&'static str> {
    advice_for_shortage(error_number(error)?)
}

/// The `errno` of an error. sled, and code that adds a path to an error, keep it only as text.
fn error_number(error: &io::Error) -> Option<i32> {
    error.raw_os_error().or_else(|| {
        let text = error.to_string();
        let (_, rest) = text.rsplit_once("(os error ").or(text.rsplit_once("Os { code: "))?;
        rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
    })
}

impl Error {
    /// The error for a system call that failed for lack of a resource; `None` if it failed for
    /// another reason. `what` says what failed, as in "cannot open /data/identity".
    #[doc(hidden)]
    pub fn of_shortage(what: impl std::fmt::Display, error: &io::Error) -> Option<Error> {
        let message = format!("{what}: {error}; {}", advice(error)?);
        Some(Error::rejected(Code::ResourceExhausted, message))
    }

    /// The error for a failed system call that involves no file.
    #[doc(hidden)]
    pub fn of_system(what: impl std::fmt::Display, error: &io::Error) -> Error {
        let other = || Error::rejected(Code::Io, format!("{what}: {error}"));
        Error::of_shortage(&what, error).unwrap_or_else(other)
    }

    /// Whether a system call failed, which proves nothing about the stored data. The work is to be
    /// retried, unless the call was a write or a sync of the log.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self.code, Code::ResourceExhausted | Code::Io | Code::PermissionDenied)
    }
}

/// How long to wait after this many consecutive failures, counting from 1.
pub(crate) fn retry_delay(failures: u32) -> Duration {
    DELAY_MIN.saturating_mul(1 << failures.saturating_sub(1).min(16)).min(DELAY_MAX)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_is_retriable_even_if_only_the_text_of_its_error_is_left() {
        for number in [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::ENOBUFS, libc::EAGAIN] {
            let raw = io::Error::from_raw_os_error(number);
            let texts = [format!("cannot open x: {raw}"), format!("{raw:?}")];
            for error in texts.map(io::Error::other).into_iter().chain([raw]) {
                assert!(Error::from_io("open", "x", &error).retriable(), "{error}");
            }
        }
        let broken = io::Error::from_raw_os_error(libc::EIO);
        assert_eq!(Error::from_io("open", "x", &broken).code, Code::Io);
    }
}
