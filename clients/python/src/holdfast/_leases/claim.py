"""A claim is the life of one lock in a client, from its first attempt to its release.

It is the state that the caller, in either interface, shares with the thread that runs `protocol`. `states` has their
lifecycles.

    caller:  start()            take()  ...the work...  finish()            conclude()
    thread:  acquire, confirm   renew, renew, ...       release or withdraw

The thread does not decide whether the lease has run out. Every reader compares the deadline with the clock, so a thread
that is stuck or starved can lose the lock but cannot hide the loss.
"""

import asyncio
import contextlib
import copy
import math
import sys
import threading
import weakref
from abc import abstractmethod
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime

from .._base.clock import CLOCK_CHECK_INTERVAL, now
from .._base.json_object import Json
from .._base.thread_cache import ThreadCache
from .._calls.client_events import Mode
from .._calls.transport import Transport
from .._errors import ClientClosed, HoldfastError, LockLost, Unavailable, logger
from .._settings.names import lock_path
from .activity import Activity, open_activities, waiting_interval
from .garbage import collector
from .lease import Lease
from .metadata import MetadataLog
from .outcomes import DONE, is_clean_exit, run_outcome
from .reporter import Reporter
from .states import CallerState, ProtocolState, transition
from .tracking.leftover import BlockWork, Leftover

# How long a failed or interrupted acquire waits for its withdrawal, which then continues in the background.
_WITHDRAWAL_GRACE = 3.0
# In these states the grant has ended, as far as the application is concerned.
_AFTER_GRANT = (ProtocolState.RETRYING_RELEASE, ProtocolState.RELEASING_LOST, ProtocolState.ENDED)
# A successful exit cannot complete a run, because a SIGTERM handler exits in the same way.
_EXIT_WARNING = (
    "run %r of job %r is not done and can be executed again, because sys.exit() interrupted its work. "
    "To complete a run, return from the work; call a Click command with standalone_mode=False"
)
_NO_OUTCOME_ERROR = (
    "run {run!r} of job {job!r} was released without an outcome, so the cluster gives it up. "
    "Return from the work instead, or call lock.mark_done() before lock.release()"
)


@dataclass(frozen=True)
class QueuePosition:
    """Where a request waits."""

    sequence: int
    """The request's sequence number. The lowest one is served first."""
    position: int | None
    """1 is next. It is None for a multi-lock, which waits in no single queue."""


type QueueHandler = Callable[[QueuePosition], object]


@contextlib.contextmanager
def logging_handler_failure(claim: Claim) -> Iterator[None]:
    """Keeps an exception of `on_queued` from ending the wait."""
    try:
        yield
    except Exception:
        logger.exception("on_queued failed for %s", claim.subject)


def open_claims() -> list[Claim]:
    """Returns the claims of all clients in this process that are not cleaned up."""
    return [activity for activity in open_activities() if isinstance(activity, Claim)]


def tokens_in(grant: Json) -> dict[str, int]:
    return {each["lock"]: each["token"] for each in grant.get("locks", [grant])}


def held_locks(claims: Iterable[Claim]) -> list[str]:
    """Returns the names of the locks that the claims may still hold, in order."""
    return sorted({name for claim in claims if claim.may_be_held() for name in claim.names})


