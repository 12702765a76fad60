# Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

"""What calls return: enums and dataclasses."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from libraft import _record_idioms as idioms

if TYPE_CHECKING:
    from libraft.errors import Error


class ProblemKind(enum.StrEnum):
    """What a node has observed. Each kind has a section in `docs/problems.md`."""

    UNKNOWN = "unknown"
    """A newer version of libraft has reported a kind that this one does not know."""
    NODE_FAILED = "node_failed"
    """The node is out of service."""
    NODE_CLOSED = "node_closed"
    """The node was closed."""
    EVENT_LOOP_STUCK = "event_loop_stuck"
    """The event loop of the node does not run."""
    ROLLED_BACK = "rolled_back"
    """Another node has seen more of this data directory than it holds."""
    NO_GROUPS = "no_groups"
    """No group runs on this node."""
    WORK_FAILS = "work_fails"
    """Work has failed, and is being retried."""
    JOB_HANGS = "job_hangs"
    """Blocking work makes no progress."""
    CERTIFICATE_EXPIRED = "certificate_expired"
    """The certificate of this node has expired."""
    LISTENS_ON_LOOPBACK = "listens_on_loopback"
    """This node listens on a loopback address, which other hosts cannot reach."""
    LOG_FULL = "log_full"
    """The log has no space left, and refuses new entries."""
    DISK_HANGS = "disk_hangs"
    """The disk of this node does not answer."""
    LOG_BEHIND = "log_behind"
    """The journal is full, and entries wait for the checkpoint store."""
    LOG_UNREADABLE = "log_unreadable"
    """Older entries of the log cannot be read in time."""
    SNAPSHOTS_UNAVAILABLE = "snapshots_unavailable"
    """The stored snapshots are not accessible."""
    SNAPSHOT_LOST = "snapshot_lost"
    """The stored snapshot is damaged or gone, so the state may exist only in memory."""
    SNAPSHOTS_FAIL = "snapshots_fail"
    """This node cannot save or send snapshots."""
    SNAPSHOT_NOT_STORED = "snapshot_not_stored"
    """A snapshot from another member was not stored."""
    BACKUPS_FAIL = "backups_fail"
    """Scheduled backups fail."""
    SNAPSHOT_REFUSED = "snapshot_refused"
    """A member has no room for the snapshot that it needs from this node."""
    BACKUP_OVERDUE = "backup_overdue"
    """The state has changed, but this member's `backup_to` has no recent backup of it."""
    BACKUP_AHEAD = "backup_ahead"
    """A backup has entries that a recovery of the group has lost."""
    WITNESS_LOG_GROWS = "witness_log_grows"
    """This witness keeps a growing log for a member that does not store it."""
    GROUP_FAILED = "group_failed"
    """The replica is out of service."""
    REMOVED = "removed"
    """This replica was removed from the group."""
    GROUP_NOT_RUNNING = "group_not_running"
    """This node is listed as a member, but the group does not run here."""
    STARTING = "starting"
    """The group is still starting on this node."""
    STOPPING = "stopping"
    """The group is stopping on this node."""
    FORMING = "forming"
    """The group is still forming."""
    FORMATION_REFUSED = "formation_refused"
    """An initial member refuses to form the group."""
    NOT_JOINED = "not_joined"
    """The group already exists, without this data directory."""
    FETCHING = "fetching"
    """This node reads the archive, to find or copy the state with which the group begins."""
    BACKUP_UNAVAILABLE = "backup_unavailable"
    """The group cannot begin, because its archive or its backup cannot be used."""
    NOT_ADDED = "not_added"
    """This node waits to be added to the group by its leader."""
    RETURNING = "returning"
    """This node has not taken the place of its other member yet."""
    SECOND_GROUP = "second_group"
    """The group has two histories."""
    SUPERSEDED = "superseded"
    """Another formation of the group has replaced this replica, which keeps its data."""
    AWAITS_RESTORE = "awaits_restore"
    """The group has backups, so it does not begin empty by itself."""
    INACTIVE_SECOND_GROUP = "inactive_second_group"
    """Another node still has a replica of an earlier formation, which has no leader."""
    JOIN_FAILS = "join_fails"
    """This node has asked to join the group, so far in vain."""
    JOINING = "joining"
    """This node has joined, but the group cannot lose a voter to it yet."""
    NO_LEADER = "no_leader"
    """The group has no leader that this node knows."""
    STALLED = "stalled"
    """The leader commits nothing."""
    UNHEARD = "unheard"
    """The messages of this node do not reach the leader."""
    PROPOSALS_WAIT = "proposals_wait"
    """Proposals have waited for three election timeouts."""
    UNLINKED = "unlinked"
    """This node has no link to another voter, so an election may fail."""
    MEMBER_EMPTIED = "member_emptied"
    """The node of a voter runs with another data directory."""
    OPENING = "opening"
    """The state machine of this node is still opening."""
    RESTORING = "restoring"
    """The state machine of this node is being restored from a snapshot."""
    RECEIVING = "receiving"
    """This node receives a snapshot."""
    RESTORE_DELAYED = "restore_delayed"
    """A snapshot cannot be restored yet."""
    LOST_STATE = "lost_state"
    """This node lacks the state of the group."""
    MACHINE_STUCK = "machine_stuck"
    """The state machine of this node makes no progress."""
    LAGS = "lags"
    """This node is behind."""
    STATE_DIFFERS = "state_differs"
    """A comparison has found that the members' states differ."""
    MACHINE_LINGERS = "machine_lingers"
    """A callback of the previous state machine still runs, or has abandoned work."""
    CLASS_DIFFERS = "class_differs"
    """The class of a replicated object does not match its state."""
    TIMER_WAITS = "timer_waits"
    """The leader's class cannot run a timer of a replicated object."""
    RESULTS_DIFFER = "results_differ"
    """`apply` has returned other results here than on another member."""
    CATALOG_STARTING = "catalog_starting"
    """The catalog has not started the groups of this node yet."""
    GROUPS_LOST = "groups_lost"
    """The catalog has lost groups, and no node runs them."""
    ID_IN_USE = "id_in_use"
    """The catalog has a group with this id, but the program has started that id itself."""
    NOT_GIVEN = "not_given"
    """This node holds a replica that the catalog has not given it, and has stopped it."""
    NOT_DELETED = "not_deleted"
    """A replica that the catalog has evicted is not deleted yet."""
    CATALOG_FULL = "catalog_full"
    """The catalog refuses to create or move groups, for lack of space."""
    NO_REPLICA = "no_replica"
    """The catalog lists a group of which no node has a replica."""
    ZONE_HAS_MAJORITY = "zone_has_majority"
    """Some groups have a majority of their voters in one zone, although that can be avoided."""
    STORE_FULL = "store_full"
    """The store refuses writes that need more space."""
    IDEMPOTENCY_FULL = "idempotency_full"
    """The store refuses new idempotency keys."""
    LOCKS_WITHHELD = "locks_withheld"
    """The store grants no locks yet, since it was restored, recovered or started empty."""


