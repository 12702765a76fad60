// Backups: states of groups in an archive, which is any storage. Group::backup makes them.
#ifndef LIBRAFT_BACKUP_HPP
#define LIBRAFT_BACKUP_HPP

#include <cstdint>
#include <optional>

#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A backup of a group.
struct Backup {
  /// The group's id.
  std::uint64_t group_id = 0;
  /// The index of the last entry that the state includes.
  std::uint64_t index = 0;
  /// The term of that entry.
  std::uint64_t term = 0;
  /// The length of the state in bytes.
  std::uint64_t bytes = 0;
  /// How many bytes of the state were written to the archive, because it did not have them yet.
  std::uint64_t written_bytes = 0;
};

namespace detail {

inline Backup backup(const libraft_backup &raw) noexcept {
  return {raw.group_id, raw.index, raw.term, raw.bytes, raw.written_bytes};
}

}  // namespace detail

/// Finds the newest backup of a group whose index is below `before_index`; 0 means no limit. To see
/// all backups, pass the index of the last one, until there is none. This needs no node. With
/// `verify`, it reads all of the backup, and checks each part of it. Blocks while the archive is
/// read.
///
/// Errors: Code::corrupted, whose message names the damaged object; Code::newer_format;
/// Code::invalid_argument if several clusters have backups of such a group in the archive;
/// Code::would_deadlock in a callback; those of the archive.
inline Result<std::optional<Backup>> find_backup(const SharedStorage &archive,
                                                 std::uint64_t group_id,
                                                 std::uint64_t before_index = 0,
                                                 bool verify = false) {
  libraft_backup found;
  libraft_backup_init(&found);
  const Result<void> sought = detail::checked([&](libraft_error **error) {
    return libraft_backup_find(archive.handle(), group_id, before_index, verify ? 1 : 0, &found,
                               error);
  });
  if (sought.error().code() == Code::not_found) {
    return std::nullopt;
  }
  return sought ? Result<std::optional<Backup>>(detail::backup(found)) : sought.error();
}

/// Removes the backup of a group at `index`. It is not an error if there is none. The parts of its
/// state stay in the archive, since other backups may use them. Blocks until the removal is
/// durable.
///
/// Errors: as find_backup.
inline Result<void> remove_backup(const SharedStorage &archive, std::uint64_t group_id,
                                  std::uint64_t index) {
  return detail::checked([&](libraft_error **error) {
    return libraft_backup_remove(archive.handle(), group_id, index, error);
  });
}

LIBRAFT_NAMESPACE_END

#endif
