"""Exits while a callback runs. Whether that crashes depends on how the wheel was built."""

import ctypes
import platform
import threading
import time

import libraft

entered = threading.Event()


class Busy(libraft.StateMachine):
    def apply(self, entries):
        if platform.libc_ver()[0] == "glibc":
            # Empties the thread's cleanup handlers, as `longjmp` does. The next call restores them.
            ctypes.CDLL(None)._pthread_cleanup_pop((ctypes.c_size_t * 4)(), 0)
            node.status()
        entered.set()
        while True:
            time.sleep(0.001)

    save_snapshot = restore_snapshot = apply


node = libraft.Node.open(cluster="exit", node_id=1, directory="exit-data")
node.start_group(1, Busy(), initial_members={1: "127.0.0.1:0"}).propose(b"x")
assert entered.wait(60)


def watch():
    while True:
        node.health()


threading.Thread(target=watch, daemon=True).start()
