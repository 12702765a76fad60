"""Types: the stubs match the library, and its users pass the strict type check."""

import os
import subprocess
import sys
from pathlib import Path

import libraft
import pytest

pytestmark = pytest.mark.slow

TOP = Path(__file__).resolve().parents[3]
PACKAGE = Path(libraft.__file__).parent


def check(*arguments: str, path: str = "") -> None:
    done = subprocess.run(
        [sys.executable, "-m", *arguments],
        cwd=PACKAGE.parent,
        env={**os.environ, "MYPYPATH": f"{PACKAGE.parent}:{path}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_stubs_match_the_module() -> None:
    check("mypy.stubtest", "libraft._libraft")


def test_the_package_passes_the_strict_type_check() -> None:
    check("mypy", "--strict", "-p", "libraft")
    assert (PACKAGE / "py.typed").exists()


@pytest.mark.parametrize(
    "folder",
    [
        "examples/python/kv",
        "examples/python/shared_port",
        "examples/python/sql",
        "tests/conformance/drivers/python",
    ],
)
def test_its_users_pass_the_strict_type_check(folder: str) -> None:
    files = [str(file) for file in sorted((TOP / folder).glob("*.py"))]
    assert files
    check("mypy", "--strict", *files, path=f"{TOP / folder}:{TOP}/tests/rig")


def test_mistakes_are_found_by_the_type_check(tmp_path: Path) -> None:
    program = tmp_path / "mistakes.py"
    program.write_text(
        "import libraft\n"
        "async def mistakes(group: libraft.Group) -> str:\n"
        "    group.propose('text')\n"
        "    return (await group.propose(b'x')).index\n"
    )
    with pytest.raises(AssertionError, match="(?s)arg-type.*return-value"):
        check("mypy", "--strict", str(program))


def test_both_forms_of_the_store_are_typed(tmp_path: Path) -> None:
    program = tmp_path / "mistakes.py"
    program.write_text(
        "import libraft\n"
        "async def mistakes(store: libraft.AsyncStore) -> str:\n"
        "    await store.put('key', 5)\n"
        "    libraft.Store(store).get('key').text\n"
        "    async with store.lock('name') as lock:\n"
        "        return await lock.unlock()\n"
    )
    with pytest.raises(AssertionError, match="(?s)arg-type.*union-attr.*return-value.*3 errors"):
        check("mypy", "--strict", str(program))


def test_a_proxy_has_the_signatures_of_its_class(tmp_path: Path) -> None:
    program = tmp_path / "mistakes.py"
    program.write_text(
        "import libraft\n"
        "class Bank:\n"
        "    @libraft.command(machine_version=1)\n"
        "    def deposit(self, account: str, cents: int) -> int: return self.total()\n"
        "    @libraft.query\n"
        "    def total(self) -> int: return 0\n"
        "async def mistakes() -> str:\n"
        "    with libraft.replicate(Bank(), cluster='', node_id=1, directory='') as bank:\n"
        "        bank.deposit('ada', cents=1) + next(bank.total.watch())\n"
        "        bank.deposit.options(timeout=1)('ada', '1')\n"
        "        bank.withdraw()\n"
        "    return await libraft.connect(Bank, directory='').proxy.total.aio()\n"
    )
    with pytest.raises(AssertionError, match="(?s)arg-type.*attr-defined.*return-value.*3 errors"):
        check("mypy", "--strict", str(program))
