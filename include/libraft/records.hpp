// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

#ifndef LIBRAFT_RECORDS_HPP
#define LIBRAFT_RECORDS_HPP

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
  /// Experimental: votes and keeps the log, but has no state machine. See `witness`.
  witness = 3,
};

/// How a problem affects its node. A node with any problem is not healthy.
enum class Severity : std::int32_t {
  /// The node serves, and stays ready.
  warning = LIBRAFT_SEVERITY_WARNING,
  /// The node is not ready: it cannot serve, or cannot take the place of another node.
  unready = LIBRAFT_SEVERITY_UNREADY,
};

/// Something that happened to a group on this node.
enum class EventKind : std::int32_t {
  /// This replica's role changed.
  /// Fields: `role`, `term`.
  role = LIBRAFT_EVENT_ROLE,
  /// The group has a new leader, or none that this replica knows of.
  /// Fields: `node_id`, `term`.
  leader = LIBRAFT_EVENT_LEADER,
  /// A new membership has taken effect.
  /// Fields: `index`.
  membership = LIBRAFT_EVENT_MEMBERSHIP,
  /// This node took a snapshot of its state machine.
  /// Fields: `index`, `bytes`.
  snapshot_taken = LIBRAFT_EVENT_SNAPSHOT_TAKEN,
  /// This node restored its state machine from a snapshot that another member sent.
  /// Fields: `index`.
  snapshot_installed = LIBRAFT_EVENT_SNAPSHOT_INSTALLED,
  /// The group is out of service on this node. The group's status says why.
  failed = LIBRAFT_EVENT_FAILED,
  /// This node is sending a snapshot to another node. The event is emitted at the start of the
  /// transfer, then after every 16 MiB, and at the end.
  /// Fields: `node_id`, `index`, `bytes`, `total_bytes`.
  snapshot_sending = LIBRAFT_EVENT_SNAPSHOT_SENDING,
  /// This node is receiving a snapshot from another node. The event is emitted at the start of the
  /// transfer, then after every 16 MiB, and at the end.
  /// Fields: `node_id`, `index`, `bytes`, `total_bytes`.
  snapshot_receiving = LIBRAFT_EVENT_SNAPSHOT_RECEIVING,
  /// The warning in the group's status appeared, changed or disappeared. A warning is a problem
  /// that keeps this replica from working normally.
  warning = LIBRAFT_EVENT_WARNING,
  /// A snapshot transfer to or from this node has made no progress for 10 seconds.
  /// Fields: `node_id`, `index`, `bytes`, `total_bytes`.
  snapshot_stalled = LIBRAFT_EVENT_SNAPSHOT_STALLED,
  /// A snapshot transfer to or from this node failed. The leader retries, and the transfer resumes
  /// from the data already received.
  /// Fields: `node_id`, `index`, `bytes`, `total_bytes`, `code`.
  snapshot_interrupted = LIBRAFT_EVENT_SNAPSHOT_INTERRUPTED,
  /// This member's state differs from that of other members after applying the same entries. If no
  /// majority has equal states, the event is emitted for each member. See
  /// `state_comparison_interval_ms`.
  /// Fields: `node_id`, `index`.
  state_differs = LIBRAFT_EVENT_STATE_DIFFERS,
  /// This member leads, and its state machine has applied the entries of all earlier terms. Begin a
  /// leader's work here, and propose with this term as `expected_term`. A subscriber that comes
  /// later gets this event first.
  /// Fields: `term`.
  leader_start = LIBRAFT_EVENT_LEADER_START,
  /// This member no longer leads, is out of service, or has to restore its state. For each
  /// subscriber, exactly one such event follows each start, with the term of that start.
  /// Fields: `term`.
  leader_stop = LIBRAFT_EVENT_LEADER_STOP,
};

/// Something that a node has observed, and that needs attention if it lasts.
struct Problem {
  /// What was observed. Programs can match it.
  ProblemKind kind{};
  /// Whether it keeps the node from being ready. It follows from the kind.
  Severity severity{};
  /// The group that it concerns, unless it concerns the whole node.
  std::uint64_t group_id{};
  /// The other node that it concerns, if there is one.
  std::uint64_t node_id{};
  /// When the node first observed it, in seconds since the Unix epoch. 0 in the error of a call.
  std::uint64_t since_seconds{};
  /// The particulars, which may be empty. They may change between versions: do not parse them.
  std::string detail{};
  /// The section of the manual that explains the causes, and what to do.
  std::string link{};
  /// One line for people, with the group, the sentence of the kind, the detail and the link.
  std::string message{};

