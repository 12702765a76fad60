//! Reads the arguments of a store's calls, and writes their results. The Java class of the same
//! name has the other side of each.

use std::time::Duration;

use libraft::store::{Changes, Compare, EventKind, Item, KeyRange, LeaseInfo, Limits, Operation};
use libraft::store::{OperationResult, Page, Query, Relation, StoreStatus, Target, Txn, TxnResult};
use libraft::{Bytes, Result};

use crate::flat::{unknown, Reader, Writer};

/// What the record and the two arrays of an item take in Java, besides their content.
pub const ITEM_OVERHEAD_BYTES: u64 = 96;

pub fn read_duration(reader: &mut Reader) -> Result<Duration> {
    reader.long().map(Duration::from_millis)
}

pub fn read_range(reader: &mut Reader) -> Result<KeyRange> {
    let (kind, start, end) = (reader.byte()?, reader.bytes()?, reader.bytes()?);
    Ok(match kind {
        0 => KeyRange::key(start),
        1 => KeyRange::prefix(start),
        2 => KeyRange::between(start, end),
        3 => KeyRange::starting_at(start),
        other => return Err(unknown("kind of range", other)),
    })
}

pub fn read_query(reader: &mut Reader) -> Result<Query> {
    Ok(Query::new(read_range(reader)?)
        .with_revision(reader.long()?)
        .with_limit(reader.long()?)
        .with_keys_only(reader.byte()? != 0)
        .with_local(reader.byte()? != 0))
}

pub fn read_txn(reader: &mut Reader) -> Result<Txn> {
    let txn = Txn::new()
        .when(read_list(reader, read_compare)?)
        .then(read_list(reader, read_operation)?)
        .otherwise(read_list(reader, read_operation)?);
    Ok(if reader.byte()? != 0 { txn.with_idempotency_key(reader.bytes()?) } else { txn })
}

pub fn read_limits(reader: &mut Reader) -> Result<Limits> {
    let mut limits = Limits::default();
    limits.quota_bytes = reader.long()?;
    limits.history_ms = reader.long()?;
    limits.idempotency_window_ms = reader.long()?;
    limits.idempotency_bytes_max = reader.long()?;
    limits.lock_ttl_ms_max = reader.long()?;
    Ok(limits)
}

fn read_compare(reader: &mut Reader) -> Result<Compare> {
    use Relation::{Equal, Greater, Less, NotEqual};
    let (key, relation) = (reader.bytes()?, reader.one_of(&[Equal, NotEqual, Less, Greater])?);
    let target = match reader.byte()? {
        0 => Target::Value(Bytes::copy_from_slice(reader.bytes()?)),
        1 => Target::Version(reader.long()?),
        2 => Target::CreateRevision(reader.long()?),
        3 => Target::ModRevision(reader.long()?),
        4 => Target::Lease(reader.long()?),
        other => return Err(unknown("target of a comparison", other)),
    };
    Ok(Compare::new(key, relation, target))
}

fn read_operation(reader: &mut Reader) -> Result<Operation> {
    Ok(match reader.byte()? {
        0 => Operation::Get(read_query(reader)?),
        1 => Operation::put_with_lease(reader.bytes()?, reader.bytes()?, reader.long()?),
        2 => Operation::Delete(read_range(reader)?),
        3 => Operation::increment(reader.bytes()?, reader.long()? as i64),
        other => return Err(unknown("operation", other)),
    })
}

fn read_list<T>(reader: &mut Reader, read: fn(&mut Reader) -> Result<T>) -> Result<Vec<T>> {
    (0..reader.count()?).map(|_| read(reader)).collect()
}

pub fn list<T>(data: &mut Writer, values: &[T], write: impl Fn(&mut Writer, &T)) {
    data.int(values.len() as i32);
    values.iter().for_each(|value| write(data, value));
}

pub fn duration(data: &mut Writer, duration: Duration) {
    data.long(duration.as_millis() as u64);
}

pub fn heap_bytes(item: &Item) -> u64 {
    (item.key.len() + item.value.len()) as u64 + ITEM_OVERHEAD_BYTES
}

pub fn item(data: &mut Writer, item: &Item) {
    data.bytes(&item.key);
    data.bytes(&item.value);
    longs(data, &[item.create_revision, item.mod_revision, item.version, item.lease]);
}

pub fn page(data: &mut Writer, page: &Page) {
    list(data, &page.items, item);
    data.long(page.count);
    data.byte(page.more.into());
    data.long(page.revision);
}

pub fn txn_result(data: &mut Writer, result: TxnResult) {
    data.byte(result.succeeded.into());
    list(data, &result.results, |data, result| match result {
        OperationResult::Get(found) => {
            data.byte(0);
            page(data, found);
        }
        OperationResult::Delete(count) => {
            data.byte(2);
            data.long(*count);
        }
        OperationResult::Increment(value) => {
            data.byte(3);
            data.long(*value as u64);
        }
        // Of the operations that Java can express, only a put remains.
        _ => data.byte(1),
    });
    data.long(result.revision);
}

pub fn changes(data: &mut Writer, changes: Changes) {
    list(data, &changes.events, |data, event| {
        data.byte((event.kind == EventKind::Delete).into());
        item(data, &event.item);
        data.optional(event.previous.as_ref(), item);
    });
    data.long(changes.revision);
}

pub fn lease_info(data: &mut Writer, info: &LeaseInfo) {
    data.long(info.id);
    duration(data, info.ttl);
    duration(data, info.remaining);
    list(data, &info.keys, |data, key| data.bytes(key));
}

pub fn status(data: &mut Writer, status: StoreStatus) {
    longs(data, &[status.revision, status.compacted_revision, status.applied_index, status.keys]);
    longs(data, &[status.used_bytes, status.history_bytes, status.leases, status.watchers]);
    longs(data, &[status.idempotency_keys, status.idempotency_bytes]);
    let limits = status.limits;
    longs(data, &[limits.quota_bytes, limits.history_ms, limits.idempotency_window_ms]);
    longs(data, &[limits.idempotency_bytes_max, limits.lock_ttl_ms_max]);
}

fn longs(data: &mut Writer, values: &[u64]) {
    values.iter().for_each(|value| data.long(*value));
}
