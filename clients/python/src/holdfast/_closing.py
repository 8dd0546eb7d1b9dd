"""Closes a client or a session without handing over a lock under running work.

    1. Schedules start no new run, and leaders and partitions are asked to stop.
    2. Scheduled runs drain. The client stays usable, because they may need it.
    3. All calls end, and all other work is asked to stop.
    4. The work ends, however long that takes. Its locks are renewed meanwhile, and then released.
    5. The holders of manual locks get a limited time to release them. The remaining locks are left to expire.

The steps are generators of waits, so that each interface can wait in its own way. They run in the calling thread,
because an exit hook cannot start another. A call that cannot wait leaves them to a background thread.
"""

import asyncio
import functools
import itertools
import math
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Protocol

from ._activity import Activity
from ._clock import CLOCK_CHECK_INTERVAL, now
from ._errors import logger
from ._process import Process
from ._request import Request
from ._schedule import Scheduler
from ._session import SessionRequest
from ._states import ClientState
from ._tracking.submissions import unrecorded_threads

_REPORT_AFTER = 15.0
_NAMES_MAX = 5

# The blocks in which the current code runs. The tasks that a block starts inherit them, and the block may await those.
_enclosing_blocks: ContextVar[tuple[weakref.ref[Request], ...]] = ContextVar("holdfast_blocks", default=())


def enter_block(request: Request) -> None:
    """A block may end in another context, so ended blocks are dropped here and not at their end."""
    _enclosing_blocks.set(tuple(map(weakref.ref, [*_open_blocks(), request])))


def _open_blocks() -> list[Request]:
    requests = (reference() for reference in _enclosing_blocks.get())
    return [request for request in requests if request is not None and not request.has_caller_left()]


@dataclass(frozen=True)
class Wait:
    """The arguments for one call of `Activity.wait_for`, or of its asyncio counterpart."""

    activity: Activity
    is_over: Callable[[], bool]
    timeout: float


def block_on(waits: Iterable[Wait]) -> None:
    for wait in waits:
        wait.activity.wait_for(wait.is_over, wait.timeout)


class _Scope(Protocol):
    # Whether a call of `close` has said which work it waits for.
    has_reported_wait: bool

    def activities(self) -> Sequence[Activity]: ...


class _BaseClosing:
    """One call of `close` by a thread or task. `limit` is the call's timeout, and `timeout` is that of the client."""

    def __init__(self, scope: _Scope, *, caller: object, limit: float, timeout: float) -> None:
        self._scope = scope
        self._limit = limit
        self._timeout = timeout
        self._report_at = now() + _REPORT_AFTER
        callers = [caller, *(block.holder for block in _open_blocks())]
        # The activities that cannot end before this call has returned.
        self._own = {each for each in scope.activities() if any(map(each.depends_on, callers))}

    def is_inside_work(self) -> bool:
        """Such a call must not wait at all, because any other work may need a lock or a mutex that its caller holds."""
        return bool(self._own)

    def _wait_while(self, is_pending: Callable[[Activity], bool], until: float = math.inf) -> Iterator[Wait]:
        def is_over(activity: Activity) -> bool:
            return activity.is_given_up or not is_pending(activity)

        for activity in self._scope.activities():
            while not is_over(activity) and now() < until:
                self._report_long_wait()
                yield Wait(activity, functools.partial(is_over, activity), min(until - now(), CLOCK_CHECK_INTERVAL))

    def _is_other_work(self, activity: Activity) -> bool:
        return activity not in self._own and activity.is_working()

    def _report_long_wait(self) -> None:
        if self._scope.has_reported_wait or now() < self._report_at:
            return
        requests = [each for each in self._scope.activities() if isinstance(each, Request) and each.is_working()]
        if requests:
            self._scope.has_reported_wait = True
            logger.warning(
                "close() has waited %g s for the work under %s, and keeps renewing until that work returns. "
                "Make the work stop when lock.lost is set, or pass timeout to close()",
                _REPORT_AFTER,
                _describe(requests),
            )

    def _abandon_other_work(self) -> None:
        for activity in list(filter(self._is_other_work, self._scope.activities())):
            if isinstance(activity, Request):
                logger.warning(
                    "lock %r is left to expire, because its work was still running when close() stopped waiting. "
                    "Wait for the work first, or pass a longer timeout to close()",
                    activity.name,
                )
            activity.abandon()


