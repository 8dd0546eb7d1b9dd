"""What claims and workers share: a thread that makes their calls, and a state that other threads can wait for.

The application only changes that state and waits for it. So Ctrl-C, a canceled task and a blocked event loop cannot
interrupt the protocol.
"""

import contextlib
import math
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable

from .._base.cancellation import Forked, ProcessCancellation
from .._base.clock import check_interval, now, waiting_check_interval
from .._base.json_object import Json
from .._base.thread_cache import ThreadCache
from .._base.waitable import Waitable
from .._calls.transport import Transport
from .failure import GRACE_PERIOD

_running: set[Activity] = set()


def open_activities() -> list[Activity]:
    """Returns the claims and workers of all clients in this process that are not cleaned up."""
    running = _running.copy()
    parts = {part for activity in running for part in activity.parts()}
    return [activity for activity in running | parts if not activity.is_cleaned_up()]


def background_interval() -> float:
    """Returns how long the thread of an activity may sleep between two readings of the clock."""
    return check_interval(threads=len(_running))


def waiting_interval() -> float:
    """Returns how long a caller may sleep while it waits for a lock. Frameworks can interrupt it only awake."""
    return waiting_check_interval(threads=len(_running))


class Activity(Waitable, ABC):
    # Whether it continues until it is stopped, as workers and campaigns do. A shutdown stops those before its drain.
    is_continuous = False
    # Whether a closing client waits for it no longer.
    is_given_up = False
    # Until when a failed program waits for it.
    grace_until = math.inf

    def __init__(self, transport: Transport, name: str, fields: Json, *, timeout: float) -> None:
        super().__init__()
        self.transport = transport
        self.name = name
        self.fields = fields
        self.timeout = timeout
        # The error of the thread that the application must be told.
        self.failure: Exception | None = None
        self._pid = os.getpid()
        # The first ends the calls that obtain or keep work, and the second those that hand it over.
        self.work_calls = self.new_cancellation()
        self.handover_calls = self.new_cancellation()

    @property
    def subject(self) -> str:
        """What messages call it."""
        return f"lock {self.name!r}"

    @abstractmethod
    def close(self) -> None:
        """Asks the work to stop, and does not wait for it."""

    def shut_down(self) -> None:
        """Like `close`, but first lets a scheduled run drain."""
        self.close()

    @abstractmethod
    def is_working(self) -> bool:
        """Whether work is running under a lock that the client keeps for it. Closing waits for that without a limit."""

    @abstractmethod
    def is_cleaned_up(self) -> bool:
        """Whether nothing is left that a closing client should wait for."""

    @abstractmethod
    def depends_on(self, caller: object) -> bool:
        """Whether the activity cannot end while this thread or task waits for it."""

    @abstractmethod
    def _serve(self) -> None:
        """Makes all the calls, on the activity's thread."""

    def parts(self) -> Iterable[Activity]:
        """Returns the activities that rely on its thread, and may have none of their own."""
        return ()

    def start(self, threads: ThreadCache) -> None:
        """Raises RuntimeError if the process has run out of threads, or is exiting."""
        self._run_in_thread(self._serve, threads)

    def begin_grace_period(self) -> None:
        """Limits the wait of a failed program. Nested blocks and the exit hook share the first limit."""
        self.grace_until = min(self.grace_until, now() + GRACE_PERIOD)

    def is_overdue(self) -> bool:
        """Whether its work has outlasted the grace period."""
        return now() >= self.grace_until and self.is_working()

    def abandon(self) -> None:
        """Gives up the handover, because the closing client waits no longer."""
        self.is_given_up = True
        self.handover_calls.cancel()

    def is_inherited(self) -> bool:
        """Whether the activity belongs to the parent of this process."""
        # This also covers servers that fork in C without running the hooks of os.register_at_fork.
        return os.getpid() != self._pid

    def new_cancellation(self) -> ProcessCancellation:
        return ProcessCancellation(self._pid)

    def _run_in_thread(self, calls: Callable[[], None], threads: ThreadCache) -> None:
        threads.run(lambda: self._run(calls), name=f"holdfast {self.name}")

    def _run(self, calls: Callable[[], None]) -> None:
        _running.add(self)
        try:
            with contextlib.suppress(Forked):
                calls()
        finally:
            _running.discard(self)
