"""Streams the events of a lock or a prefix, and resumes after the last one at any node.

`docs/reference/client-protocol.md` states the rules for all clients.
"""

import contextlib
import itertools
import math
import time
from collections.abc import Callable, Generator, Iterator, Mapping, Set
from dataclasses import dataclass, field

from .._base.cancellation import Cancellation
from .._base.clock import now
from .._base.json_object import Json
from .._calls.diagnosis import describe_error
from .._calls.event_parser import ServerEvent
from .._calls.request import is_denial
from .._calls.stream_reader import SILENCE_MAX, StreamReader, StreamRejected
from .._calls.transport import Transport
from .._connections.http import NETWORK_ERRORS
from .._errors import logger, rejection
from .._settings.endpoints import Endpoint
from .._settings.names import checked_name, checked_prefix
from .inspection import Holder, Waiter, holder_from, waiter_from
from .subscriptions import KeyWait, ending_with_client, events_path, reconnect_delay

_HOLDER_EVENTS = ("held", "granted", "changed", "revoked", "released", "expired", "broken", "resting", "rested")
_WAITER_EVENTS = ("waiting", "queued", "left")
_ID_LENGTH_MAX = 256
# The time for a node to begin a stream. It grows with each failure, in case all nodes are slow.
_OPEN_TIMEOUT = 2.0
_WARN_AFTER = 15.0
_REREAD_WAIT = 1.0


@dataclass(frozen=True)
class WatchEvent:
    """An event of a watch. `reset` and `synced` have only a `type` and an `id`."""

    type: str
    """Such as `granted` or `released`. After `reset`, discard your state. At `synced`, the watch has caught up."""
    id: str | None
    """A cursor for `after`, valid at every node. It is None from `reset` until `synced`."""
    lock: str | None = None
    queue_length: int | None = None
    """The number of waiters after the event."""
    holder: Holder | None = None
    waiter: Waiter | None = None
    ended_by: str | None = None
    """How the grant has ended, if it has."""
    reason: str | None = None
    """The reason that was given for revoking or breaking the lock."""


def watch_query(name: str | None, prefix: str | None, *, after: str | None, state: bool) -> dict[str, str]:
    """Checks the arguments of `watch`."""
    if name is not None and prefix is None:
        query = {"lock": checked_name(name)}
    elif prefix is not None and name is None:
        query = {"prefix": checked_prefix(prefix)}
    else:
        raise TypeError("a watch or view needs either the name of a lock or a prefix")
    if not isinstance(after, str | None):
        raise TypeError(f"after must be the id of an event, not {after!r}")
    if after is not None:
        if not (after.isascii() and 0 < len(after) <= _ID_LENGTH_MAX):
            raise ValueError(f"after must be the id of an event, not {after[:80]!r}")
        query["after"] = after
    return query | {"state": "true" if state else "false"}


