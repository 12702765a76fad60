//! Generated from core/src/options/mod.rs by `make generate`: edit that file.

use std::ffi::c_char;

use libraft::{GroupOptions, NodeOptions, Result};

use crate::boundary::{self, SizeFirst};
use crate::checkpoint_store::{libraft_checkpoint_store, read_checkpoint_store};
use crate::connector::{libraft_connector, read_connector};
use crate::group::{libraft_initial_member, read_initial_members};
use crate::storage::{libraft_storage, read_storage};

/// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults. Begin
/// with libraft_node_options_init. Strings end with a NUL, and the library copies them.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_node_options {
    /// The size of this struct in bytes; set by libraft_node_options_init.
    pub size: usize,
    /// The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from nodes of
    /// other clusters.
    pub cluster: *const c_char,
    /// The id of this node, unique within the cluster. From 1 to 2^62 - 1.
    pub node_id: u64,
    /// The data directory. The library creates it if it does not exist. Each node needs its own.
    pub directory: *const c_char,
    /// The directory for snapshots, for example on another disk. By default, snapshots are kept in
    /// the data directory. NULL by default.
    pub snapshot_directory: *const c_char,
    /// The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
    /// free port. NULL, the default, means `127.0.0.1:0`.
    pub listen_address: *const c_char,
    /// The address that other nodes connect to, if it differs from the address that this node
    /// listens on. NULL by default.
    pub advertised_address: *const c_char,
    /// The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. By default
    /// 100 ms; from 1 ms to 1 min.
    pub tick_ms: u64,
    /// How many ticks a follower waits for a heartbeat before it starts an election. The actual
    /// time is random, between this value and twice this value, so that followers do not all start
    /// elections at once. By default 10; from 2 to 100,000.
    pub election_ticks: u64,
    /// How many ticks pass between two heartbeats of a leader. Must be less than `election_ticks`.
    /// By default 1; from 1 to 10,000.
    pub heartbeat_ticks: u64,
    /// The number of threads that call state machines that are not quick. If callbacks block all of
    /// these threads, the library starts more. By default 2; from 1 to 1,024.
    pub apply_threads: u64,
    /// The maximum size of a journal segment. The journal holds the log of all groups, and a
    /// segment is one of its files. Segments are smaller while the log is small, and on a small
    /// disk. By default 64 MiB; from 1 MiB to 1 GiB.
    pub segment_bytes: u64,
    /// The journal takes at most this many times `segment_bytes` on the disk. When it is full, the
    /// library moves the entries that are still needed from the oldest segment to the checkpoint
    /// store, and reuses the segment. A burst of more than a quarter of a segment may exceed the
    /// limit until that is done. By default 8; from 2 to 4,096.
    pub segments_max: u64,
    /// How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
    /// disk, but at least 36 MiB. Proposals that would use this space fail with
    /// LIBRAFT_ERR_NO_SPACE. The disk must have at least 64 MiB. By default 64 MiB.
    pub free_bytes_min: u64,
    /// Allows the node to listen on an address that is not loopback without `cluster_key` or
    /// `certificate`. Then connections are neither encrypted nor authenticated: anyone who can
    /// reach the port can read and change the data. 1 for yes, 0 for no, which is the default.
    pub insecure_transport: i32,
    /// Zero.
    pub reserved0: i32,
    /// The storage for snapshots, instead of `snapshot_directory`: a database, a bucket, or any
    /// other storage that you implement. Nodes may share a storage, since each uses its own object
    /// names. NULL by default. You may free the handle after the call.
    pub snapshot_storage: *mut libraft_storage,
    /// How many bytes of snapshots per second this node may send, to all members together. 0 means
    /// no limit. By default 0.
    pub snapshot_send_bytes_per_second: u64,
    /// How many bytes of snapshots per second this node may receive. 0 means no limit. By default
    /// 0.
    pub snapshot_receive_bytes_per_second: u64,
    /// The directory for the log, for example on a faster disk. By default, the log is kept in the
    /// data directory. To move it, stop the node, and move (do not copy) the folder `log` of the
    /// data directory. NULL by default.
    pub log_directory: *const c_char,
    /// The secret that all nodes of the cluster share. With it, connections between nodes are
    /// encrypted, and only nodes that have it can connect. `raftctl cluster-key` generates one. To
    /// change the key while the cluster runs, see `cluster_keys`. The value may also list several
    /// keys, separated by spaces. NULL by default.
    pub cluster_key: *const c_char,
    /// An alternative to `cluster_key`: this node's certificate, issued by your own certificate
    /// authority. This is the path of a PEM file, or its content. Set `private_key` and
    /// `authorities` too. NULL by default.
    pub certificate: *const c_char,
    /// The private key of `certificate`: the path of a PEM file, or its content. NULL by default.
    pub private_key: *const c_char,
    /// The certificate authorities whose certificates this node accepts: the path of a PEM file, or
    /// its content. NULL by default.
    pub authorities: *const c_char,
    /// How certificates name the nodes of this cluster: a URI with `{node_id}` as a placeholder for
    /// the node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
    /// `libraft://{cluster}/node/{node_id}`. NULL by default.
    pub certificate_name: *const c_char,
    /// Replaces `cluster_key` during key rotation: up to 16 keys. The node authenticates with the
    /// first, and accepts nodes that have any of them.
    pub cluster_keys: *const *const c_char,
    /// How many `cluster_keys` there are.
    pub cluster_keys_count: usize,
    /// The store for the part of the log that has outlived the journal, instead of sled. Each node
    /// needs its own. It must be empty at the first start, and the same one at every later start.
    /// NULL by default. You may free the handle after the call.
    pub checkpoint_store: *mut libraft_checkpoint_store,
    /// How many snapshots this node sends at a time, and how many it receives. Each takes a thread
    /// and up to 64 MiB, and each that an on-disk state machine sends holds a view of its state.
    /// One peer gets at most half of them, or three quarters for groups that need it for their
    /// quorum. By default 8; from 1 to 256.
    pub snapshot_transfers_max: u64,
    /// Opens all connections to other nodes, for example through a proxy or the port of an HTTP
    /// server. It gets a node's id and address, and returns a connected socket. It requires
    /// `cluster_key` or `certificate`. See `docs/connections.md`. NULL by default. You may free the
    /// handle after the call.
    pub connector: *mut libraft_connector,
    /// The limit on the entry caches, pending proposals and unapplied entries of all groups
    /// together. A quarter is for this node's pending proposals, and a thirty-second for caches. A
    /// group may hold half of what the others leave, within its own limits, so a busy one does not
    /// starve a quiet one. By default 2 GiB; from 1 MiB to 1,024 TiB.
    pub memory_bytes_max: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_node_options {
    const NAME: &'static str = "libraft_node_options";
    const FIRST_SIZE: usize = std::mem::offset_of!(libraft_node_options, snapshot_directory);

    fn initial() -> libraft_node_options {
        let default = NodeOptions::default();
        libraft_node_options {
            size: 0,
            cluster: std::ptr::null(),
            node_id: default.node_id,
            directory: std::ptr::null(),
            snapshot_directory: std::ptr::null(),
            listen_address: std::ptr::null(),
            advertised_address: std::ptr::null(),
            tick_ms: default.tick_ms,
            election_ticks: default.election_ticks,
            heartbeat_ticks: default.heartbeat_ticks,
            apply_threads: default.apply_threads,
            segment_bytes: default.segment_bytes,
            segments_max: default.segments_max,
            free_bytes_min: default.free_bytes_min,
            insecure_transport: i32::from(default.insecure_transport),
            reserved0: 0,
            snapshot_storage: std::ptr::null_mut(),
            snapshot_send_bytes_per_second: default.snapshot_send_bytes_per_second,
            snapshot_receive_bytes_per_second: default.snapshot_receive_bytes_per_second,
            log_directory: std::ptr::null(),
            cluster_key: std::ptr::null(),
            certificate: std::ptr::null(),
            private_key: std::ptr::null(),
            authorities: std::ptr::null(),
            certificate_name: std::ptr::null(),
            cluster_keys: std::ptr::null(),
            cluster_keys_count: 0,
            checkpoint_store: std::ptr::null_mut(),
            snapshot_transfers_max: default.snapshot_transfers_max,
            connector: std::ptr::null_mut(),
            memory_bytes_max: default.memory_bytes_max,
        }
    }
}

