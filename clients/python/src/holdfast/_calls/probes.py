"""Asks whether the cluster is ready, when neither the application's calls nor the notices show that."""

import math
from typing import Protocol

from .._base.cancellation import Cancellation
from .._base.clock import CLOCK_CHECK_INTERVAL, now
from .._errors import HoldfastError
from .monitor import Monitor
from .request import Request, Response
from .routing import Router

_TIMEOUT = 3.0
_INTERVAL_WHILE_FAILING = 1.0
_INTERVAL_WITHOUT_NOTICES = 5.0


class Caller(Protocol):
    def __call__(self, request: Request, *, until: float, cancellation: Cancellation) -> Response: ...


def is_ready(call: Caller, cancellation: Cancellation, *, attempts_max: float = math.inf) -> bool:
    request = Request("GET", "/readyz", expect={"ready": True}, is_probe=True, attempts_max=attempts_max)
    try:
        call(request, until=now() + _TIMEOUT, cancellation=cancellation)
    except HoldfastError:
        return False
    return True


class Prober:
    """Finds the end of every outage, and for a listener also the start. Its calls keep the list of members current."""

    def __init__(self, call: Caller, router: Router, monitor: Monitor, *, has_listener: bool) -> None:
        self._call = call
        self._router = router
        self._monitor = monitor
        self._has_listener = has_listener
        self._probed_at = -math.inf

    def run(self) -> None:
        cancellation = self._monitor.cancellation
        if not self._monitor.reachability.is_outage and self._router.claim_refresh():
            is_ready(self._call, cancellation)
        while self._has_listener or self._monitor.reachability.is_outage:
            self._monitor.yield_to_renewals()
            if now() >= self._next_probe() or self._router.claim_refresh():
                is_ready(self._call, cancellation, attempts_max=1)
                self._probed_at = now()
            cancellation.sleep(CLOCK_CHECK_INTERVAL)

    def _next_probe(self) -> float:
        reachability = self._monitor.reachability
        if reachability.is_failing:
            return max(reachability.failed_at, self._probed_at) + _INTERVAL_WHILE_FAILING
        asked_at = max(reachability.succeeded_at, self._probed_at)
        vouches_until = self._monitor.vouches_until
        return vouches_until if asked_at < vouches_until else asked_at + _INTERVAL_WITHOUT_NOTICES
