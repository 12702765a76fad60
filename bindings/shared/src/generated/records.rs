//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use crate::{Shape, Value};

impl From<libraft::Problem> for Value {
    fn from(value: libraft::Problem) -> Value {
        const SHAPE: Shape = Shape::new(1, "Problem").with_fields(&[
            "kind",
            "severity",
            "group_id",
            "node_id",
            "since_seconds",
            "detail",
            "link",
            "message",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::from(value.kind),
                Value::from(value.severity),
                value.group_id.map_or(Value::Nothing, |it| Value::Id(it.into())),
                value.node_id.map_or(Value::Nothing, |it| Value::Id(it.into())),
                Value::Number(value.since_seconds.into()),
                Value::Text(value.detail),
                Value::Text(value.link),
                Value::Text(value.message),
            ],
        )
    }
}

impl From<libraft::Health> for Value {
    fn from(value: libraft::Health) -> Value {
        const SHAPE: Shape =
            Shape::new(2, "Health").with_fields(&["ready", "healthy", "can_stop", "problems"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Flag(value.ready),
                Value::Flag(value.healthy),
                Value::Flag(value.can_stop),
                Value::List(value.problems.into_iter().map(Value::from).collect()),
            ],
        )
    }
}

impl From<libraft::NodeStatus> for Value {
    fn from(value: libraft::NodeStatus) -> Value {
        const SHAPE: Shape = Shape::new(3, "NodeStatus").with_fields(&[
            "cluster",
            "node_id",
            "incarnation",
            "boot_counter",
            "address",
            "groups",
            "connected_peers",
            "connected_clients",
            "refused_frames",
            "refused_connections",
            "journal_bytes",
            "checkpoint_bytes",
            "segments",
            "full",
            "failure",
            "free_bytes",
            "free_bytes_min",
            "snapshot_bytes",
            "disk_wait_ms",
            "certificate_expires_seconds",
            "sending_snapshots",
            "waiting_snapshots",
            "sleeping_groups",
            "led_groups",
            "drained",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Text(value.cluster),
                Value::Id(value.node_id.into()),
                Value::Text(value.incarnation.to_string()),
                Value::Number(value.boot_counter.into()),
                Value::Text(value.address),
                Value::Number(value.groups.into()),
                Value::Number(value.connected_peers.into()),
                Value::Number(value.connected_clients.into()),
                Value::Number(value.refused_frames.into()),
                Value::Number(value.refused_connections.into()),
                Value::Number(value.journal_bytes.into()),
                Value::Number(value.checkpoint_bytes.into()),
                Value::Number(value.segments.into()),
                Value::Flag(value.full),
                value.failure.map_or(Value::Nothing, |it| Value::Error(it.into())),
                Value::Number(value.free_bytes.into()),
                Value::Number(value.free_bytes_min.into()),
                Value::Number(value.snapshot_bytes.into()),
                Value::Number(value.disk_wait_ms.into()),
                Value::Number(value.certificate_expires_seconds.into()),
                Value::Number(value.sending_snapshots.into()),
                Value::Number(value.waiting_snapshots.into()),
                Value::Number(value.sleeping_groups.into()),
                Value::Number(value.led_groups.into()),
                Value::Flag(value.drained),
            ],
        )
    }
}

impl From<libraft::QueryAnswer> for Value {
    fn from(value: libraft::QueryAnswer) -> Value {
        const SHAPE: Shape =
            Shape::new(4, "QueryAnswer").with_fields(&["formation", "index", "result"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Text(value.formation.to_string()),
                Value::Id(value.index.into()),
                Value::Bytes(value.result),
            ],
        )
    }
}

impl From<libraft::backup::Backup> for Value {
    fn from(value: libraft::backup::Backup) -> Value {
        const SHAPE: Shape = Shape::new(5, "Backup").with_fields(&[
            "group_id",
            "index",
            "term",
            "data",
            "bytes",
            "written_bytes",
            "name",
            "chain",
            "cluster",
            "formation",
            "generation",
            "voters",
            "machine_version",
            "made_at_seconds",
            "is_deleted",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.group_id.into()),
                Value::Id(value.index.into()),
                Value::Id(value.term.into()),
                Value::Bytes(value.data),
                Value::Number(value.bytes.into()),
                Value::Number(value.written_bytes.into()),
                Value::Text(value.name),
                Value::Text(value.chain),
                Value::Text(value.cluster),
                Value::Text(value.formation.to_string()),
                Value::Number(value.generation.into()),
                Value::Number(value.voters.into()),
                Value::Number(value.machine_version.into()),
                Value::Number(value.made_at_seconds.into()),
                Value::Flag(value.is_deleted),
            ],
        )
    }
}

impl From<libraft::Leader> for Value {
    fn from(value: libraft::Leader) -> Value {
        const SHAPE: Shape = Shape::new(6, "Leader").with_fields(&["node_id", "address"]);
        Value::Record(&SHAPE, vec![Value::Id(value.node_id.into()), Value::Text(value.address)])
    }
}

