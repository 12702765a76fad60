//! Generated from core/src/options/mod.rs by `make generate`: edit that file.

use libraft::{GroupOptions, NodeOptions};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use crate::arguments::{
    boolean, initial_members, number, optional_path, path, pem, require, signed_number, text,
    texts, unknown,
};
use crate::connector::optional_connector;
use crate::storage::optional_storage;

/// Python shows this as the signature of `open`, since its documentation begins with it.
macro_rules! open_signature {
() => {
"open($cls, *, cluster, node_id, directory, snapshot_directory=None, \
        listen_address='127.0.0.1:0', advertised_address='', tick_ms=100, election_ticks=10, \
        heartbeat_ticks=1, apply_threads=2, segment_bytes=67108864, segments_max=8, \
        free_bytes_min=67108864, insecure_transport=False, snapshot_storage=None, \
        snapshot_send_bytes_per_second=0, snapshot_receive_bytes_per_second=0, log_directory=None, \
        cluster_key='', certificate='', private_key='', authorities='', certificate_name='', \
        cluster_keys=(), snapshot_transfers_max=8, connector=None, \
        memory_bytes_max=2147483648)\n--\n"
};
}
pub(crate) use open_signature;

/// The options of `open`, for its documentation.
macro_rules! open_options {
    () => {
        "Args:
    cluster: The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections
        from nodes of other clusters.
    node_id: The id of this node, unique within the cluster. From 1 to 2^62 - 1.
    directory: The data directory. The library creates it if it does not exist. Each
        node needs its own.
    snapshot_directory: The directory for snapshots, for example on another disk. By
        default, snapshots are kept in the data directory.
    listen_address: The address to listen on, as `host:port` or `[ipv6]:port`. With port
        0, the system chooses a free port. By default `127.0.0.1:0`.
    advertised_address: The address that other nodes connect to, if it differs from the
        address that this node listens on.
    tick_ms: The length of a tick. `election_ticks` and `heartbeat_ticks` count these
        ticks. By default 100 ms; from 1 ms to 1 min.
    election_ticks: How many ticks a follower waits for a heartbeat before it starts an
        election. The actual time is random, between this value and twice this value, so
        that followers do not all start elections at once. By default 10; from 2 to 100,000.
    heartbeat_ticks: How many ticks pass between two heartbeats of a leader. Must be
        less than `election_ticks`. By default 1; from 1 to 10,000.
    apply_threads: The number of threads that call state machines that are not quick. If
        callbacks block all of these threads, the library starts more. By default 2; from 1
        to 1,024.
    segment_bytes: The maximum size of a journal segment. The journal holds the log of
        all groups, and a segment is one of its files. Segments are smaller while the log is
        small, and on a small disk. By default 64 MiB; from 1 MiB to 1 GiB.
    segments_max: The journal takes at most this many times `segment_bytes` on the disk.
        When it is full, the library moves the entries that are still needed from the oldest
        segment to the checkpoint store, and reuses the segment. A burst of more than a
        quarter of a segment may exceed the limit until that is done. By default 8; from 2
        to 4,096.
    free_bytes_min: How much free space the log leaves on its disk. On a small disk it
        leaves an eighth of the disk, but at least 36 MiB. Proposals that would use this
        space fail with Code.NO_SPACE. The disk must have at least 64 MiB. By default 64
        MiB.
    insecure_transport: Allows the node to listen on an address that is not loopback
        without `cluster_key` or `certificate`. Then connections are neither encrypted nor
        authenticated: anyone who can reach the port can read and change the data. By
        default False.
    snapshot_storage: The storage for snapshots, instead of `snapshot_directory`: a
        database, a bucket, or any other storage that you implement. Nodes may share a
        storage, since each uses its own object names.
    snapshot_send_bytes_per_second: How many bytes of snapshots per second this node may
        send, to all members together. 0 means no limit. By default 0.
    snapshot_receive_bytes_per_second: How many bytes of snapshots per second this node
        may receive. 0 means no limit. By default 0.
    log_directory: The directory for the log, for example on a faster disk. By default,
        the log is kept in the data directory. To move it, stop the node, and move (do not
        copy) the folder `log` of the data directory.
    cluster_key: The secret that all nodes of the cluster share. With it, connections
        between nodes are encrypted, and only nodes that have it can connect. `raftctl
        cluster-key` generates one. To change the key while the cluster runs, see
        `cluster_keys`. The value may also list several keys, separated by spaces.
    certificate: An alternative to `cluster_key`: this node's certificate, issued by
        your own certificate authority. This is the path of a PEM file, or its content. Set
        `private_key` and `authorities` too.
    private_key: The private key of `certificate`: the path of a PEM file, or its
        content.
    authorities: The certificate authorities whose certificates this node accepts: the
        path of a PEM file, or its content.
    certificate_name: How certificates name the nodes of this cluster: a URI with
        `{node_id}` as a placeholder for the node's id, for example
        `spiffe://example.org/database/{node_id}`. By default it is
        `libraft://{cluster}/node/{node_id}`.
    cluster_keys: Replaces `cluster_key` during key rotation: up to 16 keys. The node
        authenticates with the first, and accepts nodes that have any of them.
    snapshot_transfers_max: How many snapshots this node sends at a time, and how many
        it receives. Each takes a thread and up to 64 MiB, and each that an on-disk state
        machine sends holds a view of its state. One peer gets at most half of them, or
        three quarters for groups that need it for their quorum. By default 8; from 1 to
        256.
    connector: Opens all connections to other nodes, for example through a proxy or the
        port of an HTTP server. It gets a node's id and address, and returns a connected
        socket. It requires `cluster_key` or `certificate`. See `docs/connections.md`.
    memory_bytes_max: The limit on the entry caches, pending proposals and unapplied
        entries of all groups together. A quarter is for this node's pending proposals, and
        a thirty-second for caches. A group may hold half of what the others leave, within
        its own limits, so a busy one does not starve a quiet one. By default 2 GiB; from 1
        MiB to 1,024 TiB."
    };
}
pub(crate) use open_options;

