// Generated from core/src/types/status.rs by `make generate`: edit that file.
#ifndef LIBRAFT_STATUS_HPP
#define LIBRAFT_STATUS_HPP

#include <cstdint>
#include <optional>
#include <string>

#include "code.hpp"
#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The role of a replica in its group.
enum class Role : std::int32_t {
  /// The group is forming or starting, or this node waits to be added.
  forming = LIBRAFT_ROLE_FORMING,
  /// Follows a leader.
  follower = LIBRAFT_ROLE_FOLLOWER,
  /// Asks the other voters whether they would vote for it.
  pre_candidate = LIBRAFT_ROLE_PRE_CANDIDATE,
  /// Asks the other voters for their votes.
  candidate = LIBRAFT_ROLE_CANDIDATE,
  /// Leads the group.
  leader = LIBRAFT_ROLE_LEADER,
  /// Receives all entries but does not vote.
  learner = LIBRAFT_ROLE_LEARNER,
  /// Stopped: by the program, by a failure, or because it was removed from the group.
  stopped = LIBRAFT_ROLE_STOPPED,
};

/// Whether a member votes.
enum class MemberRole : std::int32_t {
  /// Votes.
  voter = LIBRAFT_MEMBER_VOTER,
  /// Receives all entries but does not vote.
  learner = LIBRAFT_MEMBER_LEARNER,
  /// Still votes. The membership change in progress demotes or removes it.
  outgoing = LIBRAFT_MEMBER_OUTGOING,
};

/// The status of a node.
struct NodeStatus {
  /// The cluster's name.
  std::string cluster;
  /// This node's id.
  std::uint64_t node_id = 0;
  /// Identifies this data directory. If the directory is emptied, the node gets a new incarnation.
  Uuid incarnation{};
  /// How many times the data directory has been opened.
  std::uint64_t boot_counter = 0;
  /// The address that other nodes connect to, with the actual port.
  std::string address;
  /// How many groups run on this node.
  std::uint64_t groups = 0;
  /// How many other nodes are connected now.
  std::uint64_t connected_peers = 0;
  /// How many frames (messages between nodes) were refused since the node was opened.
  std::uint64_t refused_frames = 0;
  /// How many connections were refused since the node was opened.
  std::uint64_t refused_connections = 0;
  /// The size of the journal's files in bytes.
  std::uint64_t journal_bytes = 0;
  /// The size of the checkpoint store in bytes. It holds the entries that were moved out of the
  /// journal. 0 if the program has supplied a store of its own.
  std::uint64_t checkpoint_bytes = 0;
  /// How many journal segments are in use.
  std::uint64_t segments = 0;
  /// Whether new entries are refused because the disk is full.
  bool full = false;
  /// The error that put the whole node out of service, if there is one. Else Code::ok. The function
  /// `failure` has it in full.
  Code failure_code = Code::ok;
  /// Free space on the disk of the log in bytes, as last measured.
  std::uint64_t free_bytes = 0;
  /// The free space that the log leaves on its disk, in bytes. New entries are refused if they
  /// would use it.
  std::uint64_t free_bytes_min = 0;
  /// The size of the snapshots in bytes.
  std::uint64_t snapshot_bytes = 0;
  /// How long the current write to the disk has taken so far, in milliseconds. 0 if there is none.
  std::uint64_t disk_wait_ms = 0;
  /// When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
  /// does, as with `cluster_key`.
  std::uint64_t certificate_expires_seconds = 0;
  /// How many snapshots this node is sending.
  std::uint64_t sending_snapshots = 0;
  /// How many more wait for their turn: see `snapshot_transfers_max`.
  std::uint64_t waiting_snapshots = 0;
  /// How many of its groups sleep, because they are idle.
  std::uint64_t sleeping_groups = 0;
  /// How many of its groups this node leads.
  std::uint64_t led_groups = 0;
  /// Whether the node keeps leadership away from itself: see `drain`.
  bool drained = false;
};

