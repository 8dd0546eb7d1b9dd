"""Reads the notices of a node, and passes them on to the client's leases and calls.

A notice is only advice. It makes a lease renew or a call hedge earlier, and only a response or the deadline ends a
lease. So no failure of the stream is an error. `docs/reference/client-protocol.md` states the rules for all clients.
"""

import contextlib
import math
import os
import random
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

from .._base.background_thread import BackgroundThread
from .._base.cancellation import ProcessCancellation
from .._base.clock import CLOCK_CHECK_INTERVAL, measure_gil_wait, now
from .._connections.http import NETWORK_ERRORS
from .._connections.pool import Pool
from .._errors import logger
from .._settings.credential_reader import CredentialReader
from .event_parser import ServerEvent
from .listener import Listener
from .reachability import Reachability
from .routing import Router
from .stream_reader import EventStream, StreamReader, StreamRejected

_CONNECT_AFTER = 1.0
_DISCONNECT_AFTER = 30.0
_FIRST_NOTICE_TIMEOUT = 5.0
_BACKOFF_MIN = 4.0
_BACKOFF_MAX = 240.0
# A stream that has lasted this long was healthy, so the backoff starts over.
_STABLE_AFTER = 30.0
# How long a stream stays at a node that knows no leader, while calls succeed at another.
_LEADERLESS_MAX = 3.0
# The range of the random time after which a stream leaves the node to which the calls have moved.
_MOVE_AFTER = (5.0, 30.0)
# The same for a stream that has opened there. The other nodes may have failed only briefly, or be out of reach.
_RETRY_OTHERS_AFTER = (_BACKOFF_MAX / 4, _BACKOFF_MAX)
# A stream vouches for the cluster until its next heartbeat is overdue, and briefly beyond a failure or an election.
_HEARTBEAT_OVERDUE = 4.0
_DOUBT_AFTER = 1.0
_LATENESS_INTERVAL = 0.25
# A process is busy if a turn of the GIL takes this part of its shortest TTL. The monitor then sits out some turns.
_BUSY_TURN = 1 / 50
_SKIPPED_TURNS = 20
_ADVICE_INTERVAL = 0.25
# The renewals after the opening of a stream are spread out, to about fifty a second.
_OPENING_SPREAD = 0.25
_OPENING_SPREAD_PER_LEASE = 0.02


class Interest:
    """A wait or a lease, for which the client wants notices. It has no mutex, because all advice may be lost."""

    def __init__(self, *, ttl: float, wake: Callable[[], None], report_lateness: Callable[[], None]) -> None:
        """The monitor's threads call both functions. The second tells the listener if a renewal is late."""
        self.report_lateness = report_lateness
        self.ttl = ttl
        self.began_at = now()
        # The tokens or the session ID by which a notice names the lease. A wait has none.
        self.names: Collection[int | str] = ()
        # When the monitor advises a renewal.
        self.renew_at = math.inf
        self._wake = wake
        self._not_before = -math.inf

    def advise(self, delay: float) -> None:
        self.renew_at = min(self.renew_at, max(now() + delay, self._not_before))
        # The thread soon wakes up anyway, and waking thousands together would fill the GIL.
        if delay < CLOCK_CHECK_INTERVAL:
            self._wake()

    def begin_renewal(self) -> None:
        """Advice that arrives from now on causes another renewal, because this one may precede the revocation."""
        if now() >= self.renew_at:
            self._not_before = now() + _ADVICE_INTERVAL
        self.renew_at = math.inf


@dataclass
class _StreamState:
    stream: EventStream
    # Whether the client's calls went to the same node when the stream opened, so that there was no better one.
    began_beside_calls: bool
    opened_at: float = field(default_factory=now)
    leaderless_since: float = math.inf
    move_at: float = math.inf
    # When the next heartbeat is overdue. A monitor that is not reading cannot tell.
    silent_from: float = math.inf

    @property
    def pool(self) -> Pool:
        return self.stream.pool


