//! The metrics of a store.

use crate::store::StoreStatus;
use crate::{GroupId, Metric};

pub(super) fn of(group_id: GroupId, status: StoreStatus) -> Vec<Metric> {
    let gauges = [
        ("libraft_store_revision", "The current revision.", status.revision),
        ("libraft_store_keys", "Keys that exist.", status.keys),
        ("libraft_store_used_bytes", "Keys, history and leases.", status.used_bytes),
        ("libraft_store_history_bytes", "What a compaction would free.", status.history_bytes),
        ("libraft_store_quota_bytes", "The limit on the used bytes.", status.limits.quota_bytes),
        ("libraft_store_leases", "Leases that exist, including those of locks.", status.leases),
        ("libraft_store_watchers", "Watchers that wait on this member.", status.watchers),
        ("libraft_store_idempotency_keys", "Idempotency keys kept.", status.idempotency_keys),
        (
            "libraft_store_idempotency_bytes",
            "Idempotency keys and their results.",
            status.idempotency_bytes,
        ),
        (
            "libraft_store_idempotency_max_bytes",
            "The limit on the bytes of idempotency keys.",
            status.limits.idempotency_bytes_max,
        ),
    ];
    let gauge = |(name, help, value)| Metric::gauge(name, help, value as f64);
    gauges.into_iter().map(|it| gauge(it).with_label("group", group_id)).collect()
}
