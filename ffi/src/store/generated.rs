//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use std::ffi::*;

use super::*;
use crate::arena::{Arena, Record};
use crate::base::*;
use crate::boundary::{self, Input, Out};

/// The key was created or modified.
pub const LIBRAFT_STORE_EVENT_PUT: i32 = 1;

/// The key was deleted, by a transaction or by the end of its lease.
pub const LIBRAFT_STORE_EVENT_DELETE: i32 = 2;

/// A range was read. Fields: `page`.
pub const LIBRAFT_STORE_OPERATION_GET: i32 = 1;

/// The key was put.
pub const LIBRAFT_STORE_OPERATION_PUT: i32 = 2;

/// A range was deleted. Fields: `count`.
pub const LIBRAFT_STORE_OPERATION_DELETE: i32 = 3;

/// An integer was changed. Fields: `value`.
pub const LIBRAFT_STORE_OPERATION_INCREMENT: i32 = 4;

/// A key and its value, at some revision.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_item {
    pub struct_size: usize,
    /// The key. Never empty.
    pub key: *const c_char,
    pub key_len: usize,
    /// The value. Empty if only keys were asked for.
    pub value: *const c_char,
    pub value_len: usize,
    /// The revision that created the key. A key that is deleted and put again gets a new one.
    pub create_revision: u64,
    /// The revision that last modified the key.
    pub mod_revision: u64,
    /// How many times the key was put since it was created.
    pub version: u64,
    /// The lease whose end deletes the key; 0 if there is none.
    pub lease: u64,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::Item {
    type Raw = libraft_store_item;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.key = arena.text(&self.key);
        raw.key_len = self.key.len();
        raw.value = arena.text(&self.value);
        raw.value_len = self.value.len();
        raw.create_revision = self.create_revision;
        raw.mod_revision = self.mod_revision;
        raw.version = self.version;
        raw.lease = self.lease;
    }
}

/// The result of reading a range.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_page {
    pub struct_size: usize,
    /// In the order of their keys, compared as bytes: ascending, unless the read was in reverse.
    pub items: *const *const libraft_store_item,
    pub items_count: usize,
    /// The number of items. If the read has asked for a count, the keys beyond the limit are
    /// included.
    pub count: u64,
    /// The revision of the store when the read began. Unless the query named another, the items are
    /// those of this revision, and a watch after it misses no change.
    pub revision: u64,
    /// Whether the limit has cut off further items.
    pub more: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::Page {
    type Raw = libraft_store_page;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.items = arena.records(&self.items);
        raw.items_count = self.items.len();
        raw.count = self.count;
        raw.revision = self.revision;
        raw.more = i32::from(self.more);
    }
}

/// One change of one key.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_event {
    pub struct_size: usize,
    /// The key after the change. Its `mod_revision` is the revision of the change. After a
    /// deletion, the value is empty and the other numbers are 0.
    pub item: *const libraft_store_item,
    /// The key before the change, if it existed. May be NULL.
    pub previous: *const libraft_store_item,
    /// What happened to the key. One of LIBRAFT_STORE_EVENT_...
    pub kind: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::Event {
    type Raw = libraft_store_event;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.item = arena.record(&self.item);
        raw.previous = self.previous.as_ref().map_or(std::ptr::null(), |it| arena.record(it));
        raw.kind = self.kind as i32;
    }
}

/// A part of the history of a range.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_change_list {
    pub struct_size: usize,
    /// In the order in which they were applied. A revision is never split between two results.
    pub events: *const *const libraft_store_event,
    pub events_count: usize,
    /// The revision through which the events are complete. Continue after it.
    pub revision: u64,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::Changes {
    type Raw = libraft_store_change_list;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.events = arena.records(&self.events);
        raw.events_count = self.events.len();
        raw.revision = self.revision;
    }
}

/// An atomic "if, then, else". Each list has at most `operations_max` items, by default 128.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_transaction {
    pub struct_size: usize,
    /// The transaction succeeds if all of these hold.
    pub compares: *const libraft_store_compare,
    pub compares_count: usize,
    /// Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
    /// may be written twice.
    pub then: *const libraft_store_operation,
    pub then_count: usize,
    /// Executed instead if it does not succeed.
    pub otherwise: *const libraft_store_operation,
    pub otherwise_count: usize,
    /// With a key, the transaction is applied at most once: a repetition returns the first result.
    /// May be NULL.
    pub idempotency_key: *const c_void,
    pub idempotency_key_len: usize,
}

