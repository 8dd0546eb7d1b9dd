"""Reads a client's credential files in another thread, because a read on a lost network mount never returns.

A stuck call would miss its deadline, and a stuck worker could not end a drain. So calls wait only briefly, and then use
the previous result. They share the read that is in progress, which therefore occupies one thread however long it hangs.
"""

import math
import ssl
import threading
import time
from collections.abc import Callable

from .._base.clock import CLOCK_CHECK_INTERVAL
from .._base.thread_cache import ThreadCache, are_threads_greenlets
from .._errors import logger
from .credentials import Credentials

# How many intervals a call waits, with and without a previous result. A pause of the process uses up only one.
_WAITS = 2
_FIRST_WAITS = 10


class CredentialReader:
    """The credentials as the calls of one process use them."""

    def __init__(self, credentials: Credentials, threads: ThreadCache) -> None:
        initial = credentials.initial_headers
        self.has_headers = bool(initial)
        self.has_header_files = credentials.has_header_files
        self._credentials = credentials
        self._headers = _Reader("key or headers file", credentials.headers, threads, previous=initial)
        self._context = _Reader("CA or certificate file", credentials.tls_context, threads, previous=None)

    def headers(self, *, timeout: float | None = None) -> dict[str, str]:
        if not self.has_header_files:
            return self._credentials.initial_headers
        return self._headers.read(timeout)

    def headers_as_of(self, moment: float, *, timeout: float) -> dict[str, str] | None:
        """Returns the result of a read that began at the `time.monotonic()` given or later, or None after a timeout."""
        if not self.has_header_files:
            return self._credentials.initial_headers
        return self._headers.read_since(moment, timeout=timeout)

    @property
    def latest_tls_context(self) -> ssl.SSLContext | None:
        return self._context.value

    def tls_context(self, *, timeout: float | None = None) -> ssl.SSLContext:
        # The system's CAs are loaded only once, so a renewal needs no read, unless gevent has replaced the class.
        previous = self.latest_tls_context
        if timeout is not None and not self._credentials.has_tls_files and type(previous) is ssl.SSLContext:
            return previous
        return self._context.read(timeout)


class _Read:
    def __init__(self) -> None:
        self.began_at = time.monotonic()
        self.ended = threading.Event()
        self.error: Exception | None = None
        self.is_overdue = False


class _Reader[T]:
    """It has no mutex, because a signal handler may use the client. A race only starts an additional read."""

    def __init__(self, description: str, load: Callable[[], T], threads: ThreadCache, *, previous: T | None) -> None:
        self._description = description
        self._load = load
        self._threads = threads
        self.value = previous
        # When the read that returned the value began.
        self._value_as_of = -math.inf
        self._current: _Read | None = None

    def read(self, timeout: float | None) -> T:
        """Raises TimeoutError if the read hangs and there is no previous result.

        A renewal gives a `timeout`, which includes the time that it waits for the GIL. It uses the previous result
        after that, and leaves the warning to a later call that finds the same read still in progress.
        """
        # A read blocks all greenlets, whichever of them makes it.
        if are_threads_greenlets():
            return self._load()
        began = time.monotonic()
        read = self._current or self._start()
        is_recent = began - read.began_at < _WAITS * CLOCK_CHECK_INTERVAL
        if timeout is not None and is_recent and self.value is not None:
            read.ended.wait(began + timeout - time.monotonic())
        elif not read.is_overdue:
            self._wait(read)
        if read.error is not None:
            raise read.error
        if self.value is None:
            raise TimeoutError(f"a read of the {self._description} hangs")
        return self.value

    def read_since(self, moment: float, *, timeout: float) -> T | None:
        if are_threads_greenlets():
            return self._load()
        until = time.monotonic() + timeout
        # The read that is in progress may have opened a file before it was replaced.
        while self._value_as_of < moment:
            read = self._current or self._start()
            if not read.ended.wait(until - time.monotonic()):
                return None
            if read.error is not None:
                raise read.error
        return self.value

    def _start(self) -> _Read:
        read = _Read()
        try:
            self._current = read
            self._threads.run(lambda: self._run(read), name="holdfast credentials")
        except RuntimeError:
            # The process has run out of threads, or is exiting.
            self._run(read)
        except BaseException:
            # After Ctrl-C, later calls must not wait for a read that has never started.
            self._current = None
            raise
        return read

    def _run(self, read: _Read) -> None:
        try:
            self.value = self._load()
            self._value_as_of = read.began_at
        except Exception as error:
            read.error = error
        finally:
            self._current = None
            read.ended.set()

    def _wait(self, read: _Read) -> None:
        for _ in range(_FIRST_WAITS if self.value is None else _WAITS):
            if read.ended.wait(CLOCK_CHECK_INTERVAL) or read.is_overdue:
                return
        read.is_overdue = True
        logger.warning(
            "a read of the %s is late: either the process is overloaded, or the file should be on a local disk",
            self._description,
        )
