"""Finds the work that a canceled asyncio block may have left running in other threads.

Canceling `await asyncio.to_thread(...)` ends the await but not the function, and the block may also have handed work to
another task. So every function that a thread pool has started during the block counts, even an unrelated one. A
function that is still queued has no thread yet, so the client wraps `ThreadPoolExecutor.submit` to keep its future.

With `delegates_work=False`, the functions of other tasks do not count. Python does not record which task started a
function, so the client then wraps the two public calls that start one. A function that bypasses them still counts.
"""

import asyncio
import contextlib
import functools
import gc
import itertools
import math
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Collection
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from types import FrameType
from typing import Any

from ._clock import now
from ._errors import logger

_CHECK_INTERVAL = 0.05
_WARN_AFTER = 1.0

# The frames of a thread, the outermost first.
Stack = list[FrameType]
# The blocks inside which a context was created. A context that began empty, as that of a new thread does, may have
# been created inside any block, which None stands for.
Marks = tuple["weakref.ref[BlockThreads] | None", ...]

# The function in which a pool's worker takes its jobs, and the one in which it waits for the next. FastAPI and
# Starlette use the pool of AnyIO.
_EXECUTOR_LOOP = "concurrent.futures.thread._worker"
_ANYIO_LOOP = "anyio._backends._asyncio.run"
_IDLE = (_EXECUTOR_LOOP, "queue.get")

_UNKNOWN = (None,)
_blocks: ContextVar[Marks] = ContextVar("holdfast_blocks")
# For each thread that runs a wrapped function, the marks of the context that started the function.
_origins: dict[threading.Thread, Marks] = {}
# The unfinished functions of all executors, each with a serial number and the marks of the context that submitted it.
_submitted: dict[Future[Any], tuple[int, Marks]] = {}
_serials = itertools.count()


def trace_context() -> None:
    """Records that the current context is outside all blocks, unless it is known to be inside one."""
    _blocks.set(_blocks.get(()))


trace_context()


class BlockThreads:
    """The threads that may work for one block. It is created in the block's context."""

    def __init__(self, *, delegates_work: bool) -> None:
        self._thread = threading.current_thread()
        self._earlier_threads = _application_threads()
        # A job in C can lack a frame of its own, and so looks like the next one.
        self._earlier_jobs = {job[1] for stack in _stacks(self._earlier_threads).values() if (job := _job(stack))[1:]}
        # The threads that have asked whether the lock is held, each with the job that asked last.
        self._users: weakref.WeakKeyDictionary[threading.Thread, Stack] = weakref.WeakKeyDictionary()
        # The frames whose end the release waits for.
        self._awaited: dict[threading.Thread, FrameType] = {}
        self._serial = next(_serials)
        self._queued: list[Future[Any]] = []
        self._users_only = False
        self._delegates_work = delegates_work
        self._is_traceable = False
        self._mark = weakref.ref(self)
        _blocks.set((*(mark for mark in _blocks.get(_UNKNOWN) if mark is None or mark()), self._mark))
        _record_submissions()
        if not delegates_work:
            _record_origins(asyncio.get_running_loop(), "run_in_executor", position=1)
            _record_origins(getattr(sys.modules.get("anyio"), "to_thread", None), "run_sync", position=0)

    def add_user(self) -> None:
        """Records that the caller relies on the lock, whichever task started it."""
        if (thread := threading.current_thread()) is not self._thread:
            self._users[thread] = _job(_stack(sys._getframe()))

    def end(self) -> None:
        # If one task enters a block for another, as `wait_for` does before Python 3.12, the work lacks the mark.
        self._is_traceable = not self._delegates_work and self._mark in _blocks.get(_UNKNOWN)
        _blocks.set(tuple(mark for mark in _blocks.get(_UNKNOWN) if mark is not self._mark))

    def find_leftover(self, *, users_only: bool) -> bool:
        """Looks for unfinished work that has used the lock, or that the block may have started."""
        self._users_only = users_only
        # These are listed before the threads, so that a function that starts meanwhile is found in one of the two.
        submitted = {} if users_only else _submitted.copy()
        later = (each for each, (serial, marks) in submitted.items() if serial > self._serial and self._may_own(marks))
        self._queued = [each for each in later if not each.running()]
        threads = {thread for thread in _application_threads() if thread in self._users or not users_only}
        self._awaited = {each: own for each, stack in _stacks(threads).items() if (own := self._own_frame(each, stack))}
        return bool(self._awaited or self._queued)

    def is_running(self) -> bool:
        """Whether any of that work is left. An executor that is not yet idle may have had more of it in its queue."""
        for thread, stack in _stacks(self._awaited).items():
            has_queue = not self._users_only and _EXECUTOR_LOOP in map(_name, stack)
            if self._own_frame(thread, stack) is None or not (has_queue or self._awaited[thread] in stack):
                del self._awaited[thread]
        self._queued = [each for each in self._queued if not each.done()]
        return bool(self._awaited or self._queued)

    def wait(self, lock: str, until: float) -> bool:
        """Returns False if the work has not ended by the time `until`."""
        warn_at = now() + _WARN_AFTER
        while self.is_running():
            if now() >= warn_at:
                warn_at = math.inf
                logger.warning("the release of lock %r waits for %s", lock, self.describe())
            if now() >= until:
                return False
            time.sleep(_CHECK_INTERVAL)
        return True

    def describe(self) -> str:
        """Says what the release waits for, and how to avoid a wait for unrelated work."""
        work = [f"{_function(stack)} in thread {thread.name!r}" for thread, stack in _stacks(self._awaited).items()]
        work += ["a function that was queued in a thread pool"] * len(self._queued)
        text = ", ".join(work[:3]) + (f" and {len(work) - 3} more" if work[3:] else "")
        if self._users_only or not self._delegates_work:
            return text
        return f"{text}. If your blocks hand no work to other tasks' threads, use AsyncClient(delegates_work=False)"

    def _may_own(self, marks: Marks) -> bool:
        return not self._is_traceable or None in marks or self._mark in marks

    def _own_frame(self, thread: threading.Thread, stack: Stack) -> FrameType | None:
        """Returns the frame of a pool's job, or of a whole thread, unless it certainly does not work for the block."""
        if job := _job(stack):
            is_unrelated = job[-1] in self._earlier_jobs or not self._may_own(_origins.get(thread, _UNKNOWN))
            is_awaited = _name(job[-1]) not in _IDLE and (self._users.get(thread) == job or not is_unrelated)
            return job[-1] if is_awaited else None
        is_started = thread not in self._earlier_threads and not thread.daemon
        return stack[0] if stack and (thread in self._users or is_started) else None


