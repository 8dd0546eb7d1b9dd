"""Finds the work that a canceled asyncio block may have left running in other threads.

Canceling `await asyncio.to_thread(...)` ends the await but not the function, and Python does not record which task
started which function. So a block marks its context, which its tasks inherit, and a pool's job is traced back to the
context that submitted it. That needs private attributes of the pools. A job that cannot be traced counts as the
block's own, so a change to those attributes delays a release instead of making it early.
"""

import functools
import gc
import itertools
import sys
import threading
import traceback
import weakref
from collections.abc import Collection, Iterator
from concurrent.futures import Future
from contextvars import Context, ContextVar
from queue import SimpleQueue
from types import FrameType
from typing import Any

# The frames of a thread, the outermost first.
Stack = list[FrameType]

# The function in which a pool's worker takes its jobs, and the one in which it waits for the next. FastAPI and
# Starlette use the pool of AnyIO.
_EXECUTOR_LOOP = "concurrent.futures.thread._worker"
_ANYIO_LOOP = "anyio._backends._asyncio.run"
_IDLE = (_EXECUTOR_LOOP, "queue.get")

# The blocks inside which a context was created. A context that began empty, as that of a new thread does, may have
# been created inside any block, which None stands for.
_blocks: "ContextVar[tuple[weakref.ref[BlockThreads] | None, ...]]" = ContextVar("holdfast_blocks")
_UNKNOWN = (None,)


def trace_context() -> None:
    """Records that the current context is outside all blocks, unless it is known to be inside one."""
    _blocks.set(_blocks.get(()))


trace_context()


class ThreadWork:
    """The frames that threads are running, and the futures of jobs that were still queued."""

    def __init__(self, frames: dict[threading.Thread, FrameType], queued: Collection[Future[Any]]) -> None:
        self._frames = frames
        self._queued = queued

    def is_running(self) -> bool:
        return not all(future.done() for future in self._queued) or any(
            self._frames[thread] in stack and not _is_idle(stack) for thread, stack in _stacks(self._frames).items()
        )


class BlockThreads:
    """Tells the work of one block from the rest of the process. It is created in the block's context."""

    def __init__(self) -> None:
        self._thread = threading.current_thread()
        self._earlier_threads = _application_threads()
        # A job in C has no frame of its own on AnyIO's pool, and so looks like the next one.
        self._earlier_jobs = {job[1] for stack in _stacks(self._earlier_threads).values() if (job := _job(stack))[1:]}
        self._last_queued = weakref.WeakSet(
            item.future for queue in _queues(self._earlier_threads) for item in itertools.islice(_queued(queue), 1)
        )
        # The threads that have asked whether the lock is held, and the futures of the jobs that asked.
        self._users: weakref.WeakSet[threading.Thread] = weakref.WeakSet()
        self._using_jobs: weakref.WeakSet[object] = weakref.WeakSet()
        self._mark = weakref.ref(self)
        _blocks.set((*(mark for mark in _blocks.get(_UNKNOWN) if mark is None or mark()), self._mark))
        self._is_traceable = True

    def add_user(self) -> None:
        """Records that the caller relies on the lock, whichever task started it."""
        if (thread := threading.current_thread()) is not self._thread:
            self._users.add(thread)
            if (future := _trace(_job(_stack(sys._getframe())))[0]) is not None:
                self._using_jobs.add(future)

    def end(self) -> None:
        # If one task enters a block for another, as `wait_for` does before Python 3.12, the work lacks the mark.
        self._is_traceable = self._mark in _blocks.get(_UNKNOWN)
        if self._is_traceable:
            _blocks.set(tuple(mark for mark in _blocks.get() if mark is not self._mark))

    def leftover(self, *, users_only: bool) -> ThreadWork | None:
        """Returns the unfinished work that has used the lock, or that the block may have started."""
        threads = {thread for thread in _application_threads() if thread in self._users or not users_only}
        # The queues are read first, so that a job that starts meanwhile is found among the running ones.
        queued = [] if users_only else [future for queue in _queues(threads) for future in self._own_queued(queue)]
        frames = {thread: own for thread, stack in _stacks(threads).items() if (own := self._own_frame(thread, stack))}
        work = ThreadWork(frames, queued)
        return work if work.is_running() else None

    def may_have_delegated(self) -> bool:
        """Whether the release ignores a job that a task outside all blocks has started since this block began."""
        return any(
            (context := _trace(job)[1]) is not None and not context.get(_blocks)
            for thread, stack in _stacks(_application_threads()).items()
            if (job := _job(stack)) and not _is_idle(stack)
            if job[-1] not in self._earlier_jobs and self._own_frame(thread, stack) is None
        )

    def _own_queued(self, queue: SimpleQueue[Any]) -> Iterator[Future[Any]]:
        newer = itertools.takewhile(lambda item: item.future not in self._last_queued, _queued(queue))
        return (item.future for item in newer if not self._is_outside(_submitter(item)))

    def _own_frame(self, thread: threading.Thread, stack: Stack) -> FrameType | None:
        """Returns the frame whose end the release must wait for: that of a pool's job, or of a whole thread."""
        is_user = thread in self._users
        if job := _job(stack):
            future, context = _trace(job)
            has_asked = is_user and (future is None or future in self._using_jobs)
            is_unrelated = self._is_outside(context) or (job[-1] in self._earlier_jobs and not is_user)
            return None if _is_idle(stack) or (is_unrelated and not has_asked) else job[-1]
        # A worker that has not reached its loop yet has its first job in the queue.
        is_started = thread not in self._earlier_threads and not thread.daemon and not _queues([thread])
        return stack[0] if stack and (is_user or is_started) else None

    def _is_outside(self, context: Context | None) -> bool:
        marks = _UNKNOWN if context is None or not self._is_traceable else context.get(_blocks, _UNKNOWN)
        return None not in marks and self._mark not in marks


