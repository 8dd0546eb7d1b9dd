"""The worker behind `partitions`. One heartbeat renews its session and all its partitions, and tells it what to run.

A heartbeat may be delayed or repeated, so the node releases only the tokens that it names as `stopped`. The worker
names a token there after its work has returned, and never uses it again.
"""

import functools
import itertools
import math
import threading
from dataclasses import dataclass, field

from .._base.clock import CLOCK_CHECK_INTERVAL, backoff, check_interval, now
from .._base.json_object import Json
from .._calls.monitor import Interest
from .._calls.request import Request, Response
from .._calls.transport import Transport
from .._errors import ClientClosed, HoldfastError, LockLost, NameMismatch, Unavailable, logger, rejection
from .._leases.activity import open_activities
from .._leases.lease import deadline_in, effective_ttl, safety_margin
from .._leases.outcomes import cause_of
from .._leases.reporter import late_session
from .._leases.session_protocol import closing_request, opening_request
from .._leases.states import ProtocolState
from .._leases.tracking.idle_threads import IdleTimer
from .._leases.tracking.leftover import BlockWork, Leftover
from .worker import WorkClaim, Worker

# Work counts as hung if it is still running this long after the end of its lease.
_HUNG_AFTER = 0.5
# How long the worker waits for the work of a lost session before it joins again.
_REJOIN_WAIT = 3.0
_FAILURES_MAX = 100
_PREDECESSOR_CHECK_INTERVAL = 0.05


class PartitionClaim(WorkClaim):
    """One call of a partition's work. Its thread makes no calls, because the heartbeats renew and release the grant."""

    has_own_lease = False
    # The previous call under the same token, which may have left work in a thread.
    predecessor: WorkClaim | None = None
    # The part of `leftover` that is not in `own_work`, and may be unrelated.
    _uncertain_work = Leftover()
    _has_warned = False
    began_at: float | None = None
    is_moving = False
    # The number of grants in its session.
    peers = 1

    @property
    def token(self) -> int:
        return int(self.grant["token"])

    @functools.cached_property
    def _idle_timer(self) -> IdleTimer:
        return IdleTimer()

    def stop_reason(self) -> HoldfastError | None:
        if (reason := super().stop_reason()) is None and self.is_moving:
            return LockLost(f"{self.name!r} moves to another worker", {"lock": self.name, "endedBy": "rebalance"})
        return reason

    def was_interrupted(self) -> bool:
        return self.is_moving or super().was_interrupted()

    def has_work_ended(self) -> bool:
        return super().has_work_ended() and not self.own_work.is_running()

    def end_block(self, block_work: BlockWork, leftover: Leftover) -> None:
        """The heartbeats keep the grant for what this call and the earlier ones under its token have left running."""
        own_work = self.own_work.unfinished() | block_work.own_work().work
        super().end_block(block_work, leftover)
        self.own_work = Leftover(own_work)
        self._uncertain_work = Leftover(leftover.work - own_work)

    def succeed(self, previous: PartitionClaim) -> None:
        """Takes over from the previous call under the same token."""
        self.predecessor = previous
        self.lease = previous.lease
        self.metadata = previous.metadata
        self.own_work = previous.own_work
        previous.own_work = Leftover()

    def forget_idle_threads(self) -> None:
        """Stops keeping the grant for a call that has left only idle threads. The wait until the deadline remains."""
        if not (self.has_returned and self.was_interrupted() and self.own_work.is_running()):
            return
        is_idle = self._idle_timer.measure(self.own_work.unfinished()) >= self.lease.ttl / 2
        # A thread that takes another task during that wait must still keep the grant.
        if is_idle and self.is_cleaned_up():
            logger.warning("%r counts %s as idle, after half a TTL in Queue.get", self.name, str(self.own_work))
            self.own_work = Leftover()

    def warn_if_delayed(self) -> None:
        """Says once why a partition is still busy, although its call has ended."""
        if not self._has_warned and super().has_work_ended() and self.own_work.is_running():
            self._has_warned = True
            logger.warning("the work of %r has not stopped, because it still runs %s", self.name, str(self.own_work))

    def next_check(self) -> float:
        # The worker's thread also notices a suspension. With 1,000 partitions, this saves 75% of the idle CPU time.
        return min(check_interval(threads=self.peers), self.remaining() or math.inf)

    def conclude(self, *, must_confirm: bool) -> None:
        if must_confirm:
            raise RuntimeError("the work of a partition cannot release its lock: return, or stop the worker")

    def follow(self, entry: Json, response: Response) -> None:
        with self._state_mutex:
            self.peers = len(response.body["partitions"])
            # A response that arrives after the deadline must not revive the lock.
            if self.detect_loss() is None:
                self.lease.deadline = max(self.lease.deadline, response.sent_at + entry["validForMs"] / 1000)
            is_capped = entry["validForMs"] + self.lease.margin * 1000 < response.body["validForMs"]
            self.lease.hold_limit = self.lease.deadline if is_capped and "maxHoldMs" in self.fields else math.inf
            if entry.get("reason") == "revoked":
                self.lose(_revocation(entry.get("revocationReason")))
            elif entry["action"] != "run" and not self.is_moving:
                self.is_moving = True
                self._notify()

    def expire(self, loss: LockLost) -> None:
        with self._state_mutex:
            self.lose(self.detect_loss() or loss)
            self.lease.deadline = min(self.lease.deadline, now())

    def _run_protocol(self) -> None:
        self._outlast_predecessor()
        self.began_at = now()
        self.advance(ProtocolState.HOLDING)
        while not self.has_caller_left():
            self.work_calls.sleep(3600)
        # A release causes no lock delay, so the wait includes the one that an expiry would have.
        until = self.lease.deadline + self.fields.get("lockDelayMs", 0) / 1000
        if not self.leftover.wait(self.name, lambda: now() < until) and self._uncertain_work.is_running():
            logger.warning("%r waits no longer for %s, which may be unrelated", self.name, str(self._uncertain_work))

    def _outlast_predecessor(self) -> None:
        previous = self.predecessor
        if previous is None:
            return
        # The calls would otherwise form a chain that is never collected.
        self.predecessor = None
        while not previous.is_cleaned_up() and not self.has_caller_left():
            self.work_calls.sleep(_PREDECESSOR_CHECK_INTERVAL)
        # Only a new token lets a resource reject the writes of a thread that has outlasted the wait.
        if previous.leftover.is_running() and not self.must_stop():
            self.own_work = Leftover()
            self.lose(LockLost("it was given up, because a thread of its previous call is still running"))


