"""Postpones the cancellation of an asyncio task, so that its lock outlasts work that cannot be canceled."""

import asyncio
import contextlib
import sys
from collections.abc import Awaitable

from ._errors import ClientClosed, LockLost, logger


async def uninterrupted[T](awaitable: Awaitable[T]) -> T:
    """Returns the result of `awaitable`, and postpones any cancellation of the caller until that step has ended.

        await holdfast.uninterrupted(asyncio.to_thread(write_batch, lock))

    As under `asyncio.shield`, a coroutine runs in its own task. After a cancellation, its result is discarded, and its
    exception is logged. A timeout around this call also waits for the step.
    """
    step = asyncio.ensure_future(awaitable)
    cancellation = await _wait(step)
    if cancellation is None:
        return step.result()
    with anyio_shield():
        while not step.done():
            # The latest one is raised, because a cancel scope absorbs its own, and the task would then continue.
            cancellation = await _wait(step) or cancellation
    _log_failure(step)
    raise cancellation


async def _wait[T](step: asyncio.Future[T]) -> asyncio.CancelledError | None:
    """Waits until the step has ended, or returns the cancellation that came first."""
    try:
        await asyncio.wait([step])
    except asyncio.CancelledError as cancellation:
        return cancellation
    return None


def anyio_shield() -> contextlib.AbstractContextManager[object]:
    """A canceled scope of AnyIO cancels its unshielded tasks in every turn of the event loop, so they cannot wait."""
    anyio = sys.modules.get("anyio")
    return contextlib.nullcontext() if anyio is None else anyio.CancelScope(shield=True)


def _log_failure[T](step: asyncio.Future[T]) -> None:
    error = None if step.cancelled() else step.exception()
    # `lock.check()` raises these two in a step that stops as it was asked to.
    if error is not None and not isinstance(error, LockLost | ClientClosed):
        logger.error("an uninterrupted step failed after its caller was canceled: %r", error, exc_info=error)
