//! Completions: how a call has ended, as a callback or a queue reports it.

use std::ffi::c_void;
use std::ptr::{null, null_mut};

use libraft::{Completion, Error, Outcome, Result};

use super::{LIBRAFT_OK, libraft_call, libraft_error};
use crate::arena::Arena;
use crate::callback::UserPointer;
use crate::handle::Lent;

/// How a call has ended, or one entry of a batch. All that it points to is valid as long as the
/// completion itself, and must not be freed.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_completion {
    pub struct_size: usize,
    /// The `user_data` of the call's options.
    pub user_data: *mut c_void,
    /// LIBRAFT_OK, or one of LIBRAFT_ERR_...
    pub code: i32,
    /// One of LIBRAFT_OUTCOME_...
    pub outcome: i32,
    /// The details of a failure; NULL after success.
    pub error: *const libraft_error,
    /// In a callback or a queue, a handle of the call for its getter. NULL for proposals, queries
    /// and libraft_group_read_index, whose result is the completion.
    pub call: *mut libraft_call,
    /// The index of the proposed entry, or that of libraft_group_read_index.
    pub index: u64,
    /// The term of the proposed entry.
    pub term: u64,
    /// What `apply` has set as the result of the proposed entry, or `query` as its answer. No
    /// NUL follows it.
    pub result: *const c_void,
    pub result_len: usize,
    /// The position of this completion among those of its call, from 0.
    pub position: usize,
    /// How many completions the call has: 1, except for a batch.
    pub count: usize,
}

/// Called once for a call, with one completion, or with one for each entry of a batch, in order.
pub type libraft_completion_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        completions: *const *const libraft_completion,
        completions_count: usize,
    ),
>;

/// What the completions of one call are made from. A single one needs no allocation.
#[derive(Clone)]
pub enum Results {
    One(Result<Completion>),
    Batch(Vec<Result<Completion>>),
}

impl Results {
    pub fn as_slice(&self) -> &[Result<Completion>] {
        match self {
            Results::One(result) => std::slice::from_ref(result),
            Results::Batch(results) => results,
        }
    }

    /// The first error. The outcome of a batch is unknown unless all of its entries have the same.
    pub fn check(&self) -> Result<()> {
        let errors = || self.as_slice().iter().map(|result| result.as_ref().err());
        let Some(first) = errors().flatten().next().cloned() else { return Ok(()) };
        if errors().all(|error| error.map_or(Outcome::Applied, |it| it.outcome) == first.outcome) {
            Err(first)
        } else {
            Err(Error { outcome: Outcome::Unknown, ..first })
        }
    }
}

/// A call that has completed.
pub struct Done {
    pub results: Results,
    pub call: Option<Lent<libraft_call>>,
}

impl Done {
    pub fn count(&self) -> u64 {
        self.results.as_slice().len() as u64
    }

    pub fn result_bytes(&self) -> u64 {
        self.results.as_slice().iter().flatten().map(|done| done.result.len() as u64).sum()
    }

    /// The completions point into `arena`, and to bytes that `self` owns.
    pub fn describe<'a>(
        &'a self,
        user_data: UserPointer,
        arena: &'a mut Arena,
    ) -> impl Iterator<Item = libraft_completion> + 'a {
        let results = self.results.as_slice();
        results.iter().enumerate().map(move |(position, result)| {
            let done = result.as_ref().ok();
            let error = result.as_ref().err();
            let bytes = done.map(|done| &done.result).filter(|bytes| !bytes.is_empty());
            libraft_completion {
                struct_size: size_of::<libraft_completion>(),
                user_data: user_data.get(),
                code: error.map_or(LIBRAFT_OK, |error| error.code.number()),
                outcome: error.map_or(Outcome::Applied, |error| error.outcome) as i32,
                error: error.map_or(null(), |error| arena.error(error)),
                call: self.call.as_ref().map_or(null_mut(), |call| call.0),
                index: done.map_or(0, |done| done.index),
                term: done.map_or(0, |done| done.term),
                result: bytes.map_or(null(), |bytes| bytes.as_ptr().cast()),
                result_len: bytes.map_or(0, |bytes| bytes.len()),
                position,
                count: results.len(),
            }
        })
    }
}
