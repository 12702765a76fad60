"""The steps by which the membership of a group changes."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Change:
    """A step of a membership change for `Group.change_membership`. Made by the methods below."""

    kind: str
    """The name of the method that created it."""
    node_id: int
    """The node that the step changes."""
    address: str = ""
    """The address that the node advertises, if the step needs it."""
    incarnation: str = ""
    """Selects one data directory of the node, by its `Member.incarnation`. May be empty if only one
    is a member. A node whose directory was emptied has two until the old one is removed. A
    directory that has forgotten the group keeps its incarnation, and a removal then means both.
    """
    force: bool = False
    """Makes the change even if too few of the new voters respond and have caught up."""

    @classmethod
    def add_learner(cls, node_id: int, address: str) -> "Change":
        """Adds a node that receives all entries, but does not vote."""
        return cls("add_learner", node_id, address)

    @classmethod
    def add_voter(cls, node_id: int, address: str, *, force: bool = False) -> "Change":
        """Adds a node that votes. It joins as a learner, and votes once it has caught up."""
        return cls("add_voter", node_id, address, force=force)

    @classmethod
    def promote(cls, node_id: int, *, incarnation: str = "", force: bool = False) -> "Change":
        """Makes a learner a voter, once it has caught up."""
        return cls("promote", node_id, "", incarnation, force)

    @classmethod
    def demote(cls, node_id: int, *, incarnation: str = "", force: bool = False) -> "Change":
        """Makes a voter a learner."""
        return cls("demote", node_id, "", incarnation, force)

    @classmethod
    def remove(cls, node_id: int, *, incarnation: str = "", force: bool = False) -> "Change":
        """Removes a member."""
        return cls("remove", node_id, "", incarnation, force)

    @classmethod
    def set_address(cls, node_id: int, address: str, *, incarnation: str = "") -> "Change":
        """Changes the address of a member."""
        return cls("set_address", node_id, address, incarnation)
