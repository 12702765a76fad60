//! The options of nodes and groups: the source of these options in every language.
//!
//! `make generate` reads this file and writes the options of C, C++, Python, Node.js and Java from
//! it: names, texts, defaults and ranges. To add an option, add a field at the end of its struct,
//! its default, and its range. See `docs/internals/interface.md`.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use self::address::{NO_ADDRESS, check, check_dialable};
use crate::disk::LogFileSystem;
use crate::security::{BackupKey, Credentials, join_cluster_keys};
use crate::types::checkpoint_store::CheckpointStore;
use crate::types::connector::Connector;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::secret::{contains_key, redacted};
use crate::types::storage::Storage;

pub(crate) mod address;

/// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults.
#[derive(Clone)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct NodeOptions {
    /// The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from nodes of
    /// other clusters.
    pub cluster: String,
    /// The id of this node, unique within the cluster.
    pub node_id: NodeId,
    /// The data directory. The library creates it if it does not exist. Each node needs its own.
    pub directory: PathBuf,
    /// The directory for snapshots, for example on another disk. By default, snapshots are kept in
    /// the data directory.
    pub snapshot_directory: Option<PathBuf>,
    /// The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
    /// free port. With "none", the node does not listen. It then needs `connector` and
    /// `advertised_address`, and the program passes it the connections of its peers.
    pub listen_address: String,
    /// The address that other nodes connect to, if it differs from the address that this node
    /// listens on.
    pub advertised_address: String,
    /// The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. The election
    /// timeout is `tick_ms` times `election_ticks`.
    pub tick_ms: u64,
    /// How many ticks a follower waits for a heartbeat before it starts an election. The actual
    /// time is random, between this value and twice this value, so that followers do not all start
    /// elections at once.
    pub election_ticks: u64,
    /// How many ticks pass between two heartbeats of a leader. Must be less than `election_ticks`.
    pub heartbeat_ticks: u64,
    /// The number of threads that call state machines that are not quick. If callbacks block all of
    /// these threads, the library starts more.
    pub apply_threads: u64,
    /// The maximum size of a journal segment. The journal holds the log of all groups, and a
    /// segment is one of its files. Segments are smaller while the log is small, and on a small
    /// disk.
    pub segment_bytes: u64,
    /// The journal takes at most this many times `segment_bytes` on the disk, except briefly after
    /// a large burst. When it is full, the library moves the entries that are still needed from the
    /// oldest segment to the checkpoint store, and reuses the segment.
    pub segments_max: u64,
    /// How much free space the journal leaves on its disk when it grows. When space runs out,
    /// proposals fail with [`Code::NoSpace`]. With the default segments, a value below 40 MiB
    /// counts as 40 MiB. The log also allocates a reserve of about 60 MiB, and the disk must have
    /// at least 256 MiB.
    pub free_bytes_min: u64,
    /// Without `cluster_key` or `certificate`, a node listens only on loopback, and on Linux admits
    /// only its own user and root. This option lifts both limits. Connections are then neither
    /// encrypted nor authenticated: anyone who can reach the port can read and change the data.
    pub insecure_transport: bool,
    /// The storage for snapshots, instead of `snapshot_directory`: a path, s3://bucket/prefix, or
    /// a storage that you implement. Nodes may share a storage, since each uses its own object
    /// names.
    pub snapshot_storage: Option<Arc<dyn Storage>>,
    /// How many bytes of snapshots per second this node may send, to all members together. 0 means
    /// no limit.
    pub snapshot_send_bytes_per_second: u64,
    /// How many bytes of snapshots per second this node may receive. 0 means no limit.
    pub snapshot_receive_bytes_per_second: u64,
    /// The directory for the log, for example on a faster disk. By default, the log is kept in the
    /// data directory. To move it, stop the node, and move (do not copy) the folder `log` of the
    /// data directory.
    pub log_directory: Option<PathBuf>,
    /// The secret that all nodes of the cluster share. With it, connections between nodes are
    /// encrypted, and only nodes that have it can connect. `raftctl cluster-key` generates one. To
    /// change the key while the cluster runs, see `cluster_keys`. The value may also list several
    /// keys, separated by spaces.
    #[doc(hidden)]
    pub cluster_key: String,
    /// An alternative to `cluster_key`: this node's certificate, issued by your own certificate
    /// authority. This is the path of a PEM file, or its content. Set `private_key` and
    /// `authorities` too.
    #[doc(hidden)]
    pub certificate: String,
    /// The private key of `certificate`: the path of a PEM file, or its content.
    #[doc(hidden)]
    pub private_key: String,
    /// The certificate authorities whose certificates this node accepts: the path of a PEM file, or
    /// its content.
    #[doc(hidden)]
    pub authorities: String,
    /// How certificates name the nodes of this cluster: a URI with `{node_id}` as a placeholder for
    /// the node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
    /// `libraft://{cluster}/node/{node_id}`.
    pub certificate_name: String,
    /// Replaces `cluster_key` during key rotation: up to 16 keys. The node authenticates with the
    /// first, and accepts nodes that have any of them.
    #[doc(hidden)]
    pub cluster_keys: Vec<String>,
    /// Experimental: your own store for the older entries that move out of the journal, instead of
    /// sled. Each node needs its own. It must be empty at the first start, and the same one at
    /// every later start.
    pub checkpoint_store: Option<Arc<dyn CheckpointStore>>,
    /// How many snapshots this node sends at a time, and how many it receives. Each transfer takes
    /// a thread and up to 64 MiB of memory. A single peer gets only a share of them.
    pub snapshot_transfers_max: u64,
    /// Experimental: opens all connections to other nodes, for example through a proxy or the port
    /// of an HTTP server. It gets a node's id and address, and returns a connected socket. It
    /// requires `cluster_key` or `certificate`. See `docs/guides/connections.md`.
    pub connector: Option<Arc<dyn Connector>>,
    /// The limit on the memory for the entry caches, pending proposals and unapplied entries of all
    /// groups together. A quarter of it is for this node's pending proposals. Each group gets only
    /// a share, so a busy group does not starve a quiet one. The memory of the state machines does
    /// not count.
    pub memory_bytes_max: u64,
    /// How many remote clients may be connected to this node's port at a time. With 0, the node
    /// serves none. Each client takes a file descriptor, and may connect to every node. Without
    /// `cluster_key` or `certificate`, every client that gets in is an admin.
    pub clients_max: u64,
    /// Compresses the snapshots that this node stores or sends, with Zstandard. Every node reads
    /// both forms, so you may change this at any start, node by node. What is already stored stays
    /// as it is. Backups are compressed without it.
    pub snapshot_compression: bool,
    /// The name that nodes share if they may fail together, such as that of a rack or a data
    /// centre. A catalog spreads the voters of each group over the zones. At most 64 bytes. By
    /// default, it is the host of the node's address.
    pub zone: String,
    /// How much stack a callback has on the threads of this node. It has more if the limit of the
    /// process (`ulimit -s`) is higher. Only the part that is used takes memory.
    pub callback_stack_bytes: u64,
    /// Experimental: keeps the log on a file system of your own, instead of in a directory. It
    /// requires `checkpoint_store`. See `docs/guides/log-file-system.md`.
    pub log_file_system: Option<LogFileSystem>,
}

