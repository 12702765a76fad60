"""The health of a node."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Health:
    """Whether a node serves, and why not. `raftctl health` gives the same answer."""

    healthy: bool
    """Whether the node and all of its groups serve.

    Then it can take the place of another one in a rolling restart.
    """
    can_stop: bool
    """Whether every group of the node goes on if the node stops now."""
    problems: list[str]
    """Why the node is not healthy: one sentence for each cause, for people."""

    def __bool__(self) -> bool:
        """The same as `healthy`, so that `if node.health():` means what it says."""
        return self.healthy
