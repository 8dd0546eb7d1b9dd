"""Decides from the attempts of all calls when an outage begins and ends, and reports both.

One failed node is no outage, and neither is an election. Attempts at most endpoints must have failed for three seconds,
without a success in between.
"""

import math
import threading

from .._base.clock import now
from .._errors import logger, printable
from .._settings.endpoints import Endpoint
from .client_events import RecoveredEvent, UnreachableEvent
from .diagnosis import describe_causes
from .listener import Listener
from .request import Request, Response
from .routing import Router

_OUTAGE_AFTER = 3.0
_WARN_INTERVAL = 60.0
# The cluster may have been available during a longer gap between two failed attempts.
_GAP_MAX = 2.0
_RECOVERY_MESSAGE = "the cluster is available again"


class Reachability:
    def __init__(self, router: Router, listener: Listener | None) -> None:
        self.is_outage = False
        self.succeeded_at = -math.inf
        self.failed_at = -math.inf
        self.recovered_at = -math.inf
        # The endpoint of the latest response, and when its attempt was sent.
        self.latest_response: tuple[Endpoint | None, float] = (None, -math.inf)
        self._router = router
        self._listener = listener
        self._mutex = threading.RLock()
        # The current series of failures.
        self._causes: dict[Endpoint, str] = {}
        self._failing_since = math.inf
        self._warned_at = -math.inf

    @property
    def is_failing(self) -> bool:
        """Whether an attempt has failed since the latest success."""
        return bool(self._causes)

    def record_response(self, response: Response) -> None:
        self.latest_response = (response.endpoint, response.sent_at)
        self.record_success()

    def record_success(self) -> None:
        self.succeeded_at = now()
        # A burst of responses must not queue for the mutex.
        if not (self._causes or self.is_outage):
            return
        with self._mutex:
            self._causes = {}
            if self.is_outage:
                self.is_outage = False
                self.recovered_at = now()
                self._report_recovery()

    def record_failure(self, endpoint: Endpoint, cause: str, *, began_at: float, request: Request) -> None:
        with self._mutex:
            moment = now()
            if not self._causes or began_at - self.failed_at > _GAP_MAX:
                self._causes = {}
                # The silence of a long poll is no failure.
                self._failing_since = max(self.succeeded_at, min(began_at + request.poll, moment))
            self._causes[endpoint] = cause
            self.failed_at = moment
            if self.is_outage:
                if not request.is_probe and moment - self._warned_at > _WARN_INTERVAL:
                    self._warn()
            elif moment - self._failing_since > _OUTAGE_AFTER and len(self._causes) > len(self._router.pools) / 2:
                self.is_outage = True
                self._report_outage()

    def _report_outage(self) -> None:
        self._warn()
        if self._listener is not None:
            self._listener.publish(UnreachableEvent(self._describe_outage()))

    def _report_recovery(self) -> None:
        logger.info(_RECOVERY_MESSAGE)
        if self._listener is not None:
            self._listener.publish(RecoveredEvent(_RECOVERY_MESSAGE))

    def _warn(self) -> None:
        self._warned_at = now()
        logger.warning("%s", self._describe_outage())

    def _describe_outage(self) -> str:
        return f"the cluster is unavailable, and the client keeps trying ({printable(describe_causes(self._causes))})"
