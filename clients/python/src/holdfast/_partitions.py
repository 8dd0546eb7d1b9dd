"""The worker behind `partitions`. One heartbeat renews its session and all its partitions, and tells it what to run.

A heartbeat may be delayed or repeated, so the node releases only the tokens that it names as `stopped`. The worker
names a token there after its work has returned, and never uses it again.
"""

import math
import secrets
import threading
import urllib.parse
from dataclasses import dataclass, field

from ._clock import CLOCK_CHECK_INTERVAL, backoff, check_interval, now
from ._connections import ProcessCancellation
from ._errors import ClientClosed, HoldfastError, LockLost, Unavailable, logger, rejection
from ._request import cause_of, open_requests
from ._transport import Call, Json, Response, Transport
from ._worker import Worker, WorkRequest

# Work counts as hung if it is still running this long after the end of its lease.
_HUNG_AFTER = 0.5
# How long the worker waits for the work of a lost session before it joins again.
_DRAIN_MAX = 3.0
_FAILURES_MAX = 100
_PREDECESSOR_CHECK_INTERVAL = 0.05


class PartitionRequest(WorkRequest):
    """One call of a partition's work. Its thread makes no calls, because the heartbeats renew and release the grant."""

    # The previous call under the same token, which may have left work in a thread.
    predecessor: WorkRequest | None = None
    began_at: float | None = None
    is_moving = False
    # The number of grants in its session.
    peers = 1

    @property
    def token(self) -> int:
        return int(self.grant["token"])

    def is_decided(self) -> bool:
        return self.began_at is not None or self.is_stopped()

    def stop_reason(self) -> HoldfastError | None:
        if (reason := super().stop_reason()) is None and self.is_moving:
            return LockLost(f"{self.name!r} moves to another worker", {"lock": self.name, "endedBy": "rebalance"})
        return reason

    def was_stopped(self) -> bool:
        return self.is_moving or super().was_stopped()

    def next_check(self) -> float:
        # The worker's thread also notices a suspension. With 1,000 partitions, this saves 75% of the idle CPU time.
        return min(check_interval(threads=self.peers), self.remaining() or math.inf)

    def conclude(self, *, must_confirm: bool) -> None:
        if must_confirm:
            raise RuntimeError("the work of a partition cannot release its lock: return, or stop the worker")

    def follow(self, entry: Json, response: Response) -> None:
        with self._changed:
            self.peers = len(response.body["partitions"])
            # A response that arrives after the deadline must not revive the lock.
            if self._current_loss() is None:
                self._deadline = max(self._deadline, response.sent_at + entry["validForMs"] / 1000)
            is_capped = entry["validForMs"] + self._margin * 1000 < response.body["validForMs"]
            self._hold_limit = self._deadline if is_capped and "maxHoldMs" in self.fields else math.inf
            if entry.get("reason") == "revoked":
                self.lose(LockLost("it was revoked", {"endedBy": "revoked"}))
            elif entry["action"] != "run" and not self.is_moving:
                self.is_moving = True
                self._notify()

    def expire(self, loss: LockLost) -> None:
        with self._changed:
            self.lose(self._current_loss() or loss)
            self._deadline = min(self._deadline, now())

    def _acquire(self) -> None:
        previous, self.predecessor = self.predecessor, None
        while previous is not None and not previous.is_done() and not self.is_finished():
            self._finishing.sleep(_PREDECESSOR_CHECK_INTERVAL)
        # Only a new token lets a resource reject the writes of a thread that has outlasted the wait.
        if previous is not None and previous.leftover and previous.leftover.is_running() and not self.is_stopped():
            self.lose(LockLost("it was given up, because a thread of its previous call is still running"))
        self.began_at = now()
        self._notify()

    def _keep_alive(self) -> None:
        while not self.is_finished():
            self._finishing.sleep(3600)

    def _release(self) -> None:
        # A release causes no lock delay, so the wait includes the one that an expiry would have.
        self._outlast_leftover(self._deadline + self.fields.get("lockDelayMs", 0) / 1000)


@dataclass
class Session:
    id: str
    cluster: str | None
    stop_at: float
    # The latest request for each token that the node may still list.
    claims: dict[int, PartitionRequest] = field(default_factory=dict)


