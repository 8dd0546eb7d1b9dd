"""Limits how many renewals, or releases, a client has in flight.

Without a limit, every renewal that falls due during a leader election would open a connection, and thousands of TLS
handshakes would then compete for the GIL.
"""

import contextlib
import threading
from collections.abc import Iterator
from typing import Literal

from .._base.cancellation import Cancellation
from .._base.clock import check_interval, now
from .._errors import Unavailable

type LaneName = Literal["renew", "release"]

_CALLS_MAX = 32
# The calls ahead may be slow or hang, so more calls may go once they have used half of their time.
_LATE_CALLS_MAX = 96


class Lane:
    def __init__(self) -> None:
        self._slots = threading.Semaphore(_CALLS_MAX)
        self._late_slots = threading.Semaphore(_LATE_CALLS_MAX)
        self._waiting: set[object] = set()

    @contextlib.contextmanager
    def entered(self, until: float, cancellation: Cancellation) -> Iterator[None]:
        """Waits for a slot. Raises Unavailable if there is none before the time `until`."""
        for slots, limit in (self._slots, (now() + until) / 2), (self._late_slots, until):
            if slots.acquire(blocking=False) or self._wait(slots, limit, cancellation):
                break
        else:
            raise Unavailable("unreachable", "no node completed the client's earlier calls in time")
        try:
            yield
        finally:
            slots.release()

    def _wait(self, slots: threading.Semaphore, until: float, cancellation: Cancellation) -> bool:
        self._waiting.add(waiter := object())
        try:
            while (left := until - now()) > 0:
                cancellation.check()
                if slots.acquire(timeout=min(left, check_interval(threads=len(self._waiting)))):
                    return True
            return False
        finally:
            self._waiting.discard(waiter)
