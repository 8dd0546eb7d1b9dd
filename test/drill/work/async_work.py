"""The work of the asyncio recipe. ../ledger.ts describes what it records."""

import asyncio
import os

from work import record

import holdfast


async def report(lock: holdfast.AsyncLock) -> None:
    record("started", lock.run)
    try:
        while os.path.exists("hold"):  # noqa: ASYNC110, ASYNC240 (another process creates the file)
            await asyncio.sleep(0.1)
    except asyncio.CancelledError:
        record("interrupted", lock.run)
    else:
        record("finished", lock.run)


async def process_batch(lock: holdfast.AsyncLock) -> None:
    record("took", lock.partition)
    await lock.lost.wait()
    await asyncio.sleep(0.2)
    record("left", lock.partition)
