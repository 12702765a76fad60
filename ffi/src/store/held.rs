//! What the handle of a lease or a lock refers to.
//!
//! The program gets the handle when it makes the call, not with the completion. So it can cancel
//! the call by freeing the handle, and a completion that is lost with its queue cannot leave a lock
//! without an owner.

use std::ffi::c_void;
use std::sync::Arc;

use bytes::Bytes;
use libraft::lock::Mutex;
use libraft::store::Canceller;
use libraft::{Code, Error, Pending, Result};

use crate::boundary::{self, Out};
use crate::completion::{libraft_completer, Destination};
use crate::handle::{self, Handle};
use crate::reply;
use crate::sanitizer;

pub struct Held<T>(Mutex<State<T>>);

enum State<T> {
    /// Dropping the canceller ends the wait.
    Asked(#[allow(dead_code)] Option<Canceller>),
    Granted(T),
    Freed,
}

impl<T> Held<T> {
    pub fn granted(granted: T) -> Held<T> {
        Held(Mutex::new(State::Granted(granted)))
    }

    /// Drops the old state outside the lock, since that may complete calls.
    fn replace(&self, new: State<T>) {
        let mut state = self.0.lock();
        let old = match *state {
            State::Freed => new,
            _ => std::mem::replace(&mut *state, new),
        };
        drop(state);
        drop(old);
    }
}

/// Submits `call`, and stores a handle in `out` before the call can complete. `convert` returns
/// what was granted, and the result of the completion.
///
/// # Safety
/// `out` and `completer` are as the crate's contract says.
pub unsafe fn ask<H: Handle<Object = Held<T>>, T: Send + 'static, R: Send + 'static>(
    (call, canceller): (Pending<'static, R>, Option<Canceller>),
    out: *mut *mut H,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    convert: fn(R) -> (Option<T>, Bytes),
) -> Result<()> {
    // SAFETY: the caller guarantees it.
    let (out, destination) =
        unsafe { (Out::required(out, H::NOUN)?, Destination::read(completer, user_data, 1)?) };
    let held = Arc::new(Held(Mutex::new(State::Asked(canceller))));
    let handle = handle::insert::<H>(held.clone())?;
    out.set(handle);
    let submitted = call.on_complete(move |result| {
        destination.deliver(result.map(|result| {
            let (granted, result) = convert(result);
            held.replace(granted.map_or(State::Asked(None), State::Granted));
            reply::completion(result)
        }));
    });
    submitted.inspect_err(|_| drop(handle::take(handle)))
}

/// Runs `inspect`, which must not submit a call, on what was granted.
///
/// **Errors**: as [`handle::get`]; `InvalidArgument` if nothing was granted.
pub fn with<H: Handle<Object = Held<T>>, T, R>(
    handle: *const H,
    inspect: impl FnOnce(&T) -> R,
) -> Result<R> {
    match &*handle::get(handle)?.0.lock() {
        State::Granted(granted) => Ok(inspect(granted)),
        State::Freed => Err(handle::stale(H::NOUN)),
        State::Asked(_) => Err(Error::rejected(
            Code::InvalidArgument,
            format!("the {} was not granted: use it only after a successful completion", H::NOUN),
        )),
    }
}

/// Like [`with`], for a function that returns 0 instead of an error.
pub fn number<H: Handle<Object = Held<T>>, T>(handle: *const H, get: fn(&T) -> u64) -> u64 {
    boundary::value(0, || with(handle, get).unwrap_or(0))
}

/// Drops what was granted, or will be, even if another thread is using the handle.
pub fn free<H: Handle<Object = Held<T>>, T>(handle: *const H) {
    sanitizer::release();
    boundary::value((), || {
        if let Ok(held) = handle::take(handle) {
            held.replace(State::Freed);
        }
    });
}
