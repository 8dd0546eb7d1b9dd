"""Passes events to the application's listener in a thread of its own, so that it cannot delay a renewal or a caller."""

import inspect
import os
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable

from .._base.background_thread import BackgroundThread
from .._base.cancellation import ProcessCancellation
from .._base.clock import now
from .._base.thread_cache import are_threads_greenlets
from .._base.waitable import Waitable
from .._errors import logger
from .client_events import ClientEvent

type ListenerFunction = Callable[[ClientEvent], object]

_QUEUE_MAX = 10_000
# How long the thread waits for another event before it ends.
_IDLE_LIMIT = 1.0
# How long a closing client or an exiting process waits for the remaining events.
CATCH_UP_WAIT = 1.0

_listeners: weakref.WeakSet[Listener] = weakref.WeakSet()


def check_listener(listener: object) -> None:
    if listener is not None and (not callable(listener) or inspect.iscoroutinefunction(listener)):
        raise TypeError(f"listener must be a plain function that takes an event, not {listener!r}")


def wait_for_listeners() -> None:
    """Lets the listeners of all clients in this process catch up, because their threads end with the process."""
    until = now() + CATCH_UP_WAIT
    for listener in _listeners.copy():
        if listener.pid == os.getpid():
            listener.wait_for(listener.has_caught_up, until - now())


class Listener(Waitable):
    def __init__(self, function: ListenerFunction) -> None:
        super().__init__()
        self._function = function
        # An event stays here until the function has returned.
        self._queue: deque[ClientEvent] = deque()
        self._is_overflowing = False
        self._thread = BackgroundThread("holdfast listener")
        self._delivering_thread: threading.Thread | None = None
        self.pid = os.getpid()
        self._cancellation = ProcessCancellation(self.pid)
        _listeners.add(self)

    def publish(self, event: ClientEvent) -> None:
        """Any thread may call it, also under a mutex."""
        if len(self._queue) < _QUEUE_MAX:
            self._queue.append(event)
            self._cancellation.wake()
        elif not self._is_overflowing:
            self._is_overflowing = True
            logger.warning("the listener is %d events behind, so further events are dropped", _QUEUE_MAX)
        self._thread.run(self._deliver_until_idle)

    def has_caught_up(self) -> bool:
        """It is also true for the listener itself, which would wait for its own return."""
        return not self._queue or threading.current_thread() is self._delivering_thread

    def _deliver_until_idle(self) -> None:
        self._delivering_thread = threading.current_thread()
        while self._queue:
            while self._queue:
                self._deliver_next()
            self._is_overflowing = False
            self._notify()
            # A greenlet runs only while its native thread yields to it, so an idle one could block all later events.
            idle_until = time.monotonic() + (0 if are_threads_greenlets() else _IDLE_LIMIT)
            while not self._queue and time.monotonic() < idle_until:
                self._cancellation.sleep(idle_until - time.monotonic())

    def _deliver_next(self) -> None:
        # Under gevent, this thread survives a fork, and would repeat the parent's events.
        self._cancellation.check()
        try:
            self._function(self._queue[0])
        except Exception, SystemExit:
            logger.exception("the listener failed")
        finally:
            self._queue.popleft()