class SessionClosing(_BaseClosing):
    """Steps 3 and 4 for one session. The session's own thread closes it afterwards, even if the caller has left."""

    def __init__(self, session: SessionRequest, *, caller: object, limit: float) -> None:
        super().__init__(session, caller=caller, limit=limit, timeout=session.timeout)
        self._session = session

    def hand_over(self) -> Iterator[Wait]:
        session = self._session
        if session.is_inherited():
            return
        session.close_with_locks()
        if self.is_inside_work():
            return
        grace_until = now() + min(self._limit, self._timeout)
        yield from self._wait_while(self._is_other_work, now() + self._limit)
        self._abandon_other_work()
        if session.loss is None:
            # A block that has lost its lock keeps the session's other locks from being released.
            yield from self._wait_while(_is_in_block, grace_until)
        yield Wait(session, session.has_release_result, session.release_timeout())
        if session.is_alive():
            session.abandon()


class Closing(_BaseClosing):
    """All steps, for a client."""

    def __init__(self, process: Process, *, caller: object, limit: float, timeout: float) -> None:
        super().__init__(process, caller=caller, limit=limit, timeout=timeout)
        self._process = process

    def begin_in_background(self) -> None:
        self._begin_drain()
        if not any(map(_is_draining, self._process.activities())):
            self._process.stop()
        # The process must not exit under the other work, as it would not if the caller had waited.
        self._start_thread(daemon=False)

    def drain(self) -> Iterator[Wait]:
        """Steps 1 and 2."""
        self._begin_drain()
        yield from self._wait_while(_is_draining)

    def end_drain(self) -> Iterator[Wait]:
        """Interrupts the runs after an exception in the drain, and gives them a limited time to hand over."""
        self._process.stop()
        yield from self._wait_while(_is_handing_over, now() + min(self._limit, self._timeout))

    def hand_over(self) -> Iterator[Wait]:
        """Steps 3 to 5."""
        self._process.stop()
        until = now() + self._limit
        manual_until = now() + self._timeout if self._limit == math.inf else until
        yield from self._wait_while(self._is_other_work, until)
        self._abandon_other_work()
        if self._own:
            # The limit does not apply to the work that has made the call.
            yield from self._wait_while(_is_work_that_can_end)
            until = math.inf
        yield from self._wait_while(_is_manual_lock, manual_until)
        self._abandon_manual_locks()
        yield from self._wait_while(_is_handing_over, min(until, now() + self._timeout))
        self._end()

    def finish_in_background(self) -> None:
        """Continues a call that an exception has ended. The work keeps its locks for as long as the process lives."""
        if self._process.state is not ClientState.CLOSED:
            self._start_thread(daemon=True)

    def _begin_drain(self) -> None:
        self._process.advance(ClientState.DRAINING)
        for activity in self._process.activities():
            if isinstance(activity, Scheduler) and activity not in self._own:
                activity.set_default_drain(self._limit)
            if activity.is_continuous:
                activity.shut_down()

    def _start_thread(self, *, daemon: bool) -> None:
        waits = itertools.chain(self.drain(), self.hand_over())
        try:
            with unrecorded_threads():
                threading.Thread(target=block_on, args=(waits,), name="holdfast close", daemon=daemon).start()
        except RuntimeError as error:
            logger.warning("the client does not finish closing, because it cannot start a thread: %s", error)

    def _abandon_manual_locks(self) -> None:
        locks = list(filter(_is_manual_lock, self._process.activities()))
        if locks:
            logger.warning(
                "close() leaves %s to expire, because %s. Release each lock before or while the client closes",
                _describe(locks),
                "its holder did not release it" if len(locks) == 1 else "their holders did not release them",
            )
        for lock in locks:
            lock.abandon()

    def _end(self) -> None:
        for activity in self._process.activities():
            if _is_handing_over(activity):
                logger.warning("the client closed without releasing %s, which expires after its TTL", activity.subject)
            activity.abandon()
        self._process.advance(ClientState.CLOSED)
        self._process.transport.router.close()


def _is_draining(activity: Activity) -> bool:
    return isinstance(activity, Scheduler) and not activity.has_drained() and activity.is_working()


def _is_work_that_can_end(activity: Activity) -> bool:
    """A block that the program has entered and never left must not keep the process from exiting."""
    if not isinstance(activity, Request) or not activity.is_working():
        return False
    holder = activity.holder
    if isinstance(holder, asyncio.Task):
        return threading.main_thread().is_alive() or holder.get_loop().is_running()
    return holder is not threading.main_thread() or threading.main_thread().is_alive()


def _is_in_block(activity: Activity) -> bool:
    return isinstance(activity, Request) and activity.is_in_block()


def _is_manual_lock(activity: Activity) -> bool:
    return isinstance(activity, Request) and activity.is_held_manually()


def _is_handing_over(activity: Activity) -> bool:
    return not (activity.is_cleaned_up() or activity.is_given_up or _is_manual_lock(activity))


def _describe(activities: Iterable[Activity]) -> str:
    names = sorted({activity.name for activity in activities})
    more = f" and {len(names) - _NAMES_MAX} more" if len(names) > _NAMES_MAX else ""
    return ", ".join(f"lock {name!r}" for name in names[:_NAMES_MAX]) + more
