"""The attempts of one call: sends each of them, waits for the responses, and decides what a response means."""

import contextlib
import json
import math
import ssl
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime

from .._base.cancellation import Cancellation
from .._base.clock import now
from .._base.json_object import Json
from .._connections.alarm import Alarm
from .._connections.dialer import WaitingCall
from .._connections.http import CONTENT_BYTES_MAX, NETWORK_ERRORS, Connection, HttpResponse
from .._connections.pool import Pool, SetAside
from .._errors import HoldfastError, NameMismatch, ResponseTooLarge, Unavailable
from .._settings.credential_reader import CredentialReader
from .._settings.endpoints import Endpoint
from .diagnosis import describe_causes, describe_error, describe_foreign, describe_mismatch
from .request import OWN_HEADERS, Request, Response, is_denial, parse_object, parse_problem
from .response_times import ResponseTimes
from .routing import Router

_HEDGE_POLL = 0.1
# The response to a longer poll says nothing about the speed of the cluster, and its call is not a new one.
_SHORT_POLL_MAX = 0.25
# Two open attempts are read in turns, because `select` cannot tell a response from other TLS records.
# An attempt has few turns, because the wakeups of hundreds of hedges would fill the GIL.
_HEDGE_TURNS = 10
# A node that fails a call may be cut off from the quorum, or have an old access file, and a new connection may reach
# another. Younger connections are reused, so that an election does not cause a storm of them.
_RECONNECT_AFTER = 1.0
# How long a denied call waits for a slow read of its key before it asks the nodes again, which may change their minds.
_REREAD_WAIT = 1.0
# The pause after a 429 or 503 without `Retry-After`, and the longest one with it.
_PAUSE_DEFAULT = 0.25
_PAUSE_MAX = 30.0
# A node responds with a 400 and this detail if the process was stopped before it had sent its whole request.
_IDLE_TIMEOUT_DETAIL = "the request took too long to arrive"
_VAGUE_ERRORS = (TimeoutError, ConnectionResetError, BrokenPipeError, ssl.SSLEOFError)


@dataclass
class Attempt:
    pool: Pool
    connection: Connection
    credentials: Mapping[str, str] = field(repr=False)
    cluster: str | None
    sent_at: float
    # How long the node may hold it open before it responds.
    poll: float
    may_hedge_early: bool = False
    # It rings if its node is no longer the leader.
    alarm: Alarm | None = None
    # These are reused if an overdue response still arrives.
    set_aside: SetAside = field(default_factory=SetAside)

    def close(self) -> None:
        self.connection.close()
        self.set_aside.close()


