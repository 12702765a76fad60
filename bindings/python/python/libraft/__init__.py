"""libraft: a program becomes a member of a Raft cluster.

For keys, locks and watches, open a Store or an AsyncStore: see `libraft.store`.

For a state of your own, open a Node, start a Group on it with your StateMachine, and propose
entries. A call that takes time returns a Future: await it, or call its `result()`.

    with libraft.Node.open(cluster="hello", node_id=1, directory="data") as node:
        group = node.start_group(1, machine, initial_members={1: "127.0.0.1:0"})
        group.wait_ready().result()
        print(group.propose(b"hello").result())
"""

import atexit as _atexit
import time as _time

# This import must come first: it raises a clear error on unsupported interpreters.
from libraft import _support as _support  # isort: skip
from libraft._libraft import (
    Catalog,
    Completion,
    Entry,
    Group,
    Node,
    close_all_at_exit,
    find_backup,
    generate_cluster_key,
    list_backups,
    prune_backups,
    remove_backup,
    version,
)
from libraft.backup import ArchivedBackup, Backup, BackupList
from libraft.catalog import CatalogGroup, GroupFactory
from libraft.codes import Code, Leader, Outcome
from libraft.credentials import Certificate, ClusterKey
from libraft.errors import Error
from libraft.events import Event, EventKind
from libraft.exceptions import (
    ArgumentTypeError,
    ClosedError,
    InternalError,
    NotLeaderError,
    OperationalError,
    OutcomeUnknownError,
    StateMachineError,
    UnavailableError,
    UsageError,
    WaitTimeoutError,
)
from libraft.futures import Future
from libraft.futures import finish as _finish_callbacks
from libraft.health import Health
from libraft.listener import Events
from libraft.machine import ConcurrentStateMachine, OnDiskStateMachine, StateMachine
from libraft.membership import Change
from libraft.snapshot import SnapshotInfo, SnapshotReader, SnapshotWriter
from libraft.status import GroupStatus, Member, MemberRole, NodeStatus, Role
from libraft.storage import DirectoryStorage, Storage
from libraft.store import AsyncStore, Compare, Operation, Store

__version__ = version()
__all__ = [
    "ArchivedBackup",
    "ArgumentTypeError",
    "AsyncStore",
    "Backup",
    "BackupList",
    "Catalog",
    "CatalogGroup",
    "Certificate",
    "Change",
    "ClosedError",
    "ClusterKey",
    "Code",
    "Compare",
    "Completion",
    "ConcurrentStateMachine",
    "DirectoryStorage",
    "Entry",
    "Error",
    "Event",
    "EventKind",
    "Events",
    "Future",
    "Group",
    "GroupFactory",
    "GroupStatus",
    "Health",
    "InternalError",
    "Leader",
    "Member",
    "MemberRole",
    "Node",
    "NodeStatus",
    "NotLeaderError",
    "OnDiskStateMachine",
    "Operation",
    "OperationalError",
    "Outcome",
    "OutcomeUnknownError",
    "Role",
    "SnapshotInfo",
    "SnapshotReader",
    "SnapshotWriter",
    "StateMachine",
    "StateMachineError",
    "Storage",
    "Store",
    "UnavailableError",
    "UsageError",
    "WaitTimeoutError",
    "find_backup",
    "generate_cluster_key",
    "list_backups",
    "prune_backups",
    "remove_backup",
    "version",
]

# How long callbacks that are running may take when the program ends.
_GRACE_AT_EXIT_S = 3.0


@_atexit.register
def _close_at_exit() -> None:
    """Closes all nodes and stores: no library thread may enter the interpreter after its end."""
    deadline = _time.monotonic() + _GRACE_AT_EXIT_S
    close_all_at_exit()
    _finish_callbacks(deadline - _time.monotonic())
