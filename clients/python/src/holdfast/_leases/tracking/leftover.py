"""Decides which work in other threads and processes must end before the lock of an asyncio block passes on.

Canceling `await asyncio.to_thread(...)` ends the await but not the function. When a block ends, the client therefore
selects from the unfinished jobs and threads that `submissions` has recorded. Later submissions never count.

    selection       what waits for it                             for how long
    known_work      a block that other code has canceled          until the deadline
    possible_work   a block that the client has stopped           until the deadline
    own_work        either, and a partition however it has ended  until it has ended or is idle

The first two can include a thread that is idle or a job that is unrelated, and so their waits need a limit. Only
`own_work` keeps the lease renewed.
"""

import math
import threading
import time
import weakref
from collections.abc import Callable, Container
from dataclasses import dataclass

from ..._base.clock import now
from ..._errors import logger
from .submissions import Job, Submission, Work, calling_work, enter_block, is_unfinished, leave_block, unfinished_work

_CHECK_INTERVAL = 0.05
_WARN_AFTER = 1.0
_NAMES_MAX = 3
_OPTION_ADVICE = ". If your blocks hand no work to other tasks' threads, use AsyncClient(delegates_work=False)"


@dataclass(frozen=True)
class Leftover:
    """Jobs and threads that were unfinished when a block ended."""

    work: frozenset[Work] = frozenset()
    # How to avoid the wait, if the work may be unrelated.
    advice: str = ""

    def __str__(self) -> str:
        names = sorted(str(each) if isinstance(each, Job) else f"thread {each.name!r}" for each in self.unfinished())
        more = f" and {len(names) - _NAMES_MAX} more" if len(names) > _NAMES_MAX else ""
        return ", ".join(names[:_NAMES_MAX]) + more

    def unfinished(self) -> frozenset[Work]:
        return frozenset(filter(is_unfinished, self.work))

    def is_running(self) -> bool:
        return any(map(is_unfinished, self.work))

    def wait(self, lock: str, may_continue: Callable[[], bool]) -> bool:
        """Returns False if `may_continue` does so before the work has ended."""
        warn_at = now() + _WARN_AFTER
        while self.is_running():
            if now() >= warn_at:
                warn_at = math.inf
                logger.warning("the release of lock %r waits for %s%s", lock, str(self), self.advice)
            if not may_continue():
                return False
            time.sleep(_CHECK_INTERVAL)
        return True


class BlockWork:
    """The jobs and threads that may work for one block. It is created in the block's context."""

    def __init__(self, *, delegates_work: bool) -> None:
        self._delegates_work = delegates_work
        self._thread = threading.current_thread()
        self._users: weakref.WeakSet[Work] = weakref.WeakSet()
        self._serial = enter_block()
        # The marks of the context in which the block has ended.
        self._final_marks: Container[int] = (self._serial,)

    def add_user(self) -> None:
        """Records that the caller relies on the lock, whichever task started it."""
        if threading.current_thread() is not self._thread:
            self._users.add(calling_work())

    def end(self) -> None:
        self._final_marks = leave_block(self._serial)

    def known_work(self) -> Leftover:
        """Selects the block's own work, and all work that has asked whether the lock is held."""
        return Leftover(self._select(lambda work, submission: work in self._users or self._is_own(work, submission)))

    def possible_work(self) -> Leftover:
        """Selects the users, and all work that the block may have started or delegated."""
        return Leftover(self._select(self._may_be_own), _OPTION_ADVICE if self._delegates_work else "")

    def own_work(self) -> Leftover:
        """Selects the work that certainly runs for the block."""
        return Leftover(self._select(self._is_own))

    def _select(self, counts: Callable[[Work, Submission | None], bool]) -> frozenset[Work]:
        return frozenset(work for work, submission in unfinished_work(self._users).items() if counts(work, submission))

    def _may_be_own(self, work: Work, submission: Submission | None) -> bool:
        if work in self._users:
            return True
        if submission is None or submission.serial < self._serial:
            return False
        if isinstance(work, threading.Thread) and work.daemon:
            return False
        # If one task enters a block for another, the work lacks the mark.
        if self._delegates_work or self._serial not in self._final_marks:
            return True
        return self._serial in submission.origin.blocks or not submission.origin.is_complete

    def _is_own(self, work: Work, submission: Submission | None) -> bool:
        is_from_block = submission is not None and self._serial in submission.origin.blocks
        if isinstance(work, Job):
            return is_from_block or work in self._users
        # A thread may never end: a library can start one on its first use, and a shared writer can check the lock.
        return is_from_block and work in self._users