impl Input for libraft_store_transaction {
    type Read = libraft_shared::calls::Txn;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            read.compares = boundary::read_array(self.compares, self.compares_count)?;
            read.then = boundary::read_array(self.then, self.then_count)?;
            read.otherwise = boundary::read_array(self.otherwise, self.otherwise_count)?;
            read.idempotency_key = (!self.idempotency_key.is_null()).then_some(boundary::copy(
                self.idempotency_key,
                self.idempotency_key_len,
                "idempotency_key",
            )?);
        }
        Ok(read)
    }
}

/// The result of a transaction.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_txn_result {
    pub struct_size: usize,
    /// One for each operation of the branch that was executed.
    pub results: *const *const libraft_store_operation_result,
    pub results_count: usize,
    /// The revision of the store after the transaction.
    pub revision: u64,
    /// Whether all comparisons held.
    pub succeeded: i32,
    pub reserved0: i32,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft_shared::calls::TxnResult {
    type Raw = libraft_store_txn_result;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.results = arena.records(&self.results);
        raw.results_count = self.results.len();
        raw.revision = self.revision;
        raw.succeeded = i32::from(self.succeeded);
    }
}

/// The result of the operation of the same name.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_operation_result {
    pub struct_size: usize,
    /// One of LIBRAFT_STORE_OPERATION_... Fields that this kind does not use are zero.
    pub kind: i32,
    pub reserved0: i32,
    /// The items.
    pub page: *const libraft_store_page,
    /// How many keys were deleted.
    pub count: u64,
    /// The new value.
    pub value: i64,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft_shared::calls::OperationResult {
    type Raw = libraft_store_operation_result;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        match self {
            Self::Get { page, .. } => {
                raw.kind = LIBRAFT_STORE_OPERATION_GET;
                raw.page = arena.record(page);
            }
            Self::Put => {
                raw.kind = LIBRAFT_STORE_OPERATION_PUT;
            }
            Self::Delete { count, .. } => {
                raw.kind = LIBRAFT_STORE_OPERATION_DELETE;
                raw.count = *count;
            }
            Self::Increment { value, .. } => {
                raw.kind = LIBRAFT_STORE_OPERATION_INCREMENT;
                raw.value = *value;
            }
        }
    }
}

/// The options of a read.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_range_options {
    pub struct_size: usize,
    /// Reads the keys as they were at this revision. 0 means the current one.
    pub revision: u64,
    /// Returns at most this many items. 0 means no limit.
    pub limit: u64,
    /// Omits the values.
    pub keys_only: i32,
    /// Reads what this member has applied, without asking the leader. The result may be stale, and
    /// after a restart older than an earlier one. Ignored within a transaction.
    pub local: i32,
    /// Also counts the keys beyond the limit, which takes time in proportion to their number.
    pub count: i32,
    /// Returns the items in descending order, so that a limit keeps the last keys of the range.
    pub reverse: i32,
}

impl Input for libraft_store_range_options {
    type Read = libraft_shared::calls::RangeOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        if self.revision != 0 {
            read.revision = self.revision;
        }
        if self.limit != 0 {
            read.limit = self.limit;
        }
        if self.keys_only != 0 {
            read.keys_only = boundary::flag(self.keys_only, "keys_only")?;
        }
        if self.local != 0 {
            read.local = boundary::flag(self.local, "local")?;
        }
        if self.count != 0 {
            read.count = boundary::flag(self.count, "count")?;
        }
        if self.reverse != 0 {
            read.reverse = boundary::flag(self.reverse, "reverse")?;
        }
        Ok(read)
    }
}

/// The options of a write.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_write_options {
    pub struct_size: usize,
    /// With a key, the write is applied at most once: a repetition through any member returns the
    /// first result, for ten minutes by default. The same key with another request is an error. May
    /// be NULL.
    pub idempotency_key: *const c_void,
    pub idempotency_key_len: usize,
}

impl Input for libraft_store_write_options {
    type Read = libraft_shared::calls::WriteOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            read.idempotency_key = (!self.idempotency_key.is_null()).then_some(boundary::copy(
                self.idempotency_key,
                self.idempotency_key_len,
                "idempotency_key",
            )?);
        }
        Ok(read)
    }
}

/// The options of a put.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_put_options {
    pub struct_size: usize,
    /// With a key, the put is applied at most once: a repetition returns the first result. May be
    /// NULL.
    pub idempotency_key: *const c_void,
    pub idempotency_key_len: usize,
    /// The key is deleted when this lease ends. Without it, the key loses any lease that it had. 0
    /// means none.
    pub lease: u64,
    /// The key is deleted after this long, from 0.1 seconds to a year, unless it is put again. It
    /// gets a lease of its own, so this excludes `lease`. 0 means none.
    pub ttl_ms: u64,
}