class Severity(enum.StrEnum):
    """How a problem affects its node. A node with any problem is not healthy."""

    WARNING = "warning"
    """The node serves, and stays ready."""
    UNREADY = "unready"
    """The node is not ready: it cannot serve, or cannot take the place of another node."""


class Role(enum.StrEnum):
    """The role of a replica in its group."""

    FORMING = "forming"
    """The group is forming or starting, or this node waits to be added."""
    FOLLOWER = "follower"
    """Follows a leader."""
    PRE_CANDIDATE = "pre_candidate"
    """Asks the other voters whether they would vote for it."""
    CANDIDATE = "candidate"
    """Asks the other voters for their votes."""
    LEADER = "leader"
    """Leads the group."""
    LEARNER = "learner"
    """Receives all entries but does not vote."""
    STOPPED = "stopped"
    """Stopped: by the program, by a failure, or because it was removed from the group."""


class MemberRole(enum.StrEnum):
    """Whether a member votes."""

    VOTER = "voter"
    """Votes."""
    LEARNER = "learner"
    """Receives all entries but does not vote."""
    OUTGOING = "outgoing"
    """Still votes. The membership change in progress demotes or removes it."""
    WITNESS = "witness"
    """Experimental: votes and keeps the log, but has no state machine. See `witness`."""


