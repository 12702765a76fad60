// Generated from core/src/types/event.rs by `make generate`: edit that file.
#ifndef LIBRAFT_EVENT_HPP
#define LIBRAFT_EVENT_HPP

#include <cstdint>

#include "status.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// What an event is about. A newer library may send others: ignore them.
enum class EventKind : std::int32_t {
  /// This replica's role changed. See `role` and `term`.
  role = LIBRAFT_EVENT_ROLE,
  /// The group has a new leader, or none that this replica knows of. See `node_id` and `term`.
  leader = LIBRAFT_EVENT_LEADER,
  /// A new membership has taken effect. See `index`.
  membership = LIBRAFT_EVENT_MEMBERSHIP,
  /// This node took a snapshot of its state machine. See `index` and `bytes`.
  snapshot_taken = LIBRAFT_EVENT_SNAPSHOT_TAKEN,
  /// This node restored its state machine from a snapshot that another member sent. See `index`.
  snapshot_installed = LIBRAFT_EVENT_SNAPSHOT_INSTALLED,
  /// The group is out of service on this node. The group's status says why.
  failed = LIBRAFT_EVENT_FAILED,
  /// This node is sending a snapshot to another node. The event is emitted at the start of the
  /// transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
  /// `total_bytes`.
  snapshot_sending = LIBRAFT_EVENT_SNAPSHOT_SENDING,
  /// This node is receiving a snapshot from another node. The event is emitted at the start of the
  /// transfer, then after every 16 MiB, and at the end. See `node_id`, `index`, `bytes` and
  /// `total_bytes`.
  snapshot_receiving = LIBRAFT_EVENT_SNAPSHOT_RECEIVING,
  /// The warning in the group's status appeared, changed or disappeared. A warning is a problem
  /// that keeps this replica from working normally.
  warning = LIBRAFT_EVENT_WARNING,
  /// A snapshot transfer to or from this node has made no progress for 10 seconds. It continues if
  /// the other node responds within `snapshot_transfer_timeout`. See `node_id`, `index`, `bytes`
  /// and `total_bytes`.
  snapshot_stalled = LIBRAFT_EVENT_SNAPSHOT_STALLED,
  /// A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
  /// from the data already received. See `node_id`, `index`, `bytes`, `total_bytes` and `code`.
  snapshot_interrupted = LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED,
  /// This member's state differs from that of other members after applying the same entries. If no
  /// majority has equal states, the event is emitted for each member. See
  /// `state_comparison_interval`. See `node_id` and `index`.
  state_differs = LIBRAFT_EVENT_STATE_DIFFERS,
};

/// Something that happened to a group on this node. Fields that do not belong to this kind of event
/// are zero.
struct Event {
  /// What happened.
  EventKind kind = EventKind::role;
  /// The group's id.
  std::uint64_t group_id = 0;
  /// The replica's new role.
  Role role = Role::forming;
  /// The current term.
  std::uint64_t term = 0;
  /// The index that the event is about: the snapshot's, the one since which the membership is in
  /// force, or the one at which states were compared.
  std::uint64_t index = 0;
  /// The leader; the node that sends or receives the snapshot; or the one whose state differs. 0 if
  /// there is none.
  std::uint64_t node_id = 0;
  /// The size of the snapshot; during a transfer, the bytes sent or received so far.
  std::uint64_t bytes = 0;
  /// The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
  /// writes it while it is sent.
  std::uint64_t total_bytes = 0;
  /// The cause. The log of the process has the message.
  Code code = Code::ok;
};

namespace detail {

inline Event event(const libraft_event &raw) noexcept {
  Event event;
  event.kind = static_cast<EventKind>(raw.kind);
  event.group_id = raw.group_id;
  event.role = static_cast<Role>(raw.role);
  event.term = raw.term;
  event.index = raw.index;
  event.node_id = raw.node_id;
  event.bytes = raw.bytes;
  event.total_bytes = raw.total_bytes;
  event.code = static_cast<Code>(raw.code);
  return event;
}

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
