//! Generated from core/src/options/mod.rs by `make generate`: edit that file.

use std::sync::Arc;

use libraft::{Connector, GroupOptions, InitialMember, NodeOptions, Result, Storage};

use crate::flat::{unknown, Reader};

/// Reads the options that the program set. The others keep their defaults.
pub fn node_options(
    reader: &mut Reader,
    storages: &[Arc<dyn Storage>],
    connector: Option<Arc<dyn Connector>>,
) -> Result<NodeOptions> {
    let mut options = NodeOptions::default();
    while !reader.is_empty() {
        match reader.byte()? {
            1 => options.cluster = reader.text()?,
            2 => options.node_id = reader.long()?,
            3 => options.directory = reader.path()?,
            4 => options.snapshot_directory = Some(reader.path()?),
            5 => options.listen_address = reader.text()?,
            6 => options.advertised_address = reader.text()?,
            7 => options.tick_ms = reader.long()?,
            8 => options.election_ticks = reader.long()?,
            9 => options.heartbeat_ticks = reader.long()?,
            10 => options.apply_threads = reader.long()?,
            11 => options.segment_bytes = reader.long()?,
            12 => options.segments_max = reader.long()?,
            13 => options.free_bytes_min = reader.long()?,
            14 => options.insecure_transport = reader.byte()? != 0,
            15 => options.snapshot_storage = Some(reader.one_of(storages)?),
            16 => options.snapshot_send_bytes_per_second = reader.long()?,
            17 => options.snapshot_receive_bytes_per_second = reader.long()?,
            18 => options.log_directory = Some(reader.path()?),
            19 => options.cluster_key = reader.text()?,
            20 => options.certificate = reader.text()?,
            21 => options.private_key = reader.text()?,
            22 => options.authorities = reader.text()?,
            23 => options.certificate_name = reader.text()?,
            24 => options.cluster_keys = reader.texts()?,
            25 => options.snapshot_transfers_max = reader.long()?,
            26 => options.connector = connector.clone(),
            27 => options.memory_bytes_max = reader.long()?,
            other => return Err(unknown("option of NodeOptions", other)),
        }
    }
    Ok(options)
}

/// Reads the options that the program set. The others keep their defaults.
pub fn group_options(reader: &mut Reader, storages: &[Arc<dyn Storage>]) -> Result<GroupOptions> {
    let mut options = GroupOptions::default();
    while !reader.is_empty() {
        match reader.byte()? {
            1 => options.group_id = reader.long()?,
            2 => options
                .initial_members
                .push(InitialMember { node_id: reader.long()?, address: reader.text()? }),
            3 => options.proposal_bytes_max = reader.long()?,
            4 => options.pending_bytes_max = reader.long()?,
            5 => options.pending_count_max = reader.long()?,
            6 => options.unapplied_bytes_max = reader.long()?,
            7 => options.inflight_bytes_max = reader.long()?,
            8 => options.entry_cache_bytes = reader.long()?,
            9 => options.snapshot_entries = reader.long()?,
            10 => options.snapshot_log_bytes = reader.long()?,
            11 => options.retained_entries = reader.long()?,
            12 => options.proposal_timeout_ms = reader.long()?,
            13 => options.snapshot_transfer_timeout_ms = reader.long()?,
            14 => options.snapshot_restore_timeout_ms = reader.long()?,
            15 => options.priority = reader.long()? as i64,
            16 => options.restore_from = Some(reader.one_of(storages)?),
            17 => options.restore_index = reader.long()?,
            18 => options.snapshot_interval_ms = reader.long()?,
            19 => options.state_comparison_interval_ms = reader.long()?,
            20 => options.snapshot_reuse_state = reader.byte()? != 0,
            21 => options.refuse_emptied_nodes = reader.byte()? != 0,
            22 => options.standby_after_ms = reader.long()?,
            23 => options.member_text = reader.text()?,
            24 => options.machine_version = reader.long()?,
            25 => options.backup_to = Some(reader.one_of(storages)?),
            26 => options.backup_interval_ms = reader.long()?,
            27 => options.retained_backups = reader.long()?,
            28 => options.retained_backup_days = reader.long()?,
            other => return Err(unknown("option of GroupOptions", other)),
        }
    }
    Ok(options)
}

/// What this language calls an option or a callback that a message names.
pub fn spelled(name: &str) -> Option<&'static str> {
    Some(match name {
        "node_id" => "nodeId",
        "snapshot_directory" => "snapshotDirectory",
        "listen_address" => "listenAddress",
        "advertised_address" => "advertisedAddress",
        "tick_ms" => "tick",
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
        "proposal_timeout_ms" => "proposalTimeout",
        "snapshot_transfer_timeout_ms" => "snapshotTransferTimeout",
        "snapshot_restore_timeout_ms" => "snapshotRestoreTimeout",
        "restore_from" => "restoreFrom",
        "restore_index" => "restoreIndex",
        "snapshot_interval_ms" => "snapshotInterval",
        "state_comparison_interval_ms" => "stateComparisonInterval",
        "snapshot_reuse_state" => "snapshotReuseState",
        "refuse_emptied_nodes" => "refuseEmptiedNodes",
        "standby_after_ms" => "standbyAfter",
        "member_text" => "memberText",
        "machine_version" => "machineVersion",
        "backup_to" => "backupTo",
        "backup_interval_ms" => "backupInterval",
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