impl From<libraft::GroupStatus> for Value {
    fn from(value: libraft::GroupStatus) -> Value {
        const SHAPE: Shape = Shape::new(7, "GroupStatus").with_fields(&[
            "group_id",
            "raft_id",
            "formation",
            "term",
            "first_index",
            "last_index",
            "commit_index",
            "applied_index",
            "snapshot_index",
            "pending_proposals",
            "pending_bytes",
            "leader",
            "role",
            "failure",
            "warning",
            "received_snapshot_bytes",
            "received_snapshot_total_bytes",
            "compared_index",
            "machine_version",
            "feature_level",
            "failures_tolerated",
            "ready",
            "healthy",
            "can_stop",
            "pending_change",
            "backup_index",
            "backup_age_ms",
            "backup_failure",
            "has_predecessor",
            "leading_term",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.group_id.into()),
                Value::Id(value.raft_id.into()),
                Value::Text(value.formation.to_string()),
                Value::Id(value.term.into()),
                Value::Id(value.first_index.into()),
                Value::Id(value.last_index.into()),
                Value::Id(value.commit_index.into()),
                Value::Id(value.applied_index.into()),
                Value::Id(value.snapshot_index.into()),
                Value::Number(value.pending_proposals.into()),
                Value::Number(value.pending_bytes.into()),
                value.leader.map_or(Value::Nothing, Value::from),
                Value::from(value.role),
                value.failure.map_or(Value::Nothing, |it| Value::Error(it.into())),
                value.warning.map_or(Value::Nothing, |it| Value::Error(it.into())),
                Value::Number(value.received_snapshot_bytes.into()),
                Value::Number(value.received_snapshot_total_bytes.into()),
                Value::Id(value.compared_index.into()),
                Value::Number(value.machine_version.into()),
                Value::Number(value.feature_level.into()),
                Value::Number(value.failures_tolerated.into()),
                Value::Flag(value.ready),
                Value::Flag(value.healthy),
                Value::Flag(value.can_stop),
                Value::Text(value.pending_change),
                Value::Id(value.backup_index.into()),
                Value::Number(value.backup_age_ms.into()),
                value.backup_failure.map_or(Value::Nothing, |it| Value::Error(it.into())),
                Value::Flag(value.has_predecessor),
                Value::Id(value.leading_term.into()),
            ],
        )
    }
}

impl From<libraft::Member> for Value {
    fn from(value: libraft::Member) -> Value {
        const SHAPE: Shape = Shape::new(8, "Member").with_fields(&[
            "raft_id",
            "node_id",
            "incarnation",
            "address",
            "role",
            "match_index",
            "applied_index",
            "last_contact_ms",
            "sent_snapshot_bytes",
            "sent_snapshot_total_bytes",
            "different_at_index",
            "text",
            "machine_version",
            "feature_level",
            "problem",
            "awaits_vote",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.raft_id.into()),
                Value::Id(value.node_id.into()),
                Value::Text(value.incarnation.to_string()),
                Value::Text(value.address),
                Value::from(value.role),
                Value::Id(value.match_index.into()),
                Value::Id(value.applied_index.into()),
                Value::Number(value.last_contact_ms.into()),
                Value::Number(value.sent_snapshot_bytes.into()),
                Value::Number(value.sent_snapshot_total_bytes.into()),
                Value::Id(value.different_at_index.into()),
                Value::Text(value.text),
                Value::Number(value.machine_version.into()),
                Value::Number(value.feature_level.into()),
                Value::Text(value.problem),
                Value::Flag(value.awaits_vote),
            ],
        )
    }
}

impl From<crate::calls::BackupList> for Value {
    fn from(value: crate::calls::BackupList) -> Value {
        const SHAPE: Shape = Shape::new(9, "BackupList").with_fields(&["backups", "problems"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::List(value.backups.into_iter().map(Value::from).collect()),
                Value::List(value.problems.into_iter().map(Value::Text).collect()),
            ],
        )
    }
}

impl From<libraft::store::Item> for Value {
    fn from(value: libraft::store::Item) -> Value {
        const SHAPE: Shape = Shape::new(10, "Item").with_fields(&[
            "key",
            "value",
            "create_revision",
            "mod_revision",
            "version",
            "lease",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Bytes(value.key),
                Value::Bytes(value.value),
                Value::Id(value.create_revision.into()),
                Value::Id(value.mod_revision.into()),
                Value::Number(value.version.into()),
                Value::Id(value.lease.into()),
            ],
        )
    }
}

impl From<libraft::store::Page> for Value {
    fn from(value: libraft::store::Page) -> Value {
        const SHAPE: Shape =
            Shape::new(11, "Page").with_fields(&["items", "count", "more", "revision"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::List(value.items.into_iter().map(Value::from).collect()),
                Value::Number(value.count.into()),
                Value::Flag(value.more),
                Value::Id(value.revision.into()),
            ],
        )
    }
}

impl From<crate::calls::TxnResult> for Value {
    fn from(value: crate::calls::TxnResult) -> Value {
        const SHAPE: Shape =
            Shape::new(12, "TxnResult").with_fields(&["succeeded", "results", "revision"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Flag(value.succeeded),
                Value::List(value.results.into_iter().map(Value::from).collect()),
                Value::Id(value.revision.into()),
            ],
        )
    }
}

impl From<libraft::store::Event> for Value {
    fn from(value: libraft::store::Event) -> Value {
        const SHAPE: Shape = Shape::new(13, "Event").with_fields(&["kind", "item", "previous"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::from(value.kind),
                Value::from(value.item),
                value.previous.map_or(Value::Nothing, Value::from),
            ],
        )
    }
}

impl From<libraft::store::Changes> for Value {
    fn from(value: libraft::store::Changes) -> Value {
        const SHAPE: Shape = Shape::new(14, "Changes").with_fields(&["events", "revision"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::List(value.events.into_iter().map(Value::from).collect()),
                Value::Id(value.revision.into()),
            ],
        )
    }
}

impl From<libraft::store::LeaseInfo> for Value {
    fn from(value: libraft::store::LeaseInfo) -> Value {
        const SHAPE: Shape =
            Shape::new(15, "LeaseInfo").with_fields(&["id", "ttl", "remaining", "keys"]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.id.into()),
                Value::Duration(value.ttl),
                Value::Duration(value.remaining),
                Value::List(value.keys.into_iter().map(Value::Bytes).collect()),
            ],
        )
    }
}