impl Input for libraft_store_put_options {
    type Read = libraft_shared::calls::PutOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            read.idempotency_key = (!self.idempotency_key.is_null()).then_some(boundary::copy(
                self.idempotency_key,
                self.idempotency_key_len,
                "idempotency_key",
            )?);
            if self.lease != 0 {
                read.lease = Some(libraft_shared::calls::AnyLease(self.lease));
            }
            if self.ttl_ms != 0 {
                read.ttl = Some(boundary::duration(self.ttl_ms));
            }
        }
        Ok(read)
    }
}

/// The options of a watch.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_watch_options {
    pub struct_size: usize,
    /// Watches the changes after this revision, such as that of a page. Without it, the watch sees
    /// every change that begins after the call has completed. 0 means none.
    pub after: u64,
}

impl Input for libraft_store_watch_options {
    type Read = libraft_shared::calls::WatchOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        if self.after != 0 {
            read.after = Some(self.after);
        }
        Ok(read)
    }
}

/// How to take a lock.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_lock_options {
    pub struct_size: usize,
    /// How long the lock outlives a holder that has crashed or is cut off. 10 seconds by default;
    /// at most `lock_ttl_ms_max`.
    pub ttl_ms: u64,
    /// What `holder` shows to others, such as the address of an elected leader.
    pub value: *const c_void,
    pub value_len: usize,
}

impl Input for libraft_store_lock_options {
    type Read = libraft::store::LockOptions;

    unsafe fn read(&self) -> libraft::Result<Self::Read> {
        let mut read = Self::Read::default();
        // SAFETY: the caller guarantees it.
        unsafe {
            if self.ttl_ms != 0 {
                read.ttl = boundary::duration(self.ttl_ms);
            }
            read.value = boundary::copy(self.value, self.value_len, "value")?;
        }
        Ok(read)
    }
}

/// The status of a lease.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_lease_info {
    pub struct_size: usize,
    /// The lease's id.
    pub id: u64,
    /// The TTL that was granted.
    pub ttl_ms: u64,
    /// An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
    /// the holder must use `valid_for`.
    pub remaining_ms: u64,
    /// The keys that its end will delete, in order.
    pub keys: *const *const libraft_bytes,
    pub keys_count: usize,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::LeaseInfo {
    type Raw = libraft_lease_info;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.id = self.id;
        raw.ttl_ms = boundary::milliseconds(self.ttl);
        raw.remaining_ms = boundary::milliseconds(self.remaining);
        raw.keys = arena.records(&self.keys);
        raw.keys_count = self.keys.len();
    }
}

/// The limits that decide results. They are replicated state, so that all members decide alike:
/// see `set_limits`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_limits {
    pub struct_size: usize,
    /// Puts and new leases are refused if the keys, their history and the leases would take more
    /// than this, in memory or on disk. 1 GiB by default.
    pub quota_bytes: u64,
    /// History is compacted when it is older than this, or earlier if it takes more than half of
    /// the quota that the keys leave free. 0 means never by age. Five minutes by default.
    pub history_ms: u64,
    /// An idempotency key is kept for at least this long. Ten minutes by default.
    pub idempotency_window_ms: u64,
    /// New idempotency keys are refused if the keys and their results would take more memory than
    /// this. 256 MiB by default, in addition to the quota.
    pub idempotency_bytes_max: u64,
    /// The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
    /// 60 seconds by default.
    pub lock_ttl_ms_max: u64,
    /// How many comparisons a transaction may have, and how many operations in each branch. 128 by
    /// default, and at most 65,536.
    pub operations_max: u64,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::Limits {
    type Raw = libraft_store_limits;

    fn describe(&self, raw: &mut Self::Raw, _: &mut Arena) {
        raw.quota_bytes = self.quota_bytes;
        raw.history_ms = self.history_ms;
        raw.idempotency_window_ms = self.idempotency_window_ms;
        raw.idempotency_bytes_max = self.idempotency_bytes_max;
        raw.lock_ttl_ms_max = self.lock_ttl_ms_max;
        raw.operations_max = self.operations_max;
    }
}

