//! The handle of a call: wait for it, cancel it, and get its result.

use std::any::Any;
use std::time::{Duration, Instant};

use libraft::internals::lock::{Condvar, Mutex, MutexGuard};
use libraft::{Canceller, Code, Error, Result};

use super::submit::{Submission, Value};
use super::{Done, Results, libraft_call_options, libraft_completion, libraft_error};
use crate::arena::Arena;
use crate::boundary::{self, Out};
use crate::callback::{self, UserPointer};
use crate::handle::{self, Handle};
use crate::sanitizer;

/// A call that takes time, and then its result: see CALLS.
pub struct libraft_call;

/// Blocks until a call has completed, and returns its code. Its callback may still be running.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_wait(
    call: *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || with_finished(call, |finished| finished.done.results.check()))
    }
}

/// Whether a call has completed. If not, this blocks for up to `wait_ms`, which may be 0. The call
/// continues after that time.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_poll(
    call: *mut libraft_call,
    wait_ms: u64,
    completed: *mut i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let completed = Out::required(completed, "completed")?;
            let call = handle::get(call)?;
            completed.set(call.wait(boundary::duration(wait_ms))?.is_some().into());
            Ok(())
        })
    }
}

/// Waits for a call, and gets its completion. `position` is that of an entry in a batch, and
/// otherwise 0. If that entry has failed, this fails with its error.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_completion(
    call: *mut libraft_call,
    position: usize,
    completion: *mut *const libraft_completion,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(completion, "completion")?;
            let user_data = handle::get(call)?.user_data;
            with_finished(call, |Finished { done, completions, arena, .. }| {
                let missing = || boundary::invalid(format!("the call has no position {position}"));
                done.results.as_slice().get(position).ok_or_else(missing)?.clone()?;
                if completions.is_empty() {
                    completions.extend(done.describe(user_data, arena));
                }
                out.set(&raw const completions[position]);
                Ok(())
            })
        })
    }
}

/// Sends the completion of a call to the callback or the queue of `how` as well, at once if the
/// call has completed. The completion has no `call`: use this handle for a getter. The timeout of
/// the call stays, and the limits of the queue do not apply. Without a queue, the callback runs on
/// a thread that all nodes of the process share, and may outlast a close.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_notify(
    call: *mut libraft_call,
    how: *const libraft_call_options,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = handle::get(call)?;
            call.notify(Box::new(Submission::for_later(how)?));
            Ok(())
        })
    }
}

/// Completes a call with LIBRAFT_ERR_CANCELLED, unless it has completed. Its callback may run
/// inside this function. A write may still take effect: see the outcome.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_cancel(
    call: *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(call).map(|call| call.canceller.cancel())) }
}

/// Frees the handle of a call, and its result. A pending call continues, and its callback or queue
/// still gets the completion.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_free(call: *mut libraft_call) {
    handle::free(call, drop);
}

pub struct Call {
    canceller: Canceller,
    user_data: UserPointer,
    finished: Mutex<Option<Finished>>,
    completed: Condvar,
    /// They are added under the lock of `finished`.
    listeners: Mutex<Vec<Listener>>,
}

type Listener = Box<dyn FnOnce(Results) + Send>;

/// A result may be large, so it is described only when the program's thread asks for it.
struct Finished {
    done: Done,
    value: Option<Value>,
    /// What the getters have returned.
    described: Option<Box<dyn Any>>,
    completions: Vec<libraft_completion>,
    arena: Arena,
}

// SAFETY: `described` and `completions` have only numbers, and pointers to what this struct owns.
unsafe impl Send for Finished {}

impl Call {
    pub fn new(canceller: Canceller, user_data: UserPointer) -> Call {
        Call {
            canceller,
            user_data,
            finished: Mutex::new(None),
            completed: Condvar::new(),
            listeners: Mutex::default(),
        }
    }

    pub fn complete(&self, results: Results, value: Option<Value>) {
        let done = Done { results, call: None };
        let finished = Finished {
            done,
            value,
            described: None,
            completions: Vec::new(),
            arena: Arena::default(),
        };
        *self.finished.lock() = Some(finished);
        self.completed.notify_all();
        let listeners = std::mem::take(&mut *self.listeners.lock());
        for listener in listeners {
            self.notify(listener);
        }
    }

    fn notify(&self, listener: Listener) {
        let finished = self.finished.lock();
        let Some(Finished { done, .. }) = &*finished else {
            return self.listeners.lock().push(listener);
        };
        let results = done.results.clone();
        drop(finished);
        listener(results);
    }

    fn wait(&self, time: Duration) -> Result<MutexGuard<'_, Option<Finished>>> {
        let start = Instant::now();
        let mut finished = self.finished.lock();
        while finished.is_none() && start.elapsed() < time {
            if callback::is_running() {
                let message = "a callback of libraft cannot wait for a call; the call continues";
                return Err(Error::unknown(Code::WouldDeadlock, message));
            }
            finished = match time {
                Duration::MAX => self.completed.wait(finished),
                _ => self.completed.wait_timeout(finished, time.saturating_sub(start.elapsed())),
            };
        }
        sanitizer::acquire();
        Ok(finished)
    }
}

/// The body of a getter, for calls whose result is a `T`.
pub fn get<T: 'static, C: Copy + 'static>(
    call: *mut libraft_call,
    describe: fn(&T, &mut Arena) -> C,
) -> Result<C> {
    with_finished(call, |Finished { done, value, described, arena, .. }| {
        done.results.check()?;
        let value = value.as_ref().and_then(|it| it.downcast_ref()).ok_or_else(wrong_getter)?;
        let described = described.get_or_insert_with(|| Box::new(describe(value, arena)));
        described.downcast_ref().copied().ok_or_else(wrong_getter)
    })
}

/// Moves the result of a call to a new handle. NULL if the result is that there is none.
pub fn take<H: Handle>(call: *mut libraft_call) -> Result<*mut H> {
    let object = with_finished(call, |Finished { done, value, .. }| {
        done.results.check()?;
        let object = value.as_mut().and_then(|it| it.downcast_mut::<Option<H::Object>>());
        let object = object.ok_or_else(wrong_getter)?.take();
        *value = None;
        Ok(object)
    })?;
    object.map_or(Ok(std::ptr::null_mut()), handle::insert)
}

fn with_finished<R>(
    call: *mut libraft_call,
    get: impl FnOnce(&mut Finished) -> Result<R>,
) -> Result<R> {
    let call = handle::get(call)?;
    let mut finished = call.wait(Duration::MAX)?;
    get(finished.as_mut().expect("the wait has no limit"))
}

/// Its outcome must not invite a retry of a call that has succeeded.
fn wrong_getter() -> Error {
    let message = "the call has succeeded, but its result is of another kind, or was taken before";
    Error::unknown(Code::InvalidArgument, message)
}