  static Problem from_c(const libraft_problem &raw) {
    Problem record;
    detail::copy(record.kind, raw.kind);
    detail::copy(record.severity, raw.severity);
    detail::copy(record.group_id, raw.group_id);
    detail::copy(record.node_id, raw.node_id);
    detail::copy(record.since_seconds, raw.since_seconds);
    detail::copy(record.detail, raw.detail);
    detail::copy(record.link, raw.link);
    detail::copy(record.message, raw.message);
    return record;
  }
};

/// Whether a node can serve, and whether it needs attention. `raftctl health` reports the same.
struct Health {
  /// Whether the node can serve in all of its groups: its problems are at most warnings. If so, it
  /// can take traffic, and a rolling restart can proceed to the next node.
  bool ready{};
  /// Whether the node has no problem at all.
  bool healthy{};
  /// Whether every group of the node remains available if the node stops now.
  bool can_stop{};
  /// What the node has observed, beginning with the problems that keep it from being ready.
  std::vector<Problem> problems{};

  static Health from_c(const libraft_health &raw) {
    Health record;
    detail::copy(record.ready, raw.ready);
    detail::copy(record.healthy, raw.healthy);
    detail::copy(record.can_stop, raw.can_stop);
    detail::copy(record.problems, raw.problems, raw.problems_count);
    return record;
  }
};

/// The status of a node.
struct NodeStatus {
  /// The cluster's name.
  std::string cluster{};
  /// This node's id.
  std::uint64_t node_id{};
  /// Identifies this data directory. If the directory is emptied, the node gets a new incarnation.
  std::string incarnation{};
  /// The address that other nodes connect to, with the actual port.
  std::string address{};
  /// How many groups run on this node.
  std::uint64_t groups{};
  /// How many other nodes are connected now.
  std::uint64_t connected_peers{};
  /// Whether new entries are refused because the disk is full.
  bool full{};
  /// The error that put the whole node out of service, if there is one.
  std::optional<Error> failure{};
  /// Free space on the disk of the log in bytes, as last measured.
  std::uint64_t free_bytes{};
  /// When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
  /// does, as with `cluster_key`.
  std::uint64_t certificate_expires_seconds{};
  /// How many of its groups this node leads.
  std::uint64_t led_groups{};
  /// Whether the node keeps leadership away from itself: see `drain`.
  bool drained{};

  static NodeStatus from_c(const libraft_node_status &raw) {
    NodeStatus record;
    detail::copy(record.cluster, raw.cluster);
    detail::copy(record.node_id, raw.node_id);
    detail::copy(record.incarnation, raw.incarnation);
    detail::copy(record.address, raw.address);
    detail::copy(record.groups, raw.groups);
    detail::copy(record.connected_peers, raw.connected_peers);
    detail::copy(record.full, raw.full);
    detail::copy(record.failure, raw.failure);
    detail::copy(record.free_bytes, raw.free_bytes);
    detail::copy(record.certificate_expires_seconds, raw.certificate_expires_seconds);
    detail::copy(record.led_groups, raw.led_groups);
    detail::copy(record.drained, raw.drained);
    return record;
  }
};

/// The status of a group's replica on this node. The term and the indexes are 0 until the group has
/// read its log, shortly after its start.
struct GroupStatus {
  /// The group's id.
  std::uint64_t group_id{};
  /// Identifies this formation of the group. A group that is formed again gets a new one. Zero
  /// while the group forms.
  std::string formation{};
  /// The current term.
  std::uint64_t term{};
  /// The index of the first entry in the log.
  std::uint64_t first_index{};
  /// The index of the last entry in the log.
  std::uint64_t last_index{};
  /// The index of the last committed entry, as far as this replica knows.
  std::uint64_t commit_index{};
  /// The index up to which the state machine has applied the log.
  std::uint64_t applied_index{};
  /// The index of the newest snapshot; 0 if there is none.
  std::uint64_t snapshot_index{};
  /// How many calls of this node to the group are pending: proposals, reads and others.
  std::uint64_t pending_proposals{};
  /// The leader, if it is known.
  std::optional<Leader> leader{};
  /// The role of this replica in the group.
  Role role{};
  /// The error that stopped the group on this node, if there is one.
  std::optional<Error> failure{};
  /// A problem that keeps this replica from working normally, if there is one. The replica keeps
  /// running, and the warning clears when the problem is resolved.
  std::optional<Error> warning{};
  /// The active version of the state machine: see `machine_version`.
  std::uint64_t machine_version{};
  /// How many more voters may fail before the group becomes unavailable, as last reported by the
  /// leader. 0 if there is no leader.
  std::uint64_t failures_tolerated{};
  /// Whether this replica can serve: it is a member, has a working leader, and has caught up. If
  /// not, the node's health gives the reason.
  bool ready{};
  /// Whether this replica has no problem at all.
  bool healthy{};
  /// Whether the group remains available if this replica stops now. False for a voter that knows no
  /// leader.
  bool can_stop{};
  /// The index of the newest backup that this member has seen in its `backup_to`; 0 if there is
  /// none.
  std::uint64_t backup_index{};
  /// For how long that backup has lacked a change of the state, in milliseconds. It is 0 while the
  /// group is idle. A member that does not lead reports this as of its last look.
  std::uint64_t backup_age_ms{};
  /// Why the last scheduled backup or look at `backup_to` failed, if it did. It is retried.
  std::optional<Error> backup_failure{};
  /// Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside a
  /// catalog. An earlier formation may then have acknowledged entries that this one lacks. False
  /// until the replica knows its members.
  bool has_predecessor{};
  /// The term in which this member leads, once its state machine has applied the entries of all
  /// earlier terms. Otherwise 0. Events announce its start and its stop.
  std::uint64_t leading_term{};

