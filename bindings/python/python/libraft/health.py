"""The health of a node."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Health:
    """Whether a node is healthy, and if not, why. `raftctl health` reports the same."""

    healthy: bool
    """Whether the node and all of its groups are in service.

    If so, a rolling restart can proceed to the next node.
    """
    can_stop: bool
    """Whether every group of the node remains available if the node stops now."""
    problems: list[str]
    """Why the node is not healthy: one human-readable sentence for each cause."""

    def __bool__(self) -> bool:
        """The same as `healthy`, so that `if node.health():` means what it says."""
        return self.healthy
