"""Reads server-sent events for watches, observers and notices.

A stream has a connection of its own, and chooses its own node, so its failure moves no call. The socket is read only
when the consumer asks for events, so a slow consumer fills the node's buffers and not the client's memory.

Streams go to nodes that calls do not use. If another cluster has taken over the address of such a node, a switch to
that cluster would end the leases that the other nodes still renew. So only a watch, which may be the client's only
activity, can cause a switch, and only after it has failed at all endpoints.
"""

import contextlib
import math
import os
import random
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from .._base.cancellation import Cancellation, Forked, shut_down
from .._base.clock import now
from .._connections.dialer import WaitingCall
from .._connections.http import NETWORK_ERRORS, Connection, HttpResponse
from .._connections.pool import Pool
from .._connections.readiness import wait_until_readable
from .._connections.streamed_response import StreamedResponse
from .._errors import rejection
from .._settings.credential_reader import CredentialReader
from .._settings.endpoints import Endpoint
from .diagnosis import describe_foreign
from .event_parser import EventParser, ServerEvent
from .request import OWN_HEADERS, parse_problem
from .routing import Router

# An idle stream has a heartbeat every three seconds.
SILENCE_MAX = 10.0
_CONNECT_TIMEOUT = 2.0
# A node at which a call has failed is the last choice for this long.
_SKIP_FAILED = 30.0
_PROBLEM_BYTES_MAX = 64 << 10


class StreamRejected(ValueError):
    """A node or a gateway has responded with something other than a stream. It counts as a network error."""

    def __init__(self, reply: HttpResponse, endpoint: Endpoint, path: str) -> None:
        self.status = reply.status
        self.endpoint = endpoint
        # It is None unless the response is from a node.
        self.problem = parse_problem(reply.content) if reply.status >= 400 else None
        self.is_overloaded = self.problem is not None and self.problem["code"] == "overloaded"
        super().__init__(rejection(self.problem) if self.problem else describe_foreign(reply, endpoint, path))


class EventStream:
    """One response of a node. Its methods raise a network error once it has ended or is broken."""

    def __init__(self, pool: Pool, connection: Connection, check: Callable[[], None]) -> None:
        self.pool = pool
        self._connection = connection
        self._check = check
        self._response = StreamedResponse()
        self._parser = EventParser()
        self._content = b""

    def read_head(self, until: float) -> HttpResponse:
        """The result has content only if the response is not a stream."""
        while self._response.head is None:
            self._receive(until)
        head = self._response.head
        if _is_stream(head):
            return head
        with contextlib.suppress(*NETWORK_ERRORS):
            while len(self._content) < _PROBLEM_BYTES_MAX:
                self._receive(until)
        return replace(head, content=self._content)

    def read(self, timeout: float = SILENCE_MAX) -> list[ServerEvent]:
        """Returns the next events that have arrived together, and at least one."""
        until = now() + timeout
        while True:
            events = self._parser.feed(self._content)
            self._content = b""
            if events:
                return events
            self._receive(until)

    def interrupt(self) -> None:
        """Ends the stream at once. Any thread may call it."""
        with contextlib.suppress(OSError):
            shut_down(self._connection.socket)

    def _receive(self, until: float) -> None:
        if self._response.has_ended:
            raise ConnectionAbortedError("the stream has ended")
        self._check()
        # The look at the socket precedes that at the clock, because the process may have been paused.
        while (received := self._connection.read(wait=0)) is None:
            if now() >= until:
                raise TimeoutError("timed out")
            wait_until_readable(self._connection.socket, until - now())
            self._check()
        self._content += self._response.feed(received)