impl NodeOptions {
    /// Takes the required options, and uses defaults for all others.
    pub fn new(
        cluster: impl Into<String>,
        node_id: NodeId,
        directory: impl Into<PathBuf>,
    ) -> NodeOptions {
        let cluster = cluster.into();
        let directory = directory.into();
        NodeOptions { cluster, node_id, directory, ..NodeOptions::default() }
    }

    /// Sets `listen_address`.
    pub fn with_listen_address(self, address: impl Into<String>) -> NodeOptions {
        NodeOptions { listen_address: address.into(), ..self }
    }

    /// Encrypts and authenticates the node's connections. Replaces earlier credentials.
    ///
    /// Other languages and error messages name the parts: `cluster_key`, `certificate`,
    /// `private_key` and `authorities`. [`Node::open`](crate::Node::open) refuses empty ones.
    pub fn with_credentials(self, credentials: Credentials) -> NodeOptions {
        let (cluster_key, certificate, private_key, authorities) = match credentials {
            Credentials::ClusterKey(keys) => (keys, String::new(), String::new(), String::new()),
            Credentials::Certificate { certificate, private_key, authorities } => {
                (String::new(), certificate, private_key, authorities)
            }
        };
        // Empty fields would mean plain connections. An empty key in the list is an error instead.
        let parts = [&cluster_key, &certificate, &private_key, &authorities];
        let is_empty = parts.iter().all(|part| part.is_empty());
        let cluster_keys = if is_empty { vec![String::new()] } else { Vec::new() };
        NodeOptions { cluster_key, certificate, private_key, authorities, cluster_keys, ..self }
    }
}

/// Keys must not appear in logs, so this shows only what identifies the node.
impl fmt::Debug for NodeOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeOptions")
            .field("cluster", &redacted(&self.cluster))
            .field("node_id", &self.node_id)
            .field("directory", &redacted(self.directory.to_string_lossy()))
            .field("listen_address", &redacted(&self.listen_address))
            .finish_non_exhaustive()
    }
}

