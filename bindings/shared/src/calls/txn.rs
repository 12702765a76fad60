//! The parts of a store's transactions, and ranges of keys.

use std::time::Duration;

use libraft::Bytes;
use libraft::store::{self, KeyRange, Page, Query, Relation, Revision, Target};

use super::AnyLease;
use crate::argument::invalid;
use crate::{Argument, FromArgument, Refusal, Value};

/// An atomic "if, then, else". Each list has at most `operations_max` items, by default 128.
#[derive(Default)]
pub struct Txn {
    /// The transaction succeeds if all of these hold.
    pub compares: Vec<Compare>,
    /// Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
    /// may be written twice.
    pub then: Vec<Operation>,
    /// Executed instead if it does not succeed.
    pub otherwise: Vec<Operation>,
    /// With a key, the transaction is applied at most once: a repetition returns the first result.
    pub idempotency_key: Option<Bytes>,
}

/// The result of a transaction.
pub struct TxnResult {
    /// Whether all comparisons held.
    pub succeeded: bool,
    /// One for each operation of the branch that was executed.
    pub results: Vec<OperationResult>,
    /// The revision of the store after the transaction.
    pub revision: Revision,
}

/// The result of the operation of the same name.
#[repr(i32)]
pub enum OperationResult {
    /// A range was read.
    Get {
        /// The items.
        page: Page,
    } = 1,
    /// The key was put.
    Put = 2,
    /// A range was deleted.
    Delete {
        /// How many keys were deleted.
        count: u64,
    } = 3,
    /// An integer was changed.
    Increment {
        /// The new value.
        value: i64,
    } = 4,
}

/// The options of a read.
#[derive(Default)]
pub struct RangeOptions {
    /// Reads the keys as they were at this revision. 0 means the current one.
    pub revision: Revision,
    /// Returns at most this many items. 0 means no limit.
    pub limit: u64,
    /// Omits the values.
    pub keys_only: bool,
    /// Also counts the keys beyond the limit, which takes time in proportion to their number.
    pub count: bool,
    /// Reads what this member has applied, without asking the leader. The result may be stale, and
    /// after a restart older than an earlier one. Ignored within a transaction.
    pub local: bool,
    /// Returns the items in descending order, so that a limit keeps the last keys of the range.
    pub reverse: bool,
}

/// A condition on one key, for a transaction. The numbers of a key that does not exist are 0, and
/// every comparison of its value is false.
pub struct Compare(pub store::Compare);

impl Compare {
    /// Holds if the key exists.
    pub fn exists(key: Bytes) -> Compare {
        Compare(store::Compare::exists(key))
    }

    /// Holds if the key does not exist.
    pub fn absent(key: Bytes) -> Compare {
        Compare(store::Compare::absent(key))
    }

    /// Compares the key's value, as bytes.
    pub fn value(key: Bytes, relation: Relation, value: Bytes) -> Compare {
        Compare(store::Compare::new(key, relation, Target::Value(value)))
    }

    /// Compares how many times the key was put since it was created.
    pub fn version(key: Bytes, relation: Relation, version: u64) -> Compare {
        Compare(store::Compare::new(key, relation, Target::Version(version)))
    }

    /// Compares the revision that created the key.
    pub fn create_revision(key: Bytes, relation: Relation, revision: Revision) -> Compare {
        Compare(store::Compare::new(key, relation, Target::CreateRevision(revision)))
    }

    /// Compares the revision that last modified the key.
    pub fn mod_revision(key: Bytes, relation: Relation, revision: Revision) -> Compare {
        Compare(store::Compare::new(key, relation, Target::ModRevision(revision)))
    }

    /// Compares the id of the key's lease, which is 0 if it has none.
    pub fn lease(key: Bytes, relation: Relation, lease: AnyLease) -> Compare {
        Compare(store::Compare::new(key, relation, Target::Lease(lease.0)))
    }
}

/// One step of a transaction.
pub struct Operation(pub store::Operation);

impl Operation {
    /// Reads a key or a range.
    pub fn get(range: KeyRange, options: RangeOptions) -> Operation {
        Operation(store::Operation::Get(query(range, options)))
    }

