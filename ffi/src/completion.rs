//! Completions: how the result of an asynchronous call reaches the program.

use std::ffi::c_void;
use std::sync::Arc;

use libraft::{Completion, Outcome, Pending, Result};

use crate::boundary::{self, SizeFirst};
use crate::callback::{self, UserPointer};
use crate::error::{libraft_error, ErrorObject, LIBRAFT_OK};
use crate::handle;
use crate::queue::{libraft_queue, Reservation};

/// The result of one call, or of one entry of a batch. Everything that it points to is valid for as
/// long as the completion itself: see libraft_completion_callback and libraft_queue_event.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_completion {
    /// The `user_data` that the program passed with the call.
    pub user_data: *mut c_void,
    /// LIBRAFT_OK, or one of LIBRAFT_ERR_... for the cause of the failure.
    pub code: i32,
    /// One of LIBRAFT_OUTCOME_...: whether the call had an effect.
    pub outcome: i32,
    /// For a proposal or a membership change, the index of its entry in the log. For a read, the
    /// state machine has applied the log at least up to this index. For a snapshot or a backup, its
    /// index.
    pub index: u64,
    /// For a proposal or a membership change, the term of its entry; for a backup, its term; 0 for
    /// other calls.
    pub term: u64,
    /// The result that the state machine set for the entry; for a backup, a libraft_backup. NULL if
    /// it is empty.
    pub result: *const u8,
    /// The length of the result in bytes.
    pub result_len: usize,
    /// The error with its details; NULL if `code` is LIBRAFT_OK. Do not free it.
    pub error: *const libraft_error,
    /// The position of the entry in its batch; 0 for other calls.
    pub position: u64,
    /// Zero.
    pub reserved: [u64; 4],
}

/// Called once for each accepted call. It gets one completion, or for a batch one for each entry,
/// in order. The completions and everything that they point to are valid only during the call.
pub type libraft_completion_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        completions: *const libraft_completion,
        completions_count: usize,
    ),
>;

/// How a call completes: through a callback or through a queue. One completer can serve any number
/// of calls, and can be copied. Initialize it with libraft_completer_init. Functions that take a
/// completer accept NULL if the program does not need the result.
///
/// ```c
/// libraft_completer completer;
/// libraft_completer_init(&completer);
/// completer.callback = on_proposed;
/// libraft_group_propose(group, "hello", 5, &completer, my_data, &error);
/// ```
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_completer {
    /// The size of this struct in bytes; set by libraft_completer_init.
    pub size: usize,
    /// The function to call when a call is done; NULL if `queue` is set.
    pub callback: libraft_completion_callback,
    /// The queue that delivers the completions; NULL if `callback` is set.
    pub queue: *mut libraft_queue,
    /// 1 if the callback takes only microseconds and never blocks. The node's event loop then calls
    /// it directly, which saves a thread switch. 0 to have it called on the completion thread.
    pub quick: i32,
    /// Zero.
    pub reserved: i32,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_completer {
    const NAME: &'static str = "libraft_completer";
    const FIRST_SIZE: usize = 32;
}

/// Fills a completer with zeros. Do not call this function directly: libraft_completer_init calls
/// it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_completer_init_sized(
    completer: *mut libraft_completer,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(completer, size) }
}

/// Where the completion of one call goes.
pub enum Destination {
    Nowhere,
    Callback {
        callback: unsafe extern "C" fn(*mut c_void, *const libraft_completion, usize),
        user_data: UserPointer,
        quick: bool,
    },
    Queue {
        reservation: Reservation,
        user_data: UserPointer,
    },
}

impl Destination {
    /// Reads a completer. NULL means that the program does not need the result. The call will have
    /// `count` completions.
    ///
    /// **Errors**: `InvalidArgument`, `InvalidSize`, `InvalidHandle` for the queue; `Busy` if the
    /// queue is full.
    ///
    /// # Safety
    /// `completer` is NULL or valid for reads of as many bytes as its first field says.
    pub unsafe fn read(
        completer: *const libraft_completer,
        user_data: *mut c_void,
        count: usize,
    ) -> Result<Destination> {
        if completer.is_null() {
            return Ok(Destination::Nowhere);
        }
        // SAFETY: the caller guarantees it.
        let completer = unsafe { boundary::read_sized(completer) }?;
        if completer.reserved != 0 || !(0..=1).contains(&completer.quick) {
            return Err(boundary::invalid(
                "quick must be 0 or 1, and reserved 0; call libraft_completer_init first",
            ));
        }
        let user_data = UserPointer(user_data);
        match (completer.callback, completer.queue.is_null()) {
            (Some(callback), true) => {
                Ok(Destination::Callback { callback, user_data, quick: completer.quick == 1 })
            }
            (None, false) => {
                let queue = handle::get(completer.queue)?;
                Ok(Destination::Queue { reservation: queue.reserve(count)?, user_data })
            }
            _ => Err(boundary::invalid("a completer needs either a callback or a queue")),
        }
    }

