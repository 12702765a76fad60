// Generated from core/src/options/mod.rs by `make generate`: edit that file.
#ifndef LIBRAFT_OPTIONS_HPP
#define LIBRAFT_OPTIONS_HPP

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "checkpoint_store.hpp"
#include "connector.hpp"
#include "convert.hpp"
#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// One of the members that form a group.
struct InitialMember {
  /// The node's id.
  std::uint64_t node_id = 0;
  /// The address that the node advertises.
  std::string address;
};

namespace detail {

inline const libraft_node_options &default_node_options() noexcept {
  return defaults<libraft_node_options>(libraft_node_options_init);
}

}  // namespace detail

/// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults.
struct NodeOptions {
  /// The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections from nodes of other
  /// clusters.
  std::string cluster;
  /// The id of this node, unique within the cluster. From 1 to 2^62 - 1.
  std::uint64_t node_id = 0;
  /// The data directory. The library creates it if it does not exist. Each node needs its own.
  std::string directory;
  /// The directory for snapshots, for example on another disk. By default, snapshots are kept in
  /// the data directory. Empty by default.
  std::string snapshot_directory;
  /// The address to listen on, as `host:port` or `[ipv6]:port`. With port 0, the system chooses a
  /// free port. Empty, the default, means `127.0.0.1:0`.
  std::string listen_address;
  /// The address that other nodes connect to, if it differs from the address that this node listens
  /// on. Empty by default.
  std::string advertised_address;
  /// The length of a tick. `election_ticks` and `heartbeat_ticks` count these ticks. By default 100
  /// ms; from 1 ms to 1 min.
  std::chrono::milliseconds tick =
      detail::from_milliseconds(detail::default_node_options().tick_ms);
  /// How many ticks a follower waits for a heartbeat before it starts an election. The actual time
  /// is random, between this value and twice this value, so that followers do not all start
  /// elections at once. By default 10; from 2 to 100,000.
  std::uint64_t election_ticks = detail::default_node_options().election_ticks;
  /// How many ticks pass between two heartbeats of a leader. Must be less than `election_ticks`. By
  /// default 1; from 1 to 10,000.
  std::uint64_t heartbeat_ticks = detail::default_node_options().heartbeat_ticks;
  /// The number of threads that call state machines that are not quick. If callbacks block all of
  /// these threads, the library starts more. By default 2; from 1 to 1,024.
  std::uint64_t apply_threads = detail::default_node_options().apply_threads;
  /// The maximum size of a journal segment. The journal holds the log of all groups, and a segment
  /// is one of its files. Segments are smaller while the log is small, and on a small disk. By
  /// default 64 MiB; from 1 MiB to 1 GiB.
  std::uint64_t segment_bytes = detail::default_node_options().segment_bytes;
  /// The journal takes at most this many times `segment_bytes` on the disk. When it is full, the
  /// library moves the entries that are still needed from the oldest segment to the checkpoint
  /// store, and reuses the segment. A burst of more than a quarter of a segment may exceed the
  /// limit until that is done. By default 8; from 2 to 4,096.
  std::uint64_t segments_max = detail::default_node_options().segments_max;
  /// How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
  /// disk, but at least 36 MiB. Proposals that would use this space fail with Code::no_space. The
  /// disk must have at least 64 MiB. By default 64 MiB.
  std::uint64_t free_bytes_min = detail::default_node_options().free_bytes_min;
  /// Allows the node to listen on an address that is not loopback without `cluster_key` or
  /// `certificate`. Then connections are neither encrypted nor authenticated: anyone who can reach
  /// the port can read and change the data. By default false.
  bool insecure_transport = detail::default_node_options().insecure_transport != 0;
  /// The storage for snapshots, instead of `snapshot_directory`: a database, a bucket, or any other
  /// storage that you implement. Nodes may share a storage, since each uses its own object names.
  /// None by default.
  SharedStorage snapshot_storage;
  /// How many bytes of snapshots per second this node may send, to all members together. 0 means no
  /// limit. By default 0.
  std::uint64_t snapshot_send_bytes_per_second =
      detail::default_node_options().snapshot_send_bytes_per_second;
  /// How many bytes of snapshots per second this node may receive. 0 means no limit. By default 0.
  std::uint64_t snapshot_receive_bytes_per_second =
      detail::default_node_options().snapshot_receive_bytes_per_second;
  /// The directory for the log, for example on a faster disk. By default, the log is kept in the
  /// data directory. To move it, stop the node, and move (do not copy) the folder `log` of the data
  /// directory. Empty by default.
  std::string log_directory;
  /// The secret that all nodes of the cluster share. With it, connections between nodes are
  /// encrypted, and only nodes that have it can connect. `raftctl cluster-key` generates one. To
  /// change the key while the cluster runs, see `cluster_keys`. The value may also list several
  /// keys, separated by spaces. Empty by default.
  std::string cluster_key;
  /// An alternative to `cluster_key`: this node's certificate, issued by your own certificate
  /// authority. This is the path of a PEM file, or its content. Set `private_key` and `authorities`
  /// too. Empty by default.
  std::string certificate;
  /// The private key of `certificate`: the path of a PEM file, or its content. Empty by default.
  std::string private_key;
  /// The certificate authorities whose certificates this node accepts: the path of a PEM file, or
  /// its content. Empty by default.
  std::string authorities;
  /// How certificates name the nodes of this cluster: a URI with `{node_id}` as a placeholder for
  /// the node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
  /// `libraft://{cluster}/node/{node_id}`. Empty by default.
  std::string certificate_name;
  /// Replaces `cluster_key` during key rotation: up to 16 keys. The node authenticates with the
  /// first, and accepts nodes that have any of them.
  std::vector<std::string> cluster_keys;
  /// The store for the part of the log that has outlived the journal, instead of sled. Each node
  /// needs its own. It must be empty at the first start, and the same one at every later start.
  /// None by default.
  SharedCheckpointStore checkpoint_store;
  /// How many snapshots this node sends at a time, and how many it receives. Each takes a thread
  /// and up to 64 MiB, and each that an on-disk state machine sends holds a view of its state. One
  /// peer gets at most half of them, or three quarters for groups that need it for their quorum. By
  /// default 8; from 1 to 256.
  std::uint64_t snapshot_transfers_max = detail::default_node_options().snapshot_transfers_max;
  /// Opens all connections to other nodes, for example through a proxy or the port of an HTTP
  /// server. It gets a node's id and address, and returns a connected socket. It requires
  /// `cluster_key` or `certificate`. See `docs/connections.md`. None by default.
  SharedConnector connector;
  /// The limit on the entry caches, pending proposals and unapplied entries of all groups together.
  /// A quarter is for this node's pending proposals, and a thirty-second for caches. A group may
  /// hold half of what the others leave, within its own limits, so a busy one does not starve a
  /// quiet one. By default 2 GiB; from 1 MiB to 1,024 TiB.
  std::uint64_t memory_bytes_max = detail::default_node_options().memory_bytes_max;