impl libraft_node_options {
    /// # Safety
    /// Strings are NULL or end with a NUL, and each list has as many elements as its count says.
    pub unsafe fn read(&self) -> Result<NodeOptions> {
        boundary::zero(self.reserved0, "reserved0")?;
        let default = NodeOptions::default();
        // SAFETY: as the caller's.
        unsafe {
            Ok(NodeOptions {
                cluster: boundary::text(self.cluster, "`cluster`")?,
                node_id: self.node_id,
                directory: boundary::path(self.directory).unwrap_or(default.directory),
                snapshot_directory: boundary::path(self.snapshot_directory),
                listen_address: boundary::optional_text(self.listen_address, "`listen_address`")?
                    .unwrap_or(default.listen_address),
                advertised_address: boundary::optional_text(
                    self.advertised_address,
                    "`advertised_address`",
                )?
                .unwrap_or(default.advertised_address),
                tick_ms: self.tick_ms,
                election_ticks: self.election_ticks,
                heartbeat_ticks: self.heartbeat_ticks,
                apply_threads: self.apply_threads,
                segment_bytes: self.segment_bytes,
                segments_max: self.segments_max,
                free_bytes_min: self.free_bytes_min,
                insecure_transport: boundary::flag(self.insecure_transport, "insecure_transport")?,
                snapshot_storage: read_storage(self.snapshot_storage)?,
                snapshot_send_bytes_per_second: self.snapshot_send_bytes_per_second,
                snapshot_receive_bytes_per_second: self.snapshot_receive_bytes_per_second,
                log_directory: boundary::path(self.log_directory),
                cluster_key: boundary::optional_text(self.cluster_key, "`cluster_key`")?
                    .unwrap_or(default.cluster_key),
                certificate: boundary::optional_text(self.certificate, "`certificate`")?
                    .unwrap_or(default.certificate),
                private_key: boundary::optional_text(self.private_key, "`private_key`")?
                    .unwrap_or(default.private_key),
                authorities: boundary::optional_text(self.authorities, "`authorities`")?
                    .unwrap_or(default.authorities),
                certificate_name: boundary::optional_text(
                    self.certificate_name,
                    "`certificate_name`",
                )?
                .unwrap_or(default.certificate_name),
                cluster_keys: boundary::texts(
                    self.cluster_keys,
                    self.cluster_keys_count,
                    "`cluster_keys`",
                )?,
                checkpoint_store: read_checkpoint_store(self.checkpoint_store)?,
                snapshot_transfers_max: self.snapshot_transfers_max,
                connector: read_connector(self.connector)?,
                memory_bytes_max: self.memory_bytes_max,
            })
        }
    }
}

