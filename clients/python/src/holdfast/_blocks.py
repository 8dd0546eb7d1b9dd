"""The context managers that `lock` and `try_lock` return. They are also decorators."""

import asyncio
import concurrent.futures
import contextlib
import functools
import inspect
import opcode
import sys
import weakref
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator, Iterator
from contextvars import ContextVar
from types import AsyncGeneratorType, FrameType, GeneratorType
from typing import TYPE_CHECKING, Any

from ._settings.options import reject_generator

NEEDS_ASYNC_CLIENT = "the work is an async function, which needs holdfast.AsyncClient"

# The locks of the decorated functions that are running, the innermost first.
decorated_locks: ContextVar[tuple[Any, ...]] = ContextVar("holdfast_locks", default=())


class _BaseBlock[Steps](ABC):
    """Runs a generator as a context manager, and closes it if an exception keeps the exit from resuming it.

    A signal handler can raise at the start of any function, where no `try` protects it. That happens whenever a signal,
    such as Celery's soft time limit, arrives during a block's final operation in C.
    """

    # A weak reference to an object that lives only until the `with` statement has ended, however it ends.
    _statement: object = None

    def __init__(self, create: Callable[[], Steps]) -> None:
        self._create = create
        self._steps = create()
        self._is_used = False

    def _use(self) -> None:
        if self._is_used:
            raise RuntimeError("the result of lock() can be entered only once: call it again for each block")
        self._is_used = True

    def _end_with(self, statement: object) -> None:
        self._statement = weakref.ref(statement, self._end_statement)

    def _end_statement(self, _statement: object) -> None:
        # In a forked child, the stacks of the other threads are dropped too. Ending an inherited claim does nothing.
        if self._is_used:
            self._close_steps()
        self._statement = None

    @abstractmethod
    def _close_steps(self) -> None:
        """Ends the generator, unless the exit has done so."""

    def __bool__(self) -> bool:
        if not self._is_used:
            raise TypeError(
                "this acquires no lock: write `with client.try_lock(name):`, and catch holdfast.LockBusy. "
                "For an optional lock, write `with nullcontext() if block is None else block:`"
            )
        return True


class _GuardedExit:
    """A `with` statement looks up its exit method before it enters, and drops the result when it ends."""

    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __get__(self, block: _BaseBlock[Any] | None, _owner: type | None = None) -> Callable[..., object]:
        if block is None:
            return self._method
        bound = functools.partial(self._method, block)
        # Other code, such as `ExitStack.pop_all`, may drop the result while the work continues.
        if not block._is_used and _is_starting_with_statement(sys._getframe().f_back):
            block._end_with(bound)
        return bound


def _is_starting_with_statement(frame: FrameType | None) -> bool:
    """A thread or greenlet that runs only compiled code has no frame."""
    return frame is not None and opcode.opname[frame.f_code.co_code[frame.f_lasti]] == "LOAD_SPECIAL"


class Block[T](_BaseBlock[Generator[T]]):
    """Holds a lock during a `with` statement."""

    def __init__(self, create: Callable[[], Generator[T]]) -> None:
        super().__init__(create)
        steps = self._steps
        self._manager = contextlib.contextmanager(lambda: steps)()

    def __enter__(self) -> T:
        self._use()
        return self._manager.__enter__()

    def __exit__(self, *error: Any) -> None:
        self._manager.__exit__(*error)

    if not TYPE_CHECKING:
        __exit__ = _GuardedExit(__exit__)

    def _close_steps(self) -> None:
        self._steps.close()


class AsyncBlock[T](_BaseBlock[AsyncGenerator[T]]):
    """Holds a lock during an `async with` statement."""

    def __init__(self, create: Callable[[], AsyncGenerator[T]]) -> None:
        super().__init__(create)
        steps = self._steps
        self._manager = contextlib.asynccontextmanager(lambda: steps)()

    async def __aenter__(self) -> T:
        self._use()
        return await self._manager.__aenter__()

    def __aexit__(self, *error: Any) -> Coroutine[Any, Any, None]:
        exiting = self._exit(*error)
        # The statement drops this method before it awaits the result.
        self._end_with(exiting)
        return exiting

    if not TYPE_CHECKING:
        __aexit__ = _GuardedExit(__aexit__)

    async def _exit(self, *error: Any) -> None:
        await self._manager.__aexit__(*error)

    def _close_steps(self) -> None:
        # The generator hands the lock to the client's thread before its first wait, which nothing could await here.
        if inspect.getasyncgenstate(self._steps) == inspect.AGEN_SUSPENDED:
            with contextlib.closing(self._steps.aclose()) as closing, contextlib.suppress(StopIteration):
                closing.send(None)


class LockBlock[T](Block[T]):
    """A block that can also decorate a function."""

    def __call__[**Parameters, Result](self, function: Callable[Parameters, Result]) -> Callable[Parameters, Result]:
        reject_generator(inspect.unwrap(function))
        if inspect.iscoroutinefunction(function):
            raise TypeError(NEEDS_ASYNC_CLIENT)

        @functools.wraps(function)
        def locked(*args: Parameters.args, **kwargs: Parameters.kwargs) -> Result:
            with Block(self._create) as lock, _as_current(lock):
                return completed(function(*args, **kwargs))

        return locked


class AsyncLockBlock[T](AsyncBlock[T]):
    """A block that can also decorate an async function."""

    def __call__[**Parameters, Result](
        self, function: Callable[Parameters, Awaitable[Result]]
    ) -> Callable[Parameters, Coroutine[Any, Any, Result]]:
        reject_generator(inspect.unwrap(function))
        if not any(map(inspect.iscoroutinefunction, (function, inspect.unwrap(function)))):
            raise TypeError("the work is not an async function, and so needs holdfast.Client")

        @functools.wraps(function)
        async def locked(*args: Parameters.args, **kwargs: Parameters.kwargs) -> Result:
            async with AsyncBlock(self._create) as lock:
                with _as_current(lock):
                    return awaited(await function(*args, **kwargs))

        return locked


def completed[Result](result: Result) -> Result:
    """Returns the result of blocking work. The body of an async function has not run yet, and must not count."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(NEEDS_ASYNC_CLIENT)
    return _reject_lazy(result)


def awaited[Result](result: Result) -> Result:
    """Like `completed`, for the result of work that has been awaited."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the work returned a coroutine, which would run after the release: await it in the work")
    return _reject_lazy(result)


def _reject_lazy[Result](result: Result) -> Result:
    kind = type(result)
    # ReactiveX is not a dependency, so its class is recognized by name.
    is_observable = hasattr(kind, "subscribe") and any(each.__name__ == "Observable" for each in kind.__mro__)
    if is_observable or issubclass(kind, GeneratorType | AsyncGeneratorType | map | filter):
        raise TypeError(
            f"the work returned a lazy {kind.__name__} object, which would run after the release: "
            "consume it in the work, for example with list()"
        )
    if isinstance(result, concurrent.futures.Future | asyncio.Future) and not result.done():
        raise TypeError(
            f"the work returned an unfinished {kind.__name__}, which would continue after the release: "
            "wait for its result in the work"
        )
    return result


@contextlib.contextmanager
def _as_current(lock: object) -> Iterator[None]:
    previous = decorated_locks.set((lock, *decorated_locks.get()))
    try:
        yield
    finally:
        decorated_locks.reset(previous)
