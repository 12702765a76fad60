"""Backups: made while a group runs, found, checked, removed, and restored."""

import asyncio
import dataclasses
import time

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails
from test_storages import Large, Memory


def backed_up(group: libraft.Group, archive: libraft.Storage, entries: int) -> libraft.Backup:
    """Makes a backup after so many entries."""
    group.propose_batch([b"x"] * entries).result()
    return group.backup(archive).result(TIMEOUT_S)


@pytest.fixture
def large(open_node: OpenNode) -> libraft.Group:
    group = open_node().start_group(1, Large(), initial_members=ALONE)
    group.wait_ready(TIMEOUT_S).result()
    return group


def test_backups_are_found_from_the_newest_to_the_oldest(large: libraft.Group) -> None:
    archive = Memory()
    assert libraft.find_backup(archive, 1) is None
    first, second = [backed_up(large, archive, entries) for entries in (3, 2)]
    assert first.index < second.index
    assert first.written_bytes == first.bytes
    assert libraft.find_backup(archive, 1, verify=True) == second
    assert libraft.find_backup(archive, 1, before_index=second.index) == first
    assert libraft.find_backup(archive, 1, before_index=first.index) is None
    assert libraft.find_backup(archive, 2) is None
    libraft.remove_backup(archive, 1, second.index)
    assert libraft.find_backup(archive, 1) == first


def test_a_scheduled_backup_is_listed_and_pruned_once_it_is_removed(open_node: OpenNode) -> None:
    archive = Memory()
    group = open_node().start_group(1, Counter(), initial_members=ALONE, backup_to=archive)
    deadline = time.monotonic() + TIMEOUT_S
    while group.status().backup_index == 0:
        assert time.monotonic() < deadline
        time.sleep(0.005)
    assert group.status().backup_failure is None
    made = backed_up(group, archive, 1)
    _, newest = libraft.list_backups(archive).backups
    assert (newest.backup, newest.formation) == (made, group.status().formation)
    libraft.remove_backup(archive, 1, made.index)
    assert libraft.prune_backups(archive) == 1
    archive.objects["backups/stray"] = b""
    listed = libraft.list_backups(archive)
    assert (len(listed.backups), len(listed.problems)) == (1, 1)


def test_a_backup_of_an_unchanged_state_writes_nothing(large: libraft.Group) -> None:
    archive = Memory()
    backup = backed_up(large, archive, 1)
    again = large.backup(archive).result(TIMEOUT_S)
    assert again == dataclasses.replace(backup, written_bytes=0)


def test_a_damaged_backup_is_found_out(large: libraft.Group) -> None:
    archive = Memory()
    backed_up(large, archive, 1)
    (block,) = archive.blocks()
    archive.objects[block] = archive.objects[block][:-1] + b"?"
    with fails(libraft.Code.CORRUPTED, match=f"{block} in Memory is damaged"):
        libraft.find_backup(archive, 1, verify=True)


def test_a_new_group_begins_with_a_backup(large: libraft.Group, open_node: OpenNode) -> None:
    archive, machine = Memory(), Large()
    first = backed_up(large, archive, 3)
    backed_up(large, archive, 1)
    group = open_node(2, cluster="another").start_group(
        1,
        machine,
        initial_members={2: "127.0.0.1:0"},
        restore_from=archive,
        restore_index=first.index,
    )
    group.wait_ready(TIMEOUT_S).result()
    assert machine.count == 3


def test_an_archive_that_fails_does_no_harm_to_the_group(large: libraft.Group) -> None:
    def fail(method: str) -> None:
        raise RuntimeError("the archive is closed for today")

    archive = Memory()
    archive.before = fail
    with pytest.raises(libraft.Error, match="the archive is closed for today"):
        large.backup(archive).result(TIMEOUT_S)
    with pytest.raises(libraft.Error, match="the archive is closed for today"):
        libraft.find_backup(archive, 1)
    archive.before = lambda method: None
    assert backed_up(large, archive, 1) == libraft.find_backup(archive, 1)


def test_a_backup_can_be_awaited(open_node: OpenNode) -> None:
    async def program() -> None:
        async with open_node() as node:
            group = node.start_group(1, Counter(), initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            backup = await group.backup(Memory())
            assert backup.bytes == 8

    asyncio.run(program())