/// The options of a group on one node. Set `group_id`, and set `initial_members` to form a new
/// group; all others have defaults. Begin with libraft_group_options_init. Strings end with a NUL,
/// and the library copies them.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_options {
    /// The size of this struct in bytes; set by libraft_group_options_init.
    pub size: usize,
    /// The group's id within the cluster. From 1 to 2^62 - 1.
    pub group_id: u64,
    /// The members that form the group. Give each of them the same full list, in any order, at
    /// every start. The group serves no calls until all of them have started. A single-member list
    /// is for a group that stays on one node: it refuses further members, and a group that has
    /// other members does not start with it. To grow such a group, start it without a list. With an
    /// empty list, the group resumes from the data directory, or waits until another member adds
    /// this node. Once the group has formed, its membership comes from the data directory, and this
    /// list only helps to locate the members. This way, all nodes can move to new addresses at the
    /// same time.
    pub initial_members: *const libraft_initial_member,
    /// How many `initial_members` there are.
    pub initial_members_count: usize,
    /// The maximum size of a proposal. By default 8 MiB; from 1 byte to 32 MiB.
    pub proposal_bytes_max: u64,
    /// How many bytes of this node's proposals may be pending. Above that, calls fail with
    /// LIBRAFT_ERR_BUSY. Below it, they wait in a queue while the group is overloaded. By default
    /// 256 MiB; from 1 byte to 1 TiB.
    pub pending_bytes_max: u64,
    /// How many calls of this node may be pending: proposals, reads and others. Above that, calls
    /// fail with LIBRAFT_ERR_BUSY. By default 1,048,576; from 1 to 4,294,967,296.
    pub pending_count_max: u64,
    /// How many bytes of committed entries may wait to be applied on the leader. Above that,
    /// proposals wait. By default 256 MiB.
    pub unapplied_bytes_max: u64,
    /// How many bytes of entries the leader may send to a member before the member acknowledges
    /// them. By default 16 MiB; from 64 KiB to 1 TiB.
    pub inflight_bytes_max: u64,
    /// How many bytes of entries are kept in memory, for followers and for the state machine. By
    /// default 32 MiB.
    pub entry_cache_bytes: u64,
    /// An automatic snapshot is taken after this many entries. 0 means that the entry count never
    /// triggers one. By default 100,000.
    pub snapshot_entries: u64,
    /// An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter
    /// of the journal (`segment_bytes` times `segments_max`), and less on a small disk. 0 means
    /// that the size of the log never triggers one. By default 128 MiB.
    pub snapshot_log_bytes: u64,
    /// How many entries stay in the log after a snapshot covers them, so that a slightly lagging
    /// follower needs no snapshot. Their size is limited to `snapshot_log_bytes`. By default
    /// 10,000.
    pub retained_entries: u64,
    /// How long a proposal or a read may be pending before it fails with LIBRAFT_ERR_TIMEOUT. A
    /// membership change has the same timeout, which is paused while new voters catch up. By
    /// default 10 s; from 1 ms to 1 day.
    pub proposal_timeout_ms: u64,
    /// How long a snapshot transfer to another member may make no progress. After that, the
    /// transfer is retried, and resumes where it stopped. A transfer that makes progress has no
    /// time limit. A snapshot into the node's own storage counts as failed while its save or `sync`
    /// has made no progress for this long. By default 10 min; from 1 ms to 365 days.
    pub snapshot_transfer_timeout_ms: u64,
    /// How long `restore_snapshot` may run without reading from the snapshot. After that, the group
    /// stops on this node with LIBRAFT_ERR_RESTORE_FAILED. A restore that keeps reading has no time
    /// limit. By default 10 min; from 1 ms to 365 days.
    pub snapshot_restore_timeout_ms: u64,
    /// The leader transfers leadership to the member with the highest priority, as soon as that
    /// member is healthy and has caught up, and no snapshot is being sent. If it has repeatedly
    /// failed to supply other members, the leader first waits for up to 64 election timeouts. The
    /// target of a requested transfer keeps the leadership, whatever its priority. By default 0.
    pub priority: i64,
    /// A new group starts from a backup in this archive. Give all initial members the same backup:
    /// a member with a different backup, or none, is refused. Members that are added later receive
    /// the state from the group. Ignored if the data directory already holds the group. NULL by
    /// default. You may free the handle after the call.
    pub restore_from: *mut libraft_storage,
    /// The index of the backup in `restore_from`. 0 means the newest one. By default 0.
    pub restore_index: u64,
    /// An automatic snapshot is taken when the last one is this old and entries have been applied
    /// since. 0 means that age never triggers one. Whatever the trigger, automatic snapshots that
    /// block `apply` take at most a tenth of the time, as long as the log has room. By default 0.
    pub snapshot_interval_ms: u64,
    /// How often the members compare their states, if entries have been applied since the last
    /// comparison. 0 means never. Use it only if equal states produce identical snapshots, which is
    /// not true of an unordered map. Each member writes its state as for a snapshot, and only the
    /// hash is kept. If saving blocks `apply`, comparisons take at most a tenth of the time. Set
    /// the same value on all members. By default 0.
    pub state_comparison_interval_ms: u64,
    /// For on-disk state machines only: before this member receives a snapshot, it saves its
    /// current state, so that only the differences are transferred. This pays off if the network is
    /// slower than the disk, and needs space for the old state in the snapshot directory. 1 for
    /// yes, 0 for no, which is the default.
    pub snapshot_reuse_state: i32,
    /// Requires an operator to replace a member whose data directory was emptied. Otherwise, if
    /// connections are authenticated (`cluster_key` or `certificate`), the group readmits the node
    /// as a new member, which receives the state and then replaces the old member as a voter. 1 for
    /// yes, 0 for no, which is the default.
    pub refuse_emptied_nodes: i32,
    /// If the leader has not heard from a voter for this long, a learner that has caught up
    /// replaces it. The voter is demoted to a learner, and serves as a standby when it returns. 0
    /// means never. By default 0.
    pub standby_after_ms: u64,
    /// Application-defined text that all members of the group can read, such as the address of an
    /// HTTP server, so that a follower can redirect clients to the leader. At most 256 bytes. NULL
    /// by default.
    pub member_text: *const c_char,
    /// The newest version that this state machine supports. The active version rises once all
    /// members support it, at the same index on all of them, and `apply` sees it with each entry.
    /// This allows a rolling upgrade that enables new behaviour only when all members are ready. A
    /// member that does not support the active version is refused. By default 0; from 0 to
    /// 4,294,967,295.
    pub machine_version: u64,
    /// The leader backs up the group to this archive every `backup_interval_ms`, and verifies each
    /// backup. Give all members the same archive, and the same options for it. Several groups of a
    /// cluster may share an archive. NULL by default. You may free the handle after the call.
    pub backup_to: *mut libraft_storage,
    /// How often the group is backed up to `backup_to`. Nothing is added while the state does not
    /// change. By default 60 min; from 1 ms to 365 days.
    pub backup_interval_ms: u64,
    /// How many of the newest backups stay in `backup_to`. Older ones are removed once a newer one
    /// has been verified, unless `retained_backup_days` keeps them. Backups of other formations of
    /// the group are never removed. If both options are 0, all backups stay. By default 0; from 0
    /// to 100,000.
    pub retained_backups: u64,
    /// The last backup of each day (UTC) stays in `backup_to`, for this many of the most recent
    /// days that have one. By default 0; from 0 to 100,000.
    pub retained_backup_days: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_group_options {
    const NAME: &'static str = "libraft_group_options";
    const FIRST_SIZE: usize = std::mem::offset_of!(libraft_group_options, initial_members);

    fn initial() -> libraft_group_options {
        let default = GroupOptions::default();
        libraft_group_options {
            size: 0,
            group_id: default.group_id,
            initial_members: std::ptr::null(),
            initial_members_count: 0,
            proposal_bytes_max: default.proposal_bytes_max,
            pending_bytes_max: default.pending_bytes_max,
            pending_count_max: default.pending_count_max,
            unapplied_bytes_max: default.unapplied_bytes_max,
            inflight_bytes_max: default.inflight_bytes_max,
            entry_cache_bytes: default.entry_cache_bytes,
            snapshot_entries: default.snapshot_entries,
            snapshot_log_bytes: default.snapshot_log_bytes,
            retained_entries: default.retained_entries,
            proposal_timeout_ms: default.proposal_timeout_ms,
            snapshot_transfer_timeout_ms: default.snapshot_transfer_timeout_ms,
            snapshot_restore_timeout_ms: default.snapshot_restore_timeout_ms,
            priority: default.priority,
            restore_from: std::ptr::null_mut(),
            restore_index: default.restore_index,
            snapshot_interval_ms: default.snapshot_interval_ms,
            state_comparison_interval_ms: default.state_comparison_interval_ms,
            snapshot_reuse_state: i32::from(default.snapshot_reuse_state),
            refuse_emptied_nodes: i32::from(default.refuse_emptied_nodes),
            standby_after_ms: default.standby_after_ms,
            member_text: std::ptr::null(),
            machine_version: default.machine_version,
            backup_to: std::ptr::null_mut(),
            backup_interval_ms: default.backup_interval_ms,
            retained_backups: default.retained_backups,
            retained_backup_days: default.retained_backup_days,
        }
    }
}