impl Default for NodeOptions {
    fn default() -> NodeOptions {
        NodeOptions {
            cluster: String::new(),
            node_id: 0,
            directory: PathBuf::new(),
            snapshot_directory: None,
            listen_address: "127.0.0.1:0".to_string(),
            advertised_address: String::new(),
            tick_ms: 100,
            election_ticks: 10,
            heartbeat_ticks: 1,
            apply_threads: 2,
            segment_bytes: 64 << 20,
            segments_max: 8,
            free_bytes_min: 64 << 20,
            insecure_transport: false,
            snapshot_storage: None,
            snapshot_send_bytes_per_second: 0,
            snapshot_receive_bytes_per_second: 0,
            log_directory: None,
            cluster_key: String::new(),
            certificate: String::new(),
            private_key: String::new(),
            authorities: String::new(),
            certificate_name: String::new(),
            cluster_keys: Vec::new(),
            checkpoint_store: None,
            snapshot_transfers_max: 8,
            connector: None,
            memory_bytes_max: 2 << 30,
            clients_max: 0,
            snapshot_compression: false,
            zone: String::new(),
            callback_stack_bytes: 8 << 20,
            log_file_system: None,
        }
    }
}

/// One of the members that form a group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct InitialMember {
    /// The node's id.
    pub node_id: NodeId,
    /// The address that the node advertises.
    pub address: String,
}

impl InitialMember {
    /// The node with this id, at the address that it advertises.
    pub fn new(node_id: NodeId, address: impl Into<String>) -> InitialMember {
        InitialMember { node_id, address: address.into() }
    }
}

