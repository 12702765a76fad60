"""The test cluster for programs that use `asyncio`."""

import asyncio
import contextlib
import inspect
from collections.abc import Awaitable, Callable
from typing import Any, overload

from libraft._values import invalid
from libraft.testing.cluster import Cluster, ClusterNode


class AsyncCluster[T]:
    """A `Cluster` whose methods are awaited. It takes the same arguments, and runs in `async with`.

    `start` and the cleanups of `on_stop` run on the event loop, and may be coroutines. So the
    callbacks of the state machines may be coroutines too.
    """

    @overload
    def __init__(self, start: Callable[[ClusterNode], Awaitable[T]], **options: Any) -> None: ...
    @overload
    def __init__(self, start: Callable[[ClusterNode], T], **options: Any) -> None: ...
    def __init__(self, start: Callable[[ClusterNode], Any], **options: Any) -> None:
        self._start = start
        self._options = options
        self._opened: Cluster[T] | None = None

    async def __aenter__(self) -> AsyncCluster[T]:
        loop = asyncio.get_running_loop()
        opening = asyncio.ensure_future(
            asyncio.to_thread(_ClusterOfLoop, loop, self._start, self._options)
        )
        try:
            self._opened = await asyncio.shield(opening)
        except asyncio.CancelledError:
            # The thread cannot be cancelled, and its nodes must not stay open.
            with contextlib.suppress(Exception):
                await asyncio.to_thread((await opening).close)
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await asyncio.to_thread(self._cluster.close)

    def __getitem__(self, node_id: int) -> T:
        """What the `start` function has returned for a running node, at its latest start."""
        return self._cluster[node_id]

    __iter__ = None

    def node(self, node_id: int) -> ClusterNode:
        """See `Cluster.node`."""
        return self._cluster.node(node_id)

    @property
    def node_ids(self) -> list[int]:
        """The ids of all nodes."""
        return self._cluster.node_ids

    @property
    def running(self) -> list[int]:
        """The ids of the running nodes, in ascending order."""
        return self._cluster.running

    async def stop(self, *node_ids: int) -> None:
        """See `Cluster.stop`."""
        await asyncio.to_thread(self._cluster.stop, *node_ids)

    async def empty(self, *node_ids: int) -> None:
        """See `Cluster.empty`."""
        await asyncio.to_thread(self._cluster.empty, *node_ids)

    async def start(self, *node_ids: int, wait: bool = True) -> None:
        """See `Cluster.start`."""
        await asyncio.to_thread(self._cluster.start, *node_ids, wait=wait)

    async def restart(self, *node_ids: int) -> None:
        """See `Cluster.restart`."""
        await asyncio.to_thread(self._cluster.restart, *node_ids)

    async def wait_ready(self) -> None:
        """See `Cluster.wait_ready`."""
        await asyncio.to_thread(self._cluster.wait_ready)

    async def leader(self, group_id: int | None = None) -> int:
        """See `Cluster.leader`."""
        return await asyncio.to_thread(self._cluster.leader, group_id)

    @property
    def _cluster(self) -> Cluster[T]:
        if self._opened is None:
            raise invalid("the cluster has not started: use it in `async with`")
        return self._opened


class _ClusterOfLoop(Cluster[Any]):
    """Blocks on another thread, and calls the functions of the test on the event loop."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, start: Callable[..., Any], options: dict[str, Any]
    ) -> None:
        self._loop = loop
        super().__init__(start, **options)

    def _call(self, function: Callable[..., Any], *arguments: object) -> Any:
        async def call() -> Any:
            result = function(*arguments)
            return await result if inspect.isawaitable(result) else result

        return asyncio.run_coroutine_threadsafe(call(), self._loop).result()
