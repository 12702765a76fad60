//! Blocking forms of the asynchronous calls.

use libraft::{Pending, Result};

use crate::callback;
use crate::sanitizer;

/// Submits a call and waits until it is done. The call's own timeout limits the wait.
///
/// **Errors**: `WouldDeadlock` inside a callback, and the call is not made; otherwise as the call.
#[inline(never)]
pub fn until_done<T: Send + 'static>(what: &str, call: Pending<'_, T>) -> Result<T> {
    callback::refuse_to_block(what)?;
    let result = call.wait();
    sanitizer::acquire();
    result
}
