//! Makes a call as its options say: blocking, with a handle, a callback or a queue.

use std::any::Any;
use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::Arc;

use libraft::{Completion, Pending, ProposeOptions, Result};

use super::{Call, Done, QueueObject, Reservation, Results, libraft_destroy_callback};
use super::{libraft_call, libraft_completion_callback, libraft_queue};
use crate::arena::{Arena, PointerArray};
use crate::boundary::{self, Out};
use crate::callback::{self, OwnedUserData, UserPointer};
use crate::handle::{self, Lent};
use crate::sanitizer;

/// How a call is made: see CALLS.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_call_options {
    pub struct_size: usize,
    /// The call ends after this long, retries included, with an error that says what it has waited
    /// for. 0 means the call's default, and LIBRAFT_WAIT_FOREVER no limit. So if you compute the
    /// time that is left, pass at least 1.
    pub timeout_ms: u64,
    /// Gets the completion, on a completion thread of the node, the store or the client. Other
    /// callbacks may run at the same time, or wait for it, and so may their calls' handles. It may
    /// run before the function that makes the call returns, and even inside it. That of a close, or
    /// of a call on an archive, runs on another thread, must not block, and may outlast a close.
    pub callback: libraft_completion_callback,
    /// Gets the completion. Its poll runs `callback`, or returns the completion if there is none.
    pub queue: *mut libraft_queue,
    /// Passed on with the completion.
    pub user_data: *mut c_void,
    /// 1 if the callback takes only microseconds and never blocks. For proposals, queries and
    /// libraft_group_read_index without a handle, the thread that completes the call then runs it,
    /// which saves a thread switch.
    pub quick: i32,
    pub reserved0: i32,
    /// The fields from here to `idempotent` are only for libraft_group_propose and
    /// libraft_client_propose, and `expected_term` also for libraft_group_propose_batch. Other
    /// functions fail with LIBRAFT_ERR_INVALID_ARGUMENT if one is set.
    ///
    /// Makes the call safe to repeat, from any process: an entry whose key the group knows is not
    /// applied, and its caller gets the first result. The same key with other bytes fails with
    /// LIBRAFT_ERR_IDEMPOTENCY_CONFLICT. The key is copied. NULL means none.
    pub idempotency_key: *const c_void,
    pub idempotency_key_len: usize,
    /// The entry is appended in this term, or the call fails with LIBRAFT_ERR_TERM_MISMATCH. 0
    /// means any term, so take it from LIBRAFT_EVENT_LEADER_START: `leading_term` may be 0 by now.
    pub expected_term: u64,
    /// 1 has the library generate a key, if there is none. A call with a key is repeated through
    /// failovers until its timeout, and its entry is applied at most once.
    pub idempotent: i32,
    pub reserved1: i32,
    /// Gets `user_data` in place of the completion, if `queue` is freed before it has delivered
    /// that. It may run on any thread, and must not block.
    pub abandon: libraft_destroy_callback,
}

/// The result of a call, which its getter downcasts.
pub type Value = Box<dyn Any + Send>;

/// What tells the program that a call has done what it was made for.
#[derive(Clone, Copy, PartialEq)]
pub enum Answer {
    /// Any result is a detail, which a blocking call discards.
    Code,
    /// The call needs a destination for its result.
    Result,
}

/// Makes a call whose result has a getter.
///
/// # Safety
/// `how` and `out` are as the crate's contract says.
pub unsafe fn call<T: Send + 'static>(
    call: Pending<'_, T>,
    answer: Answer,
    how: *const libraft_call_options,
    out: *mut *mut libraft_call,
) -> Result<()> {
    // SAFETY: the caller guarantees it.
    unsafe { Submission::read(how, out, 1) }?.taking(answer)?.with_value(erase(call))
}

/// Closes what the program frees, and waits for its last callback: see CLOSING. `join` waits for
/// those that outlast a close that has failed. In a callback, this only begins the close.
pub fn close_and_join(close: Pending<'_, ()>, join: impl FnOnce()) {
    if callback::is_running() {
        // Only a forked child is refused, and nothing of its parent runs there.
        return drop(close.on_complete(drop));
    }
    // A program that wants the error closes first.
    drop(close.wait());
    join();
    sanitizer::acquire();
}