/// The options of a group on one node. Set `group_id`, and set `initial_members` to form a new
/// group; all others have defaults.
#[derive(Clone)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct GroupOptions {
    /// The group's id within the cluster.
    pub group_id: GroupId,
    /// The members that form the group. Give each of them the same full list, in any order, at
    /// every start. The group serves no calls until all of them have started. Once it has formed,
    /// its membership comes from the data directory, and this list only supplies addresses.
    ///
    /// With an empty list, the group resumes from the data directory, or waits until another member
    /// adds this node. A list of one member is for a group that stays on one node: the group
    /// refuses further members, and does not start if it has any. To grow such a group, start it
    /// without a list.
    pub initial_members: Vec<InitialMember>,
    /// The maximum size of a proposal, and of an effect of `evaluate` together with its results.
    pub proposal_bytes_max: u64,
    /// How many bytes of this node's proposals may be pending. Above that, calls fail with
    /// [`Code::Busy`]. Below it, they wait in a queue while the group is overloaded.
    pub pending_bytes_max: u64,
    /// How many calls of this node may be pending: proposals, reads and others. Above that, calls
    /// fail with [`Code::Busy`].
    pub pending_count_max: u64,
    /// How many bytes of committed entries may wait to be applied on the leader. Above that,
    /// proposals wait.
    pub unapplied_bytes_max: u64,
    /// How many bytes of entries the leader may send to a member before the member acknowledges
    /// them.
    pub inflight_bytes_max: u64,
    /// How many bytes of entries are kept in memory, for followers and for the state machine.
    pub entry_cache_bytes: u64,
    /// An automatic snapshot is taken after this many entries. 0 means that the entry count never
    /// triggers one. At its default, this limit also waits until the log is as large as the last
    /// snapshot, as long as the node has room for that log.
    pub snapshot_entries: u64,
    /// An automatic snapshot is taken after this many bytes of log. It comes sooner if that is more
    /// than a quarter of the journal (`segment_bytes` times `segments_max`), if the disk is small,
    /// or if the logs of all groups together grow too large. 0 means that the size of the log never
    /// triggers one. At its default, this limit also waits until the log is as large as the last
    /// snapshot, as long as the node has room for that log.
    pub snapshot_log_bytes: u64,
    /// How many entries stay in the log after a snapshot covers them, so that a slightly lagging
    /// follower needs no snapshot. Fewer stay if they exceed `snapshot_log_bytes`, or if the logs
    /// of all groups together grow too large.
    pub retained_entries: u64,
    /// The default timeout of proposals, reads, membership changes and the calls of a store.
    pub proposal_timeout_ms: u64,
    /// An idempotency key of a proposal is kept for at least this long. The leader's value holds
    /// for all members. A store has limits of its own.
    pub idempotency_window_ms: u64,
    /// How many idempotency keys the group keeps, at about 128 bytes of memory each. Above that,
    /// new keys fail with [`Code::QuotaExceeded`]. Generated keys count one for each call that a
    /// process has had in flight at once. The leader's value holds for all members.
    pub idempotency_keys_max: u64,
    /// How long the state machine or the storage may keep a snapshot waiting without progress.
    /// After that, a save counts as failed, and a transfer is retried and resumes where it stopped.
    /// A snapshot that makes progress has no time limit.
    pub snapshot_transfer_timeout_ms: u64,
    /// How long `restore_snapshot` may run without reading from the snapshot. After that, the group
    /// stops on this node with [`Code::RestoreFailed`]. A restore that keeps reading has no time
    /// limit.
    pub snapshot_restore_timeout_ms: u64,
    /// The leader transfers leadership to the member with the highest priority, once that member is
    /// healthy and has caught up. The target of a requested transfer keeps the leadership, whatever
    /// its priority.
    pub priority: i64,
    /// A new group begins with the newest backup in this archive, which may be of another cluster.
    /// Give it to all initial members. It is ignored once the group exists, or if the newest backup
    /// in `backup_to` is a different one. To restore a group from its own `backup_to`, use `raftctl
    /// restore` instead.
    pub restore_from: Option<Arc<dyn Storage>>,
    /// An automatic snapshot is taken when the last one is this old and entries have been applied
    /// since. 0 means that age never triggers one. Whatever the trigger, automatic snapshots that
    /// block `apply` take at most a tenth of the time, as long as the log has room.
    pub snapshot_interval_ms: u64,
    /// How often the members compare their states, if entries have been applied since the last
    /// comparison. 0 means never. Use it only if equal states produce identical snapshots, which is
    /// not true of an unordered map. Each member writes its state as for a snapshot, and only the
    /// hash is kept. If saving blocks `apply`, comparisons take at most a tenth of the time. Set
    /// the same value on all members.
    pub state_comparison_interval_ms: u64,
    /// For on-disk state machines only: before this member receives a snapshot, it saves its
    /// current state, so that only the differences are transferred. This pays off if the network is
    /// slower than the disk, and needs space for the old state in the snapshot directory.
    pub snapshot_reuse_state: bool,
    /// Requires an operator to replace a member whose data directory was emptied. Otherwise, if
    /// connections are authenticated (`cluster_key` or `certificate`), the group readmits the node
    /// as a new member, which receives the state and then replaces the old member as a voter.
    pub refuse_emptied_nodes: bool,
    /// If the leader has not heard from a voter for this long, a learner that has caught up
    /// replaces it. The voter is demoted to a learner, and serves as a standby when it returns. 0
    /// means never.
    pub standby_after_ms: u64,
    /// Application-defined text that all members of the group can read, such as the address of an
    /// HTTP server, so that a follower can redirect clients to the leader. At most 256 bytes.
    pub member_text: String,
    /// The newest version that this state machine supports. The active version rises once all
    /// members support it, at the same index on all of them, and `apply` sees it with each entry.
    /// This allows a rolling upgrade that enables new behaviour only when all members are ready. A
    /// member that does not support the active version is refused.
    pub machine_version: u64,
    /// The leader backs up the group to this archive every `backup_interval_ms`, and every member
    /// reports whether the backups arrive there. Give all members the same archive, and the same
    /// options for it. Several groups of a cluster may share an archive. It is a path,
    /// s3://bucket/prefix, or a storage of your own.
    ///
    /// A new group does not form while the archive has backups of it, or cannot be read. It waits
    /// for `raftctl restore` or `raftctl start-empty`.
    pub backup_to: Option<Arc<dyn Storage>>,
    /// How often the entries that were applied since the last backup are added to `backup_to`. If
    /// all disks are lost, so are the writes of about this long.
    pub backup_interval_ms: u64,
    /// At least this many of the newest backups stay in `backup_to`, full ones and increments
    /// alike. A chain is removed when a later one has been verified, and neither this option nor
    /// `retained_backup_days` nor `backup_retention_ms` keeps any of its backups. If all three are
    /// 0, all chains stay. So do those from before a restore, a recovery or a deletion.
    pub retained_backups: u64,
    /// The last backup of each day (UTC) stays in `backup_to`, for this many of the most recent
    /// days that have one.
    pub retained_backup_days: u64,
    /// The group stays restorable to any point within this time before its newest backup, even if
    /// a clock jumps. It is 0, or at least `backup_interval_ms`.
    pub backup_retention_ms: u64,
    /// Encrypts and authenticates the group's backups. `raftctl backup-key` generates a key. Older
    /// keys may follow it, separated by spaces, and serve only for reading. Without the key, no
    /// backup can be restored.
    pub backup_key: String,
    /// Experimental, and for a store only: keeps its keys in a file in this directory, instead of
    /// in memory. The directory is created if it does not exist. Members may differ in this option,
    /// but one that has joined its group must be emptied before it adds or drops it.
    pub store_directory: Option<PathBuf>,
    /// How much of that file a store keeps in its own memory. The system caches the rest.
    pub store_cache_bytes: u64,
    /// Experimental: this member is a witness, which votes and keeps the log. Its state machine is
    /// never called, and it serves no proposals or reads. A group with a witness needs two full
    /// voters. A member that has joined its group must be emptied before it changes this option.
    pub witness: bool,
    /// The addresses of some members, which need `clients_max`. If this node is no member when the
    /// group starts on it, it asks them to add it, as an admin client. It does so even if it was
    /// removed. It never forms a group in this way.
    pub join: Vec<String>,
    /// With `join`, the node becomes a voter if the group has fewer than this many. Otherwise it
    /// is a learner, until it takes the vote of a voter that stops or stays silent, which is then
    /// removed. With 0, it never takes a vote.
    pub join_voters: u64,
    /// The client key for `join`, with the role admin, or the path of a file that has it. By
    /// default, one is derived from `cluster_key`.
    pub join_key: String,
    /// Experimental: how long one call of `evaluate` may take. After that, its requests fail with
    /// [`Code::EvaluateFailed`], and the leader hands over.
    pub evaluate_timeout_ms: u64,
}

