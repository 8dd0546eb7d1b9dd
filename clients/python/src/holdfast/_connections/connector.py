"""Resolves the name of one endpoint, chooses among its addresses, and opens a connection.

A connection is opened in steps that end where the node must respond. A caller can therefore perform them itself, and
leave the rest to another thread if the node is slow.
"""

import contextlib
import functools
import ipaddress
import math
import os
import socket
import ssl
import sys
import threading
import time
from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any

from .._base.clock import now
from .._base.forks import delaying_forks
from .._base.thread_cache import staying_after_fork
from .._errors import logger
from .._settings.credential_reader import CredentialReader
from .._settings.endpoints import Endpoint
from .http import Connection
from .readiness import wait_until_readable, wait_until_writable

_BLOCKING_HANDSHAKE_TIMEOUT = 5.0
# An overdue handshake continues, but no longer counts toward the limit, so that hung ones block nothing.
_OVERDUE_AFTER = 1.0
# On macOS and Windows, the truststore package has the operating system verify certificates. Elsewhere, OpenSSL does.
_HAS_NATIVE_VERIFIER = sys.platform in ("darwin", "win32")

# Waits until the next step is possible. Returns False after the given timeout.
type Wait = Callable[[float], bool]
type Steps[T] = Generator[Wait, None, T]


@dataclass(eq=False)
class Handshake:
    """A lookup, a TCP handshake and a TLS handshake. It belongs to the queue, and outlasts the call that caused it."""

    patience: float
    began_at: float = field(default_factory=now)
    address: object = None
    # The duration of the TCP handshake, which the kernel of a busy node completes without delay.
    round_trip: float = math.inf

    @property
    def due_at(self) -> float:
        return self.began_at + min(_OVERDUE_AFTER, self.patience)


class Dial:
    """The steps of one handshake. Any thread can perform them, but only one at a time."""

    def __init__(self, handshake: Handshake, steps: Steps[Connection]) -> None:
        self.handshake = handshake
        self.result: Connection | Exception | None = None
        self._steps = steps
        self._wait: Wait = lambda _timeout: True

    def step(self, timeout: float) -> bool:
        """Performs the next step. Returns False if the dial has a result, or if the node was silent for `timeout`."""
        try:
            # The node may have responded while this thread waited for the GIL.
            if not (self._wait(timeout) or self._wait(0)):
                return False
            self._wait = next(self._steps)
        except StopIteration as end:
            # The steps end without a connection after one of them was interrupted, such as by KeyboardInterrupt.
            self.result = end.value or ConnectionAbortedError("the handshake was interrupted")
        except Exception as error:
            self.result = error
        return self.result is None

    def end(self) -> Connection | Exception:
        """Returns the result. A dial that has none yet closes its socket, and times out."""
        self._steps.close()
        return self.result or TimeoutError("timed out")


class _Lookup:
    """A lookup has no timeout, and can take longer than a lease.

    It is not a subclass of `Thread`, because Sentry wraps a thread's `run` so that no other thread can call it.
    """

    def __init__(self, look_up: Callable[[], None]) -> None:
        self._look_up = look_up
        self.ended = threading.Event()
        self.error: Exception | None = None

    @staying_after_fork()
    def run(self) -> None:
        try:
            self._look_up()
        except Exception as error:
            self.error = error
        finally:
            self.ended.set()