/// The keyword arguments of `Node.open`.
pub fn node_options(py: Python<'_>, keywords: Option<&Bound<'_, PyDict>>) -> PyResult<NodeOptions> {
    require(py, keywords, "Node.open", &["cluster", "node_id", "directory"])?;
    let mut options = NodeOptions::default();
    for (name, value) in keywords.into_iter().flatten() {
        let name = name.cast::<PyString>()?.to_string();
        let what = format!("`{name}`");
        match name.as_str() {
            "cluster" => options.cluster = text(&value, &what)?,
            "node_id" => options.node_id = number(&value, &what)?,
            "directory" => options.directory = path(&value, &what)?,
            "snapshot_directory" => options.snapshot_directory = optional_path(&value, &what)?,
            "listen_address" => options.listen_address = text(&value, &what)?,
            "advertised_address" => options.advertised_address = text(&value, &what)?,
            "tick_ms" => options.tick_ms = number(&value, &what)?,
            "election_ticks" => options.election_ticks = number(&value, &what)?,
            "heartbeat_ticks" => options.heartbeat_ticks = number(&value, &what)?,
            "apply_threads" => options.apply_threads = number(&value, &what)?,
            "segment_bytes" => options.segment_bytes = number(&value, &what)?,
            "segments_max" => options.segments_max = number(&value, &what)?,
            "free_bytes_min" => options.free_bytes_min = number(&value, &what)?,
            "insecure_transport" => options.insecure_transport = boolean(&value, &what)?,
            "snapshot_storage" => options.snapshot_storage = optional_storage(&value, &what)?,
            "snapshot_send_bytes_per_second" => {
                options.snapshot_send_bytes_per_second = number(&value, &what)?
            }
            "snapshot_receive_bytes_per_second" => {
                options.snapshot_receive_bytes_per_second = number(&value, &what)?
            }
            "log_directory" => options.log_directory = optional_path(&value, &what)?,
            "cluster_key" => options.cluster_key = text(&value, &what)?,
            "certificate" => options.certificate = pem(&value, &what)?,
            "private_key" => options.private_key = pem(&value, &what)?,
            "authorities" => options.authorities = pem(&value, &what)?,
            "certificate_name" => options.certificate_name = text(&value, &what)?,
            "cluster_keys" => options.cluster_keys = texts(&value, &what)?,
            "snapshot_transfers_max" => options.snapshot_transfers_max = number(&value, &what)?,
            "connector" => options.connector = optional_connector(&value, &what)?,
            "memory_bytes_max" => options.memory_bytes_max = number(&value, &what)?,
            _ => return Err(unknown(py, "Node.open", &name)),
        }
    }
    Ok(options)
}

/// Python shows this as the signature of `start_group`, since its documentation begins with it.
macro_rules! start_group_signature {
() => {
"start_group($self, group_id, machine, *, initial_members={}, proposal_bytes_max=8388608, \
        pending_bytes_max=268435456, pending_count_max=1048576, unapplied_bytes_max=268435456, \
        inflight_bytes_max=16777216, entry_cache_bytes=33554432, snapshot_entries=100000, \
        snapshot_log_bytes=134217728, retained_entries=10000, proposal_timeout_ms=10000, \
        snapshot_transfer_timeout_ms=600000, snapshot_restore_timeout_ms=600000, priority=0, \
        restore_from=None, restore_index=0, snapshot_interval_ms=0, \
        state_comparison_interval_ms=0, snapshot_reuse_state=False, refuse_emptied_nodes=False, \
        standby_after_ms=0, member_text='', machine_version=0, backup_to=None, \
        backup_interval_ms=3600000, retained_backups=0, retained_backup_days=0)\n--\n"
};
}
pub(crate) use start_group_signature;

