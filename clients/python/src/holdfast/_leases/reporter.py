"""Turns the life of one claim into events for the listener. The claim's mutex keeps them in order."""

import copy
import math
from collections.abc import Mapping

from .._base.clock import now
from .._calls.client_events import GrantEvent, LossEvent, Mode, ReleaseEvent, RenewalLateEvent
from .._calls.listener import Listener
from .._errors import LockLost


class Reporter:
    def __init__(self, listener: Listener) -> None:
        self._listener = listener
        self._began_at = now()
        # It is None before the grant and after its end.
        self._granted_at: float | None = None
        self._tokens: Mapping[str, int] = {}
        self._mode: Mode = "exclusive"
        # The deadline for which a late renewal was reported.
        self._late_deadline = -math.inf

    def report_grant(self, tokens: Mapping[str, int], mode: Mode, *, backoff: float) -> None:
        """`backoff` is the delay before the first attempt, which is not part of the wait."""
        self._granted_at = now()
        self._tokens = tokens
        self._mode = mode
        waited = max(0.0, self._granted_at - self._began_at - backoff)
        for lock, token in tokens.items():
            self._listener.publish(GrantEvent(lock, token, mode, waited))

    def report_late_renewal(self, *, deadline: float, session: str | None) -> None:
        if self._granted_at is None or deadline == self._late_deadline:
            return
        self._late_deadline = deadline
        if session is not None:
            self._listener.publish(late_session(session))
        for lock in self._tokens:
            self._listener.publish(RenewalLateEvent(lock, None, f"the renewal of lock {lock!r} is late"))

    def report_end(self, loss: LockLost | None) -> None:
        """Only the first call after the grant counts."""
        if self._granted_at is None:
            return
        held = now() - self._granted_at
        self._granted_at = None
        for lock, token in self._tokens.items():
            if loss is None:
                self._listener.publish(ReleaseEvent(lock, token, self._mode, held))
            else:
                cause = loss.ended_by or "unknown"
                self._listener.publish(LossEvent(lock, token, self._mode, held, copy.copy(loss), cause))


def late_session(session: str) -> RenewalLateEvent:
    return RenewalLateEvent(None, session, f"the renewal of session {session} is late")
