//! Checkpoint stores: an ordered key-value store of the program, in place of sled.

use std::ffi::c_void;
use std::ops::Range;
use std::sync::Arc;

use libraft::internals::lock::Mutex;
use libraft::{CheckpointStore, Result};

use crate::arena::PointerArray;
use crate::base::error::libraft_error;
use crate::base::libraft_destroy_callback;
use crate::base::request::libraft_request;
use crate::base::storage::with_request;
use crate::base::{Extension, libraft_extension};
use crate::boundary::{self, Out};
use crate::callback::{self, OwnedUserData};
use crate::handle;

/// Receives the result of the callback `first`: see libraft_lookup_set. Valid during that call.
pub struct libraft_lookup;

/// The keys from `start` on and below `end`, which is greater than `start`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_checkpoint_range {
    pub struct_size: usize,
    /// The smallest key in the range.
    pub start: *const u8,
    pub start_len: usize,
    /// The smallest key after the range.
    pub end: *const u8,
    pub end_len: usize,
}

/// A key and its value.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_checkpoint_pair {
    pub struct_size: usize,
    /// The key.
    pub key: *const u8,
    pub key_len: usize,
    /// The value.
    pub value: *const u8,
    pub value_len: usize,
}

/// Finds the smallest key in `keys`, and passes it with its value to libraft_lookup_set. If there
/// is none, it returns LIBRAFT_OK without that call. It sees every batch whose `write` has
/// returned, and a concurrent batch either completely or not at all.
pub type libraft_checkpoint_first_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        keys: *const libraft_checkpoint_range,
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
        deleted: *const *const libraft_checkpoint_range,
        deleted_count: usize,
        puts: *const *const libraft_checkpoint_pair,
        puts_count: usize,
    ) -> i32,
>;

/// Makes everything that `first` can see survive a power cut, including the batches of a process
/// that has crashed. The node then overwrites its only other copy.
pub type libraft_checkpoint_sync_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// A checkpoint store that the program implements: a table of callbacks for an ordered key-value
/// store. It holds the part of a node's log that has outlived the journal: votes, memberships, and
/// entries that are not compacted yet.
///
/// The store is as important as the log directory, and belongs to it from the first start: it must
/// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
/// keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
/// offer the functions libraft_stopped_... to your operators.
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
    pub struct_size: usize,
    pub user_data: *mut c_void,
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub first: libraft_checkpoint_first_callback,
    /// Required.
    pub write: libraft_checkpoint_write_callback,
    /// Required.
    pub sync: libraft_checkpoint_sync_callback,
}

/// Creates a checkpoint store from the program's callbacks, for `extensions` in
/// libraft_node_options.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_checkpoint_store_open(
    callbacks: *const libraft_checkpoint_callbacks,
    store: *mut *mut libraft_extension,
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
            out.set(handle::insert(Extension::CheckpointStore(store))?);
            Ok(())
        })
    }
}

fn check(callbacks: &libraft_checkpoint_callbacks) -> Result<()> {
    let required = [
        (callbacks.first.is_some(), "first"),
        (callbacks.write.is_some(), "write"),
        (callbacks.sync.is_some(), "sync"),
    ];
    callback::check_required("a checkpoint store", &required)
}

/// Sets the key that the callback `first` has found, and its value. If this function fails, or is
/// called twice, `first` fails too.
#[unsafe(no_mangle)]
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
                let key = boundary::copy_array(key.cast(), key_len, "key")?;
                Ok(Some((key, boundary::copy_array(value.cast(), value_len, "value")?)))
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

type Pair = (Vec<u8>, Vec<u8>);

pub struct LookupObject {
    /// An error is kept, because the library would take a missing result for lost data.
    found: Mutex<Result<Option<Pair>>>,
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

fn key_range(Range { start, end }: &Range<&[u8]>) -> libraft_checkpoint_range {
    let start_len = start.len();
    let end_len = end.len();
    libraft_checkpoint_range {
        struct_size: size_of::<libraft_checkpoint_range>(),
        start: start.as_ptr(),
        start_len,
        end: end.as_ptr(),
        end_len,
    }
}

fn key_value((key, value): &(&[u8], &[u8])) -> libraft_checkpoint_pair {
    let key_len = key.len();
    let value_len = value.len();
    libraft_checkpoint_pair {
        struct_size: size_of::<libraft_checkpoint_pair>(),
        key: key.as_ptr(),
        key_len,
        value: value.as_ptr(),
        value_len,
    }
}

impl CheckpointStore for ForeignStore {
    fn first(&self, keys: Range<&[u8]>) -> Result<Option<Pair>> {
        let user_data = self.user_data.pointer().get();
        let keys = key_range(&keys);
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
        let raw_deleted = PointerArray::new(deleted.iter().map(key_range).collect());
        let raw_puts = PointerArray::new(puts.iter().map(key_value).collect());
        with_request(|request| {
            // SAFETY: as in `first`; each array has as many elements as its count says.
            self.callbacks.write.map(|write| unsafe {
                write(
                    user_data,
                    request,
                    raw_deleted.as_ptr(),
                    deleted.len(),
                    raw_puts.as_ptr(),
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
