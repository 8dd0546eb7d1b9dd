"""The program of the table of endings for the asyncio client."""

import asyncio
import contextlib
import os
import signal
import sys
from collections.abc import Coroutine
from typing import Any

from events import POLL_INTERVAL, ending, exists, failure, holder, kind_of_work, name, record

import holdfast

type Closable = holdfast.AsyncClient | holdfast.AsyncSession

stopped = asyncio.Event()
# The event loop keeps only weak references to its tasks.
tasks: list[asyncio.Task[None]] = []


def start_task(coroutine: Coroutine[Any, Any, None]) -> None:
    tasks.append(asyncio.create_task(coroutine))


async def wait_for(file: str) -> None:
    while not exists(file):  # noqa: ASYNC110  A file has no event to wait for.
        await asyncio.sleep(POLL_INTERVAL)


async def block_until(file: str) -> None:
    while not exists(file):
        with contextlib.suppress(asyncio.CancelledError):
            await wait_for(file)


async def close_and_stop(closable: Closable) -> None:
    record("incomplete" if await closable.close() else "closed")
    await closable.wait_closed()
    record("closed")
    stopped.set()


def fail() -> None:
    raise failure


async def act_on_ending(innermost: Closable) -> None:
    await wait_for("end")
    if ending == "exit":
        record("returned")
        sys.exit(3)
    if ending == "triggered-handler":
        asyncio.get_running_loop().call_soon(fail)
    if ending == "close":
        await innermost.close()
        stopped.set()


async def work(innermost: Closable) -> None:
    if ending == "installed-handler":
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, lambda: start_task(close_and_stop(innermost)))
    record("started")
    try:
        await act_on_ending(innermost)
        await wait_for("unblock")
    except asyncio.CancelledError:
        if kind_of_work == "obeys":
            record("stopping")
    await block_until("unblock")
    record("returned")


async def hold(client: holdfast.AsyncClient, innermost: Closable) -> None:
    match holder:
        case "leader":
            await client.lead(name, lambda _: work(client))
        case "member":
            await client.run_in_session(lambda _: work(client), member=name)
        case "schedule":
            await client.schedule(name, "@every 1h", lambda _: work(client), catch_up=3600)
        case "partitions":
            await client.partitions(name, 1, lambda _: work(client))
        case _:
            with contextlib.suppress(holdfast.ClientClosed):
                async with innermost.lock(name):
                    await work(innermost)


async def serve(client: holdfast.AsyncClient, innermost: Closable) -> None:
    def handle_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        loop.default_exception_handler(context)
        start_task(close_and_stop(innermost))

    if ending == "triggered-handler":
        asyncio.get_running_loop().set_exception_handler(handle_error)
    if ending == "task-group-error":
        async with asyncio.TaskGroup() as group:
            group.create_task(hold(client, innermost))
            await wait_for("end")
            raise failure
    start_task(hold(client, innermost))
    await wait_for("end")
    if ending == "return":
        return
    if ending == "error":
        raise failure
    if ending == "other-exit":
        async with client.lock(f"other-{os.getpid()}"):
            sys.exit(3)
    await stopped.wait()
    if ending == "triggered-handler":
        sys.exit(1)


async def main() -> None:
    if (task := asyncio.current_task()) and ending == "signal":
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    async with (
        holdfast.AsyncClient(ttl=10) as client,
        client.session() if holder == "session" else contextlib.nullcontext(client) as innermost,
    ):
        await serve(client, innermost)
    record("closed")


signal.signal(signal.SIGINT, signal.default_int_handler)
with contextlib.suppress(asyncio.CancelledError):
    asyncio.run(main())
