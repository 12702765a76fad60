//! The log callback: passes the library's log records to the program.
//!
//! The library logs through `tracing`. The shared library contains its own copy of `tracing`, so a
//! subscriber of the program never sees these records. A Rust program that links this crate
//! statically shares the copy. If it has set a global subscriber, that one stays, and setting a log
//! callback is an error.

use std::ffi::{CString, c_char, c_void};
use std::sync::Arc;

use libraft::logging::{LogLevel, LogListener, LogRecord, set_log_listener};

use crate::base::error::libraft_error;
use crate::base::libraft_destroy_callback;
use crate::boundary;
use crate::callback::{self, OwnedUserData};

/// No records.
pub const LIBRAFT_LOG_OFF: i32 = 0;
/// Something is out of service.
pub const LIBRAFT_LOG_ERROR: i32 = 1;
/// Something went wrong, and the library could handle it.
pub const LIBRAFT_LOG_WARN: i32 = 2;
/// Information for operators.
pub const LIBRAFT_LOG_INFO: i32 = 3;
/// Information for developers.
pub const LIBRAFT_LOG_DEBUG: i32 = 4;
/// All records.
pub const LIBRAFT_LOG_TRACE: i32 = 5;

/// A log record of the library. Its strings are in UTF-8, end with a NUL, and are valid only during
/// the call.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_log_record {
    pub struct_size: usize,
    /// One of LIBRAFT_LOG_...
    pub level: i32,
    /// The line in the library's source code; 0 if it is not known.
    pub line: u32,
    /// The module of the library that logs the record.
    pub target: *const c_char,
    /// What happened, and to what, in the form "message key=value ...".
    pub message: *const c_char,
}

/// Called for each log record. Calls may come from any thread, from several threads at once, and
/// inside a call of the program to the library. The callback must not block for long. It must not
/// call any function of the library except libraft_set_log_callback. Records that are logged during
/// the callback are lost.
pub type libraft_log_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, record: *const libraft_log_record)>;

/// Sets the log callback of the whole process, in place of the previous one. It gets the records of
/// `level` and of all more severe levels. NULL removes it. Without a log callback the library logs
/// nothing: it never writes to standard output or standard error by itself. Fails with
/// LIBRAFT_ERR_UNSUPPORTED in a Rust program that links the library statically, and has a `tracing`
/// subscriber.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_set_log_callback(
    level: i32,
    callback: libraft_log_callback,
    user_data: *mut c_void,
    destroy: libraft_destroy_callback,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let user_data = OwnedUserData::new(user_data, destroy);
            let level = LogLevel::from_number(level)
                .ok_or_else(|| boundary::invalid(format!("there is no log level {level}")))?;
            let listener = callback.map(|callback| -> LogListener {
                Arc::new(move |record| call_back(callback, &user_data, record))
            });
            set_log_listener(level, listener)
        })
    }
}

fn call_back(
    callback: unsafe extern "C" fn(*mut c_void, *const libraft_log_record),
    user_data: &OwnedUserData,
    record: &LogRecord,
) {
    let message = c_text(&record.message);
    let target = c_text(record.target);
    let record = libraft_log_record {
        struct_size: size_of::<libraft_log_record>(),
        level: record.level as i32,
        line: record.line,
        target: target.as_ptr(),
        message: message.as_ptr(),
    };
    let user_data = user_data.pointer().get();
    // SAFETY: the program declared the function for this; the record and its strings outlive the
    // call.
    callback::run(|| unsafe { callback(user_data, &record) });
}

fn c_text(text: &str) -> CString {
    CString::new(text.replace('\0', "\u{FFFD}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::LIBRAFT_ERR_INVALID_ARGUMENT;
    use crate::base::error::LIBRAFT_OK;
    use std::ffi::CStr;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicI32, Ordering};

    #[derive(Default)]
    struct Received {
        records: Mutex<Vec<(i32, String)>>,
        destroyed: AtomicI32,
    }

    extern "C" fn on_log(user_data: *mut c_void, record: *const libraft_log_record) {
        // SAFETY: the test passes a `Received` that outlives the hook, and the record is valid for
        // the call.
        let (received, record) = unsafe { (&*user_data.cast::<Received>(), &*record) };
        // SAFETY: as above.
        let message = unsafe { CStr::from_ptr(record.message) }.to_str().unwrap().to_string();
        tracing::error!("logged inside of the callback, and so lost");
        received.records.lock().unwrap().push((record.level, message));
    }

    extern "C" fn count_destroy(user_data: *mut c_void) {
        // SAFETY: as above.
        let received = unsafe { &*user_data.cast::<Received>() };
        received.destroyed.fetch_add(1, Ordering::SeqCst);
    }

    fn set(level: i32, callback: libraft_log_callback, received: &Received) -> i32 {
        let user_data = (&raw const *received).cast_mut().cast();
        // SAFETY: `received` lives until after the hook is gone.
        unsafe {
            libraft_set_log_callback(
                level,
                callback,
                user_data,
                Some(count_destroy),
                std::ptr::null_mut(),
            )
        }
    }

    #[test]
    fn a_callback_hears_its_level_until_it_is_replaced() {
        let first = Received::default();
        let second = Received::default();
        let log = || {
            tracing::info!(group = 7, name = "a\0b", "snapshot taken");
            tracing::debug!("detail");
        };
        log();
        assert_eq!(set(LIBRAFT_LOG_INFO, Some(on_log), &first), LIBRAFT_OK);
        log();
        assert_eq!(set(LIBRAFT_LOG_DEBUG, Some(on_log), &second), LIBRAFT_OK);
        assert_eq!(first.destroyed.load(Ordering::SeqCst), 1);
        log();
        assert_eq!(set(LIBRAFT_LOG_OFF, None, &second), LIBRAFT_OK);
        log();
        let records = |received: &Received| received.records.lock().unwrap().clone();
        let info = (LIBRAFT_LOG_INFO, "snapshot taken group=7 name=a\\u{0}b".to_string());
        let debug = (LIBRAFT_LOG_DEBUG, "detail".to_string());
        assert_eq!(records(&second), [info.clone(), debug]);
        assert_eq!(records(&first), [info]);
        assert_eq!(second.destroyed.load(Ordering::SeqCst), 2, "once for each time it was set");

        let refused = Received::default();
        assert_eq!(set(9, Some(on_log), &refused), LIBRAFT_ERR_INVALID_ARGUMENT);
        assert_eq!(refused.destroyed.load(Ordering::SeqCst), 1);
    }
}
