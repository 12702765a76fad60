// Clients: proposals and queries for any group, from any process.
#ifndef LIBRAFT_CLIENT_HPP
#define LIBRAFT_CLIENT_HPP

#include <string>
#include <vector>

#include "call.hpp"
#include "membership.hpp"
#include "query.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {

inline libraft_connect_options connect_options(const std::string &addresses,
                                               const std::string &client_key,
                                               const std::optional<Timeout> &timeout) noexcept {
  auto raw = sized<libraft_connect_options>();
  raw.addresses = addresses.c_str();
  raw.client_key = client_key.c_str();
  raw.timeout_ms = call_options(timeout).timeout_ms;
  return raw;
}

}  // namespace detail

/// Calls the groups of a cluster, wherever they run. It needs no directory, and has no vote.
/// Destroying it closes it, and waits for its callbacks, except in a callback.
///
/// If its member dies, hangs, loses its leader or gives up its replica, a call goes to another. The
/// client repeats a query, and any call that was rejected, until the timeout: by default 10
/// seconds. Calls that are in flight together take effect in any order.
class Client : public detail::Handle<libraft_client, libraft_client_free> {
 public:
  using Handle::Handle;

  /// Connects to a cluster: see libraft_client_connect. `addresses` are separated by commas, and
  /// `client_key` is empty if the connections are plain. Blocks until a node has answered, by
  /// default without limit.
  static Result<Client> connect(const std::string &addresses, const std::string &client_key,
                                std::optional<Timeout> timeout = {}) {
    const auto options = detail::connect_options(addresses, client_key, timeout);
    return detail::fetched<Client>(libraft_client_connect, &options);
  }

  /// Calls the groups of the node that runs in `directory` on this host: see libraft_client_attach.
  /// Blocks until that node has started, by default for up to two seconds.
  static Result<Client> attach(const std::string &directory, std::optional<Timeout> timeout = {}) {
    return detail::fetched<Client>(libraft_client_attach, directory.c_str(),
                                   detail::call_options(timeout).timeout_ms);
  }

  /// Proposes an entry to a group, and completes when one member has applied it. It needs the role
  /// `write`. If the member fails after it has got the entry, the outcome is unknown.
  Call<Applied> propose(std::uint64_t group_id, bytes_view data, How<Applied> how = {}) {
    return propose(group_id, data, ProposeOptions(), std::move(how));
  }

  /// The same with an expected term, or an idempotency key: such an entry is sent again.
  Call<Applied> propose(std::uint64_t group_id, bytes_view data, const ProposeOptions &options,
                        How<Applied> how = {}) {
    return {how, detail::only_applied, 1,
            detail::proposing(options, libraft_client_propose, handle(), group_id, data.data(),
                              data.size())};
  }

  /// A linearizable read: returns the answer of AnyStateMachine::query on one member. It needs the
  /// role `read`. Fails with Code::query_failed.
  Call<QueryAnswer> query(std::uint64_t group_id, bytes_view data, How<QueryAnswer> how = {}) {
    return detail::call<libraft_call_get_query_answer>(how, libraft_client_query_with, handle(),
                                                       group_id, data.data(), data.size(), nullptr);
  }

  /// Like `query`, but first waits for a change: see QueryPosition.
  Call<QueryAnswer> query_after(std::uint64_t group_id, bytes_view data, const QueryPosition &after,
                                How<QueryAnswer> how = {}) {
    const auto raw = after.to_c();
    return detail::call<libraft_call_get_query_answer>(how, libraft_client_query_with, handle(),
                                                       group_id, data.data(), data.size(), &raw);
  }

  /// Follows the answer to a query, on any member. It needs the role `read`.
  Result<QueryWatch> watch(std::uint64_t group_id, bytes_view data) {
    return detail::fetched<QueryWatch>(libraft_client_watch, handle(), group_id, data.data(),
                                       data.size());
  }

  /// Like Group::change_membership, for any group, also a store or the catalog. It needs the role
  /// `admin`. So a new node can add itself.
  Call<void> change_membership(std::uint64_t group_id, List<Change> changes,
                               How<void> how = {}) {
    const auto raw = detail::to_c(changes);
    return detail::call(how, libraft_client_change_membership, handle(), group_id, raw.data(),
                        raw.size());
  }

  /// Closes the client. Pending calls fail with Code::closed, and a proposal may still take effect.
  /// By default the call has no timeout. Closing a closed client does nothing.
  Call<void> close(How<void> how = {}) { return detail::call(how, libraft_client_close, handle()); }
};

LIBRAFT_NAMESPACE_END

#endif
