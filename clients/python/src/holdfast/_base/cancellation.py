"""Lets one thread end the calls and waits of another."""

import contextlib
import os
import socket
import threading
from collections.abc import Iterator

from .._errors import ClientClosed


class Cancellation:
    """Lets one thread end the call or the sleep of another. The canceled call raises ClientClosed."""

    def __init__(self) -> None:
        self.is_canceled = False
        self._is_woken = False
        # Each sleeper blocks on a lock of its own. An `Event` stays locked if a signal handler raises inside `set`.
        self._sleepers: list[threading.Lock] = []
        self._sockets: list[socket.socket] = []
        self._waits: list[threading.Event] = []

    def cancel(self) -> None:
        self.is_canceled = True
        self.wake()
        for event in list(self._waits):
            event.set()
        for in_use in list(self._sockets):
            with contextlib.suppress(OSError):
                shut_down(in_use)

    def wake(self) -> None:
        """Ends the current sleep early, or else the next one, and cancels nothing."""
        self._is_woken = True
        for sleeper in list(self._sleepers):
            # An earlier call may have released it.
            with contextlib.suppress(RuntimeError):
                sleeper.release()

    def sleep(self, duration: float) -> None:
        sleeper = threading.Lock()
        sleeper.acquire()
        self._sleepers.append(sleeper)
        try:
            if not (self.is_canceled or self._is_woken) and duration > 0:
                sleeper.acquire(timeout=duration)
        finally:
            self._is_woken = False
            self._sleepers.remove(sleeper)

    def check(self) -> None:
        if self.is_canceled:
            raise ClientClosed

    def wait(self, event: threading.Event, timeout: float) -> None:
        """Waits for an event that only the caller waits for."""
        self._waits.append(event)
        try:
            self.check()
            event.wait(max(0, timeout))
            self.check()
        finally:
            self._waits.remove(event)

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


def shut_down(connected: socket.socket) -> None:
    """Ends the connection for all threads and processes that have its socket."""
    if isinstance(connected, socket.SocketType):
        # SSLSocket.shutdown would also discard the TLS state, which the other thread is using.
        socket.SocketType.shutdown(connected, socket.SHUT_RDWR)
    else:
        # A plain socket of eventlet only wraps one.
        connected.shutdown(socket.SHUT_RDWR)