/// The status of a group's replica on this node. The term and the indexes are 0 until the group has
/// read its log, shortly after its start.
struct GroupStatus {
  /// The group's id.
  std::uint64_t group_id = 0;
  /// This replica's number within the group, which is never reused. 0 while the node waits to be
  /// added.
  std::uint64_t raft_id = 0;
  /// Identifies this formation of the group. A group that is formed again gets a new one. Zero
  /// while the group forms.
  Uuid formation{};
  /// The current term.
  std::uint64_t term = 0;
  /// The index of the first entry in the log.
  std::uint64_t first_index = 0;
  /// The index of the last entry in the log.
  std::uint64_t last_index = 0;
  /// The index of the last committed entry, as far as this replica knows.
  std::uint64_t commit_index = 0;
  /// The index up to which the state machine has applied the log.
  std::uint64_t applied_index = 0;
  /// The index of the newest snapshot; 0 if there is none.
  std::uint64_t snapshot_index = 0;
  /// How many calls of this node to the group are pending: proposals, reads and others.
  std::uint64_t pending_proposals = 0;
  /// Bytes of the pending proposals.
  std::uint64_t pending_bytes = 0;
  /// The leader, if it is known.
  std::optional<Leader> leader;
  /// The role of this replica in the group.
  Role role = Role::forming;
  /// The error that stopped the group on this node, if there is one. Else Code::ok. The function
  /// `failure` has it in full.
  Code failure_code = Code::ok;
  /// A problem that keeps this replica from working normally, if there is one. The replica keeps
  /// running, and the warning clears when the problem is resolved. Else Code::ok. The function
  /// `warning` has it in full.
  Code warning_code = Code::ok;
  /// How many bytes of a snapshot this node has received from another member so far. 0 if no
  /// transfer is in progress.
  std::uint64_t received_snapshot_bytes = 0;
  /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
  /// writes it while it is sent.
  std::uint64_t received_snapshot_total_bytes = 0;
  /// The last index at which the states of all members were compared and found equal. 0 if there is
  /// none.
  std::uint64_t compared_index = 0;
  /// The active version of the state machine: see `machine_version`.
  std::uint64_t machine_version = 0;
  /// The feature level of the group: which extensions of the log and message formats it uses. It
  /// rises when the group first needs a newer one, and every member's libraft supports it.
  std::uint64_t feature_level = 0;
  /// How many more voters may fail before the group becomes unavailable, as last reported by the
  /// leader. 0 if there is no leader.
  std::uint64_t failures_tolerated = 0;
  /// Whether this replica is in service: it is a member, has a working leader, has caught up, and
  /// has no warning. If not, the node's health gives the reason.
  bool healthy = false;
  /// Whether the group remains available if this replica stops now. False for a voter that knows no
  /// leader.
  bool can_stop = false;
  /// A human-readable description of the membership changes that were requested on this node or
  /// initiated by it, and of what they are waiting for. Empty if there are none. Only a leader has
  /// any.
  std::string pending_change;
  /// The index of the newest backup in `backup_to` that was verified. Only the leader knows it; on
  /// other members it is 0.
  std::uint64_t backup_index = 0;
  /// How long ago a verified backup in `backup_to` was last known to hold the current state, in
  /// milliseconds. It stays low while the group is idle. If no backup is known, this is the time
  /// since the member became the leader. Only the leader knows it; on other members it is 0.
  std::uint64_t backup_age_ms = 0;
  /// Why the last scheduled backup or prune failed, if it did. It is retried. Only the leader knows
  /// it. Else Code::ok. The function `backup_failure` has it in full.
  Code backup_failure_code = Code::ok;
  /// Whether this formation began with a restore or a recovery. An earlier formation may then have
  /// acknowledged entries that this one lacks. False until the replica knows its members.
  bool has_predecessor = false;
};