impl From<libraft::store::Limits> for Value {
    fn from(value: libraft::store::Limits) -> Value {
        const SHAPE: Shape = Shape::new(16, "Limits").with_fields(&[
            "quota_bytes",
            "history_ms",
            "idempotency_window_ms",
            "idempotency_bytes_max",
            "lock_ttl_ms_max",
            "operations_max",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Number(value.quota_bytes.into()),
                Value::Number(value.history_ms.into()),
                Value::Number(value.idempotency_window_ms.into()),
                Value::Number(value.idempotency_bytes_max.into()),
                Value::Number(value.lock_ttl_ms_max.into()),
                Value::Number(value.operations_max.into()),
            ],
        )
    }
}

impl From<libraft::store::StoreStatus> for Value {
    fn from(value: libraft::store::StoreStatus) -> Value {
        const SHAPE: Shape = Shape::new(17, "StoreStatus").with_fields(&[
            "revision",
            "compacted_revision",
            "applied_index",
            "keys",
            "used_bytes",
            "history_bytes",
            "leases",
            "watchers",
            "idempotency_keys",
            "idempotency_bytes",
            "limits",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.revision.into()),
                Value::Id(value.compacted_revision.into()),
                Value::Id(value.applied_index.into()),
                Value::Number(value.keys.into()),
                Value::Number(value.used_bytes.into()),
                Value::Number(value.history_bytes.into()),
                Value::Number(value.leases.into()),
                Value::Number(value.watchers.into()),
                Value::Number(value.idempotency_keys.into()),
                Value::Number(value.idempotency_bytes.into()),
                Value::from(value.limits),
            ],
        )
    }
}

impl From<libraft::catalog::CatalogGroup> for Value {
    fn from(value: libraft::catalog::CatalogGroup) -> Value {
        const SHAPE: Shape = Shape::new(18, "CatalogGroup").with_fields(&[
            "group_id",
            "generation",
            "members",
            "leaving",
            "settled",
            "problem",
            "data",
            "lost",
        ]);
        Value::Record(
            &SHAPE,
            vec![
                Value::Id(value.group_id.into()),
                Value::Number(value.generation.into()),
                Value::List(value.members.into_iter().map(|it| Value::Id(it.into())).collect()),
                Value::List(value.leaving.into_iter().map(|it| Value::Id(it.into())).collect()),
                Value::Flag(value.settled),
                Value::Text(value.problem),
                Value::Bytes(value.data),
                Value::Flag(value.lost),
            ],
        )
    }
}