/// The options of `start_group`, for its documentation.
macro_rules! start_group_options {
    () => {
        "Args:
    group_id: The group's id within the cluster. From 1 to 2^62 - 1.
    machine: The state machine: an object of a subclass of StateMachine,
        ConcurrentStateMachine or OnDiskStateMachine.
    initial_members: The members that form the group. Give each of them the same full
        list, in any order, at every start. The group serves no calls until all of them have
        started. A single-member list is for a group that stays on one node: it refuses
        further members, and a group that has other members does not start with it. To grow
        such a group, start it without a list. With an empty list, the group resumes from
        the data directory, or waits until another member adds this node. Once the group has
        formed, its membership comes from the data directory, and this list only helps to
        locate the members. This way, all nodes can move to new addresses at the same time.
    proposal_bytes_max: The maximum size of a proposal. By default 8 MiB; from 1 byte to
        32 MiB.
    pending_bytes_max: How many bytes of this node's proposals may be pending. Above
        that, calls fail with Code.BUSY. Below it, they wait in a queue while the group is
        overloaded. By default 256 MiB; from 1 byte to 1 TiB.
    pending_count_max: How many calls of this node may be pending: proposals, reads and
        others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
        4,294,967,296.
    unapplied_bytes_max: How many bytes of committed entries may wait to be applied on
        the leader. Above that, proposals wait. By default 256 MiB.
    inflight_bytes_max: How many bytes of entries the leader may send to a member before
        the member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
    entry_cache_bytes: How many bytes of entries are kept in memory, for followers and
        for the state machine. By default 32 MiB.
    snapshot_entries: An automatic snapshot is taken after this many entries. 0 means
        that the entry count never triggers one. By default 100,000.
    snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. The
        limit is at most a quarter of the journal (`segment_bytes` times `segments_max`),
        and less on a small disk. 0 means that the size of the log never triggers one. By
        default 128 MiB.
    retained_entries: How many entries stay in the log after a snapshot covers them, so
        that a slightly lagging follower needs no snapshot. Their size is limited to
        `snapshot_log_bytes`. By default 10,000.
    proposal_timeout_ms: How long a proposal or a read may be pending before it fails
        with Code.TIMEOUT. A membership change has the same timeout, which is paused while
        new voters catch up. By default 10 s; from 1 ms to 1 day.
    snapshot_transfer_timeout_ms: How long a snapshot transfer to another member may
        make no progress. After that, the transfer is retried, and resumes where it stopped.
        A transfer that makes progress has no time limit. A snapshot into the node's own
        storage counts as failed while its save or `sync` has made no progress for this
        long. By default 10 min; from 1 ms to 365 days.
    snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading
        from the snapshot. After that, the group stops on this node with
        Code.RESTORE_FAILED. A restore that keeps reading has no time limit. By default 10
        min; from 1 ms to 365 days.
    priority: The leader transfers leadership to the member with the highest priority,
        as soon as that member is healthy and has caught up, and no snapshot is being sent.
        If it has repeatedly failed to supply other members, the leader first waits for up
        to 64 election timeouts. The target of a requested transfer keeps the leadership,
        whatever its priority. By default 0.
    restore_from: A new group starts from a backup in this archive. Give all initial
        members the same backup: a member with a different backup, or none, is refused.
        Members that are added later receive the state from the group. Ignored if the data
        directory already holds the group.
    restore_index: The index of the backup in `restore_from`. 0 means the newest one. By
        default 0.
    snapshot_interval_ms: An automatic snapshot is taken when the last one is this old
        and entries have been applied since. 0 means that age never triggers one. Whatever
        the trigger, automatic snapshots that block `apply` take at most a tenth of the
        time, as long as the log has room. By default 0.
    state_comparison_interval_ms: How often the members compare their states, if entries
        have been applied since the last comparison. 0 means never. Use it only if equal
        states produce identical snapshots, which is not true of an unordered map. Each
        member writes its state as for a snapshot, and only the hash is kept. If saving
        blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
        all members. By default 0.
    snapshot_reuse_state: For on-disk state machines only: before this member receives a
        snapshot, it saves its current state, so that only the differences are transferred.
        This pays off if the network is slower than the disk, and needs space for the old
        state in the snapshot directory. By default False.
    refuse_emptied_nodes: Requires an operator to replace a member whose data directory
        was emptied. Otherwise, if connections are authenticated (`cluster_key` or
        `certificate`), the group readmits the node as a new member, which receives the
        state and then replaces the old member as a voter. By default False.
    standby_after_ms: If the leader has not heard from a voter for this long, a learner
        that has caught up replaces it. The voter is demoted to a learner, and serves as a
        standby when it returns. 0 means never. By default 0.
    member_text: Application-defined text that all members of the group can read, such
        as the address of an HTTP server, so that a follower can redirect clients to the
        leader. At most 256 bytes.
    machine_version: The newest version that this state machine supports. The active
        version rises once all members support it, at the same index on all of them, and
        `apply` sees it with each entry. This allows a rolling upgrade that enables new
        behaviour only when all members are ready. A member that does not support the active
        version is refused. By default 0; from 0 to 4,294,967,295.
    backup_to: The leader backs up the group to this archive every `backup_interval_ms`,
        and verifies each backup. Give all members the same archive, and the same options
        for it. Several groups of a cluster may share an archive.
    backup_interval_ms: How often the group is backed up to `backup_to`. Nothing is
        added while the state does not change. By default 60 min; from 1 ms to 365 days.
    retained_backups: How many of the newest backups stay in `backup_to`. Older ones are
        removed once a newer one has been verified, unless `retained_backup_days` keeps
        them. Backups of other formations of the group are never removed. If both options
        are 0, all backups stay. By default 0; from 0 to 100,000.
    retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for
        this many of the most recent days that have one. By default 0; from 0 to 100,000."
    };
}
pub(crate) use start_group_options;

