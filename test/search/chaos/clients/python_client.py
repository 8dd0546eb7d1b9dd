"""A process that uses the Python client as an application would: one thread blocks, and one task uses asyncio.

It takes a ClientPlan (main.ts), writes the records of records.ts, and works until its stdin ends.
"""

import asyncio
import contextlib
import json
import os
import random
import sys
import threading
import time

import holdfast
from holdfast._calls.transport import Transport

PLAN = json.loads(sys.argv[1])
OPTIONS = {"endpoints": PLAN["endpoints"], "owner": PLAN["name"], "ttl": 4}
CHECK_INTERVAL = 0.05
is_over = threading.Event()


def instant():
    return time.monotonic() * 1000


def tell(kind, **fields):
    record = {"kind": kind, "client": PLAN["name"], "at": instant(), **fields}
    os.write(1, f"{json.dumps(record)}\n".encode())


def record_requests(send):
    """The history needs requests, not calls of `acquire`, which sends a new request if it could not use a grant."""

    def call(transport, request, **options):
        if request.path.endswith("/acquire") and request.sent == 0:
            tell("asks", call=request.expect["requestId"], lock=request.path.split("/")[3])
        return send(transport, request, **options)

    return call


def steps(lock, draw):
    """Yields for each step of the work, and records until when the library promises that the lock is held."""
    tell("granted", call=lock._claim.grant["requestId"], token=lock.token, until=0)
    # Sometimes hold the lock for so long that a fault will probably cause its loss.
    end = time.monotonic() + (draw.uniform(10, 20) if draw.random() < 0.3 else draw.expovariate(2.5))
    promised = 0
    while time.monotonic() < end and not is_over.is_set():
        # The clock is read first, so a pause between the two readings can only shorten the promise.
        checked_at, remaining = instant(), lock.remaining()
        if remaining == 0:
            return
        if checked_at + remaining * 1000 > promised + 100:
            promised = checked_at + remaining * 1000
            tell("counts", token=lock.token, until=promised)
        yield


@contextlib.contextmanager
def releasing(lock):
    tell("releases", lock=lock.name, token=lock.token)
    try:
        yield
        tell("released", token=lock.token)
    except holdfast.LockLost as loss:
        tell("over", token=lock.token, endedBy=loss.ended_by, why=str(loss))


@contextlib.contextmanager
def expecting_faults():
    try:
        yield
    except (holdfast.LockBusy, holdfast.LockLost, holdfast.Unavailable):
        pass
    except Exception as error:
        if getattr(error, "code", None) != "already_released":
            tell("strange", what=f"{PLAN['name']} got {error!r}")


def work_blocking(draw):
    with holdfast.Client(**OPTIONS) as client:
        while not is_over.wait(draw.expovariate(5)):
            with expecting_faults():
                lock = client.acquire(draw.choice(PLAN["locks"]), wait=3)
                for _ in steps(lock, draw):
                    lock.lost.wait(CHECK_INTERVAL)
                with releasing(lock):
                    lock.release()


async def work_async(draw):
    async with holdfast.AsyncClient(**OPTIONS) as client:
        while not is_over.is_set():
            await asyncio.sleep(draw.expovariate(5))
            with expecting_faults():
                lock = await client.acquire(draw.choice(PLAN["locks"]), wait=3)
                for _ in steps(lock, draw):
                    await lock.lost.wait(CHECK_INTERVAL)
                with releasing(lock):
                    await lock.release()


Transport.call = record_requests(Transport.call)
threading.Thread(target=work_blocking, args=[random.Random(f"{PLAN['seed']}/blocking")]).start()
threading.Thread(target=asyncio.run, args=[work_async(random.Random(f"{PLAN['seed']}/asyncio"))]).start()
sys.stdin.read()
is_over.set()