class Call:
    """The attempts of one call.

    A silent node may only be slow, so the first overdue attempt stays open beside the later ones, and the first
    response wins. Such a later attempt is a hedge. A call never has more than two connections.

    The first attempt gets an early hedge if its node has been silent for longer than recent responses explain. So does
    an attempt at a leader that a notice has reported as replaced. Either is only a suspicion, so the node is not
    treated as failed unless the hedge confirms it.
    """

    def __init__(
        self,
        router: Router,
        credentials: CredentialReader,
        response_times: ResponseTimes,
        request: Request,
        cancellation: Cancellation,
        *,
        expects_notices: bool,
    ) -> None:
        # Whether the latest attempt is still open, and has been left for an early hedge.
        self.needs_early_hedge = False
        # Whether the latest attempt is a probe that a gateway has rejected, which says nothing about the nodes.
        self.is_blocked_probe = False
        self._expects_notices = expects_notices
        self._response_times = response_times
        self._router = router
        self._credentials = credentials
        self.request = request
        self._cancellation = cancellation
        self._is_urgent = request.lane is not None
        self._is_renewal = request.lane == "renew"
        self._open: list[Attempt] = []
        # The pools that the call has left because they gave it no connection in time.
        self._slow_pools: set[Pool] = set()
        # The number of timeouts at each endpoint that the call has tried.
        self._timeouts: dict[Endpoint, int] = {}
        # Why each endpoint has failed, and the error code for the whole call.
        self._causes: dict[Endpoint, str] = {}
        self._code = "unreachable"
        self._specific_causes: dict[Endpoint, str] = {}
        self._denials: dict[Endpoint, Response] = {}
        # The `time.monotonic()` of the first denial.
        self._denied_at = math.inf
        # The endpoints that have accepted no connection since the first denial.
        self._unreachable: set[Endpoint] = set()
        # The endpoints at which no retry can succeed.
        self._ruled_out: set[Endpoint] = set()

    def attempt(self, pool: Pool, patience: float, *, until: float) -> Response | None:
        """Makes one attempt. Returns a definite response to it or to the overdue attempt, or None if it failed.

        `patience` is the time that a node has to accept a connection, and to respond once the long poll is over.
        """
        self._cancellation.check()
        self.needs_early_hedge = False
        self.is_blocked_probe = False
        self.close(keep=1)
        self._timeouts.setdefault(pool.endpoint, 0)
        is_hedge = bool(self._open)
        # A hedge asks for a prompt response, or a second silent node would go unnoticed for another long poll.
        poll = min(self.request.poll, _HEDGE_POLL) if is_hedge else self.request.poll
        # A hedge takes only a connection that has worked since the overdue attempt should have had its response.
        idle_after = now() - patience if is_hedge else -math.inf
        try:
            if idle := pool.take_idle(reserved=self._is_urgent, idle_after=idle_after):
                # A node or a proxy may have closed an idle connection, which says nothing about its health.
                with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
                    return self._wait(self._send(pool, idle, poll, patience), patience)
                self._cancellation.check()
            waiting = WaitingCall(self._is_urgent, patience, until, is_renewal=self._is_renewal)
            obtained = self._wait_for_connection(pool, waiting)
            if isinstance(obtained, Response):
                return obtained
            return self._wait(self._send(pool, obtained, poll, patience), patience)
        except NETWORK_ERRORS as error:
            self._cancellation.check()
            self._record_cause(pool.endpoint, error)
            if isinstance(error, TimeoutError):
                self._timeouts[pool.endpoint] += 1
        return self._late_response(patience) if is_hedge and self._open else None

    def confirm_silence(self, late: Pool) -> None:
        """Treats the attempt that was left for an early hedge as if it had timed out."""
        for attempt in self._open:
            if attempt.pool is late:
                self._record_cause(late.endpoint, TimeoutError("timed out"))
                self._set_aside(attempt)
                return

    def return_to_slow_pool(self) -> Pool | None:
        """Returns a pool whose handshake has finished after the call had left. The next one may be just as slow."""
        for pool in self._slow_pools:
            if pool.resume_at <= now() and pool.has_unused:
                self._slow_pools.remove(pool)
                return pool
        return None

    def untried_instead_of(self, preferred: Pool) -> Pool | None:
        """Makes the call try every endpoint before it times out at any of them a third time.

        The router alone cannot ensure that: other calls move it too, and it puts off members that have never responded.
        """
        if self._timeouts.get(preferred.endpoint, 0) < 2:
            return None
        for pool in self._router.pools.values():
            if pool.endpoint not in self._timeouts and (self._is_urgent or pool.resume_at <= now()):
                return pool
        return None

    def settle(self, response: Response) -> bool:
        """Records a response. Returns True if it ends the call, and False if another node may respond differently."""
        if mismatch := _name_mismatch(self.request, response.body):
            if self.request.may_grant:
                raise mismatch
            self._rule_out(response.endpoint, mismatch)
            return False
        if self._denials:
            # All denied attempts count as one rejection, or as none if another node overrules them.
            self.request.sent -= 1
        if is_denial(response.body):
            self._denials[response.endpoint] = response
            self._denied_at = min(self._denied_at, time.monotonic())
            return False
        return True

    def final_denial(self, *, until: float) -> Response | None:
        """Returns a denial once it ends the call.

        A node with an old access file denies a key that the others accept, so the call first asks other endpoints. It
        stops once most have denied it, and therefore does not search for a node that still accepts a revoked key.
        Before the time `until`, a denial counts only once a later read of the key has found no newer one.
        """
        if not self._denials:
            return None
        others = self._router.pools.keys() - self._denials.keys()
        is_final = len(self._denials) > len(others) or others <= self._unreachable
        denial = next(iter(self._denials.values()))
        if is_final and (not self._may_have_newer_credentials(until) or now() >= until):
            return denial
        return denial if now() >= until and self._code == "unreachable" else None

    def cause_at(self, endpoint: Endpoint) -> str:
        return self._causes.get(endpoint, "timed out")

    def unavailable(self) -> Unavailable:
        detail = (
            f"no node completed {self.request.method} {self.request.path} in time ({describe_causes(self._causes)})"
        )
        return Unavailable(self._code, detail)

    def reclaim_connections(self) -> None:
        """Leaves an attempt that has lost to its pool. Closing it would cost a slow node another handshake."""

        def is_healthy(reply: HttpResponse) -> bool:
            body = _parse(reply.status, reply.content, self.request)
            return body is not None and not _is_suspect(reply, body)

        while self._open:
            attempt = self._open.pop()
            attempt.pool.reclaim(attempt.connection, attempt.set_aside, is_healthy)

    def close(self, keep: int = 0) -> None:
        while len(self._open) > keep:
            self._open.pop().close()

    def _may_have_newer_credentials(self, until: float) -> bool:
        """Reads the key and the headers again, and forgets the denials of older ones."""
        timeout = min(_REREAD_WAIT, until - now())
        newest = self._credentials.headers_as_of(self._denied_at, timeout=timeout)
        outdated = [endpoint for endpoint, denial in self._denials.items() if denial.credentials != newest]
        for endpoint in outdated:
            if newest is None:
                self._causes[endpoint] = "it denied the call, and the key or headers file is still being read"
            else:
                self._causes[endpoint] = "the key was rotated during the call"
                del self._denials[endpoint]
        return bool(outdated)

    def _record_cause(self, endpoint: Endpoint, error: Exception) -> None:
        """A timeout or a reset says little, so it does not replace a cause such as a rejected certificate."""
        cause = describe_error(error)
        if not isinstance(error, _VAGUE_ERRORS):
            self._specific_causes[endpoint] = cause
        elif endpoint in self._specific_causes:
            cause = f"{self._specific_causes[endpoint]}, then {cause}"
        self._causes[endpoint] = cause

    def _rule_out(self, endpoint: Endpoint, error: HoldfastError) -> None:
        """Records an endpoint that cannot serve the call. Raises the error once none is left that might."""
        self._causes[endpoint] = error.detail
        self._ruled_out.add(endpoint)
        if self._ruled_out >= self._router.pools.keys():
            raise error

    def _wait_for_connection(self, pool: Pool, waiting: WaitingCall) -> Connection | Response:
        """Returns the response to the overdue attempt if that arrives first."""
        try:
            with pool.queued(waiting):
                while True:
                    turn = waiting.patience / _HEDGE_TURNS if self._open else math.inf
                    if connection := pool.wait(waiting, self._cancellation, turn):
                        return connection
                    if self._open and (response := self._late_response(waiting.patience)):
                        return response
        except NETWORK_ERRORS as error:
            if isinstance(error, TimeoutError):
                self._slow_pools.add(pool)
            if self._denials:
                self._unreachable.add(pool.endpoint)
            raise

    def _send(self, pool: Pool, connection: Connection, poll: float, patience: float) -> Attempt:
        request = self.request
        try:
            self._check_silence(pool, connection)
            body = request.body(poll) if callable(request.body) else request.body
            credentials = self._credentials.headers(timeout=patience / 4 if self._is_renewal else None)
            cluster = request.cluster or (None if request.method == "GET" else self._router.cluster)
            attempt = Attempt(pool, connection, credentials, cluster, sent_at=now(), poll=poll)
            self._prepare_early_hedge(attempt)
            headers = OWN_HEADERS | credentials
            if cluster is not None:
                headers["Holdfast-Cluster"] = cluster
            self._cancellation.check()
            request.sent += 1
            connection.send(request.method, request.path, headers, b"" if body is None else _encode(body))
        except BaseException:
            connection.close()
            raise
        self._open.append(attempt)
        return attempt

    def _prepare_early_hedge(self, attempt: Attempt) -> None:
        if self._open or not self._router.alternatives_to(attempt.pool):
            return
        # A renewal has time, and should keep its reserved connection for as long as that may work.
        attempt.may_hedge_early = not self._causes and not self._is_renewal and attempt.poll <= _SHORT_POLL_MAX
        if self._expects_notices:
            attempt.alarm = attempt.pool.alarm()

    def _check_silence(self, pool: Pool, connection: Connection) -> None:
        """A proxy without a backend closes each new connection at once, so the retry must go to another address."""
        try:
            connection.check_silence()
        except NETWORK_ERRORS:
            if not (connection.was_idle or connection.was_unused):
                pool.avoid(connection, reserved=self._is_urgent)
            raise

    def _wait(self, attempt: Attempt, patience: float) -> Response | None:
        """Returns None if the attempt needs an early hedge."""
        due = now() + attempt.poll + patience
        while True:
            is_hedge = len(self._open) > 1
            turn = patience / _HEDGE_TURNS if is_hedge else math.inf
            wake_at = min(due, self._early_hedge_time(attempt))
            if response := self._receive(attempt, max(0, min(turn, wake_at - now())), patience):
                return response
            if is_hedge and (response := self._late_response(patience)):
                return response
            if now() >= due:
                self._set_aside(attempt)
                raise TimeoutError("timed out")
            if now() >= self._early_hedge_time(attempt):
                self.needs_early_hedge = True
                return None

    def _early_hedge_time(self, attempt: Attempt) -> float:
        """A node that responds to other calls meanwhile is busy, and not silent."""
        if attempt.alarm is not None and attempt.alarm.is_ringing:
            return -math.inf
        if not attempt.may_hedge_early:
            return math.inf
        silent_since = max(attempt.sent_at + attempt.poll, attempt.pool.responded_at)
        return silent_since + self._response_times.hedge_delay

    def _set_aside(self, attempt: Attempt) -> None:
        # A new connection may only be waiting for a free slot at a gateway.
        reserved = self._is_urgent or attempt.connection.was_idle
        attempt.set_aside = attempt.pool.set_aside(attempt.connection, reserved=reserved)

    def _late_response(self, patience: float) -> Response | None:
        # The attempt has already been counted as a failure.
        with contextlib.suppress(*NETWORK_ERRORS):
            return self._receive(self._open[0], 0, patience)
        return None

    def _receive(self, attempt: Attempt, wait: float, patience: float) -> Response | None:
        """Returns None if the attempt is still open after `wait`. Raises a network error if it must be retried."""
        try:
            with self._cancellation.using(attempt.connection.socket):
                reply = attempt.connection.receive(wait=wait, read_timeout=patience, alarm=attempt.alarm)
        except NETWORK_ERRORS as error:
            self._discard(attempt, is_stale=attempt.connection.was_idle and isinstance(error, ConnectionError))
            raise
        return None if reply is None else self._conclude(attempt, reply)

    def _conclude(self, attempt: Attempt, reply: HttpResponse) -> Response:
        """Ends an attempt that has a response. Raises a network error if the call must be retried."""
        pool = attempt.pool
        body = _parse(reply.status, reply.content, self.request)
        was_pooled = attempt.connection.was_idle or attempt.connection.was_unused
        if _is_idle_timeout(reply, body, was_pooled=was_pooled):
            self._discard(attempt, is_stale=was_pooled)
            raise ConnectionAbortedError(f"the server stopped waiting for the request, with status {reply.status}")
        if reply.status in (429, 503) and (body is None or body["code"] == "overloaded"):
            pool.resume_at = max(pool.resume_at, now() + _pause(reply.headers.get("retry-after", "")))
        if body is None:
            self.is_blocked_probe = self.request.is_probe and 400 <= reply.status < 500
            # A gateway's rate limit or missing route says nothing about the node behind the connection.
            if self.is_blocked_probe or (reply.status == 429 and not reply.will_close):
                self._recycle(attempt, reply, body={})
            else:
                self._discard(attempt)
            if self.request.may_be_too_large and reply.status == 200 and len(reply.content) >= CONTENT_BYTES_MAX:
                raise ResponseTooLarge("too_large", f"the response has more than {CONTENT_BYTES_MAX >> 20} MiB")
            raise ValueError(describe_foreign(reply, pool.endpoint, self.request.path))
        try:
            cluster = self._identify_cluster(attempt, reply, body)
        except ValueError:
            self._discard(attempt)
            raise
        self._recycle(attempt, reply, body)
        if reply.status >= 500:
            self._code = str(body["code"])
            raise ValueError(f"{self._code}: {body.get('detail')}")
        if not self.request.is_probe:
            self._record_response_time(attempt, reply)
        if reply.status < 400 and "holdfast-leader" in reply.headers:
            self._router.record_leader(reply.headers["holdfast-leader"])
        return Response(reply.status, body, attempt.sent_at, pool.endpoint, cluster, attempt.credentials)

    def _record_response_time(self, attempt: Attempt, reply: HttpResponse) -> None:
        moment = now()
        attempt.pool.responded_at = moment
        if attempt.poll <= _SHORT_POLL_MAX:
            held_open = attempt.poll if reply.status == 202 else 0
            self._response_times.record(moment - attempt.sent_at - held_open)

    def _identify_cluster(self, attempt: Attempt, reply: HttpResponse, body: Json) -> str | None:
        """Returns the cluster that has responded, and tells the router. Raises ValueError if it is the wrong one."""
        cluster = reply.headers.get("holdfast-cluster")
        is_misdirected = body.get("code") == "wrong_cluster"
        if is_misdirected:
            self.request.sent -= 1
            # Some proxies strip the header. The ID from the body is sent back in one, so it must be plain text.
            if cluster is None and str(body.get("clusterId", "")).isalnum():
                cluster = str(body["clusterId"])
        members = reply.headers.get("holdfast-members")
        self._router.record_response(attempt.pool.endpoint, cluster=cluster, members=members)
        if is_misdirected:
            raise ValueError(f"it belongs to cluster {cluster}, not to {attempt.cluster}")
        return cluster or attempt.cluster

    def _recycle(self, attempt: Attempt, reply: HttpResponse, body: Json) -> None:
        """Returns the connection of an attempt to its pool, unless later calls should try a new one."""
        pool = attempt.pool
        connection = attempt.connection
        self._open.remove(attempt)
        may_reconnect = now() - connection.opened_at > _RECONNECT_AFTER or reply.will_close
        if may_reconnect and _is_suspect(reply, body):
            attempt.close()
            pool.avoid(connection, reserved=self._is_urgent)
            return
        pool.restore(attempt.set_aside)
        connection.has_completed_call = reply.status == 200
        if reply.will_close:
            connection.close()
        elif reply.status == 202:
            pool.put_back_between_polls(connection)
        else:
            # The connection of a grant is kept for its renewals.
            reserved = self._is_urgent or ("validForMs" in body and not pool.has_reserve)
            pool.put_back(connection, reserved=reserved, is_renewal=self._is_renewal)

    def _discard(self, attempt: Attempt, *, is_stale: bool = False) -> None:
        """Closes the connection of a failed attempt. A stale one was closed while idle, which is no fault of a node."""
        self._open.remove(attempt)
        attempt.close()
        if not is_stale and not self._cancellation.is_canceled:
            attempt.pool.avoid(attempt.connection, reserved=self._is_urgent)