class Code(enum.IntEnum):
    """The cause of an error."""

    INVALID_ARGUMENT = 101
    """An argument is missing, out of range, or contradicts another."""
    INVALID_HANDLE = 102
    """A handle was freed, was never valid, or is of another kind. Only C has handles."""
    INVALID_SIZE = 103
    """The size in a struct is invalid, or the struct uses fields that this version of the
    library does not know. Only C has such structs.
    """
    INVALID_UTF8 = 104
    """A string is not valid UTF-8."""
    EMPTY_PROPOSAL = 105
    """A proposal is empty. It needs at least one byte."""
    TOO_LARGE = 106
    """A proposal, a batch, or the result that the state machine returned, is larger than
    allowed.
    """
    WOULD_DEADLOCK = 107
    """A blocking call was made in a callback, or on another thread of the library, where it
    would deadlock.
    """
    FORKED = 108
    """This process was forked from one that had opened a node. It cannot use that node, nor open
    another one. Fork before you open a node, or call exec in the child.
    """
    INSECURE_ADDRESS = 109
    """The address to listen on is not loopback, and connections are neither encrypted nor
    authenticated. Set `cluster_key` or `certificate`, or allow this with `insecure_transport`.
    """
    UNSUPPORTED = 110
    """This kind of state machine, or this build of the library, does not support the operation."""
    NOT_LEADER = 201
    """Only the leader can do this, and this replica is not the leader. The error names the
    leader if it is known.
    """
    NO_LEADER = 202
    """The group has no leader at present. A majority of its voters must run and reach each other
    to elect one.
    """
    BUSY = 203
    """Too many calls or entries are pending, uncommitted or unapplied. Wait for completions,
    then try again.
    """
    TIMEOUT = 204
    """The call took longer than its timeout. A proposal may still be applied later: the outcome
    says whether that is possible.
    """
    OVERWRITTEN = 205
    """A new leader took over before the membership change was committed, so the change was not
    made. Retry it on the new leader.
    """
    OUTCOME_LOST = 206
    """This replica cannot determine the outcome of the proposal, because it received a snapshot
    instead of the entries. The proposal may have been applied.
    """
    FORMING = 207
    """The group is still forming: some of its initial members have not connected to each other
    yet.
    """
    TERM_MISMATCH = 208
    """The group is not in the `expected_term` of the proposal, so the entry is not appended.
    Decide again from the current state.
    """
    GROUP_NOT_FOUND = 301
    """There is no such group on this node. A client gets this code if no node has the group."""
    GROUP_EXISTS = 302
    """The group already runs on this node."""
    MEMBERSHIP_INVALID = 303
    """The membership change is impossible. For example, it would leave no voter, or add a member
    twice.
    """
    MEMBERSHIP_BUSY = 304
    """Another membership change is still in progress."""
    UNKNOWN_MEMBER = 305
    """The node is not a member of the group."""
    INITIAL_MEMBERS_CONFLICT = 306
    """`initial_members` contradicts the data directory, or names only another node. Or it names
    only this node, while the group has other members or is asked to add one.
    """
    REMOVED = 307
    """This replica was removed from the group. If its node is added again, the replica resumes
    automatically.
    """
    BACKUPS_EXIST = 308
    """The catalog's archive has backups of the group's id, and the group would not begin with
    the newest. An operator must restore it, or start it empty.
    """
    IO = 401
    """A file could not be read or written."""
    NO_SPACE = 402
    """The disk is full. Service resumes automatically when space is available."""
    CORRUPTED = 403
    """A file is damaged. The message names the file and the position."""
    DIRECTORY_IN_USE = 404
    """Another process, or another node of this process, has the data directory open."""
    WRONG_IDENTITY = 405
    """The data directory belongs to another cluster or to another node, or the checkpoint store
    does not match it.
    """
    NEWER_FORMAT = 406
    """The data directory was written by a newer version of libraft."""
    PERMISSION_DENIED = 407
    """This user may not read or write the data directory."""
    STORAGE_FAILED = 408
    """Data could not be written durably. The node no longer votes or acknowledges entries: close
    it, and check the disk.
    """
    NOT_FOUND = 409
    """The storage has no object with this name, or the archive has no such backup."""
    RESOURCE_EXHAUSTED = 410
    """The process or its host is short of file descriptors, memory or threads. Service resumes
    automatically when they are available.
    """
    APPLY_FAILED = 501
    """`apply` failed, and the group stopped on this node. Every member applies the same entry,
    so `apply` fails on all of them, and again after a restart. Let `apply` refuse a bad command
    instead.
    """
    OPEN_FAILED = 502
    """`open` of the state machine failed, so the group did not start on this node."""
    MACHINE_AHEAD = 503
    """The state machine has applied entries that this node's log does not hold."""
    SAVE_FAILED = 504
    """`prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group
    continues.
    """
    RESTORE_FAILED = 505
    """`restore_snapshot` failed, or took too long. The group stopped on this node."""
    SYNC_FAILED = 506
    """`sync` of the state machine failed, and the group stopped on this node."""
    QUERY_FAILED = 507
    """`query` failed, or the state machine has none. The group continues."""
    ENTRY_REFUSED = 508
    """`apply` has refused the entry, on every member, or `evaluate` the request. The message is
    the program's. The group continues.
    """
    ALREADY_APPLIED = 509
    """An entry with this idempotency key has reached `apply`, but this member no longer has its
    result. The entry was not applied again. Read the state to learn what it did.
    """
    EVALUATE_FAILED = 510
    """`evaluate` failed for the request or did not return in time, or two leaders have died with
    it. The same request would probably do so again. The group continues.
    """
    ADDRESS_IN_USE = 601
    """The address to listen on is in use."""
    ADDRESS_INVALID = 602
    """An address has the wrong form, or its host name cannot be resolved."""
    UNREACHABLE = 603
    """Another node could not be reached, or the connection to it was lost. The outcome says
    whether the call may have taken effect.
    """
    HANDSHAKE_REFUSED = 604
    """A connection was refused during the handshake, because the nodes do not belong together.
    The message says why.
    """
    CLOSED = 701
    """The node is closed, or was closed while the call was pending."""
    STOPPED = 702
    """The group is stopped, or was stopped while the call was pending."""
    CANCELLED = 703
    """The program cancelled the call. The outcome says whether it may still take effect."""
    COMPACTED = 801
    """The revision was compacted. Read the current state, and continue from its revision."""
    FUTURE_REVISION = 802
    """The store has not reached the revision yet."""
    QUOTA_EXCEEDED = 803
    """The write would exceed the quota of the store, or a table of idempotency keys is full.
    Delete keys, wait for compaction or expiry, or raise the limit.
    """
    LEASE_LOST = 804
    """The lease has expired or was revoked, or its holder could not renew it in time."""
    IDEMPOTENCY_CONFLICT = 805
    """The idempotency key was already used for a different proposal or transaction."""
    PANICKED = 901
    """The library panicked, which is a defect. The call failed, or the group is out of service.
    Please report it.
    """
    INTERNAL = 902
    """The library detected a state that should be impossible, which is a defect. Please report
    it.
    """


