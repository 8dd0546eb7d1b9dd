"""Closes a client or a session without handing over a lock under running work.

    1. Schedules start no new run, and leaders and partitions are asked to stop.
    2. Scheduled runs drain. The client stays usable, because they may need it.
    3. All calls end, and all other work is asked to stop.
    4. The work ends, however long that takes. Its locks are renewed meanwhile, and then released.
    5. The holders of manual locks get a limited time to release them. The remaining locks are left to expire.

After a failure of the program, step 2 delays the caller only for a grace period, and so do steps 4 and 5.

The steps are generators of waits, so that each interface can wait in its own way. They run in the calling thread,
because an exit hook may be unable to start another. A call that cannot wait for the end leaves them to a background
thread.
"""

import asyncio
import functools
import math
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Protocol

from ._base.block_stack import BlockStack
from ._base.clock import CLOCK_CHECK_INTERVAL, now
from ._base.waitable import Waitable
from ._calls.listener import CATCH_UP_WAIT
from ._errors import logger
from ._leases.activity import Activity
from ._leases.claim import Claim
from ._leases.failure import GRACE_PERIOD, is_failure, uncaught_exception
from ._leases.session import SessionClaim
from ._leases.states import ClientState
from ._leases.tracking.submissions import unrecorded_threads
from ._process import Process
from ._recipes.schedule import Scheduler
from ._recipes.worker import Worker

_REPORT_AFTER = 15.0
# How long a call waits if it has inherited the context of work, which may be waiting for that call.
_INHERITED_WAIT = 15.0
# A failure is logged at once if closing has to wait for work, and otherwise only if the releases take this long.
_SHOW_FAILURE_AFTER = 1.0
_NAMES_MAX = 5

# The blocks in which the current code runs. The tasks that a block starts inherit them, and the block may await those.
_enclosing_blocks: ContextVar[BlockStack[weakref.ref[Claim]]] = ContextVar("holdfast_blocks")
_NO_BLOCKS: BlockStack[weakref.ref[Claim]] = BlockStack()


def enter_block(claim: Claim) -> None:
    _enclosing_blocks.set(_enclosing_blocks.get(_NO_BLOCKS).with_block(weakref.ref(claim), is_open=_is_open))


def _is_open(block: weakref.ref[Claim]) -> bool:
    claim = block()
    return claim is not None and not claim.has_caller_left()


def _open_blocks() -> list[Claim]:
    return [claim for block in _enclosing_blocks.get(_NO_BLOCKS) if (claim := block()) and _is_open(block)]


@dataclass(frozen=True)
class Wait:
    """The arguments for one call of `Waitable.wait_for`, or of its asyncio counterpart."""

    subject: Waitable
    is_over: Callable[[], bool]
    timeout: float


def block_on(waits: Iterable[Wait]) -> None:
    for wait in waits:
        wait.subject.wait_for(wait.is_over, wait.timeout)


class _Scope(Protocol):
    # Whether a call of `close` has said which work it waits for.
    has_reported_wait: bool

    def activities(self) -> Sequence[Activity]: ...


def _is_inside_work(scope: _Scope, caller: object) -> bool:
    """Whether closing cannot end while this thread or task waits for it."""
    return any(activity.depends_on(caller) for activity in scope.activities())


def wait_until_closed(scope: Process | SessionClaim, *, caller: object, timeout: float) -> Wait:
    if timeout == math.inf and _is_inside_work(scope, caller):
        raise RuntimeError("wait_closed() would wait for the work that has called it: call it outside the work")
    return Wait(scope, scope.is_closed, timeout)


