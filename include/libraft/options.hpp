// The options of nodes and groups. Zero or empty means the default.
#ifndef LIBRAFT_OPTIONS_HPP
#define LIBRAFT_OPTIONS_HPP

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Numbers by name, such as `{{"snapshot_entries", 5000}}`. An unknown name is an error.
using Tuning = std::map<std::string, std::uint64_t>;

/// An addition to the options of a node or a group: see experimental.hpp.
using Extension = std::shared_ptr<libraft_extension>;

/// How a node authenticates itself: with `cluster_key`, or with the other fields.
struct Credentials {
  /// The secret that all nodes share: see generate_cluster_key. During a rotation, up to 16 keys
  /// separated by spaces. The node uses the first, and accepts nodes that have any.
  std::string cluster_key{};
  /// This node's certificate, its private key, and the authorities whose certificates are accepted.
  /// Each is the path of a PEM file, or its content.
  std::string certificate{}, private_key{}, authorities{};
  /// The URI by which certificates name nodes. By default `libraft://{cluster}/node/{node_id}`. It
  /// must be empty in Node::set_credentials.
  std::string certificate_name{};

  bool empty() const noexcept {
    return cluster_key.empty() && certificate.empty() && private_key.empty() &&
           authorities.empty() && certificate_name.empty();
  }

  /// It points into this object.
  libraft_credentials to_c() const noexcept {
    auto raw = detail::sized<libraft_credentials>();
    raw.cluster_key = detail::or_null(cluster_key);
    raw.certificate = detail::or_null(certificate);
    raw.private_key = detail::or_null(private_key);
    raw.authorities = detail::or_null(authorities);
    raw.certificate_name = detail::or_null(certificate_name);
    return raw;
  }
};

/// Generates a secret for Credentials::cluster_key. Give all nodes the same one.
inline Result<std::string> generate_cluster_key() {
  return detail::fetched<std::string>(libraft_generate_cluster_key);
}

/// Derives the key of a client from the cluster key: see libraft_generate_client_key.
inline Result<std::string> generate_client_key(const std::string &cluster_key,
                                               const std::string &cluster, const std::string &name,
                                               const std::string &role, std::uint64_t valid_for_ms) {
  return detail::fetched<std::string>(libraft_generate_client_key, cluster_key.c_str(),
                                      cluster.c_str(), name.c_str(), role.c_str(), valid_for_ms);
}

/// The options of a node. Set `cluster`, `node_id` and `directory`; all others have defaults.
struct NodeOptions {
  /// The name of the cluster, 1 to 128 bytes. Nodes refuse nodes of other clusters.
  std::string cluster{};
  /// The id of this node, unique within the cluster. From 1 to 2^62 - 1.
  std::uint64_t node_id{};
  /// The data directory, which is created if it does not exist. Each node needs its own.
  std::string directory{};
  /// The address to listen on, as `host:port` or `[ipv6]:port`. By default `127.0.0.1:0`, for which
  /// the system chooses a free port. A node with a connector does not listen if this is "none".
  std::string listen_address{};
  /// The address that other nodes connect to, if it differs.
  std::string advertised_address{};
  /// Encrypts and authenticates connections. Required unless the node listens on loopback.
  Credentials credentials{};
  /// Listens on any address without `credentials`. Anyone who can reach the port can then read and
  /// change the data.
  bool insecure_transport{};
  /// A follower starts an election when it has not heard from the leader for between this long and
  /// twice as long. Heartbeats and timeouts are accurate to a tenth of it. By default 1 s.
  std::chrono::milliseconds election_timeout{};
  /// The directory for the log, for example on a faster disk. To move the log, stop the node, and
  /// move (do not copy) the folder `log` of the data directory.
  std::string log_directory{};
  /// The directory for snapshots. By default they are kept in the data directory.
  std::string snapshot_directory{};
  /// The storage for snapshots, instead of a directory. Nodes may share one.
  SharedStorage snapshot_storage{};
  /// At most one of each kind.
  std::vector<Extension> extensions{};
  /// libraft_node_tuning in libraft.h lists the names.
  Tuning tuning{};
  /// The name that nodes share if they may fail together. A catalog spreads the voters of each
  /// group over the zones. By default, the host of the node's address.
  std::string zone{};
};

/// One of the members that form a group.
struct InitialMember {
  std::uint64_t node_id = 0;
  /// The address that the node advertises.
  std::string address;

  /// It points into this object.
  libraft_initial_member to_c() const noexcept {
    return {sizeof(libraft_initial_member), node_id, address.c_str()};
  }
};

