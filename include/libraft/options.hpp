// Generated from core/src/options/mod.rs by `make generate`: edit that file.
#ifndef LIBRAFT_OPTIONS_HPP
#define LIBRAFT_OPTIONS_HPP

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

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
  /// How many threads call the state machines that are not quick. While callbacks block all of
  /// these threads, the library starts more. By default 2; from 1 to 1,024.
  std::uint64_t apply_threads = detail::default_node_options().apply_threads;
  /// The largest size of a journal segment. The journal holds the log of all groups, and a segment
  /// is one of its files. Segments are smaller while the log is small, and on a small disk. By
  /// default 64 MiB; from 1 MiB to 1 GiB.
  std::uint64_t segment_bytes = detail::default_node_options().segment_bytes;
  /// How many journal segments may be in use. Above that, the library moves the entries that are
  /// still needed from the oldest segment to the checkpoint store, and uses the segment again. By
  /// default 8; from 2 to 4,096.
  std::uint64_t segments_max = detail::default_node_options().segments_max;
  /// How much free space the log leaves on its disk. On a small disk it leaves an eighth of the
  /// disk, but at least 36 MiB. Proposals that would use this space fail with Code::no_space. The
  /// disk must have at least 64 MiB. By default 64 MiB.
  std::uint64_t free_bytes_min = detail::default_node_options().free_bytes_min;
  /// Allows the node to listen on an address that is not loopback without `cluster_key` or
  /// `certificate`. Then connections are neither encrypted nor authenticated: anybody who can reach
  /// the port can read and change the data. By default false.
  bool insecure_transport = detail::default_node_options().insecure_transport != 0;
  /// Where snapshots are kept, in place of `snapshot_directory`: a database, a bucket, or whatever
  /// you write a storage for. Nodes may share a storage, since each has names of its own in it.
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
  /// encrypted, and only nodes that have it can connect. `raftctl cluster-key` makes one. To change
  /// the key while the cluster runs, see `cluster_keys`. This text may list several keys too,
  /// separated by spaces. Empty by default.
  std::string cluster_key;
  /// In place of `cluster_key`: the certificate of this node, from an authority of your own. This
  /// is the path of a PEM file, or its content. Set `private_key` and `authorities` too. Empty by
  /// default.
  std::string certificate;
  /// The private key of `certificate`: the path of a PEM file, or its content. Empty by default.
  std::string private_key;
  /// The authorities whose certificates this node accepts: the path of a PEM file, or its content.
  /// Empty by default.
  std::string authorities;
  /// How certificates name the nodes of this cluster: a URI with `{node_id}` in the place of the
  /// node's id, for example `spiffe://example.org/database/{node_id}`. By default it is
  /// `libraft://{cluster}/node/{node_id}`. Empty by default.
  std::string certificate_name;
  /// In place of `cluster_key`, while the key is being changed: up to 16 keys. The node proves
  /// itself with the first, and accepts nodes that have any of them.
  std::vector<std::string> cluster_keys;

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
  /// start. The group serves no calls until all of them have started. A list of one is for a group
  /// that stays on one node: it refuses further members, and a group that has other members does
  /// not start with it. To grow such a group, start it without a list. With an empty list, the
  /// group continues with what the data directory holds, or waits until another member adds this
  /// node. Once the group has formed, the data directory says who its members are, and this list
  /// only helps to find them: this way, all nodes can move to new addresses at the same time.
  std::vector<InitialMember> initial_members;
  /// The largest size of a proposal. By default 8 MiB; from 1 byte to 32 MiB.
  std::uint64_t proposal_bytes_max = detail::default_group_options().proposal_bytes_max;
  /// How many bytes of this node's proposals may be pending. Above that, calls fail with
  /// Code::busy. By default 256 MiB; from 1 byte to 1 TiB.
  std::uint64_t pending_bytes_max = detail::default_group_options().pending_bytes_max;
  /// How many calls of this node may be pending: proposals, reads and others. Above that, calls
  /// fail with Code::busy. By default 1,048,576; from 1 to 4,294,967,296.
  std::uint64_t pending_count_max = detail::default_group_options().pending_count_max;
  /// How many bytes of committed entries the leader's state machine may still have to apply. Above
  /// that, the leader refuses proposals with Code::busy. By default 256 MiB.
  std::uint64_t unapplied_bytes_max = detail::default_group_options().unapplied_bytes_max;
  /// How many bytes of entries the leader may send to a member before the member acknowledges them.
  /// By default 16 MiB; from 64 KiB to 1 TiB.
  std::uint64_t inflight_bytes_max = detail::default_group_options().inflight_bytes_max;
  /// How many bytes of entries are kept in memory, for followers and for the state machine. By
  /// default 32 MiB.
  std::uint64_t entry_cache_bytes = detail::default_group_options().entry_cache_bytes;
  /// An automatic snapshot is taken after this many entries. 0 means that the number of entries
  /// never starts one. By default 100,000.
  std::uint64_t snapshot_entries = detail::default_group_options().snapshot_entries;
  /// An automatic snapshot is taken after this many bytes of log. The limit is at most a quarter of
  /// the journal (`segment_bytes` times `segments_max`), and less on a small disk. 0 means that the
  /// size of the log never starts one. By default 128 MiB.
  std::uint64_t snapshot_log_bytes = detail::default_group_options().snapshot_log_bytes;
  /// How many entries stay in the log after a snapshot covers them, so that a follower that lags a
  /// little needs no snapshot. They take no more than `snapshot_log_bytes`. By default 10,000.
  std::uint64_t retained_entries = detail::default_group_options().retained_entries;
  /// How long a proposal or a read may be pending before it fails with Code::timeout. A membership
  /// change has as much time, which does not run while new voters catch up. By default 10 s; from 1
  /// ms to 1 day.
  std::chrono::milliseconds proposal_timeout =
      detail::from_milliseconds(detail::default_group_options().proposal_timeout_ms);
  /// How long the transfer of a snapshot to another member may go without progress. After that, it
  /// is begun again, and goes on where it stopped. A transfer that makes progress may take any
  /// time. By default 10 min; from 1 ms to 365 days.
  std::chrono::milliseconds snapshot_transfer_timeout =
      detail::from_milliseconds(detail::default_group_options().snapshot_transfer_timeout_ms);
  /// How long `restore_snapshot` may go on without reading from the snapshot. After that, the group
  /// stops on this node with Code::restore_failed. A restore that goes on reading may take any
  /// time. By default 10 min; from 1 ms to 365 days.
  std::chrono::milliseconds snapshot_restore_timeout =
      detail::from_milliseconds(detail::default_group_options().snapshot_restore_timeout_ms);
  /// The leader hands leadership to the member with the highest priority, as soon as that member is
  /// healthy and has caught up. By default 0.
  std::int64_t priority = detail::default_group_options().priority;
  /// A new group begins with the state of a backup in this archive. Give all initial members the
  /// same backup: one that was given another, or none, is refused. Members that are added later get
  /// the state from the group. Ignored if the data directory holds the group already. None by
  /// default.
  SharedStorage restore_from;
  /// The index of the backup in `restore_from`. 0 means the newest one. By default 0.
  std::uint64_t restore_index = 0;
  /// An automatic snapshot is taken when the last one is this old and entries were applied since. 0
  /// means that time never starts one. Whatever starts them: automatic snapshots of a state machine
  /// that applies nothing while it is saved take at most a tenth of the time, as long as the log
  /// has room. By default 0.
  std::chrono::milliseconds snapshot_interval =
      detail::from_milliseconds(detail::default_group_options().snapshot_interval_ms);
  /// How often the members compare their states, if entries were applied since. 0 means never. Use
  /// it only if state machines with equal states write equal snapshots: a map without an order does
  /// not. Each member writes its state as for a snapshot, and only its hash is kept. A state
  /// machine that applies nothing meanwhile stands still for at most a tenth of the time. Set the
  /// same value on all members. By default 0.
  std::chrono::milliseconds state_comparison_interval =
      detail::from_milliseconds(detail::default_group_options().state_comparison_interval_ms);
  /// Only for an on-disk state machine: before this member receives a snapshot, it saves the state
  /// that it has, and then gets only what differs. This pays where the network is slower than the
  /// disk, and needs space for the old state in the snapshot directory. By default false.
  bool snapshot_reuse_state = detail::default_group_options().snapshot_reuse_state != 0;
  /// Leaves it to a person to replace a member whose data directory was emptied. Otherwise the
  /// group takes its node back, if connections are protected (`cluster_key` or `certificate`): as a
  /// new member, which gets the state, and then the vote of the old one. By default false.
  bool refuse_emptied_nodes = detail::default_group_options().refuse_emptied_nodes != 0;
  /// A learner that has caught up takes the vote of a member that the leader has not heard of for
  /// this long. That one is a learner then, and stands by in turn when it returns. 0 means never.
  /// By default 0.
  std::chrono::milliseconds standby_after =
      detail::from_milliseconds(detail::default_group_options().standby_after_ms);
  /// A text of the application that all members of the group can read, such as the address of its
  /// HTTP server: then a follower can send clients to the leader. At most 256 bytes. Empty by
  /// default.
  std::string member_text;
  /// The newest version of itself that the state machine understands. The version in force rises
  /// once all members understand it, at one index on all of them, and `apply` finds it at each
  /// entry. So a new program can be installed on one member after the other, and do new things only
  /// when all can. A member that is too old for the version in force is refused. By default 0; from
  /// 0 to 4,294,967,295.
  std::uint64_t machine_version = detail::default_group_options().machine_version;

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
    return options;
  }
};

LIBRAFT_NAMESPACE_END

#endif