class Connector:
    def __init__(self, endpoint: Endpoint, credentials: CredentialReader) -> None:
        self.endpoint = endpoint
        self._credentials = credentials
        self._has_name = not _is_ip_address(endpoint.host)
        self._mutex = threading.RLock()
        # The family of each address from the last successful lookup.
        self._families: dict[object, int] = {}
        self._lookup: _Lookup | None = None
        # When each address of the host last failed.
        self._address_failures: dict[object, float] = {}

    @property
    def has_blocking_handshake(self) -> bool:
        """Whether the TLS handshake is a single step, which a caller could not leave to another thread."""
        return self.endpoint.scheme == "https" and _verifies_in_wrap_socket(self._credentials.latest_tls_context)

    def dial(self, handshake: Handshake, *, is_renewal: bool = False) -> Dial:
        """The dial of a renewal waits for other threads as little as possible."""
        return Dial(handshake, self._connect(handshake, is_renewal=is_renewal))

    def avoid(self, address: object) -> None:
        with self._mutex:
            self._address_failures[address] = now()

    def _connect(self, handshake: Handshake, *, is_renewal: bool) -> Steps[Connection]:
        """Opens a connection, and prefers the address that has gone longest without a failure."""
        # Other calls look up even an IP address. Without that delay, a burst opened up to a third more connections.
        if self._has_name or not is_renewal:
            yield from self._resolve(patience=handshake.patience / 4)
        elif not self._families:
            self._look_up()
        families = self._families
        with self._mutex:
            self._address_failures = {address: self._address_failures.get(address, -math.inf) for address in families}
            addresses = sorted(families, key=self._address_failures.__getitem__)
        failure = OSError("its name has no address")
        for address in addresses:
            handshake.address = address
            try:
                connected = yield from self._open(families[address], address, handshake)
                if self.endpoint.scheme == "https":
                    connected = yield from self._secure(connected, handshake.patience if is_renewal else None)
                return Connection(connected, self.endpoint, address)
            except OSError as error:
                self.avoid(address)
                failure = error
                if isinstance(error, TimeoutError):
                    break
        raise failure

    def _resolve(self, *, patience: float) -> Steps[None]:
        """Keeps the previous addresses if the lookup fails or is slow. A late result serves the next connection."""
        if self._families:
            # In a busy process, starting the thread can already take that long.
            until = time.monotonic() + patience
            if (lookup := self._lookup) is None or lookup.ended.is_set():
                lookup = self._lookup = self._start_lookup()
            lookup.ended.wait(until - time.monotonic())
            return
        lookup = self._start_lookup()
        if not lookup.ended.wait(patience):
            yield lookup.ended.wait
        if lookup.error is not None:
            raise lookup.error

    def _start_lookup(self) -> _Lookup:
        lookup = _Lookup(self._look_up)
        try:
            threading.Thread(target=lookup.run, name=f"holdfast {self.endpoint}", daemon=True).start()
        except RuntimeError:
            # The process has run out of threads, or is exiting.
            lookup.run()
        return lookup

    @delaying_forks()
    def _look_up(self) -> None:
        try:
            found = socket.getaddrinfo(self.endpoint.host, self.endpoint.port, type=socket.SOCK_STREAM)
            self._families = {address: family for family, *_, address in found}
        except OSError as error:
            if not self._families:
                raise
            logger.debug("the lookup of %s failed, so its last addresses stay in use: %s", self.endpoint, error)

    def _open(self, family: int, address: Any, handshake: Handshake) -> Steps[socket.socket]:
        with contextlib.ExitStack() as cleanup:
            opened = cleanup.enter_context(socket.socket(family))
            opened.setblocking(False)
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            began = now()
            try:
                opened.connect(address)
            except BlockingIOError:
                yield functools.partial(wait_until_writable, opened)
            if code := opened.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code))
            handshake.round_trip = now() - began
            cleanup.pop_all()
            return opened

    def _secure(self, opened: socket.socket, patience: float | None) -> Steps[socket.socket]:
        """Only a renewal has a `patience`."""
        with contextlib.ExitStack() as cleanup:
            cleanup.enter_context(opened)
            context = self._credentials.tls_context(timeout=None if patience is None else patience / 4)
            if _verifies_in_wrap_socket(context):
                opened.settimeout(_BLOCKING_HANDSHAKE_TIMEOUT)
                secured = self._wrap(opened, context, performs_handshake=True)
                cleanup.pop_all()
                return secured
            secured = self._wrap(opened, context, performs_handshake=False)
            cleanup.enter_context(secured)
            while wait := _continue_handshake(secured):
                yield wait
            cleanup.pop_all()
            return secured

    @delaying_forks()
    def _wrap(self, opened: socket.socket, context: ssl.SSLContext, *, performs_handshake: bool) -> ssl.SSLSocket:
        host = self.endpoint.host
        return context.wrap_socket(opened, server_hostname=host, do_handshake_on_connect=performs_handshake)


def _verifies_in_wrap_socket(context: ssl.SSLContext | None) -> bool:
    """Whether `wrap_socket` verifies the certificate, and must therefore perform the whole handshake."""
    return _HAS_NATIVE_VERIFIER and "truststore" in type(context).__module__


@delaying_forks()
def _continue_handshake(secured: ssl.SSLSocket) -> Wait | None:
    """Returns None once the TLS handshake is complete."""
    try:
        secured.do_handshake()
    except ssl.SSLWantReadError:
        return functools.partial(wait_until_readable, secured)
    except ssl.SSLWantWriteError:
        return functools.partial(wait_until_writable, secured)
    return None


def _is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
