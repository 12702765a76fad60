"""The callbacks that start and delete the groups of a catalog on a node."""

import abc
from collections.abc import Awaitable, Mapping
from typing import Any

from libraft.machine import ConcurrentStateMachine, StateMachine
from libraft.records import CatalogGroup

type AnyMachine = StateMachine | ConcurrentStateMachine[Any]
type Started = AnyMachine | tuple[AnyMachine, Mapping[str, Any]]


class GroupFactory(abc.ABC):
    """Experimental: supplies the state machines of the groups of a catalog, and deletes them.

    Each call has a thread of the library, and may block, but must not wait for a call of the
    library. Up to 32 run at once, never two for one group id. Closing the node waits for them.

    The methods may be `async def`. They then run on the event loop on which `Node.start_catalog`
    was called, and closing the node does not wait for them. If such a `delete` fails or is
    cancelled, its id is neither deleted nor started on this node until the process restarts.

    Any other exception fails the node's health, and the call is repeated.
    """

    @abc.abstractmethod
    def start(self, group: CatalogGroup) -> Started | Awaitable[Started]:
        """Returns a new state machine for a group that is about to start on this node.

        Called after the group's creation, a move, or a restart of the node. To set options of
        `Node.start_group`, other than `initial_members` and `restore_from`, return a tuple:
        `return machine, {"snapshot_entries": 1000}`.
        """

    @abc.abstractmethod
    def delete(self, group: CatalogGroup) -> Awaitable[None] | None:
        """Deletes the state of a group that was deleted or moved away, durably.

        `destroy` of its state machine has returned, and its log and snapshots are gone. The id does
        not start on this node again until this has succeeded.

        It is repeated after a crash, and also called if the group never started here. So a state
        that does not exist is no error.
        """