class Watch:
    def __init__(self, transport: Transport, query: Mapping[str, str], cancellation: Cancellation) -> None:
        self.cancellation = cancellation
        self._transport = transport
        self._query = dict(query)
        self._cursor = self._query.pop("after", None)
        # The name of the lock, or the prefix.
        self.selection = query.get("lock", query.get("prefix"))
        self._subject = f"the watch of {self.selection!r}"
        self._reader = StreamReader(transport.router, transport.credentials, cancellation, may_switch_clusters=True)
        self._key_wait = KeyWait(transport.credentials, self._subject)
        self._denials: _Denials | None = None
        self._failures = 0
        # When the current interruption gets its warning. It is None while the stream works.
        self._warn_at: float | None = None

    def events(self) -> Generator[WatchEvent]:
        """Ends when it is canceled. Raises the error if the cluster rejects the watch."""
        with contextlib.closing(self.batches()) as batches:
            for batch in batches:
                yield from self.while_open(batch)

    def batches(self, *, on_interruption: Callable[[], None] = lambda: None) -> Generator[list[WatchEvent]]:
        """Like `events`, but yields together the events that have arrived together."""
        with ending_with_client():
            while True:
                try:
                    yield from self._read_stream()
                except NETWORK_ERRORS as error:
                    self._reader.check()
                    on_interruption()
                    self._survive(error)
                self._failures += 1
                self.cancellation.sleep(reconnect_delay(self._failures))

    def while_open(self, batch: list[WatchEvent]) -> Iterator[WatchEvent]:
        return itertools.takewhile(lambda _event: not self.cancellation.is_canceled, batch)

    def _read_stream(self) -> Generator[list[WatchEvent]]:
        path = events_path(self._query if self._cursor is None else self._query | {"after": self._cursor})
        with self._reader.open(path, timeout=min(_OPEN_TIMEOUT * (1 + self._failures), SILENCE_MAX)) as stream:
            while True:
                received = stream.read()
                events = [event for event in map(_convert, received) if event is not None]
                self._cursor = received[-1].id
                self._transport.refresh_members()
                if events:
                    self._record_success()
                    yield events
                if received[-1].type == "dropped":
                    raise ConnectionAbortedError("the node has dropped the stream")

    def _record_success(self) -> None:
        if self._warn_at == math.inf:
            logger.info("%s has resumed", self._subject)
        self._warn_at = None
        self._failures = 0
        self._denials = None
        self._key_wait.record_success()
        self._reader.forget_failures()

    def _survive(self, error: Exception) -> None:
        """Raises the error that ends the watch, if this failure is one or confirms one."""
        endpoint = self._reader.endpoint
        if isinstance(error, StreamRejected) and error.problem is not None and error.status < 500:
            self._follow_rejection(error.problem)
        else:
            self._report_interruption(f"{endpoint}: {describe_error(error)}")
        if (denials := self._denials) is None:
            return
        if not isinstance(error, StreamRejected):
            denials.unreachable.add(endpoint)
        if denials.are_final(self._transport.router.pools.keys()):
            self._denials = None
            newest = self._transport.credentials.headers_as_of(denials.began_at, timeout=_REREAD_WAIT)
            if newest == denials.credentials:
                self._key_wait.survive(rejection(denials.problem))

    def _follow_rejection(self, problem: Json) -> None:
        if is_denial(problem):
            self._denials = self._denials or _Denials(problem, self._reader.sent_credentials)
            self._denials.endpoints.add(self._reader.endpoint)
        elif problem["code"] == "invalid_request" and problem.get("field") == "after" and self._key_wait.has_worked:
            # A node has issued the cursor, so the cluster was restored from a backup. The next stream has a `reset`.
            self._cursor = None
        else:
            raise rejection(problem) from None

    def _report_interruption(self, cause: str) -> None:
        if self._warn_at is None:
            self._warn_at = now() + _WARN_AFTER
        if now() < self._warn_at:
            logger.debug("%s is interrupted (%s)", self._subject, cause)
        else:
            self._warn_at = math.inf
            logger.warning("%s is interrupted, and keeps trying (%s)", self._subject, cause)


@dataclass
class _Denials:
    """A node with an old access file denies a key that the others accept, so a denial needs a confirmation."""

    problem: Json
    credentials: Mapping[str, str] = field(repr=False)
    began_at: float = field(default_factory=time.monotonic)
    endpoints: set[Endpoint] = field(default_factory=set)
    unreachable: set[Endpoint] = field(default_factory=set)

    def are_final(self, known: Set[Endpoint]) -> bool:
        others = known - self.endpoints
        return len(self.endpoints) > len(others) or others <= self.unreachable


def _convert(event: ServerEvent) -> WatchEvent | None:
    """Returns None for a heartbeat, and for a type of a later release. Raises ValueError for a malformed event."""
    if event.type in ("reset", "synced"):
        return WatchEvent(event.type, event.id)
    if event.type not in _HOLDER_EVENTS + _WAITER_EVENTS:
        return None
    data = event.data
    try:
        holder = holder_from(data["holder"]) if event.type in _HOLDER_EVENTS else None
        waiter = waiter_from(data["waiter"]) if event.type in _WAITER_EVENTS else None
        return WatchEvent(
            event.type,
            event.id,
            data["lock"],
            data["queueLength"],
            holder,
            waiter,
            data.get("endedBy"),
            data.get("reason"),
        )
    except KeyError, TypeError, OverflowError:
        raise ValueError(f"a {event.type} event lacks a field") from None
