//! Queries and their watches: the functions that are not generated.

use std::ffi::{c_char, c_void};

use libraft::{Code, Completion, Error, QueryPosition, Result};
use libraft_shared::calls::QueryOptions;

use super::libraft_query_answer;
use super::submit::{Answer, Submission};
use super::{Results, libraft_call, libraft_call_options, libraft_client, libraft_error};
use crate::arena::Arena;
use crate::boundary::{self, Input, Out};
use crate::handle;

/// The answers to a query: the current one, and then each whose bytes differ from the last. Call
/// libraft_query_watch_take until it gives NULL, and then wait for libraft_query_watch_ready.
pub struct libraft_query_watch;

/// The options of a query.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_query_options {
    pub struct_size: usize,
    /// The `formation` of an earlier answer, or NULL. The query waits until `apply` has had an
    /// entry after that answer. The wait also ends if the group has another formation, if the
    /// member loses its leader, and shortly before the timeout. The call then returns the current
    /// answer, which may be the same.
    pub after_formation: *const c_char,
    /// The `index` of that answer.
    pub after_index: u64,
}

impl Input for libraft_query_options {
    type Read = QueryOptions;

    unsafe fn read(&self) -> Result<QueryOptions> {
        // SAFETY: the caller guarantees it.
        let formation =
            unsafe { boundary::optional_text(self.after_formation, "`after_formation`") }?;
        let Some(formation) = formation else { return Ok(QueryOptions::default()) };
        let after = QueryPosition { formation: formation.parse()?, index: self.after_index };
        Ok(QueryOptions { after: Some(after) })
    }
}

/// Like libraft_client_query_with, without options. Result: `index` and `result` of
/// libraft_call_get_completion.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_client_query(
    client: *mut libraft_client,
    group_id: u64,
    data: *const c_void,
    data_len: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let client = handle::get(client)?;
            let data = boundary::copy(data, data_len, "data")?;
            let query = client.query(group_id, data, QueryOptions::default());
            let submission = Submission::read(how, call, 1)?.taking(Answer::Result)?;
            submission.with_completions(query, |answer| {
                Results::One(answer.map(|it| Completion {
                    index: it.index,
                    term: 0,
                    result: it.result,
                }))
            })
        })
    }
}

/// Takes the next answer; NULL if none has arrived. Free `*answer` with libraft_free.
///
/// The watch waits through failovers, restarts and restores. After any other error it has ended,
/// and fails with LIBRAFT_ERR_CLOSED from then on.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_query_watch_take(
    watch: *mut libraft_query_watch,
    answer: *mut *const libraft_query_answer,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(answer, "answer")?;
            let watch = handle::get(watch)?;
            match watch.take()? {
                Some(answer) => out.set(Arena::give(|arena| arena.record(&answer))),
                None if !watch.has_ended() => out.set(std::ptr::null()),
                None => return Err(Error::rejected(Code::Closed, "the watch has ended")),
            }
            Ok(())
        })
    }
}

/// Closes the watch of a query, and frees its handle.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_query_watch_free(watch: *mut libraft_query_watch) {
    handle::free(watch, |watch| watch.close());
}