/// A member of a group.
struct Member {
  /// The replica's number within the group, which is never reused.
  std::uint64_t raft_id = 0;
  /// The node's id.
  std::uint64_t node_id = 0;
  /// Identifies the node's data directory. If the directory is emptied, the node gets a new
  /// incarnation.
  Uuid incarnation{};
  /// The address that the node advertises.
  std::string address;
  /// Whether the member votes.
  MemberRole role = MemberRole::voter;
  /// The index of the last entry that is known to be in the member's log. Only the leader knows it;
  /// on other members it is 0.
  std::uint64_t match_index = 0;
  /// The index up to which the member's state machine has applied the log, as the member last
  /// reported. Only the leader knows it; on other members it is 0.
  std::uint64_t applied_index = 0;
  /// How long ago the leader last heard from the member, in milliseconds. Only the leader knows it;
  /// on other members it is 0.
  std::uint64_t last_contact_ms = 0;
  /// How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is in
  /// progress.
  std::uint64_t sent_snapshot_bytes = 0;
  /// The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
  /// writes it while it is sent.
  std::uint64_t sent_snapshot_total_bytes = 0;
  /// The index at which the member's state was last found to differ from that of other members. 0
  /// if there is none.
  std::uint64_t different_at_index = 0;
  /// The application-defined text of the member: its `member_text`.
  std::string text;
  /// The newest version of the state machine that the member supports, as it last reported: its
  /// `machine_version`.
  std::uint64_t machine_version = 0;
  /// The highest feature level that the member's libraft supports, as the member last reported.
  /// Only the leader knows it; on other members it is 0.
  std::uint64_t feature_level = 0;
  /// The member's problem, as a human-readable phrase that follows its name: "is behind". Empty if
  /// there is none. Only the leader knows it; on other members it is empty.
  std::string problem;
};

namespace detail {

inline NodeStatus node_status(const libraft_node_status &raw) {
  NodeStatus status;
  status.cluster = raw.cluster;
  status.node_id = raw.node_id;
  status.incarnation = uuid(raw.incarnation);
  status.boot_counter = raw.boot_counter;
  status.address = raw.address;
  status.groups = raw.groups;
  status.connected_peers = raw.connected_peers;
  status.refused_frames = raw.refused_frames;
  status.refused_connections = raw.refused_connections;
  status.journal_bytes = raw.journal_bytes;
  status.checkpoint_bytes = raw.checkpoint_bytes;
  status.segments = raw.segments;
  status.full = raw.full != 0;
  status.failure_code = static_cast<Code>(raw.failure_code);
  status.free_bytes = raw.free_bytes;
  status.free_bytes_min = raw.free_bytes_min;
  status.snapshot_bytes = raw.snapshot_bytes;
  status.disk_wait_ms = raw.disk_wait_ms;
  status.certificate_expires_seconds = raw.certificate_expires_seconds;
  status.sending_snapshots = raw.sending_snapshots;
  status.waiting_snapshots = raw.waiting_snapshots;
  status.sleeping_groups = raw.sleeping_groups;
  status.led_groups = raw.led_groups;
  status.drained = raw.drained != 0;
  return status;
}

inline GroupStatus group_status(const libraft_group_status &raw) {
  GroupStatus status;
  status.group_id = raw.group_id;
  status.raft_id = raw.raft_id;
  status.formation = uuid(raw.formation);
  status.term = raw.term;
  status.first_index = raw.first_index;
  status.last_index = raw.last_index;
  status.commit_index = raw.commit_index;
  status.applied_index = raw.applied_index;
  status.snapshot_index = raw.snapshot_index;
  status.pending_proposals = raw.pending_proposals;
  status.pending_bytes = raw.pending_bytes;
  if (raw.leader_node_id != 0) {
    status.leader = Leader{raw.leader_node_id, raw.leader_address};
  }
  status.role = static_cast<Role>(raw.role);
  status.failure_code = static_cast<Code>(raw.failure_code);
  status.warning_code = static_cast<Code>(raw.warning_code);
  status.received_snapshot_bytes = raw.received_snapshot_bytes;
  status.received_snapshot_total_bytes = raw.received_snapshot_total_bytes;
  status.compared_index = raw.compared_index;
  status.machine_version = raw.machine_version;
  status.feature_level = raw.feature_level;
  status.failures_tolerated = raw.failures_tolerated;
  status.healthy = raw.healthy != 0;
  status.can_stop = raw.can_stop != 0;
  status.pending_change = raw.pending_change;
  status.backup_index = raw.backup_index;
  status.backup_age_ms = raw.backup_age_ms;
  status.backup_failure_code = static_cast<Code>(raw.backup_failure_code);
  status.has_predecessor = raw.has_predecessor != 0;
  return status;
}

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
