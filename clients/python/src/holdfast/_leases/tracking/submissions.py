"""Records the jobs that are submitted to pools, and the threads that are started, with the blocks that they come from.

Python does not record which task started a function in another thread. So the first `AsyncClient` wraps the calls that
start one: `submit` of the two standard executors, its counterparts in AnyIO and `multiprocessing`, and `Thread.start`.
`leftover` decides which of them a lock must wait for.
"""

import contextlib
import functools
import importlib
import importlib.util
import itertools
import os
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable, Collection, Iterator
from concurrent.futures import Future
from contextvars import Context, ContextVar
from dataclasses import dataclass
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any

from ..._base.block_stack import BlockStack
from ..._errors import logger


@dataclass(frozen=True)
class Origin:
    """The blocks inside which a context was created, by their serial numbers."""

    blocks: BlockStack[int]
    # A context that began empty, as that of a new thread does, may also have been created inside any other block.
    is_complete: bool


@dataclass(frozen=True)
class Submission:
    """When and from where a job was submitted, or a thread was started."""

    serial: int
    origin: Origin


class Job:
    """A function that was submitted to a pool. It is unfinished while it is queued, too."""

    def __init__(self, function: Callable[..., object]) -> None:
        self._function_name = _function_name(function)
        self._thread_name: str | None = None
        _unfinished_jobs[self] = _new_submission()

    def __str__(self) -> str:
        place = "a pool" if self._thread_name is None else f"thread {self._thread_name!r}"
        return f"{self._function_name} in {place}"

    def run(self, function: Callable[..., object], /, *args: object, **kwargs: object) -> object:
        self._thread_name = threading.current_thread().name
        # This stays set afterwards, so that the thread of a pool is never taken for work of its own.
        _this_thread.job = self
        # The context may have been copied during the submission.
        _unrecorded_in.set(None)
        try:
            return function(*args, **kwargs)
        finally:
            self.finish()
            # An argument can be the work item whose future keeps the traceback, and with it this frame.
            del args

    def finish(self) -> None:
        _unfinished_jobs.pop(self, None)


class MultiprocessingJob(Job):
    """One submission to a pool of `multiprocessing`, which can call the function many times."""

    def __init__(self, pool: object, function: Callable[..., object]) -> None:
        self.pool = pool
        self._function = function
        super().__init__(function)

    def function_to_submit(self) -> Callable[..., object]:
        # A process pool pickles the function, so it cannot be wrapped.
        return self._call_in_thread if _is_thread_pool(self.pool) else self._function

    def finish_after(self, callback: Callable[[object], object] | None, result: object) -> None:
        try:
            if callback:
                callback(result)
        finally:
            self.finish()

    def _call_in_thread(self, /, *args: object, **kwargs: object) -> object:
        _this_thread.job = self
        try:
            return self._function(*args, **kwargs)
        finally:
            # The thread's next function has no job if its method was saved before the wrappers were installed.
            del _this_thread.job


type Work = Job | threading.Thread

_UNKNOWN_ORIGIN = Origin(BlockStack(), is_complete=False)
_origin: ContextVar[Origin] = ContextVar("holdfast_origin")
# The process in which this context's new threads are not recorded. A process pool can fork during a submission.
_unrecorded_in: ContextVar[int | None] = ContextVar("holdfast_unrecorded_in", default=None)
# The job of the `imap` call that this context is making.
_imap_job: ContextVar[Job | None] = ContextVar("holdfast_imap_job", default=None)
_this_thread = threading.local()
# Blocks and submissions are numbered in one sequence, which tells what was submitted during a block.
_serials = itertools.count()
_open_blocks: set[int] = set()
_unfinished_jobs: dict[Job, Submission] = {}
_started_threads: weakref.WeakKeyDictionary[threading.Thread, Submission] = weakref.WeakKeyDictionary()
_non_daemon_threads: weakref.WeakSet[threading.Thread] = weakref.WeakSet()


# Blocks mark their context, and the tasks that they create inherit the mark.


def trace_context() -> None:
    """Records that the current context is outside all blocks, unless it is known to be inside one."""
    _origin.set(_origin.get(Origin(BlockStack(), is_complete=True)))


trace_context()


