"""The calls of one claim: it acquires the lock, renews it, and then releases it or withdraws.

All of this runs on the claim's thread, and `renewal` has the steps that a session shares.
`docs/guides/writing-a-client.md` explains the rules.
"""

import math
import queue
import secrets
import threading
from collections.abc import Callable

from .._base.clock import now
from .._base.json_object import Json
from .._calls.lanes import LaneName
from .._calls.request import Request, Response
from .._errors import HoldfastError, LockBusy, LockLost, logger
from .._settings.names import lock_path
from .activity import background_interval
from .claim import Claim, tokens_in
from .lease import deadline_in
from .renewal import LOST_WORK_WAIT, LeaseProtocol
from .states import ProtocolState
from .tracking.idle_threads import IdleTimer

# The duration of one long poll. It is short, so that a waiter notices a silent node before it loses its queue position.
_POLL = 3.0
# The poll until a node has queued the request. A free lock needs no wait, so silence soon reveals a frozen leader.
_FIRST_POLL = 0.2
# The longest wait that one attempt may ask for. Each attempt extends the wait, so the total has no limit.
_WAIT_MAX = 240.0


class LockClaim(Claim):
    """The claim for a lock or a multi-lock that has a lease of its own."""

    def _run_protocol(self) -> None:
        protocol = MultiLockProtocol(self) if "locks" in self.fields else LockProtocol(self)
        protocol.run()


