"""HTTP/1.1 on one connection: writes requests and parses responses."""

import contextlib
import functools
import http.client
import io
import re
import socket
import ssl
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, cast

from .._base.clock import now
from .._settings.endpoints import Endpoint
from .alarm import Alarm
from .readiness import WOULD_BLOCK, wait_until_readable

CONTENT_BYTES_MAX = 16 << 20
NETWORK_ERRORS = (OSError, http.client.HTTPException, ValueError)
_RECEIVE_BYTES = 8192
# It applies only to a request that does not fit into the buffer of its socket.
_SEND_TIMEOUT = 5.0
# A status that always has content, and fewer headers than `http.client` allows, each on one line of printable ASCII.
_SIMPLE_HEAD = re.compile(
    rb"HTTP/1\.1 (?P<status>20[0-2]|[45]\d\d) [ -~]*\r\n"
    rb"(?P<headers>(?:[\w-]+: [!-~][ -~]*(?<! )\r\n){1,64})"
    rb"\r\n"
)
_HEADER = re.compile(r"([^:]+): (.+)\r\n")


@dataclass(frozen=True)
class HttpResponse:
    status: int
    # The names are in lowercase, and the values of a repeated header are joined with commas.
    headers: Mapping[str, str]
    content: bytes
    will_close: bool


class Connection:
    """Unlike `http.client.HTTPConnection`, it can wait for a response again after a timeout.

    Each system call gives up the GIL, which a busy process returns slowly. The socket is therefore non-blocking, and
    gets a timeout only for a long request or an unusual response.
    """

    def __init__(self, connected: socket.socket, endpoint: Endpoint, address: object) -> None:
        self.socket = connected
        self.address = address
        self.opened_at = now()
        self.was_idle = False
        # Whether it had to wait for its first call.
        self.was_unused = False
        # Whether the last response was a result. After any other, its caller soon needs a connection again.
        self.has_completed_call = False
        self._uses_tls = endpoint.scheme == "https"
        self._prefix = endpoint.prefix
        self._host = endpoint.authority.removesuffix(":443" if self._uses_tls else ":80")

    def check_silence(self) -> None:
        """Raises a network error if the server has closed the connection, or has written to it without a request."""
        if self.read(wait=0) is not None:
            raise ConnectionResetError("the server ended the connection before the request was sent")

    def send(self, method: str, path: str, headers: Mapping[str, str], content: bytes = b"") -> None:
        """Sends a request. The path and the headers must already be valid."""
        fields = {"Host": self._host, "Accept-Encoding": "identity", **headers}
        if content:
            fields |= {"Content-Type": "application/json", "Content-Length": str(len(content))}
        head = "\r\n".join(map(": ".join, fields.items()))
        try:
            self._write(f"{method} {self._prefix}{path} HTTP/1.1\r\n{head}\r\n\r\n".encode() + content)
        except OSError:
            self._clear_tls_errors()
            raise

    def receive(self, *, wait: float, read_timeout: float, alarm: Alarm | None = None) -> HttpResponse | None:
        """Returns the whole response, or None if it has not begun to arrive within `wait`, or before the alarm."""
        beginning = self.read(wait=wait, alarm=alarm)
        if beginning is None:
            return None
        if simple := parse_simple_response(beginning):
            return simple
        with self._begin_response(read_timeout, beginning) as response:
            headers = {name.lower(): response.getheader(name, "") for name in response.headers}
            return HttpResponse(response.status, headers, response.read(CONTENT_BYTES_MAX), response.will_close)

    def read(self, *, wait: float, alarm: Alarm | None = None) -> bytes | None:
        """Returns None if nothing has arrived after `wait`, and no bytes if the server has closed the connection."""
        self._set_timeout(0)
        until = time.monotonic() + wait
        while True:
            is_readable = wait > 0 and wait_until_readable(self.socket, wait, alarm)
            try:
                return self.socket.recv(_RECEIVE_BYTES)
            except WOULD_BLOCK:
                if not is_readable:
                    return None
            except OSError:
                self._clear_tls_errors()
                raise
            # Only a part of a TLS record has arrived, or a record without data, such as a session ticket.
            wait = until - time.monotonic()

    def close(self) -> None:
        self.socket.close()

    def _begin_response(self, read_timeout: float, beginning: bytes) -> http.client.HTTPResponse:
        """Reads the head of a response, of which `beginning` has already arrived. The caller must close the result."""
        self._set_timeout(read_timeout)
        response = http.client.HTTPResponse(cast(socket.socket, _ResponseStream(beginning, self.socket)))
        try:
            response.begin()
        except BaseException:
            response.close()
            self._clear_tls_errors()
            raise
        return response

    def _write(self, data: bytes) -> None:
        self._set_timeout(0)
        try:
            written = self.socket.send(data)
        except WOULD_BLOCK:
            written = 0
        if written < len(data):
            self._set_timeout(_SEND_TIMEOUT)
            self.socket.sendall(data[written:])

    def _set_timeout(self, timeout: float) -> None:
        if self.socket.gettimeout() != timeout:
            # The TLS sockets of eventlet do not derive their mode from their timeout.
            self.socket.setblocking(timeout > 0)
            self.socket.settimeout(timeout)

    def _clear_tls_errors(self) -> None:
        """Empties OpenSSL's error queue of this thread.

        Python can leave a system error there, and then raises it again whenever the thread waits on any TLS
        connection. The start of a handshake clears it, but most handshakes run in other threads.
        """
        if not self._uses_tls:
            return
        unconnected = _empty_context(ssl.SSLContext).wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_side=True)
        with contextlib.suppress(ssl.SSLError):
            unconnected.do_handshake()


@functools.cache
def _empty_context(kind: type[ssl.SSLContext]) -> ssl.SSLContext:
    """Creating one is slow, and hundreds of connections fail together. The class is the key, as gevent replaces it."""
    return kind(ssl.PROTOCOL_TLS_SERVER)


def parse_simple_response(received: bytes) -> HttpResponse | None:
    """Parses exactly one complete response in the form that nodes send. Returns None for anything else.

    `http.client` handles all other input. If it parsed these responses too, acquiring and releasing a lock would take
    36 % more CPU time in the client.
    """
    head = _SIMPLE_HEAD.match(received)
    if head is None:
        return None
    fields = _HEADER.findall(head["headers"].decode())
    headers = {name.lower(): value for name, value in fields}
    if len(headers) < len(fields):
        return None
    content = received[head.end() :]
    if "transfer-encoding" in headers or headers.get("content-length") != str(len(content)):
        return None
    if headers.get("connection", "keep-alive") != "keep-alive":
        return None
    return HttpResponse(int(head["status"]), headers, content, will_close=False)


class _ResponseStream(io.RawIOBase):
    """Gives `http.client` the bytes that have already been received, and then the rest."""

    def __init__(self, beginning: bytes, rest: socket.socket) -> None:
        self._beginning = io.BytesIO(beginning)
        self._rest = rest

    def makefile(self, _mode: str) -> io.BufferedIOBase:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._beginning.readinto(buffer) or self._rest.recv_into(buffer)
