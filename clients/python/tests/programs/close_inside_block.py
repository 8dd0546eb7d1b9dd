"""Closes its client inside a block that it never leaves, while a daemon thread works under another lock."""

import contextlib
import sys
import threading

import holdfast

url, name = sys.argv[1:]
client = holdfast.Client(url, ttl=600, timeout=5)
has_begun = threading.Event()
holdfast._exit._GRACE = 0


def work() -> None:
    with client.lock(f"{name}/other", wait=None):
        has_begun.set()
        threading.main_thread().join()
        print("the other work has ended")


threading.Thread(target=work, daemon=True).start()
has_begun.wait()
stack = contextlib.ExitStack()
stack.enter_context(client.lock(name, wait=None))
client.close()
