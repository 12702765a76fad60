//! Generated from core/src/options/mod.rs by `make generate`: edit that file.

use libraft::{GroupOptions, NodeOptions, Result};
use napi::bindgen_prelude::Object;

use crate::options::read;

pub fn node_options(given: &Object<'_>) -> Result<NodeOptions> {
    let mut options = NodeOptions::default();
    read(given, "cluster", &mut options.cluster)?;
    read(given, "nodeId", &mut options.node_id)?;
    read(given, "directory", &mut options.directory)?;
    read(given, "snapshotDirectory", &mut options.snapshot_directory)?;
    read(given, "listenAddress", &mut options.listen_address)?;
    read(given, "advertisedAddress", &mut options.advertised_address)?;
    read(given, "tickMs", &mut options.tick_ms)?;
    read(given, "electionTicks", &mut options.election_ticks)?;
    read(given, "heartbeatTicks", &mut options.heartbeat_ticks)?;
    read(given, "applyThreads", &mut options.apply_threads)?;
    read(given, "segmentBytes", &mut options.segment_bytes)?;
    read(given, "segmentsMax", &mut options.segments_max)?;
    read(given, "freeBytesMin", &mut options.free_bytes_min)?;
    read(given, "insecureTransport", &mut options.insecure_transport)?;
    read(given, "snapshotStorage", &mut options.snapshot_storage)?;
    read(given, "snapshotSendBytesPerSecond", &mut options.snapshot_send_bytes_per_second)?;
    read(given, "snapshotReceiveBytesPerSecond", &mut options.snapshot_receive_bytes_per_second)?;
    read(given, "logDirectory", &mut options.log_directory)?;
    read(given, "clusterKey", &mut options.cluster_key)?;
    read(given, "certificate", &mut options.certificate)?;
    read(given, "privateKey", &mut options.private_key)?;
    read(given, "authorities", &mut options.authorities)?;
    read(given, "certificateName", &mut options.certificate_name)?;
    read(given, "clusterKeys", &mut options.cluster_keys)?;
    read(given, "snapshotTransfersMax", &mut options.snapshot_transfers_max)?;
    read(given, "connector", &mut options.connector)?;
    read(given, "memoryBytesMax", &mut options.memory_bytes_max)?;
    Ok(options)
}

pub fn group_options(given: &Object<'_>) -> Result<GroupOptions> {
    let mut options = GroupOptions::default();
    read(given, "groupId", &mut options.group_id)?;
    read(given, "initialMembers", &mut options.initial_members)?;
    read(given, "proposalBytesMax", &mut options.proposal_bytes_max)?;
    read(given, "pendingBytesMax", &mut options.pending_bytes_max)?;
    read(given, "pendingCountMax", &mut options.pending_count_max)?;
    read(given, "unappliedBytesMax", &mut options.unapplied_bytes_max)?;
    read(given, "inflightBytesMax", &mut options.inflight_bytes_max)?;
    read(given, "entryCacheBytes", &mut options.entry_cache_bytes)?;
    read(given, "snapshotEntries", &mut options.snapshot_entries)?;
    read(given, "snapshotLogBytes", &mut options.snapshot_log_bytes)?;
    read(given, "retainedEntries", &mut options.retained_entries)?;
    read(given, "proposalTimeoutMs", &mut options.proposal_timeout_ms)?;
    read(given, "snapshotTransferTimeoutMs", &mut options.snapshot_transfer_timeout_ms)?;
    read(given, "snapshotRestoreTimeoutMs", &mut options.snapshot_restore_timeout_ms)?;
    read(given, "priority", &mut options.priority)?;
    read(given, "restoreFrom", &mut options.restore_from)?;
    read(given, "restoreIndex", &mut options.restore_index)?;
    read(given, "snapshotIntervalMs", &mut options.snapshot_interval_ms)?;
    read(given, "stateComparisonIntervalMs", &mut options.state_comparison_interval_ms)?;
    read(given, "snapshotReuseState", &mut options.snapshot_reuse_state)?;
    read(given, "refuseEmptiedNodes", &mut options.refuse_emptied_nodes)?;
    read(given, "standbyAfterMs", &mut options.standby_after_ms)?;
    read(given, "memberText", &mut options.member_text)?;
    read(given, "machineVersion", &mut options.machine_version)?;
    read(given, "backupTo", &mut options.backup_to)?;
    read(given, "backupIntervalMs", &mut options.backup_interval_ms)?;
    read(given, "retainedBackups", &mut options.retained_backups)?;
    read(given, "retainedBackupDays", &mut options.retained_backup_days)?;
    Ok(options)
}