class Monitor:
    def __init__(self, router: Router, credentials: CredentialReader, listener: Listener | None) -> None:
        self.reachability = Reachability(router, listener)
        # Until when the stream shows that the cluster is reachable, so that no probe needs to ask.
        self.vouches_until = now() + _DOUBT_AFTER
        # Whether notices may arrive, so that an attempt should be ready for them.
        self.has_started = False
        self.cancellation = ProcessCancellation(router.pid)
        self._router = router
        self._reader = StreamReader(router, credentials, self.cancellation, avoids_calls=True)
        self._thread = BackgroundThread("holdfast monitor")
        self._has_listener = listener is not None
        self._lateness_thread = BackgroundThread("holdfast late renewals")
        self._interests: set[Interest] = set()
        self._needed_at = -math.inf
        self._leader_url: str | None = None
        self._backoff = _BACKOFF_MIN
        self._backoff_began_at = math.inf
        self._retry_at = -math.inf
        self._open_stream: _StreamState | None = None
        # Unlike the backoff, this outlasts the end of an outage, because a full gateway looks like one.
        self._suspended_until = -math.inf

    # The side of the leases.

    @contextlib.contextmanager
    def following(self, interest: Interest) -> Iterator[None]:
        self._interests.add(interest)
        if self._has_listener:
            self._lateness_thread.run(self._report_late_renewals)
        try:
            yield
        finally:
            self._interests.discard(interest)
            if self.has_started and now() - interest.began_at >= _CONNECT_AFTER:
                self._needed_at = now()

    def start(self) -> None:
        """Says that a wait or a lease is not a short one. The monitor connects once one of them has lasted a second."""
        if not self.cancellation.is_canceled:
            self.has_started = True
            self._thread.run(self._serve)

    def yield_to_renewals(self) -> None:
        """Returns once the process is not busy. Each thread that waits for the GIL takes turns from the renewals."""
        while (ttl := min((each.ttl for each in self._interests.copy() if each.names), default=None)) is not None:
            turn = measure_gil_wait()
            if turn < _BUSY_TURN * ttl or self.cancellation.is_canceled:
                break
            self.cancellation.sleep(min(_SKIPPED_TURNS * turn, ttl))
        self.cancellation.check()

    def make_room_at(self, pool: Pool) -> None:
        """Ends a healthy stream at an endpoint where a renewal keeps failing.

        A gateway may limit the requests in progress, and an open stream occupies one of its slots.
        """
        state = self._open_stream
        if (
            state is not None
            and state.pool is pool
            and state.leaderless_since == math.inf
            and now() < state.silent_from
        ):
            self._suspended_until = now() + random.uniform(_BACKOFF_MAX / 4, _BACKOFF_MAX)
            state.stream.interrupt()

    def close(self) -> None:
        # A child process must not end the stream of its parent.
        if os.getpid() == self._router.pid:
            self.cancellation.cancel()

    def _report_late_renewals(self) -> None:
        """The thread of a late renewal is waiting for its response, and cannot do this."""
        while interests := self._interests.copy():
            for interest in interests:
                interest.report_lateness()
            self.cancellation.sleep(_LATENESS_INTERVAL)
            self.yield_to_renewals()

    # Keeping a stream open.

    def _serve(self) -> None:
        # The leader may fail before the stream opens.
        self._leader_url = self._router.leader_url
        while self._wait_until_due():
            try:
                self._follow_stream()
            except NETWORK_ERRORS as error:
                logger.debug("the notice stream from %s failed: %s", self._reader.endpoint, error)
                self.vouches_until = min(self.vouches_until, now() + _DOUBT_AFTER)
                if _is_rejection(error):
                    self._backoff = _BACKOFF_MAX
                self._back_off()
            finally:
                self._open_stream = None

    def _needed_from(self) -> float:
        """Returns when the oldest interest has lasted long enough, or infinity if there is none."""
        if self._has_listener:
            return -math.inf
        return min((interest.began_at for interest in self._interests.copy()), default=math.inf) + _CONNECT_AFTER

    def _wait_until_due(self) -> bool:
        """Returns False if the client needs no stream."""
        while (needed_from := self._needed_from()) < math.inf:
            self.yield_to_renewals()
            if self.reachability.recovered_at > self._backoff_began_at:
                former_retry_at = self._retry_at
                self._backoff = _BACKOFF_MIN
                self._back_off()
                self._retry_at = min(self._retry_at, former_retry_at)
            delay = max(needed_from, self._retry_at, self._suspended_until) - now()
            if delay <= 0:
                return True
            self.cancellation.sleep(min(delay, CLOCK_CHECK_INTERVAL))
        return False

    def _back_off(self) -> None:
        self._backoff_began_at = now()
        self._retry_at = now() + random.uniform(self._backoff / 4, self._backoff)
        self._backoff = min(2 * self._backoff, _BACKOFF_MAX)

    def _follow_stream(self) -> None:
        """Returns if the stream is no longer needed, or should move. Raises a network error if it has failed."""
        until = now() + _FIRST_NOTICE_TIMEOUT
        with self._reader.open("/v1/notices", timeout=_FIRST_NOTICE_TIMEOUT) as stream:
            notices = stream.read(until - now())
            state = _StreamState(stream, began_beside_calls=stream.pool is self._router.current)
            self._open_stream = state
            self._renew_all()
            while True:
                for notice in notices:
                    self._follow_notice(notice, state)
                self.vouches_until = min(now() + _HEARTBEAT_OVERDUE, state.leaderless_since + _DOUBT_AFTER)
                if now() - state.opened_at >= _STABLE_AFTER:
                    self._backoff = _BACKOFF_MIN
                    self._reader.forget_failures()
                self._check_isolation(state)
                if self._is_unneeded() or self._should_move(state):
                    return
                state.silent_from = math.inf
                self.yield_to_renewals()
                state.silent_from = now() + _HEARTBEAT_OVERDUE
                notices = stream.read()

    def _is_unneeded(self) -> bool:
        if self._needed_from() <= now():
            self._needed_at = now()
        return now() - self._needed_at >= _DISCONNECT_AFTER

    def _should_move(self, state: _StreamState) -> bool:
        """A stream at the node that the client calls would fail together with the calls."""
        if state.pool is not self._router.current or len(self._router.pools) == 1:
            state.move_at = math.inf
        elif state.move_at == math.inf:
            state.move_at = now() + random.uniform(*(_RETRY_OTHERS_AFTER if state.began_beside_calls else _MOVE_AFTER))
        return now() >= state.move_at

    def _check_isolation(self, state: _StreamState) -> None:
        endpoint, sent_at = self.reachability.latest_response
        if sent_at > state.leaderless_since + _LEADERLESS_MAX and endpoint != state.pool.endpoint:
            raise ConnectionAbortedError("its node knows no leader, although another serves calls")

    # Following the notices.

    def _follow_notice(self, notice: ServerEvent, state: _StreamState) -> None:
        match notice.data:
            case {"type": "renew", "tokens": list(tokens), "sessions": list(sessions)}:
                self._renew_named({name for name in tokens + sessions if isinstance(name, int | str)})
            case {"type": "leader", "leader": str(url)}:
                state.leaderless_since = math.inf
                self.reachability.record_success()
                self._follow_leader(url, state.pool)
            case {"type": "leader", "leader": None}:
                # This node alone may be cut off, so no call moves.
                state.leaderless_since = min(state.leaderless_since, now())
            case {"type": "dropped", "reason": "overloaded"}:
                raise _Shed("the node needs its connection")
            case {"type": "renew" | "leader"}:
                raise ValueError(f"a {notice.type} notice lacks a field")

    def _renew_all(self) -> None:
        """Notices are not replayed, so any lease may have been revoked while there was no stream."""
        leases = [interest for interest in self._interests.copy() if interest.names]
        spread = _OPENING_SPREAD + _OPENING_SPREAD_PER_LEASE * len(leases)
        for lease in leases:
            lease.advise(random.uniform(0, spread))

    def _renew_named(self, names: set[int | str]) -> None:
        for interest in self._interests.copy():
            if not names.isdisjoint(interest.names):
                interest.advise(0)

    def _follow_leader(self, url: str, stream_pool: Pool) -> None:
        former_url = self._leader_url or self._router.leader_url
        self._leader_url = url
        if former_url in (None, url):
            return
        former = self._router.pool_at(former_url)
        if former is None and self._router.current is not stream_pool and self._router.leader_url != url:
            # The client knows the nodes by other addresses. No response has named the successor yet, so its calls may
            # be at the former leader.
            former = self._router.current
        self._router.record_leader(url)
        if former is not None:
            former.ring_alarm()


class _Shed(ConnectionError):
    """A node has ended the stream because it is near a limit on connections."""


def _is_rejection(error: Exception) -> bool:
    """Whether the next attempt would probably fail in the same way, as at a node that lacks the route."""
    if isinstance(error, StreamRejected):
        return error.is_overloaded or (error.status < 500 and error.status != 421)
    return isinstance(error, _Shed)
