//! The Python classes `Compare` and `Operation`, and the ranges of keys that calls take.

use libraft::store::{self, LeaseId, Query, Relation, Target};
use pyo3::prelude::*;

use crate::arguments::{boolean, data, number, signed_number, text, type_name};
use crate::error::{invalid, wrong_type};

/// An argument that is checked here, so that a wrong type becomes an error with a code.
pub type Argument<'a, 'py> = &'a Bound<'py, PyAny>;
type Optional<'a, 'py> = Option<Argument<'a, 'py>>;

/// The keys that the arguments `key`, `prefix`, `start` and `end` of a call select.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct KeyRange(pub store::KeyRange);

#[pymethods]
impl KeyRange {
    #[new]
    #[pyo3(signature = (key, prefix, start, end))]
    fn new(
        py: Python<'_>,
        key: Optional<'_, '_>,
        prefix: Optional<'_, '_>,
        start: Optional<'_, '_>,
        end: Optional<'_, '_>,
    ) -> PyResult<KeyRange> {
        Ok(KeyRange(match (key, prefix, start, end) {
            (Some(key), None, None, None) => store::KeyRange::Key(data(key, "`key`")?),
            (None, Some(prefix), None, None) => store::KeyRange::Prefix(data(prefix, "`prefix`")?),
            (None, None, Some(start), None) => store::KeyRange::From(data(start, "`start`")?),
            (None, None, Some(start), Some(end)) => {
                store::KeyRange::Between(data(start, "`start`")?, data(end, "`end`")?)
            }
            _ => {
                let message = "give exactly one of `key`, `prefix`, and `start` with or without \
                               `end`; `prefix=\"\"` selects all keys";
                return Err(wrong_type(py, message));
            }
        }))
    }
}

/// A condition of a transaction, on one key.
///
/// The relation is "==", "!=", "<" or ">", with the key's field on its left:
/// `Compare.version("config", ">", 3)`. As in etcd, the numbers of a key that does not exist are 0,
/// and every comparison of its value is false.
#[pyclass(frozen, eq, module = "libraft")]
#[derive(PartialEq)]
pub struct Compare(pub store::Compare);

#[pymethods]
impl Compare {
    /// Holds if the key exists.
    #[staticmethod]
    fn exists(key: Argument<'_, '_>) -> PyResult<Compare> {
        Ok(Compare(store::Compare::exists(data(key, "`key`")?)))
    }

    /// Holds if the key does not exist.
    #[staticmethod]
    fn absent(key: Argument<'_, '_>) -> PyResult<Compare> {
        Ok(Compare(store::Compare::absent(data(key, "`key`")?)))
    }

    /// Compares the key's value, as bytes.
    #[staticmethod]
    fn value(
        key: Argument<'_, '_>,
        relation: Argument<'_, '_>,
        value: Argument<'_, '_>,
    ) -> PyResult<Compare> {
        compare(key, relation, Target::Value(data(value, "`value`")?))
    }

    /// Compares how many times the key was put since it was created.
    #[staticmethod]
    fn version(
        key: Argument<'_, '_>,
        relation: Argument<'_, '_>,
        version: Argument<'_, '_>,
    ) -> PyResult<Compare> {
        compare(key, relation, Target::Version(number(version, "`version`")?))
    }

    /// Compares the revision that created the key.
    #[staticmethod]
    fn create_revision(
        key: Argument<'_, '_>,
        relation: Argument<'_, '_>,
        revision: Argument<'_, '_>,
    ) -> PyResult<Compare> {
        compare(key, relation, Target::CreateRevision(number(revision, "`revision`")?))
    }

    /// Compares the revision that last modified the key.
    #[staticmethod]
    fn mod_revision(
        key: Argument<'_, '_>,
        relation: Argument<'_, '_>,
        revision: Argument<'_, '_>,
    ) -> PyResult<Compare> {
        compare(key, relation, Target::ModRevision(number(revision, "`revision`")?))
    }

    /// Compares the id of the key's lease, which is 0 if it has none.
    #[staticmethod]
    fn lease(
        key: Argument<'_, '_>,
        relation: Argument<'_, '_>,
        lease: Argument<'_, '_>,
    ) -> PyResult<Compare> {
        compare(key, relation, Target::Lease(lease_id(lease)?))
    }

    fn __repr__(&self) -> String {
        let store::Compare { key, relation, target, .. } = &self.0;
        format!("<libraft.Compare {key:?} {relation:?} {target:?}>")
    }
}

/// One step of a transaction.
#[pyclass(frozen, eq, module = "libraft")]
#[derive(PartialEq)]
pub struct Operation(pub store::Operation);

