"""Runs a command as if on a host of its own: none of its processes outlives this one.

    host.py COMMAND...

PostgreSQL leaves its parent and its session, so the rig alone could not end it. SIGTERM, or the end
of the parent, kills all processes. SIGINT asks the command to shut down. Root runs the command as
the user nobody, and gives it the current folder, because PostgreSQL refuses to run as root.
"""

import contextlib
import ctypes
import os
import pwd
import signal
import subprocess
import sys

import psutil

PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36


def start(command: list[str]) -> subprocess.Popen[bytes]:
    if os.geteuid() != 0:
        return subprocess.Popen(command)
    nobody = pwd.getpwnam("nobody")
    os.chown(".", nobody.pw_uid, nobody.pw_gid)
    return subprocess.Popen(command, user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])


def kill_descendants() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    while descendants := psutil.Process().children(recursive=True):
        for process in descendants:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.kill()
        os.wait()


def main() -> int:
    os.setsid()  # whoever kills the parent's session must leave this process to clean up
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1)
    try:
        child = start(sys.argv[1:])
        signal.signal(signal.SIGINT, lambda *_: os.kill(child.pid, signal.SIGTERM))
        while True:
            pid, status = os.wait()  # also for the orphans
            if pid == child.pid:
                return os.waitstatus_to_exitcode(status)
    finally:
        kill_descendants()


if __name__ == "__main__":
    sys.exit(main())