def enter_block() -> int:
    """Marks the current context, and returns the block's serial number."""
    block = next(_serials)
    _open_blocks.add(block)
    outer = _origin.get(_UNKNOWN_ORIGIN)
    _origin.set(Origin(outer.blocks.with_block(block, is_open=_open_blocks.__contains__), outer.is_complete))
    return block


def leave_block(block: int) -> BlockStack[int]:
    """Returns the marks of the context in which the block has ended."""
    _open_blocks.discard(block)
    return _origin.get(_UNKNOWN_ORIGIN).blocks


# What has been recorded.


def calling_work() -> Work:
    """Returns the job that the calling thread runs, or the thread itself if it belongs to no pool."""
    return getattr(_this_thread, "job", None) or threading.current_thread()


def unfinished_work(users: Collection[Work]) -> dict[Work, Submission | None]:
    """Returns the unfinished jobs, and the threads that a block with these users may wait for.

    A daemon thread counts only as a user, so the end of a block need not look at the client's many threads. A thread
    whose start was not recorded has no submission.
    """
    running = threading.enumerate() if _non_daemon_threads or users else []
    threads = filter({*_non_daemon_threads, *users}.__contains__, running)
    work: dict[Work, Submission | None] = {thread: _started_threads.get(thread) for thread in threads}
    work.update(_unfinished_jobs.copy().items())
    return work


def is_unfinished(work: Work) -> bool:
    # `is_alive` can raise for a thread that was started in C.
    return work in _unfinished_jobs if isinstance(work, Job) else work in threading.enumerate()


# The recording.


@functools.cache
def record_submissions() -> None:
    """Installs the wrappers, once in each process."""
    _wrap(threading.Thread, "start", _recording_start)
    # Once the main thread has ended, the executors accept no jobs, and their first import raises.
    with contextlib.suppress(RuntimeError):
        # A test may have replaced the names in `concurrent.futures` with mocks.
        from concurrent.futures.thread import ThreadPoolExecutor

        _wrap(ThreadPoolExecutor, "submit", _recording_submit)
        from concurrent.futures.process import ProcessPoolExecutor

        _wrap(ProcessPoolExecutor, "submit", _recording_submit)
    _wrap_multiprocessing()
    try:
        _wrap_imap()
        _wrap_work_items()
    except AttributeError as error:
        logger.warning("a canceled block cannot wait for `imap` or a saved `submit` in this Python release: %r", error)
    try:
        _wrap_anyio()
    except Exception as error:
        logger.warning("a canceled block cannot wait for its work in the threads of this AnyIO release: %r", error)


@contextlib.contextmanager
def unrecorded_threads() -> Iterator[None]:
    """Ignores the threads that this context starts. Those of a pool are mostly idle, and its jobs stand for them."""
    previous = _unrecorded_in.get()
    _unrecorded_in.set(os.getpid())
    try:
        yield
    finally:
        # `reset` would raise if an abandoned coroutine is closed in another context.
        _unrecorded_in.set(previous)


def _wrap(owner: object, name: str, make_wrapper: Callable[[Any], Any]) -> None:
    original = getattr(owner, name)
    setattr(owner, name, functools.wraps(original)(make_wrapper(original)))


def _wrap_multiprocessing() -> None:
    """Wraps `Pool`, and with it `ThreadPool`."""
    from multiprocessing.pool import Pool

    for name in "apply_async", "map_async", "starmap_async":
        _wrap(Pool, name, _recording_async_call)
    for name in "map", "starmap":
        _wrap(Pool, name, _recording_blocking_call)
    _wrap(Pool, "terminate", _recording_terminate)


def _wrap_imap() -> None:
    """`imap` has no callback, but a pool keeps the iterator in its cache until the last call has ended."""
    module = importlib.import_module("multiprocessing.pool")
    _wrap(module._PoolCache, "__delitem__", _finishing_imap)
    _wrap(module.IMapIterator, "__init__", _attaching_imap_job)
    for name in "imap", "imap_unordered":
        _wrap(module.Pool, name, _recording_imap)