impl From<libraft::ProblemKind> for Value {
    fn from(value: libraft::ProblemKind) -> Value {
        use libraft::ProblemKind;
        match value {
            ProblemKind::Unknown => Value::Record(
                &const { Shape::new(19, "ProblemKind").constant("Unknown", 100) },
                Vec::new(),
            ),
            ProblemKind::NodeFailed => Value::Record(
                &const { Shape::new(20, "ProblemKind").constant("NodeFailed", 101) },
                Vec::new(),
            ),
            ProblemKind::NodeClosed => Value::Record(
                &const { Shape::new(21, "ProblemKind").constant("NodeClosed", 102) },
                Vec::new(),
            ),
            ProblemKind::EventLoopStuck => Value::Record(
                &const { Shape::new(22, "ProblemKind").constant("EventLoopStuck", 103) },
                Vec::new(),
            ),
            ProblemKind::RolledBack => Value::Record(
                &const { Shape::new(23, "ProblemKind").constant("RolledBack", 104) },
                Vec::new(),
            ),
            ProblemKind::NoGroups => Value::Record(
                &const { Shape::new(24, "ProblemKind").constant("NoGroups", 105) },
                Vec::new(),
            ),
            ProblemKind::WorkFails => Value::Record(
                &const { Shape::new(25, "ProblemKind").constant("WorkFails", 106) },
                Vec::new(),
            ),
            ProblemKind::JobHangs => Value::Record(
                &const { Shape::new(26, "ProblemKind").constant("JobHangs", 107) },
                Vec::new(),
            ),
            ProblemKind::CertificateExpired => Value::Record(
                &const { Shape::new(27, "ProblemKind").constant("CertificateExpired", 108) },
                Vec::new(),
            ),
            ProblemKind::ListensOnLoopback => Value::Record(
                &const { Shape::new(28, "ProblemKind").constant("ListensOnLoopback", 109) },
                Vec::new(),
            ),
            ProblemKind::LogFull => Value::Record(
                &const { Shape::new(29, "ProblemKind").constant("LogFull", 201) },
                Vec::new(),
            ),
            ProblemKind::DiskHangs => Value::Record(
                &const { Shape::new(30, "ProblemKind").constant("DiskHangs", 202) },
                Vec::new(),
            ),
            ProblemKind::LogBehind => Value::Record(
                &const { Shape::new(31, "ProblemKind").constant("LogBehind", 203) },
                Vec::new(),
            ),
            ProblemKind::LogUnreadable => Value::Record(
                &const { Shape::new(32, "ProblemKind").constant("LogUnreadable", 204) },
                Vec::new(),
            ),
            ProblemKind::SnapshotsUnavailable => Value::Record(
                &const { Shape::new(33, "ProblemKind").constant("SnapshotsUnavailable", 205) },
                Vec::new(),
            ),
            ProblemKind::SnapshotLost => Value::Record(
                &const { Shape::new(34, "ProblemKind").constant("SnapshotLost", 206) },
                Vec::new(),
            ),
            ProblemKind::SnapshotsFail => Value::Record(
                &const { Shape::new(35, "ProblemKind").constant("SnapshotsFail", 207) },
                Vec::new(),
            ),
            ProblemKind::SnapshotNotStored => Value::Record(
                &const { Shape::new(36, "ProblemKind").constant("SnapshotNotStored", 208) },
                Vec::new(),
            ),
            ProblemKind::BackupsFail => Value::Record(
                &const { Shape::new(37, "ProblemKind").constant("BackupsFail", 209) },
                Vec::new(),
            ),
            ProblemKind::SnapshotRefused => Value::Record(
                &const { Shape::new(38, "ProblemKind").constant("SnapshotRefused", 210) },
                Vec::new(),
            ),
            ProblemKind::BackupOverdue => Value::Record(
                &const { Shape::new(39, "ProblemKind").constant("BackupOverdue", 211) },
                Vec::new(),
            ),
            ProblemKind::BackupAhead => Value::Record(
                &const { Shape::new(40, "ProblemKind").constant("BackupAhead", 212) },
                Vec::new(),
            ),
            ProblemKind::WitnessLogGrows => Value::Record(
                &const { Shape::new(41, "ProblemKind").constant("WitnessLogGrows", 213) },
                Vec::new(),
            ),
            ProblemKind::GroupFailed => Value::Record(
                &const { Shape::new(42, "ProblemKind").constant("GroupFailed", 301) },
                Vec::new(),
            ),
            ProblemKind::Removed => Value::Record(
                &const { Shape::new(43, "ProblemKind").constant("Removed", 302) },
                Vec::new(),
            ),
            ProblemKind::GroupNotRunning => Value::Record(
                &const { Shape::new(44, "ProblemKind").constant("GroupNotRunning", 303) },
                Vec::new(),
            ),
            ProblemKind::Starting => Value::Record(
                &const { Shape::new(45, "ProblemKind").constant("Starting", 304) },
                Vec::new(),
            ),
            ProblemKind::Stopping => Value::Record(
                &const { Shape::new(46, "ProblemKind").constant("Stopping", 305) },
                Vec::new(),
            ),
            ProblemKind::Forming => Value::Record(
                &const { Shape::new(47, "ProblemKind").constant("Forming", 306) },
                Vec::new(),
            ),
            ProblemKind::FormationRefused => Value::Record(
                &const { Shape::new(48, "ProblemKind").constant("FormationRefused", 307) },
                Vec::new(),
            ),
            ProblemKind::NotJoined => Value::Record(
                &const { Shape::new(49, "ProblemKind").constant("NotJoined", 308) },
                Vec::new(),
            ),
            ProblemKind::Fetching => Value::Record(
                &const { Shape::new(50, "ProblemKind").constant("Fetching", 309) },
                Vec::new(),
            ),
            ProblemKind::BackupUnavailable => Value::Record(
                &const { Shape::new(51, "ProblemKind").constant("BackupUnavailable", 310) },
                Vec::new(),
            ),
            ProblemKind::NotAdded => Value::Record(
                &const { Shape::new(52, "ProblemKind").constant("NotAdded", 311) },
                Vec::new(),
            ),
            ProblemKind::Returning => Value::Record(
                &const { Shape::new(53, "ProblemKind").constant("Returning", 312) },
                Vec::new(),
            ),
            ProblemKind::SecondGroup => Value::Record(
                &const { Shape::new(54, "ProblemKind").constant("SecondGroup", 313) },
                Vec::new(),
            ),
            ProblemKind::Superseded => Value::Record(
                &const { Shape::new(55, "ProblemKind").constant("Superseded", 314) },
                Vec::new(),
            ),
            ProblemKind::AwaitsRestore => Value::Record(
                &const { Shape::new(56, "ProblemKind").constant("AwaitsRestore", 315) },
                Vec::new(),
            ),
            ProblemKind::InactiveSecondGroup => Value::Record(
                &const { Shape::new(57, "ProblemKind").constant("InactiveSecondGroup", 316) },
                Vec::new(),
            ),
            ProblemKind::JoinFails => Value::Record(
                &const { Shape::new(58, "ProblemKind").constant("JoinFails", 317) },
                Vec::new(),
            ),
            ProblemKind::Joining => Value::Record(
                &const { Shape::new(59, "ProblemKind").constant("Joining", 318) },
                Vec::new(),
            ),
            ProblemKind::NoLeader => Value::Record(
                &const { Shape::new(60, "ProblemKind").constant("NoLeader", 401) },
                Vec::new(),
            ),
            ProblemKind::Stalled => Value::Record(
                &const { Shape::new(61, "ProblemKind").constant("Stalled", 402) },
                Vec::new(),
            ),
            ProblemKind::Unheard => Value::Record(
                &const { Shape::new(62, "ProblemKind").constant("Unheard", 403) },
                Vec::new(),
            ),
            ProblemKind::ProposalsWait => Value::Record(
                &const { Shape::new(63, "ProblemKind").constant("ProposalsWait", 404) },
                Vec::new(),
            ),
            ProblemKind::Unlinked => Value::Record(
                &const { Shape::new(64, "ProblemKind").constant("Unlinked", 405) },
                Vec::new(),
            ),
            ProblemKind::MemberEmptied => Value::Record(
                &const { Shape::new(65, "ProblemKind").constant("MemberEmptied", 406) },
                Vec::new(),
            ),
            ProblemKind::Opening => Value::Record(
                &const { Shape::new(66, "ProblemKind").constant("Opening", 501) },
                Vec::new(),
            ),
            ProblemKind::Restoring => Value::Record(
                &const { Shape::new(67, "ProblemKind").constant("Restoring", 502) },
                Vec::new(),
            ),
            ProblemKind::Receiving => Value::Record(
                &const { Shape::new(68, "ProblemKind").constant("Receiving", 503) },
                Vec::new(),
            ),
            ProblemKind::RestoreDelayed => Value::Record(
                &const { Shape::new(69, "ProblemKind").constant("RestoreDelayed", 504) },
                Vec::new(),
            ),
            ProblemKind::LostState => Value::Record(
                &const { Shape::new(70, "ProblemKind").constant("LostState", 505) },
                Vec::new(),
            ),
            ProblemKind::MachineStuck => Value::Record(
                &const { Shape::new(71, "ProblemKind").constant("MachineStuck", 506) },
                Vec::new(),
            ),
            ProblemKind::Lags => Value::Record(
                &const { Shape::new(72, "ProblemKind").constant("Lags", 507) },
                Vec::new(),
            ),
            ProblemKind::StateDiffers => Value::Record(
                &const { Shape::new(73, "ProblemKind").constant("StateDiffers", 508) },
                Vec::new(),
            ),
            ProblemKind::MachineLingers => Value::Record(
                &const { Shape::new(74, "ProblemKind").constant("MachineLingers", 509) },
                Vec::new(),
            ),
            ProblemKind::ClassDiffers => Value::Record(
                &const { Shape::new(75, "ProblemKind").constant("ClassDiffers", 510) },
                Vec::new(),
            ),
            ProblemKind::TimerWaits => Value::Record(
                &const { Shape::new(76, "ProblemKind").constant("TimerWaits", 511) },
                Vec::new(),
            ),
            ProblemKind::ResultsDiffer => Value::Record(
                &const { Shape::new(77, "ProblemKind").constant("ResultsDiffer", 512) },
                Vec::new(),
            ),
            ProblemKind::CatalogStarting => Value::Record(
                &const { Shape::new(78, "ProblemKind").constant("CatalogStarting", 601) },
                Vec::new(),
            ),
            ProblemKind::GroupsLost => Value::Record(
                &const { Shape::new(79, "ProblemKind").constant("GroupsLost", 602) },
                Vec::new(),
            ),
            ProblemKind::IdInUse => Value::Record(
                &const { Shape::new(80, "ProblemKind").constant("IdInUse", 603) },
                Vec::new(),
            ),
            ProblemKind::NotGiven => Value::Record(
                &const { Shape::new(81, "ProblemKind").constant("NotGiven", 604) },
                Vec::new(),
            ),
            ProblemKind::NotDeleted => Value::Record(
                &const { Shape::new(82, "ProblemKind").constant("NotDeleted", 605) },
                Vec::new(),
            ),
            ProblemKind::CatalogFull => Value::Record(
                &const { Shape::new(83, "ProblemKind").constant("CatalogFull", 606) },
                Vec::new(),
            ),
            ProblemKind::NoReplica => Value::Record(
                &const { Shape::new(84, "ProblemKind").constant("NoReplica", 607) },
                Vec::new(),
            ),
            ProblemKind::ZoneHasMajority => Value::Record(
                &const { Shape::new(85, "ProblemKind").constant("ZoneHasMajority", 608) },
                Vec::new(),
            ),
            ProblemKind::StoreFull => Value::Record(
                &const { Shape::new(86, "ProblemKind").constant("StoreFull", 701) },
                Vec::new(),
            ),
            ProblemKind::IdempotencyFull => Value::Record(
                &const { Shape::new(87, "ProblemKind").constant("IdempotencyFull", 702) },
                Vec::new(),
            ),
            ProblemKind::LocksWithheld => Value::Record(
                &const { Shape::new(88, "ProblemKind").constant("LocksWithheld", 703) },
                Vec::new(),
            ),
        }
    }
}