/// The keyword arguments of `Node.start_group`.
pub fn group_options(
    py: Python<'_>,
    keywords: Option<&Bound<'_, PyDict>>,
) -> PyResult<GroupOptions> {
    let mut options = GroupOptions::default();
    for (name, value) in keywords.into_iter().flatten() {
        let name = name.cast::<PyString>()?.to_string();
        let what = format!("`{name}`");
        match name.as_str() {
            "initial_members" => options.initial_members = initial_members(&value, &what)?,
            "proposal_bytes_max" => options.proposal_bytes_max = number(&value, &what)?,
            "pending_bytes_max" => options.pending_bytes_max = number(&value, &what)?,
            "pending_count_max" => options.pending_count_max = number(&value, &what)?,
            "unapplied_bytes_max" => options.unapplied_bytes_max = number(&value, &what)?,
            "inflight_bytes_max" => options.inflight_bytes_max = number(&value, &what)?,
            "entry_cache_bytes" => options.entry_cache_bytes = number(&value, &what)?,
            "snapshot_entries" => options.snapshot_entries = number(&value, &what)?,
            "snapshot_log_bytes" => options.snapshot_log_bytes = number(&value, &what)?,
            "retained_entries" => options.retained_entries = number(&value, &what)?,
            "proposal_timeout_ms" => options.proposal_timeout_ms = number(&value, &what)?,
            "snapshot_transfer_timeout_ms" => {
                options.snapshot_transfer_timeout_ms = number(&value, &what)?
            }
            "snapshot_restore_timeout_ms" => {
                options.snapshot_restore_timeout_ms = number(&value, &what)?
            }
            "priority" => options.priority = signed_number(&value, &what)?,
            "restore_from" => options.restore_from = optional_storage(&value, &what)?,
            "restore_index" => options.restore_index = number(&value, &what)?,
            "snapshot_interval_ms" => options.snapshot_interval_ms = number(&value, &what)?,
            "state_comparison_interval_ms" => {
                options.state_comparison_interval_ms = number(&value, &what)?
            }
            "snapshot_reuse_state" => options.snapshot_reuse_state = boolean(&value, &what)?,
            "refuse_emptied_nodes" => options.refuse_emptied_nodes = boolean(&value, &what)?,
            "standby_after_ms" => options.standby_after_ms = number(&value, &what)?,
            "member_text" => options.member_text = text(&value, &what)?,
            "machine_version" => options.machine_version = number(&value, &what)?,
            "backup_to" => options.backup_to = optional_storage(&value, &what)?,
            "backup_interval_ms" => options.backup_interval_ms = number(&value, &what)?,
            "retained_backups" => options.retained_backups = number(&value, &what)?,
            "retained_backup_days" => options.retained_backup_days = number(&value, &what)?,
            _ => return Err(unknown(py, "Node.start_group", &name)),
        }
    }
    Ok(options)
}
