//! What the calls of a store return, as plain objects. Revisions, versions and ids become `bigint`;
//! counts, sizes and durations become numbers.

use libraft::store::{Changes, Event, EventKind, Item, LeaseInfo, Limits, OperationResult, Page};
use libraft::store::{StoreStatus, TxnResult};
use napi::bindgen_prelude::BigInt;
use napi_derive::napi;

use super::buffer::CopiedBuffer;
use super::milliseconds;

#[napi(object, object_from_js = false)]
pub struct NativeItem {
    pub key: CopiedBuffer,
    pub value: CopiedBuffer,
    pub create_revision: u64,
    pub mod_revision: u64,
    pub version: u64,
    pub lease: u64,
}

impl From<Item> for NativeItem {
    fn from(item: Item) -> NativeItem {
        NativeItem {
            key: CopiedBuffer(item.key),
            value: CopiedBuffer(item.value),
            create_revision: item.create_revision,
            mod_revision: item.mod_revision,
            version: item.version,
            lease: item.lease,
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativePage {
    pub items: Vec<NativeItem>,
    pub count: f64,
    pub more: bool,
    pub revision: u64,
}

impl From<Page> for NativePage {
    fn from(page: Page) -> NativePage {
        let items = page.items.into_iter().map(NativeItem::from).collect();
        NativePage { items, count: page.count as f64, more: page.more, revision: page.revision }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeTxnResult {
    pub succeeded: bool,
    pub results: Vec<NativeOperationResult>,
    pub revision: u64,
}

impl From<TxnResult> for NativeTxnResult {
    fn from(result: TxnResult) -> NativeTxnResult {
        let results = result.results.into_iter().map(NativeOperationResult::from).collect();
        NativeTxnResult { succeeded: result.succeeded, results, revision: result.revision }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeOperationResult {
    pub kind: &'static str,
    pub page: Option<NativePage>,
    pub count: Option<f64>,
    pub value: Option<BigInt>,
}

impl From<OperationResult> for NativeOperationResult {
    fn from(result: OperationResult) -> NativeOperationResult {
        let of = |kind| NativeOperationResult { kind, page: None, count: None, value: None };
        match result {
            OperationResult::Get(page) => Self { page: Some(page.into()), ..of("get") },
            OperationResult::Put => of("put"),
            OperationResult::Delete(count) => Self { count: Some(count as f64), ..of("delete") },
            OperationResult::Increment(value) => {
                Self { value: Some(i128::from(value).into()), ..of("increment") }
            }
            // JavaScript can make no other operation.
            _ => of("unknown"),
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeChanges {
    pub events: Vec<NativeWatchEvent>,
    pub revision: u64,
}

impl From<Changes> for NativeChanges {
    fn from(changes: Changes) -> NativeChanges {
        let events = changes.events.into_iter().map(NativeWatchEvent::from).collect();
        NativeChanges { events, revision: changes.revision }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeWatchEvent {
    pub kind: &'static str,
    pub item: NativeItem,
    pub previous: Option<NativeItem>,
}

impl From<Event> for NativeWatchEvent {
    fn from(event: Event) -> NativeWatchEvent {
        let kind = match event.kind {
            EventKind::Put => "put",
            EventKind::Delete => "delete",
        };
        NativeWatchEvent { kind, item: event.item.into(), previous: event.previous.map(Into::into) }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeLeaseInfo {
    pub id: u64,
    pub ttl_ms: f64,
    pub remaining_ms: f64,
    pub keys: Vec<CopiedBuffer>,
}

impl From<LeaseInfo> for NativeLeaseInfo {
    fn from(info: LeaseInfo) -> NativeLeaseInfo {
        NativeLeaseInfo {
            id: info.id,
            ttl_ms: milliseconds(info.ttl),
            remaining_ms: milliseconds(info.remaining),
            keys: info.keys.into_iter().map(CopiedBuffer).collect(),
        }
    }
}

#[napi(object, object_from_js = false)]
pub struct NativeStoreStatus {
    pub revision: u64,
    pub compacted_revision: u64,
    pub applied_index: u64,
    pub keys: f64,
    pub used_bytes: f64,
    pub history_bytes: f64,
    pub leases: f64,
    pub watchers: f64,
    pub idempotency_keys: f64,
    pub idempotency_bytes: f64,
    pub limits: NativeLimits,
}

impl From<StoreStatus> for NativeStoreStatus {
    fn from(status: StoreStatus) -> NativeStoreStatus {
        NativeStoreStatus {
            revision: status.revision,
            compacted_revision: status.compacted_revision,
            applied_index: status.applied_index,
            keys: status.keys as f64,
            used_bytes: status.used_bytes as f64,
            history_bytes: status.history_bytes as f64,
            leases: status.leases as f64,
            watchers: status.watchers as f64,
            idempotency_keys: status.idempotency_keys as f64,
            idempotency_bytes: status.idempotency_bytes as f64,
            limits: status.limits.into(),
        }
    }
}

/// Every valid limit is below 2^53, so a number represents it exactly.
#[napi(object)]
pub struct NativeLimits {
    pub quota_bytes: f64,
    pub history_ms: f64,
    pub idempotency_window_ms: f64,
    pub idempotency_bytes_max: f64,
    pub lock_ttl_ms_max: f64,
}

impl From<Limits> for NativeLimits {
    fn from(limits: Limits) -> NativeLimits {
        NativeLimits {
            quota_bytes: limits.quota_bytes as f64,
            history_ms: limits.history_ms as f64,
            idempotency_window_ms: limits.idempotency_window_ms as f64,
            idempotency_bytes_max: limits.idempotency_bytes_max as f64,
            lock_ttl_ms_max: limits.lock_ttl_ms_max as f64,
        }
    }
}

impl From<NativeLimits> for Limits {
    fn from(given: NativeLimits) -> Limits {
        let mut limits = Limits::default();
        limits.quota_bytes = given.quota_bytes as u64;
        limits.history_ms = given.history_ms as u64;
        limits.idempotency_window_ms = given.idempotency_window_ms as u64;
        limits.idempotency_bytes_max = given.idempotency_bytes_max as u64;
        limits.lock_ttl_ms_max = given.lock_ttl_ms_max as u64;
        limits
    }
}
