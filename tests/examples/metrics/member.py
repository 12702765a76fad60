"""A cluster member that serves its metrics over HTTP.

    member.py NUMBER DIRECTORY METRICS_ADDRESS ADDRESS_OF_NODE_1 ADDRESS_OF_NODE_2...
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import libraft

number, directory, key = int(sys.argv[1]), sys.argv[2], os.environ["LIBRAFT_CLUSTER_KEY"]
host, port = sys.argv[3].split(":")
members = dict(enumerate(sys.argv[4:], start=1))


class Count(libraft.StateMachine):
    """Counts entries."""

    total = 0

    def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        self.total += len(entries)
        return [b""] * len(entries)

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(str(self.total).encode())

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.total = int(reader.read())


with libraft.Node.open(
    cluster="metrics", node_id=number, directory=directory, listen_address=members[number], cluster_key=key
) as node:
    archive_path = os.path.join(os.path.dirname(directory), "backups")
    group = node.start_group(
        1,
        Count(),
        initial_members=members,
        backup_to=libraft.DirectoryStorage(archive_path),
        backup_retention_ms=86_400_000,
        retained_backup_days=30,
    )
    store = node.start_store(2, initial_members=members)

    class Metrics(BaseHTTPRequestHandler):
        """Answers every request with the metrics, after one proposal."""

        def do_GET(self) -> None:  # noqa: N802 - the name that the base class calls
            if self.path == "/propose":
                group.propose(b"x").result()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.end_headers()
            self.wfile.write(node.metrics().encode())

        def log_message(self, *_: object) -> None:
            """Suppresses request logging."""

    ThreadingHTTPServer((host, int(port)), Metrics).serve_forever()