/// Keys must not appear in logs, so this shows only what identifies the group.
impl fmt::Debug for GroupOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupOptions")
            .field("group_id", &self.group_id)
            .field("initial_members", &self.initial_members)
            .finish_non_exhaustive()
    }
}

impl GroupOptions {
    /// The default options of the group with this id.
    pub fn new(group_id: GroupId) -> GroupOptions {
        GroupOptions { group_id, ..GroupOptions::default() }
    }

    /// Sets `initial_members`, from pairs of a node id and an address.
    pub fn with_initial_members(
        self,
        members: impl IntoIterator<Item = (NodeId, impl Into<String>)>,
    ) -> GroupOptions {
        let members = members.into_iter().map(|(id, address)| InitialMember::new(id, address));
        GroupOptions { initial_members: members.collect(), ..self }
    }
}

impl Default for GroupOptions {
    fn default() -> GroupOptions {
        GroupOptions {
            group_id: 0,
            initial_members: Vec::new(),
            proposal_bytes_max: 8 << 20,
            pending_bytes_max: 256 << 20,
            pending_count_max: 1 << 20,
            unapplied_bytes_max: 256 << 20,
            inflight_bytes_max: 16 << 20,
            entry_cache_bytes: 32 << 20,
            snapshot_entries: SNAPSHOT_ENTRIES_DEFAULT,
            snapshot_log_bytes: SNAPSHOT_LOG_BYTES_DEFAULT,
            retained_entries: 10_000,
            proposal_timeout_ms: 10_000,
            idempotency_window_ms: 600_000,
            idempotency_keys_max: 2_000_000,
            snapshot_transfer_timeout_ms: 600_000,
            snapshot_restore_timeout_ms: 600_000,
            priority: 0,
            restore_from: None,
            snapshot_interval_ms: 0,
            state_comparison_interval_ms: 0,
            snapshot_reuse_state: false,
            refuse_emptied_nodes: false,
            standby_after_ms: 0,
            member_text: String::new(),
            machine_version: 0,
            backup_to: None,
            backup_interval_ms: 60_000,
            retained_backups: 0,
            retained_backup_days: 0,
            backup_retention_ms: 0,
            backup_key: String::new(),
            store_directory: None,
            store_cache_bytes: 16 << 20,
            witness: false,
            join: Vec::new(),
            join_voters: 3,
            join_key: String::new(),
            evaluate_timeout_ms: 5_000,
        }
    }
}

/// The options that every program must set. The generator reads this list: languages with
/// constructors take these options as arguments of the constructor.
#[allow(dead_code)]
const REQUIRED: &[&str] = &["cluster", "node_id", "directory", "group_id"];

/// Generates `check_ranges`, which refuses a number outside its range. The generator reads the same
/// table.
macro_rules! ranges {
    ($options:ident { $($name:ident: $range:expr,)* }) => {
        impl $options {
            fn check_ranges(&self) -> Result<()> {
                $(in_range(stringify!($name), self.$name, $range)?;)*
                Ok(())
            }
        }
    };
}

// An option that is not listed here may have any value.
ranges!(NodeOptions {
    node_id: 1..=ID_MAX,
    tick_ms: 1..=60_000,
    election_ticks: 2..=100_000,
    heartbeat_ticks: 1..=10_000,
    apply_threads: 1..=1024,
    segment_bytes: 1 << 20..=1 << 30,
    segments_max: 2..=4096,
    snapshot_transfers_max: 1..=256,
    memory_bytes_max: 1 << 20..=1 << 50,
    clients_max: 0..=65_536,
    callback_stack_bytes: 8 << 20..=1 << 30,
});

