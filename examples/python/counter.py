"""Four processes increment a counter in a file. The lock keeps them from overwriting each other's updates."""

import os
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from holdfast import Client

INCREMENTS = 12


def increment(counter):
    with Client().lock("counter") as lock:
        value = int(counter.read_text()) + 1
        time.sleep(0.02)
        # A plain file cannot check the fencing token. Send `lock.token` to a resource that can.
        lock.check()
        counter.write_text(str(value))
        print(f"process {os.getpid()} wrote {value} with token {lock.token}", flush=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory, ProcessPoolExecutor(4) as pool:
        counter = Path(directory, "counter")
        counter.write_text("0")
        list(pool.map(increment, [counter] * INCREMENTS))
        total = int(counter.read_text())
    print(f"{INCREMENTS} increments make {total}")
    assert total == INCREMENTS
