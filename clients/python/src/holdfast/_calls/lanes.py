"""Limits how many calls of one kind a client has in flight.

Without a limit, every renewal that falls due during a leader election would open a connection, and thousands of TLS
handshakes would then compete for the GIL.
"""

import contextlib
import threading
from collections.abc import Iterator
from typing import Literal

from .._base.cancellation import Cancellation
from .._base.clock import now, waiting_check_interval
from .._errors import Unavailable

type LaneName = Literal["renew", "release"]

_CALLS_MAX = 32
# The calls ahead may be slow or hang, so more calls may go once they have used half of their time.
_LATE_CALLS_MAX = 96


class _Ticket:
    # Only a call that has to wait gets an event. It is set when the call has a slot, or is canceled.
    woken: threading.Event | None = None


class _Slots:
    """A queue whose first calls have a slot. It has no mutex, because hundreds of threads would form a convoy at it."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._queue: list[_Ticket] = []

    def wait(self, ticket: _Ticket, until: float, cancellation: Cancellation) -> bool:
        """Returns False if the call has no slot at the time `until`. In either case, it must `leave` afterward."""
        self._queue.append(ticket)
        if len(self._queue) <= self._count:
            return True
        ticket.woken = threading.Event()
        while ticket not in self._queue[: self._count]:
            left = until - now()
            if left <= 0:
                return False
            cancellation.wait(ticket.woken, min(left, waiting_check_interval(threads=len(self._queue) - self._count)))
        return True

    def leave(self, ticket: _Ticket) -> None:
        # An interrupt may have come before the ticket was queued.
        with contextlib.suppress(ValueError):
            self._queue.remove(ticket)
        # Several calls can leave at once, so more than one may have moved up.
        for admitted in self._queue[: self._count]:
            if admitted.woken is not None and not admitted.woken.is_set():
                admitted.woken.set()


class Lane:
    """Admits calls in the order of their arrival."""

    def __init__(self, calls_max: int = _CALLS_MAX) -> None:
        self._slots = _Slots(calls_max)
        self._late_slots = _Slots(_LATE_CALLS_MAX)

    @contextlib.contextmanager
    def entered(self, until: float, cancellation: Cancellation) -> Iterator[None]:
        """Waits for a slot. Raises Unavailable if there is none before the time `until`."""
        for slots, limit in (self._slots, (now() + until) / 2), (self._late_slots, until):
            ticket = _Ticket()
            try:
                if slots.wait(ticket, limit, cancellation):
                    yield
                    return
            finally:
                slots.leave(ticket)
        raise Unavailable("unreachable", "no node completed the client's earlier calls in time")