/// So that the rest is compiled only once.
fn erase<T: Send + 'static>(call: Pending<'_, T>) -> Pending<'_, Value> {
    call.map(|result| Ok(Box::new(result?) as Value))
}

/// The last arguments of a function that makes a call.
pub struct Submission {
    timeout_ms: u64,
    /// `None` if the completion goes to no queue.
    reservation: Option<Reservation>,
    receiver: Receiver,
    is_quick: bool,
    out: Out<*mut libraft_call>,
}

/// What gets the completion of a call.
#[derive(Clone, Copy)]
pub struct Receiver {
    callback: libraft_completion_callback,
    abandon: libraft_destroy_callback,
    pub user_data: UserPointer,
}

impl Submission {
    /// For a call with `count` completions.
    ///
    /// # Safety
    /// As [`call`].
    pub unsafe fn read(
        how: *const libraft_call_options,
        out: *mut *mut libraft_call,
        count: usize,
    ) -> Result<Submission> {
        // SAFETY: the caller guarantees it.
        let (submission, options) = unsafe { Submission::with_options(how, out, count) }?;
        if options != ProposeOptions::default() {
            return Err(boundary::invalid(
                "`idempotency_key`, `idempotent` and `expected_term` of libraft_call_options are \
                 only for proposals",
            ));
        }
        Ok(submission)
    }

    /// Like [`Submission::read`], for a call that takes the options of a proposal.
    ///
    /// # Safety
    /// As [`call`].
    pub unsafe fn with_options(
        how: *const libraft_call_options,
        out: *mut *mut libraft_call,
        count: usize,
    ) -> Result<(Submission, ProposeOptions)> {
        // SAFETY: the caller guarantees it, and zeros are the defaults.
        let (how, out) = unsafe {
            let how = if how.is_null() { std::mem::zeroed() } else { boundary::read_sized(how)? };
            (how, Out::optional(out, "call")?)
        };
        boundary::reserved(how.reserved0)?;
        boundary::reserved(how.reserved1)?;
        let mut options = ProposeOptions {
            idempotent: boundary::flag(how.idempotent, "idempotent")?,
            expected_term: (how.expected_term != 0).then_some(how.expected_term),
            ..ProposeOptions::default()
        };
        if !how.idempotency_key.is_null() || how.idempotency_key_len != 0 {
            // SAFETY: the caller guarantees it.
            options.idempotency_key = Some(unsafe {
                boundary::copy(how.idempotency_key, how.idempotency_key_len, "idempotency_key")?
            });
        }
        let is_quick = boundary::flag(how.quick, "quick")?;
        let reserve = || handle::get(how.queue)?.reserve(count);
        let reservation = (!how.queue.is_null()).then(reserve).transpose()?;
        let receiver = Receiver {
            callback: how.callback,
            abandon: how.abandon,
            user_data: UserPointer(how.user_data),
        };
        Ok((
            Submission { timeout_ms: how.timeout_ms, reservation, receiver, is_quick, out },
            options,
        ))
    }

    /// Makes the queue or the callback of `how` get the results of a call that has been made.
    ///
    /// # Safety
    /// As [`call`].
    pub unsafe fn for_later(how: *const libraft_call_options) -> Result<impl FnOnce(Results)> {
        // SAFETY: the caller guarantees it.
        let Submission { reservation, receiver, .. } =
            unsafe { Submission::read(how, null_mut(), 0) }?;
        let reservation = match (reservation, receiver.callback) {
            (Some(reservation), _) => reservation,
            // The call may complete on an event loop, where no callback may block.
            (None, Some(_)) => QueueObject::of_process()?.reserve(0)?,
            (None, None) => return Err(boundary::invalid("`how` needs a callback or a queue")),
        };
        Ok(move |results| reservation.deliver(receiver, Done { results, call: None }))
    }

