"""How long a grant is valid, on the client's clock."""

import math

from .._base.clock import now
from .._base.json_object import Json
from .._calls.request import Response
from .._errors import LockLost


def deadline_in(response: Response) -> float:
    """Returns the deadline that a response grants. It counts from the moment when the call was sent."""
    return float(response.sent_at + response.body["validForMs"] / 1000)


def effective_ttl(fields: Json) -> float:
    return float(min(fields["ttlMs"], fields.get("maxHoldMs", math.inf)) / 1000)


def safety_margin(ttl: float) -> float:
    """Returns how long before its deadline the work must stop."""
    return min(1.0, max(0.05, ttl / 20))


class Lease:
    def __init__(self, fields: Json) -> None:
        self.ttl = effective_ttl(fields)
        self.margin = safety_margin(self.ttl)
        self.deadline = math.inf
        # The end of the maximum hold time, beyond which no renewal moves the deadline.
        self.hold_limit = math.inf
        # Why the latest renewal failed, if it did.
        self.renewal_failure: str | None = None

    @property
    def stop_at(self) -> float:
        """The time at which the work must stop."""
        return self.deadline - self.margin

    @property
    def late_at(self) -> float:
        """The time from which a renewal counts as late. At the maximum hold time, none can help."""
        return math.inf if self._is_at_hold_limit() else self.deadline - self.ttl / 3

    def extend(self, deadline: float) -> None:
        self.deadline = min(self.hold_limit, deadline)
        self.renewal_failure = None

    def expiry(self) -> LockLost | None:
        """Returns why the lease has run out, or None while it is valid."""
        if now() < self.stop_at:
            return None
        if self._is_at_hold_limit():
            return LockLost("it reached its maximum hold time", {"endedBy": "max_hold"})
        cause = f" ({self.renewal_failure})" if self.renewal_failure else ""
        return LockLost(f"its lease was not renewed in time{cause}")

    def _is_at_hold_limit(self) -> bool:
        return self.hold_limit - self.deadline < self.margin


class MemberLease(Lease):
    """The lease of a lock in a session. It ends with that of the session, or at an earlier deadline of its own."""

    def __init__(self, fields: Json, *, session: Lease) -> None:
        self._session = session
        super().__init__(fields | {"ttlMs": session.ttl * 1000})

    @property
    def deadline(self) -> float:
        return min(self._own_deadline, self._session.deadline)

    @deadline.setter
    def deadline(self, deadline: float) -> None:
        self._own_deadline = deadline

    @property
    def stop_at(self) -> float:
        return min(self._own_deadline - self.margin, self._session.stop_at)