class Claim(Activity):
    """A subclass provides the protocol."""

    # What a worker requested the lock for.
    partition: int | str | None = None
    planned_at: datetime | None = None
    # Whether it renews its lease itself, and does not rely on a session.
    has_own_lease = True
    # Whether another claim waits for its release, which is then retried without a limit.
    has_successor = False

    def __init__(
        self, transport: Transport, name: str, fields: Json, *, wait: float, timeout: float, lease: Lease | None = None
    ) -> None:
        super().__init__(transport, name, fields, timeout=timeout)
        self.path = lock_path(name)
        self.wait = wait
        # The backoff before the first attempt.
        self.delay = 0.0
        self.on_queued: QueueHandler | None = None
        self.metadata = MetadataLog(fields.get("metadata"))
        self._reporter = None if transport.listener is None else Reporter(transport.listener)
        # The latest position that a node has sent, and the latest that `on_queued` has received.
        self._position: QueuePosition | None = None
        self._reported_position: QueuePosition | None = None

        self.caller_state = CallerState.WAITING
        # The thread or task whose block holds the lock; None for a lock that is released manually.
        self.holder: object = None
        # For each of its locks, the holder's blocks that have that lock. The client refers to these sets only weakly.
        self.block_sets: list[weakref.WeakSet[Claim]] = []
        # The jobs and threads of an asyncio block, while it runs.
        self.block_work: BlockWork | None = None
        # Work that outlives the block. The release waits for it.
        self.leftover = Leftover()
        # The part of it that certainly runs for the block. The lease is renewed for it.
        self.own_work = Leftover()
        # What the release reports about a run.
        self.outcome: Json = {}
        self.has_raised = False
        # The identity of the exception that the caller was already handling when it received the grant.
        self._outer_error_id = id(None)
        # Whether blocking work was told to stop by a further lock that it had acquired.
        self.has_interrupted_inner_lock = False

        self.protocol_state = ProtocolState.NEW
        # The node's response to the acquire. It is empty until the grant is ready to use.
        self.grant: Json = {}
        # The cluster that issued the grant, if it is known.
        self.cluster: str | None = None
        self.lease = lease or Lease(fields)
        # Whether a node has ended the wait, and no attempt is still in flight. The withdrawal is then a precaution.
        self.is_wait_settled = False
        # Whether a node has confirmed the end of the grant.
        self.is_released = False

        # The three reasons to stop the work. None is ever taken back.
        self.loss: LockLost | None = None
        # The session has lost its member lock. Unlike after a loss, the lease is still renewed for the work.
        self.interruption: LockLost | None = None
        self.is_closing = False
        # Whether a closing client has given up on the work. The lock is then never released, even if its block ends:
        # the end of `asyncio.run` cancels every task, but not the subprocess or the query that the task waits for.
        self.is_abandoned = False

    @property
    def names(self) -> list[str]:
        return list(self.fields.get("locks", [self.name]))

    @property
    def mode(self) -> Mode:
        mode: Mode = self.grant.get("mode", "exclusive")
        return mode

    @property
    def session_id(self) -> str | None:
        """It is None unless the claim is for a session."""
        return None

    @property
    def is_run(self) -> bool:
        return "once" in self.fields

    @property
    def is_taken(self) -> bool:
        """Whether the caller has received the grant, and may therefore have started the work."""
        return self.caller_state in (CallerState.WORKING, CallerState.FINISHED)

    def has_caller_left(self) -> bool:
        return self.caller_state in (CallerState.FINISHED, CallerState.GAVE_UP)

    def needs_lease(self) -> bool:
        """Whether the caller, or work that has outlived its block, may still rely on the lock."""
        return not self.has_caller_left() or self.own_work.is_running()

    def may_be_held(self) -> bool:
        """Whether the lock is in use, on its way back, or left to expire."""
        return self.is_taken and not self.is_released and (self.is_abandoned or self._is_valid())

    def is_left_to_expire(self) -> bool:
        """Whether a close has given up on the lock, and its lease has not run out yet."""
        return self.is_abandoned and now() < self.lease.deadline

    def tokens(self) -> dict[str, int]:
        """Returns the token of each granted lock."""
        return tokens_in(self.grant) if self.grant else {}

    # The caller acquires the lock.

    def start(self, threads: ThreadCache) -> None:
        # The claim may have been created before a fork.
        self.check()
        super().start(threads)

    def waits_for_own(self, other: Claim) -> bool:
        """Whether this conflicts with an enclosing block that has one of its locks. Locks are not reentrant."""
        is_either_exclusive = any(each.fields.keys().isdisjoint({"mode", "limit"}) for each in (self, other))
        return self.wait > 0 and is_either_exclusive

    def has_acquire_result(self) -> bool:
        """Whether the caller can go on to `take`."""
        is_acquiring = self.protocol_state in (ProtocolState.NEW, ProtocolState.ACQUIRING)
        return not is_acquiring or self.must_stop()

    def has_acquire_news(self) -> bool:
        return self._position != self._reported_position or self.has_acquire_result()

    def next_position(self) -> QueuePosition | None:
        """Returns the position to pass to `on_queued`, if there is a new one."""
        position = self._position
        if position == self._reported_position:
            return None
        self._reported_position = position
        return position

    def take(self) -> None:
        """Hands the grant to the caller, or raises the reason why there is none."""
        with self._state_mutex:
            if self.failure is not None and not self.is_closing:
                raise self.failure
            self.check()
            self._outer_error_id = id(sys.exception())
            self.caller_state = transition(self.caller_state, to=CallerState.WORKING)
            if self._reporter is not None:
                self._reporter.report_grant(self.tokens(), self.mode, backoff=self.delay)

    # The caller works.

    def stop_reason(self) -> HoldfastError | None:
        """Returns why the work must stop, or None while the lock is certainly held."""
        if self.is_inherited():
            return LockLost(f"{self.subject} belongs to the parent process, and is not renewed after a fork")
        with self._state_mutex:
            if self.detect_loss() is not None:
                return copy.copy(self.loss)
            if self.interruption is not None:
                return copy.copy(self.interruption)
            if self.is_closing:
                return ClientClosed(f"{self.closed_subject()} is closed")
            if self.has_caller_left():
                return LockLost(f"lock {self.name!r} was released", {"endedBy": "released"})
            return None

    def must_stop(self) -> bool:
        return self.stop_reason() is not None

    def check(self) -> None:
        if (reason := self.stop_reason()) is not None:
            raise reason

    def check_held(self) -> None:
        """Like `check`, but passes while the lock is kept for work that has been told to stop."""
        if self.is_inherited() or not self.needs_lease():
            self.check()
        loss = self.detect_loss()
        if loss is not None and not (loss.ended_by == "revoked" and now() < self.lease.deadline):
            self.check()

    def remaining(self) -> float:
        return 0.0 if self.must_stop() else max(0.0, self.lease.stop_at - now())

    def next_check(self) -> float:
        # Such a caller relies on no lease, and is notified of every change. The main thread also handles signals.
        is_only_waiting = not self.grant or self.protocol_state is ProtocolState.RETRYING_LOST
        if is_only_waiting and threading.get_ident() != threading.main_thread().ident:
            return waiting_interval()
        if not self.needs_lease():
            return CLOCK_CHECK_INTERVAL
        return min(CLOCK_CHECK_INTERVAL, self.remaining() or math.inf)

    def add_user(self) -> None:
        if (block_work := self.block_work) is not None:
            block_work.add_user()

    def mark_done(self) -> None:
        if not self.is_run:
            return
        if self.is_inherited():
            self.check()
        with self._state_mutex:
            # A thread that has outlived its block can still complete the run, because the release waits for it.
            if self.detect_loss() is None and self.protocol_state is ProtocolState.HOLDING:
                self.outcome = DONE
            elif self.loss is not None or self.outcome != DONE:
                self.check()

    # The caller leaves.

    def end_block(self, block_work: BlockWork, leftover: Leftover) -> None:
        """Makes the release wait for the leftover of an asyncio block, unless the block has released the lock."""
        self.block_work = None
        if not self.has_caller_left():
            self.leftover = leftover
            if leftover.work:
                self.own_work = block_work.own_work()

    def work_error(self) -> BaseException | None:
        """Returns the exception of a run's work, if the caller is in a `finally` or `except` block for one."""
        error = sys.exception()
        return error if self.is_run and id(error) != self._outer_error_id else None

    def withhold_outcome(self) -> None:
        """Precedes a manual release without an error, which does not say how a run will end."""
        if self.is_run and not self.is_inherited():
            with self._state_mutex:
                if not self.must_stop():
                    self._leave(CallerState.FINISHED)

    def finish(self, error: BaseException | None) -> None:
        """Ends the caller's side, after the wait or the work has returned or raised `error`."""
        if self.is_inherited():
            return
        with self._state_mutex:
            self.has_raised |= error is not None
            if self.caller_state is CallerState.WAITING:
                self._leave(CallerState.GAVE_UP)
            elif self.caller_state is CallerState.WORKING:
                # After a pause, the work can end before any other thread has read the clock.
                self.detect_loss()
                if self.is_run:
                    self._record_outcome(error)
                self._leave(CallerState.FINISHED)
            elif self.protocol_state is ProtocolState.RETRYING_RELEASE:
                # The caller tries again, and so waits for the retries of the release.
                self.advance(ProtocolState.RELEASING)

    def ensure_finished(self, error: BaseException) -> None:
        """Follows each `finish` that is left by an exception, because a signal handler may have raised halfway."""
        if not self.has_caller_left():
            self.finish(error)
        elif not self.is_inherited():
            self._announce_leaving()

    def release_timeout(self) -> float:
        """Returns how long the caller waits for `has_release_result`."""
        if self.is_taken and not self.leftover.work:
            return self.timeout + _WITHDRAWAL_GRACE
        return 0 if self.is_wait_settled else _WITHDRAWAL_GRACE

    def has_release_result(self) -> bool:
        """Whether the caller can go on to `conclude`. The release may continue in the background."""
        is_in_background = self.protocol_state in (ProtocolState.RETRYING_RELEASE, ProtocolState.RELEASING_LOST)
        return is_in_background or self.is_cleaned_up()

    def conclude(self, *, must_confirm: bool) -> None:
        """Raises if work that returned normally was not protected to its end, or did not complete its run."""
        is_confirmed = self.protocol_state is ProtocolState.ENDED and self.failure is None
        if self.is_run and not self.outcome and self.loss is None and not self.is_inherited():
            raise RuntimeError(_NO_OUTCOME_ERROR.format(run=self.fields["once"], job=self.name))
        was_lost = self.loss is not None or self.interruption is not None
        if self.is_inherited() or was_lost or (self.is_run and self.outcome != DONE):
            self.check()
        if (self.is_run or must_confirm) and not is_confirmed:
            raise self.failure or Unavailable("unreachable", f"no node confirmed the release of lock {self.name!r}")

    def was_interrupted(self) -> bool:
        """Whether the client has asked the work to stop."""
        return self.is_closing or self.loss is not None or self.interruption is not None

    def may_be_incomplete(self) -> bool:
        """Whether the work may have stopped halfway, for example inside a transaction."""
        return self.is_taken and (self.has_raised or self.was_interrupted() or self.has_interrupted_inner_lock)

    def free_abandoned_resources(self) -> None:
        """Frees what incomplete work has left open. The caller must be about to drop the exception of that work."""
        if self.may_be_incomplete():
            collector.collect_soon()

    def _record_outcome(self, error: BaseException | None) -> None:
        reason = self.stop_reason() or error
        if self.outcome == DONE and self.loss is None:
            return
        self.outcome = run_outcome(reason)
        if is_clean_exit(reason):
            logger.warning(_EXIT_WARNING, self.fields["once"], self.name)

    def _leave(self, state: CallerState) -> None:
        self.caller_state = transition(self.caller_state, to=state)
        self._announce_leaving()

    def _announce_leaving(self) -> None:
        self.work_calls.cancel()
        self._notify()

    # The client closes.

    def close(self) -> None:
        """Asks the work to stop. Its lock keeps being renewed until its block has ended, or it is released."""
        with self._state_mutex:
            self.is_closing = True
            self._notify()
            if not self.is_taken:
                self.finish(None)

    def closed_subject(self) -> str:
        """Returns what the application has closed, for messages."""
        return "the client"

    def is_in_block(self) -> bool:
        # A task whose event loop has been closed never continues.
        is_stranded = isinstance(self.holder, asyncio.Task) and self.holder.get_loop().is_closed()
        return self.caller_state is CallerState.WORKING and self.holder is not None and not is_stranded

    def is_working(self) -> bool:
        return (self.is_in_block() or self.own_work.is_running()) and self._is_valid()

    def has_work_stopped(self) -> bool:
        return not self.is_working()

    def is_held_manually(self) -> bool:
        """Whether the lock is from `acquire`. Only its holder knows when the work under it has ended."""
        return self.caller_state is CallerState.WORKING and self.holder is None and self._is_valid()

    def _is_valid(self) -> bool:
        return not self.is_inherited() and self.detect_loss() is None

    def depends_on(self, caller: object) -> bool:
        return self.holder is caller and not self.has_caller_left()

    def is_cleaned_up(self) -> bool:
        if self.is_inherited():
            return True
        if self.protocol_state is ProtocolState.RELEASING_LOST:
            # The release is worth a short wait, but the work under a lost lock is not.
            return not self.has_caller_left() or bool(self.leftover.work)
        if self.protocol_state is ProtocolState.RETRYING_RELEASE:
            # Beyond the deadline, only the outcome of a run is worth delaying an exit.
            return not self.is_run and now() >= self.lease.deadline
        return self.protocol_state in (ProtocolState.NEW, ProtocolState.RETRYING_LOST, ProtocolState.ENDED)

    def forgo_release(self) -> None:
        """Leaves the lock to expire. Unlike `abandon`, it keeps renewing for the threads that the block has left."""
        if self.may_be_held() and not self.is_abandoned:
            logger.warning("lock %r is left to expire, because its work was canceled before it had stopped", self.name)
        self.is_abandoned = True

    def abandon(self) -> None:
        if self.needs_lease():
            self.is_abandoned = True
            cause = "before its holder released it" if self.holder is None else "and the work did not stop"
            self.lose(LockLost(f"{self.closed_subject()} was closed {cause}, so it is left to expire"))
        super().abandon()

    # The protocol reports its progress.

    def advance(self, state: ProtocolState) -> None:
        with self._state_mutex:
            self.protocol_state = transition(self.protocol_state, to=state)
            if self._reporter is not None and state in _AFTER_GRANT:
                self._reporter.report_end(self.loss)
        # No caller waits for these two states, and each needless wakeup competes for the GIL.
        if state not in (ProtocolState.ACQUIRING, ProtocolState.RELEASING):
            self._notify()

    def record_position(self, body: Json) -> None:
        if self.on_queued is not None:
            self._position = QueuePosition(body["sequence"], body.get("position"))
            self._notify()

    def extend(self, deadline: float) -> None:
        with self._state_mutex:
            # A response that arrives after the deadline must not revive the lock.
            self.detect_loss()
            self.lease.extend(deadline)

    def lose(self, loss: LockLost) -> None:
        with self._state_mutex:
            if self.loss is None:
                details = {"lock": self.name} | loss.details
                self.loss = LockLost(f"lock {details['lock']!r} is lost: {loss.detail}", details)
                if self._reporter is not None and not self._outlasts_loss(self.loss):
                    self._reporter.report_end(self.loss)
                self._notify()

    def _outlasts_loss(self, loss: LockLost) -> bool:
        """Whether the grant continues until its work has stopped."""
        return loss.ended_by == "revoked"

    def report_late_renewal(self) -> None:
        if self._reporter is not None and self.has_own_lease and now() >= self.lease.late_at:
            with self._state_mutex:
                if self.loss is None and self.needs_lease() and now() >= self.lease.late_at:
                    self._reporter.report_late_renewal(deadline=self.lease.deadline, session=self.session_id)

    def detect_loss(self) -> LockLost | None:
        """Checks the clock and the cluster, and returns the loss if there is one."""
        with self._state_mutex:
            if self.loss is None and self.grant and self.needs_lease():
                if self.transport.router.has_left(self.cluster):
                    self.lose(LockLost("the endpoints now belong to a different cluster"))
                elif (expiry := self.lease.expiry()) is not None:
                    self.report_late_renewal()
                    self.lose(expiry)
            return self.loss

    def _serve(self) -> None:
        self.advance(ProtocolState.ACQUIRING)
        try:
            self.work_calls.sleep(self.delay)
            self._run_protocol()
        finally:
            self._end_protocol()

    @abstractmethod
    def _run_protocol(self) -> None:
        """Makes the calls, on the claim's thread."""

    def _end_protocol(self) -> None:
        self.advance(ProtocolState.ENDED)