/// The status of a store, as one member has applied it.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_status {
    pub struct_size: usize,
    /// The current revision.
    pub revision: u64,
    /// The oldest revision that can be read; 0 if nothing was compacted.
    pub compacted_revision: u64,
    /// The index of the last entry that the store has applied.
    pub applied_index: u64,
    /// How many keys exist.
    pub keys: u64,
    /// What the keys, their history and the leases count toward the quota.
    pub used_bytes: u64,
    /// The part of `used_bytes` that a compaction would free.
    pub history_bytes: u64,
    /// How many leases exist, including those of locks.
    pub leases: u64,
    /// How many watchers are waiting for a change on this member.
    pub watchers: u64,
    /// How many idempotency keys are kept.
    pub idempotency_keys: u64,
    /// What they count toward `idempotency_bytes_max`.
    pub idempotency_bytes: u64,
    /// The limits in force.
    pub limits: *const libraft_store_limits,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for libraft::store::StoreStatus {
    type Raw = libraft_store_status;

    fn describe(&self, raw: &mut Self::Raw, arena: &mut Arena) {
        raw.revision = self.revision;
        raw.compacted_revision = self.compacted_revision;
        raw.applied_index = self.applied_index;
        raw.keys = self.keys;
        raw.used_bytes = self.used_bytes;
        raw.history_bytes = self.history_bytes;
        raw.leases = self.leases;
        raw.watchers = self.watchers;
        raw.idempotency_keys = self.idempotency_keys;
        raw.idempotency_bytes = self.idempotency_bytes;
        raw.limits = arena.record(&self.limits);
    }
}

/// Completes when this member has caught up with the leader. The default timeout is 30 seconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_wait_ready(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.wait_ready(), Answer::Code, how, call)
        })
    }
}

/// Reads one key linearizably, if it exists. Result: libraft_call_get_item; NULL if there is
/// none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_get(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let key = boundary::copy(key, key_len, "key")?;
            submit::call(store.get(key), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_item(
    call: *mut libraft_call,
    item: *mut *const libraft_store_item,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let item = Out::required(item, "item")?;
            let value = call::get(call, |result: &Option<libraft::store::Item>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            item.set(value);
            Ok(())
        })
    }
}

/// Reads a range linearizably. All items belong to one revision. Fails with
/// LIBRAFT_ERR_COMPACTED or LIBRAFT_ERR_FUTURE_REVISION. Result: libraft_call_get_page.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_range(
    store: *mut libraft_store,
    range: *const libraft_store_key_range,
    options: *const libraft_store_range_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let range = boundary::read(range)?;
            let options = boundary::read_or_default(options)?;
            submit::call(
                store.range(range, options).map(|it| it.map(Some)),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_page(
    call: *mut libraft_call,
    page: *mut *const libraft_store_page,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let page = Out::required(page, "page")?;
            let value = call::get(call, |result: &Option<libraft::store::Page>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            page.set(value);
            Ok(())
        })
    }
}

/// Creates or replaces a key. Returns the revision of the change. Fails as libraft_store_txn
/// does. Optional result: libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_put(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    value: *const c_void,
    value_len: usize,
    options: *const libraft_store_put_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let key = boundary::copy(key, key_len, "key")?;
            let value = boundary::copy(value, value_len, "value")?;
            let options = boundary::read_or_default(options)?;
            submit::call(store.put(key, value, options), Answer::Code, how, call)
        })
    }
}

/// Deletes a key. Returns whether it existed. Optional result: libraft_call_get_flag.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_delete(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    options: *const libraft_store_write_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let key = boundary::copy(key, key_len, "key")?;
            let options = boundary::read_or_default(options)?;
            submit::call(store.delete(key, options), Answer::Code, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_flag(
    call: *mut libraft_call,
    flag: *mut i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let flag = Out::required(flag, "flag")?;
            let value = call::get(call, |result: &bool, _| i32::from(*result))?;
            flag.set(value);
            Ok(())
        })
    }
}

/// Deletes a range. Returns how many keys it had. Optional result: libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_delete_range(
    store: *mut libraft_store,
    range: *const libraft_store_key_range,
    options: *const libraft_store_write_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let range = boundary::read(range)?;
            let options = boundary::read_or_default(options)?;
            submit::call(store.delete_range(range, options), Answer::Code, how, call)
        })
    }
}