/// What this language calls an option or a callback that a message names.
pub fn spelled(name: &str) -> Option<&'static str> {
    Some(match name {
        "node_id" => "nodeId",
        "snapshot_directory" => "snapshotDirectory",
        "listen_address" => "listenAddress",
        "advertised_address" => "advertisedAddress",
        "tick_ms" => "tickMs",
        "election_ticks" => "electionTicks",
        "heartbeat_ticks" => "heartbeatTicks",
        "apply_threads" => "applyThreads",
        "segment_bytes" => "segmentBytes",
        "segments_max" => "segmentsMax",
        "free_bytes_min" => "freeBytesMin",
        "insecure_transport" => "insecureTransport",
        "snapshot_storage" => "snapshotStorage",
        "snapshot_send_bytes_per_second" => "snapshotSendBytesPerSecond",
        "snapshot_receive_bytes_per_second" => "snapshotReceiveBytesPerSecond",
        "log_directory" => "logDirectory",
        "cluster_key" => "clusterKey",
        "private_key" => "privateKey",
        "certificate_name" => "certificateName",
        "cluster_keys" => "clusterKeys",
        "snapshot_transfers_max" => "snapshotTransfersMax",
        "memory_bytes_max" => "memoryBytesMax",
        "group_id" => "groupId",
        "initial_members" => "initialMembers",
        "proposal_bytes_max" => "proposalBytesMax",
        "pending_bytes_max" => "pendingBytesMax",
        "pending_count_max" => "pendingCountMax",
        "unapplied_bytes_max" => "unappliedBytesMax",
        "inflight_bytes_max" => "inflightBytesMax",
        "entry_cache_bytes" => "entryCacheBytes",
        "snapshot_entries" => "snapshotEntries",
        "snapshot_log_bytes" => "snapshotLogBytes",
        "retained_entries" => "retainedEntries",
        "proposal_timeout_ms" => "proposalTimeoutMs",
        "snapshot_transfer_timeout_ms" => "snapshotTransferTimeoutMs",
        "snapshot_restore_timeout_ms" => "snapshotRestoreTimeoutMs",
        "restore_from" => "restoreFrom",
        "restore_index" => "restoreIndex",
        "snapshot_interval_ms" => "snapshotIntervalMs",
        "state_comparison_interval_ms" => "stateComparisonIntervalMs",
        "snapshot_reuse_state" => "snapshotReuseState",
        "refuse_emptied_nodes" => "refuseEmptiedNodes",
        "standby_after_ms" => "standbyAfterMs",
        "member_text" => "memberText",
        "machine_version" => "machineVersion",
        "backup_to" => "backupTo",
        "backup_interval_ms" => "backupIntervalMs",
        "retained_backups" => "retainedBackups",
        "retained_backup_days" => "retainedBackupDays",
        "forget_group" => "forgetGroup",
        "prepare_snapshot" => "prepareSnapshot",
        "save_snapshot" => "saveSnapshot",
        "restore_snapshot" => "restoreSnapshot",
        "release_snapshot" => "releaseSnapshot",
        "wait_ready" => "waitReady",
        "wait_for_room" => "waitForRoom",
        _ => return None,
    })
}
