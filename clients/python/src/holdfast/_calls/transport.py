"""Sends calls to the cluster over HTTP, and retries them at other nodes until one responds.

Every call that the client makes is idempotent, so an attempt without a response can always be retried. Every
write names its cluster, so a node of another cluster does not execute it.

Renewals and releases are urgent. When an endpoint asks the client to slow down, all other calls pause, so that the
client's own waiters cannot use up a gateway's rate limit.
"""

import contextlib
import random

from .._base.background_thread import BackgroundThread
from .._base.cancellation import Cancellation
from .._base.clock import backoff, now
from .._connections.pool import Pool
from .._errors import LockLost, rejection
from .._settings.credential_reader import CredentialReader
from .call import Call
from .diagnosis import suspect_path
from .lanes import Lane
from .listener import Listener
from .monitor import Monitor
from .probes import Prober, is_ready
from .request import Request, Response
from .response_times import ResponseTimes
from .routing import Router

_RESPONSE_TIMEOUT = 2.0
# A renewal that has failed for this long, or for a quarter of its time, ends the notice stream. Elections are shorter.
_MAKE_ROOM_AFTER = 3.0
# All sessions of `run_in_session` reopen together after an outage. Without a limit, their calls delay each other until
# they time out, and their retries and handshakes then cost the new sessions their renewals.
_REOPENINGS_MAX = 8


