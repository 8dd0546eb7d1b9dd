"""The worker behind `schedule`. It asks the node which run is due, and requests that run as `once` does."""

import contextlib
import math
import time
from datetime import datetime

from .._base.cancellation import Cancellation
from .._base.clock import CLOCK_CHECK_INTERVAL, backoff, now
from .._base.json_object import Json
from .._calls.request import Request, Response
from .._calls.transport import Transport
from .._errors import HoldfastError, LockBusy, RunMissed, Unavailable, logger
from .._leases.failure import GRACE_PERIOD
from .._leases.protocol import LockClaim
from .._leases.states import CallerState, WorkerState
from .worker import WorkClaim, Worker

# How long after the end of its wait a run may still start.
_LATE_GRANT = 0.25
# The least time between two requests for one run. The cluster enforces the real backoff.
_REPEAT_AFTER = 1.0
_LAST_CALL_TIMEOUT = 1.0


class RunClaim(WorkClaim, LockClaim):
    start_by = math.inf

    def take(self) -> None:
        # Cluster time stops during an outage, so the cluster can grant a run that a later one has superseded.
        if self.grant and now() > self.start_by:
            raise LockBusy("wait_timeout", f"run {self.fields['once']} of job {self.name!r} was granted too late")
        super().take()

    def withdraw(self) -> None:
        """Ends the wait, but not work that has started."""
        with self._state_mutex:
            if not self.is_taken:
                self.close()