  static GroupStatus from_c(const libraft_group_status &raw) {
    GroupStatus record;
    detail::copy(record.group_id, raw.group_id);
    detail::copy(record.formation, raw.formation);
    detail::copy(record.term, raw.term);
    detail::copy(record.first_index, raw.first_index);
    detail::copy(record.last_index, raw.last_index);
    detail::copy(record.commit_index, raw.commit_index);
    detail::copy(record.applied_index, raw.applied_index);
    detail::copy(record.snapshot_index, raw.snapshot_index);
    detail::copy(record.pending_proposals, raw.pending_proposals);
    detail::copy(record.leader, raw.leader);
    detail::copy(record.role, raw.role);
    detail::copy(record.failure, raw.failure);
    detail::copy(record.warning, raw.warning);
    detail::copy(record.machine_version, raw.machine_version);
    detail::copy(record.failures_tolerated, raw.failures_tolerated);
    detail::copy(record.ready, raw.ready);
    detail::copy(record.healthy, raw.healthy);
    detail::copy(record.can_stop, raw.can_stop);
    detail::copy(record.backup_index, raw.backup_index);
    detail::copy(record.backup_age_ms, raw.backup_age_ms);
    detail::copy(record.backup_failure, raw.backup_failure);
    detail::copy(record.has_predecessor, raw.has_predecessor);
    detail::copy(record.leading_term, raw.leading_term);
    return record;
  }
};

/// A member of a group.
struct Member {
  /// The node's id.
  std::uint64_t node_id{};
  /// Identifies the node's data directory. If the directory is emptied, the node gets a new
  /// incarnation.
  std::string incarnation{};
  /// The address that the node advertises.
  std::string address{};
  /// Whether the member votes.
  MemberRole role{};
  /// The index of the last entry that is known to be in the member's log. Only the leader knows it;
  /// on other members it is 0.
  std::uint64_t match_index{};
  /// The index up to which the member's state machine has applied the log, as the member last
  /// reported. Only the leader knows it; on other members it is 0.
  std::uint64_t applied_index{};
  /// How long ago the leader last heard from the member, in milliseconds. Only the leader knows it;
  /// on other members it is 0.
  std::uint64_t last_contact_ms{};
  /// The application-defined text of the member: its `member_text`.
  std::string text{};
  /// The newest version of the state machine that the member supports, as it last reported: its
  /// `machine_version`.
  std::uint64_t machine_version{};
  /// The member's problem, as a human-readable phrase that follows its name: "is behind". Empty if
  /// there is none. Only the leader knows it; on other members it is empty.
  std::string problem{};

  static Member from_c(const libraft_member &raw) {
    Member record;
    detail::copy(record.node_id, raw.node_id);
    detail::copy(record.incarnation, raw.incarnation);
    detail::copy(record.address, raw.address);
    detail::copy(record.role, raw.role);
    detail::copy(record.match_index, raw.match_index);
    detail::copy(record.applied_index, raw.applied_index);
    detail::copy(record.last_contact_ms, raw.last_contact_ms);
    detail::copy(record.text, raw.text);
    detail::copy(record.machine_version, raw.machine_version);
    detail::copy(record.problem, raw.problem);
    return record;
  }
};

/// Something that happened to a group on this node.
struct Event {
  /// Fields that this kind does not use are zero.
  EventKind kind{};
  /// The replica's new role.
  Role role{};
  /// The current term; at the end of a leadership, the term of its start.
  std::uint64_t term{};
  /// The leader; the node that sends or receives the snapshot; or the one whose state differs.
  std::uint64_t node_id{};
  /// The index that the event is about: the snapshot's, the one since which the membership is in
  /// force, or the one at which states were compared.
  std::uint64_t index{};
  /// The size of the snapshot; during a transfer, the bytes sent or received so far.
  std::uint64_t bytes{};
  /// The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
  /// writes it while it is sent.
  std::uint64_t total_bytes{};
  /// The cause. The log of the process has the message.
  Code code{};

