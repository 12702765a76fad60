# Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

"""libraft: a program becomes a member of a Raft cluster.

For keys, locks and watches, open a Store or an AsyncStore. For a state of your own, `replicate`
an object, or open a Node and start a Group on it with your StateMachine.

Times are seconds, unless a name ends in `_ms`, and an argument may be a timedelta. Every call
that takes time has a `timeout`, and None means no limit. Every method may be called from any
thread.
"""

import typing as _typing

from libraft import store as store
from libraft._libraft import Completion, Entry, Future
from libraft.calls import (
    AsyncClient,
    AsyncStore,
    Catalog,
    Change,
    Client,
    Compare,
    Events,
    Group,
    Node,
    Operation,
    QueryWatch,
    Store,
    find_backup,
    generate_client_key,
    generate_cluster_key,
    list_backups,
    remove_backups,
    version,
)
from libraft.catalog import GroupFactory
from libraft.errors import Error
from libraft.exceptions import (
    ArgumentTypeError,
    ClosedError,
    InternalError,
    NotLeaderError,
    OperationalError,
    OutcomeUnknownError,
    RefusedError,
    StateMachineError,
    UnavailableError,
    UsageError,
    WaitTimeoutError,
)
from libraft.machine import (
    Batch,
    ConcurrentStateMachine,
    Evaluation,
    HostFaultError,
    OnDiskStateMachine,
    Refusal,
    StateMachine,
)
from libraft.records import (
    Backup,
    BackupList,
    CatalogGroup,
    Code,
    GroupEvent,
    GroupEventKind,
    GroupStatus,
    Health,
    Leader,
    Member,
    MemberRole,
    NodeStatus,
    Outcome,
    Problem,
    ProblemKind,
    QueryAnswer,
    Role,
    Severity,
)
from libraft.snapshot import SnapshotInfo, SnapshotReader, SnapshotWriter
from libraft.storage import DirectoryStorage, Storage

if _typing.TYPE_CHECKING:
    from libraft.objects import (
        CommandError,
        Context,
        Method,
        NotYet,
        ObjectStateMachine,
        Replicated,
        command,
        connect,
        context,
        migration,
        proxy,
        query,
        replicate,
        state,
    )

__all__ = [
    "ArgumentTypeError",
    "AsyncClient",
    "AsyncStore",
    "Backup",
    "BackupList",
    "Batch",
    "Catalog",
    "CatalogGroup",
    "Change",
    "Client",
    "ClosedError",
    "Code",
    "CommandError",
    "Compare",
    "Completion",
    "ConcurrentStateMachine",
    "Context",
    "DirectoryStorage",
    "Entry",
    "Error",
    "Evaluation",
    "Events",
    "Future",
    "Group",
    "GroupEvent",
    "GroupEventKind",
    "GroupFactory",
    "GroupStatus",
    "Health",
    "HostFaultError",
    "InternalError",
    "Leader",
    "Member",
    "MemberRole",
    "Method",
    "Node",
    "NodeStatus",
    "NotLeaderError",
    "NotYet",
    "ObjectStateMachine",
    "OnDiskStateMachine",
    "Operation",
    "OperationalError",
    "Outcome",
    "OutcomeUnknownError",
    "Problem",
    "ProblemKind",
    "QueryAnswer",
    "QueryWatch",
    "Refusal",
    "RefusedError",
    "Replicated",
    "Role",
    "Severity",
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
    "command",
    "connect",
    "context",
    "find_backup",
    "generate_client_key",
    "generate_cluster_key",
    "list_backups",
    "migration",
    "proxy",
    "query",
    "remove_backups",
    "replicate",
    "state",
    "version",
]

__version__ = version()

Event = GroupEvent
EventKind = GroupEventKind

if not _typing.TYPE_CHECKING:

    def __getattr__(name: str) -> object:
        if name != "objects" and name not in __all__:
            raise AttributeError(f"module 'libraft' has no attribute {name!r}")
        import libraft.objects as objects

        globals().update({it: getattr(objects, it) for it in objects.__all__}, objects=objects)
        return globals()[name]

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