class LockProtocol(LeaseProtocol):
    def __init__(self, claim: Claim) -> None:
        super().__init__(claim)
        self._name = claim.name
        self._id = ""
        # Whether the cluster may have queued or granted a request with that ID.
        self._may_exist = False
        self._idle_timer = IdleTimer()

    def run(self) -> None:
        claim = self._claim
        try:
            with self._recording_failure(), self._monitor.following(self._interest):
                self._acquire()
                self._keep_alive()
                if claim.is_taken:
                    self._hand_over()
            if claim.is_taken and claim.failure is not None:
                logger.warning("lock %r was not released, and expires after its TTL: %s", self._name, claim.failure)
        finally:
            if not claim.is_taken:
                claim.advance(ProtocolState.WITHDRAWING)
                self._withdraw()

    # Acquiring.

    def _acquire(self) -> None:
        wait_until = now() + self._claim.wait
        until = wait_until + self._claim.timeout
        while True:
            self._id = secrets.token_hex(16)
            try:
                response = self._poll(wait_until, until)
                self._accept(response, until)
                return
            except HoldfastError as error:
                # The grant ended before the work could start, for example because its response was lost or late.
                if error.code not in ("already_released", "lock_lost") or now() >= until:
                    raise
            self._withdraw()

    def _acquire_path(self) -> str:
        return f"{self._claim.path}/acquire"

    def _poll(self, wait_until: float, until: float) -> Response:
        """Repeats the acquire until it is granted. The request ID keeps its queue position, at any node."""
        claim = self._claim

        def body(poll: float) -> Json:
            # A wait that is over asks for 1 ms, because 0 would turn the retry into a try-lock.
            wait_ms = 0 if claim.wait == 0 else max(1, math.ceil(min(wait_until - now(), _WAIT_MAX) * 1000))
            return claim.fields | {"requestId": self._id, "waitMs": wait_ms, "pollMs": math.ceil(poll * 1000)}

        request = Request("POST", self._acquire_path(), body, {"requestId": self._id}, may_grant=True, poll=_FIRST_POLL)
        # The names of a multi-lock are in the body, which no gateway changes.
        if "locks" not in claim.fields:
            request.subject = ("lock", self._name)
        if claim.on_queued is not None:
            request.poll = 0
        completed_polls = 0
        try:
            while (response := self._call(request, until)).status == 202:
                completed_polls += 1
                self._monitor.start()
                claim.record_position(response.body)
                # Cluster time stops during an outage, so the cluster may consider the wait far from over.
                if now() > wait_until + 1:
                    raise LockBusy("wait_timeout", f"lock {self._name!r} was not free within {claim.wait:g} seconds")
                if request.poll > 0:
                    # A node that is shutting down ends a poll early.
                    claim.work_calls.sleep(response.sent_at + 0.1 - now())
                # The poll outlasts a short wait, so that the node ends it with a rejection.
                request.poll = min(_POLL, claim.wait + 0.25)
        except BaseException as error:
            # A rejection settles only the attempt that it responds to.
            was_rejected = isinstance(error, HoldfastError) and "status" in error.details
            self._may_exist = request.sent > (1 if was_rejected else 0)
            if was_rejected and isinstance(error, LockBusy) and error.code == "wait_timeout":
                claim.is_wait_settled = request.sent == completed_polls + 1
                # The node knows only what was left of the wait in the last attempt.
                detail = f"{error.detail}, after a wait of {claim.wait:g} seconds"
                raise LockBusy(error.code, detail, error.details) from None
            raise
        self._may_exist = True
        return response

    def _accept(self, response: Response, until: float) -> None:
        """Makes a grant ready to use, and offers it to the caller."""
        grant = response.body
        self._claim.cluster = response.cluster
        self._interest.names = list(tokens_in(grant).values())
        self._lease.hold_limit = response.sent_at + grant.get("maxValidForMs", math.inf) / 1000
        if grant.get("mustConfirm"):
            self._call(self._token_request("confirm", grant), until)
        self._begin_lease(response, until)
        self._offer(grant)

    def _offer(self, grant: Json) -> None:
        logger.debug("acquired lock %r with token %d", self._name, tokens_in(grant)[self._name])
        self._claim.grant = grant
        self._claim.advance(ProtocolState.HOLDING)

    def _withdraw(self) -> None:
        """Cancels a request that may be queued, granted or still in flight. Otherwise it could block the lock."""
        if not self._may_exist:
            return
        self._may_exist = False
        try:
            self._call_to_completion(self._withdrawal_request())
        except HoldfastError as error:
            logger.warning("the request for lock %r was not withdrawn, and expires by itself: %s", self._name, error)

    def _withdrawal_request(self) -> Request:
        return Request("DELETE", f"{self._claim.path}/requests/{self._id}", is_withdrawal=True)

    # Holding.

    def _keep_for_own_work(self) -> bool:
        """Renews the lease if that is due, and a canceled block's own work is busy. Returns whether it is valid."""
        claim = self._claim
        if claim.own_work.is_running() and claim.detect_loss() is None:
            is_idle = self._idle_timer.measure(claim.own_work.unfinished()) >= self._lease.ttl / 2
            if not is_idle and now() >= self._next_renewal():
                self._try_to_renew()
        return now() < self._lease.deadline

    def _renew(self, grant: Json, until: float) -> Response:
        return self._call(self._token_request("renew", grant), until)

    # Releasing.

    def _hand_over(self) -> None:
        """Releases whatever is left of the grant, once its work has ended."""
        claim = self._claim
        if (loss := claim.loss) is not None:
            if claim.is_abandoned:
                return
            logger.warning("%s", loss.detail)
            if loss.ended_by not in (None, "revoked") and len(claim.names) == 1:
                return
            # A revoked lock stays held until its deadline, and passes on earlier if the work stops before that.
            if loss.ended_by is None or not claim.wait_for(claim.has_caller_left, self._lease.deadline - now()):
                self._release_lost()
                return
        if self._outlast_leftover(self._keep_for_own_work) and not claim.is_abandoned:
            self._release()

    def _outlast_leftover(self, may_continue: Callable[[], bool]) -> bool:
        """Waits for the work that has outlived the block. Returns False if it has not ended in time."""
        if self._claim.leftover.wait(self._name, may_continue):
            return True
        logger.warning("lock %r was left to expire, because a thread may still work under it", self._name)
        return False

    def _release(self) -> None:
        claim = self._claim
        claim.advance(ProtocolState.RELEASING)
        request = self._release_request()
        try:
            body = self._send_release(request).body
            if stale := body.get("stale"):
                raise LockLost("it had already ended", stale[0])
        except LockLost as loss:
            claim.failure = None
            claim.is_released = True
            # A lease that ran out while its release was on the way has protected all the work.
            has_run_out = now() >= self._lease.deadline and loss.ended_by in ("expired", "max_hold", None)
            if claim.is_run or not has_run_out:
                claim.lose(loss)
            return
        claim.failure = None
        claim.is_released = True
        releases = body["released"] if "locks" in claim.grant else [body]
        if any(each.get("repeated") for each in releases) and request.sent == 1:
            claim.lose(LockLost("another client released it", {"endedBy": "released"}))
        logger.debug("released lock %r", self._name)

    def _release_lost(self) -> None:
        """Releases a grant that may still exist, once its work has returned. The caller does not wait for this."""
        claim = self._claim
        claim.advance(ProtocolState.RELEASING_LOST)
        until = now() + LOST_WORK_WAIT
        while not claim.has_caller_left():
            if claim.handover_calls.is_canceled or now() >= until:
                return
            claim.work_calls.sleep(background_interval())
        if self._outlast_leftover(lambda: now() < until) and not claim.is_abandoned:
            self._send_lost_release()

    def _release_request(self) -> Request:
        return self._token_request("release", self._claim.grant, self._claim.outcome)

    # Sending calls.

    def _token_request(self, action: str, grant: Json, fields: Json | None = None) -> Request:
        path = f"{lock_path(grant['lock'])}/{action}"
        token = {"token": grant["token"]}
        lane: LaneName = "release" if action == "release" else "renew"
        return Request("POST", path, token | (fields or {}), token, cluster=self._claim.cluster, lane=lane)


class MultiLockProtocol(LockProtocol):
    """The locks of a multi-lock are renewed together, and the loss of one stops the work under all."""

    def _acquire_path(self) -> str:
        return "/v1/locks/acquire"

    def _renew(self, grant: Json, until: float) -> Response:
        """Renews the locks concurrently, and returns the response with the earliest deadline."""
        results: queue.SimpleQueue[Response | BaseException] = queue.SimpleQueue()

        def renew(one: Json) -> None:
            try:
                results.put(self._call(self._token_request("renew", one), until))
            except LockLost as loss:
                results.put(LockLost(loss.detail, {"lock": one["lock"]} | loss.details))
            except BaseException as error:
                results.put(error)

        for one in grant["locks"]:
            try:
                threading.Thread(target=renew, args=(one,), name=f"holdfast {one['lock']}", daemon=True).start()
            except RuntimeError:
                # The process has run out of threads, or is exiting.
                renew(one)
        responses = []
        for _ in grant["locks"]:
            result = results.get()
            if isinstance(result, BaseException):
                raise result
            responses.append(result)
        return min(responses, key=deadline_in)

    def _release_request(self) -> Request:
        locks = [{"lock": name, "token": token} for name, token in self._claim.tokens().items()]
        return Request("POST", "/v1/locks/release", {"locks": locks}, cluster=self._claim.cluster, lane="release")