    /// Makes a call whose result is its completions. This is the hot path: unless the program takes
    /// a handle, it has neither a [`Call`] nor a canceller.
    pub fn with_completions<T: Send + 'static>(
        self,
        call: Pending<'_, T>,
        convert: impl FnOnce(Result<T>) -> Results + Send + 'static,
    ) -> Result<()> {
        self.start(call, false, |result| (convert(result), None))
    }

    fn with_value(self, call: Pending<'_, Value>) -> Result<()> {
        self.start(call, true, |result| match result {
            Ok(value) => (Results::One(Ok(Completion::default())), Some(value)),
            Err(error) => (Results::One(Err(error)), None),
        })
    }

    pub fn taking(self, answer: Answer) -> Result<Submission> {
        if answer == Answer::Result && self.blocks() {
            let message = "the result is the answer of this call, and would be lost: pass `call`, \
                           a callback or a queue";
            return Err(boundary::invalid(message));
        }
        Ok(self)
    }

    fn blocks(&self) -> bool {
        !self.has_destination() && !self.out.is_wanted()
    }

    fn has_destination(&self) -> bool {
        self.reservation.is_some() || self.receiver.callback.is_some()
    }

    fn start<T: Send + 'static>(
        self,
        mut pending: Pending<'_, T>,
        has_getter: bool,
        convert: impl FnOnce(Result<T>) -> (Results, Option<Value>) + Send + 'static,
    ) -> Result<()> {
        if self.timeout_ms != 0 {
            pending = pending.timeout(boundary::duration(self.timeout_ms));
        }
        if self.blocks() {
            callback::refuse_to_block("a call without a handle, a callback or a queue")?;
            let result = pending.wait();
            sanitizer::acquire();
            return convert(result).0.check();
        }
        let has_destination = self.has_destination();
        let Submission { reservation, receiver, is_quick, out, .. } = self;
        let mut call = None;
        let mut lent = None;
        let mut owned = None;
        if has_getter || out.is_wanted() {
            let canceller;
            (pending, canceller) = pending.cancellable();
            let call = call.insert(Arc::new(Call::new(canceller, receiver.user_data)));
            // The completion has a handle of its own, so the program can free its one at any time.
            if has_getter && has_destination {
                lent = Some(Lent(handle::insert(call.clone())?));
            }
            if out.is_wanted() {
                out.set(*owned.insert(handle::insert(call.clone())?));
                sanitizer::release();
            }
        }
        // A call with a handle may be ended on a thread for which no close waits.
        let is_called = receiver.callback.is_some() && reservation.is_none();
        let is_slow = is_called && (call.is_some() || !is_quick);
        let complete = move |result| {
            let (results, value) = convert(result);
            if let Some(call) = call {
                call.complete(results.clone(), value);
            }
            let done = Done { results, call: lent };
            match reservation {
                Some(reservation) => reservation.deliver(receiver, done),
                None => _ = receiver.call(&done),
            }
        };
        let submitted = if is_slow {
            pending.on_complete(complete)
        } else {
            pending.on_complete_quick(complete)
        };
        if let (Err(_), Some(owned)) = (&submitted, owned) {
            out.set(null_mut());
            drop(handle::take(owned));
        }
        submitted
    }
}

impl Receiver {
    /// Runs the callback. Returns false if there is none.
    pub fn call(self, done: &Done) -> bool {
        let Receiver { callback: Some(callback), user_data, .. } = self else { return false };
        let mut arena = Arena::default();
        let count = done.results.as_slice().len();
        let run = |completions| {
            // SAFETY: the program declared the function for this, and the completions outlive it.
            callback::run(|| unsafe { callback(user_data.get(), completions, count) })
        };
        let completions = done.describe(user_data, &mut arena);
        match count {
            1 => {
                for only in completions {
                    run([&raw const only].as_ptr());
                }
            }
            _ => run(PointerArray::new(completions.collect()).as_ptr()),
        }
        true
    }

    pub fn abandon(self) {
        drop(OwnedUserData::new(self.user_data.get(), self.abandon));
    }
}
