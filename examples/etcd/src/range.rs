//! A `RangeRequest` as a query of the store. The store neither sorts nor filters by revision, so
//! such a request reads its whole range.

use libraft::Bytes;
use libraft::store::{KeyRange, Page, Query};
use tonic::Status;

use crate::errors::{EMPTY_KEY, INVALID_SORT};
use crate::proto::{KeyValue, RangeRequest, RangeResponse, ResponseHeader, SortOrder, SortTarget};

pub fn key_range(key: &Bytes, end: &Bytes) -> Result<KeyRange, Status> {
    if key.is_empty() {
        return Err(Status::invalid_argument(EMPTY_KEY));
    }
    Ok(match &end[..] {
        [] => KeyRange::Key(key.clone()),
        [0] => KeyRange::From(key.clone()),
        // In etcd, a range that ends before it starts is empty.
        _ => KeyRange::Between(key.clone(), end.max(key).clone()),
    })
}

impl RangeRequest {
    pub fn to_query(&self) -> Result<Query, Status> {
        if !SortOrder::is_valid(self.sort_order) || !SortTarget::is_valid(self.sort_target) {
            return Err(Status::invalid_argument(INVALID_SORT));
        }
        let limit = match self {
            // The count does not depend on the limit.
            RangeRequest { count_only: true, .. } => 1,
            _ if self.is_sorted() || self.is_filtered() => 0,
            _ => self.limit.max(0) as u64,
        };
        let needs_values = !self.keys_only || self.sort_target() == SortTarget::Value;
        Ok(Query::new(key_range(&self.key, &self.range_end)?)
            .with_revision(self.revision.max(0) as u64)
            .with_limit(limit)
            .with_count(true)
            .with_keys_only(self.count_only || !needs_values)
            .with_local(self.serializable))
    }

    /// `page` is the result of `to_query`.
    pub fn respond(&self, page: Page, header: Option<ResponseHeader>) -> RangeResponse {
        let count = page.count as i64;
        if self.count_only {
            return RangeResponse { header, count, ..RangeResponse::default() };
        }
        let items = page.items.into_iter().map(KeyValue::from);
        let mut kvs: Vec<_> = items.filter(|kv| self.admits(kv)).collect();
        if self.is_sorted() {
            kvs.sort_by(|one, other| self.compare(one, other));
        }
        let is_cut = self.limit > 0 && kvs.len() as i64 > self.limit;
        if is_cut {
            kvs.truncate(self.limit as usize);
        }
        if self.keys_only {
            for kv in &mut kvs {
                kv.value.clear();
            }
        }
        RangeResponse { header, kvs, more: page.more || is_cut, count }
    }

    fn is_sorted(&self) -> bool {
        self.sort_target() != SortTarget::Key || self.sort_order() == SortOrder::Descend
    }

    fn is_filtered(&self) -> bool {
        [self.min_mod_revision, self.max_mod_revision] != [0, 0]
            || [self.min_create_revision, self.max_create_revision] != [0, 0]
    }

    fn admits(&self, kv: &KeyValue) -> bool {
        let within = |revision, min, max| revision >= min && (max == 0 || revision <= max);
        within(kv.mod_revision, self.min_mod_revision, self.max_mod_revision)
            && within(kv.create_revision, self.min_create_revision, self.max_create_revision)
    }

    fn compare(&self, one: &KeyValue, other: &KeyValue) -> std::cmp::Ordering {
        let ascending = match self.sort_target() {
            SortTarget::Key => one.key.cmp(&other.key),
            SortTarget::Version => one.version.cmp(&other.version),
            SortTarget::Create => one.create_revision.cmp(&other.create_revision),
            SortTarget::Mod => one.mod_revision.cmp(&other.mod_revision),
            SortTarget::Value => one.value.cmp(&other.value),
        };
        match self.sort_order() {
            SortOrder::Descend => ascending.reverse(),
            SortOrder::Ascend | SortOrder::None => ascending,
        }
    }
}
