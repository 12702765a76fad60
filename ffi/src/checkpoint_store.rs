//! Checkpoint stores: an ordered key-value store of the program, in place of sled.

use std::ffi::c_void;
use std::ops::Range;
use std::sync::Arc;

use libraft::lock::Mutex;
use libraft::{CheckpointStore, Result};

use crate::boundary::{self, Out, SizeFirst};
use crate::callback::{libraft_destroy_callback, OwnedUserData};
use crate::error::libraft_error;
use crate::handle::{self, Handle, Table, Tables};
use crate::request::libraft_request;
use crate::storage::with_request;

/// A store for `checkpoint_store` in libraft_node_options. It is made by
/// libraft_checkpoint_store_open.
pub struct libraft_checkpoint_store {
    _opaque: [u8; 0],
}

/// Receives the result of the callback `first`: see libraft_lookup_set. Valid during that call.
pub struct libraft_lookup {
    _opaque: [u8; 0],
}

/// The keys from `start` on and below `end`, which is greater than `start`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_key_range {
    /// The smallest key in the range.
    pub start: *const u8,
    /// Its length in bytes.
    pub start_len: usize,
    /// The smallest key after the range.
    pub end: *const u8,
    /// Its length in bytes.
    pub end_len: usize,
}

/// A key and its value.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_key_value {
    /// The key.
    pub key: *const u8,
    /// Its length in bytes.
    pub key_len: usize,
    /// The value.
    pub value: *const u8,
    /// Its length in bytes.
    pub value_len: usize,
}

/// Finds the smallest key in `keys`, and passes it with its value to libraft_lookup_set. If there
/// is none, it returns LIBRAFT_OK without that call. It sees every batch whose `write` has
/// returned, and a concurrent batch either completely or not at all.
pub type libraft_checkpoint_first_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        keys: *const libraft_key_range,
        lookup: *mut libraft_lookup,
    ) -> i32,
>;

/// Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The ranges
/// may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
///
/// The batch is atomic, also if the call fails or the power does. A crash may lose batches that are
/// not synced, but if one survives, all earlier ones must survive too.
pub type libraft_checkpoint_write_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        deleted: *const libraft_key_range,
        deleted_count: usize,
        puts: *const libraft_key_value,
        puts_count: usize,
    ) -> i32,
>;

/// Makes everything that `first` can see survive a power cut, including the batches of a process
/// that has crashed. The node then overwrites its only other copy.
pub type libraft_checkpoint_sync_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// A checkpoint store that the program implements: a table of callbacks for an ordered key-value
/// store. It holds the part of a node's log that has outlived the journal: votes, memberships, and
/// entries that are not compacted yet. Initialize it with libraft_checkpoint_callbacks_init.
///
/// The store is as important as the log directory, and belongs to it from the first start: it must
/// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
/// keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
/// offer libraft_stopped_inspect and the functions after it to your operators.
///
/// Keys have 1 to 32 bytes, and compare as with memcmp; a key sorts before its extensions. A value
/// is never empty. It has at most 64 KiB, except for one value per group, which grows with the
/// group's members and with the terms in its log. A batch usually has less than 5 MiB, and is
/// larger if it holds a large entry or thousands of groups. Arguments are valid until the callback
/// returns.
///
/// Any thread may call any callback, and the callbacks may block. `first` may run on several
/// threads at once, also during `write` and `sync`. Those two run one at a time. The callbacks must
/// not call the node, and cannot answer later: LIBRAFT_PENDING is a failure.
///
/// Each callback returns LIBRAFT_OK, or one of LIBRAFT_ERR_...; say why with
/// libraft_request_set_message. A running node tries again after a failed `first`, and after a
/// `write` that fails with LIBRAFT_ERR_RESOURCE_EXHAUSTED. It waits for a call without limit.
/// Meanwhile it is not healthy, and accepts entries until its journal is full. After
/// LIBRAFT_ERR_NO_SPACE from `write` it behaves as on a full disk. Any other error of `write` or
/// `sync` takes the node out of service. LIBRAFT_ERR_CORRUPTED from `first` means that data is
/// lost. An error that lasts while a node is being opened fails the opening.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_checkpoint_callbacks {
    /// The size of this struct in bytes; set by libraft_checkpoint_callbacks_init.
    pub size: usize,
    /// Passed to every callback.
    pub user_data: *mut c_void,
    /// Frees `user_data`. Called exactly once, when the store's handle and its node are freed. If
    /// libraft_checkpoint_store_open fails, it is called before that function returns, unless the
    /// pointer to this struct is NULL or the size is impossible. May be NULL.
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub first: libraft_checkpoint_first_callback,
    /// Required.
    pub write: libraft_checkpoint_write_callback,
    /// Required.
    pub sync: libraft_checkpoint_sync_callback,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_checkpoint_callbacks {
    const NAME: &'static str = "libraft_checkpoint_callbacks";
    const FIRST_SIZE: usize = 48;
}

/// Fills a table of callbacks with zeros and NULL. Do not call this function directly:
/// libraft_checkpoint_callbacks_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_checkpoint_callbacks_init_sized(
    callbacks: *mut libraft_checkpoint_callbacks,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(callbacks, size) }
}

