//! Results: what a state machine returns for the entries that it applied, or for a query.

use std::collections::BTreeMap;
use std::ffi::{CStr, c_char, c_void};

use bytes::Bytes;
use libraft::internals::lock::Mutex;
use libraft::machine::{EntryResult, Refusal};
use libraft::{Code, Error, Result};

use crate::base::error::libraft_error;
use crate::boundary;
use crate::handle;

/// Takes the results of one request to apply or to query: see libraft_results_set.
pub struct libraft_results;

/// The results of one request. They are concatenated in one buffer, so that setting a result
/// needs no allocation of its own.
pub struct ResultsObject {
    state: Mutex<ResultsState>,
}

#[derive(Default)]
struct ResultsState {
    bytes: Vec<u8>,
    /// Where in `bytes` each entry's result lies.
    ranges: Vec<(usize, usize)>,
    /// By position. They take the place of the results there.
    refusals: BTreeMap<usize, Refusal>,
}

impl ResultsState {
    fn check_position(&self, position: usize) -> Result<()> {
        let count = self.ranges.len();
        if position >= count {
            return Err(boundary::invalid(format!(
                "there is no entry at position {position}: the request has {count}"
            )));
        }
        Ok(())
    }
}

/// The maximum size of all results of one request together.
const RESULT_BYTES_MAX: usize = 256 << 20;

impl ResultsObject {
    pub fn new(count: usize) -> ResultsObject {
        let state = ResultsState { ranges: vec![(0, 0); count], ..ResultsState::default() };
        ResultsObject { state: Mutex::new(state) }
    }

    fn set(&self, position: usize, data: &[u8]) -> Result<()> {
        let mut state = self.state.lock();
        let start = state.bytes.len();
        state.check_position(position)?;
        if data.len() > RESULT_BYTES_MAX - start {
            return Err(Error::rejected(
                Code::TooLarge,
                format!("the results of one request may have {RESULT_BYTES_MAX} bytes together"),
            ));
        }
        state.bytes.extend_from_slice(data);
        state.ranges[position] = (start, start + data.len());
        state.refusals.remove(&position);
        Ok(())
    }

    fn refuse(&self, position: usize, refusal: Refusal) -> Result<()> {
        let mut state = self.state.lock();
        state.check_position(position)?;
        state.refusals.insert(position, refusal);
        Ok(())
    }

    /// Drops the results after the first `count`.
    pub fn truncate(&self, count: usize) {
        let mut state = self.state.lock();
        state.ranges.truncate(count);
        state.refusals.retain(|position, _| *position < count);
    }

    pub fn finish(&self) -> Vec<EntryResult> {
        let mut state = self.state.lock();
        let ResultsState { bytes, ranges, refusals } = std::mem::take(&mut *state);
        let bytes = Bytes::from(bytes);
        let results = ranges.into_iter().map(|(start, end)| Ok(bytes.slice(start..end)));
        let mut results = Vec::from_iter(results);
        for (position, refusal) in refusals {
            results[position] = Err(refusal);
        }
        results
    }
}

/// Sets the result of an entry. `position` is the entry's position in the array of entries that
/// `apply` was given. The caller that proposed the entry gets the result with its completion. An
/// entry without a result has an empty one. Setting a result again replaces it. Fails with
/// LIBRAFT_ERR_TOO_LARGE if the results of the request have more than 256 MiB together.
///
/// The answer to a query is the result at position 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_results_set(
    results: *mut libraft_results,
    position: usize,
    data: *const c_void,
    data_len: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let data = boundary::bytes(data, data_len, "data")?;
            handle::get(results)?.set(position, data)
        })
    }
}

/// Refuses an entry, in place of setting its result. Its caller gets LIBRAFT_ERR_ENTRY_REFUSED with
/// a copy of `message`, and the group continues. Like any result, a refusal must be the same on all
/// members. It undoes nothing, so check a command before you change the state.
///
/// The message is cut after 4096 bytes, and bytes that are not UTF-8 are replaced. A query that is
/// refused fails with LIBRAFT_ERR_QUERY_FAILED.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_results_refuse(
    results: *mut libraft_results,
    position: usize,
    message: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            if message.is_null() {
                return Err(boundary::invalid("`message` is NULL"));
            }
            // It may quote a bad command, which must not make `apply` fail.
            let refusal = Refusal::new(CStr::from_ptr(message).to_string_lossy());
            handle::get(results)?.refuse(position, refusal)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_come_in_the_order_of_the_entries_however_they_were_set() {
        let results = ResultsObject::new(4);
        results.set(2, b"two").unwrap();
        results.set(0, b"zero").unwrap();
        results.refuse(2, Refusal::new("replaced")).unwrap();
        results.set(2, b"again").unwrap();
        results.set(3, b"replaced").unwrap();
        results.refuse(3, Refusal::new("no")).unwrap();
        assert_eq!(results.refuse(4, Refusal::new("")).unwrap_err().code, Code::InvalidArgument);
        assert_eq!(results.set(4, b"x").unwrap_err().code, Code::InvalidArgument);
        let set = |text: &'static str| Ok(Bytes::from(text));
        assert_eq!(results.finish(), [set("zero"), set(""), set("again"), Err(Refusal::new("no"))]);
    }
}
