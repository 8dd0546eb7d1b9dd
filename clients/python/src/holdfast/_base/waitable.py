"""A state that threads and event loops can wait for."""

import math
import threading
from collections.abc import Callable

from .clock import CLOCK_CHECK_INTERVAL, now


class Waitable:
    def __init__(self) -> None:
        # It is reentrant, so that a signal handler can close the client. Entering the condition instead is slower.
        self._state_mutex = threading.RLock()
        self._changed = threading.Condition(self._state_mutex)
        self._listeners: set[Callable[[], object]] = set()

    def wait_for(self, condition: Callable[[], bool], timeout: float = math.inf) -> bool:
        until = now() + timeout
        # After a fork the mutex may be held by a thread that no longer exists, so look before taking it.
        if condition():
            return True
        with self._state_mutex:
            while not condition():
                if now() >= until:
                    return False
                self._changed.wait(min(until - now(), self.next_check()))
        return True

    def next_check(self) -> float:
        """Returns how long a reader may sleep before it must read the clock again."""
        return CLOCK_CHECK_INTERVAL

    def add_listener(self, listener: Callable[[], object]) -> None:
        """Calls the listener after every change, on any thread, and possibly under the mutex."""
        self._listeners.add(listener)

    def remove_listener(self, listener: Callable[[], object]) -> None:
        self._listeners.discard(listener)

    def _notify(self) -> None:
        with self._state_mutex:
            self._changed.notify_all()
        for listener in list(self._listeners):
            listener()