impl From<libraft::Severity> for Value {
    fn from(value: libraft::Severity) -> Value {
        use libraft::Severity;
        match value {
            Severity::Warning => Value::Record(
                &const { Shape::new(89, "Severity").constant("Warning", 1) },
                Vec::new(),
            ),
            Severity::Unready => Value::Record(
                &const { Shape::new(90, "Severity").constant("Unready", 2) },
                Vec::new(),
            ),
        }
    }
}

impl From<libraft::Role> for Value {
    fn from(value: libraft::Role) -> Value {
        use libraft::Role;
        match value {
            Role::Forming => {
                Value::Record(&const { Shape::new(91, "Role").constant("Forming", 0) }, Vec::new())
            }
            Role::Follower => {
                Value::Record(&const { Shape::new(92, "Role").constant("Follower", 1) }, Vec::new())
            }
            Role::PreCandidate => Value::Record(
                &const { Shape::new(93, "Role").constant("PreCandidate", 2) },
                Vec::new(),
            ),
            Role::Candidate => Value::Record(
                &const { Shape::new(94, "Role").constant("Candidate", 3) },
                Vec::new(),
            ),
            Role::Leader => {
                Value::Record(&const { Shape::new(95, "Role").constant("Leader", 4) }, Vec::new())
            }
            Role::Learner => {
                Value::Record(&const { Shape::new(96, "Role").constant("Learner", 5) }, Vec::new())
            }
            Role::Stopped => {
                Value::Record(&const { Shape::new(97, "Role").constant("Stopped", 6) }, Vec::new())
            }
        }
    }
}

impl From<libraft::MemberRole> for Value {
    fn from(value: libraft::MemberRole) -> Value {
        use libraft::MemberRole;
        match value {
            MemberRole::Voter => Value::Record(
                &const { Shape::new(98, "MemberRole").constant("Voter", 0) },
                Vec::new(),
            ),
            MemberRole::Learner => Value::Record(
                &const { Shape::new(99, "MemberRole").constant("Learner", 1) },
                Vec::new(),
            ),
            MemberRole::Outgoing => Value::Record(
                &const { Shape::new(100, "MemberRole").constant("Outgoing", 2) },
                Vec::new(),
            ),
            MemberRole::Witness => Value::Record(
                &const { Shape::new(101, "MemberRole").constant("Witness", 3) },
                Vec::new(),
            ),
        }
    }
}

