"""Makes many proposals, and prints the least memory that was allocated in each tenth of the run.

Arguments: an empty directory, and the number of proposals. `test_memory.py` runs this in a separate
process, because a test runner keeps log records in memory. PYTHONMALLOC=malloc must be set, or the
memory that Python allocates is not counted.
"""

import ctypes
import gc
import sys

import libraft

TIMEOUT_S = 60.0
BATCH = 200
IN_FLIGHT = 10


class Summer(libraft.StateMachine):
    def __init__(self) -> None:
        self.total = 0

    def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        results = []
        for entry in entries:
            self.total += len(entry.data)
            results.append(b"%08x" % (self.total & 0xFFFFFFFF))
        return results

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(b"%d" % self.total)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.total = int(reader.read())


class Mallinfo2(ctypes.Structure):
    """`struct mallinfo2` in malloc.h."""

    _fields_ = [
        (name, ctypes.c_size_t)
        for name in (
            "arena",
            "ordblks",
            "smblks",
            "hblks",
            "hblkhd",
            "usmblks",
            "fsmblks",
            "uordblks",
            "fordblks",
            "keepcost",
        )  # fmt: skip
    ]


mallinfo2 = ctypes.CDLL(None).mallinfo2
mallinfo2.restype = Mallinfo2


def allocated_bytes() -> int:
    gc.collect()
    now = mallinfo2()
    return int(now.uordblks + now.hblkhd)


def propose(group: libraft.Group, proposals: int) -> list[int]:
    allocated: dict[int, int] = {}
    waiting: list[libraft.Future[list[libraft.Completion | libraft.Error]]] = []
    for proposed in range(0, proposals, BATCH):
        waiting.append(group.propose_batch([b"x" * 16] * BATCH))
        # For every 200 proposals in a batch, make a single one and two that are refused.
        waiting_one = group.propose(b"y")
        for mistake in (b"", None):
            try:
                group.propose(mistake)  # type: ignore[arg-type]
            except libraft.Error:
                pass
        if len(waiting) == IN_FLIGHT and len(waiting.pop(0).result(TIMEOUT_S)) != BATCH:
            raise AssertionError("a batch has another number of results")
        percent = proposed * 100 // proposals
        if percent not in allocated:
            waiting_one.result(TIMEOUT_S)
            allocated[percent] = allocated_bytes()
    return [min(allocated[10 * tenth + i] for i in range(10)) for tenth in range(10)]


def main(directory: str, proposals: str) -> None:
    with libraft.Node.open(
        node_id=1, cluster="memory", directory=directory, tick_ms=20, segment_bytes=1 << 20
    ) as node:
        group = node.start_group(
            1,
            Summer(),
            initial_members={1: "127.0.0.1:0"},
            snapshot_entries=20_000,
            retained_entries=1_000,
        )
        group.wait_ready(TIMEOUT_S).result()
        print(*propose(group, int(proposals)))


if __name__ == "__main__":
    main(*sys.argv[1:])
