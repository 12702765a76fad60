//! A checkpoint store from a shared library, so that the tests of the log can run on a store that
//! is not written in Rust. `LIBRAFT_STORE_LIBRARY` names the library: see `shim/rocksdb.cpp`.

use std::ffi::{CString, c_char, c_void};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::OnceLock;

use libloading::Library;
use libraft::{CheckpointStore, Code, Error, Result};

/// The folder of the store, in the node's directory.
pub const FOLDER: &str = "store";
const VARIABLE: &str = "LIBRAFT_STORE_LIBRARY";

/// Whether the nodes of this process use such a store instead of sled.
pub fn is_chosen() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

pub struct ExternalStore(*mut c_void);

// SAFETY: a checkpoint store may be called from any thread.
unsafe impl Send for ExternalStore {}
// SAFETY: as above.
unsafe impl Sync for ExternalStore {}

#[repr(C)]
struct View(*const u8, usize);

fn view(bytes: &[u8]) -> View {
    View(bytes.as_ptr(), bytes.len())
}

/// Collects what a function returns: the key and the value, or the message of an error.
#[repr(C)]
struct Output {
    add: unsafe extern "C" fn(*mut Output, View),
    parts: *mut Vec<Vec<u8>>,
}

unsafe extern "C" fn add(output: *mut Output, View(data, length): View) {
    // SAFETY: the library passes back the output of `call`, and the bytes of a string.
    unsafe { (*(*output).parts).push(std::slice::from_raw_parts(data, length).to_vec()) };
}

fn call(function: impl FnOnce(*mut Output) -> bool) -> Result<Vec<Vec<u8>>> {
    let mut parts = Vec::new();
    if function(&mut Output { add, parts: &mut parts }) {
        Ok(parts)
    } else {
        Err(Error::rejected(Code::Io, String::from_utf8_lossy(&parts.concat())))
    }
}

/// # Safety
/// `F` is the type of the function in the library.
unsafe fn function<F: Copy>(name: &str) -> F {
    static LIBRARY: OnceLock<Library> = OnceLock::new();
    let path = || std::env::var_os(VARIABLE).expect("a library is chosen");
    // SAFETY: the library has no initializers with requirements, and is never unloaded.
    unsafe {
        let library = LIBRARY.get_or_init(|| Library::new(path()).expect("the library loads"));
        *library.get::<F>(name.as_bytes()).expect("the library has the function")
    }
}

impl ExternalStore {
    /// Opens the store of the node at `root`. `None` if no library is chosen.
    pub fn open(root: &Path) -> Result<Option<ExternalStore>> {
        type Open = unsafe extern "C" fn(*const c_char, *mut *mut c_void, *mut Output) -> bool;
        if !is_chosen() {
            return Ok(None);
        }
        let path = CString::new(root.join(FOLDER).as_os_str().as_bytes()).expect("it has no NUL");
        let mut store = std::ptr::null_mut();
        // SAFETY: that is its type, and the arguments outlive the call.
        call(|output| unsafe {
            function::<Open>("store_open")(path.as_ptr(), &mut store, output)
        })?;
        Ok(Some(ExternalStore(store)))
    }
}

impl CheckpointStore for ExternalStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        type First = unsafe extern "C" fn(*mut c_void, View, View, *mut Output) -> bool;
        let start = view(keys.start);
        let end = view(keys.end);
        // SAFETY: as in `open`.
        let parts =
            call(|out| unsafe { function::<First>("store_first")(self.0, start, end, out) })?;
        Ok(<[Vec<u8>; 2]>::try_from(parts).ok().map(|[key, value]| (key, value)))
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        type Write =
            unsafe extern "C" fn(*mut c_void, *const View, usize, usize, *mut Output) -> bool;
        let pairs = deleted.iter().map(|keys| (keys.start, keys.end)).chain(puts.iter().copied());
        let views: Vec<View> = pairs.flat_map(|(one, other)| [view(one), view(other)]).collect();
        // SAFETY: as in `open`; there are two views for each range and each put.
        let write = |output| unsafe {
            function::<Write>("store_write")(
                self.0,
                views.as_ptr(),
                deleted.len(),
                puts.len(),
                output,
            )
        };
        call(write).map(drop)
    }

    fn sync(&self) -> Result<()> {
        type Sync = unsafe extern "C" fn(*mut c_void, *mut Output) -> bool;
        // SAFETY: as in `open`.
        call(|output| unsafe { function::<Sync>("store_sync")(self.0, output) }).map(drop)
    }
}

impl Drop for ExternalStore {
    fn drop(&mut self) {
        // SAFETY: that is its type, and the store is not used again.
        unsafe { function::<unsafe extern "C" fn(*mut c_void)>("store_close")(self.0) };
    }
}