impl From<libraft::Code> for Value {
    fn from(value: libraft::Code) -> Value {
        use libraft::Code;
        match value {
            Code::InvalidArgument => Value::Record(
                &const { Shape::new(102, "Code").constant("InvalidArgument", 101) },
                Vec::new(),
            ),
            Code::InvalidHandle => Value::Record(
                &const { Shape::new(103, "Code").constant("InvalidHandle", 102) },
                Vec::new(),
            ),
            Code::InvalidSize => Value::Record(
                &const { Shape::new(104, "Code").constant("InvalidSize", 103) },
                Vec::new(),
            ),
            Code::InvalidUtf8 => Value::Record(
                &const { Shape::new(105, "Code").constant("InvalidUtf8", 104) },
                Vec::new(),
            ),
            Code::EmptyProposal => Value::Record(
                &const { Shape::new(106, "Code").constant("EmptyProposal", 105) },
                Vec::new(),
            ),
            Code::TooLarge => Value::Record(
                &const { Shape::new(107, "Code").constant("TooLarge", 106) },
                Vec::new(),
            ),
            Code::WouldDeadlock => Value::Record(
                &const { Shape::new(108, "Code").constant("WouldDeadlock", 107) },
                Vec::new(),
            ),
            Code::Forked => Value::Record(
                &const { Shape::new(109, "Code").constant("Forked", 108) },
                Vec::new(),
            ),
            Code::InsecureAddress => Value::Record(
                &const { Shape::new(110, "Code").constant("InsecureAddress", 109) },
                Vec::new(),
            ),
            Code::Unsupported => Value::Record(
                &const { Shape::new(111, "Code").constant("Unsupported", 110) },
                Vec::new(),
            ),
            Code::NotLeader => Value::Record(
                &const { Shape::new(112, "Code").constant("NotLeader", 201) },
                Vec::new(),
            ),
            Code::NoLeader => Value::Record(
                &const { Shape::new(113, "Code").constant("NoLeader", 202) },
                Vec::new(),
            ),
            Code::Busy => {
                Value::Record(&const { Shape::new(114, "Code").constant("Busy", 203) }, Vec::new())
            }
            Code::Timeout => Value::Record(
                &const { Shape::new(115, "Code").constant("Timeout", 204) },
                Vec::new(),
            ),
            Code::Overwritten => Value::Record(
                &const { Shape::new(116, "Code").constant("Overwritten", 205) },
                Vec::new(),
            ),
            Code::OutcomeLost => Value::Record(
                &const { Shape::new(117, "Code").constant("OutcomeLost", 206) },
                Vec::new(),
            ),
            Code::Forming => Value::Record(
                &const { Shape::new(118, "Code").constant("Forming", 207) },
                Vec::new(),
            ),
            Code::TermMismatch => Value::Record(
                &const { Shape::new(119, "Code").constant("TermMismatch", 208) },
                Vec::new(),
            ),
            Code::GroupNotFound => Value::Record(
                &const { Shape::new(120, "Code").constant("GroupNotFound", 301) },
                Vec::new(),
            ),
            Code::GroupExists => Value::Record(
                &const { Shape::new(121, "Code").constant("GroupExists", 302) },
                Vec::new(),
            ),
            Code::MembershipInvalid => Value::Record(
                &const { Shape::new(122, "Code").constant("MembershipInvalid", 303) },
                Vec::new(),
            ),
            Code::MembershipBusy => Value::Record(
                &const { Shape::new(123, "Code").constant("MembershipBusy", 304) },
                Vec::new(),
            ),
            Code::UnknownMember => Value::Record(
                &const { Shape::new(124, "Code").constant("UnknownMember", 305) },
                Vec::new(),
            ),
            Code::InitialMembersConflict => Value::Record(
                &const { Shape::new(125, "Code").constant("InitialMembersConflict", 306) },
                Vec::new(),
            ),
            Code::Removed => Value::Record(
                &const { Shape::new(126, "Code").constant("Removed", 307) },
                Vec::new(),
            ),
            Code::BackupsExist => Value::Record(
                &const { Shape::new(127, "Code").constant("BackupsExist", 308) },
                Vec::new(),
            ),
            Code::Io => {
                Value::Record(&const { Shape::new(128, "Code").constant("Io", 401) }, Vec::new())
            }
            Code::NoSpace => Value::Record(
                &const { Shape::new(129, "Code").constant("NoSpace", 402) },
                Vec::new(),
            ),
            Code::Corrupted => Value::Record(
                &const { Shape::new(130, "Code").constant("Corrupted", 403) },
                Vec::new(),
            ),
            Code::DirectoryInUse => Value::Record(
                &const { Shape::new(131, "Code").constant("DirectoryInUse", 404) },
                Vec::new(),
            ),
            Code::WrongIdentity => Value::Record(
                &const { Shape::new(132, "Code").constant("WrongIdentity", 405) },
                Vec::new(),
            ),
            Code::NewerFormat => Value::Record(
                &const { Shape::new(133, "Code").constant("NewerFormat", 406) },
                Vec::new(),
            ),
            Code::PermissionDenied => Value::Record(
                &const { Shape::new(134, "Code").constant("PermissionDenied", 407) },
                Vec::new(),
            ),
            Code::StorageFailed => Value::Record(
                &const { Shape::new(135, "Code").constant("StorageFailed", 408) },
                Vec::new(),
            ),
            Code::NotFound => Value::Record(
                &const { Shape::new(136, "Code").constant("NotFound", 409) },
                Vec::new(),
            ),
            Code::ResourceExhausted => Value::Record(
                &const { Shape::new(137, "Code").constant("ResourceExhausted", 410) },
                Vec::new(),
            ),
            Code::ApplyFailed => Value::Record(
                &const { Shape::new(138, "Code").constant("ApplyFailed", 501) },
                Vec::new(),
            ),
            Code::OpenFailed => Value::Record(
                &const { Shape::new(139, "Code").constant("OpenFailed", 502) },
                Vec::new(),
            ),
            Code::MachineAhead => Value::Record(
                &const { Shape::new(140, "Code").constant("MachineAhead", 503) },
                Vec::new(),
            ),
            Code::SaveFailed => Value::Record(
                &const { Shape::new(141, "Code").constant("SaveFailed", 504) },
                Vec::new(),
            ),
            Code::RestoreFailed => Value::Record(
                &const { Shape::new(142, "Code").constant("RestoreFailed", 505) },
                Vec::new(),
            ),
            Code::SyncFailed => Value::Record(
                &const { Shape::new(143, "Code").constant("SyncFailed", 506) },
                Vec::new(),
            ),
            Code::QueryFailed => Value::Record(
                &const { Shape::new(144, "Code").constant("QueryFailed", 507) },
                Vec::new(),
            ),
            Code::EntryRefused => Value::Record(
                &const { Shape::new(145, "Code").constant("EntryRefused", 508) },
                Vec::new(),
            ),
            Code::AlreadyApplied => Value::Record(
                &const { Shape::new(146, "Code").constant("AlreadyApplied", 509) },
                Vec::new(),
            ),
            Code::EvaluateFailed => Value::Record(
                &const { Shape::new(147, "Code").constant("EvaluateFailed", 510) },
                Vec::new(),
            ),
            Code::AddressInUse => Value::Record(
                &const { Shape::new(148, "Code").constant("AddressInUse", 601) },
                Vec::new(),
            ),
            Code::AddressInvalid => Value::Record(
                &const { Shape::new(149, "Code").constant("AddressInvalid", 602) },
                Vec::new(),
            ),
            Code::Unreachable => Value::Record(
                &const { Shape::new(150, "Code").constant("Unreachable", 603) },
                Vec::new(),
            ),
            Code::HandshakeRefused => Value::Record(
                &const { Shape::new(151, "Code").constant("HandshakeRefused", 604) },
                Vec::new(),
            ),
            Code::Closed => Value::Record(
                &const { Shape::new(152, "Code").constant("Closed", 701) },
                Vec::new(),
            ),
            Code::Stopped => Value::Record(
                &const { Shape::new(153, "Code").constant("Stopped", 702) },
                Vec::new(),
            ),
            Code::Cancelled => Value::Record(
                &const { Shape::new(154, "Code").constant("Cancelled", 703) },
                Vec::new(),
            ),
            Code::Compacted => Value::Record(
                &const { Shape::new(155, "Code").constant("Compacted", 801) },
                Vec::new(),
            ),
            Code::FutureRevision => Value::Record(
                &const { Shape::new(156, "Code").constant("FutureRevision", 802) },
                Vec::new(),
            ),
            Code::QuotaExceeded => Value::Record(
                &const { Shape::new(157, "Code").constant("QuotaExceeded", 803) },
                Vec::new(),
            ),
            Code::LeaseLost => Value::Record(
                &const { Shape::new(158, "Code").constant("LeaseLost", 804) },
                Vec::new(),
            ),
            Code::IdempotencyConflict => Value::Record(
                &const { Shape::new(159, "Code").constant("IdempotencyConflict", 805) },
                Vec::new(),
            ),
            Code::Panicked => Value::Record(
                &const { Shape::new(160, "Code").constant("Panicked", 901) },
                Vec::new(),
            ),
            Code::Internal => Value::Record(
                &const { Shape::new(161, "Code").constant("Internal", 902) },
                Vec::new(),
            ),
        }
    }
}

