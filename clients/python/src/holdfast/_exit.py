"""Hands locks over when the interpreter exits while a client is still open.

By then only daemon threads are left. They keep running until the hook returns, which first lets scheduled runs drain.
Other locks are released only if their work stops in time. Work that does not ends with the process, before its lease.
After an uncaught exception, the drain has a limit, and the work gets the grace period to stop.
"""

import asyncio
import atexit
import threading

from ._base.clock import now
from ._calls.listener import wait_for_listeners
from ._errors import ClientClosed, logger
from ._leases.activity import Activity, open_activities
from ._leases.claim import Claim
from ._leases.failure import is_failure, uncaught_exception
from ._recipes.reopening import ReopeningSession
from ._recipes.schedule import Scheduler
from ._recipes.worker import close_all

_GRACE = 3.0
_exiting_thread: threading.Thread | None = None


def is_too_late() -> bool:
    """Whether a lock that this thread acquires now would never be released. Other exit hooks can still use locks."""
    return _exiting_thread is not None and _exiting_thread is not threading.current_thread()


@atexit.register
def _on_exit() -> None:
    has_failed = is_failure(uncaught_exception(), is_closing=False)
    try:
        _drain(has_failed=has_failed)
    finally:
        _hand_over(has_failed=has_failed)
        wait_for_listeners()


def _drain(*, has_failed: bool) -> None:
    activities = [each for each in open_activities() if each.is_continuous]
    for activity in activities:
        if has_failed and isinstance(activity, Scheduler):
            activity.limit_drain_after_failure()
        activity.shut_down()
    for activity in activities:
        if isinstance(activity, Scheduler) and (run := activity.run_in_progress()) is not None and _can_end(run):
            activity.wait_for(activity.has_drained)


def _hand_over(*, has_failed: bool) -> None:
    global _exiting_thread
    activities = [each for each in open_activities() if not isinstance(each, Claim) or _can_end(each)]
    if not activities:
        return
    _exiting_thread = threading.current_thread()
    report = threading.excepthook
    threading.excepthook = lambda failure: None if failure.exc_type is ClientClosed else report(failure)
    close_all(activities)
    if has_failed:
        _wait_for_work(activities)
    until = now() + _GRACE
    for activity in activities:
        is_cleaned_up = activity.wait_for(activity.is_cleaned_up, 0 if activity.is_overdue() else until - now())
        if not is_cleaned_up and isinstance(activity, Claim) and activity.is_taken:
            logger.warning("the process exits without releasing %s, which expires after its TTL", activity.subject)


def _wait_for_work(activities: list[Activity]) -> None:
    for activity in activities:
        activity.begin_grace_period()
    for claim in activities:
        if isinstance(claim, Claim):
            claim.wait_for(claim.has_work_stopped, claim.grace_until - now())


def _can_end(claim: Claim) -> bool:
    if isinstance(claim, ReopeningSession):
        return claim.work is None or _can_end(claim.work)
    if claim.has_caller_left() or not claim.is_taken:
        return True
    if claim.holder is None:
        # Nothing says when the work under such a lock ends. A child process or a later exit hook may still rely on it.
        return False
    if isinstance(claim.holder, asyncio.Task):
        return claim.holder.get_loop().is_running()
    return claim.holder is not threading.current_thread()
