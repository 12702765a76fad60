# Generated from bindings/python/_libraft.pyi.in by `make generate`: edit that file.
# Texts are the doc comments of bindings/python/src; options come from core/src/options/mod.rs.
"""The native half of libraft. Use what `libraft` re-exports from here."""

import os
import socket
from asyncio import AbstractEventLoop
from collections.abc import Awaitable, Callable, Generator, Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any, Generic, Literal, NoReturn, TypeAlias, TypeVar, final

from _typeshed import ReadableBuffer
from typing_extensions import disjoint_base

from libraft.backup import Backup, BackupList
from libraft.catalog import CatalogGroup, GroupFactory
from libraft.credentials import Certificate, ClusterKey
from libraft.errors import Error
from libraft.events import Event
from libraft.futures import Future
from libraft.health import Health
from libraft.listener import Events
from libraft.machine import ConcurrentStateMachine, StateMachine
from libraft.membership import Change
from libraft.status import GroupStatus, Member, NodeStatus
from libraft.storage import Storage
from libraft.store import Changes, Item, LeaseInfo, Page, Store, StoreStatus, TxnResult
from libraft.store import Event as StoreEvent
from libraft.store.leases import AnyLease
from libraft.store.results import Data

_T = TypeVar("_T")
_Relation: TypeAlias = Literal["==", "!=", "<", ">"]

__all__ = [
    "AwaitedCalls",
    "version",
    "run_raftctl",
    "close_all_at_exit",
    "find_backup",
    "generate_cluster_key",
    "list_backups",
    "prune_backups",
    "remove_backup",
    "Node",
    "Group",
    "Catalog",
    "NativeFuture",
    "CompletionQueue",
    "Entry",
    "Completion",
    "EventQueue",
    "NativeWriter",
    "NativeReader",
    "NativeStorage",
    "check_may_block",
    "NativeStore",
    "KeyRange",
    "Compare",
    "Operation",
    "NativeWait",
    "NativeWatch",
    "NativeLease",
    "NativeLock",
]

def version() -> str:
    """The version of the library."""

def generate_cluster_key() -> str:
    """Generates a new cluster key.

    Give the same key to all nodes of a cluster, in the option `cluster_key`, and keep it secret.
    """

def run_raftctl(script: str, arguments: list[str]) -> int:
    """Runs the command `raftctl`, and returns its exit code."""

def close_all_at_exit() -> None:
    """Closes all open nodes and stores. Called by `atexit`."""

def check_may_block() -> None:
    """Fails with Code.WOULD_DEADLOCK on a thread of the library."""

def find_backup(
    archive: Storage, group_id: int, *, before_index: int = 0, verify: bool = False
) -> Backup | None:
    """Finds the newest backup of a group, or the newest one whose index is below `before_index`.

    Returns a Backup, or None if there is none. Only the formation that was backed up last counts:
    `list_backups` has all. With `verify`, reads all of the backup and checks every byte.

    Blocks while the archive is read; other threads continue.

    Raises:
        OperationalError: The backup is damaged (Code.CORRUPTED); the message names the object.
        UsageError: Several clusters have backups of such a group in the archive.
        Error: The archive failed.
    """

def list_backups(archive: Storage) -> BackupList:
    """Lists all backups in an archive, and returns a BackupList.

    Blocks while the manifests are read; other threads continue.
    """

def prune_backups(archive: Storage) -> int:
    """Frees the space of removed and failed backups, and returns the number of blocks removed.

    Blocks until the removals are durable; other threads continue.

    Raises:
        Error: A backup or a scheduled prune of this archive is in progress (Code.BUSY), a manifest
            cannot be read (Code.CORRUPTED), or the archive failed.
    """

def remove_backup(archive: Storage, group_id: int, index: int) -> None:
    """Removes the backup of a group at `index`.

    Does nothing if there is none.

    What other backups may share with it stays in the archive. Blocks until the removal is durable;
    other threads continue.
    """

@disjoint_base
class NativeFuture(Generic[_T]):
    """The native base class of `libraft.Future`, beside `concurrent.futures.Future`.

    It implements everything that works without the attributes of the latter, which are costly.
    """

    def done(self) -> bool:
        """Whether the call has completed, successfully or not."""

    def running(self) -> bool:
        """Whether the call is still in progress."""

    def cancel(self) -> bool:
        """Returns False: a call cannot be cancelled, and a proposal may still be applied.

        To stop waiting, cancel the task that awaits the future.
        """

    def cancelled(self) -> bool:
        """Always False: see `cancel`."""

    def result(self, timeout: float | None = None) -> _T:
        """Returns the call's result, or raises its error.

        Blocks until the call is done; other threads continue.

        Raises WaitTimeoutError after `timeout` seconds; the call continues. Fails with
        Code.WOULD_DEADLOCK in a callback of a state machine, because the call may be waiting for
        that callback.
        """

    def exception(self, timeout: float | None = None) -> Error | None:
        """Blocks as `result` does, but returns the error, or None if the call succeeded."""

    def __await__(self) -> Generator[Any, None, _T]: ...
    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...
    def _notify_loop(self, event_loop: AbstractEventLoop, callback: Callable[[], object]) -> None:
        """Calls `callback`, without arguments, on the running event loop when the call is done."""

    def _notify_queue(self, queue: CompletionQueue, callback: Callable[[], object]) -> None:
        """Puts `callback` into `queue` when the call is done."""

    def _outcome(self) -> tuple[Any, Error | None]:
        """The result and the error, one of which is None. Does not mark the error as raised."""

    def _check_process(self) -> None:
        """Fails with Code.FORKED in a forked child, where waiting for a lock might never end."""

@final
class CompletionQueue:
    """Delivers completions to a Python thread, which polls `fileno` until it is readable.

    So the thread has none of the library's frames on its stack while it waits, and the interpreter
    can end it there.
    """

    def fileno(self) -> int:
        """The file descriptor, which is readable while there is something to take."""

    def take(self) -> list[Callable[[], object]]:
        """The callbacks of the calls that have completed."""

