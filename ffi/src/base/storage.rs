//! Storages: where snapshots are kept. The program supplies a table of callbacks, or names a
//! directory.

use std::ffi::{CString, c_char, c_void};
use std::sync::Arc;

use libraft::internals::lock::Mutex;
use libraft::internals::storage::{OBJECT_BYTES_MAX, Storage};
use libraft::{Cancellation, Code, Error, Result};
use libraft_shared::calls;

use crate::base::error::{LIBRAFT_OK, LIBRAFT_PENDING, libraft_error};
use crate::base::libraft_destroy_callback;
use crate::base::names::{NamesObject, libraft_names};
use crate::base::request::libraft_request;
use crate::boundary::{self, Out};
use crate::callback::{self, OwnedUserData};
use crate::handle;

/// Where snapshots are kept, or an archive of backups. It is made by libraft_storage_open or
/// libraft_storage_open_directory.
pub struct libraft_storage;

/// Stores an object atomically: after a crash it must be either complete or absent. The same object
/// may be put again.
pub type libraft_storage_put_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        name: *const c_char,
        data: *const c_void,
        data_len: usize,
    ) -> i32,
>;

/// Copies an object to `buffer`, and its length to `*length`. `capacity` is enough for every
/// object. Returns LIBRAFT_ERR_NOT_FOUND if there is no object of this name.
pub type libraft_storage_get_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        name: *const c_char,
        buffer: *mut c_void,
        capacity: usize,
        length: *mut usize,
    ) -> i32,
>;

/// Removes an object. It is not an error if there is none.
pub type libraft_storage_remove_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        name: *const c_char,
    ) -> i32,
>;

/// Calls libraft_names_add for each object whose name begins with `prefix`, which ends with a `/`.
pub type libraft_storage_list_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        prefix: *const c_char,
        names: *mut libraft_names,
    ) -> i32,
>;

/// Makes all earlier puts and removals durable.
pub type libraft_storage_sync_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// A storage that the program implements: a table of callbacks. It keeps the objects of snapshots,
/// which are written once and never changed: in files, in a database or in a bucket.
///
/// Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects
/// have at most 16 MiB.
///
/// Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_... for the cause of a failure. Any
/// other number counts as LIBRAFT_ERR_IO. LIBRAFT_ERR_NO_SPACE lets the library remove expendable
/// objects, and put the object again. Say why with libraft_request_set_message.
///
/// The callbacks run on several threads at once, and may block. A node waits for a call for 30 s,
/// and for `list` for 10 minutes. After that the call may keep running, but its result is ignored.
/// A close cancels it after five seconds: see CLOSING. The callbacks cannot answer later:
/// LIBRAFT_PENDING is a failure.
///
/// A storage that fails or blocks only delays snapshots. The library checks every object that it
/// reads, and tries again later or asks another member. But a snapshot is the only durable copy of
/// an in-memory state, so a storage that members share must not lose or expire objects.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_storage_callbacks {
    pub struct_size: usize,
    pub user_data: *mut c_void,
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub put: libraft_storage_put_callback,
    /// Required.
    pub get: libraft_storage_get_callback,
    /// Required.
    pub remove: libraft_storage_remove_callback,
    /// Required.
    pub list: libraft_storage_list_callback,
    /// NULL if everything is durable when `put` and `remove` return.
    pub sync: libraft_storage_sync_callback,
}

/// Creates a storage from the program's callbacks.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_storage_open(
    callbacks: *const libraft_storage_callbacks,
    storage: *mut *mut libraft_storage,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // The first fields are read even if a later version's fields are refused, because
            // `destroy` must run then too.
            let (callbacks, refused) = boundary::read_sized_leniently(callbacks)?;
            let user_data = OwnedUserData::new(callbacks.user_data, callbacks.destroy);
            let out = Out::required(storage, "storage")?;
            if let Some(refused) = refused {
                return Err(refused);
            }
            check(&callbacks)?;
            let storage = Arc::new(ForeignStorage { callbacks, user_data });
            out.set(handle::insert(calls::Storage { inner: storage })?);
            Ok(())
        })
    }
}

fn check(callbacks: &libraft_storage_callbacks) -> Result<()> {
    let required = [
        (callbacks.put.is_some(), "put"),
        (callbacks.get.is_some(), "get"),
        (callbacks.remove.is_some(), "remove"),
        (callbacks.list.is_some(), "list"),
    ];
    callback::check_required("a storage", &required)
}

/// Opens a storage that keeps each object in a file below the directory `path`, which is created
/// when it is first used. It leaves 32 MiB of the disk free. A `path` of the form
/// `s3://bucket/prefix` opens that bucket instead, with the environment variables of AWS. Any other
/// scheme is refused. Blocks.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_storage_open_directory(
    path: *const c_char,
    storage: *mut *mut libraft_storage,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(storage, "storage")?;
            let path = boundary::required_path(path, "path")?;
            callback::refuse_to_block("libraft_storage_open_directory")?;
            let storage = libraft::open_storage(path)?;
            out.set(handle::insert(calls::Storage { inner: storage })?);
            Ok(())
        })
    }
}

/// Frees the handle of a storage. A node that was opened with the storage keeps using it.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_storage_free(storage: *mut libraft_storage) {
    boundary::value((), || drop(handle::take(storage)));
}

