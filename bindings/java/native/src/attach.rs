//! Attaches the library's threads to the JVM, so that they can call Java.
//!
//! They are attached as daemons, so that they do not keep the JVM alive, and detach themselves when
//! they end. The `jni` crate attaches threads that do keep it alive, so this module makes the call
//! itself.

use std::ffi::{CString, c_void};
use std::ptr;
use std::sync::OnceLock;

use jni::errors::{Error, JniError, Result};
use jni::sys::{JNI_OK, JNI_VERSION_1_8, JavaVM as RawVm, JavaVMAttachArgs, jint};
use jni::{Env, JavaVM};
use libraft::internals::os::process::keep_loaded;

static VM: OnceLock<JavaVM> = OnceLock::new();

/// How many local references a call to Java may use. No call needs so many.
const LOCAL_REFERENCES: usize = 16;

/// Called by the JVM when it loads the library.
///
/// # Safety
/// `vm` is the running JVM.
#[unsafe(no_mangle)]
pub unsafe extern "system" fn JNI_OnLoad(vm: *mut RawVm, _reserved: *mut c_void) -> jint {
    // The JVM unloads a library with its class loader, but sled's threads keep running.
    keep_loaded();
    // SAFETY: the caller guarantees it.
    VM.get_or_init(|| unsafe { JavaVM::from_raw(vm) });
    JNI_VERSION_1_8
}

/// Calls Java from any thread, in a frame of local references of its own.
pub fn with_env<T>(body: impl FnOnce(&mut Env) -> Result<T>) -> Result<T> {
    let vm = VM.get().ok_or(Error::UninitializedJavaVM)?;
    if !vm.is_thread_attached()? {
        attach(vm)?;
    }
    vm.with_local_frame(LOCAL_REFERENCES, body)
}

fn attach(vm: &JavaVM) -> Result<()> {
    let name = std::thread::current().name().unwrap_or("libraft").to_owned();
    let name = CString::new(name).unwrap_or_default();
    let mut arguments = JavaVMAttachArgs {
        version: JNI_VERSION_1_8,
        name: name.as_ptr().cast_mut(),
        group: ptr::null_mut(),
    };
    let mut env: *mut c_void = ptr::null_mut();
    let raw = vm.get_raw();
    // SAFETY: `raw` is the running JVM; the arguments outlive the call, which copies the name.
    let attached = unsafe {
        ((**raw).v1_4.AttachCurrentThreadAsDaemon)(raw, &mut env, (&raw mut arguments).cast())
    };
    if attached != JNI_OK {
        return Err(Error::JniCall(JniError::Other(attached)));
    }
    ATTACHED.with(|attached| attached.0.set(true));
    Ok(())
}

/// Whether the current thread is one of the library's, and not one that Java has started.
pub fn is_library_thread() -> bool {
    ATTACHED.try_with(|attached| attached.0.get()).unwrap_or(false)
}

thread_local! {
    static ATTACHED: Attached = const { Attached(std::cell::Cell::new(false)) };
}

/// Detaches its thread when it ends.
struct Attached(std::cell::Cell<bool>);

impl Drop for Attached {
    fn drop(&mut self) {
        if !self.0.get() {
            return;
        }
        let Some(vm) = VM.get() else { return };
        let raw = vm.get_raw();
        // SAFETY: this module has attached the thread to `raw`, and a thread that ends has no Java
        // frames.
        unsafe { ((**raw).v1_1.DetachCurrentThread)(raw) };
    }
}