ranges!(GroupOptions {
    group_id: 1..=ID_MAX,
    proposal_bytes_max: 1..=PROPOSAL_BYTES_LIMIT,
    pending_bytes_max: 1..=1 << 40,
    pending_count_max: 1..=1 << 32,
    inflight_bytes_max: 1 << 16..=1 << 40,
    proposal_timeout_ms: 1..=DAY_MS,
    idempotency_window_ms: 1_000..=YEAR_MS,
    idempotency_keys_max: 1..=1 << 24,
    snapshot_transfer_timeout_ms: 1..=YEAR_MS,
    snapshot_restore_timeout_ms: 1..=YEAR_MS,
    machine_version: 0..=MACHINE_VERSION_MAX,
    backup_interval_ms: 1..=YEAR_MS,
    retained_backups: 0..=100_000,
    retained_backup_days: 0..=100_000,
    store_cache_bytes: 1 << 20..=1 << 40,
    join_voters: 0..=64,
    evaluate_timeout_ms: 1..=DAY_MS,
});

pub(crate) const SNAPSHOT_ENTRIES_DEFAULT: u64 = 100_000;
pub(crate) const SNAPSHOT_LOG_BYTES_DEFAULT: u64 = 128 << 20;
const ID_MAX: u64 = (1 << 62) - 1;
/// The largest `proposal_bytes_max`: a frame must hold an entry.
const PROPOSAL_BYTES_LIMIT: u64 = 32 << 20;
const DAY_MS: u64 = 86_400_000;
/// Long enough to mean forever, and short enough that a deadline never overflows the clock.
const YEAR_MS: u64 = 365 * DAY_MS;
const MACHINE_VERSION_MAX: u64 = (1 << 32) - 1;
/// The longest `member_text`: each membership change carries the texts of all members.
pub(crate) const MEMBER_TEXT_BYTES_MAX: usize = 256;
/// The longest `zone`: each heartbeat between two nodes carries it.
pub(crate) const ZONE_BYTES_MAX: usize = 64;
/// A witness sends entries only while it leads, and applies none.
const WITNESS_CACHE_BYTES_MAX: u64 = 1 << 20;
/// The maximum number of initial members of a group.
const MEMBERS_MAX: usize = 64;
/// However long the election timeout is, a silent connection is closed after this time.
const HANDSHAKE_TIMEOUT_MAX: Duration = Duration::from_secs(30);

impl NodeOptions {
    pub(crate) fn election_timeout(&self) -> Duration {
        Duration::from_millis(self.tick_ms * self.election_ticks)
    }

    internal! {
        /// Unless it has an address, the node gets its own in `initial_members`.
        fn listen_as_member(&mut self, group: &GroupOptions) {
            let own = group.initial_members.iter().find(|member| member.node_id == self.node_id);
            let is_unset = self.listen_address == NodeOptions::default().listen_address
                && self.advertised_address.is_empty();
            if let (Some(own), true) = (own, is_unset) {
                self.listen_address = own.address.clone();
                if !own.address.ends_with(":0") {
                    self.advertised_address = own.address.clone();
                }
            }
        }
    }

    /// The handshake timeout of a new connection. A long election timeout indicates slow links or
    /// hosts, whose nodes would never connect if the handshake always timed out.
    pub(crate) fn handshake_timeout(&self, min: Duration) -> Duration {
        self.election_timeout().clamp(min, HANDSHAKE_TIMEOUT_MAX)
    }

    /// Returns an error if these options are invalid. Its message says how to correct them.
    pub fn check(&self) -> Result<()> {
        self.check_ranges()?;
        if self.directory.as_os_str().is_empty() {
            return Err(invalid("`directory` is empty: name the node's data directory"));
        }
        // These are shown in logs and metrics, and the names also to strangers.
        for (option, value) in [
            ("cluster", &*self.cluster),
            ("certificate_name", &self.certificate_name),
            ("zone", &self.zone),
            ("directory", &self.directory.to_string_lossy()),
        ] {
            if contains_key(value) {
                return Err(invalid(format!(
                    "`{option}` contains a key, which would not stay secret"
                )));
            }
        }
        if self.zone.len() > ZONE_BYTES_MAX || self.zone.contains(char::is_control) {
            return Err(invalid(format!(
                "`zone` may have {ZONE_BYTES_MAX} bytes, and no control characters"
            )));
        }
        if self.heartbeat_ticks >= self.election_ticks {
            return Err(invalid(format!(
                "`heartbeat_ticks` is {}, but must be less than `election_ticks`, which is {}: a follower that hears \
                 no heartbeat in time campaigns",
                self.heartbeat_ticks, self.election_ticks
            )));
        }
        if self.credentials()?.is_none() && self.connector.is_some() {
            return Err(invalid(
                "`connector` requires `cluster_key` or `certificate`: the library cannot tell who \
                 else can reach the connections that it supplies",
            ));
        }
        if self.listen_address == NO_ADDRESS
            && (self.connector.is_none() || self.advertised_address.is_empty())
        {
            return Err(invalid(
                "`listen_address` is \"none\", which needs `connector` and `advertised_address`",
            ));
        }
        self.check_log_place()?;
        match self.advertised_address.as_str() {
            "" => Ok(()),
            address => check_dialable(address),
        }
    }
}

