"""Waits for conditions and for threads. The time limit only turns a hang into a failure."""

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import holdfast

TIMEOUT = 60.0
_POLL_INTERVAL = 0.01


def until[T](condition: Callable[[], T]) -> T:
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition was not met in time"
        time.sleep(_POLL_INTERVAL)
    return result


async def until_async[T](condition: Callable[[], T]) -> T:
    """Like `until`, but lets the event loop run. It uses no thread that a lock's release could wait for."""
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition was not met in time"
        await asyncio.sleep(_POLL_INTERVAL)
    return result


def wait_for_heartbeat(running: holdfast.Running) -> None:
    """Waits for the next successful heartbeat of a partition worker. The clock must be running."""
    stop_at = running._worker._session.stop_at
    until(lambda: running._worker._session.stop_at != stop_at)


def wait_for_background_claims(name: str) -> None:
    """Waits until no client has anything left to do for the locks whose names start with `name`."""
    until(lambda: not any(claim.name.startswith(name) for claim in holdfast._leases.claim.open_claims()))


def wait_for_collections() -> None:
    """Waits until no garbage collection of the client is pending."""
    until(lambda: all(thread.name != "holdfast garbage collector" for thread in threading.enumerate()))


def in_thread[T](function: Callable[..., T], *args: Any, **kwargs: Any) -> Future[T]:
    """Calls a function in a daemon thread, which cannot keep pytest alive after a failure."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(function(*args, **kwargs))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future