class _BaseClosing:
    """One call of `close` by a thread or task.

    `limit` is the call's timeout, and `timeout` is that of the client. `error` is the exception that has ended the
    `with` block, if it is a failure.
    """

    def __init__(
        self, scope: _Scope, *, caller: object, limit: float, timeout: float, error: BaseException | None
    ) -> None:
        self._scope = scope
        self._limit = limit
        self._has_failed = error is not None
        self._timeout = min(timeout, GRACE_PERIOD) if self._has_failed else timeout
        self._began_at = now()
        self._unshown_error = error
        self._is_inside_work = _is_inside_work(scope, caller)
        callers = {caller, *(block.holder for block in _open_blocks())}
        # The activities that may be unable to end before this call has returned.
        self._own = {each for each in scope.activities() if any(map(each.depends_on, callers))}

    def may_block_work(self) -> bool:
        """Whether the caller is work, or has inherited the context of work, and so cannot wait without a limit."""
        return bool(self._own)

    def _wait_briefly(self, scope: Process | SessionClaim) -> Iterator[Wait]:
        """Waits for a close in the background, for as long as a caller may that `may_block_work`."""
        # Any other work may need a lock or a mutex that the caller holds.
        if self._is_inside_work:
            return
        limit = min(self._limit, _INHERITED_WAIT)
        yield from self._wait(scope, scope.is_closed, self._began_at + limit)
        if not scope.is_closed():
            logger.warning(
                "close() returns after %g s with %s still held, and closing continues. Its caller has inherited the "
                "context of work, which may be waiting for it. Outside work, call wait_closed() before you exit",
                limit,
                _describe(scope.held_locks()),
            )

    def _announce_failure(self) -> None:
        # An inner `with` block has already shown the failure to the work whose grace period it has begun.
        if any(each.grace_until == math.inf and each.is_working() for each in self._scope.activities()):
            self._show_error()

    def _show_error(self) -> None:
        error, self._unshown_error = self._unshown_error, None
        if error is not None:
            trace = None if isinstance(error, SystemExit) else error
            logger.error("closing after a failure: %r", error, exc_info=trace)

    def _begin_grace_period(self) -> None:
        if self._has_failed:
            for activity in self._scope.activities():
                activity.begin_grace_period()

    def _has_overdue_work(self) -> bool:
        return any(activity.is_overdue() for activity in self._scope.activities())

    def _wait_within_grace_period(self, is_pending: Callable[[Activity], bool]) -> Iterator[Wait]:
        yield from self._wait_while(lambda activity: now() < activity.grace_until and is_pending(activity))

    def _report_overdue_work(self) -> None:
        logger.warning(
            "the failure is raised although the work under %s has not stopped within %g s. "
            "The client keeps renewing until that work returns, or the process ends",
            _enumerate(subject for claim in self._working_claims() for subject in _subjects_of(claim)),
            GRACE_PERIOD,
        )

    def _wait_while(self, is_pending: Callable[[Activity], bool], until: float = math.inf) -> Iterator[Wait]:
        def is_over(activity: Activity) -> bool:
            return activity.is_given_up or not is_pending(activity)

        for activity in self._scope.activities():
            yield from self._wait(activity, functools.partial(is_over, activity), until)

    def _wait(self, subject: Waitable, is_over: Callable[[], bool], until: float) -> Iterator[Wait]:
        while not is_over() and now() < until:
            if now() >= self._began_at + _SHOW_FAILURE_AFTER:
                self._show_error()
            self._report_long_wait()
            yield Wait(subject, is_over, min(until - now(), CLOCK_CHECK_INTERVAL))

    def _working_claims(self) -> list[Claim]:
        return [each for each in self._scope.activities() if isinstance(each, Claim) and each.is_working()]

    def _is_other_work(self, activity: Activity) -> bool:
        return activity not in self._own and activity.is_working()

    def _report_long_wait(self) -> None:
        if self._has_failed or self._scope.has_reported_wait or now() < self._began_at + _REPORT_AFTER:
            return
        if claims := self._working_claims():
            self._scope.has_reported_wait = True
            logger.warning(
                "close() has waited %g s for the work under %s, and keeps renewing until that work returns. "
                "Make the work stop when lock.lost is set, or pass timeout to close()",
                _REPORT_AFTER,
                _enumerate(claim.subject for claim in claims),
            )

    def _abandon_other_work(self) -> None:
        for activity in list(filter(self._is_other_work, self._scope.activities())):
            if isinstance(activity, Claim):
                logger.warning(
                    "%s is left to expire, because its work was still running when close() stopped waiting. "
                    "Wait for the work first, or pass a longer timeout to close()",
                    activity.subject,
                )
            activity.abandon()


