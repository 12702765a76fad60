// EXPERIMENTAL. The parts of a node that a program can supply: a checkpoint store, and connections.
#ifndef LIBRAFT_EXTENSIONS_HPP
#define LIBRAFT_EXTENSIONS_HPP

#include <libraft_experimental.h>

#include "node.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace experimental {

/// Holds the part of a node's log that has outlived the journal: votes, memberships, and entries
/// that are not compacted yet. The default is sled. To use another ordered key-value store, derive
/// from this class and pass it to make_extension.
///
/// The store is as important as the log directory, and belongs to it from the first start: it must
/// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
/// keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
/// offer the functions of stopped.hpp to your operators.
///
/// Keys have 1 to 32 bytes, and compare as std::string does. A value is never empty. It has at most
/// 64 KiB, except for one value per group, which grows with the group's members and with the terms
/// in its log. A batch usually has less than 5 MiB, and is larger if it holds a large entry or
/// thousands of groups. Arguments are valid until the function returns.
///
/// Threads: any thread may call any function, and the functions may block. `first` may run on
/// several threads at once, also during `write` and `sync`. Those two run one at a time. The
/// functions must not call the node.
///
/// Errors: a function returns an Error, or throws in a program with exceptions. A running node
/// tries again after a failed `first`, and after a `write` that fails with
/// Code::resource_exhausted. It waits for a call without limit. Meanwhile it is not healthy, and
/// accepts entries until its journal is full. After Code::no_space from `write` it behaves as on a
/// full disk. Any other error of `write` or `sync` takes the node out of service. Code::corrupted
/// from `first` means that data is lost. An error that lasts while a node is being opened fails the
/// opening.
class CheckpointStore : public detail::Interface {
 public:
  /// The keys from `start` on and below `end`, which is greater than `start`.
  struct Range {
    bytes_view start, end;

    static Range from_c(const libraft_checkpoint_range &raw) noexcept {
      return {{raw.start, raw.start_len}, {raw.end, raw.end_len}};
    }
  };
  /// A key to store, and its value.
  struct Put {
    bytes_view key, value;

    static Put from_c(const libraft_checkpoint_pair &raw) noexcept {
      return {{raw.key, raw.key_len}, {raw.value, raw.value_len}};
    }
  };
  /// A key that was found, and its value.
  struct Found {
    std::string key, value;
  };

  /// The smallest key in `keys` with its value; std::nullopt if there is none. It sees every batch
  /// whose `write` has returned, and a concurrent batch either completely or not at all.
  virtual Result<std::optional<Found>> first(Range keys) = 0;

  /// Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The
  /// ranges may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
  ///
  /// The batch is atomic, also if the call fails or the power does. A crash may lose batches that
  /// are not synced, but if one survives, all earlier ones must survive too.
  virtual Result<void> write(const std::vector<Range> &deleted, const std::vector<Put> &puts) = 0;

  /// Makes everything that `first` can see survive a power cut, including the batches of a process
  /// that has crashed. The node then overwrites its only other copy.
  virtual Result<void> sync() = 0;
};

