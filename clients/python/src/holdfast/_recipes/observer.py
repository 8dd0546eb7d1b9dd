"""Follows the leader of an election.

Events only say when to read the lock again. A slow consumer or a broken stream therefore skips to the current leader,
and there is no state to resume. Behind a gateway that blocks the stream, the observer polls.
"""

import contextlib
import logging
import math
from collections.abc import Generator
from dataclasses import dataclass
from typing import Any

from .._base.cancellation import Cancellation
from .._base.json_object import Json
from .._calls.routing import Router
from .._calls.stream_reader import SILENCE_MAX, StreamReader, StreamRejected
from .._calls.transport import Transport
from .._connections.http import NETWORK_ERRORS
from .._errors import AccessDenied, logger
from .inspection import read_request
from .subscriptions import KeyWait, ending_with_client, events_path, reconnect_delay

_UNRELATED_EVENTS = ("progress", "queued", "left", "reset", "dropped")


@dataclass(frozen=True)
class Leader:
    """The current leader of an election."""

    token: int
    owner: str | None
    value: Any


def leader_in(lock: Json) -> Leader | None:
    for holder in lock["holders"]:
        # A lock in cooldown has no leader.
        if holder["mode"] != "resting":
            return Leader(holder["token"], holder["owner"], (holder["metadata"] or {}).get("value"))
    return None


def leaders(transport: Transport, name: str, cancellation: Cancellation) -> Generator[Leader | None]:
    """Yields the current leader and each change, until it is canceled."""
    request = read_request(name)
    reader = StreamReader(transport.router, transport.credentials, cancellation)
    key_wait = KeyWait(transport.credentials, f"the observer of {name!r}")
    previous: object = object()
    with ending_with_client(), contextlib.closing(_cues(transport.router, reader, name, cancellation)) as cues:
        for _ in cues:
            reader.check()
            try:
                leader = leader_in(transport.call(request, until=math.inf, cancellation=cancellation).body)
            except AccessDenied as denial:
                key_wait.survive(denial)
                continue
            key_wait.record_success()
            if leader != previous:
                previous = leader
                yield leader


def _cues(router: Router, reader: StreamReader, name: str, cancellation: Cancellation) -> Generator[None]:
    """Yields whenever the leader may have changed."""
    path = events_path({"lock": name, "state": "false"})
    failures = 0
    while True:
        # This read also finds out whether the key is denied.
        yield
        try:
            with reader.open(path, timeout=SILENCE_MAX) as stream:
                while True:
                    events = stream.read()
                    failures = 0
                    reader.forget_failures()
                    if any(event.type not in _UNRELATED_EVENTS for event in events) or router.claim_refresh():
                        yield
        except NETWORK_ERRORS as error:
            is_blocked = isinstance(error, StreamRejected) and error.problem is None and error.status < 500
            level = logging.WARNING if is_blocked and failures == 0 else logging.DEBUG
            logger.log(level, "the event stream from %s failed: %s", reader.endpoint, error)
        failures += 1
        cancellation.sleep(reconnect_delay(failures))