@final
class Entry:
    """A log entry that the state machine must apply.

    A unit test constructs entries to call `apply` directly: `Entry(b"+1", index=7)`.
    `libraft.testing.entries` makes a list of them.
    """

    def __new__(
        cls, data: ReadableBuffer, *, index: int = 1, term: int = 1, machine_version: int = 0
    ) -> Entry: ...
    @property
    def index(self) -> int:
        """The entry's index in the log. Indexes ascend, but may leave gaps."""

    @property
    def term(self) -> int:
        """The entry's term."""

    @property
    def data(self) -> bytes:
        """The bytes that were proposed."""

    @property
    def machine_version(self) -> int:
        """The active version of the state machine: see `machine_version` of a group."""

@final
class Completion:
    """The result of a proposal that was applied."""

    @property
    def index(self) -> int:
        """The entry's index in the log."""

    @property
    def term(self) -> int:
        """The entry's term."""

    @property
    def result(self) -> bytes:
        """What this node's state machine returned for the entry."""

@final
class Node:
    """A member of a cluster: an address, a data directory, and the groups that run on it.

    Open one with `Node.open`. Every method may be called from any thread. Close the node when it is
    no longer needed, best with `with` or `async with`; after that the data directory can be opened
    again. A node that was not closed begins to close when it is garbage-collected, and at the end
    of the program.
    """

    def __new__(cls, *_arguments: NoReturn, **_options: NoReturn) -> Node: ...
    @classmethod
    def open(
        cls,
        *,
        cluster: str,
        node_id: int,
        directory: str | os.PathLike[str],
        snapshot_directory: str | os.PathLike[str] | None = None,
        listen_address: str = "127.0.0.1:0",
        advertised_address: str = "",
        tick_ms: int = 100,
        election_ticks: int = 10,
        heartbeat_ticks: int = 1,
        apply_threads: int = 2,
        segment_bytes: int = 67108864,
        segments_max: int = 8,
        free_bytes_min: int = 67108864,
        insecure_transport: bool = False,
        snapshot_storage: Storage | None = None,
        snapshot_send_bytes_per_second: int = 0,
        snapshot_receive_bytes_per_second: int = 0,
        log_directory: str | os.PathLike[str] | None = None,
        cluster_key: str = "",
        certificate: str | bytes | os.PathLike[str] = "",
        private_key: str | bytes | os.PathLike[str] = "",
        authorities: str | bytes | os.PathLike[str] = "",
        certificate_name: str = "",
        cluster_keys: Sequence[str] = (),
        snapshot_transfers_max: int = 8,
        connector: Callable[[int, str], socket.socket] | None = None,
        memory_bytes_max: int = 2147483648,
    ) -> Node:
        """Opens a node: its data directory, its log, and its address.

        Blocks while the log is recovered; other threads continue.

        Args:
            cluster: The name of the cluster, 1 to 128 bytes of UTF-8. Nodes refuse connections
                from nodes of other clusters.
            node_id: The id of this node, unique within the cluster. From 1 to 2^62 - 1.
            directory: The data directory. The library creates it if it does not exist. Each
                node needs its own.
            snapshot_directory: The directory for snapshots, for example on another disk. By
                default, snapshots are kept in the data directory.
            listen_address: The address to listen on, as `host:port` or `[ipv6]:port`. With port
                0, the system chooses a free port. By default `127.0.0.1:0`.
            advertised_address: The address that other nodes connect to, if it differs from the
                address that this node listens on.
            tick_ms: The length of a tick. `election_ticks` and `heartbeat_ticks` count these
                ticks. By default 100 ms; from 1 ms to 1 min.
            election_ticks: How many ticks a follower waits for a heartbeat before it starts an
                election. The actual time is random, between this value and twice this value, so
                that followers do not all start elections at once. By default 10; from 2 to 100,000.
            heartbeat_ticks: How many ticks pass between two heartbeats of a leader. Must be
                less than `election_ticks`. By default 1; from 1 to 10,000.
            apply_threads: The number of threads that call state machines that are not quick. If
                callbacks block all of these threads, the library starts more. By default 2; from 1
                to 1,024.
            segment_bytes: The maximum size of a journal segment. The journal holds the log of
                all groups, and a segment is one of its files. Segments are smaller while the log is
                small, and on a small disk. By default 64 MiB; from 1 MiB to 1 GiB.
            segments_max: The journal takes at most this many times `segment_bytes` on the disk.
                When it is full, the library moves the entries that are still needed from the oldest
                segment to the checkpoint store, and reuses the segment. A burst of more than a
                quarter of a segment may exceed the limit until that is done. By default 8; from 2
                to 4,096.
            free_bytes_min: How much free space the log leaves on its disk. On a small disk it
                leaves an eighth of the disk, but at least 36 MiB. Proposals that would use this
                space fail with Code.NO_SPACE. The disk must have at least 64 MiB. By default 64
                MiB.
            insecure_transport: Allows the node to listen on an address that is not loopback
                without `cluster_key` or `certificate`. Then connections are neither encrypted nor
                authenticated: anyone who can reach the port can read and change the data. By
                default False.
            snapshot_storage: The storage for snapshots, instead of `snapshot_directory`: a
                database, a bucket, or any other storage that you implement. Nodes may share a
                storage, since each uses its own object names.
            snapshot_send_bytes_per_second: How many bytes of snapshots per second this node may
                send, to all members together. 0 means no limit. By default 0.
            snapshot_receive_bytes_per_second: How many bytes of snapshots per second this node
                may receive. 0 means no limit. By default 0.
            log_directory: The directory for the log, for example on a faster disk. By default,
                the log is kept in the data directory. To move it, stop the node, and move (do not
                copy) the folder `log` of the data directory.
            cluster_key: The secret that all nodes of the cluster share. With it, connections
                between nodes are encrypted, and only nodes that have it can connect. `raftctl
                cluster-key` generates one. To change the key while the cluster runs, see
                `cluster_keys`. The value may also list several keys, separated by spaces.
            certificate: An alternative to `cluster_key`: this node's certificate, issued by
                your own certificate authority. This is the path of a PEM file, or its content. Set
                `private_key` and `authorities` too.
            private_key: The private key of `certificate`: the path of a PEM file, or its
                content.
            authorities: The certificate authorities whose certificates this node accepts: the
                path of a PEM file, or its content.
            certificate_name: How certificates name the nodes of this cluster: a URI with
                `{node_id}` as a placeholder for the node's id, for example
                `spiffe://example.org/database/{node_id}`. By default it is
                `libraft://{cluster}/node/{node_id}`.
            cluster_keys: Replaces `cluster_key` during key rotation: up to 16 keys. The node
                authenticates with the first, and accepts nodes that have any of them.
            snapshot_transfers_max: How many snapshots this node sends at a time, and how many
                it receives. Each takes a thread and up to 64 MiB, and each that an on-disk state
                machine sends holds a view of its state. One peer gets at most half of them, or
                three quarters for groups that need it for their quorum. By default 8; from 1 to
                256.
            connector: Opens all connections to other nodes, for example through a proxy or the
                port of an HTTP server. It gets a node's id and address, and returns a connected
                socket. It requires `cluster_key` or `certificate`. See `docs/connections.md`.
            memory_bytes_max: The limit on the entry caches, pending proposals and unapplied
                entries of all groups together. A quarter is for this node's pending proposals, and
                a thirty-second for caches. A group may hold half of what the others leave, within
                its own limits, so a busy one does not starve a quiet one. By default 2 GiB; from 1
                MiB to 1,024 TiB.

        Raises:
            UsageError: An option is missing or wrong; the message says which.
            OperationalError: The address to listen on is in use, or the data directory cannot be
                used: it is open already, belongs to another node, is damaged or is not writable.
            UnavailableError: The disk is full.
        """

    def start_group(
        self,
        group_id: int,
        machine: StateMachine | ConcurrentStateMachine[Any],
        *,
        initial_members: Mapping[int, str] = {},
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int = 10000,
        snapshot_transfer_timeout_ms: int = 600000,
        snapshot_restore_timeout_ms: int = 600000,
        priority: int = 0,
        restore_from: Storage | None = None,
        restore_index: int = 0,
        snapshot_interval_ms: int = 0,
        state_comparison_interval_ms: int = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int = 0,
        member_text: str = "",
        machine_version: int = 0,
        backup_to: Storage | None = None,
        backup_interval_ms: int = 3600000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
    ) -> Group:
        """Starts a group on this node, or resumes the one that is in its data directory.

        Returns at once. Later failures, such as a state machine that cannot `open`, are raised by
        `wait_ready` and by every other call of the group. If callbacks of the state machine are
        coroutines, call this from a coroutine: they run on its event loop.

        Args:
            group_id: The group's id within the cluster. From 1 to 2^62 - 1.
            machine: The state machine: an object of a subclass of StateMachine,
                ConcurrentStateMachine or OnDiskStateMachine.
            initial_members: The members that form the group. Give each of them the same full
                list, in any order, at every start. The group serves no calls until all of them have
                started. A single-member list is for a group that stays on one node: it refuses
                further members, and a group that has other members does not start with it. To grow
                such a group, start it without a list. With an empty list, the group resumes from
                the data directory, or waits until another member adds this node. Once the group has
                formed, its membership comes from the data directory, and this list only helps to
                locate the members. This way, all nodes can move to new addresses at the same time.
            proposal_bytes_max: The maximum size of a proposal. By default 8 MiB; from 1 byte to
                32 MiB.
            pending_bytes_max: How many bytes of this node's proposals may be pending. Above
                that, calls fail with Code.BUSY. Below it, they wait in a queue while the group is
                overloaded. By default 256 MiB; from 1 byte to 1 TiB.
            pending_count_max: How many calls of this node may be pending: proposals, reads and
                others. Above that, calls fail with Code.BUSY. By default 1,048,576; from 1 to
                4,294,967,296.
            unapplied_bytes_max: How many bytes of committed entries may wait to be applied on
                the leader. Above that, proposals wait. By default 256 MiB.
            inflight_bytes_max: How many bytes of entries the leader may send to a member before
                the member acknowledges them. By default 16 MiB; from 64 KiB to 1 TiB.
            entry_cache_bytes: How many bytes of entries are kept in memory, for followers and
                for the state machine. By default 32 MiB.
            snapshot_entries: An automatic snapshot is taken after this many entries. 0 means
                that the entry count never triggers one. By default 100,000.
            snapshot_log_bytes: An automatic snapshot is taken after this many bytes of log. The
                limit is at most a quarter of the journal (`segment_bytes` times `segments_max`),
                and less on a small disk. 0 means that the size of the log never triggers one. By
                default 128 MiB.
            retained_entries: How many entries stay in the log after a snapshot covers them, so
                that a slightly lagging follower needs no snapshot. Their size is limited to
                `snapshot_log_bytes`. By default 10,000.
            proposal_timeout_ms: How long a proposal or a read may be pending before it fails
                with Code.TIMEOUT. A membership change has the same timeout, which is paused while
                new voters catch up. By default 10 s; from 1 ms to 1 day.
            snapshot_transfer_timeout_ms: How long a snapshot transfer to another member may
                make no progress. After that, the transfer is retried, and resumes where it stopped.
                A transfer that makes progress has no time limit. A snapshot into the node's own
                storage counts as failed while its save or `sync` has made no progress for this
                long. By default 10 min; from 1 ms to 365 days.
            snapshot_restore_timeout_ms: How long `restore_snapshot` may run without reading
                from the snapshot. After that, the group stops on this node with
                Code.RESTORE_FAILED. A restore that keeps reading has no time limit. By default 10
                min; from 1 ms to 365 days.
            priority: The leader transfers leadership to the member with the highest priority,
                as soon as that member is healthy and has caught up, and no snapshot is being sent.
                If it has repeatedly failed to supply other members, the leader first waits for up
                to 64 election timeouts. The target of a requested transfer keeps the leadership,
                whatever its priority. By default 0.
            restore_from: A new group starts from a backup in this archive. Give all initial
                members the same backup: a member with a different backup, or none, is refused.
                Members that are added later receive the state from the group. Ignored if the data
                directory already holds the group.
            restore_index: The index of the backup in `restore_from`. 0 means the newest one. By
                default 0.
            snapshot_interval_ms: An automatic snapshot is taken when the last one is this old
                and entries have been applied since. 0 means that age never triggers one. Whatever
                the trigger, automatic snapshots that block `apply` take at most a tenth of the
                time, as long as the log has room. By default 0.
            state_comparison_interval_ms: How often the members compare their states, if entries
                have been applied since the last comparison. 0 means never. Use it only if equal
                states produce identical snapshots, which is not true of an unordered map. Each
                member writes its state as for a snapshot, and only the hash is kept. If saving
                blocks `apply`, comparisons take at most a tenth of the time. Set the same value on
                all members. By default 0.
            snapshot_reuse_state: For on-disk state machines only: before this member receives a
                snapshot, it saves its current state, so that only the differences are transferred.
                This pays off if the network is slower than the disk, and needs space for the old
                state in the snapshot directory. By default False.
            refuse_emptied_nodes: Requires an operator to replace a member whose data directory
                was emptied. Otherwise, if connections are authenticated (`cluster_key` or
                `certificate`), the group readmits the node as a new member, which receives the
                state and then replaces the old member as a voter. By default False.
            standby_after_ms: If the leader has not heard from a voter for this long, a learner
                that has caught up replaces it. The voter is demoted to a learner, and serves as a
                standby when it returns. 0 means never. By default 0.
            member_text: Application-defined text that all members of the group can read, such
                as the address of an HTTP server, so that a follower can redirect clients to the
                leader. At most 256 bytes.
            machine_version: The newest version that this state machine supports. The active
                version rises once all members support it, at the same index on all of them, and
                `apply` sees it with each entry. This allows a rolling upgrade that enables new
                behaviour only when all members are ready. A member that does not support the active
                version is refused. By default 0; from 0 to 4,294,967,295.
            backup_to: The leader backs up the group to this archive every `backup_interval_ms`,
                and verifies each backup. Give all members the same archive, and the same options
                for it. Several groups of a cluster may share an archive.
            backup_interval_ms: How often the group is backed up to `backup_to`. Nothing is
                added while the state does not change. By default 60 min; from 1 ms to 365 days.
            retained_backups: How many of the newest backups stay in `backup_to`. Older ones are
                removed once a newer one has been verified, unless `retained_backup_days` keeps
                them. Backups of other formations of the group are never removed. If both options
                are 0, all backups stay. By default 0; from 0 to 100,000.
            retained_backup_days: The last backup of each day (UTC) stays in `backup_to`, for
                this many of the most recent days that have one. By default 0; from 0 to 100,000.

        Raises:
            UsageError: An option is wrong, or the group runs on this node already.
            ClosedError: The node is closed.
        """

    def start_catalog(
        self,
        group_id: int,
        factory: GroupFactory,
        *,
        initial_members: Mapping[int, str] = {},
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int = 10000,
        snapshot_transfer_timeout_ms: int = 600000,
        snapshot_restore_timeout_ms: int = 600000,
        priority: int = 0,
        restore_from: Storage | None = None,
        restore_index: int = 0,
        snapshot_interval_ms: int = 0,
        state_comparison_interval_ms: int = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int = 0,
        member_text: str = "",
        machine_version: int = 0,
        backup_to: Storage | None = None,
        backup_interval_ms: int = 3600000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
    ) -> Catalog:
        """Starts the catalog on this node, and from then on the groups that it gives this node.

        Returns at once. A node has at most one catalog. If callbacks of the factory or of its state
        machines are coroutines, call this from a coroutine: they run on its event loop.

        The id and the options are those of `start_group`, for the catalog's own group, and the same
        on all nodes. `initial_members` lists its voters, and `machine_version` is ignored. Any
        other node waits until it is added to that group, usually as a learner.

        Raises:
            UsageError: An option is wrong, or the node has a catalog or a group with this id.
            ClosedError: The node is closed.
        """

    def start_store(
        self,
        group_id: int,
        *,
        initial_members: Mapping[int, str] = {},
        proposal_bytes_max: int = 8388608,
        pending_bytes_max: int = 268435456,
        pending_count_max: int = 1048576,
        unapplied_bytes_max: int = 268435456,
        inflight_bytes_max: int = 16777216,
        entry_cache_bytes: int = 33554432,
        snapshot_entries: int = 100000,
        snapshot_log_bytes: int = 134217728,
        retained_entries: int = 10000,
        proposal_timeout_ms: int = 10000,
        snapshot_transfer_timeout_ms: int = 600000,
        snapshot_restore_timeout_ms: int = 600000,
        priority: int = 0,
        restore_from: Storage | None = None,
        restore_index: int = 0,
        snapshot_interval_ms: int = 0,
        state_comparison_interval_ms: int = 0,
        snapshot_reuse_state: bool = False,
        refuse_emptied_nodes: bool = False,
        standby_after_ms: int = 0,
        member_text: str = "",
        machine_version: int = 0,
        backup_to: Storage | None = None,
        backup_interval_ms: int = 3600000,
        retained_backups: int = 0,
        retained_backup_days: int = 0,
    ) -> Store:
        """Starts a store as a group of this node, or resumes the one that is in its data directory.

        Takes the options of `start_group`, and returns at once. The store runs until it or the node
        is closed. Other processes can use it through `Store.attach`. For `asyncio`, pass it to
        `AsyncStore`.

        Raises:
            UsageError: An option is wrong, or the group runs on this node already.
            ClosedError: The node is closed.
        """

    def group(self, group_id: int) -> Group | None:
        """The group with this id, or None unless it runs on this node.

        The program or the catalog may have started it.
        """

    def groups(self) -> list[Group]:
        """All groups that run on this node, sorted by id.

        Those of stores and of the catalog itself are among them.
        """

    def drain(self, timeout: float = 30.0) -> Future[None]:
        """Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
        restart.

        The node keeps its votes, and leads a group only if no other member can.

        Returns a Future of None, which is done when the node leads no group that has another voter.
        After `timeout` seconds it raises an error with Code.TIMEOUT, which names a group that the
        node still leads. The node stays drained.
        """

    def undrain(self) -> None:
        """Lets the node lead again. Returns at once."""

    def forget_group(self, group_id: int) -> Future[None]:
        """Deletes this node's log and snapshots of a group on which no other member relies.

        Stop the group first. Delete the files of an on-disk state machine yourself, afterwards.
        These groups can be forgotten:

        - One that could not form. It can then be formed again, with other initial members. - One
        from which this node was removed, if its status had `can_stop` when it was last stopped. The
        node can be added again. - One whose only member is this node. Its id cannot form another
        group here.

        Returns a Future of None, which is done when the deletion is durable.

        Raises:
            UsageError: This node has no data of the group (Code.GROUP_NOT_FOUND), or the group runs
                here (Code.GROUP_EXISTS), or other members may rely on the data of this node
                (Code.MEMBERSHIP_INVALID).
            UnavailableError: Its data is still in use (Code.BUSY): call again.
        """

    def limit_snapshots(self, *, send_bytes_per_second: int, receive_bytes_per_second: int) -> None:
        """Changes how many bytes of snapshots per second this node may send and receive, while it
        runs.

        0 means no limit. The limits apply immediately to transfers in progress. The options
        `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` are the limits at
        the start.
        """

    def metrics(self) -> str:
        """The node's metrics in the Prometheus text format.

        Answer HTTP requests for `/metrics` with it, with the content type `text/plain;
        version=0.0.4`.
        """

    def health(self) -> Health:
        """Whether the node is healthy, why not, and whether its groups remain available without it.

        Use it for a readiness probe. Never blocks, and also works after the node was closed.
        """

    def set_credentials(self, credentials: ClusterKey | Certificate) -> None:
        """Replaces the cluster key, or the certificate, while the node runs.

        Nodes that are no longer accepted are disconnected. The connections to all others are
        renewed one after another, without an election.

        Args:
            credentials: A `ClusterKey` or a `Certificate`.

        Raises:
            UsageError: The credentials are invalid, or the node was opened without any.
                Then nothing changes.
        """

    def accept(self, connection: socket.socket, already_read: ReadableBuffer | None = None) -> None:
        """Takes over a connection from another node that the program has accepted.

        With it, nodes can share the port of an HTTP server; see the option `connector` for the
        other end. The peer is authenticated later, like one that connects to `listen_address`.
        Never blocks.

        Args:
            connection: A connected TCP or Unix stream socket. It is detached: the library owns
                its descriptor, and closes it if the node refuses it.
            already_read: The bytes of that node that the program has read, at most 64 KiB.

        Raises:
            UsageError: The node has neither a key nor a certificate, the socket is of another
                kind, or the peer has already reset the connection.
            ClosedError: The node is closed.
        """

    def status(self) -> NodeStatus:
        """The status of this node."""

    def close(self) -> None:
        """Closes the node: stops its groups, completes pending calls, and releases the data
        directory.

        The data directory can be opened again when this returns. Does nothing if the node is
        closed.

        It does not wait for a state machine's coroutine that is suspended. If that of an on-disk
        one is, other processes can open the directory only after its end.

        Blocks until running callbacks have returned; other threads continue. In a callback, or in a
        coroutine on the event loop that callbacks run on, this begins to close the node and raises
        UsageError: use `aclose` there.

        If a failed callback has stopped a group and no call to that group has raised the failure,
        this raises it. The node is closed anyway.
        """

    def aclose(self) -> Future[None]:
        """Closes the node without blocking.

        Returns a Future of None, which is done when it is closed.
        """

    def __enter__(self) -> Node: ...
    def __exit__(
        self,
        exception_type: type[BaseException] | None,
        exception: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> None: ...
    def __aenter__(self) -> Awaitable[Node]: ...
    def __aexit__(
        self,
        exception_type: type[BaseException] | None,
        exception: BaseException | None,
        traceback: TracebackType | None,
        /,
    ) -> Future[None]: ...

@final
class Group:
    """A group that runs on a node.

    Proposals, reads and membership changes are made through it.

    Every method may be called from any thread, and none blocks. Methods that take time return a
    Future. If a call is refused at once, for example because the proposal is too large or the node
    is closed, the call itself raises the error. The Future raises all other errors.
    """

    @property
    def group_id(self) -> int:
        """The group's id."""

    def _has_machine(self, machine: object) -> bool:
        """Whether this is the group's state machine."""

    def wait_ready(self, timeout: float = 30.0) -> Future[None]:
        """Waits until the group has a leader and this node has applied what was committed before.

        Returns a Future of None. It raises the group's failure if it has one, or UnavailableError
        after `timeout` seconds.
        """

    def propose(self, data: ReadableBuffer) -> Future[Completion]:
        """Proposes an entry.

        You can call this on any member: a follower sends the proposal to the leader.

        Returns a Future of a Completion. It is done once the entry is committed and applied on this
        node. The Completion contains what `apply` returned for the entry on this node.

        If the `outcome` of an error is REJECTED, the proposal had no effect: propose again if the
        error is `retriable`. If it is UNKNOWN, the entry may have been applied: check your state
        first.

        An entry that makes `apply` raise stops the group on every member, and again after each
        restart, because all members apply the same entries. So check a command before you propose
        it, catch errors in `apply`, and return them as results.

        A change of leadership delays a proposal, but does not make it fail.

        Raises:
            UnavailableError: It had no effect: propose it again. Code.BUSY means that too much is
                pending: first wait for completions, or for `wait_for_room`.
            OutcomeUnknownError: It may have been applied. For example, it took longer than
                `proposal_timeout_ms`, or this node received a snapshot in place of the entry.
            UsageError: The entry is empty, or exceeds `proposal_bytes_max`.
        """

    def propose_batch(self, entries: Iterable[ReadableBuffer]) -> Future[list[Completion | Error]]:
        """Proposes many entries at once, which is faster than one by one.

        Either all entries are accepted or none. Returns a Future of a list with a Completion or an
        Error for each entry. Check each one: some entries of an accepted batch may still fail, for
        example with Code.BUSY when the leader is overloaded.

        The call itself raises the same errors as `propose`.
        """

    def wait_for_room(self, timeout: float = 30.0) -> Future[None]:
        """Waits after Code.BUSY or Code.NO_SPACE until it is worth proposing again.

        Returns a Future of None. When it is done, there is room for the proposal that was refused
        last, and at least half of the limits on pending proposals is free. The room is shared:
        others may propose first. A follower waits longer after each refusal by its leader.

        The Future raises the group's failure if it has one. It raises UnavailableError after
        `timeout` seconds, or if 1,024 calls are waiting for room already.
        """

    def read_index(self) -> Future[int]:
        """Makes a read linearizable: await this, then read your state.

        Returns a Future of an index. It is done once this node has applied everything that was
        committed before the call.
        """

    def change_membership(self, changes: Iterable[Change]) -> Future[int]:
        """Changes the membership.

        All steps take effect together.

        You can call this on any member: a follower forwards it to the leader. Nodes to be added
        must be running. The change waits until it is safe: until the new voters have caught up, and
        a majority of the future voters responds. The timeout is paused while the new voters catch
        up.

        Returns a Future of the index at which the new membership takes effect.

        Raises:
            NotLeaderError: The leadership has moved meanwhile: call again.
            UnavailableError: Another change is in progress (Code.MEMBERSHIP_BUSY), or the members
                that the message names do not answer or have not caught up (Code.TIMEOUT).
            OutcomeUnknownError: The change was proposed, and may still take effect.
            UsageError: The change is impossible, or a catalog decides on the group's members: use
                `Catalog.set_members`.
        """

    def transfer_leadership(self, to: int) -> Future[None]:
        """Transfers the leadership to the node `to`.

        Call this on the leader.

        Returns a Future of None, which is done when another member leads. That one keeps the
        leadership, whatever its `priority`, until it fails, stops or is drained.
        """

    def take_snapshot(self) -> Future[int]:
        """Takes a snapshot of this node's state. Returns a Future of its index."""

    def backup(self, archive: Storage) -> Future[Backup]:
        """Backs up the state of this node to `archive`, a Storage, while the group keeps running.

        You can call this on any member. Only the parts of the state that the archive lacks are
        written. An archive may hold backups of many groups.

        Returns a Future of a Backup, which is done when the backup is durable. A failed backup does
        not affect the group, and the next one resumes from what the archive already holds.

        Raises:
            StateMachineError: `save_snapshot` or `prepare_snapshot` failed.
            UnavailableError: This node lags or has no leader, so the backup could lack entries.
            Error: The archive failed.
        """

    def status(self) -> GroupStatus:
        """The status of the group's replica on this node."""

    def members(self) -> list[Member]:
        """The group's members, as far as this node knows them."""

    def events(self) -> Events:
        """The group's events from now on, until the group stops.

        Read them with `for` or `async for`. Any number of these iterators may be used at the same
        time.
        """

    def stop(self) -> Future[None]:
        """Stops the group on this node, and keeps its data.

        Returns a Future that is done when the group has stopped.

        It waits for `destroy`, unless a callback is suspended in an `await` or saves a prepared
        snapshot. `destroy` then follows that callback, and precedes the next `open` of the group
        and the catalog's `delete`.
        """

    def __eq__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...

@final
class Catalog:
    """The catalog of a cluster, on one node.

    It creates, moves and deletes groups.

    Start one with `Node.start_catalog`. It runs until its `group` is stopped or the node is closed.
    Every method may be called from any thread, and none blocks.

    Any node of the catalog can make any call, if a majority of its voters runs. Otherwise the call
    fails as `Group.propose` does. After an OutcomeUnknownError the decision may be recorded. The
    nodes then carry it out, and keep trying until another call replaces it.
    """

    @property
    def group(self) -> Group:
        """The catalog's own group.

        Change its members to add a node to the cluster, or to remove one. Do not propose to it.
        Stopping it leaves the other groups running.
        """

    def wait_ready(self, timeout: float = 30.0) -> Future[None]:
        """Waits until the catalog has caught up on this node, and `Node.group` has each of the
        node's groups.

        They may not have a leader yet.

        Returns a Future of None. It raises UnavailableError after `timeout` seconds, or an error
        with Code.OPEN_FAILED if a callback of the factory has failed.
        """

    def create_group(
        self,
        group_id: int,
        members: Iterable[int],
        *,
        data: ReadableBuffer = b"",
        machine_version: int = 0,
    ) -> Future[CatalogGroup]:
        """Creates a group, which begins empty.

        Members that are down start it when they return.

        Returns a Future of a CatalogGroup. It is done when the group has a leader, and runs on this
        node if that is a member.

        Args:
            group_id: An id that no other group of the cluster has, in the catalog or outside.
            members: The node ids of its voters, at most 15. Each is a member of the catalog, and a
                majority must run.
            data: Bytes that every node can read, such as the kind of the group or its range of
                keys. At most 4 KiB. They never change.
            machine_version: The version of its state machine from the first entry on.

        Raises:
            UsageError: The group exists (Code.GROUP_EXISTS), a node is not in the catalog
                (Code.UNKNOWN_MEMBER), or an argument is wrong.
            Error: No majority of the members runs (Code.UNREACHABLE), or no majority of them or of
                the catalog's voters has space (Code.NO_SPACE).
            OutcomeUnknownError: No majority has started the group in time.
            StateMachineError: The group exists, but its state machine has failed to open on this
                node (Code.OPEN_FAILED).
        """

    def move_replica(self, group_id: int, from_node: int, to_node: int) -> Future[CatalogGroup]:
        """Moves a group's replica from one node to another.

        Returns a Future of a CatalogGroup. It is done when the new member has the state and votes,
        and the old one is removed. That node deletes its replica next, or when it returns. The
        timeout is paused while the state is transferred.

        The call may be repeated. To abandon a move that cannot complete, move the replica back, or
        on to a third node.

        Raises:
            UsageError: There is no such group (Code.GROUP_NOT_FOUND), `from_node` is not a member
                or `to_node` is not in the catalog (Code.UNKNOWN_MEMBER), or both are members
                (Code.MEMBERSHIP_INVALID).
            OutcomeUnknownError: The move is late, and the message says what is missing
                (Code.TIMEOUT), or another call has undone it (Code.OVERWRITTEN).
        """

    def set_members(self, group_id: int, members: Iterable[int]) -> Future[CatalogGroup]:
        """Like `move_replica`, for any new set of node ids, also a larger or a smaller one."""

    def delete_group(self, group_id: int) -> Future[None]:
        """Deletes a group and its data for good.

        Backups stay.

        Returns a Future of None. It is done when every member that this node can reach has deleted
        its replica. The others do so when they return.

        Raises:
            UsageError: There is no such group (Code.GROUP_NOT_FOUND).
            OutcomeUnknownError: A member is late; its health says why.
        """

    def list_groups(self) -> Future[list[CatalogGroup]]:
        """Returns a Future of a list with a CatalogGroup for each group of the catalog, sorted by
        id.

        The read is linearizable.
        """

@final
class EventQueue:
    """The events of one listener; `libraft.Events` iterates over it."""

    def take(self) -> Event | None:
        """The next event, or None if there is none yet."""

    def ended(self) -> bool:
        """Whether no more events will come after those that can be taken now."""

    def changed(self) -> Future[None]:
        """Completes when an event has arrived since `take` last returned None, or at their end."""

@final
class AwaitedCalls:
    """The awaitable calls on one stream. At most one is pending at a time."""

    def admit(self, name: str) -> None:
        """Admits the blocking call `name`. If another call is pending, the stream fails."""

    def begin(self, name: str) -> None:
        """Admits the awaitable call `name`, which is pending until `end`."""

    def flush_with(self, flush: Callable[[], None]) -> None:
        """Has `flush` called when the callback has succeeded."""

    def end(self, error: str | None) -> None:
        """Ends the pending call. If it has raised `error`, the stream fails."""

@final
class NativeWriter:
    """Receives a snapshot from the program. It is closed when the callback has answered."""

    def write(self, data: ReadableBuffer) -> int:
        """Writes all of a bytes-like object, and returns its length."""

    def is_comparison(self) -> bool:
        """Whether the state is only compared with those of other members."""

    def cancelled(self) -> bool:
        """Whether the snapshot was cancelled."""

    def write_folder(self, folder: str | os.PathLike[str]) -> None:
        """Writes all files and folders in a folder."""

@final
class NativeReader:
    """Provides a snapshot to the program. It is closed when the callback has answered."""

    def read(self, size: int) -> bytes:
        """Reads up to `size` bytes. Fewer are returned only at the end of the snapshot."""

    def read_folder(self, folder: str | os.PathLike[str]) -> None:
        """Creates a folder with what `write_folder` wrote."""

    def cancelled(self) -> bool:
        """Whether the restore was cancelled."""

    def info(self) -> tuple[int, int, int]:
        """Index, term and length of the snapshot."""

@final
class NativeStorage:
    """The storage of the core that `libraft.DirectoryStorage` uses."""

    @staticmethod
    def open_directory(directory: str | os.PathLike[str]) -> NativeStorage:
        """Opens a storage in a directory."""

    @staticmethod
    def is_call_cancelled() -> bool:
        """Whether the storage call on this thread was cancelled."""

    def put(self, name: str, data: ReadableBuffer) -> None:
        """Stores an object."""

    def get(self, name: str) -> bytes | None:
        """Returns an object, or None."""

    def remove(self, name: str) -> None:
        """Removes an object."""

    def list(self, prefix: str) -> Iterable[str]:
        """The names that begin with `prefix`."""

    def sync(self) -> None:
        """Makes all earlier puts and removals durable."""

@final
class Compare:
    """A condition of a transaction, on one key.

    The relation is "==", "!=", "<" or ">", with the key's field on its left:
    `Compare.version("config", ">", 3)`. As in etcd, the numbers of a key that does not exist are 0,
    and every comparison of its value is false.
    """

    @staticmethod
    def exists(key: Data) -> Compare:
        """Holds if the key exists."""

    @staticmethod
    def absent(key: Data) -> Compare:
        """Holds if the key does not exist."""

    @staticmethod
    def value(key: Data, relation: _Relation, value: Data) -> Compare:
        """Compares the key's value, as bytes."""

    @staticmethod
    def version(key: Data, relation: _Relation, version: int) -> Compare:
        """Compares how many times the key was put since it was created."""

    @staticmethod
    def create_revision(key: Data, relation: _Relation, revision: int) -> Compare:
        """Compares the revision that created the key."""

    @staticmethod
    def mod_revision(key: Data, relation: _Relation, revision: int) -> Compare:
        """Compares the revision that last modified the key."""

    @staticmethod
    def lease(key: Data, relation: _Relation, lease: AnyLease) -> Compare:
        """Compares the id of the key's lease, which is 0 if it has none."""

@final
class Operation:
    """One step of a transaction."""

    @staticmethod
    def get(
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        revision: int = 0,
        limit: int = 0,
        keys_only: bool = False,
    ) -> Operation:
        """Reads a key or a range, with the arguments of `Store.range`. Its result is a Page."""

    @staticmethod
    def put(key: Data, value: Data, *, lease: AnyLease | None = None) -> Operation:
        """Creates or replaces a key, as `Store.put` does. Its result is None."""

    @staticmethod
    def delete(
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
    ) -> Operation:
        """Deletes a key or a range. Its result is the number of deleted keys."""

    @staticmethod
    def increment(key: Data, amount: int = 1) -> Operation:
        """Adds to an integer, as `Store.increment` does. Its result is the new value."""

@final
class KeyRange:
    """The keys that the arguments `key`, `prefix`, `start` and `end` of a call select."""

    def __new__(
        cls, key: Data | None, prefix: Data | None, start: Data | None, end: Data | None
    ) -> KeyRange: ...

@final
class NativeStore:
    """What `Store` and `AsyncStore` call."""

    @staticmethod
    def open(node: dict[str, Any], group_id: int, group: dict[str, Any]) -> NativeStore:
        """Takes the keyword arguments of `Node.open` and of `Node.start_group`. Blocks."""

    @staticmethod
    def attach(directory: str | os.PathLike[str], group_id: int) -> NativeStore:
        """See `Store.attach`. Blocks."""

    def wait_ready(self, timeout: float | None) -> Future[None]:
        """See `Store.wait_ready`."""

    def close(self) -> Future[None]:
        """See `Store.close`."""

    def group(self) -> Group:
        """See `Store.group`."""

    def status(self) -> Future[StoreStatus]:
        """See `Store.status`."""

    def set_limits(self, changes: dict[str, int | None]) -> Future[None]:
        """Changes the limits that `changes` names, unless their value is None."""

    def health(self) -> Future[Health]:
        """See `Store.health`."""

    def metrics(self) -> Future[str]:
        """See `Store.metrics`."""

    def get(self, key: Data) -> Future[Item | None]:
        """See `Store.get`."""

    def range(
        self, keys: KeyRange, revision: int, limit: int, keys_only: bool, local: bool
    ) -> Future[Page]:
        """See `Store.range`."""

    def txn(
        self,
        compares: Iterable[Compare],
        then: Iterable[Operation],
        otherwise: Iterable[Operation],
        idempotency_key: Data | None,
    ) -> Future[TxnResult]:
        """See `Store.txn`."""

    def put(self, operation: Operation, idempotency_key: Data | None) -> Future[int]:
        """Executes one operation. The result is the revision."""

    def delete(self, operation: Operation, idempotency_key: Data | None) -> Future[bool]:
        """Executes a deletion. The result is whether it has deleted a key."""

    def count(self, operation: Operation, idempotency_key: Data | None) -> Future[int]:
        """Executes a deletion or an increment. The result is that of the operation."""

    def compare_and_set(
        self, key: Data, expected: Data | None, value: Data, idempotency_key: Data | None
    ) -> Future[bool]:
        """See `Store.compare_and_set`."""

    def revision(self) -> Future[int]:
        """See `Store.revision`."""

    def compact(self, revision: int) -> Future[None]:
        """See `Store.compact`."""

    def changes(self, keys: KeyRange, after: int, timeout: float | None) -> NativeWait[Changes]:
        """See `Store.changes`."""

    def watch(self, keys: KeyRange) -> NativeWait[NativeWatch]:
        """Watches the changes that follow this call."""

    def watch_after(self, keys: KeyRange, after: int) -> NativeWatch:
        """Watches the changes after a revision."""

    def lease(self, ttl: float, auto_renew: bool) -> NativeWait[NativeLease]:
        """See `Store.lease`."""

    def renew_lease(self, lease: AnyLease) -> Future[float]:
        """See `Store.renew_lease`."""

    def revoke_lease(self, lease: AnyLease) -> Future[int]:
        """See `Store.revoke_lease`."""

    def lease_info(self, lease: AnyLease) -> Future[LeaseInfo | None]:
        """See `Store.lease_info`."""

    def leases(self) -> Future[list[int]]:
        """See `Store.leases`."""

    def lock(
        self, name: Data, ttl: float, value: Data, timeout: float | None
    ) -> NativeWait[NativeLock]:
        """See `Store.lock`."""

    def try_lock(self, name: Data, ttl: float, value: Data) -> NativeWait[NativeLock | None]:
        """See `Store.try_lock`."""

    def holder(self, name: Data) -> Future[Item | None]:
        """See `Store.holder`."""

@final
class NativeWait(Generic[_T]):
    """A call whose result belongs to the program only once it has called `take`."""

    def arrived(self) -> Future[None]:
        """Completes when the result can be taken, or fails with the error of the call."""

    def take(self) -> _T:
        """The result, once."""

    def cancel(self) -> None:
        """Ends the wait, and drops a result that was not taken."""

    @classmethod
    def __class_getitem__(cls, key: Any) -> Any: ...

@final
class NativeWatch:
    """A cursor over the changes of a range. It never blocks."""

    def poll(self) -> StoreEvent | Future[None] | None:
        """The next event; or a Future after which to call this again; or None at the end."""

    def revision(self) -> int:
        """The revision through which all events have been returned."""

    def close(self) -> None:
        """Ends the wait in the store, and wakes all waiters."""

@final
class NativeLease:
    """A lease that this process holds."""

    def lease_id(self) -> int:
        """See `Lease.id`."""

    def ttl(self) -> float:
        """See `Lease.ttl`."""

    def valid_for(self) -> float:
        """See `Lease.valid_for`."""

    def lost(self) -> Future[None]:
        """See `Lease.lost`."""

    def renew(self) -> Future[None]:
        """See `Lease.renew`."""

    def release(self) -> Future[None]:
        """See `Lease.revoke`."""

@final
class NativeLock:
    """A lock that this process holds."""

    def token(self) -> int:
        """See `Lock.token`."""

    def key(self) -> bytes:
        """See `Lock.key`."""

    def lease_id(self) -> int:
        """See `Lock.lease_id`."""

    def guard(self) -> Compare:
        """See `Lock.guard`."""

    def valid_for(self) -> float:
        """See `Lock.valid_for`."""

    def lost(self) -> Future[None]:
        """See `Lock.lost`."""

    def release(self) -> Future[bool]:
        """See `Lock.unlock`."""