/// The options of a group on one node. Set `group_id`, and `initial_members` to form a new group.
struct GroupOptions {
  /// The group's id within the cluster. From 1 to 2^62 - 1.
  std::uint64_t group_id{};
  /// The members that form the group. Give each of them the same full list, at every start. The
  /// group serves no calls until all of them have started. Without a list, the group resumes from
  /// the data directory, or waits until a member adds this node. With a list of one, it refuses
  /// further members: to grow such a group, start it again without a list.
  std::vector<InitialMember> initial_members{};
  /// The default timeout of proposals, reads and most other calls. By default 10 s.
  std::chrono::milliseconds proposal_timeout{};
  /// The newest version that this state machine supports, below 2^32. The active version rises once
  /// all members support it, at the same index on all of them, and `apply` sees it with each entry.
  std::uint64_t machine_version{};
  /// The leadership moves to the healthy member with the highest priority.
  std::int64_t priority{};
  /// Text that all members can read, such as an address for clients. At most 256 bytes.
  std::string member_text{};
  /// A new group starts from a backup in this archive. Give all initial members the same backup.
  /// Ignored if the data directory already holds the group.
  SharedStorage restore_from{};
  /// The leader backs up the group to this archive every `backup_interval_ms`, and verifies each
  /// backup. Give all members the same archive.
  SharedStorage backup_to{};
  /// libraft_group_tuning in libraft.h lists the names.
  Tuning tuning{};
  /// Encrypts and authenticates the backups: see `raftctl backup-key`. Older keys may follow it,
  /// separated by spaces, and serve only for reading. Without the key, no backup can be restored.
  std::string backup_key{};
  /// At most one of each kind.
  std::vector<Extension> extensions{};
  /// The addresses of some members, which need "clients_max". If this node is no member when the
  /// group starts on it, it asks them to add it, even if it was removed. See also "join_voters".
  std::vector<std::string> join{};
  /// The client key for `join`, with the role admin, or the path of a file that has it. By default,
  /// one is derived from the cluster key.
  std::string join_key{};
};

namespace detail {

inline std::string to_text(const Tuning &tuning) {
  std::string text;
  for (const auto &[name, number] : tuning) {
    text += name + "=" + std::to_string(number) + " ";
  }
  return text;
}

inline std::vector<libraft_extension *> handles_of(const std::vector<Extension> &extensions) {
  std::vector<libraft_extension *> handles;
  for (const Extension &extension : extensions) {
    handles.push_back(extension.get());
  }
  return handles;
}

/// `raw` points into this object, and into the options.
struct RawNodeOptions {
  explicit RawNodeOptions(const NodeOptions &options)
      : credentials(options.credentials.to_c()),
        extensions(handles_of(options.extensions)),
        tuning(to_text(options.tuning)) {
    raw.cluster = or_null(options.cluster);
    raw.node_id = options.node_id;
    raw.directory = or_null(options.directory);
    raw.listen_address = or_null(options.listen_address);
    raw.advertised_address = or_null(options.advertised_address);
    raw.credentials = options.credentials.empty() ? nullptr : &credentials;
    raw.insecure_transport = options.insecure_transport;
    raw.election_timeout_ms = milliseconds(options.election_timeout);
    raw.log_directory = or_null(options.log_directory);
    raw.snapshot_directory = or_null(options.snapshot_directory);
    raw.snapshot_storage = options.snapshot_storage.handle();
    lend(extensions, raw.extensions, raw.extensions_count);
    raw.tuning = tuning.c_str();
    raw.zone = or_null(options.zone);
  }
  RawNodeOptions(const RawNodeOptions &) = delete;

  libraft_credentials credentials;
  std::vector<libraft_extension *> extensions;
  std::string tuning;
  libraft_node_options raw = sized<libraft_node_options>();
};

/// `raw` points into this object, and into the options.
struct RawGroupOptions {
  explicit RawGroupOptions(const GroupOptions &options)
      : members(to_c(options.initial_members)),
        extensions(handles_of(options.extensions)),
        tuning(to_text(options.tuning)) {
    raw.group_id = options.group_id;
    lend(members, raw.initial_members, raw.initial_members_count);
    raw.proposal_timeout_ms = milliseconds(options.proposal_timeout);
    raw.machine_version = options.machine_version;
    raw.priority = options.priority;
    raw.member_text = or_null(options.member_text);
    raw.restore_from = options.restore_from.handle();
    raw.backup_to = options.backup_to.handle();
    raw.tuning = tuning.c_str();
    raw.backup_key = or_null(options.backup_key);
    lend(extensions, raw.extensions, raw.extensions_count);
    for (const std::string &address : options.join) join += address + ",";
    raw.join = or_null(join);
    raw.join_key = or_null(options.join_key);
  }
  RawGroupOptions(const RawGroupOptions &) = delete;

  std::vector<libraft_initial_member> members;
  std::vector<libraft_extension *> extensions;
  std::string tuning;
  std::string join;
  libraft_group_options raw = sized<libraft_group_options>();
};

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
