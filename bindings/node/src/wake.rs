//! Wakes the event loop of a JavaScript environment, from any thread.

use std::ffi::c_void;
use std::ptr;

use napi::bindgen_prelude::{Function, JsValue};
use napi::{Env, Result, check_status, sys};

/// A threadsafe function without arguments. By itself it does not keep the process alive.
///
/// The `napi` crate has a type for this, too. But it asserts that exceptions can be reported, which
/// fails in a worker that is being terminated, and a failed assertion there ends the process.
pub struct ThreadsafeFunction(sys::napi_threadsafe_function);

// SAFETY: a threadsafe function may be called from any thread.
unsafe impl Send for ThreadsafeFunction {}

impl ThreadsafeFunction {
    /// Node.js calls `function` on the environment's own thread after each [`Self::call`].
    pub fn new(env: &Env, function: &Function<'_, (), ()>) -> Result<ThreadsafeFunction> {
        let name = env.create_string("libraft")?;
        let mut raw = ptr::null_mut();
        // SAFETY: all values belong to `env`, and this is its thread.
        check_status!(unsafe {
            sys::napi_create_threadsafe_function(
                env.raw(),
                function.raw(),
                ptr::null_mut(),
                name.raw(),
                0,
                1,
                ptr::null_mut(),
                None,
                ptr::null_mut(),
                Some(call_javascript),
                &mut raw,
            )
        })?;
        let wake = ThreadsafeFunction(raw);
        wake.keep_alive(env, false)?;
        Ok(wake)
    }

    /// Never blocks.
    pub fn call(&self) {
        let mode = sys::ThreadsafeFunctionCallMode::nonblocking;
        // SAFETY: the function lives until `self` is dropped. The call can fail only in an
        // environment that is ending, and no longer needs waking.
        unsafe { sys::napi_call_threadsafe_function(self.0, ptr::null_mut(), mode) };
    }

    /// Sets whether this keeps the process alive. Call this only on the environment's own thread.
    pub fn keep_alive(&self, env: &Env, on: bool) -> Result<()> {
        // SAFETY: the function lives, and this is the environment's thread.
        check_status!(unsafe {
            if on {
                sys::napi_ref_threadsafe_function(env.raw(), self.0)
            } else {
                sys::napi_unref_threadsafe_function(env.raw(), self.0)
            }
        })
    }
}

impl Drop for ThreadsafeFunction {
    fn drop(&mut self) {
        let mode = sys::ThreadsafeFunctionReleaseMode::release;
        // SAFETY: this was its only user.
        unsafe { sys::napi_release_threadsafe_function(self.0, mode) };
    }
}

/// Called by Node.js on the environment's thread. Both pointers are null when the environment is
/// ending.
unsafe extern "C" fn call_javascript(
    env: sys::napi_env,
    function: sys::napi_value,
    _context: *mut c_void,
    _data: *mut c_void,
) {
    if env.is_null() || function.is_null() {
        return;
    }
    let mut this = ptr::null_mut();
    let mut result = ptr::null_mut();
    // SAFETY: Node.js guarantees valid arguments for this callback. An exception, which is possible
    // only when the environment is ending, is left to Node.js.
    unsafe {
        sys::napi_get_undefined(env, &mut this);
        sys::napi_call_function(env, this, function, 0, ptr::null(), &mut result);
    }
}