  /// The same for the C API; it points into this object, and into the arguments, which it fills.
  libraft_node_options to_c(std::vector<const char *> &c_cluster_keys) const {
    libraft_node_options options = detail::default_node_options();
    options.cluster = detail::or_null(cluster);
    options.node_id = node_id;
    options.directory = detail::or_null(directory);
    options.snapshot_directory = detail::or_null(snapshot_directory);
    options.listen_address = detail::or_null(listen_address);
    options.advertised_address = detail::or_null(advertised_address);
    options.tick_ms = detail::milliseconds(tick);
    options.election_ticks = election_ticks;
    options.heartbeat_ticks = heartbeat_ticks;
    options.apply_threads = apply_threads;
    options.segment_bytes = segment_bytes;
    options.segments_max = segments_max;
    options.free_bytes_min = free_bytes_min;
    options.insecure_transport = insecure_transport ? 1 : 0;
    options.snapshot_storage = snapshot_storage.handle();
    options.snapshot_send_bytes_per_second = snapshot_send_bytes_per_second;
    options.snapshot_receive_bytes_per_second = snapshot_receive_bytes_per_second;
    options.log_directory = detail::or_null(log_directory);
    options.cluster_key = detail::or_null(cluster_key);
    options.certificate = detail::or_null(certificate);
    options.private_key = detail::or_null(private_key);
    options.authorities = detail::or_null(authorities);
    options.certificate_name = detail::or_null(certificate_name);
    c_cluster_keys.clear();
    for (const std::string &text : cluster_keys) {
      c_cluster_keys.push_back(text.c_str());
    }
    options.cluster_keys = c_cluster_keys.data();
    options.cluster_keys_count = c_cluster_keys.size();
    options.checkpoint_store = checkpoint_store.handle();
    options.snapshot_transfers_max = snapshot_transfers_max;
    options.connector = connector.handle();
    options.memory_bytes_max = memory_bytes_max;
    return options;
  }
};

