// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

#ifndef LIBRAFT_EXPERIMENTAL_RECORDS_HPP
#define LIBRAFT_EXPERIMENTAL_RECORDS_HPP

#include <libraft_experimental.h>

#include "records.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace experimental {

/// A group that is to be created.
struct GroupSpec {
  /// Its id, which no other group of the cluster has, in the catalog or outside.
  std::uint64_t group_id{};
  /// The nodes of its voters. Each is a member of the catalog, and a majority must run. Without
  /// any, the catalog chooses the nodes that run and have the fewest replicas.
  std::vector<std::uint64_t> members{};
  /// Application-defined bytes that every node can read, such as the kind of the group or its range
  /// of keys. At most 4 KiB. They never change.
  std::string data{};
  /// The version of its state machine from the first entry on. It rises later, as that of any
  /// group: see `machine_version` in `GroupOptions`.
  std::uint64_t machine_version{};
  /// The name of a backup in the catalog's `backup_to`, with whose state the group begins. It may
  /// be of another group id. The group has at least the backup's `machine_version`, and the
  /// backup's `data` if it is given none. Without a name, the group begins empty.
  std::string backup{};
  /// How many nodes the catalog chooses if `members` names none, at most 15.
  std::uint64_t voters{};

  /// It points into this object.
  libraft_group_spec to_c() const noexcept {
    auto raw = detail::sized<libraft_group_spec>();
    detail::lend(group_id, raw.group_id);
    detail::lend(members, raw.members, raw.members_count);
    detail::lend(data, raw.data, raw.data_len);
    detail::lend(machine_version, raw.machine_version);
    detail::lend(backup, raw.backup);
    detail::lend(voters, raw.voters);
    return raw;
  }
};

/// What the catalog records of a group.
struct CatalogGroup {
  /// The group's id.
  std::uint64_t group_id{};
  /// Higher than that of any earlier group of the catalog, and less than 2^48.
  std::uint64_t generation{};
  /// The nodes that have its voters, or are to get them, in ascending order. Empty in `delete`.
  std::vector<std::uint64_t> members{};
  /// The nodes that keep their replicas until a move is complete.
  std::vector<std::uint64_t> leaving{};
  /// Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
  /// back.
  bool settled{};
  /// Why the last attempt to settle has failed; empty if none has. It is repeated.
  std::string problem{};
  /// The `data` with which it was created.
  std::string data{};
  /// Whether a recovery has found no replica with its state. It then has no members, until it is
  /// created again from a backup, or deleted.
  bool lost{};

  static CatalogGroup from_c(const libraft_catalog_group &raw) {
    CatalogGroup record;
    detail::copy(record.group_id, raw.group_id);
    detail::copy(record.generation, raw.generation);
    detail::copy(record.members, raw.members, raw.members_count);
    detail::copy(record.leaving, raw.leaving, raw.leaving_count);
    detail::copy(record.settled, raw.settled);
    detail::copy(record.problem, raw.problem);
    detail::copy(record.data, raw.data, raw.data_len);
    detail::copy(record.lost, raw.lost);
    return record;
  }
};

}  // namespace experimental

LIBRAFT_NAMESPACE_END

#endif