#[pymethods]
impl Operation {
    /// Reads a key or a range, with the arguments of `Store.range`. Its result is a Page.
    #[staticmethod]
    #[pyo3(
        signature = (
            key=None, *, prefix=None, start=None, end=None, revision=None, limit=None,
            keys_only=None
        ),
        text_signature = "(key=None, *, prefix=None, start=None, end=None, revision=0, limit=0, \
                          keys_only=False)"
    )]
    #[expect(clippy::too_many_arguments, reason = "they are keyword arguments")]
    fn get(
        py: Python<'_>,
        key: Optional<'_, '_>,
        prefix: Optional<'_, '_>,
        start: Optional<'_, '_>,
        end: Optional<'_, '_>,
        revision: Optional<'_, '_>,
        limit: Optional<'_, '_>,
        keys_only: Optional<'_, '_>,
    ) -> PyResult<Operation> {
        let range = KeyRange::new(py, key, prefix, start, end)?;
        Ok(Operation(store::Operation::Get(query(&range, revision, limit, keys_only)?)))
    }

    /// Creates or replaces a key, as `Store.put` does. Its result is None.
    #[staticmethod]
    #[pyo3(signature = (key, value, *, lease=None))]
    fn put(
        key: Argument<'_, '_>,
        value: Argument<'_, '_>,
        lease: Optional<'_, '_>,
    ) -> PyResult<Operation> {
        let (key, value) = (data(key, "`key`")?, data(value, "`value`")?);
        Ok(Operation(store::Operation::Put { key, value, lease: lease.map_or(Ok(0), lease_id)? }))
    }

    /// Deletes a key or a range. Its result is the number of deleted keys.
    #[staticmethod]
    #[pyo3(signature = (key=None, *, prefix=None, start=None, end=None))]
    fn delete(
        py: Python<'_>,
        key: Optional<'_, '_>,
        prefix: Optional<'_, '_>,
        start: Optional<'_, '_>,
        end: Optional<'_, '_>,
    ) -> PyResult<Operation> {
        Ok(Operation(store::Operation::Delete(KeyRange::new(py, key, prefix, start, end)?.0)))
    }

    /// Adds to an integer, as `Store.increment` does. Its result is the new value.
    #[staticmethod]
    #[pyo3(signature = (key, amount=None), text_signature = "(key, amount=1)")]
    fn increment(key: Argument<'_, '_>, amount: Optional<'_, '_>) -> PyResult<Operation> {
        let amount = amount.map_or(Ok(1), |amount| signed_number(amount, "`amount`"))?;
        Ok(Operation(store::Operation::Increment { key: data(key, "`key`")?, amount }))
    }

    fn __repr__(&self) -> String {
        format!("<libraft.Operation {:?}>", self.0)
    }
}

pub fn query(
    range: &KeyRange,
    revision: Optional<'_, '_>,
    limit: Optional<'_, '_>,
    keys_only: Optional<'_, '_>,
) -> PyResult<Query> {
    Ok(Query::new(range.0.clone())
        .with_revision(revision.map_or(Ok(0), |it| number(it, "`revision`"))?)
        .with_limit(limit.map_or(Ok(0), |it| number(it, "`limit`"))?)
        .with_keys_only(keys_only.map_or(Ok(false), |it| boolean(it, "`keys_only`"))?))
}

/// A Lease, a Lock or an id.
pub fn lease_id(lease: Argument<'_, '_>) -> PyResult<LeaseId> {
    let py = lease.py();
    match lease.getattr_opt(pyo3::intern!(py, "_lease_id"))? {
        Some(id) => number(&id, "`lease`"),
        None if lease.hasattr("__index__")? => number(lease, "`lease`"),
        None => {
            let given = type_name(lease);
            Err(wrong_type(py, &format!("`lease` must be a Lease, a Lock or an id, not {given}")))
        }
    }
}

/// The comparisons or the operations in an iterable, which `part` recognises.
pub fn parts<T>(
    values: Argument<'_, '_>,
    what: &str,
    class: &str,
    part: fn(Argument<'_, '_>) -> Option<T>,
) -> PyResult<Vec<T>> {
    let mistake = |found: String| {
        wrong_type(values.py(), &format!("{what} must be a list of {class}, {found}"))
    };
    let iterator = values.try_iter().map_err(|_| mistake(format!("not {}", type_name(values))))?;
    let convert = |value: PyResult<Bound<'_, PyAny>>| {
        let value = value?;
        part(&value).ok_or_else(|| mistake(format!("but contains {}", type_name(&value))))
    };
    iterator.map(convert).collect()
}

fn compare(key: Argument<'_, '_>, relation: Argument<'_, '_>, target: Target) -> PyResult<Compare> {
    let relation = match text(relation, "`relation`")?.as_str() {
        "==" => Relation::Equal,
        "!=" => Relation::NotEqual,
        "<" => Relation::Less,
        ">" => Relation::Greater,
        other => {
            let message = format!("`relation` is '{other}', but must be '==', '!=', '<' or '>'");
            return Err(invalid(key.py(), message));
        }
    };
    Ok(Compare(store::Compare::new(data(key, "`key`")?, relation, target)))
}