impl libraft_group_options {
    /// # Safety
    /// Strings are NULL or end with a NUL, and each list has as many elements as its count says.
    pub unsafe fn read(&self) -> Result<GroupOptions> {
        let default = GroupOptions::default();
        // SAFETY: as the caller's.
        unsafe {
            Ok(GroupOptions {
                group_id: self.group_id,
                initial_members: read_initial_members(
                    self.initial_members,
                    self.initial_members_count,
                )?,
                proposal_bytes_max: self.proposal_bytes_max,
                pending_bytes_max: self.pending_bytes_max,
                pending_count_max: self.pending_count_max,
                unapplied_bytes_max: self.unapplied_bytes_max,
                inflight_bytes_max: self.inflight_bytes_max,
                entry_cache_bytes: self.entry_cache_bytes,
                snapshot_entries: self.snapshot_entries,
                snapshot_log_bytes: self.snapshot_log_bytes,
                retained_entries: self.retained_entries,
                proposal_timeout_ms: self.proposal_timeout_ms,
                snapshot_transfer_timeout_ms: self.snapshot_transfer_timeout_ms,
                snapshot_restore_timeout_ms: self.snapshot_restore_timeout_ms,
                priority: self.priority,
                restore_from: read_storage(self.restore_from)?,
                restore_index: self.restore_index,
                snapshot_interval_ms: self.snapshot_interval_ms,
                state_comparison_interval_ms: self.state_comparison_interval_ms,
                snapshot_reuse_state: boundary::flag(
                    self.snapshot_reuse_state,
                    "snapshot_reuse_state",
                )?,
                refuse_emptied_nodes: boundary::flag(
                    self.refuse_emptied_nodes,
                    "refuse_emptied_nodes",
                )?,
                standby_after_ms: self.standby_after_ms,
                member_text: boundary::optional_text(self.member_text, "`member_text`")?
                    .unwrap_or(default.member_text),
                machine_version: self.machine_version,
                backup_to: read_storage(self.backup_to)?,
                backup_interval_ms: self.backup_interval_ms,
                retained_backups: self.retained_backups,
                retained_backup_days: self.retained_backup_days,
            })
        }
    }
}
