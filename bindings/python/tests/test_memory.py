"""Memory leaks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PROPOSALS = os.environ.get("LIBRAFT_MEMORY_PROPOSALS", "1000000")
PROGRAM = Path(__file__).with_name("memory.py")


def test_memory_does_not_grow_with_proposals_callbacks_and_errors(tmp_path: Path) -> None:
    """tests/rig/allocated.h explains why the run is divided into tenths."""
    command = [sys.executable, str(PROGRAM), str(tmp_path / "node"), PROPOSALS]
    environment = {**os.environ, "PYTHONMALLOC": "malloc"}
    ended = subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True)
    least = [int(word) for word in ended.stdout.split()]
    growth = min(least[i] - least[i - 2] for i in range(3, 10))
    print(f"a fifth of {PROPOSALS} proposals adds {growth} bytes to {least[-1] >> 10} KiB")
    assert growth <= 1 << 20, f"the least in each tenth: {least}"