/// Puts `value` if the key has the value `expected`; with NULL, if it does not exist. Returns
/// whether the key was put. Fails as libraft_store_txn does. Result: libraft_call_get_flag.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_compare_and_set(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    expected: *const libraft_bytes,
    value: *const c_void,
    value_len: usize,
    options: *const libraft_store_write_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let key = boundary::copy(key, key_len, "key")?;
            let expected = boundary::read_optional(expected)?;
            let value = boundary::copy(value, value_len, "value")?;
            let options = boundary::read_or_default(options)?;
            submit::call(
                store.compare_and_set(key, expected, value, options),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the new
/// value. A key that does not exist counts as 0. The key keeps its lease. Fails as
/// libraft_store_txn does. In C, `amount` has no default. Optional result:
/// libraft_call_get_integer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_increment(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    amount: i64,
    options: *const libraft_store_write_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let key = boundary::copy(key, key_len, "key")?;
            let amount = Some(amount);
            let options = boundary::read_or_default(options)?;
            submit::call(store.increment(key, amount, options), Answer::Code, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_integer(
    call: *mut libraft_call,
    integer: *mut i64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let integer = Out::required(integer, "integer")?;
            let value = call::get(call, |result: &i64, _| *result)?;
            integer.set(value);
            Ok(())
        })
    }
}

/// Atomically executes `then` if all comparisons hold, and `otherwise` if not. All changes get
/// the same revision.
///
/// Fails with LIBRAFT_ERR_TOO_LARGE if a key exceeds 8 KiB, a value 2 MiB or the transaction 4
/// MiB; LIBRAFT_ERR_LEASE_LOST if a put names a lease that has ended;
/// LIBRAFT_ERR_IDEMPOTENCY_CONFLICT; or LIBRAFT_ERR_QUOTA_EXCEEDED. Nothing has changed then.
/// Result: libraft_call_get_txn_result.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_txn(
    store: *mut libraft_store,
    txn: *const libraft_store_transaction,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let txn = boundary::read_or_default(txn)?;
            submit::call(store.txn(txn).map(|it| it.map(Some)), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_txn_result(
    call: *mut libraft_call,
    txn_result: *mut *const libraft_store_txn_result,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let txn_result = Out::required(txn_result, "txn_result")?;
            let value =
                call::get(call, |result: &Option<libraft_shared::calls::TxnResult>, arena| {
                    result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
                })?;
            txn_result.set(value);
            Ok(())
        })
    }
}

/// The current revision, read linearizably. An empty store has revision 1. Result:
/// libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_revision(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.revision(), Answer::Result, how, call)
        })
    }
}

/// The next changes of a range after the revision `after`, in whole revisions. If there are
/// none, it waits for up to `wait_ms`. By default neither that nor the call has a limit.
///
/// The result may have no events, also earlier, to report how far other keys have advanced:
/// continue after its revision. Fails with LIBRAFT_ERR_COMPACTED, or with LIBRAFT_ERR_NO_LEADER
/// if this member has lost contact with its group. In C, `wait_ms` has no default. Result:
/// libraft_call_get_changes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_changes(
    store: *mut libraft_store,
    range: *const libraft_store_key_range,
    after: u64,
    wait_ms: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let range = boundary::read(range)?;
            let wait = Some(boundary::duration(wait_ms));
            submit::call(
                store.changes(range, after, wait).map(|it| it.map(Some)),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_changes(
    call: *mut libraft_call,
    changes: *mut *const libraft_store_change_list,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let changes = Out::required(changes, "changes")?;
            let value = call::get(call, |result: &Option<libraft::store::Changes>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            changes.set(value);
            Ok(())
        })
    }
}

/// Drops the history before `revision`. This also happens automatically. Fails with
/// LIBRAFT_ERR_COMPACTED if it has happened already, or with LIBRAFT_ERR_FUTURE_REVISION.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_compact(
    store: *mut libraft_store,
    revision: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.compact(revision), Answer::Code, how, call)
        })
    }
}

/// Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL.
/// Fails with LIBRAFT_ERR_LEASE_LOST if it has ended. Optional result: libraft_call_get_number,
/// in milliseconds.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_renew_lease(
    store: *mut libraft_store,
    lease: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let lease = libraft_shared::calls::AnyLease(lease);
            submit::call(
                store.renew_lease(lease).map(|it| it.map(boundary::milliseconds)),
                Answer::Code,
                how,
                call,
            )
        })
    }
}

/// Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count
/// it as valid until its next renewal. Fails with LIBRAFT_ERR_LEASE_LOST if it has ended.
/// Optional result: libraft_call_get_number.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_revoke_lease(
    store: *mut libraft_store,
    lease: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let lease = libraft_shared::calls::AnyLease(lease);
            submit::call(store.revoke_lease(lease), Answer::Code, how, call)
        })
    }
}

