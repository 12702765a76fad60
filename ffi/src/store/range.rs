//! Ranges of keys, and reads of them.

use std::ffi::{c_char, c_void};

use bytes::Bytes;
use libraft::store::{Item, KeyRange, Page, Query};
use libraft::Result;

use super::{libraft_store, registry};
use crate::boundary::{self, SizeFirst};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::reply::{self, Block, BlockOut};
use crate::wait;

/// A libraft_range of exactly one key.
pub const LIBRAFT_RANGE_KEY: i32 = 0;
/// The keys that start with `key`. An empty prefix selects all keys.
pub const LIBRAFT_RANGE_PREFIX: i32 = 1;
/// The keys from `key`, inclusive, to `end`, exclusive.
pub const LIBRAFT_RANGE_BETWEEN: i32 = 2;
/// The keys from `key` on.
pub const LIBRAFT_RANGE_FROM: i32 = 3;

/// A set of adjacent keys of a store. Keys are compared as bytes. Its size never changes.
///
/// ```c
/// libraft_range flags = {.kind = LIBRAFT_RANGE_PREFIX, .key = "flags/", .key_len = 6};
/// ```
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_range {
    /// One of LIBRAFT_RANGE_...
    pub kind: i32,
    /// Zero.
    pub reserved: i32,
    /// The key, the prefix, or the start.
    pub key: *const c_void,
    /// Its length in bytes.
    pub key_len: usize,
    /// The end of LIBRAFT_RANGE_BETWEEN; otherwise NULL.
    pub end: *const c_void,
    /// Its length in bytes.
    pub end_len: usize,
}

/// A read of a range. Initialize it with libraft_query_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_query {
    /// The size of this struct in bytes; set by libraft_query_init.
    pub size: usize,
    /// The keys to read.
    pub range: libraft_range,
    /// Reads the keys as they were at this revision. 0 means the current one.
    pub revision: u64,
    /// Returns at most this many items. 0 means no limit.
    pub limit: u64,
    /// 1 to omit the values.
    pub keys_only: i32,
    /// 0 for a linearizable read. 1 reads what this member has applied, without asking the leader,
    /// so the result may be stale.
    pub local: i32,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_query {
    const NAME: &'static str = "libraft_query";
    const FIRST_SIZE: usize = 72;
}

/// Fills a libraft_query with zeros. Do not call this function directly: libraft_query_init calls
/// it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_query_init_sized(query: *mut libraft_query, size: usize) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(query, size) }
}

/// A key of a store and its value, at some revision. Both are followed by a NUL, which their
/// lengths do not count, so text can be used as a string.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_item {
    /// The key. Never empty.
    pub key: *const c_char,
    /// Its length in bytes.
    pub key_len: usize,
    /// The value. Empty if only keys were asked for; never NULL.
    pub value: *const c_char,
    /// Its length in bytes.
    pub value_len: usize,
    /// The revision that created the key.
    pub create_revision: u64,
    /// The revision that last modified the key.
    pub mod_revision: u64,
    /// How many times the key was put since it was created.
    pub version: u64,
    /// The id of the lease whose end deletes the key; 0 if there is none.
    pub lease: u64,
    /// Zero.
    pub reserved: [u64; 2],
}

/// The result of a read of a range.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_page {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// In ascending order of their keys.
    pub items: *const libraft_item,
    /// How many `items` there are.
    pub items_count: usize,
    /// How many keys the range has, regardless of the limit.
    pub count: u64,
    /// The revision of the store when the read began. Unless the query named another, the items are
    /// those of this revision, and libraft_store_changes after it misses no change.
    pub revision: u64,
    /// 1 if the limit has cut off further items.
    pub more: i32,
    /// Zero.
    pub reserved: i32,
}

/// Reads a range. All items belong to one revision. The `result` of the completion is a
/// libraft_page.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_COMPACTED, LIBRAFT_ERR_FUTURE_REVISION; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_range(
    store: *mut libraft_store,
    query: *const libraft_query,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.range(read_query(query)?);
            reply::submit(call, completer, user_data, page_block)
        })
    }
}

