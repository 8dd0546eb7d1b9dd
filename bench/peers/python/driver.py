"""Runs closed-loop callers that share one client. ../driver-process.ts describes the input and the output."""

import asyncio
import functools
import json
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager

import holdfast

LockFactory = Callable[[str, int], AbstractContextManager[object]]


class Sample:
    """One load, and the latencies of its pairs."""

    def __init__(self, line: str) -> None:
        load = json.loads(line)
        self.callers = range(load["callers"])
        self._prefix = load["prefix"]
        self._is_contended = load["isContended"]
        self._began = time.monotonic()
        self._end = self._began + load["seconds"]
        self._cpu_before = time.process_time()
        self._latencies_ms: list[float] = []

    def lock_name(self, caller: int) -> str:
        return f"{self._prefix}/one" if self._is_contended else f"{self._prefix}/client-{caller}"

    def record_pair(self, began: float) -> None:
        self._latencies_ms.append((time.monotonic() - began) * 1000)

    def has_ended(self) -> bool:
        return time.monotonic() >= self._end

    def print_result(self) -> None:
        result = {
            "seconds": time.monotonic() - self._began,
            "cpuMicros": (time.process_time() - self._cpu_before) * 1e6,
            "latenciesMs": self._latencies_ms,
        }
        print(json.dumps(result), flush=True)


def serve_with_threads(lock_of: LockFactory) -> None:
    def call(sample: Sample, caller: int) -> None:
        while True:
            began = time.monotonic()
            with lock_of(sample.lock_name(caller), caller):
                pass
            sample.record_pair(began)
            if sample.has_ended():
                return

    for line in sys.stdin:
        sample = Sample(line)
        with ThreadPoolExecutor(len(sample.callers)) as pool:
            for future in [pool.submit(call, sample, caller) for caller in sample.callers]:
                future.result()
        sample.print_result()


async def serve_with_tasks(client: holdfast.AsyncClient) -> None:
    async def call(sample: Sample, caller: int) -> None:
        while True:
            began = time.monotonic()
            async with client.lock(sample.lock_name(caller)):
                pass
            sample.record_pair(began)
            if sample.has_ended():
                return

    # The event loop has nothing to do between two samples, so it may block here.
    for line in sys.stdin:
        sample = Sample(line)
        await asyncio.gather(*(call(sample, caller) for caller in sample.callers))
        sample.print_result()


def connect_kazoo(addresses: list[str]) -> LockFactory:
    from kazoo.client import KazooClient

    client = KazooClient(",".join(addresses))
    client.start()
    # Each caller keeps its Lock objects, because a new one spends a request on checking its path.
    return functools.cache(lambda name, _caller: client.Lock(f"/{name}"))


def main() -> None:
    library, *addresses = sys.argv[1:]
    endpoints = [address if "://" in address else f"http://{address}" for address in addresses]
    if library == "kazoo":
        serve_with_threads(connect_kazoo(addresses))
    elif library == "asyncio":
        asyncio.run(serve_with_tasks(holdfast.AsyncClient(endpoints)))
    else:
        client = holdfast.Client(endpoints)
        serve_with_threads(lambda name, _caller: client.lock(name))


if __name__ == "__main__":
    main()
