"""The plugin for pytest."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Protocol

import pytest

from libraft.testing.cluster import Cluster, ClusterNode


class ClusterFactory(Protocol):
    """The type of the fixture `libraft_cluster`."""

    def __call__[T](self, start: Callable[[ClusterNode], T], **options: Any) -> Cluster[T]: ...


@pytest.fixture
def libraft_cluster(tmp_path: Path) -> Iterator[ClusterFactory]:
    """A function that takes the arguments of `libraft.testing.Cluster`, and returns one.

    The clusters keep their data below `tmp_path`, and are closed after the test.
    """
    with contextlib.ExitStack() as clusters:

        def open_cluster[T](start: Callable[[ClusterNode], T], **options: Any) -> Cluster[T]:
            return clusters.enter_context(Cluster(start, **{"directory": tmp_path, **options}))

        yield open_cluster
