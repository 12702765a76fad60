//! Transactions, and their results.

use std::cmp::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::range::{KEY_BYTES_MAX, check_key, check_length};
use super::status::{OPERATIONS_MAX, check_ttl};
use super::{KeyRange, LeaseId, Page, Query, Revision, copied, invalid, quoted};
use crate::{Bytes, Code, Error, Result};

/// The maximum length of a value.
pub const VALUE_BYTES_MAX: usize = 2 << 20;
/// The maximum size of an encoded transaction, which is little more than its keys and values.
pub const TXN_BYTES_MAX: usize = 4 << 20;
/// The maximum size of the items that the reads of one transaction return.
pub const RESULT_BYTES_MAX: usize = 16 << 20;

/// An atomic "if, then, else". All of its changes get the same revision. If one operation fails,
/// the transaction changes nothing.
///
/// ```
/// # use libraft::store::*;
/// let charge = Txn::new()
///     .when([Compare::absent("orders/17")])
///     .then([Operation::put("orders/17", "paid"), Operation::increment("balances/ada", -30)])
///     .with_idempotency_key("request-8c1f");
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Txn {
    /// The transaction succeeds if all of these hold.
    pub compares: Vec<Compare>,
    /// Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
    /// may be written twice.
    pub then: Vec<Operation>,
    /// Executed instead if it does not succeed.
    pub otherwise: Vec<Operation>,
    /// With a key, the transaction is applied at most once: a repetition through any member returns
    /// the first result, within [`Limits::idempotency_window_ms`](super::Limits). The store then
    /// retries by itself when the outcome is unknown. A transaction that ends with an error does
    /// not use up its key.
    pub idempotency_key: Option<Bytes>,
}

/// A condition on one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Compare {
    /// The key to examine.
    pub key: Bytes,
    /// How its field must relate to the target.
    pub relation: Relation,
    /// The field, and what to compare it with.
    pub target: Target,
}

/// The operator of a [`Compare`]. The key's field is the left operand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Relation {
    Equal,
    NotEqual,
    Less,
    Greater,
}

/// A field of an [`Item`](super::Item), and the right operand. As in etcd, the numbers of a key
/// that does not exist are 0, and every comparison of its value is false.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Target {
    Value(Bytes),
    Version(u64),
    CreateRevision(Revision),
    ModRevision(Revision),
    Lease(LeaseId),
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Operation {
    /// Reads a range.
    Get(Query),
    /// Creates or replaces a key.
    Put {
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
        /// The lease whose end deletes the key. With 0, the key loses any lease that it had.
        lease: LeaseId,
    },
    /// Deletes a range.
    Delete(KeyRange),
    /// Adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
    /// counts as 0. The key keeps its lease.
    Increment {
        /// The key.
        key: Bytes,
        /// What to add; may be negative.
        amount: i64,
    },
    /// Creates or replaces a key, with a new lease that nobody renews. That lease also ends when
    /// the key is deleted or put again.
    PutWithTtl {
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
        /// The TTL of the lease.
        ttl_ms: u64,
    },
}

/// The result of a [`Txn`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TxnResult {
    /// Whether all comparisons held.
    pub succeeded: bool,
    /// One for each operation of the branch that was executed.
    pub results: Vec<OperationResult>,
    /// The revision of the store after the transaction.
    pub revision: Revision,
}

/// The result of the [`Operation`] of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum OperationResult {
    /// The items.
    Get(Page),
    /// The key was put.
    Put,
    /// How many keys were deleted.
    Delete(u64),
    /// The new value.
    Increment(i64),
}

impl Txn {
    /// A transaction that succeeds and does nothing.
    pub fn new() -> Txn {
        Txn::default()
    }