class Transport:
    def __init__(self, router: Router, credentials: CredentialReader, listener: Listener | None) -> None:
        self.router = router
        self.credentials = credentials
        self.listener = listener
        self._response_times = ResponseTimes()
        self.monitor = Monitor(router, credentials, listener)
        self._reachability = self.monitor.reachability
        self._probe_thread = BackgroundThread("holdfast probes")
        self._lanes = {lane: Lane() for lane in ("renew", "release")}
        self.reopenings = Lane(_REOPENINGS_MAX)

    def call(self, request: Request, *, until: float, cancellation: Cancellation) -> Response:
        """Returns a successful response, raises a rejection, or raises Unavailable once the time `until` has passed."""
        began = now()
        failures = 0
        call = Call(
            self.router,
            self.credentials,
            self._response_times,
            request,
            cancellation,
            expects_notices=self.monitor.has_started,
        )
        with (
            self._lanes[request.lane].entered(until, cancellation) if request.lane else contextlib.nullcontext(),
            contextlib.closing(call),
        ):
            while True:
                pause_until = began if request.is_withdrawal and not failures else until
                preferred = call.return_to_slow_pool() or (
                    self._urgent_pool(failures) if request.lane else self._unpaused_pool(pause_until, cancellation)
                )
                pool = call.untried_instead_of(preferred) or preferred
                rounds = failures // len(self.router.pools)

                self._check_issuer(request)
                response = self._attempt(call, pool, rounds=rounds, until=until)
                if call.needs_early_hedge:
                    pool, response = self._hedge_early(call, pool, until=until)
                self._check_issuer(request)
                if response and call.settle(response):
                    call.reclaim_connections()
                    return self._accept(request, response)
                # A gateway that serves all other calls must keep them.
                if call.is_blocked_probe and pool.responded_at > pool.failed_at and pool.resume_at <= now():
                    raise call.unavailable()

                failures += 1
                self.router.fail_over(pool)
                if request.lane == "renew" and now() - began >= min(_MAKE_ROOM_AFTER, (until - began) / 4):
                    self.monitor.make_room_at(pool)
                if denial := call.final_denial(until=until):
                    return self._accept(request, denial)
                if now() >= until or failures >= request.attempts_max:
                    raise call.unavailable()
                if failures >= len(self.router.pools):
                    cancellation.sleep(self._retry_delay(request, rounds, time_left=until - now()))

    def refresh_members(self) -> None:
        """Makes a call in the background if the list of members is old, for a client that only reads a stream."""
        if self.router.is_refresh_due():
            self._start_probes()

    def start_listening(self) -> None:
        """A listener hears of an outage even if the application makes no call."""
        if self.listener is not None:
            self.monitor.start()
            self._start_probes()

    def is_reachable(self, cancellation: Cancellation) -> bool:
        if self._reachability.is_outage:
            self._start_probes()
            return False
        return is_ready(self.call, cancellation)

    def close(self) -> None:
        self.monitor.close()
        self.router.close()

    def _start_probes(self) -> None:
        self._probe_thread.run(Prober(self.call, self.router, self.monitor, has_listener=self.listener is not None).run)

    def _attempt(self, call: Call, pool: Pool, *, rounds: int, until: float) -> Response | None:
        """Makes one attempt, and records what it shows about the cluster."""
        began_at = now()
        response = call.attempt(pool, _patience(rounds, until=until), until=until)
        if response is not None:
            self._reachability.record_response(response)
        elif not call.needs_early_hedge and not call.is_blocked_probe:
            cause = call.cause_at(pool.endpoint)
            self._reachability.record_failure(pool.endpoint, cause, began_at=began_at, request=call.request)
            if self._reachability.is_outage:
                self._start_probes()
        return response

    def _hedge_early(self, call: Call, late: Pool, *, until: float) -> tuple[Pool, Response | None]:
        """Returns the result of the hedge or of the late attempt, with the pool that it concerns."""
        other = self.router.hedge_target(late)
        response = self._attempt(call, other, rounds=0, until=until)
        if response is not None and response.endpoint == late.endpoint:
            return late, response
        call.confirm_silence(late)
        self.router.fail_over(late)
        return other, response

    def _urgent_pool(self, failures: int) -> Pool:
        """Starts where a reserved connection is open, because the failures of other calls do not concern it."""
        current = self.router.current
        if failures or current.has_reserve:
            return current
        return next((pool for pool in self.router.pools.values() if pool.has_reserve), current)

    def _unpaused_pool(self, until: float, cancellation: Cancellation) -> Pool:
        """Returns an endpoint that has not asked for a pause. If all have, it waits for one until the time `until`."""
        while True:
            pool = self.router.current
            moment = now()
            if pool.resume_at <= moment or moment >= until:
                return pool
            pool = min(self.router.pools.values(), key=lambda each: (max(each.resume_at, moment), each.failed_at))
            if pool.resume_at <= moment:
                return pool
            # The jitter lets urgent calls go first, and lets the next rejection stop the calls that wake up later.
            cancellation.sleep(min(until, pool.resume_at + random.uniform(0.05, 0.5)) - moment)
            cancellation.check()

    def _retry_delay(self, request: Request, rounds: int, *, time_left: float) -> float:
        # The delay stays short, because the cluster keeps the queue position of a disconnected waiter for 2 s.
        delay = backoff(rounds + 1, first=0.025, longest=0.4)
        if request.lane:
            # An urgent call observes a pause only as far as its deadline leaves room for more attempts.
            pause = min(self.router.current.resume_at - now(), time_left / 4)
            delay = max(delay, pause)
        return min(delay, time_left)

    def _check_issuer(self, request: Request) -> None:
        """Ends a call about a grant of a replaced cluster. In the new one, its token may belong to another holder."""
        if self.router.has_left(request.cluster):
            raise LockLost("the endpoints now belong to a different cluster")

    def _accept(self, request: Request, response: Response) -> Response:
        if response.body.get("code") == "not_found" and (suspicion := suspect_path(response.endpoint, request.path)):
            detail = f"the node does not know the path {request.path}: {suspicion}"
            raise rejection(response.body | {"detail": detail})
        if response.status >= 400:
            raise rejection(response.body)
        return response


def _patience(rounds: int, *, until: float) -> float:
    """One silent node must not use up all the time. Later rounds wait longer, in case all nodes are slow."""
    return min(_RESPONSE_TIMEOUT + min(rounds, 3), max(0.25, (until - now()) / 2))