impl From<libraft::GroupEvent> for Value {
    fn from(value: libraft::GroupEvent) -> Value {
        use libraft::GroupEvent;
        match value {
            GroupEvent::Role { role, term } => {
                const SHAPE: Shape =
                    Shape::new(162, "GroupEvent").variant("Role", 1).with_fields(&["role", "term"]);
                Value::Record(&SHAPE, vec![Value::from(role), Value::Id(term.into())])
            }
            GroupEvent::Leader { node_id, term } => {
                const SHAPE: Shape = Shape::new(163, "GroupEvent")
                    .variant("Leader", 2)
                    .with_fields(&["node_id", "term"]);
                Value::Record(
                    &SHAPE,
                    vec![
                        node_id.map_or(Value::Nothing, |it| Value::Id(it.into())),
                        Value::Id(term.into()),
                    ],
                )
            }
            GroupEvent::Membership { index } => {
                const SHAPE: Shape =
                    Shape::new(164, "GroupEvent").variant("Membership", 3).with_fields(&["index"]);
                Value::Record(&SHAPE, vec![Value::Id(index.into())])
            }
            GroupEvent::SnapshotTaken { index, bytes } => {
                const SHAPE: Shape = Shape::new(165, "GroupEvent")
                    .variant("SnapshotTaken", 4)
                    .with_fields(&["index", "bytes"]);
                Value::Record(&SHAPE, vec![Value::Id(index.into()), Value::Number(bytes.into())])
            }
            GroupEvent::SnapshotInstalled { index } => {
                const SHAPE: Shape = Shape::new(166, "GroupEvent")
                    .variant("SnapshotInstalled", 5)
                    .with_fields(&["index"]);
                Value::Record(&SHAPE, vec![Value::Id(index.into())])
            }
            GroupEvent::Failed => Value::Record(
                &const { Shape::new(167, "GroupEvent").variant("Failed", 6) },
                Vec::new(),
            ),
            GroupEvent::SnapshotSending { node_id, index, bytes, total_bytes } => {
                const SHAPE: Shape = Shape::new(168, "GroupEvent")
                    .variant("SnapshotSending", 7)
                    .with_fields(&["node_id", "index", "bytes", "total_bytes"]);
                Value::Record(
                    &SHAPE,
                    vec![
                        Value::Id(node_id.into()),
                        Value::Id(index.into()),
                        Value::Number(bytes.into()),
                        Value::Number(total_bytes.into()),
                    ],
                )
            }
            GroupEvent::SnapshotReceiving { node_id, index, bytes, total_bytes } => {
                const SHAPE: Shape = Shape::new(169, "GroupEvent")
                    .variant("SnapshotReceiving", 8)
                    .with_fields(&["node_id", "index", "bytes", "total_bytes"]);
                Value::Record(
                    &SHAPE,
                    vec![
                        Value::Id(node_id.into()),
                        Value::Id(index.into()),
                        Value::Number(bytes.into()),
                        Value::Number(total_bytes.into()),
                    ],
                )
            }
            GroupEvent::Warning => Value::Record(
                &const { Shape::new(170, "GroupEvent").variant("Warning", 9) },
                Vec::new(),
            ),
            GroupEvent::SnapshotStalled { node_id, index, bytes, total_bytes } => {
                const SHAPE: Shape = Shape::new(171, "GroupEvent")
                    .variant("SnapshotStalled", 10)
                    .with_fields(&["node_id", "index", "bytes", "total_bytes"]);
                Value::Record(
                    &SHAPE,
                    vec![
                        Value::Id(node_id.into()),
                        Value::Id(index.into()),
                        Value::Number(bytes.into()),
                        Value::Number(total_bytes.into()),
                    ],
                )
            }
            GroupEvent::SnapshotInterrupted { node_id, index, bytes, total_bytes, code } => {
                const SHAPE: Shape = Shape::new(172, "GroupEvent")
                    .variant("SnapshotInterrupted", 11)
                    .with_fields(&["node_id", "index", "bytes", "total_bytes", "code"]);
                Value::Record(
                    &SHAPE,
                    vec![
                        Value::Id(node_id.into()),
                        Value::Id(index.into()),
                        Value::Number(bytes.into()),
                        Value::Number(total_bytes.into()),
                        Value::from(code),
                    ],
                )
            }
            GroupEvent::StateDiffers { node_id, index } => {
                const SHAPE: Shape = Shape::new(173, "GroupEvent")
                    .variant("StateDiffers", 12)
                    .with_fields(&["node_id", "index"]);
                Value::Record(&SHAPE, vec![Value::Id(node_id.into()), Value::Id(index.into())])
            }
            GroupEvent::LeaderStart { term } => {
                const SHAPE: Shape =
                    Shape::new(174, "GroupEvent").variant("LeaderStart", 13).with_fields(&["term"]);
                Value::Record(&SHAPE, vec![Value::Id(term.into())])
            }
            GroupEvent::LeaderStop { term } => {
                const SHAPE: Shape =
                    Shape::new(175, "GroupEvent").variant("LeaderStop", 14).with_fields(&["term"]);
                Value::Record(&SHAPE, vec![Value::Id(term.into())])
            }
        }
    }
}

