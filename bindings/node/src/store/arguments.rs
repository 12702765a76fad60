//! Reads ranges, transactions and the options of locks from JavaScript.

use bytes::Bytes;
use libraft::store::{Compare, KeyRange, LockOptions, Operation, Query, Relation, Target, Txn};
use libraft::Result;
use napi::bindgen_prelude::BigInt;
use napi_derive::napi;

use super::buffer::CopiedBuffer;
use super::duration;
use crate::options::{id, invalid, size};

/// A range, and how to read it.
#[napi(object, object_to_js = false)]
pub struct NativeQuery {
    pub key: Option<CopiedBuffer>,
    pub prefix: Option<CopiedBuffer>,
    pub start: Option<CopiedBuffer>,
    pub end: Option<CopiedBuffer>,
    pub revision: Option<BigInt>,
    pub limit: Option<i64>,
    pub keys_only: Option<bool>,
    pub local: Option<bool>,
}

impl NativeQuery {
    pub fn into_query(self) -> Result<Query> {
        let range = match (self.key, self.prefix, self.start, self.end) {
            (Some(key), None, None, None) => KeyRange::Key(key.0),
            (None, Some(prefix), None, None) => KeyRange::Prefix(prefix.0),
            (None, None, Some(start), None) => KeyRange::From(start.0),
            (None, None, Some(start), Some(end)) => KeyRange::Between(start.0, end.0),
            _ => return Err(invalid("a range is one of `key`, `prefix`, and `start` with `end`")),
        };
        Ok(Query::new(range)
            .with_revision(id_or_zero("revision", self.revision)?)
            .with_limit(size("limit", self.limit.unwrap_or(0))?)
            .with_keys_only(self.keys_only.unwrap_or(false))
            .with_local(self.local.unwrap_or(false)))
    }
}

#[napi(object, object_to_js = false)]
pub struct NativeTxn {
    pub compares: Option<Vec<NativeCompare>>,
    pub then: Option<Vec<NativeOperation>>,
    pub otherwise: Option<Vec<NativeOperation>>,
    pub idempotency_key: Option<CopiedBuffer>,
}

impl NativeTxn {
    pub fn into_txn(self) -> Result<Txn> {
        let branch = |operations: Option<Vec<NativeOperation>>| -> Result<Vec<Operation>> {
            operations.into_iter().flatten().map(NativeOperation::into_operation).collect()
        };
        let mut txn = Txn::new();
        let compares = self.compares.into_iter().flatten();
        txn.compares = compares.map(NativeCompare::into_compare).collect::<Result<_>>()?;
        (txn.then, txn.otherwise) = (branch(self.then)?, branch(self.otherwise)?);
        txn.idempotency_key = self.idempotency_key.map(|key| key.0);
        Ok(txn)
    }
}

#[napi(object, object_to_js = false)]
pub struct NativeCompare {
    pub key: CopiedBuffer,
    pub field: String,
    pub relation: String,
    /// The operand, if the field is the value.
    pub value: Option<CopiedBuffer>,
    /// The operand of any other field.
    pub number: Option<BigInt>,
}

impl NativeCompare {
    fn into_compare(self) -> Result<Compare> {
        let relation = match self.relation.as_str() {
            "==" => Relation::Equal,
            "!=" => Relation::NotEqual,
            "<" => Relation::Less,
            ">" => Relation::Greater,
            other => return Err(invalid(format!("there is no relation '{other}'"))),
        };
        let number = id_or_zero(&self.field, self.number)?;
        let target = match self.field.as_str() {
            "value" => Target::Value(bytes_or_empty(self.value)),
            "version" => Target::Version(number),
            "createRevision" => Target::CreateRevision(number),
            "modRevision" => Target::ModRevision(number),
            "lease" => Target::Lease(number),
            other => return Err(invalid(format!("an item has no field '{other}'"))),
        };
        Ok(Compare::new(self.key.0, relation, target))
    }
}

#[napi(object, object_to_js = false)]
pub struct NativeOperation {
    pub kind: String,
    /// For `get` and `delete`.
    pub query: Option<NativeQuery>,
    /// For `put` and `increment`.
    pub key: Option<CopiedBuffer>,
    pub value: Option<CopiedBuffer>,
    pub lease: Option<BigInt>,
    pub amount: Option<BigInt>,
}

impl NativeOperation {
    fn into_operation(self) -> Result<Operation> {
        let key = bytes_or_empty(self.key);
        Ok(match (self.kind.as_str(), self.query, self.amount.map(|amount| amount.get_i64())) {
            ("get", Some(query), _) => Operation::Get(query.into_query()?),
            ("delete", Some(query), _) => Operation::Delete(query.into_query()?.range),
            ("put", ..) => {
                let (value, lease) = (bytes_or_empty(self.value), id_or_zero("lease", self.lease)?);
                Operation::Put { key, value, lease }
            }
            ("increment", _, Some((amount, true))) => Operation::Increment { key, amount },
            (kind, ..) => return Err(invalid(format!("the operation '{kind}' is malformed"))),
        })
    }
}

#[napi(object, object_to_js = false)]
pub struct NativeLockOptions {
    pub ttl_ms: Option<f64>,
    pub value: Option<CopiedBuffer>,
    pub timeout_ms: Option<f64>,
}

impl From<NativeLockOptions> for LockOptions {
    fn from(given: NativeLockOptions) -> LockOptions {
        let mut options = LockOptions::default();
        options.ttl = given.ttl_ms.map_or(options.ttl, duration);
        options.value = bytes_or_empty(given.value);
        options.timeout = given.timeout_ms.map_or(options.timeout, duration);
        options
    }
}

fn id_or_zero(name: &str, value: Option<BigInt>) -> Result<u64> {
    value.map_or(Ok(0), |value| id(name, &value))
}

fn bytes_or_empty(buffer: Option<CopiedBuffer>) -> Bytes {
    buffer.map(|buffer| buffer.0).unwrap_or_default()
}
