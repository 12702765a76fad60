//! Codes and error objects.

use std::ffi::{CString, c_char};

use libraft::{Code, Error};

use crate::base::{
    LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_PANICKED, LIBRAFT_OUTCOME_UNKNOWN, code_name,
};
use crate::boundary::{self, Out};
use crate::handle;

/// Success.
pub const LIBRAFT_OK: i32 = 0;
/// A callback of a state machine returns this if it will answer the request later, with
/// libraft_request_complete. The value is no boolean, errno or length.
pub const LIBRAFT_PENDING: i32 = -1_346_719_300;

/// Why a function or a call failed: see ERRORS.
pub struct libraft_error;

pub struct ErrorObject {
    pub error: Error,
    message: CString,
    leader_address: CString,
}

impl ErrorObject {
    pub fn new(error: Error) -> ErrorObject {
        let message = c_text(&error.message);
        let address = error.leader.as_ref().map_or("", |leader| leader.address.as_str());
        ErrorObject { message, leader_address: c_text(address), error }
    }
}

fn c_text(text: &str) -> CString {
    CString::new(text.replace('\0', "\u{FFFD}")).unwrap_or_default()
}

/// The code of the error, one of LIBRAFT_ERR_... LIBRAFT_ERR_INVALID_HANDLE if `error` is invalid.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_code(error: *const libraft_error) -> i32 {
    boundary::value(LIBRAFT_ERR_PANICKED, || {
        handle::get(error).map_or(LIBRAFT_ERR_INVALID_HANDLE, |error| error.error.code.number())
    })
}

/// Whether the failed call had an effect: one of LIBRAFT_OUTCOME_... It is APPLIED only for an
/// entry that has reached `apply`, such as a refused one.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_outcome(error: *const libraft_error) -> i32 {
    boundary::value(LIBRAFT_OUTCOME_UNKNOWN, || {
        handle::get(error).map_or(LIBRAFT_OUTCOME_UNKNOWN, |error| error.error.outcome as i32)
    })
}

/// A human-readable message, in UTF-8: what happened, to what, and what to do about it. The wording
/// may change between versions, so do not parse it. It belongs to the error, and is empty if
/// `error` is NULL or invalid.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_message(error: *const libraft_error) -> *const c_char {
    boundary::value(c"".as_ptr(), || {
        handle::get(error).map_or(c"".as_ptr(), |error| error.message.as_ptr())
    })
}

/// 1 if the same call may succeed if it is retried, without the risk of applying anything twice;
/// otherwise 0.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_retriable(error: *const libraft_error) -> i32 {
    boundary::value(0, || handle::get(error).map_or(0, |error| i32::from(error.error.retriable())))
}

/// The kind of the problem that has made the call fail, one of LIBRAFT_PROBLEM_... 0 if the node
/// has observed none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_problem_kind(error: *const libraft_error) -> i32 {
    boundary::value(0, || {
        handle::get(error).map_or(0, |it| it.error.problem.as_ref().map_or(0, |it| it.kind as i32))
    })
}

/// Gets the leader that the error names: its node id, and the address that it advertises to other
/// nodes. Either output may be NULL. The address belongs to the error. Returns
/// LIBRAFT_ERR_NO_LEADER if the error names none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_leader(
    error: *const libraft_error,
    node_id: *mut u64,
    address: *mut *const c_char,
) -> i32 {
    // SAFETY: the outputs are as the crate's contract says.
    unsafe {
        boundary::call(std::ptr::null_mut(), || {
            let node_id = Out::optional(node_id, "node_id")?;
            let address = Out::optional(address, "address")?;
            let error = handle::get(error)?;
            let leader = error
                .error
                .leader
                .as_ref()
                .ok_or_else(|| Error::rejected(Code::NoLeader, "the error names no leader"))?;
            node_id.set(leader.node_id);
            address.set(error.leader_address.as_ptr());
            Ok(())
        })
    }
}

/// Frees an error object.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_error_free(error: *mut libraft_error) {
    boundary::value((), || drop(handle::take(error)));
}

/// The name of a code, such as "NOT_LEADER" for LIBRAFT_ERR_NOT_LEADER. For LIBRAFT_OK it is "OK",
/// and for an unknown number "UNKNOWN". The string is static.
#[unsafe(no_mangle)]
pub extern "C" fn libraft_code_name(code: i32) -> *const c_char {
    code_name(code).as_ptr()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{LIBRAFT_ERR_NOT_LEADER, LIBRAFT_OUTCOME_REJECTED};
    use libraft::Leader;
    use std::ffi::CStr;

    #[test]
    fn an_error_object_reports_all_details_until_it_is_freed() {
        let leader = Leader { node_id: 3, address: "[::1]:7".to_string() };
        let error = Error::rejected(Code::NotLeader, "ask\0node 3").with_leader(Some(leader));
        let object: *mut libraft_error = handle::insert(ErrorObject::new(error)).unwrap();
        let mut node_id = 0;
        let mut address = std::ptr::null();
        // SAFETY: the outputs are places of ours, and the texts live as long as the object.
        unsafe {
            assert_eq!(libraft_error_code(object), LIBRAFT_ERR_NOT_LEADER);
            assert_eq!(libraft_error_outcome(object), LIBRAFT_OUTCOME_REJECTED);
            assert_eq!(libraft_error_retriable(object), 1);
            let message = CStr::from_ptr(libraft_error_message(object)).to_str().unwrap();
            assert_eq!(message, "ask\u{FFFD}node 3 (leader: node 3 at [::1]:7)");
            assert_eq!(libraft_error_leader(object, &mut node_id, &mut address), LIBRAFT_OK);
            assert_eq!((node_id, CStr::from_ptr(address)), (3, c"[::1]:7"));
            libraft_error_free(object);
            libraft_error_free(object);
            assert_eq!(libraft_error_code(object), LIBRAFT_ERR_INVALID_HANDLE);
            assert_eq!(CStr::from_ptr(libraft_error_message(object)), c"");
        }
    }
}
