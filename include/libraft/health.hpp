// The health of a node.
#ifndef LIBRAFT_HEALTH_HPP
#define LIBRAFT_HEALTH_HPP

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Whether a node is healthy, and if not, why. `raftctl health` reports the same.
struct Health {
  /// Whether the node and all of its groups are in service. If so, a rolling restart can proceed to
  /// the next node.
  bool healthy = false;
  /// Whether every group of the node remains available if the node stops now.
  bool can_stop = false;
  /// Why the node is not healthy: one human-readable sentence for each cause.
  std::vector<std::string> problems;
};

namespace detail {

inline Health health(std::int32_t healthy, std::int32_t can_stop, std::string_view lines) {
  Health answer{healthy != 0, can_stop != 0, {}};
  for (std::size_t end = 0; (end = lines.find('\n')) != lines.npos; lines.remove_prefix(end + 1)) {
    answer.problems.emplace_back(lines.substr(0, end));
  }
  return answer;
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