    /// Creates or replaces a key. With `lease`, the key is deleted when that ends.
    pub fn put(key: Bytes, value: Bytes, lease: Option<AnyLease>) -> Operation {
        Operation(store::Operation::Put { key, value, lease: lease.map_or(0, |lease| lease.0) })
    }

    /// Creates or replaces a key that is deleted after `ttl`, unless it is put again.
    pub fn put_with_ttl(key: Bytes, value: Bytes, ttl: Duration) -> Operation {
        Operation(store::Operation::put_with_ttl(key, value, ttl))
    }

    /// Deletes a key or a range.
    pub fn delete(range: KeyRange) -> Operation {
        Operation(store::Operation::Delete(range))
    }

    /// Adds `amount`, by default 1, to the integer in a key.
    pub fn increment(key: Bytes, amount: Option<i64>) -> Operation {
        Operation(store::Operation::Increment { key, amount: amount.unwrap_or(1) })
    }
}

#[doc(hidden)]
impl Operation {
    pub fn put_with(
        key: Bytes,
        value: Bytes,
        lease: Option<AnyLease>,
        ttl: Option<Duration>,
    ) -> libraft::Result<Operation> {
        match (lease.filter(|lease| lease.0 != 0), ttl) {
            (Some(_), Some(_)) => Err(invalid("a put has `lease` or `ttl`, not both")),
            (None, Some(ttl)) => Ok(Operation::put_with_ttl(key, value, ttl)),
            (lease, None) => Ok(Operation::put(key, value, lease)),
        }
    }
}

pub(super) fn query(range: KeyRange, options: RangeOptions) -> Query {
    let query = Query::new(range).with_revision(options.revision).with_limit(options.limit);
    let query = query.with_keys_only(options.keys_only).with_count(options.count);
    query.with_local(options.local).with_reverse(options.reverse)
}

impl From<store::TxnResult> for TxnResult {
    fn from(done: store::TxnResult) -> TxnResult {
        let results = done.results.into_iter().map(|result| match result {
            store::OperationResult::Get(page) => OperationResult::Get { page },
            store::OperationResult::Put => OperationResult::Put,
            store::OperationResult::Delete(count) => OperationResult::Delete { count },
            store::OperationResult::Increment(value) => OperationResult::Increment { value },
        });
        TxnResult { succeeded: done.succeeded, results: results.collect(), revision: done.revision }
    }
}

/// A key, or a map with `key`, or `prefix`, or `start` and perhaps `end`.
impl FromArgument for KeyRange {
    fn from_argument(argument: Argument) -> Result<KeyRange, Refusal> {
        if !matches!(argument.value, Value::Map(_)) {
            return argument.read().map(KeyRange::Key);
        }
        let mut parts: [Option<Bytes>; 4] = Default::default();
        argument.for_each_option(|part| {
            let position = ["key", "prefix", "start", "end"].iter().position(|it| *it == part.name);
            let position = position.ok_or_else(|| part.unknown_option())?;
            part.read().map(|bytes| parts[position] = bytes)
        })?;
        let rule =
            "a range needs one of `key`, `prefix` and `start`, and only `start` may have `end`";
        match parts {
            [Some(key), None, None, None] => Ok(KeyRange::Key(key)),
            [None, Some(prefix), None, None] => Ok(KeyRange::Prefix(prefix)),
            [None, None, Some(start), None] => Ok(KeyRange::From(start)),
            [None, None, Some(start), Some(end)] => Ok(KeyRange::Between(start, end)),
            _ => Err(invalid(rule).into()),
        }
    }
}

impl FromArgument for Relation {
    fn from_argument(argument: Argument) -> Result<Relation, Refusal> {
        match argument.read::<String>()?.as_str() {
            "==" => Ok(Relation::Equal),
            "!=" => Ok(Relation::NotEqual),
            "<" => Ok(Relation::Less),
            ">" => Ok(Relation::Greater),
            other => {
                Err(invalid(format!("`relation` must be ==, !=, < or >, not '{other}'")).into())
            }
        }
    }
}
