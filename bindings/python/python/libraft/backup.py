"""Backups: states of groups in an archive, which is any `Storage`."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Backup:
    """A backup of a group: what `Group.backup` made, or `find_backup` found."""

    group_id: int
    """The group's id."""
    index: int
    """The index of the last entry that the state includes."""
    term: int
    """The term of that entry."""
    bytes: int
    """The length of the state."""
    written_bytes: int
    """How many bytes of the state were written to the archive, because it did not have them yet."""


@dataclass(frozen=True)
class ArchivedBackup:
    """A backup and its origin."""

    cluster: str
    """The name of the cluster."""
    formation: str
    """Identifies the formation of the group."""
    made_at_seconds: int
    """When it was created, in seconds since the Unix epoch; 0 if unknown."""
    backup: Backup
    """Its group, index and size."""


@dataclass(frozen=True)
class BackupList:
    """What an archive holds: the result of `list_backups`."""

    backups: list[ArchivedBackup]
    """The backups of all formations, by group and oldest first."""
    problems: list[str]
    """One sentence for each manifest that cannot be read."""