class PartitionWorker(Worker):
    _requests: list[PartitionRequest]  # type: ignore[assignment]
    _session: Session

    def __init__(self, transport: Transport, name: str, fields: Json, *, timeout: float) -> None:
        super().__init__(transport, name, fields, timeout=timeout)
        self._retry_delay: float = fields.get("retryMs", 1000) / 1000
        self._healthy_after: float = fields.get("healthyAfterMs", max(180, 32 * self._retry_delay) * 1000) / 1000
        # The time and the record of each partition's last failure, the oldest first. They outlive moves and sessions.
        self._failures: dict[str, tuple[float, Json]] = {}

    def _attend(self) -> None:
        failures = 0
        while not self.is_finished():
            self._finishing.sleep(backoff(failures, first=1, longest=8) if failures else 0)
            try:
                self._session, failures = self._open_session(), 0
            except HoldfastError as error:
                self._survive(error)
                failures = 1 if isinstance(error, Unavailable) else failures + 1
                continue
            try:
                self._send_heartbeats(self._session)
            except LockLost as loss:
                self._report_error(
                    LockLost(f"the worker of {self.name!r} lost its session: {loss.detail}", loss.details)
                )
                failures = 1
            finally:
                self._end_session(self._session)

    def _open_session(self) -> Session:
        body = {"ttlMs": self.fields["ttlMs"], "supportsRevoke": True, "requestId": secrets.token_hex(16)}
        opened = self._call(Call("POST", "/v1/sessions", body, {"ttlMs": body["ttlMs"]}), now() + self._timeout)
        return Session(opened.body["session"], opened.cluster, self._stop_time(opened))

    def _stop_time(self, response: Response) -> float:
        return float(response.sent_at + response.body["validForMs"] / 1000 - self._margin)

    def _send_heartbeats(self, session: Session) -> None:
        """Returns when the worker has left. Raises LockLost if the session is lost."""
        path, failure = f"/v1/partitions/{urllib.parse.quote(self.name, safe='')}/heartbeat", ""
        while now() < session.stop_at:
            body, expect = self._heartbeat(session), {"session": session.id}
            call = Call("POST", path, body, expect, cluster=session.cluster, lane="renew", since="0.7.0")
            try:
                response = self._transport.call(call, until=session.stop_at, cancellation=self.retrying)
            except ClientClosed:
                return
            except HoldfastError as error:
                if error.code in ("lock_lost", "session_ended", "session_unknown"):
                    raise LockLost(error.detail, error.details) from None
                # The lease is still valid. A denied key may be replaced in its file before the deadline.
                self._survive(error, is_repeated=bool(failure) or isinstance(error, Unavailable))
                failure = f" ({error})"
                self.retrying.sleep(min(session.stop_at - now(), 1, self.ttl / 10))
                continue
            if now() < session.stop_at:
                session.stop_at, failure = self._stop_time(response), ""
                self._follow(session, response, stopped=body["stopped"])
                self._sleep(response.body["askInMs"] / 1000)
        raise LockLost(f"it was not renewed in time{failure}")

    def _heartbeat(self, session: Session) -> Json:
        groups = {
            each.name for each in open_requests() if type(each) is type(self) and each._transport is self._transport
        }
        with self._mutex:
            working = [each for each in self._requests if not each.is_over()]
            running = {each.token for each in working} & session.claims.keys()
            failures = list(self._failures.values())[-_FAILURES_MAX:]
        return {name: value for name, value in self.fields.items() if name != "ttlMs"} | {
            "session": session.id,
            "running": list(running),
            "stopped": list(session.claims.keys() - running),
            "hung": list({str(each.partition) for each in working if now() > each._deadline + _HUNG_AFTER}),
            "failures": [record | {"agoMs": round((now() - at) * 1000)} for at, record in failures],
            "hasOtherGroups": len(groups) > 1,
            "leaving": self.is_finished(),
        }

    def _follow(self, session: Session, response: Response, *, stopped: list[int]) -> None:
        entries = {each["token"]: each for each in response.body["partitions"]}
        with self._mutex:
            for token in session.claims.keys() - entries.keys():
                if (request := session.claims.pop(token)).token not in stopped:
                    request.expire(LockLost("the cluster has ended its grant"))
            busy = {str(each.partition) for each in self._requests if not each.is_over()}
            for token, entry in entries.items():
                if token in session.claims:
                    session.claims[token].follow(entry, response)
                # The node offers a grant again, so one for a partition whose earlier work is running can be ignored.
                elif entry["partition"] not in busy or entry["action"] != "run":
                    request = self._claim(entry["partition"], token, response.sent_at + entry["validForMs"] / 1000)
                    request.follow(entry, response)
                    if not request.is_stopped():
                        self._start_work(request)
            for problem in response.body["errors"]:
                self._report_error(rejection(problem))
                self._count_failure(problem["partition"], problem["detail"], lasted=0)
        self._record_response(response)

    def _claim(self, partition: str, token: int, deadline: float) -> PartitionRequest:
        name = f"{self.name}/partitions/{partition}"
        request = PartitionRequest(self._transport, name, self.fields, wait=0, timeout=self._timeout)
        request.partition = int(partition) if "count" in self.fields else partition
        request.grant, request.cluster, request._deadline = (
            {"lock": name, "token": token},
            self._session.cluster,
            deadline,
        )
        self._session.claims[token] = request
        return request

    def _after_work(self, request: WorkRequest, error: BaseException | None) -> None:
        """Restarts the work under the same token, so that an occasional failure moves nothing."""
        assert isinstance(request, PartitionRequest)
        if request.was_stopped():
            return
        partition, lasted, delay = str(request.partition), now() - (request.began_at or now()), self._retry_delay
        if error is None:
            self._failures.pop(partition, None)
        else:
            count = self._count_failure(partition, cause_of(error), lasted=lasted)
            delay *= 1 if lasted > 32 * delay else 2 ** min(count - 1, 5)
            self._wake()
        successor = self._claim(partition, request.token, request._deadline)
        successor.delay, successor.predecessor = delay, request
        self._start_work(successor)

    def _count_failure(self, partition: str, cause: str, *, lasted: float) -> int:
        _, earlier = self._failures.pop(partition, (0, {"count": 0}))
        count = 1 if lasted > self._healthy_after else int(earlier["count"]) + 1
        record = {"partition": partition, "cause": cause, "count": count, "lastedMs": round(lasted * 1000)}
        self._failures[partition] = now(), record
        return count

    def _on_change(self, request: WorkRequest) -> None:
        # The loss of a session is reported once, and not for each of its partitions.
        request.is_loss_reported |= request._loss is not None and now() >= self._session.stop_at
        super()._on_change(request)
        if request.was_stopped() and request.is_over():
            self._wake()

    def _wake(self) -> None:
        # Closing the session releases everything, so a worker without work need not wait for its last heartbeat.
        if self.is_finished() and all(each.is_over() for each in self._requests):
            self.retrying.cancel()
        super()._wake()

    def _end_session(self, session: Session) -> None:
        session.stop_at = -math.inf
        with self._mutex:
            working = [each for each in self._requests if each.token in session.claims and not each.is_over()]
            for request in working:
                request.expire(LockLost("the worker's session has ended"))
        if self.is_finished() and not working:
            self._close(session, working)
            return
        closing = threading.Thread(
            target=self._close, args=(session, working), name=f"holdfast {self.name}", daemon=True
        )
        closing.start()
        closing.join(_DRAIN_MAX)

    def _close(self, session: Session, working: list[PartitionRequest]) -> None:
        """Closes a session once its work has returned. Leases do not run during an outage, so it may still exist."""
        for request in working:
            while not request.wait_for(request.is_over, CLOCK_CHECK_INTERVAL):
                if self.is_done():
                    return
        call = Call("DELETE", f"/v1/sessions/{session.id}", cluster=session.cluster, lane="release")
        while not self.is_inherited():
            try:
                self._transport.call(call, until=now() + self._timeout, cancellation=ProcessCancellation(self._pid))
                return
            except HoldfastError as error:
                if self.is_finished() or not isinstance(error, Unavailable):
                    logger.warning("a session of %r was not closed, and expires after its TTL: %s", self.name, error)
                    return