namespace detail {

inline const libraft_group_options &default_group_options() noexcept {
  return defaults<libraft_group_options>(libraft_group_options_init);
}

}  // namespace detail

/// The options of a group on one node. Set `group_id`, and set `initial_members` to form a new
/// group; all others have defaults.
struct GroupOptions {
  /// The group's id within the cluster. From 1 to 2^62 - 1.
  std::uint64_t group_id = 0;
  /// The members that form the group. Give each of them the same full list, in any order, at every
  /// start. The group serves no calls until all of them have started. A single-member list is for a
  /// group that stays on one node: it refuses further members, and a group that has other members
  /// does not start with it. To grow such a group, start it without a list. With an empty list, the
  /// group resumes from the data directory, or waits until another member adds this node. Once the
  /// group has formed, its membership comes from the data directory, and this list only helps to
  /// locate the members. This way, all nodes can move to new addresses at the same time.
  std::vector<InitialMember> initial_members;
  /// The maximum size of a proposal. By default 8 MiB; from 1 byte to 32 MiB.
  std::uint64_t proposal_bytes_max = detail::default_group_options().proposal_bytes_max;
  /// How many bytes of this node's proposals may be pending. Above that, calls fail with
  /// Code::busy. Below it, they wait in a queue while the group is overloaded. By default 256 MiB;
  /// from 1 byte to 1 TiB.
  std::uint64_t pending_bytes_max = detail::default_group_options().pending_bytes_max;
  /// How many calls of this node may be pending: proposals, reads and others. Above that, calls
  /// fail with Code::busy. By default 1,048,576; from 1 to 4,294,967,296.
  std::uint64_t pending_count_max = detail::default_group_options().pending_count_max;
  /// How many bytes of committed entries may wait to be applied on the leader. Above that,
  /// proposals wait. By default 256 MiB.
  std::uint64_t unapplied_bytes_max = detail::default_group_options().unapplied_bytes_max;
  /// How many bytes of entries the leader may send to a member before the member acknowledges them.
  /// By default 16 MiB; from 64 KiB to 1 TiB.
  std::uint64_t inflight_bytes_max = detail::default_group_options().inflight_bytes_max;
  /// How many bytes of entries are kept in memory, for followers and for the state machine. By
  /// default 32 MiB.
  std::uint64_t entry_cache_bytes = detail::default_group_options().entry_cache_bytes;
  /// An automatic snapshot is taken after this many entries. 0 means that the entry count never
  /// triggers one. By default 100,000.
  std::uint64_t snapshot_entries = detail::default_group_options().snapshot_entries;
  /// An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter of
  /// the journal (`segment_bytes` times `segments_max`), and less on a small disk. 0 means that the
  /// size of the log never triggers one. By default 128 MiB.
  std::uint64_t snapshot_log_bytes = detail::default_group_options().snapshot_log_bytes;
  /// How many entries stay in the log after a snapshot covers them, so that a slightly lagging
  /// follower needs no snapshot. Their size is limited to `snapshot_log_bytes`. By default 10,000.
  std::uint64_t retained_entries = detail::default_group_options().retained_entries;
  /// How long a proposal or a read may be pending before it fails with Code::timeout. A membership
  /// change has the same timeout, which is paused while new voters catch up. By default 10 s; from
  /// 1 ms to 1 day.
  std::chrono::milliseconds proposal_timeout =
      detail::from_milliseconds(detail::default_group_options().proposal_timeout_ms);
  /// How long a snapshot transfer to another member may make no progress. After that, the transfer
  /// is retried, and resumes where it stopped. A transfer that makes progress has no time limit. A
  /// snapshot into the node's own storage counts as failed while its save or `sync` has made no
  /// progress for this long. By default 10 min; from 1 ms to 365 days.
  std::chrono::milliseconds snapshot_transfer_timeout =
      detail::from_milliseconds(detail::default_group_options().snapshot_transfer_timeout_ms);
  /// How long `restore_snapshot` may run without reading from the snapshot. After that, the group
  /// stops on this node with Code::restore_failed. A restore that keeps reading has no time limit.
  /// By default 10 min; from 1 ms to 365 days.
  std::chrono::milliseconds snapshot_restore_timeout =
      detail::from_milliseconds(detail::default_group_options().snapshot_restore_timeout_ms);
  /// The leader transfers leadership to the member with the highest priority, as soon as that
  /// member is healthy and has caught up, and no snapshot is being sent. If it has repeatedly
  /// failed to supply other members, the leader first waits for up to 64 election timeouts. The
  /// target of a requested transfer keeps the leadership, whatever its priority. By default 0.
  std::int64_t priority = detail::default_group_options().priority;
  /// A new group starts from a backup in this archive. Give all initial members the same backup: a
  /// member with a different backup, or none, is refused. Members that are added later receive the
  /// state from the group. Ignored if the data directory already holds the group. None by default.
  SharedStorage restore_from;
  /// The index of the backup in `restore_from`. 0 means the newest one. By default 0.
  std::uint64_t restore_index = 0;
  /// An automatic snapshot is taken when the last one is this old and entries have been applied
  /// since. 0 means that age never triggers one. Whatever the trigger, automatic snapshots that
  /// block `apply` take at most a tenth of the time, as long as the log has room. By default 0.
  std::chrono::milliseconds snapshot_interval =
      detail::from_milliseconds(detail::default_group_options().snapshot_interval_ms);
  /// How often the members compare their states, if entries have been applied since the last
  /// comparison. 0 means never. Use it only if equal states produce identical snapshots, which is
  /// not true of an unordered map. Each member writes its state as for a snapshot, and only the
  /// hash is kept. If saving blocks `apply`, comparisons take at most a tenth of the time. Set the
  /// same value on all members. By default 0.
  std::chrono::milliseconds state_comparison_interval =
      detail::from_milliseconds(detail::default_group_options().state_comparison_interval_ms);
  /// For on-disk state machines only: before this member receives a snapshot, it saves its current
  /// state, so that only the differences are transferred. This pays off if the network is slower
  /// than the disk, and needs space for the old state in the snapshot directory. By default false.
  bool snapshot_reuse_state = detail::default_group_options().snapshot_reuse_state != 0;
  /// Requires an operator to replace a member whose data directory was emptied. Otherwise, if
  /// connections are authenticated (`cluster_key` or `certificate`), the group readmits the node as
  /// a new member, which receives the state and then replaces the old member as a voter. By default
  /// false.
  bool refuse_emptied_nodes = detail::default_group_options().refuse_emptied_nodes != 0;
  /// If the leader has not heard from a voter for this long, a learner that has caught up replaces
  /// it. The voter is demoted to a learner, and serves as a standby when it returns. 0 means never.
  /// By default 0.
  std::chrono::milliseconds standby_after =
      detail::from_milliseconds(detail::default_group_options().standby_after_ms);
  /// Application-defined text that all members of the group can read, such as the address of an
  /// HTTP server, so that a follower can redirect clients to the leader. At most 256 bytes. Empty
  /// by default.
  std::string member_text;
  /// The newest version that this state machine supports. The active version rises once all members
  /// support it, at the same index on all of them, and `apply` sees it with each entry. This allows
  /// a rolling upgrade that enables new behaviour only when all members are ready. A member that
  /// does not support the active version is refused. By default 0; from 0 to 4,294,967,295.
  std::uint64_t machine_version = detail::default_group_options().machine_version;
  /// The leader backs up the group to this archive every `backup_interval`, and verifies each
  /// backup. Give all members the same archive, and the same options for it. Several groups of a
  /// cluster may share an archive. None by default.
  SharedStorage backup_to;
  /// How often the group is backed up to `backup_to`. Nothing is added while the state does not
  /// change. By default 60 min; from 1 ms to 365 days.
  std::chrono::milliseconds backup_interval =
      detail::from_milliseconds(detail::default_group_options().backup_interval_ms);
  /// How many of the newest backups stay in `backup_to`. Older ones are removed once a newer one
  /// has been verified, unless `retained_backup_days` keeps them. Backups of other formations of
  /// the group are never removed. If both options are 0, all backups stay. By default 0; from 0 to
  /// 100,000.
  std::uint64_t retained_backups = detail::default_group_options().retained_backups;
  /// The last backup of each day (UTC) stays in `backup_to`, for this many of the most recent days
  /// that have one. By default 0; from 0 to 100,000.
  std::uint64_t retained_backup_days = detail::default_group_options().retained_backup_days;

