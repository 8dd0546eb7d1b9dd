"""Recognizes the threads that a block or a partition has left waiting for their next task, which may never come.

A thread does not announce that it is idle, and one that sleeps or waits for an event may be in the middle of a task. So
only one case counts: the thread's own function stays in a single call of `Queue.get`. A deeper call does not count,
because connection pools are queues too.
"""

import inspect
import queue
import sys
import threading
import traceback
from collections.abc import Collection
from types import FrameType

from ..._base.clock import now
from .submissions import Work


class IdleTimer:
    def __init__(self) -> None:
        # Each call has a frame of its own, so a thread that has taken a task meanwhile has another one.
        self._waits: set[FrameType | None] = set()
        self._since = now()

    def measure(self, work: Collection[Work]) -> float:
        """Returns for how long all the work has been seen idle. Any busy part could still give the others a task."""
        waits = {_wait_for_task(each) if isinstance(each, threading.Thread) else None for each in work}
        if None in waits or waits != self._waits:
            self._waits = waits
            self._since = now()
            return 0
        return now() - self._since


def _wait_for_task(thread: threading.Thread) -> FrameType | None:
    """Returns the frame of the `Queue.get` that the thread's own function is calling, if there is one."""
    innermost = sys._current_frames().get(thread.ident or 0)
    if innermost is None:
        return None
    match [frame for frame, _ in traceback.walk_stack(innermost) if frame.f_globals is not vars(threading)]:
        case [call, caller, *outer] if call.f_globals is vars(queue) and call.f_code.co_name == "get":
            return call if not outer or _is_thread_function(caller, thread) else None
        case _:
            return None


def _is_thread_function(frame: FrameType, thread: threading.Thread) -> bool:
    """Recognizes it below the wrappers that tracers such as Sentry put around `run` or around the target."""
    parent = frame.f_back
    if parent is not None and parent.f_globals is vars(threading) and parent.f_code.co_name == "run":
        return True
    target = getattr(thread, "_target", None)
    function = target if inspect.isroutine(target) else type(thread).run
    return frame.f_code is getattr(inspect.unwrap(function), "__code__", None)