/// Shares a checkpoint store, for NodeOptions::extensions.
inline Result<Extension> make_extension(std::shared_ptr<CheckpointStore> store) {
  if (!store) {
    return detail::null_error("checkpoint store");
  }
  auto table = detail::table_of<libraft_checkpoint_callbacks>(std::move(store));
  table.first = [](void *self, libraft_request *request, const libraft_checkpoint_range *keys,
                   libraft_lookup *lookup) {
    return detail::answer(request, Code::io, [&]() -> Result<void> {
      const auto range = CheckpointStore::Range::from_c(*keys);
      const auto found = detail::object_of<CheckpointStore>(self).first(range);
      if (!found) {
        return found.error();
      }
      if (!*found) {
        return {};
      }
      const auto &[key, value] = **found;
      return detail::checked(libraft_lookup_set, lookup, key.data(), key.size(), value.data(),
                             value.size());
    });
  };
  table.write = [](void *self, libraft_request *request,
                   const libraft_checkpoint_range *const *deleted, std::size_t deleted_count,
                   const libraft_checkpoint_pair *const *puts, std::size_t puts_count) {
    return detail::answer(request, Code::io, [&] {
      std::vector<CheckpointStore::Range> ranges;
      std::vector<CheckpointStore::Put> pairs;
      detail::copy(ranges, deleted, deleted_count);
      detail::copy(pairs, puts, puts_count);
      return detail::object_of<CheckpointStore>(self).write(ranges, pairs);
    });
  };
  table.sync = [](void *self, libraft_request *request) {
    return detail::answer(request, Code::io,
                          [&] { return detail::object_of<CheckpointStore>(self).sync(); });
  };
  const auto made = detail::fetched<libraft_extension *>(libraft_checkpoint_store_open, &table);
  return made ? Result<Extension>(Extension(*made, libraft_extension_free)) : made.error();
}

/// Opens a node's connections to other nodes, for example through a proxy, a tunnel, or the port of
/// an HTTP server. Derive from this class and pass it to make_extension. At the other end, the
/// program passes the socket to `accept`, unless it leads to the address on which that node
/// listens.
///
/// The library runs TLS and its handshake over the socket, so the node must have a key or a
/// certificate. See docs/guides/connections.md.
class Connector : public detail::Interface {
 public:
  /// Returns the descriptor of a connected TCP or Unix stream socket that leads to the node
  /// `node_id`. The library then owns it. `address` is the address that the node is listed with, or
  /// that it advertises; the library does not resolve it.
  ///
  /// Threads: threads of the library, several at once, and at most four for one node. The call may
  /// block, but needs a timeout of its own. The library gives up on it after an election timeout,
  /// though not before two seconds, and closes a socket that comes later. Closing the node waits
  /// until the call is five seconds old, and then fails with Code::timeout.
  ///
  /// Errors: after an error or an exception the node counts as unreachable, with the message as the
  /// reason, and is dialed again later.
  virtual Result<int> connect(std::uint64_t node_id, const std::string &address) = 0;
};

/// Shares a connector, for NodeOptions::extensions. It lives until its last call has returned.
inline Result<Extension> make_extension(std::shared_ptr<Connector> connector) {
  if (!connector) {
    return detail::null_error("connector");
  }
  const auto dial = [](void *self, libraft_request *request, std::uint64_t node_id,
                       const char *address, int *descriptor) {
    return detail::answer(request, Code::io, [&]() -> Result<void> {
      const Result<int> connected = detail::object_of<Connector>(self).connect(node_id, address);
      if (!connected) {
        return connected.error();
      }
      *descriptor = *connected;
      return {};
    });
  };
  using Shared = std::shared_ptr<Connector>;
  const auto made = detail::fetched<libraft_extension *>(
      libraft_connector_open, dial, new Shared(std::move(connector)), detail::destroy<Shared>);
  return made ? Result<Extension>(Extension(*made, libraft_extension_free)) : made.error();
}

/// For GroupOptions::extensions: a store keeps its keys in a file in this directory, instead of in
/// memory. A member that has joined its group must be emptied before it adds or drops this.
inline Result<Extension> store_directory(const std::string &path) {
  const auto made =
      detail::fetched<libraft_extension *>(libraft_store_directory_open, path.c_str());
  return made ? Result<Extension>(Extension(*made, libraft_extension_free)) : made.error();
}

/// Takes over a connection from another node that the program has accepted, for example on the port
/// of its HTTP server. `descriptor` is a connected TCP or Unix stream socket. The library owns it,
/// and closes it if this fails. `already_read` has the bytes of that node that the program has read
/// from it, at most 64 KiB. The node needs credentials.
inline Result<void> accept(Node &node, int descriptor, bytes_view already_read = {}) {
  return detail::checked(libraft_node_accept, node.handle(), descriptor, already_read.data(),
                         already_read.size());
}

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