class GroupEventKind(enum.StrEnum):
    """Something that happened to a group on this node."""

    ROLE = "role"
    """This replica's role changed. Fields: `role`, `term`."""
    LEADER = "leader"
    """The group has a new leader, or none that this replica knows of. Fields: `node_id`, `term`."""
    MEMBERSHIP = "membership"
    """A new membership has taken effect. Fields: `index`."""
    SNAPSHOT_TAKEN = "snapshot_taken"
    """This node took a snapshot of its state machine. Fields: `index`, `bytes`."""
    SNAPSHOT_INSTALLED = "snapshot_installed"
    """This node restored its state machine from a snapshot that another member sent. Fields:
    `index`.
    """
    FAILED = "failed"
    """The group is out of service on this node. The group's status says why."""
    SNAPSHOT_SENDING = "snapshot_sending"
    """This node is sending a snapshot to another node. The event is emitted at the start of the
    transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
    `total_bytes`.
    """
    SNAPSHOT_RECEIVING = "snapshot_receiving"
    """This node is receiving a snapshot from another node. The event is emitted at the start of
    the transfer, then after every 16 MiB, and at the end. Fields: `node_id`, `index`, `bytes`,
    `total_bytes`.
    """
    WARNING = "warning"
    """The warning in the group's status appeared, changed or disappeared. A warning is a problem
    that keeps this replica from working normally.
    """
    SNAPSHOT_STALLED = "snapshot_stalled"
    """A snapshot transfer to or from this node has made no progress for 10 seconds. Fields:
    `node_id`, `index`, `bytes`, `total_bytes`.
    """
    SNAPSHOT_INTERRUPTED = "snapshot_interrupted"
    """A snapshot transfer to or from this node failed. The leader retries, and the transfer
    resumes from the data already received. Fields: `node_id`, `index`, `bytes`, `total_bytes`,
    `code`.
    """
    STATE_DIFFERS = "state_differs"
    """This member's state differs from that of other members after applying the same entries. If
    no majority has equal states, the event is emitted for each member. See
    `state_comparison_interval_ms`. Fields: `node_id`, `index`.
    """
    LEADER_START = "leader_start"
    """This member leads, and its state machine has applied the entries of all earlier terms.
    Begin a leader's work here, and propose with this term as `expected_term`. A subscriber that
    comes later gets this event first. Fields: `term`.
    """
    LEADER_STOP = "leader_stop"
    """This member no longer leads, is out of service, or has to restore its state. For each
    subscriber, exactly one such event follows each start, with the term of that start. Fields:
    `term`.
    """


