"""Renews and releases a lease, whether it is that of a lock or a session. All of this runs on the claim's thread."""

import contextlib
import math
from abc import ABC, abstractmethod
from collections.abc import Iterator

from .._base.clock import backoff, now
from .._base.json_object import Json
from .._calls.monitor import Interest
from .._calls.request import Request, Response
from .._errors import ClientClosed, HoldfastError, LockLost, Unavailable, logger
from .activity import background_interval
from .claim import Claim
from .lease import deadline_in
from .states import ProtocolState

# Leases do not run during an outage, so a grant can outlast its deadline. These limit how long the client waits for the
# work under a lost lock, how long closing waits for that lock's release, and how long a release is retried.
LOST_WORK_WAIT = 300.0
_LOST_RELEASE_GRACE = 1.0
_RELEASE_RETRY = 3600.0


class LeaseProtocol(ABC):
    def __init__(self, claim: Claim) -> None:
        self._claim = claim
        self._lease = claim.lease
        self._transport = claim.transport
        self._renew_at = math.inf
        self._renewal_failures = 0
        self._release_retry = math.inf if claim.has_successor else _RELEASE_RETRY
        self._monitor = claim.transport.monitor
        self._interest = Interest(
            ttl=claim.lease.ttl, wake=claim.work_calls.wake, report_lateness=claim.report_late_renewal
        )

    @abstractmethod
    def _renew(self, grant: Json, until: float) -> Response:
        """Sends one renewal, and retries it until the time `until`. Raises LockLost if the lease has ended."""

    @abstractmethod
    def _release_request(self) -> Request:
        """Returns the call that ends the lease."""

    @contextlib.contextmanager
    def _recording_failure(self) -> Iterator[None]:
        """Leaves an error to the caller, which raises it in its own thread."""
        try:
            yield
        except Exception as error:
            self._claim.failure = error
        except BaseException:
            # gevent can raise KeyboardInterrupt in any thread. The caller must not continue as if it had the lease.
            self._claim.lose(LockLost("the client's thread was interrupted"))
            raise

    # Renewing.

    def _begin_lease(self, response: Response, until: float) -> None:
        """Starts the lease that the response grants. Raises LockLost if it has arrived too late to be used."""
        self._extend(response)
        if now() >= self._renew_at:
            self._extend(self._renew(response.body, until))
        if now() >= self._lease.stop_at:
            raise LockLost(f"the grant of {self._claim.subject} arrived so late that it may have expired")

    def _keep_alive(self) -> None:
        """Renews the lease until the caller has left or the lease is lost."""
        claim = self._claim
        has_slept = False
        while not claim.has_caller_left() and claim.detect_loss() is None:
            if now() >= self._next_renewal() or self._transport.router.claim_refresh():
                self._try_to_renew()
            else:
                # Starting a thread takes turns of the GIL, so it must not precede a renewal that is due.
                if has_slept:
                    self._monitor.start()
                interval = min(background_interval(), claim.remaining() or math.inf)
                claim.work_calls.sleep(min(self._next_renewal() - now(), interval))
                has_slept = True

    def _next_renewal(self) -> float:
        return min(self._renew_at, self._interest.renew_at)

    def _try_to_renew(self) -> None:
        self._interest.begin_renewal()
        try:
            self._extend(self._renew(self._claim.grant, self._lease.stop_at))
            self._renewal_failures = 0
        except LockLost as loss:
            self._claim.lose(loss)
        except ClientClosed:
            # The caller has left, or a closing client has given up on its work.
            pass
        except Exception as error:
            # The lease is still valid. A denied key may be replaced in its file before the deadline.
            self._renewal_failures += 1
            self._lease.renewal_failure = str(error)
            self._renew_at = now() + backoff(self._renewal_failures, first=0.1, longest=1)
            if self._renewal_failures == 1:
                logger.warning("could not renew %s: %s", self._claim.subject, error)

    def _extend(self, response: Response) -> None:
        self._claim.extend(deadline_in(response))
        self._renew_at = response.sent_at + response.body["renewInMs"] / 1000

    # Releasing.

    def _send_release(self, request: Request) -> Response:
        """Sends the release. After the client's timeout, it tells the caller of the failure and keeps trying."""
        claim = self._claim
        try:
            return self._call_to_completion(request)
        except Unavailable as error:
            # Without a known cluster, the token of a late release could belong to a holder in a rebuilt one.
            until = self._lease.deadline if claim.cluster is None else now() + self._release_retry
            if now() >= until:
                raise
            logger.warning("%s was not released, and the client keeps trying: %s", claim.subject, error)
            claim.failure = error
            claim.advance(ProtocolState.RETRYING_RELEASE)
            try:
                return self._transport.call(request, until=until, cancellation=claim.handover_calls)
            except ClientClosed:
                raise error from None

    def _send_lost_release(self) -> None:
        """Releases a lost lease, which may still exist. Nothing waits for the retries."""
        claim = self._claim
        for duration in _LOST_RELEASE_GRACE, self._release_retry:
            try:
                self._transport.call(self._release_request(), until=now() + duration, cancellation=claim.handover_calls)
                claim.is_released = True
                return
            except HoldfastError as error:
                logger.debug("the lost %s was not released: %s", claim.subject, error)
                if not isinstance(error, Unavailable):
                    return
            claim.advance(ProtocolState.RETRYING_LOST)

    # Sending calls.

    def _call(self, request: Request, until: float) -> Response:
        """Makes a call that is canceled when the caller leaves, unless it leaves work behind that needs the lease."""
        claim = self._claim
        cancellation = claim.handover_calls if claim.own_work.work else claim.work_calls
        return self._transport.call(request, until=until, cancellation=cancellation)

    def _call_to_completion(self, request: Request) -> Response:
        """Makes a call that gets the client's whole timeout, even if the client closes."""
        until = now() + self._claim.timeout
        return self._transport.call(request, until=until, cancellation=self._claim.new_cancellation())