def _wrap_work_items() -> None:
    """Wraps what the executors' `submit` calls, because a program may have saved that method before it was wrapped."""
    if threads := sys.modules.get("concurrent.futures.thread"):
        _wrap(threads.ThreadPoolExecutor, "_adjust_thread_count", unrecorded_threads())
        _wrap(threads._WorkItem, "run", _running_as_job)
        _wrap(threads._WorkItem, "__init__", _recording_work_item)
    if processes := sys.modules.get("concurrent.futures.process"):
        _wrap(processes.ProcessPoolExecutor, "_start_executor_manager_thread", unrecorded_threads())
        _wrap(processes._WorkItem, "__init__", _recording_work_item)


def _wrap_anyio() -> None:
    """Wraps the backend, because a program may already have imported `to_thread.run_sync` by name.

    It imports AnyIO if that is installed, because the program may first do so inside a block.
    """
    if importlib.util.find_spec("anyio") is None:
        return
    module = importlib.import_module("anyio._backends._asyncio")
    # Before AnyIO 4, the module itself was the backend.
    _wrap(getattr(module, "backend_class", module), "run_sync_in_worker_thread", _recording_run_sync)


def _recording_start(start: Callable[..., None]) -> Callable[..., None]:
    def start_recorded(thread: threading.Thread, /, *args: object, **kwargs: object) -> None:
        if _unrecorded_in.get() != os.getpid():
            _started_threads[thread] = _new_submission()
            if not thread.daemon:
                _non_daemon_threads.add(thread)
        start(thread, *args, **kwargs)

    return start_recorded


def _recording_submit(submit: Callable[..., Future[Any]]) -> Callable[..., Future[Any]]:
    def submit_recorded(
        pool: object, function: Callable[..., object], /, *args: object, **kwargs: object
    ) -> Future[Any]:
        job = Job(function)
        try:
            if not _pickles_functions(pool):
                function = functools.partial(job.run, function)
            with unrecorded_threads():
                future = submit(pool, function, *args, **kwargs)
            future.add_done_callback(lambda _: job.finish())
        except BaseException:
            job.finish()
            raise
        return future

    return submit_recorded


def _recording_work_item(initialize: Callable[..., None]) -> Callable[..., None]:
    def initialize_recorded(item: Any, /, *args: object, **kwargs: object) -> None:
        initialize(item, *args, **kwargs)
        is_in_wrapped_submit = _unrecorded_in.get() == os.getpid()
        # Custom executors, such as those with priorities, use an item without a future as a sentinel.
        if is_in_wrapped_submit or not isinstance(getattr(item, "future", None), Future):
            return
        # A thread pool keeps the function and its arguments in a tuple, and a process pool keeps the function in `fn`.
        task: Any = getattr(item, "task", None)
        job = item.holdfast_job = Job(task[0] if isinstance(task, tuple) else getattr(item, "fn", task))
        item.future.add_done_callback(lambda _: job.finish())

    return initialize_recorded


def _running_as_job(run: Callable[..., object]) -> Callable[..., object]:
    def run_as_job(item: object, /, *args: object, **kwargs: object) -> object:
        job = getattr(item, "holdfast_job", None)
        try:
            return run(item, *args, **kwargs) if job is None else job.run(run, item, *args, **kwargs)
        finally:
            # The traceback of a failed job leads to this frame, and would form a cycle through the item's future.
            del item

    return run_as_job


def _recording_run_sync(run_sync: Callable[..., Awaitable[object]]) -> Callable[..., Awaitable[object]]:
    async def run_sync_recorded(function: Callable[..., object], /, *args: object, **kwargs: object) -> object:
        job = Job(function)
        # AnyIO drops a job that is canceled before it has begun, but does not say so. This decides which came first.
        first = threading.Lock()

        def run(*arguments: object) -> object:
            return job.run(function, *arguments) if first.acquire(blocking=False) else None

        try:
            with unrecorded_threads():
                return await run_sync(run, *args, **kwargs)
        finally:
            if first.acquire(blocking=False):
                job.finish()

    return run_sync_recorded