@dataclass(frozen=True)
class GroupEvent:
    """Something that happened to a group on this node. Fields without a value are 0 or None."""

    kind: GroupEventKind
    """Decides which fields are set."""
    role: Role | None = None
    """The replica's new role."""
    term: int = 0
    """The current term; at the end of a leadership, the term of its start."""
    node_id: int = 0
    """The leader; the node that sends or receives the snapshot; or the one whose state differs."""
    index: int = 0
    """The index that the event is about: the snapshot's, the one since which the membership is
    in force, or the one at which states were compared.
    """
    bytes: int = 0
    """The size of the snapshot; during a transfer, the bytes sent or received so far."""
    total_bytes: int = 0
    """The size of the snapshot in transfer. 0 if it is unknown, because an on-disk state machine
    writes it while it is sent.
    """
    code: Code | None = None
    """The cause. The log of the process has the message."""


class EventKind(enum.StrEnum):
    """Whether a key was put or deleted."""

    PUT = "put"
    """The key was created or modified."""
    DELETE = "delete"
    """The key was deleted, by a transaction or by the end of its lease."""


class Outcome(enum.StrEnum):
    """Whether a call had an effect."""

    APPLIED = "applied"
    """The proposal was committed and has reached `apply`, which may have refused it."""
    REJECTED = "rejected"
    """The call had no effect, and never will have one. It is safe to retry."""
    UNKNOWN = "unknown"
    """The call may have taken effect, or may still do so. Check the state machine before you
    retry.
    """


@dataclass(frozen=True)
class Problem:
    """Something that a node has observed, and that needs attention if it lasts."""

    kind: ProblemKind
    """What was observed. Programs can match it."""
    severity: Severity
    """Whether it keeps the node from being ready. It follows from the kind."""
    group_id: int | None
    """The group that it concerns, unless it concerns the whole node."""
    node_id: int | None
    """The other node that it concerns, if there is one."""
    since_seconds: int
    """When the node first observed it, in seconds since the Unix epoch. 0 in the error of a
    call.
    """
    detail: str
    """The particulars, which may be empty. They may change between versions: do not parse them."""
    link: str
    """The section of the manual that explains the causes, and what to do."""
    message: str
    """One line for people, with the group, the sentence of the kind, the detail and the link."""


@dataclass(frozen=True)
class Health(idioms.HealthIdioms):
    """Whether a node can serve, and whether it needs attention. `raftctl health` reports the
    same.
    """

    ready: bool
    """Whether the node can serve in all of its groups: its problems are at most warnings. If so,
    it can take traffic, and a rolling restart can proceed to the next node.
    """
    healthy: bool
    """Whether the node has no problem at all."""
    can_stop: bool
    """Whether every group of the node remains available if the node stops now."""
    problems: list[Problem] = field(hash=False)
    """What the node has observed, beginning with the problems that keep it from being ready."""


@dataclass(frozen=True)
class NodeStatus:
    """The status of a node."""

    cluster: str
    """The cluster's name."""
    node_id: int
    """This node's id."""
    incarnation: str
    """Identifies this data directory. If the directory is emptied, the node gets a new
    incarnation.
    """
    boot_counter: int
    """How many times the data directory has been opened."""
    address: str
    """The address that other nodes connect to, with the actual port."""
    groups: int
    """How many groups run on this node."""
    connected_peers: int
    """How many other nodes are connected now."""
    connected_clients: int
    """How many connections count towards `clients_max` now."""
    refused_frames: int
    """How many frames (messages between nodes) were refused since the node was opened."""
    refused_connections: int
    """How many connections were refused since the node was opened."""
    journal_bytes: int
    """The size of the journal's files in bytes."""
    checkpoint_bytes: int
    """The size of the checkpoint store in bytes. It holds the entries that were moved out of the
    journal. 0 if the program has supplied a store of its own.
    """
    segments: int
    """How many journal segments are in use."""
    full: bool
    """Whether new entries are refused because the disk is full."""
    failure: Error | None
    """The error that put the whole node out of service, if there is one."""
    free_bytes: int
    """Free space on the disk of the log in bytes, as last measured."""
    free_bytes_min: int
    """The free space that the log leaves on its disk, in bytes. New entries are refused if they
    would use it.
    """
    snapshot_bytes: int
    """The size of the snapshots in bytes."""
    disk_wait_ms: int
    """How long the current write to the disk has taken so far, in milliseconds. 0 if there is
    none.
    """
    certificate_expires_seconds: int
    """When the certificate of this node expires, in seconds since the Unix epoch. 0 if it never
    does, as with `cluster_key`.
    """
    sending_snapshots: int
    """How many snapshots this node is sending."""
    waiting_snapshots: int
    """How many more wait for their turn: see `snapshot_transfers_max`."""
    sleeping_groups: int
    """How many of its groups sleep, because they are idle."""
    led_groups: int
    """How many of its groups this node leads."""
    drained: bool
    """Whether the node keeps leadership away from itself: see `drain`."""


