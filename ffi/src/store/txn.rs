//! Ranges of keys, and the parts of transactions.

use std::ffi::c_void;

use libraft::Result;
use libraft::store::{self, KeyRange, Relation, Target};
use libraft_shared::calls::{AnyLease, Compare, Operation};

use super::generated::*;
use crate::boundary::{self, Input, copy, invalid, unknown};

/// A range of exactly one key.
pub const LIBRAFT_STORE_RANGE_KEY: i32 = 0;
/// The keys that start with `key`. An empty prefix selects all keys.
pub const LIBRAFT_STORE_RANGE_PREFIX: i32 = 1;
/// The keys from `key`, inclusive, to `end`, exclusive.
pub const LIBRAFT_STORE_RANGE_BETWEEN: i32 = 2;
/// The keys from `key` on.
pub const LIBRAFT_STORE_RANGE_FROM: i32 = 3;

/// A comparison examines the value of its key. If the key does not exist, it does not hold.
pub const LIBRAFT_STORE_TARGET_VALUE: i32 = 1;
/// It examines the version. This and the other numbers are 0 if the key does not exist.
pub const LIBRAFT_STORE_TARGET_VERSION: i32 = 2;
/// It examines the revision that created the key.
pub const LIBRAFT_STORE_TARGET_CREATE_REVISION: i32 = 3;
/// It examines the revision that last modified the key.
pub const LIBRAFT_STORE_TARGET_MOD_REVISION: i32 = 4;
/// It examines the id of the key's lease.
pub const LIBRAFT_STORE_TARGET_LEASE: i32 = 5;

/// The key's field equals the operand of the comparison.
pub const LIBRAFT_STORE_RELATION_EQUAL: i32 = 0;
/// It differs from the operand.
pub const LIBRAFT_STORE_RELATION_NOT_EQUAL: i32 = 1;
/// It is less than the operand.
pub const LIBRAFT_STORE_RELATION_LESS: i32 = 2;
/// It is greater than the operand.
pub const LIBRAFT_STORE_RELATION_GREATER: i32 = 3;

/// A set of adjacent keys. Keys are compared as bytes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_key_range {
    pub struct_size: usize,
    /// One of LIBRAFT_STORE_RANGE_...
    pub kind: i32,
    pub reserved0: i32,
    /// The key, the prefix, or the start.
    pub key: *const c_void,
    pub key_len: usize,
    /// Only for LIBRAFT_STORE_RANGE_BETWEEN.
    pub end: *const c_void,
    pub end_len: usize,
}

/// A condition of a transaction, on one key.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_compare {
    pub struct_size: usize,
    /// One of LIBRAFT_STORE_TARGET_...: the field of the key.
    pub target: i32,
    /// One of LIBRAFT_STORE_RELATION_...: how it must relate to the operand.
    pub relation: i32,
    pub key: *const c_void,
    pub key_len: usize,
    /// The operand of LIBRAFT_STORE_TARGET_VALUE.
    pub value: *const c_void,
    pub value_len: usize,
    /// The operand of the other targets.
    pub number: u64,
}

/// One step of a transaction.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_operation {
    pub struct_size: usize,
    /// One of LIBRAFT_STORE_OPERATION_...
    pub kind: i32,
    pub reserved0: i32,
    pub key: *const c_void,
    pub key_len: usize,
    /// For a get or a delete, a range in place of `key`.
    pub range: *const libraft_store_key_range,
    /// For a get.
    pub options: *const libraft_store_range_options,
    /// For a put, the new value.
    pub value: *const c_void,
    pub value_len: usize,
    /// For a put, as in libraft_store_put_options.
    pub lease: u64,
    /// For an increment, as in libraft_store_increment.
    pub amount: i64,
    /// For a put, as in libraft_store_put_options.
    pub ttl_ms: u64,
}

impl Input for libraft_store_key_range {
    type Read = KeyRange;

