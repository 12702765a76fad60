//! Tells ThreadSanitizer about the library's happens-before relations.
//!
//! ThreadSanitizer sees the memory accesses of the program, but not those of the library, which is
//! not instrumented. So it cannot know that an entry is proposed before it is applied, or that a
//! call returns after its completion, and it would report races that do not exist. This module
//! tells it that everything that a thread of the program did before it handed something to the
//! library happened before every later callback, and before every later return of a call that
//! waits.
//!
//! That claims a little more than is true, since it holds for all groups together: a race between
//! two callbacks may be missed.

use std::ffi::{CStr, c_void};
use std::sync::OnceLock;

use libraft::internals::os::process::find_symbol;

type Annotate = unsafe extern "C" fn(address: *mut c_void);

struct Sanitizer {
    acquire: Annotate,
    release: Annotate,
}

/// Makes everything that this thread has done so far visible to other threads, once they call
/// [`acquire`].
pub fn release() {
    if let Some(sanitizer) = sanitizer() {
        // SAFETY: the function has this type, and only uses the address as a name.
        unsafe { (sanitizer.release)(name()) }
    }
}

/// Makes everything visible to this thread that other threads did before they called [`release`].
pub fn acquire() {
    if let Some(sanitizer) = sanitizer() {
        // SAFETY: as above.
        unsafe { (sanitizer.acquire)(name()) }
    }
}

fn name() -> *mut c_void {
    static NAME: u8 = 0;
    (&raw const NAME).cast_mut().cast()
}

/// None in a program without ThreadSanitizer.
fn sanitizer() -> Option<&'static Sanitizer> {
    static SANITIZER: OnceLock<Option<Sanitizer>> = OnceLock::new();
    let found = SANITIZER.get_or_init(|| {
        Some(Sanitizer { acquire: find(c"__tsan_acquire")?, release: find(c"__tsan_release")? })
    });
    found.as_ref()
}

fn find(name: &CStr) -> Option<Annotate> {
    let address = find_symbol(name);
    // SAFETY: the functions of these names take an address and return nothing.
    (!address.is_null()).then(|| unsafe { std::mem::transmute::<*mut c_void, Annotate>(address) })
}