@dataclass(frozen=True)
class QueryAnswer:
    """The answer to a query. Pass it as `after` to wait for a change."""

    formation: str
    """Identifies the group's history. A restore or a recovery begins another, whose indexes
    cannot be compared with these.
    """
    index: int
    """The member had applied the log up to here before the query began. The answer includes all
    of these entries, and may include later ones.
    """
    value: bytes
    """What the state machine has answered."""


@dataclass(frozen=True)
class Backup:
    """A backup of a group. If it is encrypted and was listed without its key, only the fields
    that its name reveals are set.
    """

    group_id: int
    """The group's id."""
    index: int
    """The index of the last entry that the state includes."""
    term: int
    """The term of that entry."""
    data: bytes
    """The `data` with which a catalog has created the group."""
    bytes: int
    """The length of the state in bytes, as of the full backup of its chain."""
    written_bytes: int
    """The bytes of the state or the entries that were written for it, after compression. 0 if
    nothing was applied since an earlier backup; `backup` then returns that backup.
    """
    name: str
    """Identifies the backup in its archive. Wherever a name is taken, `FOLDER@INDEX` means the
    state after that entry. The folder is a group's id, or any longer part of a name.
    """
    chain: str
    """The folder of its chain: a full backup and its increments, which are removed together."""
    cluster: str
    """The name of the cluster."""
    formation: str
    """The formation of the group: see `GroupStatus`."""
    generation: int
    """The group's generation; 0 unless a catalog has created it."""
    voters: int
    """How many voters the group had."""
    machine_version: int
    """The version of the state machine."""
    made_at_seconds: int
    """When it was made, in seconds since the Unix epoch; 0 if unknown."""
    is_deleted: bool
    """Whether a catalog has deleted this generation of the group since."""


@dataclass(frozen=True)
class Leader:
    """The leader of a group, as far as this node knows."""

    node_id: int
    """The leader's node id."""
    address: str
    """The address that the leader advertises to its peers."""


@dataclass(frozen=True)
class GroupStatus:
    """The status of a group's replica on this node. The term and the indexes are 0 until the
    group has read its log, shortly after its start.
    """

    group_id: int
    """The group's id."""
    raft_id: int
    """This replica's number within the group, which is never reused. 0 while the node waits to
    be added.
    """
    formation: str
    """Identifies this formation of the group. A group that is formed again gets a new one. Zero
    while the group forms.
    """
    term: int
    """The current term."""
    first_index: int
    """The index of the first entry in the log."""
    last_index: int
    """The index of the last entry in the log."""
    commit_index: int
    """The index of the last committed entry, as far as this replica knows."""
    applied_index: int
    """The index up to which the state machine has applied the log."""
    snapshot_index: int
    """The index of the newest snapshot; 0 if there is none."""
    pending_proposals: int
    """How many calls of this node to the group are pending: proposals, reads and others."""
    pending_bytes: int
    """Bytes of the pending proposals."""
    leader: Leader | None
    """The leader, if it is known."""
    role: Role
    """The role of this replica in the group."""
    failure: Error | None
    """The error that stopped the group on this node, if there is one."""
    warning: Error | None
    """A problem that keeps this replica from working normally, if there is one. The replica
    keeps running, and the warning clears when the problem is resolved.
    """
    received_snapshot_bytes: int
    """How many bytes of a snapshot this node has received from another member so far. 0 if no
    transfer is in progress.
    """
    received_snapshot_total_bytes: int
    """The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    writes it while it is sent.
    """
    compared_index: int
    """The last index at which the states of all members were compared and found equal. 0 if
    there is none.
    """
    machine_version: int
    """The active version of the state machine: see `machine_version`."""
    feature_level: int
    """The feature level of the group: which extensions of the log and message formats it uses.
    It rises once every member's libraft supports a higher one.
    """
    failures_tolerated: int
    """How many more voters may fail before the group becomes unavailable, as last reported by
    the leader. 0 if there is no leader.
    """
    ready: bool
    """Whether this replica can serve: it is a member, has a working leader, and has caught up.
    If not, the node's health gives the reason.
    """
    healthy: bool
    """Whether this replica has no problem at all."""
    can_stop: bool
    """Whether the group remains available if this replica stops now. False for a voter that
    knows no leader.
    """
    pending_change: str
    """A human-readable description of the membership changes that were requested on this node or
    initiated by it, and of what they are waiting for. Empty if there are none. Only a leader has
    any.
    """
    backup_index: int
    """The index of the newest backup that this member has seen in its `backup_to`; 0 if there is
    none.
    """
    backup_age_ms: int
    """For how long that backup has lacked a change of the state, in milliseconds. It is 0 while
    the group is idle. A member that does not lead reports this as of its last look.
    """
    backup_failure: Error | None
    """Why the last scheduled backup or look at `backup_to` failed, if it did. It is retried."""
    has_predecessor: bool
    """Whether this formation began with a restore, a recovery, or `raftctl start-empty` outside
    a catalog. An earlier formation may then have acknowledged entries that this one lacks. False
    until the replica knows its members.
    """
    leading_term: int
    """The term in which this member leads, once its state machine has applied the entries of all
    earlier terms. Otherwise 0. Events announce its start and its stop.
    """