/// Like libraft_store_range, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*page` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_range; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_range_wait(
    store: *mut libraft_store,
    query: *const libraft_query,
    page: *mut *const libraft_page,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(page, "page", memory)?;
            let call = registry::get(store)?.store.range(read_query(query)?);
            out.set(page_block(wait::until_done("libraft_store_range_wait", call)?))
        })
    }
}

/// # Safety
/// `query` is as the crate's contract says.
unsafe fn read_query(query: *const libraft_query) -> Result<Query> {
    // SAFETY: the caller guarantees it.
    let query = unsafe { boundary::read_sized(query) }?;
    // SAFETY: as above.
    Ok(Query::new(unsafe { read_range(&query.range) }?)
        .with_revision(query.revision)
        .with_limit(query.limit)
        .with_keys_only(boundary::flag(query.keys_only, "keys_only")?)
        .with_local(boundary::flag(query.local, "local")?))
}

/// # Safety
/// `range`, and what it points to, are as the crate's contract says.
pub(super) unsafe fn read_range(range: *const libraft_range) -> Result<KeyRange> {
    if range.is_null() || !range.is_aligned() {
        return Err(boundary::invalid("the range is NULL or not aligned"));
    }
    // SAFETY: not NULL and aligned; the caller guarantees the rest.
    let (range, key, end) = unsafe {
        let range = range.read();
        let key = boundary::bytes(range.key, range.key_len, "the key of the range")?;
        (range, key, boundary::bytes(range.end, range.end_len, "the end of the range")?)
    };
    check_reserved(range.reserved == 0, "a range")?;
    match range.kind {
        LIBRAFT_RANGE_BETWEEN => Ok(KeyRange::between(key, end)),
        LIBRAFT_RANGE_KEY | LIBRAFT_RANGE_PREFIX | LIBRAFT_RANGE_FROM if !end.is_empty() => {
            Err(boundary::invalid("the range has an end: set its kind to LIBRAFT_RANGE_BETWEEN"))
        }
        LIBRAFT_RANGE_KEY => Ok(KeyRange::key(key)),
        LIBRAFT_RANGE_PREFIX => Ok(KeyRange::prefix(key)),
        LIBRAFT_RANGE_FROM => Ok(KeyRange::starting_at(key)),
        kind => Err(unknown("the kind of the range", kind, "RANGE")),
    }
}

pub(super) fn check_reserved(is_zero: bool, what: &str) -> Result<()> {
    let refused = || boundary::invalid(format!("the reserved fields of {what} must be 0"));
    is_zero.then_some(()).ok_or_else(refused)
}

pub(super) fn unknown(what: &str, value: i32, prefix: &str) -> libraft::Error {
    boundary::invalid(format!("{what} is {value}, but must be one of LIBRAFT_{prefix}_..."))
}

fn page_block(page: Page) -> Bytes {
    reply::block(|block| describe_page(block, &page))
}

/// Empty if there is no item.
pub(super) fn item_block(item: Option<Item>) -> Bytes {
    item.map_or(Bytes::new(), |item| reply::block(|block| describe_item(block, &item)))
}

pub(super) fn describe_page(block: &mut Block, page: &Page) -> libraft_page {
    let items: Vec<_> = page.items.iter().map(|item| describe_item(block, item)).collect();
    libraft_page {
        size: size_of::<libraft_page>(),
        items: block.array(&items),
        items_count: items.len(),
        count: page.count,
        revision: page.revision,
        more: page.more.into(),
        reserved: 0,
    }
}

pub(super) fn describe_item(block: &mut Block, item: &Item) -> libraft_item {
    libraft_item {
        key: block.text(&item.key),
        key_len: item.key.len(),
        value: block.text(&item.value),
        value_len: item.value.len(),
        create_revision: item.create_revision,
        mod_revision: item.mod_revision,
        version: item.version,
        lease: item.lease,
        reserved: [0; 2],
    }
}
