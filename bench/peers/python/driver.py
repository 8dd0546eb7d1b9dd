"""Runs callers that share one client. ../driver-process.ts describes the input and the output."""

import asyncio
import functools
import itertools
import json
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from typing import Protocol

import holdfast

HELD_TTL = 600


class HeldLock(Protocol):
    def release(self) -> object: ...


LockFactory = Callable[[str, int], AbstractContextManager[object]]
Acquire = Callable[[str], HeldLock]


class Sample:
    """One load, and the latencies of its pairs."""

    def __init__(self, line: str) -> None:
        load = json.loads(line)
        self.callers = range(load["callers"])
        self.locks_per_caller = load.get("locksPerCaller")
        self._prefix = load["prefix"]
        self._is_contended = load["isContended"]
        self._pairs_per_second = load.get("pairsPerSecond")
        self._began = time.monotonic()
        if "startAtMs" in load:
            self._began += load["startAtMs"] / 1000 - time.time()
        self._end = self._began + load["seconds"]
        self._cpu_before = time.process_time()
        self._latencies_ms: list[float] = []

    def lock_name(self, caller: int) -> str:
        return f"{self._prefix}/one" if self._is_contended else f"{self._prefix}/client-{caller}"

    def held_names(self, caller: int) -> list[str]:
        return [f"{self.lock_name(caller)}-{number}" for number in range(self.locks_per_caller)]

    def due_times(self, caller: int) -> Iterator[float]:
        """Yields the time at which each of the caller's turns is due, until the load ends."""
        for turn in itertools.count():
            if self._pairs_per_second is None:
                due = max(self._began, time.monotonic())
            else:
                due = self._began + (turn * len(self.callers) + caller) / self._pairs_per_second
            if turn > 0 and due >= self._end:
                return
            yield due

    def record_turn(self, due: float) -> None:
        pairs = self.locks_per_caller or 1
        self._latencies_ms.extend([(time.monotonic() - due) * 1000 / pairs] * pairs)

    def print_result(self) -> None:
        result = {
            "seconds": time.monotonic() - self._began,
            "cpuMicros": (time.process_time() - self._cpu_before) * 1e6,
            "latenciesMs": self._latencies_ms,
        }
        print(json.dumps(result), flush=True)


def serve_with_threads(lock_of: LockFactory, acquire: Acquire) -> None:
    def call(sample: Sample, caller: int) -> None:
        for due in sample.due_times(caller):
            if (delay := due - time.monotonic()) > 0:
                time.sleep(delay)
            if sample.locks_per_caller:
                locks = [acquire(name) for name in sample.held_names(caller)]
                for lock in locks:
                    lock.release()
            else:
                with lock_of(sample.lock_name(caller), caller):
                    pass
            sample.record_turn(due)

    for line in sys.stdin:
        sample = Sample(line)
        with ThreadPoolExecutor(len(sample.callers)) as pool:
            for future in [pool.submit(call, sample, caller) for caller in sample.callers]:
                future.result()
        sample.print_result()


async def serve_with_tasks(client: holdfast.AsyncClient, *, in_session: bool) -> None:
    locker = await client.open_session() if in_session else client
    options = {} if in_session else {"ttl": HELD_TTL}

    async def call(sample: Sample, caller: int) -> None:
        for due in sample.due_times(caller):
            if (delay := due - time.monotonic()) > 0:
                await asyncio.sleep(delay)
            if sample.locks_per_caller:
                locks = [await locker.acquire(name, **options) for name in sample.held_names(caller)]
                for lock in locks:
                    await lock.release()
            else:
                async with locker.lock(sample.lock_name(caller)):
                    pass
            sample.record_turn(due)

    # The event loop has nothing to do between two samples, so it may block here.
    for line in sys.stdin:
        sample = Sample(line)
        await asyncio.gather(*(call(sample, caller) for caller in sample.callers))
        sample.print_result()


def serve_kazoo(addresses: list[str]) -> None:
    from kazoo.client import KazooClient

    client = KazooClient(",".join(addresses))
    client.start()
    # Each caller keeps its Lock objects, because a new one spends a request on checking its path.
    lock_of = functools.cache(lambda name, _caller: client.Lock(f"/{name}"))

    def acquire(name: str) -> HeldLock:
        lock = lock_of(name, 0)
        lock.acquire()
        return lock

    serve_with_threads(lock_of, acquire)


def main() -> None:
    library, *addresses = sys.argv[1:]
    endpoints = [address if "://" in address else f"http://{address}" for address in addresses]
    if library == "kazoo":
        serve_kazoo(addresses)
    elif library in ("asyncio", "asyncio-session"):
        asyncio.run(serve_with_tasks(holdfast.AsyncClient(endpoints), in_session=library == "asyncio-session"))
    elif library == "blocking-session":
        session = holdfast.Client(endpoints).open_session()
        serve_with_threads(lambda name, _caller: session.lock(name), session.acquire)
    else:
        client = holdfast.Client(endpoints)
        serve_with_threads(lambda name, _caller: client.lock(name), functools.partial(client.acquire, ttl=HELD_TTL))


if __name__ == "__main__":
    main()
