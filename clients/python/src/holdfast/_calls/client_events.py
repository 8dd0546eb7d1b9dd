"""The events that a client passes to its listener. Durations are in seconds."""

from dataclasses import dataclass
from typing import Literal

from .._errors import LockLost

type Mode = Literal["exclusive", "shared", "permits"]


@dataclass(frozen=True)
class GrantEvent:
    """The application has received a lock. Exactly one `ReleaseEvent` or `LossEvent` follows."""

    lock: str
    token: int
    mode: Mode
    waited: float
    """The time since the acquire began, including retries."""


@dataclass(frozen=True)
class ReleaseEvent:
    """A grant has ended without a loss, even if no node has confirmed its release."""

    lock: str
    token: int
    mode: Mode
    held: float


@dataclass(frozen=True)
class LossEvent:
    """A grant was lost. A revoked one is reported when its work has stopped."""

    lock: str
    token: int
    mode: Mode
    held: float
    error: LockLost
    ended_by: str
    """A cause such as `revoked` or `broken`. It is `unknown` if no node has reported one, as at the deadline."""


@dataclass(frozen=True)
class RenewalLateEvent:
    """Less than a third of the TTL is left of a lock or a session, which is still held."""

    lock: str | None
    session: str | None
    message: str


@dataclass(frozen=True)
class UnreachableEvent:
    """No node has been usable for three seconds."""

    message: str


@dataclass(frozen=True)
class RecoveredEvent:
    """The outage has ended."""

    message: str


type ClientEvent = GrantEvent | ReleaseEvent | LossEvent | RenewalLateEvent | UnreachableEvent | RecoveredEvent
"""Later releases may add further classes."""
