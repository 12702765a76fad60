//! `evaluate` and `wake_at`: see EFFECTS in the header.

use std::ffi::c_void;

use libraft::Bytes;
use libraft::machine::Batch;

use crate::arena::PointerArray;
use crate::base::{libraft_error, libraft_group, libraft_request, libraft_results};
use crate::boundary::{self, Out};
use crate::handle;

/// Evaluate a batch: see libraft_evaluate_callback. A queue gives its `results`, and
/// libraft_request_get_batch the rest.
pub const LIBRAFT_REQUEST_EVALUATE: i32 = 8;

/// The answer of `evaluate` if this host is to blame, and not a request: a full disk, or no memory.
/// The group stops on this node as if `apply` had failed, and the next leader evaluates the batch.
pub const LIBRAFT_HOST_FAULT: i32 = -1_213_158_228;

/// The time that cancels libraft_request_wake_at and libraft_group_wake_at.
pub const LIBRAFT_WAKE_NEVER: u64 = 0xFFFF_FFFF_FFFF_FFFF;

/// What a caller has proposed to a state machine that evaluates.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_batch_request {
    pub struct_size: usize,
    pub data: *const c_void,
    /// 0 for the request that libraft_request_wake_at has asked for, which has no caller.
    pub data_len: usize,
}

/// The requests that wait on the leader. Valid until `evaluate` is answered.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_batch {
    pub struct_size: usize,
    /// The index that the entry with the effect gets, if it is appended.
    pub index: u64,
    /// The leader's term.
    pub term: u64,
    /// The active version of the state machine.
    pub machine_version: u64,
    /// The leader's clock, in milliseconds since the Unix epoch. The entry gets the same time.
    pub time_ms: u64,
    /// In order; at least one.
    pub requests: *const *const libraft_batch_request,
    pub requests_count: usize,
}

/// Turns the requests of a batch into results and one effect, on the leader alone. Give each its
/// result with libraft_results_set or libraft_results_refuse, and then call
/// libraft_request_set_evaluation. It answers like any callback of a libraft_state_machine.
///
/// It must change nothing, and may use clocks, chance and any library. A request must see the
/// changes of those before it in the batch: if that is hard, answer only the first.
///
/// After a failure, or if the effect and the results exceed `proposal_bytes_max`, the library tries
/// fewer requests. It rejects a single one, with LIBRAFT_ERR_EVALUATE_FAILED or
/// LIBRAFT_ERR_TOO_LARGE. See also LIBRAFT_HOST_FAULT and `evaluate_timeout_ms`.
pub type libraft_evaluate_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        batch: *const libraft_batch,
        results: *mut libraft_results,
    ) -> i32,
>;

/// Turns on `evaluate`, as the `evaluator` of a libraft_state_machine of any kind. It is copied.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_evaluator {
    pub struct_size: usize,
    /// Gets the state machine's `user_data`, and is quick if `apply` is. Required, but NULL if the
    /// state machine has a queue.
    pub evaluate: libraft_evaluate_callback,
    /// The `machine_version` of the group from which proposals are requests: 0 for a new program.
    /// One whose group has had commands sets a higher version than theirs, and its `apply` tells
    /// the two kinds of entry apart by `is_effect`.
    pub evaluates_from: u64,
}

/// A batch as C sees it, and all that it points to.
pub struct LentBatch {
    pub raw: libraft_batch,
    _requests: PointerArray<libraft_batch_request>,
    _bytes: Vec<Bytes>,
}

impl LentBatch {
    /// Takes the requests out of `batch`.
    pub fn new(batch: &mut Batch) -> LentBatch {
        let bytes = std::mem::take(&mut batch.requests);
        let requests = bytes.iter().map(|data| libraft_batch_request {
            struct_size: size_of::<libraft_batch_request>(),
            data: data.as_ptr().cast(),
            data_len: data.len(),
        });
        let requests = PointerArray::new(requests.collect());
        let raw = libraft_batch {
            struct_size: size_of::<libraft_batch>(),
            index: batch.index,
            term: batch.term,
            machine_version: batch.machine_version,
            time_ms: batch.time_ms,
            requests: requests.as_ptr(),
            requests_count: bytes.len(),
        };
        LentBatch { raw, _requests: requests, _bytes: bytes }
    }
}

/// Gets the batch of a LIBRAFT_REQUEST_EVALUATE. It belongs to the request. Fails with
/// LIBRAFT_ERR_UNSUPPORTED for any other kind.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_get_batch(
    request: *const libraft_request,
    batch: *mut *const libraft_batch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let out = Out::required(batch, "batch")?;
            out.set(handle::get(request)?.batch()?);
            Ok(())
        })
    }
}

/// Says that `evaluate` has answered the first `results_count` requests of its batch, at least one,
/// and what they change. The other requests come again, and their results are dropped. `evaluate`
/// fails unless it calls this before it answers. Calling it again replaces both.
///
/// The effect is copied. `apply` gets it on every member, and must not refuse it. An empty effect
/// changes nothing, and does not reach `apply`. Fails with LIBRAFT_ERR_UNSUPPORTED for any kind
/// but LIBRAFT_REQUEST_EVALUATE.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_set_evaluation(
    request: *mut libraft_request,
    results_count: usize,
    effect: *const c_void,
    effect_len: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let request = handle::get(request)?;
            request.set_evaluation(results_count, boundary::copy(effect, effect_len, "effect")?)
        })
    }
}

/// Asks for an entry without data once the leader's clock has reached `time_ms`, in milliseconds
/// since the Unix epoch. A state machine that evaluates gets an empty request instead. Either may
/// be a tick late, and needs feature level 3. `request` is any unanswered one of the state machine,
/// so this also works before libraft_group_start has returned. It never blocks.
///
/// Call it on every member, from the state: only the leader acts on it. The last call wins, and
/// LIBRAFT_WAKE_NEVER cancels. The time is cleared just before `restore_snapshot`, and before
/// `apply` gets the entry or the effect that it has asked for.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_wake_at(
    request: *mut libraft_request,
    time_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            handle::get(request)?.alarm().wake_at(wake_time(time_ms));
            Ok(())
        })
    }
}

/// Like libraft_request_wake_at, outside the callbacks. Both set the same time.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_group_wake_at(
    group: *mut libraft_group,
    time_ms: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(group)?.core().wake_at(wake_time(time_ms))) }
}

fn wake_time(time_ms: u64) -> Option<u64> {
    (time_ms != LIBRAFT_WAKE_NEVER).then_some(time_ms)
}