def _encode(body: Json) -> bytes:
    """Escapes only surrogates. Escaping all text beyond ASCII would triple its size, and exceed the limit of a body."""
    return json.dumps(body, ensure_ascii=False).encode(errors="backslashreplace")


def _parse(status: int, content: bytes, request: Request) -> Json | None:
    """Returns None if the response is not from a Holdfast node."""
    if status == 204 and not request.expect:
        return {}
    if status >= 400:
        return parse_problem(content)
    body = parse_object(content)
    return body if status in (200, 201, 202) and body is not None and _is_expected(request, body) else None


def _is_expected(request: Request, body: Json) -> bool:
    """Accepts any name, because a response about another one does come from a node."""
    name_field = request.subject[0] if request.subject else None
    return all(key in body and (body[key] == value or key == name_field) for key, value in request.expect.items())


def _pause(retry_after: str) -> float:
    """Converts the value of `Retry-After`, a number of seconds or a date, to the length of a pause."""
    with contextlib.suppress(ValueError, OverflowError):
        if retry_after.isdigit():
            asked: float = int(retry_after)
        else:
            asked = parsedate_to_datetime(retry_after).timestamp() - time.time()
        return min(max(asked, _PAUSE_DEFAULT), _PAUSE_MAX)
    return _PAUSE_DEFAULT


def _is_idle_timeout(reply: HttpResponse, body: Json | None, *, was_pooled: bool) -> bool:
    """Whether the server wrote this before it had the request. The two can cross, so no earlier check excludes that."""
    if reply.status == 400:
        return (was_pooled and reply.will_close) or (body or {}).get("detail") == _IDLE_TIMEOUT_DETAIL
    return reply.status == 408


def _is_suspect(reply: HttpResponse, body: Json) -> bool:
    """Whether another node behind the same endpoint might do better."""
    return reply.status >= 500 or is_denial(body)


def _name_mismatch(request: Request, body: Json) -> NameMismatch | None:
    if request.subject is None:
        return None
    kind, name = request.subject
    if body.get(kind) in (None, name):
        return None
    return NameMismatch("unreachable", describe_mismatch(kind, requested=name, received=body[kind]))