@dataclass(frozen=True)
class Failure:
    """The latest failure of a partition's work."""

    partition: str
    cause: str
    # The number of failures in a row.
    count: int
    lasted: float
    ended_at: float

    def to_json(self) -> Json:
        return {
            "partition": self.partition,
            "cause": self.cause,
            "count": self.count,
            "lastedMs": round(self.lasted * 1000),
            "agoMs": round((now() - self.ended_at) * 1000),
        }


@dataclass
class Session:
    id: str
    cluster: str | None
    stop_at: float
    # The value of `stop_at` for which a late renewal was reported.
    late_stop_at: float = -math.inf
    # The latest claim for each token that the node may still list.
    claims: dict[int, PartitionClaim] = field(default_factory=dict)


class PartitionWorker(Worker[PartitionClaim]):
    _session: Session

    def __init__(self, transport: Transport, name: str, fields: Json, *, timeout: float) -> None:
        super().__init__(transport, name, fields, timeout=timeout)
        self._ttl = effective_ttl(fields)
        self._retry_delay: float = fields.get("retryMs", 1000) / 1000
        self._healthy_after: float = fields.get("healthyAfterMs", max(180, 32 * self._retry_delay) * 1000) / 1000
        # The failures by partition, the oldest first. They outlive moves and sessions.
        self._failures: dict[str, Failure] = {}
        # The index of the claim at which `_has_work` has last found work.
        self._search_start = 0

    def _attend(self) -> None:
        failures = 0
        while not self.is_stopping():
            self.work_calls.sleep(backoff(failures, first=1, longest=8) if failures else 0)
            try:
                self._session = self._open_session()
                failures = 0
            except HoldfastError as error:
                self._survive(error)
                failures = 1 if isinstance(error, Unavailable) else failures + 1
                continue
            interest = Interest(
                ttl=self._ttl, wake=self._wake, report_lateness=functools.partial(self._report_lateness, self._session)
            )
            interest.names = [self._session.id]
            try:
                with self.transport.monitor.following(interest):
                    self._send_heartbeats(self._session)
            except LockLost as loss:
                self._report_error(
                    LockLost(f"the worker of {self.name!r} lost its session: {loss.detail}", loss.details)
                )
                failures = 1
            finally:
                self._end_session(self._session)

    def _open_session(self) -> Session:
        request = opening_request({"name": self.fields["owner"], "ttlMs": self.fields["ttlMs"]})
        opened = self.transport.call(request, until=now() + self.timeout, cancellation=self.work_calls)
        return Session(opened.body["session"], opened.cluster, self._stop_time(opened))

    def _stop_time(self, response: Response) -> float:
        return deadline_in(response) - safety_margin(self._ttl)

    def _report_lateness(self, session: Session) -> None:
        stop_at = session.stop_at
        late_at = stop_at + safety_margin(self._ttl) - self.fields["ttlMs"] / 3000
        if self.transport.listener is not None and late_at <= now() < stop_at and stop_at != session.late_stop_at:
            session.late_stop_at = stop_at
            self.transport.listener.publish(late_session(session.id))

    def _send_heartbeats(self, session: Session) -> None:
        """Returns when the worker has left. Raises LockLost if the session is lost."""
        path = f"/v1/partitions/{self._quoted_name}/heartbeat"
        failure = ""
        while now() < session.stop_at:
            self._check_own_work()
            body = self._heartbeat(session)
            request = Request(
                "POST",
                path,
                body,
                {"session": session.id},
                subject=("group", self.name),
                may_grant=True,
                cluster=session.cluster,
                lane="renew",
            )
            try:
                response = self.transport.call(request, until=session.stop_at, cancellation=self.handover_calls)
            except ClientClosed:
                return
            except NameMismatch as error:
                if not self._has_responded:
                    raise
                # Only closing the session gives back the partitions of the other group.
                raise LockLost(error.detail) from None
            except HoldfastError as error:
                if isinstance(error, LockLost):
                    raise LockLost(error.detail, error.details) from None
                # The lease is still valid. A denied key may be replaced in its file before the deadline.
                self._survive(error, is_repeated=bool(failure) or isinstance(error, Unavailable))
                failure = f" ({error})"
                self.handover_calls.sleep(min(session.stop_at - now(), 1, self._ttl / 10))
                continue
            if now() < session.stop_at:
                session.stop_at = self._stop_time(response)
                failure = ""
                self._follow(session, response, stopped=body["stopped"])
                self.transport.monitor.start()
                self._sleep(response.body["askInMs"] / 1000)
        raise LockLost(f"it was not renewed in time{failure}")

    def _check_own_work(self) -> None:
        """Looks at the jobs and threads that calls have left running, because they do not announce their end."""
        for claim in self._claims:
            claim.forget_idle_threads()
            claim.warn_if_delayed()
        self._leave_if_idle()

    def _heartbeat(self, session: Session) -> Json:
        workers = [each for each in open_activities() if isinstance(each, PartitionWorker)]
        groups = {each.name for each in workers if each.transport is self.transport}
        with self._mutex:
            working = [each for each in self._claims if not each.has_work_ended()]
            abandoned = {token for token, claim in session.claims.items() if claim.is_abandoned}
            running = abandoned | ({each.token for each in working} & session.claims.keys())
            failures = list(self._failures.values())[-_FAILURES_MAX:]
        return {name: value for name, value in self.fields.items() if name != "ttlMs"} | {
            "session": session.id,
            "running": list(running),
            "stopped": list(session.claims.keys() - running),
            "hung": list({str(each.partition) for each in working if now() > each.lease.deadline + _HUNG_AFTER}),
            "failures": [failure.to_json() for failure in failures],
            "hasOtherGroups": len(groups) > 1,
            "leaving": self.is_stopping(),
        }

    def _follow(self, session: Session, response: Response, *, stopped: list[int]) -> None:
        entries = {each["token"]: each for each in response.body["partitions"]}
        with self._mutex:
            for token in session.claims.keys() - entries.keys():
                claim = session.claims.pop(token)
                claim.is_released = True
                if token not in stopped:
                    claim.expire(LockLost("the cluster has ended its grant"))
            busy = {str(each.partition) for each in self._claims if not each.has_work_ended()}
            for token, entry in entries.items():
                if token in session.claims:
                    session.claims[token].follow(entry, response)
                # The node offers a grant again, so one for a partition whose earlier work is running can be ignored.
                elif entry["partition"] not in busy or entry["action"] != "run":
                    claim = self._claim(entry["partition"], token, response.sent_at + entry["validForMs"] / 1000)
                    claim.follow(entry, response)
                    if not claim.must_stop():
                        self._start_work(claim)
            for problem in response.body["errors"]:
                self._report_error(rejection(problem))
                self._count_failure(problem["partition"], problem["detail"], lasted=0)
        self._record_response(response)

    def _claim(self, partition: str, token: int, deadline: float) -> PartitionClaim:
        name = f"{self.name}/partitions/{partition}"
        claim = PartitionClaim(self.transport, name, self.fields, wait=0, timeout=self.timeout)
        claim.partition = int(partition) if "count" in self.fields else partition
        claim.grant = {"lock": name, "token": token}
        claim.cluster = self._session.cluster
        claim.lease.deadline = deadline
        self._session.claims[token] = claim
        return claim

    def _after_work(self, claim: PartitionClaim, error: BaseException | None) -> None:
        """Restarts the work under the same token, so that an occasional failure moves nothing."""
        if claim.was_interrupted():
            return
        partition = str(claim.partition)
        lasted = 0 if claim.began_at is None else now() - claim.began_at
        delay = self._retry_delay
        if error is None:
            self._failures.pop(partition, None)
        else:
            count = self._count_failure(partition, cause_of(error), lasted=lasted)
            if lasted <= 32 * delay:
                delay *= 2 ** min(count - 1, 5)
            self._wake()
        successor = self._claim(partition, claim.token, claim.lease.deadline)
        successor.delay = delay
        successor.succeed(claim)
        self._start_work(successor)

    def _count_failure(self, partition: str, cause: str, *, lasted: float) -> int:
        earlier = self._failures.pop(partition, None)
        count = 1 if earlier is None or lasted > self._healthy_after else earlier.count + 1
        self._failures[partition] = Failure(partition, cause, count, lasted, ended_at=now())
        return count

    def _on_change(self, claim: PartitionClaim) -> None:
        # The loss of a session is reported once, and not for each of its partitions.
        if claim.loss is not None and now() >= self._session.stop_at:
            claim.is_loss_reported = True
        super()._on_change(claim)
        if claim.was_interrupted() and claim.has_work_ended():
            self._wake()

    def _wake(self) -> None:
        self._leave_if_idle()
        super()._wake()

    def _leave_if_idle(self) -> None:
        # Closing the session releases everything, so a worker without work need not wait for its last heartbeat.
        if self.is_stopping() and not self.handover_calls.is_canceled and not self._has_work():
            self.handover_calls.cancel()

    def _has_work(self) -> bool:
        """Continues the previous search. Starting at either end would take quadratic time during some shutdowns."""
        claims = self._claims
        count = len(claims)
        start = min(self._search_start, count)
        for index in itertools.chain(range(start, count), range(start)):
            if not claims[index].has_work_ended():
                self._search_start = index
                return True
        return False

    def _end_session(self, session: Session) -> None:
        session.stop_at = -math.inf
        with self._mutex:
            working = [each for each in self._claims if each.token in session.claims and not each.has_work_ended()]
            for claim in working:
                claim.expire(LockLost("the worker's session has ended"))
        if self.is_stopping() and not working:
            self._close(session, working)
            return
        closing = threading.Thread(
            target=self._close, args=(session, working), name=f"holdfast {self.name}", daemon=True
        )
        closing.start()
        closing.join(_REJOIN_WAIT)

    def _close(self, session: Session, working: list[PartitionClaim]) -> None:
        """Closes a session once its work has returned. Leases do not run during an outage, so it may still exist."""
        for claim in working:
            while not claim.wait_for(claim.has_work_ended, CLOCK_CHECK_INTERVAL):
                if self.is_cleaned_up():
                    return
        if any(each.is_abandoned for each in session.claims.values()):
            return
        request = closing_request(session.id, session.cluster)
        while not self.is_inherited():
            try:
                self.transport.call(request, until=now() + self.timeout, cancellation=self.new_cancellation())
                for claim in session.claims.values():
                    claim.is_released = True
                return
            except HoldfastError as error:
                if self.is_stopping() or not isinstance(error, Unavailable):
                    logger.warning("a session of %r was not closed, and expires after its TTL: %s", self.name, error)
                    return


def _revocation(reason: str | None) -> LockLost:
    if reason is None:
        return LockLost("it was revoked", {"endedBy": "revoked"})
    return LockLost(f"it was revoked ({reason})", {"endedBy": "revoked", "reason": reason})