  static Event from_c(const libraft_event &raw) {
    Event record;
    detail::copy(record.kind, raw.kind);
    detail::copy(record.role, raw.role);
    detail::copy(record.term, raw.term);
    detail::copy(record.node_id, raw.node_id);
    detail::copy(record.index, raw.index);
    detail::copy(record.bytes, raw.bytes);
    detail::copy(record.total_bytes, raw.total_bytes);
    detail::copy(record.code, raw.code);
    return record;
  }
};

/// A backup of a group. If it is encrypted and was listed without its key, only the fields that its
/// name reveals are set.
struct Backup {
  /// The group's id.
  std::uint64_t group_id{};
  /// The index of the last entry that the state includes.
  std::uint64_t index{};
  /// The term of that entry.
  std::uint64_t term{};
  /// The `data` with which a catalog has created the group.
  std::string data{};
  /// The length of the state in bytes, as of the full backup of its chain.
  std::uint64_t bytes{};
  /// The bytes of the state or the entries that were written for it, after compression. 0 if
  /// nothing was applied since an earlier backup; `backup` then returns that backup.
  std::uint64_t written_bytes{};
  /// Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the state
  /// after that entry. The folder is a group's id, or any longer part of a name.
  std::string name{};
  /// The folder of its chain: a full backup and its increments, which are removed together.
  std::string chain{};
  /// The name of the cluster.
  std::string cluster{};
  /// The formation of the group: see `GroupStatus`.
  std::string formation{};
  /// The group's generation; 0 unless a catalog has created it.
  std::uint64_t generation{};
  /// How many voters the group had.
  std::uint64_t voters{};
  /// The version of the state machine.
  std::uint64_t machine_version{};
  /// When it was made, in seconds since the Unix epoch; 0 if unknown.
  std::uint64_t made_at_seconds{};
  /// Whether a catalog has deleted this generation of the group since.
  bool is_deleted{};

  static Backup from_c(const libraft_backup &raw) {
    Backup record;
    detail::copy(record.group_id, raw.group_id);
    detail::copy(record.index, raw.index);
    detail::copy(record.term, raw.term);
    detail::copy(record.data, raw.data, raw.data_len);
    detail::copy(record.bytes, raw.bytes);
    detail::copy(record.written_bytes, raw.written_bytes);
    detail::copy(record.name, raw.name);
    detail::copy(record.chain, raw.chain);
    detail::copy(record.cluster, raw.cluster);
    detail::copy(record.formation, raw.formation);
    detail::copy(record.generation, raw.generation);
    detail::copy(record.voters, raw.voters);
    detail::copy(record.machine_version, raw.machine_version);
    detail::copy(record.made_at_seconds, raw.made_at_seconds);
    detail::copy(record.is_deleted, raw.is_deleted);
    return record;
  }
};

/// What an archive holds.
struct BackupList {
  /// The backups of all formations, by group and oldest first.
  std::vector<Backup> backups{};
  /// One sentence for each manifest that cannot be read.
  std::vector<std::string> problems{};

  static BackupList from_c(const libraft_backup_list &raw) {
    BackupList record;
    detail::copy(record.backups, raw.backups, raw.backups_count);
    detail::copy(record.problems, raw.problems, raw.problems_count);
    return record;
  }
};

/// Which backup to find.
struct FindOptions {
  /// Considers only backups that were made no later than this, in seconds since the Unix epoch. 0
  /// means no limit.
  std::uint64_t before_seconds{};
  /// Also reads the whole backup, and verifies the hash of each block.
  bool verify{};
  /// Finds the state after this entry instead, in the newest formation, even of a deleted group.
  /// Fails with Code::not_found if that lacks it. 0 means no such entry.
  std::uint64_t index{};
  /// The group's option of this name.
  std::string backup_key{};

  /// It points into this object.
  libraft_find_options to_c() const noexcept {
    auto raw = detail::sized<libraft_find_options>();
    detail::lend(before_seconds, raw.before_seconds);
    detail::lend(verify, raw.verify);
    detail::lend(index, raw.index);
    detail::lend(backup_key, raw.backup_key);
    return raw;
  }
};

/// The answer to a query. Pass it as `after` to wait for a change.
struct QueryAnswer {
  /// Identifies the group's history. A restore or a recovery begins another, whose indexes cannot
  /// be compared with these.
  std::string formation{};
  /// The member had applied the log up to here before the query began. The answer includes all of
  /// these entries, and may include later ones.
  std::uint64_t index{};
  /// What the state machine has answered.
  std::string result{};

  static QueryAnswer from_c(const libraft_query_answer &raw) {
    QueryAnswer record;
    detail::copy(record.formation, raw.formation);
    detail::copy(record.index, raw.index);
    detail::copy(record.result, raw.result, raw.result_len);
    return record;
  }
};

LIBRAFT_NAMESPACE_END

#endif