impl NodeOptions {
    /// The node's credentials; `None` if its connections are unencrypted.
    ///
    /// **Errors**: `InvalidArgument` if the options conflict, or one of `cluster_keys` is not a
    /// valid key.
    pub fn credentials(&self) -> Result<Option<Credentials>> {
        if !self.cluster_keys.is_empty() {
            return self.credentials_of_cluster_keys().map(Some);
        }
        let parts = [&self.cluster_key, &self.certificate, &self.private_key, &self.authorities];
        if parts.iter().all(|part| part.is_empty()) {
            return Ok(None);
        }
        if self.insecure_transport {
            return Err(invalid(
                "`insecure_transport` is set beside `cluster_key` or `certificate`, but \
                 connections are either plain or protected: remove one of them, the same one on \
                 all nodes",
            ));
        }
        let [cluster_key, certificate, private_key, authorities] = parts.map(String::clone);
        Credentials::new(cluster_key, certificate, private_key, authorities).map(Some)
    }

    pub(crate) fn check_log_place(&self) -> Result<()> {
        if self.log_file_system.is_some() && self.checkpoint_store.is_none() {
            return Err(invalid(
                "`log_file_system` needs a `checkpoint_store`, because sled needs a real directory",
            ));
        }
        if self.log_file_system.is_some() && self.log_directory.is_some() {
            return Err(invalid("both `log_file_system` and `log_directory` are set: set one"));
        }
        Ok(())
    }

    /// Whether connections are protected. The options have been checked.
    pub(crate) fn has_credentials(&self) -> bool {
        !(self.cluster_key.is_empty()
            && self.cluster_keys.is_empty()
            && self.certificate.is_empty())
    }

    fn credentials_of_cluster_keys(&self) -> Result<Credentials> {
        let others = [
            ("cluster_key", !self.cluster_key.is_empty()),
            ("certificate", !self.certificate.is_empty()),
            ("private_key", !self.private_key.is_empty()),
            ("authorities", !self.authorities.is_empty()),
            ("insecure_transport", self.insecure_transport),
        ];
        if let Some((other, _)) = others.iter().find(|(_, is_set)| *is_set) {
            return Err(invalid(format!(
                "both `cluster_keys` and `{other}` are set: set only one of them"
            )));
        }
        join_cluster_keys(&self.cluster_keys).map(Credentials::ClusterKey)
    }
}

impl GroupOptions {
    /// Returns an error if these options are invalid. Its message says how to correct them.
    pub fn check(&self) -> Result<()> {
        self.check_ranges()?;
        if self.store_directory.as_ref().is_some_and(|path| path.as_os_str().is_empty()) {
            return Err(invalid("`store_directory` is empty: name a directory, or omit it"));
        }
        if self.pending_bytes_max < self.proposal_bytes_max {
            return Err(invalid(format!(
                "`pending_bytes_max` is {}, but must be at least `proposal_bytes_max`, which is {}: else the largest \
                 proposal could never be made",
                self.pending_bytes_max, self.proposal_bytes_max
            )));
        }
        if self.member_text.len() > MEMBER_TEXT_BYTES_MAX {
            return Err(invalid(format!(
                "`member_text` has {} bytes, but may have {MEMBER_TEXT_BYTES_MAX}",
                self.member_text.len()
            )));
        }
        if self.member_text.contains('\0') {
            return Err(invalid("`member_text` has a NUL character, which ends a text in C"));
        }
        BackupKey::parse_list(&self.backup_key)?;
        if (1..self.backup_interval_ms).contains(&self.backup_retention_ms) {
            return Err(invalid(
                "`backup_retention_ms` is below `backup_interval_ms`, and would keep nothing: it \
                 is in milliseconds, and a week is 604800000",
            ));
        }
        if self.witness && self.initial_members.len() == 1 {
            return Err(invalid("a witness needs two full members among the `initial_members`"));
        }
        if !self.join.is_empty() && self.initial_members.len() == 1 {
            return Err(invalid(
                "`initial_members` names one node, whose group takes no others: omit it, or `join`",
            ));
        }
        self.join.iter().try_for_each(|address| check_dialable(address))?;
        self.check_initial_members()
    }

