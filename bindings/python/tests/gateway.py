"""A proxy in front of a server, whose connections a test can count, slow down, cut or secure."""

import contextlib
import socket
import ssl
import threading
import time
from collections.abc import Callable
from select import select

import rig

Filter = Callable[[bytes], bytes]


class Gateway:
    """All bytes pass through `on_request` or `on_answer`. These may wait, and end the connection
    by raising OSError. An answer in `refusals` is sent in place of the server's, once."""

    def __init__(self, cluster: rig.Cluster, target: str) -> None:
        self.connections = 0
        self.tls: ssl.SSLContext | None = None
        self.refusals: list[bytes] = []
        self.on_request: Filter = lambda data: data
        self.on_answer: Filter = lambda data: data
        self._target = rig.split_address(target)
        listener = cluster.closing(socket.create_server(("127.0.0.1", 0)))
        self.address = f"127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):  # the cluster has closed the listener
            while True:
                client, _ = listener.accept()
                self.connections += 1
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            sockets.enter_context(client)
            if self.tls:
                client = sockets.enter_context(self.tls.wrap_socket(client, server_side=True))
            server = sockets.enter_context(socket.create_connection(self._target))
            while True:
                source = select([client, server], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                if source is server:
                    client.sendall(self.on_answer(data))
                elif self.refusals:
                    client.sendall(self.refusals.pop())
                else:
                    server.sendall(self.on_request(data))


def cut(after_bytes: int = 0, at: bytes = b"", times: int = 1 << 30) -> Filter:
    """A filter that ends connections when so many bytes have passed, and `at` is among the next."""
    passed_bytes = 0

    def check(data: bytes) -> bytes:
        nonlocal passed_bytes, times
        passed_bytes += len(data)
        if times and passed_bytes > after_bytes and at in data:
            times -= 1
            raise ConnectionResetError
        return data

    return check


def delay(data: bytes) -> bytes:
    """A filter that makes a connection slow."""
    time.sleep(0.3)
    return data
