// Backups: states of groups in an archive, which is any storage. Group::backup makes them.
#ifndef LIBRAFT_BACKUP_HPP
#define LIBRAFT_BACKUP_HPP

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "status.hpp"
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

/// A backup and its origin.
struct ArchivedBackup {
  /// The name of the cluster.
  std::string cluster;
  /// Identifies the formation of the group.
  Uuid formation{};
  /// When it was created, in seconds since the Unix epoch; 0 if unknown.
  std::uint64_t made_at_seconds = 0;
  /// Its group, index and size.
  Backup backup;
};

/// What an archive holds.
struct BackupList {
  /// The backups of all formations, by group and oldest first.
  std::vector<ArchivedBackup> backups;
  /// One sentence for each manifest that cannot be read.
  std::vector<std::string> problems;
};

namespace detail {

inline Backup backup(const libraft_backup &raw) noexcept {
  return {raw.group_id, raw.index, raw.term, raw.bytes, raw.written_bytes};
}

inline void add_to_backup_list(void *user_data, const libraft_archived_backup *raw,
                               const char *problem) noexcept {
  BackupList &list = *static_cast<BackupList *>(user_data);
  if (raw == nullptr) {
    list.problems.emplace_back(problem);
    return;
  }
  list.backups.push_back(
      {raw->cluster, uuid(raw->formation), raw->made_at_seconds, backup(*raw->backup)});
}

}  // namespace detail

/// Finds the newest backup of a group whose index is below `before_index`; 0 means no limit. Only
/// the formation that was backed up last counts: list_backups has all. This needs no node. With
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

/// Lists all backups in an archive. This needs no node. Blocks while the manifests are read.
///
/// Errors: Code::would_deadlock in a callback; those of the archive.
inline Result<BackupList> list_backups(const SharedStorage &archive) {
  BackupList list;
  const Result<void> listed = detail::checked([&](libraft_error **error) {
    return libraft_backup_list(archive.handle(), detail::add_to_backup_list, &list, error);
  });
  return listed ? Result<BackupList>(std::move(list)) : listed.error();
}

/// Frees the space of removed and failed backups, and returns the number of blocks that it has
/// removed. This needs no node. Blocks until the removals are durable.
///
/// Errors: Code::busy if a backup or a scheduled prune of this archive is in progress;
/// Code::corrupted or Code::newer_format if a manifest cannot be read; as list_backups.
inline Result<std::uint64_t> prune_backups(const SharedStorage &archive) {
  std::uint64_t removed = 0;
  const Result<void> pruned = detail::checked([&](libraft_error **error) {
    return libraft_backup_prune(archive.handle(), &removed, error);
  });
  return pruned ? Result<std::uint64_t>(removed) : pruned.error();
}

LIBRAFT_NAMESPACE_END

#endif