  /// The same for the C API; it points into this object, and into the arguments, which it fills.
  libraft_group_options to_c(std::vector<libraft_initial_member> &members) const {
    libraft_group_options options = detail::default_group_options();
    options.group_id = group_id;
    members.clear();
    for (const InitialMember &member : initial_members) {
      members.push_back({member.node_id, member.address.c_str(), {0, 0}});
    }
    options.initial_members = members.data();
    options.initial_members_count = members.size();
    options.proposal_bytes_max = proposal_bytes_max;
    options.pending_bytes_max = pending_bytes_max;
    options.pending_count_max = pending_count_max;
    options.unapplied_bytes_max = unapplied_bytes_max;
    options.inflight_bytes_max = inflight_bytes_max;
    options.entry_cache_bytes = entry_cache_bytes;
    options.snapshot_entries = snapshot_entries;
    options.snapshot_log_bytes = snapshot_log_bytes;
    options.retained_entries = retained_entries;
    options.proposal_timeout_ms = detail::milliseconds(proposal_timeout);
    options.snapshot_transfer_timeout_ms = detail::milliseconds(snapshot_transfer_timeout);
    options.snapshot_restore_timeout_ms = detail::milliseconds(snapshot_restore_timeout);
    options.priority = priority;
    options.restore_from = restore_from.handle();
    options.restore_index = restore_index;
    options.snapshot_interval_ms = detail::milliseconds(snapshot_interval);
    options.state_comparison_interval_ms = detail::milliseconds(state_comparison_interval);
    options.snapshot_reuse_state = snapshot_reuse_state ? 1 : 0;
    options.refuse_emptied_nodes = refuse_emptied_nodes ? 1 : 0;
    options.standby_after_ms = detail::milliseconds(standby_after);
    options.member_text = detail::or_null(member_text);
    options.machine_version = machine_version;
    options.backup_to = backup_to.handle();
    options.backup_interval_ms = detail::milliseconds(backup_interval);
    options.retained_backups = retained_backups;
    options.retained_backup_days = retained_backup_days;
    return options;
  }
};

LIBRAFT_NAMESPACE_END

#endif