class Scheduler(Worker[RunClaim]):
    def __init__(
        self, transport: Transport, name: str, fields: Json, *, plan: Json, drain: float, timeout: float
    ) -> None:
        super().__init__(transport, name, fields, timeout=timeout)
        self._plan = plan
        self._started_at = now()
        self._current: RunClaim | None = None
        self._repeat_at = -math.inf
        self._drain_limit = drain
        # What has set that limit, for messages.
        self._drain_source = "drain"
        self._drain_until = math.inf
        self._has_announced_drain = False

    # The caller's side.

    def run_in_progress(self) -> RunClaim | None:
        """Returns the claim whose work is running under its lock, and has not been asked to stop."""
        claim = self._current
        if claim is None or claim.caller_state is not CallerState.WORKING or claim.was_interrupted():
            return None
        return claim

    def set_default_drain(self, limit: float, *, source: str) -> None:
        """Limits the drain, unless the schedule has a limit of its own."""
        has_own_limit = self._drain_source == "drain" and self._drain_limit < math.inf
        if not has_own_limit and limit < self._drain_limit:
            self._drain_limit = limit
            self._drain_source = source

    def limit_drain_after_failure(self) -> None:
        self.set_default_drain(GRACE_PERIOD, source="the grace period")

    def stop(self) -> None:
        """Lets a run in progress finish, within the limit of the drain."""
        if self.is_inherited():
            return
        if self._drain_limit == 0:
            super().close()
            return
        self._drain_until = min(self._drain_until, now() + self._drain_limit)
        self._stop_starting_work(WorkerState.DRAINING)
        self._withdraw()
        self._wake()

    def shut_down(self) -> None:
        """Like `stop`, but says why the shutdown takes time."""
        self.stop()
        claim = self.run_in_progress()
        if claim is None or self.has_drained() or self._has_announced_drain:
            return
        self._has_announced_drain = True
        run = self._describe(claim)
        if self._drain_limit == math.inf:
            logger.warning("waiting for %s to finish before stopping. Set drain to limit this wait", run)
        else:
            limit = f"{self._drain_limit:g} s ({self._drain_source})"
            logger.warning("waiting up to %s for %s to finish before stopping", limit, run)

    def has_drained(self) -> bool:
        return self.is_inherited() or self.state is not WorkerState.DRAINING or self.run_in_progress() is None

    def close(self) -> None:
        claim = self.run_in_progress()
        if claim is not None and not self.has_drained():
            if now() >= self._drain_until:
                limit = f"{self._drain_source} ({self._drain_limit:g} s)"
                logger.warning("%s did not finish within %s, and is interrupted", self._describe(claim), limit)
            else:
                logger.warning("%s is interrupted, because its drain was ended early", self._describe(claim))
        super().close()

    def _describe(self, claim: RunClaim) -> str:
        return f"run {claim.fields['once']!r} of job {self.name!r}"

    def _withdraw(self) -> None:
        if self._current is not None:
            self._current.withdraw()

    # The thread's side.

    def _attend(self) -> None:
        failures = 0
        while not self.is_stopping():
            try:
                response = self._ask(self.work_calls, self.timeout)
                pause = self._follow(response)
                failures = 0
            except HoldfastError as error:
                self._survive(error)
                failures = 1 if isinstance(error, Unavailable) else failures + 1
                pause = backoff(failures, first=1, longest=8)
            self._sleep(pause)
        self._drain()
        while self._is_busy() and not self.handover_calls.is_canceled:
            self._sleep(1)
        if self._has_responded:
            try:
                self._ask(self.new_cancellation(), _LAST_CALL_TIMEOUT, stopping=True)
            except HoldfastError as error:
                logger.warning("job %r stopped without learning whether it missed a run: %s", self.name, error)

    def _drain(self) -> None:
        # `stop` may not have withdrawn the claim yet, and no run may start once this loop has found none.
        self._withdraw()
        while self.run_in_progress() is not None and not self.is_inherited():
            if now() >= self._drain_until:
                self.close()
            else:
                self._sleep(min(self._drain_until - now(), CLOCK_CHECK_INTERVAL))
        super()._drain()

    def _ask(self, cancellation: Cancellation, timeout: float, **more: object) -> Response:
        def body(_poll: float) -> Json:
            clocks = {"now": int(time.time() * 1000), "uptimeMs": int((now() - self._started_at) * 1000)}
            return self._plan | more | clocks

        path = f"/v1/jobs/{self._quoted_name}/next"
        request = Request("POST", path, body, {"job": self.name}, subject=("job", self.name))
        response = self.transport.call(request, until=now() + timeout, cancellation=cancellation)
        self._plan["cursor"] = response.body["cursor"]
        self._record_response(response)
        for missed in response.body["missed"]:
            self._report_error(RunMissed("run_missed", missed["message"], {"lock": self.name} | missed))
        return response

    def _follow(self, response: Response) -> float:
        """Requests the run that is due. Returns the time until the next call."""
        run = response.body["run"]
        pause = float(response.body["askInMs"]) / 1000
        is_same = self._current is not None and self._current.fields["once"] == run
        if self._current is not None and not is_same and not self._current.grant:
            self._current.withdraw()
        if run is None or self._is_busy():
            return pause
        if is_same and now() < self._repeat_at:
            return min(pause, self._repeat_at - now())
        self._request_run(run, wait_until=response.sent_at + response.body["waitMs"] / 1000)
        return pause

    def _request_run(self, run: str, *, wait_until: float) -> None:
        fields = self.fields | {"once": run}
        wait = max(0.0, wait_until - now())
        claim = RunClaim(self.transport, self.name, fields, wait=wait, timeout=self.timeout)
        claim.start_by = wait_until + _LATE_GRANT
        with contextlib.suppress(ValueError):
            claim.planned_at = datetime.fromisoformat(run)
        self._current = claim
        self._start_work(claim)

    def _is_busy(self) -> bool:
        # Work that has lost its lock may never return, and must not keep later runs from starting.
        return self._current is not None and not self._current.has_returned and self._current.detect_loss() is None

    def _is_expected(self, claim: RunClaim, error: BaseException | None) -> bool:
        # The node reports a run that was given up.
        codes = ("lock_held", "wait_timeout", "already_done", "attempts_exhausted")
        return not claim.is_taken and isinstance(error, HoldfastError) and error.code in codes

    def _after_work(self, claim: RunClaim, error: BaseException | None) -> None:
        self._repeat_at = now() + _REPEAT_AFTER

    def _on_change(self, claim: RunClaim) -> None:
        super()._on_change(claim)
        self._wake()
