"""The wheel for free-threaded Python, which must be what runs these tests."""

import os
import shutil
import sys
from pathlib import Path

import libraft._libraft
from test_install import BINDING, TOP, pip, run, try_it


def test_the_wheel_works_without_the_global_lock(tmp_path: Path) -> None:
    run("cargo", "build", "--locked", "-p", "raftctl", cwd=TOP)
    native = tmp_path / "native" / f"{os.uname().machine}-unknown-linux-gnu"
    native.mkdir(parents=True)
    shutil.copy(libraft._libraft.__file__, native / "lib_libraft.cp314t.so")
    shutil.copy(TOP / "target/debug/raftctl", native)
    run("strip", *native.iterdir(), cwd=tmp_path)
    run(BINDING / "package", "native", "dist", cwd=tmp_path)
    (wheel,) = (tmp_path / "dist").glob("*-cp314-cp314t-*.whl")
    place = tmp_path / "site-packages"
    pip("install", "-q", "--no-index", "--target", place, wheel, cwd=tmp_path)
    try_it(place, tmp_path / "empty")
    code = "import sys, libraft, libraft.sqlite; print(sys._is_gil_enabled())"
    assert run(sys.executable, "-c", code, cwd=place) == "False\n"