class WorkerClosing(_BaseClosing):
    """Steps 1, 2 and 4 for a worker whose `with` block has failed. The worker's own thread hands over afterwards."""

    def __init__(self, worker: Worker[Any], *, caller: object, error: BaseException | None) -> None:
        super().__init__(worker, caller=caller, limit=math.inf, timeout=worker.timeout, error=error)
        self._worker = worker

    def hand_over(self) -> Iterator[Wait]:
        worker = self._worker
        self._announce_failure()
        if isinstance(worker, Scheduler):
            worker.limit_drain_after_failure()
        worker.shut_down()
        if self._is_inside_work:
            return
        yield from self._wait(worker, worker.has_drained, math.inf)
        self._begin_grace_period()
        yield from self._wait(worker, worker.is_cleaned_up, worker.grace_until)
        if self._has_overdue_work():
            self._report_overdue_work()


class SessionClosing(_BaseClosing):
    """Steps 3 and 4 for one session. The session's own thread closes it afterwards, even if the caller has left."""

    def __init__(self, session: SessionClaim, *, caller: object, limit: float, error: BaseException | None) -> None:
        failure = error if is_failure(error, is_closing=session.is_closing) else None
        super().__init__(session, caller=caller, limit=limit, timeout=session.timeout, error=failure)
        self._session = session

    def hand_over(self) -> Iterator[Wait]:
        session = self._session
        if session.is_inherited():
            return
        self._announce_failure()
        session.close_with_locks()
        self._begin_grace_period()
        if self.may_block_work():
            yield from self._wait_briefly(session)
            return
        lost_work_until = now() + min(self._limit, self._timeout)
        if self._has_failed:
            yield from self._wait_within_grace_period(self._is_other_work)
            if self._has_overdue_work():
                self._report_overdue_work()
                return
        yield from self._wait_while(self._is_other_work, now() + self._limit)
        self._abandon_other_work()
        if session.loss is None:
            # A block that has lost its lock keeps the session's other locks from being released.
            yield from self._wait_while(_is_in_block, lost_work_until)
        yield from self._wait(session, session.has_release_result, now() + session.release_timeout())
        if session.is_alive():
            session.abandon()


class Closing(_BaseClosing):
    """All steps, for a client."""

    def __init__(
        self, process: Process, *, caller: object, limit: float, timeout: float, error: BaseException | None
    ) -> None:
        failure = error if is_failure(error, is_closing=process.state is not ClientState.OPEN) else None
        super().__init__(process, caller=caller, limit=limit, timeout=timeout, error=failure)
        self._process = process
        # A failure does not shorten this time, because the process and the holder may outlive the failure.
        self._manual_timeout = timeout

    def close_in_background(self) -> Iterator[Wait]:
        """All steps, for a caller that `may_block_work`."""
        self._begin_drain()
        if not any(map(_is_draining, self._process.activities())):
            self._stop_work()
        if _start_thread(self._complete, daemon=True):
            _start_thread(self._keep_process_alive, daemon=False)
        yield from self._wait_briefly(self._process)

    def drain(self) -> Iterator[Wait]:
        """Steps 1 and 2."""
        self._begin_drain()
        yield from self._wait_while(_is_draining)

    def end_drain(self) -> Iterator[Wait]:
        """Interrupts the runs after an exception in the drain, and gives them a limited time to hand over."""
        self._stop_work()
        yield from self._wait_while(_is_handing_over, now() + min(self._limit, self._timeout))

    def hand_over(self) -> Iterator[Wait]:
        """Steps 3 to 5. After a failure, it returns early if a holder outlasts its grace period."""
        self._stop_work()
        if self._has_failed:
            yield from self._wait_within_grace_period(self._is_other_work)
            if self._has_overdue_work():
                yield from self._wait_within_grace_period(lambda each: _is_handing_over(each) and not each.is_overdue())
                self._report_overdue_work()
                return
        if self._has_failed and self._manual_timeout > GRACE_PERIOD:
            yield from self._wait_within_grace_period(_is_manual_lock)
            if locks := list(filter(_is_manual_lock, self._process.activities())):
                logger.warning(
                    "the failure is raised with %s still held. The client keeps renewing, and waits %g s for a release",
                    _describe(lock.name for lock in locks),
                    self._manual_timeout,
                )
                return
        yield from self._release_after_work()

    def finish_in_background(self) -> None:
        """Continues a call that has returned early. The work keeps its locks for as long as the process lives."""
        if not self._process.is_closed():
            _start_thread(self._complete, daemon=True)

    def _complete(self) -> None:
        block_on(self.drain())
        self._stop_work()
        block_on(self._release_after_work())

    def _keep_process_alive(self) -> None:
        """Delays the exit as a waiting caller would have. After a failure, the limits of a failure apply instead."""
        process = self._process
        while not process.wait_for(process.is_closed, CLOCK_CHECK_INTERVAL):
            working = self._working_claims()
            is_overdue = bool(working) and all(claim.is_overdue() for claim in working)
            if is_overdue or is_failure(uncaught_exception(), is_closing=True):
                return

    def _stop_work(self) -> None:
        self._process.stop()
        self._begin_grace_period()

    def _release_after_work(self) -> Iterator[Wait]:
        """Steps 4 and 5."""
        until = now() + self._limit
        manual_until = now() + self._manual_timeout if self._limit == math.inf else until
        yield from self._wait_while(self._is_other_work, until)
        self._abandon_other_work()
        if self._own:
            # The limit does not apply to the work that has made the call.
            yield from self._wait_while(_is_work_that_can_end)
            until = math.inf
        yield from self._wait_while(_is_manual_lock, manual_until)
        self._abandon_manual_locks()
        yield from self._wait_while(_is_handing_over, min(until, now() + self._timeout))
        yield from self._end()

    def _begin_drain(self) -> None:
        self._announce_failure()
        self._process.advance(ClientState.DRAINING)
        for activity in self._process.activities():
            if isinstance(activity, Scheduler) and self._has_failed:
                activity.limit_drain_after_failure()
            elif isinstance(activity, Scheduler) and activity not in self._own:
                activity.set_default_drain(self._limit, source="timeout")
            if activity.is_continuous:
                activity.shut_down()

    def _abandon_manual_locks(self) -> None:
        locks = list(filter(_is_manual_lock, self._process.activities()))
        if locks:
            logger.warning(
                "close() leaves %s to expire, because %s. Release each lock before or while the client closes",
                _describe(lock.name for lock in locks),
                "its holder did not release it" if len(locks) == 1 else "their holders did not release them",
            )
        for lock in locks:
            lock.abandon()

    def _end(self) -> Iterator[Wait]:
        for activity in self._process.activities():
            if _is_handing_over(activity):
                logger.warning("the client closed without releasing %s, which expires after its TTL", activity.subject)
            activity.abandon()
        transport = self._process.transport
        transport.close()
        if transport.listener is not None:
            yield Wait(transport.listener, transport.listener.has_caught_up, CATCH_UP_WAIT)
        self._process.advance(ClientState.CLOSED)