    /// A witness may be given the options of the full members. It ignores those that concern a
    /// state, and supports every version of the state machine.
    pub(crate) fn for_its_kind(self) -> GroupOptions {
        if !self.witness {
            return self;
        }
        GroupOptions {
            entry_cache_bytes: self.entry_cache_bytes.min(WITNESS_CACHE_BYTES_MAX),
            proposal_bytes_max: PROPOSAL_BYTES_LIMIT,
            restore_from: None,
            backup_to: None,
            store_directory: None,
            state_comparison_interval_ms: 0,
            machine_version: MACHINE_VERSION_MAX,
            ..self
        }
    }

    fn check_initial_members(&self) -> Result<()> {
        if self.initial_members.len() > MEMBERS_MAX {
            return Err(invalid(format!(
                "`initial_members` names {} nodes, but a group has at most {MEMBERS_MAX}",
                self.initial_members.len()
            )));
        }
        let mut ids: Vec<NodeId> =
            self.initial_members.iter().map(|member| member.node_id).collect();
        ids.sort_unstable();
        if let Some(pair) = ids.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(invalid(format!("`initial_members` names node {} twice", pair[0])));
        }
        for member in &self.initial_members {
            in_range("node_id", member.node_id, 1..=ID_MAX)
                .map_err(|error| invalid(format!("an initial member's {}", error.message)))?;
            check(&member.address)?;
        }
        Ok(())
    }
}

fn in_range(name: &str, value: u64, range: std::ops::RangeInclusive<u64>) -> Result<()> {
    if range.contains(&value) {
        return Ok(());
    }
    let unit = if name.ends_with("_ms") { " ms" } else { "" };
    let (min, max) = range.into_inner();
    Err(invalid(format!("`{name}` is {value}{unit}, but must be from {min} to {max}{unit}")))
}

fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::NUMBER_LIMIT;

    #[test]
    fn a_length_of_time_that_is_over_at_once_is_refused_by_name() {
        let good = GroupOptions { group_id: 1, ..GroupOptions::default() };
        good.check().expect("the defaults are good");
        for (name, options) in [
            ("proposal_timeout_ms", GroupOptions { proposal_timeout_ms: 0, ..good.clone() }),
            (
                "snapshot_transfer_timeout_ms",
                GroupOptions { snapshot_transfer_timeout_ms: 0, ..good.clone() },
            ),
            (
                "snapshot_restore_timeout_ms",
                GroupOptions { snapshot_restore_timeout_ms: 0, ..good.clone() },
            ),
        ] {
            let error = options.check().expect_err(name);
            assert!(error.message.starts_with(&format!("`{name}` is 0 ms")), "{error}");
        }
    }

    #[test]
    fn cluster_keys_keep_their_order_and_exclude_all_other_credentials() {
        let keys = [(); 2].map(|()| crate::generate_cluster_key().unwrap());
        let good = NodeOptions { cluster_keys: keys.to_vec(), ..NodeOptions::default() };
        assert_eq!(good.credentials().unwrap(), Some(Credentials::ClusterKey(keys.join(" "))));
        for (name, options) in [
            ("cluster_key", NodeOptions { cluster_key: keys[0].clone(), ..good.clone() }),
            ("certificate", NodeOptions { certificate: "a".into(), ..good.clone() }),
            ("private_key", NodeOptions { private_key: "a".into(), ..good.clone() }),
            ("authorities", NodeOptions { authorities: "a".into(), ..good.clone() }),
            ("insecure_transport", NodeOptions { insecure_transport: true, ..good.clone() }),
        ] {
            let error = options.credentials().expect_err(name);
            assert!(error.message.contains(&format!("`cluster_keys` and `{name}`")), "{error}");
        }
    }

    #[test]
    fn credentials_replace_earlier_ones_and_empty_ones_never_mean_plain_connections() {
        let key = Credentials::ClusterKey(crate::generate_cluster_key().unwrap());
        let [certificate, private_key, authorities] = ["a", "b", "c"].map(String::from);
        let certificate = Credentials::Certificate { certificate, private_key, authorities };
        let mut options = NodeOptions::new("cluster", 1, "data");
        for credentials in [key.clone(), certificate, key] {
            options = options.with_credentials(credentials.clone());
            assert_eq!(options.credentials().unwrap(), Some(credentials));
        }
        let empty = options.with_credentials(Credentials::ClusterKey(String::new()));
        assert_eq!(empty.check().unwrap_err().code, Code::InvalidArgument);
    }

    #[test]
    fn an_id_is_a_number_that_the_log_can_hold() {
        assert_eq!(ID_MAX, NUMBER_LIMIT - 1);
    }
}