def _record_submissions() -> None:
    submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit
    if hasattr(submit, "holdfast_records_submissions"):
        return

    @functools.wraps(submit)
    def submit_recorded(*args: Any, **kwargs: Any) -> Future[Any]:
        future = submit(*args, **kwargs)
        _submitted[future] = next(_serials), _blocks.get(_UNKNOWN)
        future.add_done_callback(_submitted.pop)
        return future

    vars(submit_recorded)["holdfast_records_submissions"] = True
    ThreadPoolExecutor.submit = submit_recorded  # type: ignore[method-assign]


def _record_origins(owner: object, name: str, *, position: int) -> None:
    """Wraps a call that runs its argument at `position` in a thread. An argument before that one is the executor."""
    start = getattr(owner, name, None)
    if start is None or hasattr(start, "holdfast_records_origins"):
        return

    @functools.wraps(start)
    def start_recorded(*args: Any, **kwargs: Any) -> Any:
        # Other executors may pickle the function.
        if args[position:] and all(each is None or type(each) is ThreadPoolExecutor for each in args[:position]):
            recorded = functools.partial(_run_recorded, _blocks.get(_UNKNOWN), args[position])
            args = (*args[:position], recorded, *args[position + 1 :])
        return start(*args, **kwargs)

    vars(start_recorded)["holdfast_records_origins"] = True
    with contextlib.suppress(AttributeError):
        setattr(owner, name, start_recorded)


def _run_recorded(marks: Marks, function: Callable[..., object], *args: object) -> object:
    # AnyIO's call may be awaited in another context than the one that made it, and runs the function in that one.
    _origins[thread := threading.current_thread()] = (*marks, *_blocks.get(()))
    try:
        return function(*args)
    finally:
        _origins.pop(thread, None)


def _job(stack: Stack) -> Stack:
    """Returns the frame of a pool worker's loop and the one that it calls. Another thread has neither."""
    loops = (depth for depth, frame in enumerate(stack) if _name(frame) in (_EXECUTOR_LOOP, _ANYIO_LOOP))
    return next((stack[depth : depth + 2] for depth in loops), [])


def _function(stack: Stack) -> str:
    libraries = ("threading.", "concurrent.", "anyio.", "holdfast.")
    return next((name for name in map(_name, stack) if not name.startswith(libraries)), "a built-in function")


def _application_threads() -> set[threading.Thread]:
    """Returns the other threads, except those of the requests, of which there can be hundreds."""
    current = threading.current_thread()
    return {each for each in threading.enumerate() if each is not current and not each.name.startswith("holdfast ")}


def _stacks(threads: Collection[threading.Thread]) -> dict[threading.Thread, Stack]:
    frames = _current_frames() if threads else {}
    return {thread: _stack(frames.get(thread.ident or 0)) for thread in threads}


def _current_frames() -> dict[int, FrameType]:
    if sys.version_info >= (3, 12) or not gc.isenabled():
        return sys._current_frames()
    # Older interpreters can deadlock if they collect garbage during this call.
    gc.disable()
    try:
        return sys._current_frames()
    finally:
        gc.enable()


def _stack(innermost: FrameType | None) -> Stack:
    return [] if innermost is None else [frame for frame, _ in traceback.walk_stack(innermost)][::-1]


def _name(frame: FrameType) -> str:
    return f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}"
