//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use crate::{Argument, FromArgument, Options, Refusal};

impl Options for libraft::NodeOptions {
    const NAMES: &[&str] = &[
        "cluster",
        "node_id",
        "directory",
        "snapshot_directory",
        "listen_address",
        "advertised_address",
        "tick_ms",
        "election_ticks",
        "heartbeat_ticks",
        "apply_threads",
        "segment_bytes",
        "segments_max",
        "free_bytes_min",
        "insecure_transport",
        "snapshot_storage",
        "snapshot_send_bytes_per_second",
        "snapshot_receive_bytes_per_second",
        "log_directory",
        "cluster_key",
        "certificate",
        "private_key",
        "authorities",
        "certificate_name",
        "cluster_keys",
        "snapshot_transfers_max",
        "connector",
        "memory_bytes_max",
        "clients_max",
        "snapshot_compression",
        "zone",
        "callback_stack_bytes",
    ];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "cluster" => self.cluster = option.read()?,
            "node_id" => self.node_id = option.read()?,
            "directory" => self.directory = option.read()?,
            "snapshot_directory" => self.snapshot_directory = option.read()?,
            "listen_address" => self.listen_address = option.read()?,
            "advertised_address" => self.advertised_address = option.read()?,
            "tick_ms" => self.tick_ms = option.read()?,
            "election_ticks" => self.election_ticks = option.read()?,
            "heartbeat_ticks" => self.heartbeat_ticks = option.read()?,
            "apply_threads" => self.apply_threads = option.read()?,
            "segment_bytes" => self.segment_bytes = option.read()?,
            "segments_max" => self.segments_max = option.read()?,
            "free_bytes_min" => self.free_bytes_min = option.read()?,
            "insecure_transport" => self.insecure_transport = option.read()?,
            "snapshot_storage" => self.snapshot_storage = option.read()?,
            "snapshot_send_bytes_per_second" => {
                self.snapshot_send_bytes_per_second = option.read()?
            }
            "snapshot_receive_bytes_per_second" => {
                self.snapshot_receive_bytes_per_second = option.read()?
            }
            "log_directory" => self.log_directory = option.read()?,
            "cluster_key" => self.cluster_key = option.read()?,
            "certificate" => self.certificate = option.read()?,
            "private_key" => self.private_key = option.read()?,
            "authorities" => self.authorities = option.read()?,
            "certificate_name" => self.certificate_name = option.read()?,
            "cluster_keys" => self.cluster_keys = option.read()?,
            "snapshot_transfers_max" => self.snapshot_transfers_max = option.read()?,
            "connector" => self.connector = option.read()?,
            "memory_bytes_max" => self.memory_bytes_max = option.read()?,
            "clients_max" => self.clients_max = option.read()?,
            "snapshot_compression" => self.snapshot_compression = option.read()?,
            "zone" => self.zone = option.read()?,
            "callback_stack_bytes" => self.callback_stack_bytes = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::NodeOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for libraft::GroupOptions {
    const NAMES: &[&str] = &[
        "group_id",
        "initial_members",
        "proposal_bytes_max",
        "pending_bytes_max",
        "pending_count_max",
        "unapplied_bytes_max",
        "inflight_bytes_max",
        "entry_cache_bytes",
        "snapshot_entries",
        "snapshot_log_bytes",
        "retained_entries",
        "proposal_timeout_ms",
        "idempotency_window_ms",
        "idempotency_keys_max",
        "snapshot_transfer_timeout_ms",
        "snapshot_restore_timeout_ms",
        "priority",
        "restore_from",
        "snapshot_interval_ms",
        "state_comparison_interval_ms",
        "snapshot_reuse_state",
        "refuse_emptied_nodes",
        "standby_after_ms",
        "member_text",
        "machine_version",
        "backup_to",
        "backup_interval_ms",
        "retained_backups",
        "retained_backup_days",
        "backup_retention_ms",
        "backup_key",
        "store_directory",
        "store_cache_bytes",
        "witness",
        "join",
        "join_voters",
        "join_key",
        "evaluate_timeout_ms",
    ];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "group_id" => self.group_id = option.read()?,
            "initial_members" => self.initial_members = option.read()?,
            "proposal_bytes_max" => self.proposal_bytes_max = option.read()?,
            "pending_bytes_max" => self.pending_bytes_max = option.read()?,
            "pending_count_max" => self.pending_count_max = option.read()?,
            "unapplied_bytes_max" => self.unapplied_bytes_max = option.read()?,
            "inflight_bytes_max" => self.inflight_bytes_max = option.read()?,
            "entry_cache_bytes" => self.entry_cache_bytes = option.read()?,
            "snapshot_entries" => self.snapshot_entries = option.read()?,
            "snapshot_log_bytes" => self.snapshot_log_bytes = option.read()?,
            "retained_entries" => self.retained_entries = option.read()?,
            "proposal_timeout_ms" => self.proposal_timeout_ms = option.read()?,
            "idempotency_window_ms" => self.idempotency_window_ms = option.read()?,
            "idempotency_keys_max" => self.idempotency_keys_max = option.read()?,
            "snapshot_transfer_timeout_ms" => self.snapshot_transfer_timeout_ms = option.read()?,
            "snapshot_restore_timeout_ms" => self.snapshot_restore_timeout_ms = option.read()?,
            "priority" => self.priority = option.read()?,
            "restore_from" => self.restore_from = option.read()?,
            "snapshot_interval_ms" => self.snapshot_interval_ms = option.read()?,
            "state_comparison_interval_ms" => self.state_comparison_interval_ms = option.read()?,
            "snapshot_reuse_state" => self.snapshot_reuse_state = option.read()?,
            "refuse_emptied_nodes" => self.refuse_emptied_nodes = option.read()?,
            "standby_after_ms" => self.standby_after_ms = option.read()?,
            "member_text" => self.member_text = option.read()?,
            "machine_version" => self.machine_version = option.read()?,
            "backup_to" => self.backup_to = option.read()?,
            "backup_interval_ms" => self.backup_interval_ms = option.read()?,
            "retained_backups" => self.retained_backups = option.read()?,
            "retained_backup_days" => self.retained_backup_days = option.read()?,
            "backup_retention_ms" => self.backup_retention_ms = option.read()?,
            "backup_key" => self.backup_key = option.read()?,
            "store_directory" => self.store_directory = option.read()?,
            "store_cache_bytes" => self.store_cache_bytes = option.read()?,
            "witness" => self.witness = option.read()?,
            "join" => self.join = option.read()?,
            "join_voters" => self.join_voters = option.read()?,
            "join_key" => self.join_key = option.read()?,
            "evaluate_timeout_ms" => self.evaluate_timeout_ms = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::GroupOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::Credentials {
    const NAMES: &[&str] =
        &["cluster_key", "cluster_keys", "certificate", "private_key", "authorities"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "cluster_key" => self.cluster_key = option.read()?,
            "cluster_keys" => self.cluster_keys = option.read()?,
            "certificate" => self.certificate = option.read()?,
            "private_key" => self.private_key = option.read()?,
            "authorities" => self.authorities = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::Credentials {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::QueryOptions {
    const NAMES: &[&str] = &["after"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "after" => self.after = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::QueryOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::ChangeOptions {
    const NAMES: &[&str] = &["incarnation", "force"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "incarnation" => self.incarnation = option.read()?,
            "force" => self.force = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::ChangeOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for libraft::ProposeOptions {
    const NAMES: &[&str] = &["idempotency_key", "idempotent", "expected_term"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "idempotency_key" => self.idempotency_key = option.read()?,
            "idempotent" => self.idempotent = option.read()?,
            "expected_term" => self.expected_term = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::ProposeOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::FindOptions {
    const NAMES: &[&str] = &["before_seconds", "verify", "index", "backup_key"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "before_seconds" => self.before_seconds = option.read()?,
            "verify" => self.verify = option.read()?,
            "index" => self.index = option.read()?,
            "backup_key" => self.backup_key = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::FindOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::RangeOptions {
    const NAMES: &[&str] = &["revision", "limit", "keys_only", "count", "local", "reverse"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "revision" => self.revision = option.read()?,
            "limit" => self.limit = option.read()?,
            "keys_only" => self.keys_only = option.read()?,
            "count" => self.count = option.read()?,
            "local" => self.local = option.read()?,
            "reverse" => self.reverse = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::RangeOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::PutOptions {
    const NAMES: &[&str] = &["lease", "idempotency_key", "ttl"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "lease" => self.lease = option.read()?,
            "idempotency_key" => self.idempotency_key = option.read()?,
            "ttl" => self.ttl = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::PutOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::WriteOptions {
    const NAMES: &[&str] = &["idempotency_key"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "idempotency_key" => self.idempotency_key = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::WriteOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::Txn {
    const NAMES: &[&str] = &["compares", "then", "otherwise", "idempotency_key"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "compares" => self.compares = option.read()?,
            "then" => self.then = option.read()?,
            "otherwise" => self.otherwise = option.read()?,
            "idempotency_key" => self.idempotency_key = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::Txn {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::WatchOptions {
    const NAMES: &[&str] = &["after"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "after" => self.after = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::WatchOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for crate::calls::LeaseOptions {
    const NAMES: &[&str] = &["auto_renew"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "auto_renew" => self.auto_renew = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for crate::calls::LeaseOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for libraft::store::LockOptions {
    const NAMES: &[&str] = &["ttl", "value"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "ttl" => self.ttl = option.read()?,
            "value" => self.value = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::store::LockOptions {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for libraft::store::LimitChanges {
    const NAMES: &[&str] = &[
        "quota_bytes",
        "history_ms",
        "idempotency_window_ms",
        "idempotency_bytes_max",
        "lock_ttl_ms_max",
        "operations_max",
    ];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "quota_bytes" => self.quota_bytes = option.read()?,
            "history_ms" => self.history_ms = option.read()?,
            "idempotency_window_ms" => self.idempotency_window_ms = option.read()?,
            "idempotency_bytes_max" => self.idempotency_bytes_max = option.read()?,
            "lock_ttl_ms_max" => self.lock_ttl_ms_max = option.read()?,
            "operations_max" => self.operations_max = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::store::LimitChanges {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}

impl Options for libraft::catalog::GroupSpec {
    const NAMES: &[&str] = &["group_id", "members", "data", "machine_version", "backup", "voters"];

    fn set(&mut self, option: Argument) -> Result<(), Refusal> {
        match option.name {
            "group_id" => self.group_id = option.read()?,
            "members" => self.members = option.read()?,
            "data" => self.data = option.read()?,
            "machine_version" => self.machine_version = option.read()?,
            "backup" => self.backup = option.read()?,
            "voters" => self.voters = option.read()?,
            _ => return Err(option.unknown_option()),
        }
        Ok(())
    }
}

impl FromArgument for libraft::catalog::GroupSpec {
    fn from_argument(argument: Argument) -> Result<Self, Refusal> {
        argument.read_options()
    }
}
