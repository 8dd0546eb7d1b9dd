"""A daemon thread that runs only while it has something to do."""

import contextlib
import contextvars
import threading
from collections.abc import Callable

from .._errors import ClientClosed
from .cancellation import Forked
from .thread_cache import staying_after_fork


class BackgroundThread:
    """It never blocks on a mutex, so a signal handler or a renewal can start it."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._is_requested = False
        self._running = threading.Lock()

    def run(self, function: Callable[[], object]) -> None:
        """Calls the function in the thread. If a call is in progress, that one is repeated after it has returned."""
        self._is_requested = True
        if self._running.locked():
            return
        # The thread outlives its cause, and must not count as part of that block or web request.
        thread = threading.Thread(
            target=self._serve, args=(function,), name=self._name, daemon=True, context=contextvars.Context()
        )
        # If the process has run out of threads, the next request tries again.
        with contextlib.suppress(RuntimeError):
            thread.start()

    def _serve(self, function: Callable[[], object]) -> None:
        with staying_after_fork(), contextlib.suppress(ClientClosed, Forked):
            while self._is_requested and self._running.acquire(blocking=False):
                try:
                    self._is_requested = False
                    function()
                finally:
                    self._running.release()
