"""Queues the calls that wait for a connection, and decides how many handshakes may be in progress for them.

Each handshake makes a busy node slower, so the limit is low. Over a slow network, a low limit would cost a thousand
reconnecting waiters their queue positions. The limit therefore grows as long as more handshakes take no longer.
`docs/reference/client-protocol.md` states the rule for all clients.

A handshake costs as much CPU time as several calls, and in a busy process even the fastest one
is slow. While freed connections keep the queue moving, only the network's round trip justifies more than one at a time.
"""

import math
import threading
from collections import deque
from dataclasses import dataclass, field

from .._base.clock import CLOCK_CHECK_INTERVAL, now, waiting_check_interval
from .connector import Dial, Handshake
from .http import Connection

_LIMIT_MIN = 4
_LIMIT_MAX = 256
_JITTER = 0.02
# A lookup, TCP and TLS 1.2 need this many.
_ROUND_TRIPS = 4
# A queue counts as moving for this long after a call got a connection.
_MOVING = 0.25


@dataclass(eq=False)
class WaitingCall:
    is_urgent: bool
    # How long the call waits for a queue that does not move.
    patience: float
    # The call's deadline, which also ends the wait in a moving queue.
    until: float
    is_renewal: bool = False
    # The handshake that a renewal is performing in its own thread.
    dial: Dial | None = None
    arrived_at: float = field(default_factory=now)
    result: Connection | Exception | None = None
    is_first: bool = False
    has_taken_result: bool = False
    woken: threading.Event = field(default_factory=threading.Event)


class Dialer:
    """It does no I/O, and its pool's mutex protects every change."""

    def __init__(self) -> None:
        self.calls: deque[WaitingCall] = deque()
        self._counted: list[Handshake] = []
        self._limit = _LIMIT_MIN
        self._fastest = math.inf
        self._round_trip = math.inf
        self._moved_at = -math.inf
        self._reused_at = -math.inf

    def add(self, call: WaitingCall) -> None:
        # What an earlier burst has measured may no longer be true.
        if not self.calls and not self._counted:
            self._limit = _LIMIT_MIN
            self._fastest = math.inf
            self._round_trip = math.inf
        # The hung handshakes of more patient calls must not outlast this call's attempt, and block its retry too.
        if not self._is_moving():
            for handshake in self._counted:
                handshake.patience = min(handshake.patience, call.patience)
        call.is_first = not self.calls
        self.calls.append(call)

    def remove(self, call: WaitingCall) -> None:
        self.calls.remove(call)
        if call.is_first and self.calls:
            self.calls[0].is_first = True
            self.calls[0].woken.set()

    def offer(self, connection: Connection, *, to: WaitingCall | None = None) -> bool:
        """Gives the connection to a call of the queue, by default the first. Returns False if none waits."""
        if not self.calls:
            return False
        self._moved_at = now()
        if connection.has_completed_call:
            self._reused_at = self._moved_at
        self._wake(to or self.calls[0], connection)
        return True

    def fail_calls(self, error: Exception) -> None:
        """All calls leave a dead node together. If the queue moves, a load balancer still has working nodes."""
        is_moving = self._is_moving()
        while self.calls:
            self._wake(self.calls[0], error)
            if is_moving:
                break

    def deadline_of(self, call: WaitingCall) -> float:
        if call.is_urgent:
            return call.arrived_at + call.patience
        return max(call.arrived_at + call.patience, min(self._moved_at + call.patience, call.until))

    def next_check(self, call: WaitingCall) -> float:
        """Returns how long a call may sleep.

        Hundreds of calls that woke up together would fill the GIL for seconds. So the first call keeps the time for
        the queue, and wakes the next when it leaves. The others wake up only in time for their own deadlines.
        """
        left = self.deadline_of(call) - now()
        if call.is_first or call.is_urgent:
            return min(left, self._next_due_time() - now(), CLOCK_CHECK_INTERVAL)
        return min(max(left, (call.until - now()) / 2), waiting_check_interval(threads=len(self.calls)))

    def needs_attention(self) -> bool:
        """Whether a handshake should begin, or has become overdue."""
        return self._has_room() or self._next_due_time() <= now()

    def begin_handshake(self) -> Handshake | None:
        """Returns a handshake that the caller must perform, if another one is needed and allowed."""
        if not self._has_room():
            return None
        self._counted.append(Handshake(self.calls[0].patience))
        return self._counted[-1]

    def end_handshake(self, handshake: Handshake, *, has_succeeded: bool) -> None:
        if handshake not in self._counted:
            return
        self._counted.remove(handshake)
        duration = now() - handshake.began_at
        if has_succeeded:
            self._fastest = min(self._fastest, duration)
            self._round_trip = min(self._round_trip, handshake.round_trip)
        is_reusing = self._reused_at > handshake.began_at
        expected = _ROUND_TRIPS * self._round_trip if is_reusing else 2 * self._fastest
        if has_succeeded and duration <= expected + _JITTER:
            self._limit = min(self._limit + 1, _LIMIT_MAX)
        else:
            self._limit = max(self._limit - 1, 1 if is_reusing else _LIMIT_MIN)

    def drop_overdue(self) -> list[Handshake]:
        """Stops counting the overdue handshakes, and returns them."""
        moment = now()
        overdue = [each for each in self._counted if each.due_at <= moment]
        for handshake in overdue:
            self.end_handshake(handshake, has_succeeded=False)
        return overdue

    def _is_moving(self) -> bool:
        return now() - self._moved_at < _MOVING

    def _has_room(self) -> bool:
        return len(self._counted) < min(self._limit, len(self.calls))

    def _next_due_time(self) -> float:
        return next((oldest.due_at for oldest in self._counted), math.inf)

    def _wake(self, call: WaitingCall, result: Connection | Exception) -> None:
        self.remove(call)
        call.result = result
        call.woken.set()
