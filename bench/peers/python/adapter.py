"""The adapter of kazoo, with its default settings. ../../reactions/subjects.ts describes the input and the output."""

import functools
import json
import os
import sys
import threading
import time
from collections.abc import Callable

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

RETRY_DELAY = 0.1


def write(**fields: object) -> None:
    # Unlike print, a single write cannot interleave with that of another thread.
    os.write(sys.stdout.fileno(), f"{json.dumps(fields)}\n".encode())


@functools.cache
def connect(endpoint: str) -> KazooClient:
    client = KazooClient(endpoint)
    client.start()
    return client


def retry(call: Callable[[], object]) -> None:
    while True:
        try:
            call()
        except KazooException:
            time.sleep(RETRY_DELAY)
        else:
            return


def hold(client: KazooClient, cell: str, path: str, returned: threading.Event) -> None:
    lock = client.Lock(path)
    retry(lock.acquire)
    write(cell=cell, report="started")
    returned.wait()
    retry(lock.release)
    write(cell=cell, report="settled", code=None)


def watch(client: KazooClient, cell: str, path: str) -> None:
    def report(children: list[str]) -> None:
        write(cell=cell, report="event", type="granted" if children else "synced")

    client.ensure_path(path)
    client.ChildrenWatch(path, report)


def main() -> None:
    write(recipes=["withLock"], features=["watch"])
    returns: dict[str, threading.Event] = {}
    for line in sys.stdin:
        command = json.loads(line)
        cell = command["cell"]
        if command["command"] == "return":
            returns.pop(cell).set()
            continue
        client = connect(command["endpoint"])
        path = "/" + command["lock"].removesuffix("/")
        if command["recipe"] == "watch":
            watch(client, cell, path)
        else:
            returns[cell] = threading.Event()
            threading.Thread(target=hold, args=(client, cell, path, returns[cell]), daemon=True).start()


if __name__ == "__main__":
    main()
