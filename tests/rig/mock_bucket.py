"""A bucket of S3 in memory, with the faults of real providers. It checks no signature."""

import os
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.sax.saxutils import escape

type Answer = tuple[int, str]


class MockBucket(ThreadingHTTPServer):
    """`rule` sees each request first, and may answer it with a status and a body."""

    daemon_threads = True

    def __init__(self, host: str = "127.0.0.1") -> None:
        super().__init__((host, 0), Request)
        self.objects: dict[str, bytes] = {}
        self.namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
        self.rule: Callable[[Request], Answer | None] = lambda _: None
        self.url = f"http://{host}:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def environment(self) -> dict[str, str]:
        """Points each service at this server, also that of the credentials."""
        return {
            "AWS_ACCESS_KEY_ID": "tests",
            "AWS_SECRET_ACCESS_KEY": "secret",
            "AWS_ENDPOINT_URL": self.url,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.url,
        }

    def listing(self, prefix: str) -> str:
        rows = [
            f"<Contents><Key>{escape(key)}</Key><Size>{len(content)}</Size>"
            "<LastModified>2027-01-01T00:00:00Z</LastModified></Contents>"
            for key, content in sorted(self.objects.copy().items())
            if key.startswith(prefix)
        ]
        return f"<ListBucketResult xmlns='{self.namespace}'>{''.join(rows)}</ListBucketResult>"


def refusal(status: int, code: str) -> Answer:
    return status, f"<Error><Code>{code}</Code></Error>"


def inherited_variables() -> list[str]:
    """The variables that could lead a test to a server which is not its own."""
    return [it for it in os.environ if it.startswith("AWS_") or it.lower().endswith("_proxy")]


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: MockBucket
    key = ""

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = dict(parse_qsl(url.query))
        self.key = unquote(url.path)[1:].partition("/")[2]
        content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = self.server.rule(self) or self.perform(query, content)
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"tag"')
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        self.do_GET()

    def do_DELETE(self) -> None:
        self.do_GET()

    def perform(self, query: dict[str, str], content: bytes) -> tuple[int, str | bytes]:
        objects = self.server.objects
        if "list-type" in query:
            return 200, self.server.listing(query.get("prefix", ""))
        if self.command == "PUT":
            objects[self.key] = content
        elif self.command == "DELETE":
            objects.pop(self.key, None)
        elif self.command == "GET" and self.key in objects:
            return 200, objects[self.key]
        else:
            return refusal(404, "NoSuchKey")
        return 200, ""