    unsafe fn read(&self) -> Result<KeyRange> {
        boundary::reserved(self.reserved0)?;
        // SAFETY: the caller guarantees it.
        let (key, end) = unsafe {
            (copy(self.key, self.key_len, "`key`")?, copy(self.end, self.end_len, "`end`")?)
        };
        match self.kind {
            LIBRAFT_STORE_RANGE_BETWEEN => Ok(KeyRange::Between(key, end)),
            _ if !end.is_empty() => Err(invalid("only LIBRAFT_STORE_RANGE_BETWEEN has an `end`")),
            LIBRAFT_STORE_RANGE_KEY => Ok(KeyRange::Key(key)),
            LIBRAFT_STORE_RANGE_PREFIX => Ok(KeyRange::Prefix(key)),
            LIBRAFT_STORE_RANGE_FROM => Ok(KeyRange::From(key)),
            kind => Err(unknown("the kind of a range", kind, "STORE_RANGE")),
        }
    }
}

impl Input for libraft_store_compare {
    type Read = Compare;

    unsafe fn read(&self) -> Result<Compare> {
        // SAFETY: the caller guarantees it.
        let (key, value) = unsafe {
            (copy(self.key, self.key_len, "`key`")?, copy(self.value, self.value_len, "`value`")?)
        };
        let target = match self.target {
            LIBRAFT_STORE_TARGET_VALUE => Target::Value(value),
            LIBRAFT_STORE_TARGET_VERSION => Target::Version(self.number),
            LIBRAFT_STORE_TARGET_CREATE_REVISION => Target::CreateRevision(self.number),
            LIBRAFT_STORE_TARGET_MOD_REVISION => Target::ModRevision(self.number),
            LIBRAFT_STORE_TARGET_LEASE => Target::Lease(self.number),
            other => return Err(unknown("the target of a comparison", other, "STORE_TARGET")),
        };
        let relation = match self.relation {
            LIBRAFT_STORE_RELATION_EQUAL => Relation::Equal,
            LIBRAFT_STORE_RELATION_NOT_EQUAL => Relation::NotEqual,
            LIBRAFT_STORE_RELATION_LESS => Relation::Less,
            LIBRAFT_STORE_RELATION_GREATER => Relation::Greater,
            other => return Err(unknown("the relation of a comparison", other, "STORE_RELATION")),
        };
        Ok(Compare(store::Compare::new(key, relation, target)))
    }
}

impl Input for libraft_store_operation {
    type Read = Operation;

    unsafe fn read(&self) -> Result<Operation> {
        boundary::reserved(self.reserved0)?;
        // SAFETY: the caller guarantees it.
        unsafe {
            let range = if self.range.is_null() {
                KeyRange::Key(copy(self.key, self.key_len, "`key`")?)
            } else if self.key_len == 0 {
                boundary::read(self.range)?
            } else {
                return Err(invalid("an operation has `key` or `range`, not both"));
            };
            match (self.kind, range) {
                (LIBRAFT_STORE_OPERATION_GET, range) => {
                    Ok(Operation::get(range, boundary::read_or_default(self.options)?))
                }
                (LIBRAFT_STORE_OPERATION_DELETE, range) => Ok(Operation::delete(range)),
                (LIBRAFT_STORE_OPERATION_PUT, KeyRange::Key(key)) => {
                    let value = copy(self.value, self.value_len, "`value`")?;
                    let ttl = (self.ttl_ms != 0).then(|| boundary::duration(self.ttl_ms));
                    Operation::put_with(key, value, Some(AnyLease(self.lease)), ttl)
                }
                (LIBRAFT_STORE_OPERATION_INCREMENT, KeyRange::Key(key)) => {
                    Ok(Operation::increment(key, Some(self.amount)))
                }
                (LIBRAFT_STORE_OPERATION_PUT | LIBRAFT_STORE_OPERATION_INCREMENT, _) => {
                    Err(invalid("a put or an increment writes one key, and not a range"))
                }
                (kind, _) => Err(unknown("the kind of an operation", kind, "STORE_OPERATION")),
            }
        }
    }
}
