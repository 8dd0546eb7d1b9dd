"""The pool of connections to one endpoint, and the cancellation of calls that use them.

An endpoint may be a load balancer, or a DNS name with several addresses, so its connections can lead to different
nodes. A connection that fails therefore says little about a new one, or about one that works.

Renewals and releases have reserved connections. The client's waiters can otherwise occupy every connection that a
gateway allows, or every one that is left while DNS is down.
"""

import contextlib
import math
import os
import socket
import threading
import weakref
from collections.abc import Iterator
from typing import Any

from ._clock import now
from ._errors import ClientClosed, logger
from ._http import Connection
from ._settings import Credentials, Endpoint

_IDLE_CONNECTIONS_MAX = 8
_RESERVED_CONNECTIONS_MAX = 64


class Cancellation:
    """Lets one thread end the call or the sleep of another. The canceled call raises ClientClosed."""

    def __init__(self) -> None:
        self._event = threading.Event()
        self._sockets: list[socket.socket] = []

    @property
    def is_canceled(self) -> bool:
        return self._event.is_set()

    def cancel(self) -> None:
        self._event.set()
        for in_use in list(self._sockets):
            # SSLSocket.shutdown would also discard the TLS state, which the other thread is using.
            with contextlib.suppress(OSError):
                socket.socket.shutdown(in_use, socket.SHUT_RDWR)

    def sleep(self, duration: float) -> None:
        self._event.wait(max(0, duration))

    def check(self) -> None:
        if self.is_canceled:
            raise ClientClosed

    @contextlib.contextmanager
    def using(self, connected: socket.socket) -> Iterator[None]:
        self._sockets.append(connected)
        try:
            self.check()
            yield
        finally:
            self._sockets.remove(connected)


class Forked(BaseException):
    """Ends a thread that finds itself in a child process. Under gevent, threads are greenlets and survive a fork."""


class ProcessCancellation(Cancellation):
    """A cancellation for calls that only one process may send."""

    def __init__(self, pid: int) -> None:
        super().__init__()
        self._pid = pid

    def check(self) -> None:
        if os.getpid() != self._pid:
            raise Forked
        super().check()


class Pool:
    """Opens connections to one endpoint, and keeps some for reuse."""

    def __init__(self, endpoint: Endpoint, credentials: Credentials) -> None:
        self.endpoint = endpoint
        self.failed_at = -math.inf
        # The endpoint has asked the client to send less, so only urgent calls use it before this time.
        self.resume_at = -math.inf
        self._credentials = credentials
        self._mutex = threading.RLock()
        self._idle: list[Connection] = []
        self._reserved: list[Connection] = []
        self._close_idle = weakref.finalize(self, _close_all, self._idle, self._reserved)
        # The family of each address from the last successful lookup.
        self._families: dict[object, int] = {}
        self._lookup: threading.Thread | None = None
        # When each address of the host last failed.
        self._address_failures: dict[object, float] = {}

    @property
    def has_reserve(self) -> bool:
        return bool(self._reserved)

    def take_idle(self, *, reserved: bool) -> Connection | None:
        with self._mutex:
            idle = self._reserved if reserved and self._reserved else self._idle
            return idle.pop() if idle else None

    def connect(self, timeout: float) -> Connection:
        """Opens a connection, and prefers the address that has gone longest without a failure."""
        families = self._resolve(patience=timeout / 4)
        with self._mutex:
            self._address_failures = {address: self._address_failures.get(address, -math.inf) for address in families}
            addresses = sorted(families, key=self._address_failures.__getitem__)
        failure = OSError("its name has no address")
        for address in addresses:
            try:
                return Connection(self._open(families[address], address, timeout), self.endpoint, address)
            except OSError as error:
                self._address_failures[address] = now()
                failure = error
                if isinstance(error, TimeoutError):
                    break
        raise failure

    def put_back(self, connection: Connection, *, reserved: bool) -> None:
        idle, limit = (self._reserved, _RESERVED_CONNECTIONS_MAX) if reserved else (self._idle, _IDLE_CONNECTIONS_MAX)
        with self._mutex:
            if self._close_idle.alive and len(idle) < limit:
                connection.was_idle = True
                idle.append(connection)
            else:
                connection.close()

    def avoid(self, connection: Connection, *, reserved: bool) -> None:
        """Steers later calls away from the node behind a connection. Any idle connection may lead there too."""
        with self._mutex:
            self._address_failures[connection.address] = now()
            _close_all(self._idle, self._reserved if reserved else [])

    def close(self) -> None:
        """Closes the idle connections. Later calls still work, but do not keep theirs."""
        with self._mutex:
            self._close_idle()

    def _resolve(self, *, patience: float) -> dict[object, int]:
        """Returns the previous addresses if the lookup fails or is slow. A late result serves the next connection."""

        def look_up() -> None:
            try:
                found = socket.getaddrinfo(self.endpoint.host, self.endpoint.port, type=socket.SOCK_STREAM)
                self._families = {address: family for family, *_, address in found}
            except OSError as error:
                if not self._families:
                    raise
                logger.debug("the lookup of %s failed, so its last addresses stay in use: %s", self.endpoint, error)

        if not self._families:
            look_up()
            return self._families
        # A lookup has no timeout, and can take longer than a lease.
        if (lookup := self._lookup) is None or not lookup.is_alive():
            lookup = threading.Thread(target=look_up, name=f"holdfast {self.endpoint}", daemon=True)
            try:
                lookup.start()
            except RuntimeError:
                # The process has run out of threads, or is exiting.
                look_up()
                return self._families
            self._lookup = lookup
        lookup.join(patience)
        return self._families

    def _open(self, family: int, address: Any, timeout: float) -> socket.socket:
        with contextlib.ExitStack() as cleanup:
            opened = cleanup.enter_context(socket.socket(family))
            opened.settimeout(timeout)
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            opened.connect(address)
            if self.endpoint.scheme == "https":
                opened = self._credentials.tls_context().wrap_socket(opened, server_hostname=self.endpoint.host)
            cleanup.pop_all()
            return opened


def _close_all(*lists: list[Connection]) -> None:
    for connections in lists:
        while connections:
            connections.pop().close()
