//! An error as a plain object; `lib/error.ts` makes a `LibraftError` of it.

use std::panic::{catch_unwind, AssertUnwindSafe};

use libraft::{Code, Error, Result};
use napi_derive::napi;

use crate::interface::error::{outcome_name, NativeLeader};
use crate::interface::options::spelled;

#[napi(object, object_from_js = false)]
pub struct NativeError {
    /// The same in every language: `NOT_LEADER`.
    pub code: String,
    pub number: i32,
    pub outcome: &'static str,
    pub retriable: bool,
    pub message: String,
    pub leader: Option<NativeLeader>,
}

/// Turns a panic of the library into an error. Otherwise the promise that waits would never settle.
pub fn caught<T>(body: impl FnOnce() -> Result<T>) -> Result<T> {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or_else(|_| {
        let message =
            "the library panicked, which is a defect: please report what it wrote to stderr";
        Err(Error::rejected(Code::Panicked, message))
    })
}

impl From<Error> for NativeError {
    fn from(error: Error) -> NativeError {
        NativeError {
            code: error.code.to_string(),
            number: error.code.number(),
            outcome: outcome_name(error.outcome),
            retriable: error.retriable(),
            message: error.message_spelled(|name| spelled(name).or_else(|| spelled_in_store(name))),
            leader: error.leader.map(NativeLeader::from),
        }
    }
}

/// The JavaScript spelling of the store's own options.
fn spelled_in_store(name: &str) -> Option<&'static str> {
    Some(match name {
        "idempotency_key" => "idempotencyKey",
        "quota_bytes" => "quotaBytes",
        "history_ms" => "historyMs",
        "idempotency_window_ms" => "idempotencyWindowMs",
        "idempotency_bytes_max" => "idempotencyBytesMax",
        "lock_ttl_ms_max" => "lockTtlMsMax",
        _ => return None,
    })
}