/// Creates a checkpoint store from the program's callbacks.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*store`, and frees it with libraft_checkpoint_store_free. The
/// struct is copied. The library keeps `user_data` until it calls `destroy`.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT if a callback is missing, LIBRAFT_ERR_INVALID_SIZE,
/// LIBRAFT_ERR_BUSY.
#[no_mangle]
pub unsafe extern "C" fn libraft_checkpoint_store_open(
    callbacks: *const libraft_checkpoint_callbacks,
    store: *mut *mut libraft_checkpoint_store,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // The first fields are read even if a later version's fields are refused, because
            // `destroy` must run then too.
            let (callbacks, refused) = boundary::read_sized_leniently(callbacks)?;
            let user_data = OwnedUserData::new(callbacks.user_data, callbacks.destroy);
            let out = Out::required(store, "store")?;
            if let Some(refused) = refused {
                return Err(refused);
            }
            check(&callbacks)?;
            let store = Arc::new(ForeignStore { callbacks, user_data });
            out.set(handle::insert(CheckpointStoreObject { store })?);
            Ok(())
        })
    }
}

fn check(callbacks: &libraft_checkpoint_callbacks) -> Result<()> {
    for (is_there, name) in [
        (callbacks.first.is_some(), "first"),
        (callbacks.write.is_some(), "write"),
        (callbacks.sync.is_some(), "sync"),
    ] {
        if !is_there {
            return Err(boundary::invalid(format!("a checkpoint store needs the callback {name}")));
        }
    }
    Ok(())
}

/// Frees the handle of a checkpoint store. A node that was opened with the store keeps using it.
/// NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle. If nothing else uses the store, this calls `destroy`.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_checkpoint_store_free(store: *mut libraft_checkpoint_store) {
    boundary::value((), || drop(handle::take(store)));
}

/// Sets the key that the callback `first` has found, and its value.
///
/// **Threads**: any thread, until the callback `first` returns; never blocks.
/// **Ownership**: the bytes are copied.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL or a second call, and `first` then fails too;
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_lookup_set(
    lookup: *mut libraft_lookup,
    key: *const c_void,
    key_len: usize,
    value: *const c_void,
    value_len: usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let lookup = handle::get(lookup)?;
            let mut found = lookup.found.lock();
            let pair = || {
                let key = boundary::bytes(key, key_len, "key")?.to_vec();
                Ok(Some((key, boundary::bytes(value, value_len, "value")?.to_vec())))
            };
            *found = match *found {
                Ok(None) => pair(),
                _ => {
                    Err(boundary::invalid("libraft_lookup_set was called twice: set one key only"))
                }
            };
            found.as_ref().map(|_| ()).map_err(Clone::clone)
        })
    }
}

pub struct CheckpointStoreObject {
    store: Arc<dyn CheckpointStore>,
}

impl Handle for libraft_checkpoint_store {
    type Object = CheckpointStoreObject;
    const NOUN: &'static str = "checkpoint store";
    const KIND: u8 = 14;

    fn table(tables: &Tables) -> &Table<CheckpointStoreObject> {
        &tables.checkpoint_stores
    }
}

/// Reads an option that takes a checkpoint store. NULL gives None.
pub fn read_checkpoint_store(
    store: *const libraft_checkpoint_store,
) -> Result<Option<Arc<dyn CheckpointStore>>> {
    if store.is_null() {
        return Ok(None);
    }
    handle::get(store).map(|object| Some(object.store.clone()))
}

type Pair = (Vec<u8>, Vec<u8>);

pub struct LookupObject {
    /// An error is kept, because the library would take a missing result for lost data.
    found: Mutex<Result<Option<Pair>>>,
}

impl Handle for libraft_lookup {
    type Object = LookupObject;
    const NOUN: &'static str = "lookup";
    const KIND: u8 = 15;

    fn table(tables: &Tables) -> &Table<LookupObject> {
        &tables.lookups
    }
}

/// The program's store.
struct ForeignStore {
    callbacks: libraft_checkpoint_callbacks,
    /// Dropped with the store, which calls `destroy`.
    user_data: OwnedUserData,
}

// SAFETY: the header says that callbacks come from any thread; the table is only read.
unsafe impl Send for ForeignStore {}
// SAFETY: as above.
unsafe impl Sync for ForeignStore {}

fn key_range(Range { start, end }: &Range<&[u8]>) -> libraft_key_range {
    let (start_len, end_len) = (start.len(), end.len());
    libraft_key_range { start: start.as_ptr(), start_len, end: end.as_ptr(), end_len }
}

fn key_value((key, value): &(&[u8], &[u8])) -> libraft_key_value {
    let (key_len, value_len) = (key.len(), value.len());
    libraft_key_value { key: key.as_ptr(), key_len, value: value.as_ptr(), value_len }
}

impl CheckpointStore for ForeignStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<Pair>> {
        let (user_data, keys) = (self.user_data.pointer().get(), key_range(&keys));
        let lookup: *mut libraft_lookup =
            handle::insert(LookupObject { found: Mutex::new(Ok(None)) })?;
        let answered = with_request(|request| {
            // SAFETY: the program declared the function for this; everything outlives the call.
            self.callbacks.first.map(|first| unsafe { first(user_data, request, &keys, lookup) })
        });
        let found = std::mem::replace(&mut *handle::take(lookup)?.found.lock(), Ok(None));
        answered.and(found)
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        let user_data = self.user_data.pointer().get();
        let deleted: Vec<_> = deleted.iter().map(key_range).collect();
        let puts: Vec<_> = puts.iter().map(key_value).collect();
        with_request(|request| {
            // SAFETY: as in `first`; each array has as many elements as its count says.
            self.callbacks.write.map(|write| unsafe {
                write(
                    user_data,
                    request,
                    deleted.as_ptr(),
                    deleted.len(),
                    puts.as_ptr(),
                    puts.len(),
                )
            })
        })
    }

    fn sync(&self) -> Result<()> {
        let user_data = self.user_data.pointer().get();
        // SAFETY: as in `first`.
        with_request(|request| self.callbacks.sync.map(|sync| unsafe { sync(user_data, request) }))
    }
}