@dataclass(frozen=True)
class Member:
    """A member of a group."""

    raft_id: int
    """The replica's number within the group, which is never reused."""
    node_id: int
    """The node's id."""
    incarnation: str
    """Identifies the node's data directory. If the directory is emptied, the node gets a new
    incarnation.
    """
    address: str
    """The address that the node advertises."""
    role: MemberRole
    """Whether the member votes."""
    match_index: int
    """The index of the last entry that is known to be in the member's log. Only the leader knows
    it; on other members it is 0.
    """
    applied_index: int
    """The index up to which the member's state machine has applied the log, as the member last
    reported. Only the leader knows it; on other members it is 0.
    """
    last_contact_ms: int
    """How long ago the leader last heard from the member, in milliseconds. Only the leader knows
    it; on other members it is 0.
    """
    sent_snapshot_bytes: int
    """How many bytes of a snapshot this node has sent to the member so far. 0 if no transfer is
    in progress.
    """
    sent_snapshot_total_bytes: int
    """The size of that snapshot in bytes. 0 if it is unknown, because an on-disk state machine
    writes it while it is sent.
    """
    different_at_index: int
    """The index at which the member's state was last found to differ from that of other members.
    0 if there is none.
    """
    text: str
    """The application-defined text of the member: its `member_text`."""
    machine_version: int
    """The newest version of the state machine that the member supports, as it last reported: its
    `machine_version`.
    """
    feature_level: int
    """The highest feature level that the member's libraft supports, as the member last reported.
    Only the leader knows it; on other members it is 0.
    """
    problem: str
    """The member's problem, as a human-readable phrase that follows its name: "is behind". Empty
    if there is none. Only the leader knows it; on other members it is empty.
    """
    awaits_vote: bool
    """It is a learner that was a voter until the group was recovered. It gets its vote back once
    it has the state, and so does its node if that returns with an empty data directory.
    """


@dataclass(frozen=True)
class BackupList:
    """What an archive holds."""

    backups: list[Backup] = field(hash=False)
    """The backups of all formations, by group and oldest first."""
    problems: list[str] = field(hash=False)
    """One sentence for each manifest that cannot be read."""


@dataclass(frozen=True, slots=True)
class Item(idioms.ItemIdioms):
    """A key and its value, at some revision."""

    key: bytes
    """The key. Never empty."""
    value: bytes
    """The value. Empty if only keys were asked for."""
    create_revision: int
    """The revision that created the key. A key that is deleted and put again gets a new one."""
    mod_revision: int
    """The revision that last modified the key."""
    version: int
    """How many times the key was put since it was created."""
    lease: int
    """The lease whose end deletes the key; 0 if there is none."""


