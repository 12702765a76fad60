"""The base classes of the generated records: what Python adds to their fields."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from libraft.records import Item


class HealthIdioms:
    def __bool__(self: Any) -> bool:
        """The same as `healthy`, so that `if node.health():` means what it says."""
        return bool(self.healthy)


class TxnResultIdioms:
    __slots__ = ()

    def __bool__(self: Any) -> bool:
        """The same as `succeeded`, so that `if store.txn(...):` means what it says."""
        return bool(self.succeeded)


class PageIdioms:
    __slots__ = ()

    def __iter__(self: Any) -> Iterator[Item]:
        items: list[Item] = self.items
        return iter(items)

    def __len__(self: Any) -> int:
        return len(self.items)


class ItemIdioms:
    __slots__ = ()

    @property
    def text(self: Any) -> str:
        """The value as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return str(self.value, "utf-8")

    @property
    def key_text(self: Any) -> str:
        """The key as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return str(self.key, "utf-8")


class EventIdioms(ItemIdioms):
    __slots__ = ()

    @property
    def key(self: Any) -> bytes:
        """The key."""
        return bytes(self.item.key)

    @property
    def value(self: Any) -> bytes:
        """The new value. Empty after a deletion."""
        return bytes(self.item.value)

    @property
    def revision(self: Any) -> int:
        """The revision of the change."""
        return int(self.item.mod_revision)
