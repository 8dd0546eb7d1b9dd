"""An HTTP server that stands in for a node or a gateway, for responses that a real node gives only in rare states."""

import contextlib
import errno
import http.client
import http.server
import json
import socket
import socketserver
import sys
import threading
from collections.abc import Callable, Mapping


class Request(http.server.BaseHTTPRequestHandler):
    """A request to a stub. If the test does not respond, the connection stays open and silent."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Stub

    @property
    def connection_number(self) -> int:
        """The stub's first connection has the number 0."""
        return self.server.connections.index(self.connection)

    def respond(self, status: int, content: bytes = b"", headers: Mapping[str, str] | None = None) -> None:
        self.send_response_only(status)
        for name, value in {"Content-Length": str(len(content)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def succeed(self, headers: Mapping[str, str] | None = None) -> None:
        """Responds to `client.leader("a")`."""
        self.respond(200, b'{"lock": "a", "holders": []}', headers)

    def reject(self, status: int, code: str, headers: Mapping[str, str] | None = None) -> None:
        self.respond(status, json.dumps({"type": f"urn:holdfast:error:{code}", "code": code}).encode(), headers)

    def forward(self, url: str) -> None:
        """Responds as the node at `url` does, but hides the addresses of the members, and has no notices."""
        if self.path == "/v1/notices":
            self.reject(404, "not_found")
            return
        with contextlib.closing(http.client.HTTPConnection(url.removeprefix("http://"))) as node:
            node.request(self.command, self.path, self.content or None, dict(self.headers))
            response = node.getresponse()
            self.respond(response.status, response.read(), {"Holdfast-Cluster": response.headers["Holdfast-Cluster"]})

    def disconnect(self) -> None:
        self.close_connection = True

    def handle(self) -> None:
        # The client closes the attempts that it has given up.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def _dispatch(self) -> None:
        self.content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.methods.append(self.command)
        self.server.respond(self)

    do_GET = do_POST = do_DELETE = _dispatch


class Stub(socketserver.ThreadingTCPServer):
    """Calls `respond` for each request, in the thread of its connection. A test can replace `respond` at any time."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, respond: Callable[[Request], None]) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.respond = respond
        self.port = self.server_address[1]
        self.url = f"http://127.0.0.1:{self.port}"
        self.connections: list[socket.socket] = []
        # The method of each request so far.
        self.methods: list[str] = []
        self._is_closed = False
        threading.Thread(target=self.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()

    @property
    def open_connections(self) -> int:
        return sum(connection.fileno() >= 0 for connection in self.connections)

    def process_request(self, request, client_address) -> None:
        self.connections.append(request)
        super().process_request(request, client_address)

    def handle_error(self, request, client_address) -> None:
        """Lets the exception end its thread, which fails the test."""
        # Under gevent, the shutdown of a connection interrupts its read with EBADF.
        if not (self._is_closed and getattr(sys.exception(), "errno", None) == errno.EBADF):
            raise

    def close(self) -> None:
        self.shutdown()
        self.server_close()
        self._is_closed = True
        for connection in self.connections:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


def stay_silent(_request: Request) -> None:
    """Behaves like a frozen node."""