def _job(stack: Stack) -> Stack:
    """Returns the frame of a pool worker's loop and the one that it calls. Another thread has neither."""
    loops = (depth for depth, frame in enumerate(stack) if _name(frame) in (_EXECUTOR_LOOP, _ANYIO_LOOP))
    return next((stack[depth : depth + 2] for depth in loops), [])


def _is_idle(stack: Stack) -> bool:
    return bool(job := _job(stack)) and _name(job[-1]) in _IDLE


def _trace(job: Stack) -> tuple[object, Context | None]:
    """Returns the future of a running job and the context that submitted it, each if it is known."""
    if job and _name(job[0]) == _ANYIO_LOOP:
        variables = job[0].f_locals
        context = variables.get("context")
        return variables.get("future"), context if isinstance(context, Context) else None
    item = job[1].f_locals.get("self") if job[1:] else None
    return (item.future, _submitter(item)) if item is not None and _is_work_item(item) else (None, None)


def _submitter(item: Any) -> Context | None:
    """Returns the context that submitted a work item to a ThreadPoolExecutor, if it is known."""
    # `run_in_executor` links the item to an asyncio future. The first callback of that future has the caller's context,
    # until the future is canceled.
    for link in getattr(item.future, "_done_callbacks", [])[:1]:
        if getattr(link, "__module__", None) == "asyncio.futures":
            for cell in getattr(link, "__closure__", None) or ():
                for _, context in getattr(cell.cell_contents, "_callbacks", None) or ():
                    return context if isinstance(context, Context) else None
    # `to_thread` submits `partial(context.run, function)`. Python 3.14 moved that from `fn` to `task`.
    function = item.task[0] if hasattr(item, "task") else getattr(item, "fn", None)
    context = getattr(function.func, "__self__", None) if isinstance(function, functools.partial) else None
    return context if isinstance(context, Context) else None


def _is_work_item(item: object) -> bool:
    return isinstance(getattr(item, "future", None), Future)


def _queues(threads: Collection[threading.Thread]) -> set[SimpleQueue[Any]]:
    """Returns the queues of the ThreadPoolExecutors to which the threads belong."""
    return {
        argument
        for thread in threads
        if getattr(getattr(thread, "_target", None), "__module__", None) == "concurrent.futures.thread"
        for argument in getattr(thread, "_args", ())
        if isinstance(argument, SimpleQueue)
    }


def _queued(queue: SimpleQueue[Any]) -> Iterator[Any]:
    """Returns the work items in a queue, the newest first."""
    # Only the garbage collector can look into a SimpleQueue. Before Python 3.13, its items are in a list.
    contents = [] if queue.empty() else gc.get_referents(queue)
    items = next((each[:] for each in contents[:2] if isinstance(each, list)), contents)
    return filter(_is_work_item, reversed(items))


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
