// Connectors: the program's own way to reach other nodes.
#ifndef LIBRAFT_CONNECTOR_HPP
#define LIBRAFT_CONNECTOR_HPP

#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Opens a node's connections to other nodes, for example through a proxy, a tunnel, or the port of
/// an HTTP server. Derive from this class and set NodeOptions::connector. At the other end, the
/// program passes the socket to Node::accept, unless it leads to the address on which that node
/// listens.
///
/// The library runs TLS and its handshake over the socket, so the node must have a key or a
/// certificate. See docs/connections.md.
class Connector {
 public:
  Connector() = default;
  Connector(const Connector &) = delete;
  Connector &operator=(const Connector &) = delete;
  virtual ~Connector() = default;

  /// Returns the descriptor of a connected TCP or Unix stream socket that leads to the node
  /// `node_id`. The library then owns it. `address` is the address that the node is listed with, or
  /// that it advertises; the library does not resolve it.
  ///
  /// Threads: threads of the library, several at once, and at most four for one node. The call may
  /// block, but needs a timeout of its own. The library gives up on it after an election timeout,
  /// though not before two seconds, and closes a socket that comes later. Closing the node waits
  /// for it for one second, so it may still run afterwards.
  ///
  /// Errors: after an error or an exception the node counts as unreachable, with the message as the
  /// reason, and is dialed again later.
  virtual Result<int> connect(std::uint64_t node_id, const std::string &address) = 0;
};

namespace detail {

/// The callbacks of a connector. `user_data` is a shared_ptr, which destroy deletes.
struct ConnectorTrampoline {
  using Pointer = std::shared_ptr<Connector>;

  static void destroy(void *user_data) noexcept { delete static_cast<Pointer *>(user_data); }

  static std::int32_t connect(void *user_data, libraft_request *request, std::uint64_t node_id,
                              const char *address, int *descriptor) noexcept {
    return StorageTrampoline::answer(request, [&]() -> Result<void> {
      const Result<int> connected = (*static_cast<Pointer *>(user_data))->connect(node_id, address);
      if (!connected) {
        return connected.error();
      }
      *descriptor = *connected;
      return {};
    });
  }
};

}  // namespace detail

/// A connector as the options hold it. Copies refer to the same connector, which lives until the
/// last of them and its nodes are destroyed, and its last call has returned.
class SharedConnector {
 public:
  /// No connector: the node dials by itself.
  SharedConnector() = default;

  /// Shares a connector of the program's: std::make_shared<MyConnector>(...). A null pointer is no
  /// connector. Throws Code::busy if a million handles are open.
  template <typename Derived,
            typename = std::enable_if_t<std::is_convertible_v<Derived *, Connector *>>>
  SharedConnector(std::shared_ptr<Derived> connector) {
    if (connector) {
      using Trampoline = detail::ConnectorTrampoline;
      libraft_connector *handle = nullptr;
      detail::checked([&](libraft_error **error) {
        return libraft_connector_open(Trampoline::connect,
                                      new Trampoline::Pointer(std::move(connector)),
                                      Trampoline::destroy, &handle, error);
      }).value();
      *this = SharedConnector(handle);
    }
  }

  /// Takes ownership of a handle of the C API.
  explicit SharedConnector(libraft_connector *handle) : handle_(handle, libraft_connector_free) {}

  /// The handle, for the C API; null if there is no connector. This object keeps ownership.
  libraft_connector *handle() const noexcept { return handle_.get(); }

 private:
  std::shared_ptr<libraft_connector> handle_;
};

LIBRAFT_NAMESPACE_END

#endif
