"""The context managers that `lock` and `try_lock` return. They are also decorators."""

import asyncio
import concurrent.futures
import functools
import inspect
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, contextmanager
from contextvars import ContextVar
from types import AsyncGeneratorType, GeneratorType
from typing import TYPE_CHECKING, Any

from ._options import reject_generator

NEEDS_ASYNC_CLIENT = "the work is an async function, which needs holdfast.AsyncClient"

# The locks of the decorated functions that are running, the innermost first.
decorated_locks: ContextVar[tuple[Any, ...]] = ContextVar("holdfast_locks", default=())


class _BaseBlock[Manager]:
    def __init__(self, create: Callable[[], Manager]) -> None:
        self._create = create
        self._manager = create()
        self._is_used = False

    def _use(self) -> Manager:
        if self._is_used:
            raise RuntimeError("the result of lock() can be entered only once: call it again for each block")
        self._is_used = True
        return self._manager

    def __bool__(self) -> bool:
        if not self._is_used:
            raise TypeError(
                "this acquires no lock: write `with client.try_lock(name):`, and catch holdfast.LockBusy. "
                "For an optional lock, write `with nullcontext() if block is None else block:`"
            )
        return True


class _GuardedExit:
    """Makes `Block.__exit__` take effect even if a signal handler raises before its first line.

    That happens whenever a signal, such as Celery's soft time limit, arrives during a block's final operation in C. A
    `with` statement looks up `__exit__` before it enters, and drops the result when it ends, however it ends.
    """

    def __init__(self, method: Callable[..., None]) -> None:
        self._method = method

    def __get__(self, block: Block[Any] | None, _owner: type | None = None) -> Callable[..., None]:
        if block is None:
            return self._method
        bound = functools.partial(self._method, block)
        if not block._is_used:
            block._statement = weakref.ref(bound, block._exit_interrupted)
        return bound


class Block[T](_BaseBlock[AbstractContextManager[T]]):
    """Holds a lock during a `with` statement."""

    _statement: object = None

    def __enter__(self) -> T:
        return self._use().__enter__()

    def __exit__(self, *error: Any) -> None:
        self._statement = None
        self._manager.__exit__(*error)

    if not TYPE_CHECKING:
        __exit__ = _GuardedExit(__exit__)

    def _exit_interrupted(self, _statement: object) -> None:
        # In a forked child, the stacks of the other threads are dropped too. Ending an inherited request does nothing.
        if self._is_used:
            self.__exit__(GeneratorExit, GeneratorExit(), None)


class AsyncBlock[T](_BaseBlock[AbstractAsyncContextManager[T]]):
    """Holds a lock during an `async with` statement."""

    async def __aenter__(self) -> T:
        return await self._use().__aenter__()

    async def __aexit__(self, *error: Any) -> None:
        await self._manager.__aexit__(*error)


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
            async with self._create() as lock:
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


@contextmanager
def _as_current(lock: object) -> Iterator[None]:
    previous = decorated_locks.set((lock, *decorated_locks.get()))
    try:
        yield
    finally:
        decorated_locks.reset(previous)
