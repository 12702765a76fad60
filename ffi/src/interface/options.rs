//! Generated from core/src/options/mod.rs by `make generate`: edit that file.

use std::ffi::c_char;

use libraft::{GroupOptions, NodeOptions, Result};

use crate::boundary::{self, SizeFirst};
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
    /// How many threads call the state machines that are not quick. While callbacks block all of
    /// these threads, the library starts more. By default 2; from 1 to 1,024.
    pub apply_threads: u64,
    /// The largest size of a journal segment. The journal holds the log of all groups, and a
    /// segment is one of its files. Segments are smaller while the log is small, and on a small
    /// disk. By default 64 MiB; from 1 MiB to 1 GiB.
    pub segment_bytes: u64,
    /// How many journal segments may be in use. Above that, the library moves the entries that are
    /// still needed from the oldest segment to the checkpoint store, and uses the segment again. By
    /// default 8; from 2 to 4,096.
    pub segments_max: u64,
    /// How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
    /// disk, but at least 36 MiB. Proposals that would use this space fail with
    /// LIBRAFT_ERR_NO_SPACE. The disk must have at least 64 MiB. By default 64 MiB.
    pub free_bytes_min: u64,
    /// Allows the node to listen on an address that is not loopback without `cluster_key` or
    /// `certificate`. Then connections are neither encrypted nor authenticated: anybody who can
    /// reach the port can read and change the data. 1 for yes, 0 for no, which is the default.
    pub insecure_transport: i32,
    /// Zero.
    pub reserved0: i32,
    /// Where snapshots are kept, in place of `snapshot_directory`: a database, a bucket, or
    /// whatever you write a storage for. Nodes may share a storage, since each has names of its own
    /// in it. NULL by default. You may free the handle after the call.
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
    /// encrypted, and only nodes that have it can connect. `raftctl cluster-key` makes one. To
    /// change the key while the cluster runs, see `cluster_keys`. This text may list several keys
    /// too, separated by spaces. NULL by default.
    pub cluster_key: *const c_char,
    /// In place of `cluster_key`: the certificate of this node, from an authority of your own. This
    /// is the path of a PEM file, or its content. Set `private_key` and `authorities` too. NULL by
    /// default.
    pub certificate: *const c_char,
    /// The private key of `certificate`: the path of a PEM file, or its content. NULL by default.
    pub private_key: *const c_char,
    /// The authorities whose certificates this node accepts: the path of a PEM file, or its
    /// content. NULL by default.
    pub authorities: *const c_char,
    /// How certificates name the nodes of this cluster: a URI with `{node_id}` in the place of the
    /// node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
    /// `libraft://{cluster}/node/{node_id}`. NULL by default.
    pub certificate_name: *const c_char,
    /// In place of `cluster_key`, while the key is being changed: up to 16 keys. The node proves
    /// itself with the first, and accepts nodes that have any of them.
    pub cluster_keys: *const *const c_char,
    /// How many `cluster_keys` there are.
    pub cluster_keys_count: usize,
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
    /// every start. The group serves no calls until all of them have started. A list of one is for
    /// a group that stays on one node: it refuses further members, and a group that has other
    /// members does not start with it. To grow such a group, start it without a list. With an empty
    /// list, the group continues with what the data directory holds, or waits until another member
    /// adds this node. Once the group has formed, the data directory says who its members are, and
    /// this list only helps to find them: this way, all nodes can move to new addresses at the same
    /// time.
    pub initial_members: *const libraft_initial_member,
    /// How many `initial_members` there are.
    pub initial_members_count: usize,
    /// The largest size of a proposal. By default 8 MiB; from 1 byte to 32 MiB.
    pub proposal_bytes_max: u64,
    /// How many bytes of this node's proposals may be pending. Above that, calls fail with
    /// LIBRAFT_ERR_BUSY. By default 256 MiB; from 1 byte to 1 TiB.
    pub pending_bytes_max: u64,
    /// How many calls of this node may be pending: proposals, reads and others. Above that, calls
    /// fail with LIBRAFT_ERR_BUSY. By default 1,048,576; from 1 to 4,294,967,296.
    pub pending_count_max: u64,
    /// How many bytes of committed entries the leader's state machine may still have to apply.
    /// Above that, the leader refuses proposals with LIBRAFT_ERR_BUSY. By default 256 MiB.
    pub unapplied_bytes_max: u64,
    /// How many bytes of entries the leader may send to a member before the member acknowledges
    /// them. By default 16 MiB; from 64 KiB to 1 TiB.
    pub inflight_bytes_max: u64,
    /// How many bytes of entries are kept in memory, for followers and for the state machine. By
    /// default 32 MiB.
    pub entry_cache_bytes: u64,
    /// An automatic snapshot is taken after this many entries. 0 means that the number of entries
    /// never starts one. By default 100,000.
    pub snapshot_entries: u64,
    /// An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter
    /// of the journal (`segment_bytes` times `segments_max`), and less on a small disk. 0 means
    /// that the size of the log never starts one. By default 128 MiB.
    pub snapshot_log_bytes: u64,
    /// How many entries stay in the log after a snapshot covers them, so that a follower that lags
    /// a little needs no snapshot. They take no more than `snapshot_log_bytes`. By default 10,000.
    pub retained_entries: u64,
    /// How long a proposal or a read may be pending before it fails with LIBRAFT_ERR_TIMEOUT. A
    /// membership change has as much time, which does not run while new voters catch up. By default
    /// 10 s; from 1 ms to 1 day.
    pub proposal_timeout_ms: u64,
    /// How long the transfer of a snapshot to another member may go without progress. After that,
    /// it is begun again, and goes on where it stopped. A transfer that makes progress may take any
    /// time. By default 10 min; from 1 ms to 365 days.
    pub snapshot_transfer_timeout_ms: u64,
    /// How long `restore_snapshot` may go on without reading from the snapshot. After that, the
    /// group stops on this node with LIBRAFT_ERR_RESTORE_FAILED. A restore that goes on reading may
    /// take any time. By default 10 min; from 1 ms to 365 days.
    pub snapshot_restore_timeout_ms: u64,
    /// The leader hands leadership to the member with the highest priority, as soon as that member
    /// is healthy and has caught up. By default 0.
    pub priority: i64,
    /// A new group begins with the state of a backup in this archive. Give all initial members the
    /// same backup: one that was given another, or none, is refused. Members that are added later
    /// get the state from the group. Ignored if the data directory holds the group already. NULL by
    /// default. You may free the handle after the call.
    pub restore_from: *mut libraft_storage,
    /// The index of the backup in `restore_from`. 0 means the newest one. By default 0.
    pub restore_index: u64,
    /// An automatic snapshot is taken when the last one is this old and entries were applied since.
    /// 0 means that time never starts one. Whatever starts them: automatic snapshots of a state
    /// machine that applies nothing while it is saved take at most a tenth of the time, as long as
    /// the log has room. By default 0.
    pub snapshot_interval_ms: u64,
    /// How often the members compare their states, if entries were applied since. 0 means never.
    /// Use it only if state machines with equal states write equal snapshots: a map without an
    /// order does not. Each member writes its state as for a snapshot, and only its hash is kept. A
    /// state machine that applies nothing meanwhile stands still for at most a tenth of the time.
    /// Set the same value on all members. By default 0.
    pub state_comparison_interval_ms: u64,
    /// Only for an on-disk state machine: before this member receives a snapshot, it saves the
    /// state that it has, and then gets only what differs. This pays where the network is slower
    /// than the disk, and needs space for the old state in the snapshot directory. 1 for yes, 0 for
    /// no, which is the default.
    pub snapshot_reuse_state: i32,
    /// Leaves it to a person to replace a member whose data directory was emptied. Otherwise the
    /// group takes its node back, if connections are protected (`cluster_key` or `certificate`): as
    /// a new member, which gets the state, and then the vote of the old one. 1 for yes, 0 for no,
    /// which is the default.
    pub refuse_emptied_nodes: i32,
    /// A learner that has caught up takes the vote of a member that the leader has not heard of for
    /// this long. That one is a learner then, and stands by in turn when it returns. 0 means never.
    /// By default 0.
    pub standby_after_ms: u64,
    /// A text of the application that all members of the group can read, such as the address of its
    /// HTTP server: then a follower can send clients to the leader. At most 256 bytes. NULL by
    /// default.
    pub member_text: *const c_char,
    /// The newest version of itself that the state machine understands. The version in force rises
    /// once all members understand it, at one index on all of them, and `apply` finds it at each
    /// entry. So a new program can be installed on one member after the other, and do new things
    /// only when all can. A member that is too old for the version in force is refused. By default
    /// 0; from 0 to 4,294,967,295.
    pub machine_version: u64,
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
            })
        }
    }
}