    /// Submits a call whose completion goes here.
    pub fn submit(self, call: Pending<'_, Completion>) -> Result<()> {
        if self.is_quick() {
            call.on_complete_quick(move |result| self.deliver(result))
        } else {
            call.on_complete(move |result| self.deliver(result))
        }
    }

    /// Submits a batch of `count` entries whose completions go here.
    pub fn submit_batch(
        self,
        call: Pending<'_, Vec<Result<Completion>>>,
        count: usize,
    ) -> Result<()> {
        let is_quick = self.is_quick();
        let deliver = move |results: Result<Vec<_>>| {
            let results = results.unwrap_or_else(|error| vec![Err(error); count]);
            match self {
                Destination::Nowhere => (),
                Destination::Callback { callback, user_data, .. } => {
                    call_back(callback, user_data, results);
                }
                Destination::Queue { reservation, user_data } => {
                    reservation.deliver(user_data, results);
                }
            }
        };
        if is_quick {
            call.on_complete_quick(deliver)
        } else {
            call.on_complete(deliver)
        }
    }

    fn is_quick(&self) -> bool {
        !matches!(self, Destination::Callback { quick: false, .. })
    }

    /// Delivers a result on this thread.
    pub fn deliver(self, result: Result<Completion>) {
        match self {
            Destination::Nowhere => (),
            Destination::Callback { callback, user_data, .. } => {
                call_back_once(callback, user_data, &result);
            }
            Destination::Queue { reservation, user_data } => {
                reservation.deliver(user_data, vec![result]);
            }
        }
    }
}

fn call_back_once(
    callback: unsafe extern "C" fn(*mut c_void, *const libraft_completion, usize),
    user_data: UserPointer,
    result: &Result<Completion>,
) {
    let completion = describe(user_data, 0, result);
    // SAFETY: the program declared the function for this; the completion outlives the call.
    callback::run(|| unsafe { callback(user_data.get(), &completion, 1) });
    release(&completion);
}

fn call_back(
    callback: unsafe extern "C" fn(*mut c_void, *const libraft_completion, usize),
    user_data: UserPointer,
    results: Vec<Result<Completion>>,
) {
    let batch = CompletionBatch::new(user_data, results);
    // SAFETY: the program declared the function for this; the completions outlive the call.
    callback::run(|| unsafe { callback(user_data.get(), batch.as_ptr(), batch.count()) });
}

/// Completions as C sees them, together with everything that they point to.
pub struct CompletionBatch {
    completions: Vec<libraft_completion>,
    results: Vec<Result<Completion>>,
}

// SAFETY: the pointers lead into `results`, whose bytes do not move and belong to no thread.
unsafe impl Send for CompletionBatch {}

impl CompletionBatch {
    pub fn new(user_data: UserPointer, results: Vec<Result<Completion>>) -> CompletionBatch {
        let completions = results
            .iter()
            .enumerate()
            .map(|(position, result)| describe(user_data, position, result))
            .collect();
        CompletionBatch { completions, results }
    }

    pub fn as_ptr(&self) -> *const libraft_completion {
        self.completions.as_ptr()
    }

    pub fn count(&self) -> usize {
        self.results.len()
    }
}

impl Drop for CompletionBatch {
    fn drop(&mut self) {
        self.completions.iter().for_each(release);
    }
}

fn describe(
    user_data: UserPointer,
    position: usize,
    result: &Result<Completion>,
) -> libraft_completion {
    let mut completion = libraft_completion {
        user_data: user_data.get(),
        code: LIBRAFT_OK,
        outcome: Outcome::Applied as i32,
        index: 0,
        term: 0,
        result: std::ptr::null(),
        result_len: 0,
        error: std::ptr::null(),
        position: position as u64,
        reserved: [0; 4],
    };
    match result {
        Ok(done) => {
            completion.index = done.index;
            completion.term = done.term;
            completion.result_len = done.result.len();
            if !done.result.is_empty() {
                completion.result = done.result.as_ptr();
            }
        }
        Err(error) => {
            completion.code = error.code.number();
            completion.outcome = error.outcome as i32;
            // If no handle is free, the program gets only the code and the outcome.
            let object = Arc::new(ErrorObject::new(error.clone()));
            completion.error = handle::insert::<libraft_error>(object)
                .map_or(std::ptr::null(), |object| object.cast_const());
        }
    }
    completion
}

/// Frees the error object of a completion.
fn release(completion: &libraft_completion) {
    if !completion.error.is_null() {
        drop(handle::take(completion.error));
    }
}
