"""Lets hundreds of threads wait for the loss of their locks, without each of them waking up twice a second.

Every thread sleeps at most until its own lease ends. But timers do not count the time that the machine is suspended,
so the thread that has waited longest also reads the clock for the others.
"""

import os
import threading

from ._clock import CLOCK_CHECK_INTERVAL, now, waiting_check_interval
from ._request import Request

# The waits of each process, oldest first. There is no mutex, which a fork could leave locked.
_waits: dict[int, list["LossWait"]] = {}


class LossWait:
    def __init__(self, request: Request) -> None:
        self._request = request
        self._all = _waits.setdefault(os.getpid(), [])
        # Whether the thread wakes up often enough to read the clock for the others.
        self._is_alert = False

    def run(self, timeout: float) -> bool:
        """Returns True as soon as the work must stop, or False after the timeout."""
        if self._request.must_stop():
            return True
        until = now() + timeout
        try:
            self._all.append(self)
            # Waking others takes their mutexes, so it happens between waits, when this thread holds none.
            while not self._request.must_stop():
                if now() >= until:
                    return False
                self._sleep(until - now())
                if self._is_oldest() and not self._request.is_inherited():
                    self._wake_ending_waits()
            return True
        finally:
            self._leave()

    def _is_oldest(self) -> bool:
        return self._all[0] is self

    def _sleep(self, longest: float) -> None:
        def duration() -> float:
            # The main thread also handles signals.
            self._is_alert = self._is_oldest() or threading.get_ident() == threading.main_thread().ident
            interval = CLOCK_CHECK_INTERVAL if self._is_alert else waiting_check_interval(threads=len(self._all))
            return min(longest, interval, self._request.remaining())

        self._request.wait_for_change(duration)

    def _wake_ending_waits(self) -> None:
        soon = now() + CLOCK_CHECK_INTERVAL
        for other in self._all[1:]:
            if other._request.lease.stop_at <= soon:
                other._request.wake_readers()

    def _leave(self) -> None:
        if self in self._all:
            self._all.remove(self)
        # After a fork, the mutex may belong to a thread that no longer exists.
        for oldest in self._all[:1]:
            if not oldest._is_alert and not oldest._request.is_inherited():
                oldest._request.wake_readers()