pub fn get(storage: *const libraft_storage) -> Result<calls::Storage> {
    handle::get(storage).map(Arc::unwrap_or_clone)
}

/// Reads an option that takes a storage. NULL gives None.
pub fn read_storage(storage: *const libraft_storage) -> Result<Option<Arc<dyn Storage>>> {
    if storage.is_null() {
        return Ok(None);
    }
    Ok(Some(get(storage)?.inner))
}

/// The program's storage.
struct ForeignStorage {
    callbacks: libraft_storage_callbacks,
    /// Dropped with the storage, which calls `destroy`.
    user_data: OwnedUserData,
}

// SAFETY: the header says that callbacks come from any thread; the table is only read.
unsafe impl Send for ForeignStorage {}
// SAFETY: as above.
unsafe impl Sync for ForeignStorage {}

impl ForeignStorage {
    /// Calls a callback. It gets `user_data`, the request, and `name` as a C string. `what` says
    /// what it does, for the error message. A callback that is missing has nothing to do.
    fn call(
        &self,
        what: &str,
        name: &str,
        callback: impl FnOnce(*mut c_void, *mut libraft_request, *const c_char) -> Option<i32>,
    ) -> Result<()> {
        let c_name = CString::new(name).map_err(|_| boundary::invalid("a name contains a NUL"))?;
        let user_data = self.user_data.pointer().get();
        with_request(|request| callback(user_data, request, c_name.as_ptr()))
            .map_err(|error| Error::rejected(error.code, format!("cannot {what}: {error}")))
    }
}

/// Runs a callback of a storage or a checkpoint store with a request, and converts its answer.
pub fn with_request(callback: impl FnOnce(*mut libraft_request) -> Option<i32>) -> Result<()> {
    let request: *mut storage_request = handle::insert(StorageRequestObject {
        cancellation: Cancellation::of_storage_call(),
        message: Mutex::default(),
    })?;
    let code = callback::run(|| callback(request.cast()));
    let message = handle::take(request)?.message.lock().take();
    match code.unwrap_or(LIBRAFT_OK) {
        LIBRAFT_OK => Ok(()),
        code => Err(failure(code, message)),
    }
}

fn failure(code: i32, message: Option<String>) -> Error {
    let why = match (code, message) {
        (LIBRAFT_PENDING, _) => "this callback cannot answer later".to_string(),
        (_, Some(message)) => message,
        _ => format!("the callback answered {code}"),
    };
    Error::rejected(Code::from_number(code).unwrap_or(Code::Io), why)
}

impl Storage for ForeignStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let data = content.as_ptr().cast();
        let length = content.len();
        self.call(&format!("put {name} into the storage"), name, |user_data, request, name| {
            // SAFETY: the program declared the function for this; everything outlives the call.
            self.callbacks.put.map(|put| unsafe { put(user_data, request, name, data, length) })
        })
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        // The program may write fewer bytes than it says, so all of them need values.
        content.resize(OBJECT_BYTES_MAX, 0);
        let buffer = content.as_mut_ptr().cast();
        let capacity = content.len();
        let mut length = 0;
        let what = format!("get {name} from the storage");
        let got = self.call(&what, name, |user_data, request, name| {
            let length = &raw mut length;
            // SAFETY: as in `put`; `buffer` has `capacity` bytes, and nothing else uses it
            // meanwhile.
            let get = |get: unsafe extern "C" fn(_, _, _, _, _, _) -> i32| unsafe {
                get(user_data, request, name, buffer, capacity, length)
            };
            self.callbacks.get.map(get)
        });
        let is_too_long = length > capacity;
        content.truncate(if got.is_ok() && !is_too_long { length } else { 0 });
        match got {
            Err(error) if error.code == Code::NotFound => Ok(false),
            Err(error) => Err(error),
            Ok(()) if is_too_long => {
                let message = format!(
                    "cannot {what}: the callback says that it copied {length} bytes to a buffer of {capacity}"
                );
                Err(Error::rejected(Code::Corrupted, message))
            }
            Ok(()) => Ok(true),
        }
    }

    fn remove(&self, name: &str) -> Result<()> {
        let what = format!("remove {name} from the storage");
        let removed = self.call(&what, name, |user_data, request, name| {
            // SAFETY: as in `put`.
            self.callbacks.remove.map(|remove| unsafe { remove(user_data, request, name) })
        });
        match removed {
            Err(error) if error.code == Code::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let names: *mut libraft_names = handle::insert(NamesObject::new(prefix))?;
        let what = format!("list {prefix} in the storage");
        let listed = self.call(&what, prefix, |user_data, request, prefix| {
            // SAFETY: as in `put`.
            self.callbacks.list.map(|list| unsafe { list(user_data, request, prefix, names) })
        });
        let names = handle::take(names)?;
        listed.and_then(|()| names.finish())
    }

    fn sync(&self) -> Result<()> {
        self.call("sync the storage", "", |user_data, request, _| {
            // SAFETY: as in `put`.
            self.callbacks.sync.map(|sync| unsafe { sync(user_data, request) })
        })
    }
}

/// A request to a storage. C sees it as a libraft_request, which takes a message and nothing else.
pub struct storage_request;

pub struct StorageRequestObject {
    pub cancellation: Cancellation,
    pub message: Mutex<Option<String>>,
}
