"""The work of the asyncio recipe."""

import asyncio
import functools
import logging
import os

import asyncpg
import ledger
from billing import bill

import holdfast

tasks = []


@functools.cache
def open_pool():
    return asyncio.ensure_future(asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=0))


async def report(lock):
    invoice = ledger.start(lock)
    try:
        while lock.run and ledger.is_set("hold"):  # noqa: ASYNC110 (another process creates the file)
            await asyncio.sleep(0.1)
    except asyncio.CancelledError:
        ledger.record("interrupted")
        return
    if ledger.must_stall():
        await holdfast.uninterrupted(bill_after_stall(lock, invoice))
    else:
        await bill_and_record(lock, invoice)


async def bill_after_stall(lock, invoice):
    await asyncio.to_thread(ledger.stall)
    await bill_and_record(lock, invoice)


async def bill_and_record(lock, invoice):
    with ledger.recording_outcome():
        await bill(await asyncio.shield(open_pool()), lock, invoice)


async def process_batch(lock):
    await report(lock)
    await lock.lost.wait(0.7)


async def coordinate(lock):
    while True:
        await process_batch(lock)


async def serve_requests(client):
    while True:
        try:
            async with client.lock(f"{os.environ['APP']}/section") as lock:
                await report(lock)
        except holdfast.ClientClosed:
            return
        except Exception as error:
            logging.getLogger(__name__).warning("a request has failed: %r", error)
        await asyncio.sleep(0.7)


def start_other_work(client):
    if not os.environ.get("YEARLY"):
        return
    yearly = client.schedule(f"{os.environ['APP']}/yearly", os.environ["YEARLY"], report, catch_up=3600)
    leading = client.lead(f"{os.environ['APP']}/leader", coordinate)
    tasks.extend(map(asyncio.create_task, [yearly, leading, serve_requests(client)]))
