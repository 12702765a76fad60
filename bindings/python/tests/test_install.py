"""The package as a user installs it: from the wheel, and from the sources."""

import os
import re
import struct
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

BINDING = Path(__file__).resolve().parents[1]
TOP = BINDING.parents[1]
# Users get an optimised build, which takes minutes. Everything else is the same.
QUICK = ["--config-settings", "build-args=--profile dev"]


def environment() -> dict[str, str]:
    """Hides the checkout, but provides maturin, which pip would otherwise download."""
    kept = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    return {
        **kept,
        "CARGO_TARGET_DIR": str(TOP / "target"),
        "PATH": f"{Path(sys.executable).parent}:{kept['PATH']}",
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    }


def run(*command: "str | Path", cwd: Path) -> str:
    done = subprocess.run(
        [str(word) for word in command],
        cwd=cwd,
        env=environment(),
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def pip(*arguments: "str | Path", cwd: Path) -> str:
    return run(sys.executable, "-m", "pip", *arguments, cwd=cwd)


def program() -> str:
    found = re.search(r"^```python\n(.*?)^```", (BINDING / "README.md").read_text(), re.S | re.M)
    assert found is not None
    return found[1]


def try_it(place: Path, empty: Path) -> None:
    """Runs the README's program from an empty directory, with the package installed in `place`."""
    empty.mkdir()
    code = f"import sys; sys.path.insert(0, {str(place)!r})\n" + program()
    code += f"\nassert libraft.__file__.startswith({str(place)!r})"
    assert run(sys.executable, "-I", "-c", code, cwd=empty) == "the counter is 1\n"


@pytest.fixture(scope="module")
def wheel() -> Path:
    run("make", "package-python", "PROFILE=dev", cwd=TOP)
    (found,) = (TOP / "target/wheels").glob("*.whl")
    return found


def test_the_wheel_says_truly_what_it_runs_on(wheel: Path) -> None:
    binaries = (wheel.parent / "native").glob("*/*")
    needed = re.findall(r"Name: GLIBC_2\.(\d+)", run("readelf", "-V", *binaries, cwd=TOP))
    tag = f"manylinux_2_{max(map(int, needed))}_{os.uname().machine}"
    assert re.fullmatch(rf"libraft-[0-9.]+-cp310-abi3-{tag}\.whl", wheel.name)


def mach_o(major: int) -> bytes:
    """The header of a binary that needs this version of macOS."""
    header = struct.pack("<8I", 0xFEEDFACF, 0, 0, 0, 2, 32, 0, 0)
    return header + struct.pack("<8I", 0x1B, 8, 0x32, 24, 1, major << 16, 0, 0)


def test_pip_picks_the_binaries_of_each_platform(tmp_path: Path) -> None:
    so, dylib, old_glibc = "lib_libraft.so", "lib_libraft.dylib", b"\0GLIBC_2.2.5\0GLIBC_2.14\0"
    platforms = {
        "manylinux_2_17_x86_64": ("x86_64-unknown-linux-gnu", so, old_glibc),
        "manylinux_2_17_aarch64": ("aarch64-unknown-linux-gnu", so, old_glibc),
        "musllinux_1_2_x86_64": ("x86_64-unknown-linux-musl", so, b""),
        "musllinux_1_2_aarch64": ("aarch64-unknown-linux-musl", so, b""),
        "macosx_11_0_arm64": ("aarch64-apple-darwin", dylib, mach_o(11)),
        "macosx_13_0_x86_64": ("x86_64-apple-darwin", dylib, mach_o(13)),
        "win_amd64": ("x86_64-pc-windows-gnu", "_libraft.dll", b""),
    }
    for tag, (target, module, start) in platforms.items():
        (tmp_path / "native" / target).mkdir(parents=True)
        for name in (module, "raftctl.exe" if tag == "win_amd64" else "raftctl"):
            (tmp_path / "native" / target / name).write_bytes(start + f"{target} {name}".encode())
    run(BINDING / "package", "native", "dist", cwd=tmp_path)
    for tag, (target, module, _) in platforms.items():
        assert len(list((tmp_path / "dist").glob(f"*-{tag}.whl"))) == 1
        choice = ("--platform", tag, "--only-binary=:all:", "--no-index", "-f", "dist")
        pip("install", "-q", "--no-compile", *choice, "--target", tag, "libraft", cwd=tmp_path)
        is_windows = tag == "win_amd64"
        native = tmp_path / tag / "libraft" / ("_libraft.pyd" if is_windows else "_libraft.abi3.so")
        assert native.read_bytes().endswith(f"{target} {module}".encode())
        raftctl = tmp_path / tag / "bin" / ("raftctl.exe" if is_windows else "raftctl")
        assert raftctl.read_bytes().endswith(f"{target} {raftctl.name}".encode())


def test_the_wheel_has_all_parts_and_all_licences(wheel: Path) -> None:
    names = zipfile.ZipFile(wheel).namelist()
    for pattern in ("*.py", "*.pyi"):
        for module in (BINDING / "python").rglob(pattern):
            assert str(module.relative_to(BINDING / "python")) in names
    assert "libraft/py.typed" in names
    assert "libraft/_libraft.abi3.so" in names
    info = next(name.split("/")[0] for name in names if ".dist-info/" in name)
    for licence in ("LICENSE", "THIRD-PARTY-LICENSES"):
        assert f"{info}/licenses/{licence}" in names
    third_party = zipfile.ZipFile(wheel).read(f"{info}/licenses/THIRD-PARTY-LICENSES").decode()
    for project in ("pyo3", "raft", "sled"):
        assert re.search(rf"^  {project} [0-9.]+: ", third_party, re.M), project


def test_the_wheel_works_where_there_is_nothing_else(wheel: Path, tmp_path: Path) -> None:
    place = tmp_path / "site-packages"
    pip("install", "-q", "--no-index", "--target", place, wheel, cwd=tmp_path)
    try_it(place, tmp_path / "empty")
    assert run(place / "bin/raftctl", "--version", cwd=tmp_path).startswith("raftctl ")
    (tmp_path / "test_it.py").write_text("def test_it(libraft_cluster): libraft_cluster(print)")
    code = f"import sys; sys.path.insert(0, {str(place)!r}); import pytest; sys.exit(pytest.main())"
    run(sys.executable, "-I", "-c", code, "--basetemp", "data", "test_it.py", cwd=tmp_path)


def test_pip_installs_the_checkout(tmp_path: Path) -> None:
    place = tmp_path / "site-packages"
    pip(
        "install",
        "-q",
        "--no-build-isolation",
        "--no-deps",
        *QUICK,
        "--target",
        place,
        BINDING,
        cwd=tmp_path,
    )
    try_it(place, tmp_path / "empty")


def test_pip_builds_the_sdist(wheel: Path, tmp_path: Path) -> None:
    (sdist,) = wheel.parent.glob("*.tar.gz")
    place = tmp_path / "site-packages"
    options = ("-q", "--no-build-isolation", "--no-deps", "--no-cache-dir", *QUICK)
    # Its module would replace that of the checkout in a shared folder.
    target = TOP / "target/python-sdist"
    command = (sys.executable, "-m", "pip", "install", *options, "--target", str(place))
    run("env", f"CARGO_TARGET_DIR={target}", *command, sdist, cwd=tmp_path)
    try_it(place, tmp_path / "empty")