class StreamReader:
    """Opens one stream after another, each at the best node that it has not tried since its last healthy stream.

    It raises ClientClosed once it is canceled, and Forked in a child process, which must not read the parent's stream.
    """

    def __init__(
        self,
        router: Router,
        credentials: CredentialReader,
        cancellation: Cancellation,
        *,
        avoids_calls: bool = False,
        may_switch_clusters: bool = False,
    ) -> None:
        """With `avoids_calls`, any node is better than the one that the client calls."""
        self._router = router
        self._credentials = credentials
        self._cancellation = cancellation
        self._avoids_calls = avoids_calls
        self._may_switch_clusters = may_switch_clusters
        self._pid = router.pid
        self._tried: list[Endpoint] = []
        # The endpoints at which no stream has opened since a node last showed that the client's cluster works.
        self._failed: set[Endpoint] = set()
        # The key and the extra headers that the latest request carried.
        self.sent_credentials: Mapping[str, str] = {}

    @property
    def endpoint(self) -> Endpoint:
        """Where it has last tried to open a stream."""
        return self._tried[-1]

    def forget_failures(self) -> None:
        """Makes all other nodes candidates again, because the current stream works."""
        del self._tried[:-1]

    @contextlib.contextmanager
    def open(self, path: str, *, timeout: float) -> Iterator[EventStream]:
        """Raises StreamRejected, or another network error if no response begins within `timeout`."""
        self.check()
        pool = self._choose_pool()
        may_switch = self._may_switch_clusters and self._router.pools.keys() <= self._failed
        self._failed.add(pool.endpoint)
        connection = self._connect(pool)
        try:
            with self._cancellation.using(connection.socket):
                yield self._request_stream(pool, connection, path, timeout, may_switch=may_switch)
        except NETWORK_ERRORS:
            pool.avoid_address(connection)
            raise
        finally:
            # A child's copy of the socket would keep the stream open.
            if os.getpid() == self._pid:
                with contextlib.suppress(OSError):
                    shut_down(connection.socket)
            connection.close()

    def check(self) -> None:
        if os.getpid() != self._pid:
            raise Forked
        self._cancellation.check()

    def _choose_pool(self) -> Pool:
        router = self._router
        pools = router.pools
        if pools.keys() <= set(self._tried):
            self.forget_failures()

        def rank(pool: Pool) -> tuple[bool, bool, bool, bool, bool, float]:
            is_troubled = now() - pool.failed_at < _SKIP_FAILED or pool.resume_at > now()
            return (
                pool.endpoint in self._tried,
                is_troubled,
                self._avoids_calls and pool is router.current,
                router.is_doubtful(pool.endpoint),
                pool is router.pool_at(router.leader_url),
                random.random(),
            )

        chosen = min(pools.values(), key=rank)
        self._tried.append(chosen.endpoint)
        return chosen

    def _connect(self, pool: Pool) -> Connection:
        waiting = WaitingCall(is_urgent=False, patience=_CONNECT_TIMEOUT, until=math.inf)
        with pool.queued(waiting):
            while (connection := pool.wait(waiting, self._cancellation)) is None:
                self.check()
            return connection

    def _request_stream(
        self, pool: Pool, connection: Connection, path: str, timeout: float, *, may_switch: bool
    ) -> EventStream:
        self.sent_credentials = self._credentials.headers()
        self.check()
        until = now() + timeout
        connection.check_silence()
        connection.send("GET", path, {"Accept": "text/event-stream", **OWN_HEADERS, **self.sent_credentials})
        stream = EventStream(pool, connection, self.check)
        reply = stream.read_head(until)
        rejected = None if _is_stream(reply) else StreamRejected(reply, pool.endpoint, path.partition("?")[0])
        if rejected is None or rejected.problem is not None:
            cluster = reply.headers.get("holdfast-cluster")
            members = reply.headers.get("holdfast-members")
            self._router.record_response(pool.endpoint, cluster=cluster, members=members, may_switch=may_switch)
            if rejected is None or rejected.status < 500 or rejected.is_overloaded:
                self._failed.clear()
        if rejected is not None:
            raise rejected
        return stream


def _is_stream(reply: HttpResponse) -> bool:
    return reply.status == 200 and reply.headers.get("content-type", "").lower().startswith("text/event-stream")