def _start_thread(target: Callable[[], None], *, daemon: bool) -> bool:
    try:
        with unrecorded_threads():
            threading.Thread(target=target, name="holdfast close", daemon=daemon).start()
    except RuntimeError as error:
        logger.warning("the client may not finish closing, because it cannot start a thread: %s", error)
        return False
    return True


def _is_draining(activity: Activity) -> bool:
    return isinstance(activity, Scheduler) and not activity.has_drained() and activity.is_working()


def _is_work_that_can_end(activity: Activity) -> bool:
    """A block that the program has entered and never left must not keep the process from exiting."""
    if not isinstance(activity, Claim) or not activity.is_working():
        return False
    holder = activity.holder
    if isinstance(holder, asyncio.Task):
        return threading.main_thread().is_alive() or holder.get_loop().is_running()
    return holder is not threading.main_thread() or threading.main_thread().is_alive()


def _is_in_block(activity: Activity) -> bool:
    return isinstance(activity, Claim) and activity.is_in_block()


def _is_manual_lock(activity: Activity) -> bool:
    return isinstance(activity, Claim) and activity.is_held_manually()


def _is_handing_over(activity: Activity) -> bool:
    return not (activity.is_cleaned_up() or activity.is_given_up or _is_manual_lock(activity))


def _describe(locks: Iterable[str]) -> str:
    return _enumerate(f"lock {name!r}" for name in locks)


def _subjects_of(claim: Claim) -> list[str]:
    """A multi-lock has several, and the work of a session has no lock of its own."""
    return [f"lock {name!r}" for name in claim.names] or [claim.subject]


def _enumerate(subjects: Iterable[str]) -> str:
    listed = sorted(set(subjects))
    more = f" and {len(listed) - _NAMES_MAX} more" if len(listed) > _NAMES_MAX else ""
    return ", ".join(listed[:_NAMES_MAX]) + more or "no lock"