    /// Puts `value` if the key has the value `expected`; with `None`, if it does not exist.
    pub fn compare_and_set(
        key: impl AsRef<[u8]>,
        expected: Option<&[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Txn {
        let compare = match expected {
            Some(expected) => Compare::value(&key, expected),
            None => Compare::absent(&key),
        };
        Txn::new().when([compare]).then([Operation::put(key, value)])
    }

    /// Adds comparisons.
    pub fn when(mut self, compares: impl IntoIterator<Item = Compare>) -> Txn {
        self.compares.extend(compares);
        self
    }

    /// Adds operations for the case that all comparisons hold.
    pub fn then(mut self, operations: impl IntoIterator<Item = Operation>) -> Txn {
        self.then.extend(operations);
        self
    }

    /// Adds operations for the other case.
    pub fn otherwise(mut self, operations: impl IntoIterator<Item = Operation>) -> Txn {
        self.otherwise.extend(operations);
        self
    }

    /// Sets `idempotency_key`.
    pub fn with_idempotency_key(self, key: impl AsRef<[u8]>) -> Txn {
        Txn { idempotency_key: Some(copied(key)), ..self }
    }

    /// Checks all that does not depend on the state, in both branches.
    pub(super) fn check(&self) -> Result<()> {
        if let Some(key) = &self.idempotency_key {
            if key.is_empty() {
                return Err(invalid("`idempotency_key` is empty: give it a value, or omit it"));
            }
            check_length("an idempotency key", key, KEY_BYTES_MAX)?;
        }
        self.check_counts(OPERATIONS_MAX as u64)?;
        for compare in self.compares.iter() {
            check_key(&compare.key)?;
        }
        check_branch(&self.then)?;
        check_branch(&self.otherwise)
    }

    pub(super) fn check_counts(&self, max: u64) -> Result<()> {
        check_count("comparisons", self.compares.len(), max)?;
        check_count("operations in one branch", self.then.len().max(self.otherwise.len()), max)
    }

    /// Whether a store at machine version 0 accepts it.
    pub(super) fn is_of_first_version(&self) -> bool {
        !self.then.iter().chain(&self.otherwise).any(|operation| {
            matches!(
                operation,
                Operation::PutWithTtl { .. } | Operation::Get(Query { reverse: true, .. })
            )
        })
    }

    pub(super) fn is_read_only(&self) -> bool {
        let mut operations = self.then.iter().chain(&self.otherwise);
        operations.all(|operation| matches!(operation, Operation::Get(_)))
    }
}

impl From<Operation> for Txn {
    fn from(operation: Operation) -> Txn {
        Txn { then: vec![operation], ..Txn::default() }
    }
}

impl Compare {
    /// Holds if the field of `key` that `target` names has this relation to it.
    pub fn new(key: impl AsRef<[u8]>, relation: Relation, target: Target) -> Compare {
        Compare { key: copied(key), relation, target }
    }

    /// Holds if the key exists and has this value.
    pub fn value(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Compare {
        Compare::new(key, Relation::Equal, Target::Value(copied(value)))
    }

    /// Holds if the key was last modified at this revision.
    pub fn mod_revision(key: impl AsRef<[u8]>, revision: Revision) -> Compare {
        Compare::new(key, Relation::Equal, Target::ModRevision(revision))
    }

    /// Holds if the key exists.
    pub fn exists(key: impl AsRef<[u8]>) -> Compare {
        Compare::new(key, Relation::Greater, Target::Version(0))
    }

    /// Holds if the key does not exist.
    pub fn absent(key: impl AsRef<[u8]>) -> Compare {
        Compare::new(key, Relation::Equal, Target::Version(0))
    }
}

impl Relation {
    pub(super) fn holds(self, ordering: Ordering) -> bool {
        match self {
            Relation::Equal => ordering.is_eq(),
            Relation::NotEqual => ordering.is_ne(),
            Relation::Less => ordering.is_lt(),
            Relation::Greater => ordering.is_gt(),
        }
    }
}

impl Operation {
    /// Reads one key.
    pub fn get(key: impl AsRef<[u8]>) -> Operation {
        Operation::Get(KeyRange::key(key).into())
    }

    /// Puts a key without a lease.
    pub fn put(key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Operation {
        Operation::put_with_lease(key, value, 0)
    }

    /// Puts a key that is deleted when `lease` ends.
    pub fn put_with_lease(
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        lease: LeaseId,
    ) -> Operation {
        Operation::Put { key: copied(key), value: copied(value), lease }
    }

    /// Puts a key that is deleted after `ttl`, which has the limits of a lease's.
    pub fn put_with_ttl(
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        ttl: Duration,
    ) -> Operation {
        let ttl_ms = ttl.as_millis().try_into().unwrap_or(u64::MAX);
        Operation::PutWithTtl { key: copied(key), value: copied(value), ttl_ms }
    }

    /// Deletes one key.
    pub fn delete(key: impl AsRef<[u8]>) -> Operation {
        Operation::Delete(KeyRange::key(key))
    }

    /// Adds `amount` to the integer in `key`.
    pub fn increment(key: impl AsRef<[u8]>, amount: i64) -> Operation {
        Operation::Increment { key: copied(key), amount }
    }

    /// The key that it creates or replaces.
    pub(super) fn put_key(&self) -> Option<&[u8]> {
        match self {
            Operation::Put { key, .. }
            | Operation::PutWithTtl { key, .. }
            | Operation::Increment { key, .. } => Some(key),
            Operation::Get(_) | Operation::Delete(_) => None,
        }
    }

    fn check(&self) -> Result<()> {
        match self {
            Operation::Get(Query { range, .. }) | Operation::Delete(range) => range.check(),
            Operation::Put { key, value, .. } => check_key(key).and(check_value(key, value)),
            Operation::PutWithTtl { key, value, ttl_ms } => {
                check_key(key).and(check_value(key, value)).and(check_ttl(*ttl_ms))
            }
            Operation::Increment { key, .. } => check_key(key),
        }
    }
}

fn check_branch(operations: &[Operation]) -> Result<()> {
    for operation in operations {
        operation.check()?;
    }
    let Some(key) = key_written_twice(operations) else { return Ok(()) };
    Err(invalid(format!(
        "the transaction writes the key {} twice: a revision has one change for each key",
        quoted(key)
    )))
}

/// As in etcd, deleted ranges may overlap: the second deletion finds nothing.
fn key_written_twice(operations: &[Operation]) -> Option<&[u8]> {
    if operations.len() < 2 {
        return None;
    }
    let mut keys = Vec::from_iter(operations.iter().filter_map(Operation::put_key));
    keys.sort_unstable();
    let first_in = |operation: &Operation| {
        let Operation::Delete(range) = operation else { return None };
        let first = keys.get(keys.partition_point(|key| *key < range.start()))?;
        range.contains(first).then_some(*first)
    };
    let repeated = keys.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0]);
    repeated.or_else(|| operations.iter().find_map(first_in))
}

pub(super) fn check_value(key: &[u8], value: &[u8]) -> Result<()> {
    if value.len() <= VALUE_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the value for {} has {} bytes, and a value may have {VALUE_BYTES_MAX}: split it, or store \
         a reference to it",
        quoted(key),
        value.len()
    );
    Err(Error::rejected(Code::TooLarge, message))
}

fn check_count(what: &str, count: usize, max: u64) -> Result<()> {
    if count as u64 <= max {
        return Ok(());
    }
    let advice = if count <= OPERATIONS_MAX { ", or raise `operations_max`" } else { "" };
    let message =
        format!("the transaction has {count} {what}, and may have {max}: split it{advice}");
    Err(Error::rejected(Code::TooLarge, message))
}
