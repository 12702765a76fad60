//! What C shows of the interface, and under which names. Only append to these lists: compiled
//! programs rely on them.

/// Each struct in Rust and in C, and the fields of its layout in order. C does not get a field of
/// the core until it is listed here.
pub const STRUCTS: &[(&str, &str, &str)] = &[
    ("Problem", "problem", "kind severity group_id node_id since_seconds detail link message"),
    ("Health", "health", "ready healthy can_stop problems"),
    (
        "NodeStatus",
        "node_status",
        "cluster node_id incarnation address groups led_groups connected_peers free_bytes
         certificate_expires_seconds failure full drained",
    ),
    ("Leader", "leader", "node_id address"),
    (
        "GroupStatus",
        "group_status",
        "group_id formation term leader role ready healthy can_stop has_predecessor first_index
         last_index commit_index applied_index snapshot_index pending_proposals machine_version
         failures_tolerated failure warning backup_index backup_age_ms backup_failure leading_term",
    ),
    (
        "Member",
        "member",
        "node_id incarnation address text machine_version match_index applied_index last_contact_ms
         problem role",
    ),
    ("GroupEvent", "event", "role term index node_id bytes total_bytes code"),
    (
        "Backup",
        "backup",
        "group_id index term bytes written_bytes name chain cluster formation generation data voters
         machine_version made_at_seconds is_deleted",
    ),
    ("BackupList", "backup_list", "backups problems"),
    ("FindOptions", "find_options", "before_seconds verify index backup_key"),
    ("Item", "store_item", "key value create_revision mod_revision version lease"),
    ("Page", "store_page", "items count revision more"),
    ("Event", "store_event", "item previous kind"),
    ("Changes", "store_change_list", "events revision"),
    ("Txn", "store_transaction", "compares then otherwise idempotency_key"),
    ("TxnResult", "store_txn_result", "results revision succeeded"),
    ("OperationResult", "store_operation_result", "page count value"),
    ("RangeOptions", "store_range_options", "revision limit keys_only local count reverse"),
    ("WriteOptions", "store_write_options", "idempotency_key"),
    ("PutOptions", "store_put_options", "idempotency_key lease ttl"),
    ("WatchOptions", "store_watch_options", "after"),
    ("LockOptions", "store_lock_options", "ttl value"),
    ("LeaseInfo", "lease_info", "id ttl remaining keys"),
    (
        "Limits",
        "store_limits",
        "quota_bytes history_ms idempotency_window_ms idempotency_bytes_max lock_ttl_ms_max
         operations_max",
    ),
    (
        "StoreStatus",
        "store_status",
        "revision compacted_revision applied_index keys used_bytes history_bytes leases watchers
         idempotency_keys idempotency_bytes limits",
    ),
    ("GroupSpec", "group_spec", "group_id members data machine_version backup voters"),
    (
        "CatalogGroup",
        "catalog_group",
        "group_id generation members leaving problem data settled lost",
    ),
    ("QueryAnswer", "query_answer", "formation index result"),
];

/// The structs that are written by hand, for the classes and options that other languages have.
pub const ENCODED: &[(&str, &str)] = &[
    ("Change", "member_change"),
    ("Compare", "store_compare"),
    ("Operation", "store_operation"),
    ("QueryOptions", "query_options"),
];

/// The prefix of the constants of each enum.
pub const ENUMS: &[(&str, &str)] = &[
    ("Code", "ERR"),
    ("Outcome", "OUTCOME"),
    ("Role", "ROLE"),
    ("MemberRole", "MEMBER"),
    ("ProblemKind", "PROBLEM"),
    ("Severity", "SEVERITY"),
    ("GroupEvent", "EVENT"),
    ("EventKind", "STORE_EVENT"),
    ("OperationResult", "STORE_OPERATION"),
];

/// The calls whose function is not `libraft_CLASS_CALL`, and the hidden calls that C has.
pub const FUNCTIONS: &[(&str, &str)] = &[
    ("Node.close", "node_close"),
    ("Node.start_store", "store_start"),
    ("Node.start_store_catalog", "catalog_start_stores"),
    ("Node.status", "node_get_status"),
    ("Group.events", "group_set_event_callback"),
    ("Group.status", "group_get_status"),
    ("Events.close", "group_set_event_callback"),
    ("Store.close", "store_close"),
    ("Store.status", "store_get_status"),
    ("Watch.ready", "watch_ready"),
    ("Watch.take", "watch_take"),
    ("Lease.revoke", "lease_release"),
    ("Lease.ttl", "lease_ttl_ms"),
    ("Lease.valid_for", "lease_valid_for_ms"),
    ("Lock.guard", "lease_guard"),
    ("Lock.key", "lease_guard"),
    ("Lock.lease_id", "lease_id"),
    ("Lock.token", "lease_token"),
    ("Lock.unlock", "lease_release"),
    ("Lock.valid_for", "lease_valid_for_ms"),
    ("Catalog.group", "catalog_get_group"),
    ("Client.close", "client_close"),
    ("Client.query", "client_query_with"),
    ("QueryWatch.ready", "query_watch_ready"),
    ("QueryWatch.take", "query_watch_take"),
];

/// The calls whose success says that they have done their work. Their result only adds details, so
/// a blocking call may discard it. Any other call that has a result is refused in that form.
pub const OPTIONAL_RESULTS: &[&str] = &[
    "Group.backup",
    "Group.change_membership",
    "Group.take_snapshot",
    "Store.put",
    "Store.delete",
    "Store.delete_range",
    "Store.increment",
    "Store.renew_lease",
    "Store.revoke_lease",
    "Catalog.create_group",
    "Catalog.move_replica",
    "Catalog.set_members",
];

/// The classes that C lacks, and the calls whose result is a field of another call's.
pub const OMITTED: &[&str] = &["Cluster", "Group.group_id", "Node.ready", "Store.ready"];