/// The status of a lease, read linearizably, unless it has ended. Result:
/// libraft_call_get_lease_info; NULL if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_lease_info(
    store: *mut libraft_store,
    lease: u64,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let lease = libraft_shared::calls::AnyLease(lease);
            submit::call(store.lease_info(lease), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_lease_info(
    call: *mut libraft_call,
    lease_info: *mut *const libraft_lease_info,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let lease_info = Out::required(lease_info, "lease_info")?;
            let value = call::get(call, |result: &Option<libraft::store::LeaseInfo>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            lease_info.set(value);
            Ok(())
        })
    }
}

/// The ids of all leases in ascending order, read linearizably. Result:
/// libraft_call_get_numbers.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_leases(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.leases(), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_numbers(
    call: *mut libraft_call,
    numbers: *mut *const u64,
    numbers_count: *mut usize,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let numbers = Out::required(numbers, "numbers")?;
            let numbers_count = Out::required(numbers_count, "numbers_count")?;
            let (value, length) =
                call::get(call, |result: &Vec<u64>, arena| (arena.array(result), result.len()))?;
            numbers.set(value);
            numbers_count.set(length);
            Ok(())
        })
    }
}

/// The key that holds the lock `name`, read linearizably, unless the lock is free. Its value is
/// the holder's `value`, and its `create_revision` the token. Result: libraft_call_get_item;
/// NULL if there is none.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_holder(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let name = boundary::copy(name, name_len, "name")?;
            submit::call(store.holder(name), Answer::Result, how, call)
        })
    }
}

/// The store's group: its members, status, snapshots and backups. Do not propose to it. Fails
/// with LIBRAFT_ERR_NOT_FOUND if another process runs the node.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_group(
    store: *mut libraft_store,
    group: *mut *mut libraft_group,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            Out::required(group, "group")?.set(crate::handle::insert(store.group()?)?);
            Ok(())
        })
    }
}

/// The status of the store, as this member has applied it. Result:
/// libraft_call_get_store_status.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_get_status(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.status().map(|it| it.map(Some)), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_store_status(
    call: *mut libraft_call,
    store_status: *mut *const libraft_store_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store_status = Out::required(store_status, "store_status")?;
            let value = call::get(call, |result: &Option<libraft::store::StoreStatus>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            store_status.set(value);
            Ok(())
        })
    }
}

/// The health of the store's node, from whichever process runs it. Result:
/// libraft_call_get_health.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_health(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.health().map(|it| it.map(Some)), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_health(
    call: *mut libraft_call,
    health: *mut *const libraft_health,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let health = Out::required(health, "health")?;
            let value = call::get(call, |result: &Option<libraft::Health>, arena| {
                result.as_ref().map_or(std::ptr::null(), |it| arena.record(it))
            })?;
            health.set(value);
            Ok(())
        })
    }
}

/// The metrics of the store's node in the Prometheus text format, from whichever process runs
/// it. Result: libraft_call_get_text.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_metrics(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.metrics(), Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and gets its result: see CALLS.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_get_text(
    call: *mut libraft_call,
    text: *mut *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let text = Out::required(text, "text")?;
            let value = call::get(call, |result: &String, arena| arena.text(result))?;
            text.set(value);
            Ok(())
        })
    }
}

/// Closes the store in this process: stops its group, or closes the node that `open` has
/// opened. Waits fail with LIBRAFT_ERR_CLOSED. Leases and locks that are still held count as
/// lost, and expire. By default the call has no timeout. Closing a closed store does nothing.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_close(
    store: *mut libraft_store,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            submit::call(store.close(), Answer::Code, how, call)
        })
    }
}

/// The revision through which all events have been returned. A watch after it, on any member,
/// continues without a gap. It repeats the events of a revision that was returned in part.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_watch_revision(
    watch: *mut libraft_watch,
    number: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::run(error, || {
            let watch = crate::handle::get(watch)?;
            let number = Out::required(number, "number")?;
            let result = watch.revision();
            number.set(result);
            Ok(())
        })
    }
}

/// Completes when libraft_watch_take is worth calling again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_watch_ready(
    watch: *mut libraft_watch,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let watch = crate::handle::get(watch)?;
            submit::call(watch.ready(), Answer::Code, how, call)
        })
    }
}

/// Ends the iteration, also where it is waiting.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_watch_close(
    watch: *mut libraft_watch,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let watch = crate::handle::get(watch)?;
            watch.close();
            Ok(())
        })
    }
}