@dataclass(frozen=True, slots=True)
class Page(idioms.PageIdioms):
    """The result of reading a range."""

    items: list[Item] = field(hash=False)
    """In the order of their keys, compared as bytes: ascending, unless the read was in reverse."""
    count: int
    """The number of items. If the read has asked for a count, the keys beyond the limit are
    included.
    """
    more: bool
    """Whether the limit has cut off further items."""
    revision: int
    """The revision of the store when the read began. Unless the query named another, the items
    are those of this revision, and a watch after it misses no change.
    """


@dataclass(frozen=True, slots=True)
class TxnResult(idioms.TxnResultIdioms):
    """The result of a transaction."""

    succeeded: bool
    """Whether all comparisons held."""
    results: list[Any] = field(hash=False)
    """One for each operation of the branch that was executed. It is a Page for `get`, None for
    `put`, the number of deleted keys for `delete`, and the new value for `increment`.
    """
    revision: int
    """The revision of the store after the transaction."""


@dataclass(frozen=True, slots=True)
class Event(idioms.EventIdioms):
    """One change of one key."""

    kind: EventKind
    """What happened to the key."""
    item: Item
    """The key after the change. Its `mod_revision` is the revision of the change. After a
    deletion, the value is empty and the other numbers are 0.
    """
    previous: Item | None
    """The key before the change, if it existed."""


@dataclass(frozen=True, slots=True)
class Changes:
    """A part of the history of a range."""

    events: list[Event] = field(hash=False)
    """In the order in which they were applied. A revision is never split between two results."""
    revision: int
    """The revision through which the events are complete. Continue after it."""


@dataclass(frozen=True, slots=True)
class LeaseInfo:
    """The status of a lease."""

    id: int
    """The lease's id."""
    ttl: float
    """The TTL that was granted."""
    remaining: float
    """An estimate of the time until the lease expires, on this member's clock. It is no
    guarantee: the holder must use `valid_for`.
    """
    keys: list[bytes] = field(hash=False)
    """The keys that its end will delete, in order."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits that decide results. They are replicated state, so that all members decide
    alike: see `set_limits`.
    """

    quota_bytes: int
    """Puts and new leases are refused if the keys, their history and the leases would take more
    than this, in memory or on disk. 1 GiB by default.
    """
    history_ms: int
    """History is compacted when it is older than this, or earlier if it takes more than half of
    the quota that the keys leave free. 0 means never by age. Five minutes by default.
    """
    idempotency_window_ms: int
    """An idempotency key is kept for at least this long. Ten minutes by default."""
    idempotency_bytes_max: int
    """New idempotency keys are refused if the keys and their results would take more memory than
    this. 256 MiB by default, in addition to the quota.
    """
    lock_ttl_ms_max: int
    """The longest TTL of a lock. After a restore or a recovery, no lock is granted for this
    long. 60 seconds by default.
    """
    operations_max: int
    """How many comparisons a transaction may have, and how many operations in each branch. 128
    by default, and at most 65,536.
    """


@dataclass(frozen=True, slots=True)
class StoreStatus:
    """The status of a store, as one member has applied it."""

    revision: int
    """The current revision."""
    compacted_revision: int
    """The oldest revision that can be read; 0 if nothing was compacted."""
    applied_index: int
    """The index of the last entry that the store has applied."""
    keys: int
    """How many keys exist."""
    used_bytes: int
    """What the keys, their history and the leases count toward the quota."""
    history_bytes: int
    """The part of `used_bytes` that a compaction would free."""
    leases: int
    """How many leases exist, including those of locks."""
    watchers: int
    """How many watchers are waiting for a change on this member."""
    idempotency_keys: int
    """How many idempotency keys are kept."""
    idempotency_bytes: int
    """What they count toward `idempotency_bytes_max`."""
    limits: Limits
    """The limits in force."""


@dataclass(frozen=True)
class CatalogGroup:
    """What the catalog records of a group."""

    group_id: int
    """The group's id."""
    generation: int
    """Higher than that of any earlier group of the catalog, and less than 2^48."""
    members: list[int] = field(hash=False)
    """The nodes that have its voters, or are to get them, in ascending order. Empty in `delete`."""
    leaving: list[int] = field(hash=False)
    """The nodes that keep their replicas until a move is complete."""
    settled: bool
    """Whether exactly `members` vote. False while the group forms, moves, or takes an emptied
    node back.
    """
    problem: str
    """Why the last attempt to settle has failed; empty if none has. It is repeated."""
    data: bytes
    """The `data` with which it was created."""
    lost: bool
    """Whether a recovery has found no replica with its state. It then has no members, until it
    is created again from a backup, or deleted.
    """
