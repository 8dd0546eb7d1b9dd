"""Work under a lock in another thread or task, for the tests of closing."""

import asyncio
import queue

import holdfast

from .waiting import TIMEOUT, in_thread, until, until_async


def hold_in_thread(client, name, work):
    """Calls `work` in a block. Returns its lock, and the future of its thread."""
    locks = queue.SimpleQueue()

    def hold():
        with client.lock(name) as lock:
            locks.put(lock)
            work()

    thread = in_thread(hold)
    return locks.get(timeout=TIMEOUT), thread


async def hold_in_task(client, name, work):
    """Awaits `work()` in a block. Returns its lock, and its task."""
    locks = []

    async def hold():
        async with client.lock(name) as lock:
            locks.append(lock)
            await work()

    task = asyncio.create_task(hold())
    [lock] = await until_async(lambda: locks)
    return lock, task


def outlast_ttl(clock, *locks):
    """Advances the clock beyond the TTL and the client's timeout, and expects a renewal at each step."""
    for _ in range(3):
        clock.advance(250)
        until(lambda: all(lock._claim.lease.deadline > holdfast.now() + 550 for lock in locks))
