"""The credentials with which a node authenticates to the other nodes of its cluster."""

import os
from dataclasses import dataclass, field


@dataclass(frozen=True)
class ClusterKey:
    """One or more cluster keys, separated by spaces.

    The node authenticates with the first, and accepts nodes that have any of them.
    """

    keys: str = field(repr=False)

    def _parts(self) -> tuple[str, str, str, str]:
        return (self.keys, "", "", "")


@dataclass(frozen=True)
class Certificate:
    """A certificate issued by your own certificate authority.

    Each part is the path of a PEM file (str or os.PathLike), or its content (str or bytes).
    """

    certificate: str | bytes | os.PathLike[str]
    """The node's certificate, followed by any intermediate certificates."""
    private_key: str | bytes | os.PathLike[str] = field(repr=False)
    """The private key of the certificate."""
    authorities: str | bytes | os.PathLike[str]
    """The authorities whose certificates are accepted."""

    def _parts(self) -> tuple[object, ...]:
        return ("", self.certificate, self.private_key, self.authorities)