impl From<crate::calls::OperationResult> for Value {
    fn from(value: crate::calls::OperationResult) -> Value {
        use crate::calls::OperationResult;
        match value {
            OperationResult::Get { page } => {
                const SHAPE: Shape =
                    Shape::new(176, "OperationResult").variant("Get", 1).with_fields(&["page"]);
                Value::Record(&SHAPE, vec![Value::from(page)])
            }
            OperationResult::Put => Value::Record(
                &const { Shape::new(177, "OperationResult").variant("Put", 2) },
                Vec::new(),
            ),
            OperationResult::Delete { count } => {
                const SHAPE: Shape =
                    Shape::new(178, "OperationResult").variant("Delete", 3).with_fields(&["count"]);
                Value::Record(&SHAPE, vec![Value::Number(count.into())])
            }
            OperationResult::Increment { value } => {
                const SHAPE: Shape = Shape::new(179, "OperationResult")
                    .variant("Increment", 4)
                    .with_fields(&["value"]);
                Value::Record(&SHAPE, vec![Value::Id(value.into())])
            }
        }
    }
}

impl From<libraft::store::EventKind> for Value {
    fn from(value: libraft::store::EventKind) -> Value {
        use libraft::store::EventKind;
        match value {
            EventKind::Put => Value::Record(
                &const { Shape::new(180, "EventKind").constant("Put", 1) },
                Vec::new(),
            ),
            EventKind::Delete => Value::Record(
                &const { Shape::new(181, "EventKind").constant("Delete", 2) },
                Vec::new(),
            ),
        }
    }
}

impl From<libraft::Outcome> for Value {
    fn from(value: libraft::Outcome) -> Value {
        use libraft::Outcome;
        match value {
            Outcome::Applied => Value::Record(
                &const { Shape::new(182, "Outcome").constant("Applied", 0) },
                Vec::new(),
            ),
            Outcome::Rejected => Value::Record(
                &const { Shape::new(183, "Outcome").constant("Rejected", 1) },
                Vec::new(),
            ),
            Outcome::Unknown => Value::Record(
                &const { Shape::new(184, "Outcome").constant("Unknown", 2) },
                Vec::new(),
            ),
        }
    }
}