def _recording_async_call(submit: Callable[..., Any]) -> Callable[..., object]:
    callback_names = "callback", "error_callback"

    def submit_recorded(pool: object, func: Callable[..., object], *args: Any, **kwargs: Any) -> object:
        # Each of these methods has two parameters between the function and the callbacks.
        kwargs.update(zip(callback_names, args[2:], strict=False))
        job = MultiprocessingJob(pool, func)
        try:
            for name in callback_names:
                kwargs[name] = functools.partial(job.finish_after, kwargs.get(name))
            result = submit(pool, job.function_to_submit(), *args[:2], **kwargs)
        except BaseException:
            job.finish()
            raise
        # A map over no items calls neither callback.
        if result.ready():
            job.finish()
        return result

    return submit_recorded


def _recording_blocking_call(call: Callable[..., object]) -> Callable[..., object]:
    def call_recorded(pool: object, func: Callable[..., object], *args: object, **kwargs: object) -> object:
        job = MultiprocessingJob(pool, func)
        try:
            return call(pool, job.function_to_submit(), *args, **kwargs)
        finally:
            job.finish()

    return call_recorded


def _recording_imap(imap: Callable[..., object]) -> Callable[..., object]:
    def imap_recorded(pool: object, func: Callable[..., object], *args: object, **kwargs: object) -> object:
        job = MultiprocessingJob(pool, func)
        previous = _imap_job.set(job)
        try:
            return imap(pool, job.function_to_submit(), *args, **kwargs)
        except BaseException:
            job.finish()
            raise
        finally:
            _imap_job.reset(previous)

    return imap_recorded


def _attaching_imap_job(initialize: Callable[..., None]) -> Callable[..., None]:
    def initialize_with_job(iterator: Any, /, *args: object, **kwargs: object) -> None:
        iterator.holdfast_job = _imap_job.get()
        initialize(iterator, *args, **kwargs)

    return initialize_with_job


def _finishing_imap(remove: Callable[..., None]) -> Callable[..., None]:
    def finish_and_remove(cache: dict[int, object], key: int) -> None:
        # The job is detached, because a finished iterator must not keep its pool alive.
        if job := vars(cache[key]).pop("holdfast_job", None):
            job.finish()
        remove(cache, key)

    return finish_and_remove


def _recording_terminate(terminate: Callable[[Any], None]) -> Callable[[Any], None]:
    """A terminated pool calls no more callbacks, so its jobs are finished when its workers have ended."""

    def terminate_recorded(pool: Any) -> None:
        terminate(pool)
        jobs = [job for job in _unfinished_jobs.copy() if isinstance(job, MultiprocessingJob) and job.pool is pool]

        def finish_jobs() -> None:
            pool.join()
            for job in jobs:
                job.finish()

        if jobs:
            # The threads of a `ThreadPool` complete their current calls, and the caller must not wait for that.
            # If the process can start no thread, the jobs count as hung.
            with contextlib.suppress(RuntimeError):
                threading.Thread(target=finish_jobs, name="holdfast terminated pool", daemon=True).start()

    return terminate_recorded


def _pickles_functions(executor: object) -> bool:
    """The function of such an executor cannot be wrapped. It cannot use the lock there either."""
    modules = "concurrent.futures.process", "concurrent.futures.interpreter"
    return any(base.__module__ in modules for base in type(executor).__mro__)


def _is_thread_pool(pool: object) -> bool:
    from multiprocessing.pool import ThreadPool

    return isinstance(pool, ThreadPool)


def _new_submission() -> Submission:
    origin = _origin.get(_UNKNOWN_ORIGIN)
    # `run_in_executor` does not pass the context on, but whatever its job submits belongs to the same blocks.
    parent = _unfinished_jobs.get(_this_thread.job) if hasattr(_this_thread, "job") else None
    if parent is not None:
        origin = Origin(BlockStack.of({*origin.blocks, *parent.origin.blocks}), origin.is_complete)
    return Submission(next(_serials), origin)


def _function_name(function: object) -> str:
    while isinstance(function, functools.partial):
        # `asyncio.to_thread` submits `partial(context.run, function)`.
        runs_in_context = isinstance(function.func, BuiltinFunctionType) and type(function.func.__self__) is Context
        function = function.args[0] if runs_in_context and function.args else function.func
    # The attributes of another callable, such as an RPC proxy, can run the application's code.
    named = function if isinstance(function, FunctionType | MethodType | BuiltinFunctionType) else type(function)
    return f"{getattr(named, '__module__', '?')}.{getattr(named, '__name__', '?')}"
