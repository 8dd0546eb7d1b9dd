"""What the tests of sessions share. They need the `clock` fixture."""

import holdfast

from .clock import Clock
from .nodes import Operator
from .waiting import until

# That of the fixtures `client` and `async_client`.
TTL = 600


def renew(session: holdfast.Session | holdfast.AsyncSession, clock: Clock) -> None:
    """Makes a renewal due, and waits until it has extended the session."""
    lease = session._session.lease
    deadline = lease.deadline
    clock.advance(TTL / 2)
    until(lambda: lease.deadline > deadline)


def is_open(operator: Operator, session: holdfast.Session | holdfast.AsyncSession) -> bool:
    status, _ = operator.call("GET", f"/v1/sessions/{session.id}")
    return status == 200
