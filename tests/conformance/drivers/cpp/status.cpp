#include <algorithm>

#include "host.hpp"

namespace driver {

namespace {

const char *role_name(libraft::Role role) {
  static const char *const names[] = {"forming", "follower", "pre_candidate", "candidate",
                                      "leader",  "learner",  "stopped"};
  return names[static_cast<std::size_t>(role)];
}

const char *role_name(libraft::MemberRole role) {
  static const char *const names[] = {"voter", "learner", "outgoing", "witness"};
  return names[static_cast<std::size_t>(role)];
}

void add_error(Words &words, const std::string &name, const std::optional<libraft::Error> &error) {
  words.add(name + "_code", code_name(error ? error->code() : libraft::Code::ok));
  words.add(name, hex(error ? error->message() : std::string()));
}

/// The first number of this name in diagnostics, from the position `from` on.
std::uint64_t diagnostic(const std::string &json, const std::string &name, std::size_t from = 0) {
  const std::size_t at = json.find('"' + name + "\":", from);
  return at == json.npos ? 0 : std::strtoull(&json[at + name.size() + 3], nullptr, 10);
}

std::string without_hyphens(std::string text) {
  text.erase(std::remove(text.begin(), text.end(), '-'), text.end());
  return text;
}

}  // namespace

libraft::Result<Words> describe(const libraft::Node &node) {
  const libraft::Result<libraft::NodeStatus> asked = node.status();
  if (!asked) {
    return asked.error();
  }
  const libraft::NodeStatus &status = *asked;
  const std::string json = node.diagnostics().value();
  Words words;
  words.add("node_id", status.node_id)
      .add("incarnation", without_hyphens(status.incarnation))
      .add("boot_counter", diagnostic(json, "boot_counter"))
      .add("groups", status.groups)
      .add("connected_peers", status.connected_peers)
      .add("refused_frames", diagnostic(json, "refused_frames"))
      .add("refused_connections", diagnostic(json, "refused_connections"))
      .add("journal_bytes", diagnostic(json, "journal_bytes"))
      .add("checkpoint_bytes", diagnostic(json, "checkpoint_bytes"))
      .add("segments", diagnostic(json, "segments"))
      .add("full", status.full ? 1 : 0)
      .add("cluster", status.cluster)
      .add("address", hex(status.address));
  add_error(words, "failure", status.failure);
  return words;
}

libraft::Result<Words> describe(const libraft::Group &group) {
  const libraft::Result<libraft::GroupStatus> asked = group.status();
  if (!asked) {
    return asked.error();
  }
  const libraft::GroupStatus &status = *asked;
  const std::string json = group.diagnostics().value();
  const libraft::Leader leader = status.leader.value_or(libraft::Leader{});
  Words words;
  words.add("group_id", status.group_id)
      .add("raft_id", diagnostic(json, "raft_id"))
      .add("role", role_name(status.role))
      .add("term", status.term)
      .add("first_index", status.first_index)
      .add("last_index", status.last_index)
      .add("commit_index", status.commit_index)
      .add("applied_index", status.applied_index)
      .add("snapshot_index", status.snapshot_index)
      .add("leading_term", status.leading_term)
      .add("compared_index", diagnostic(json, "compared_index"))
      .add("pending_proposals", status.pending_proposals)
      .add("pending_bytes", diagnostic(json, "pending_bytes"))
      .add("leader_node_id", leader.node_id)
      .add("leader_address", hex(leader.address));
  add_error(words, "failure", status.failure);
  add_error(words, "warning", status.warning);
  return words;
}

libraft::Result<Words> describe_members(const libraft::Group &group) {
  const libraft::Result<std::vector<libraft::Member>> members = group.members();
  if (!members) {
    return members.error();
  }
  Words words;
  const std::string json = group.diagnostics().value();
  std::size_t at = json.find("\"members\":");
  for (const libraft::Member &member : *members) {
    at = json.find("{\"", at + 1);
    const std::uint64_t raft_id = diagnostic(json, "raft_id", at);
    words.add("m", std::to_string(member.node_id) + ":" + std::to_string(raft_id) + ":" +
                       role_name(member.role) + ":" + hex(member.address));
  }
  return words;
}

static void add_transfer(Words &words, const char *kind, const libraft::Event &event) {
  words.add("kind", kind)
      .add("node_id", event.node_id)
      .add("index", event.index)
      .add("bytes", event.bytes)
      .add("total_bytes", event.total_bytes);
}

std::string describe(std::uint64_t node_id, std::uint64_t group_id, const libraft::Event &event) {
  Words words;
  words.add("node", node_id).add("group", group_id);
  switch (event.kind) {
    case libraft::EventKind::role:
      words.add("kind", "role").add("role", role_name(event.role)).add("term", event.term);
      break;
    case libraft::EventKind::leader:
      words.add("kind", "leader").add("node_id", event.node_id).add("term", event.term);
      break;
    case libraft::EventKind::membership:
      words.add("kind", "membership").add("index", event.index);
      break;
    case libraft::EventKind::snapshot_taken:
      words.add("kind", "snapshot_taken").add("index", event.index).add("bytes", event.bytes);
      break;
    case libraft::EventKind::snapshot_installed:
      words.add("kind", "snapshot_installed").add("index", event.index);
      break;
    case libraft::EventKind::failed:
      words.add("kind", "failed");
      break;
    case libraft::EventKind::warning:
      words.add("kind", "warning");
      break;
    case libraft::EventKind::leader_start:
      words.add("kind", "leader_start").add("term", event.term);
      break;
    case libraft::EventKind::leader_stop:
      words.add("kind", "leader_stop").add("term", event.term);
      break;
    case libraft::EventKind::state_differs:
      words.add("kind", "state_differs").add("node_id", event.node_id).add("index", event.index);
      break;
    case libraft::EventKind::snapshot_sending:
      add_transfer(words, "snapshot_sending", event);
      break;
    case libraft::EventKind::snapshot_receiving:
      add_transfer(words, "snapshot_receiving", event);
      break;
    case libraft::EventKind::snapshot_stalled:
      add_transfer(words, "snapshot_stalled", event);
      break;
    case libraft::EventKind::snapshot_interrupted:
      add_transfer(words, "snapshot_interrupted", event);
      words.add("code", code_name(event.code));
      break;
    default:
      return {};
  }
  return "! event" + words.line();
}

}  // namespace driver
