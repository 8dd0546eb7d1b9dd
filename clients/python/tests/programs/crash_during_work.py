"""Raises an uncaught exception under blocked work, without `with`. Its clock then runs a hundred times as fast."""

import sys
import threading
import time

import holdfast

url, name, kind = sys.argv[1:]
client = holdfast.Client(url, ttl=86_400, timeout=86_400)
has_begun = threading.Event()


def work(_lock: holdfast.Lock) -> None:
    if kind == "closing leader":
        client.close()
    has_begun.set()
    threading.Event().wait()


if kind == "run":
    client.schedule(name, "@yearly", work, catch_up=400 * 86_400)
else:
    threading.Thread(target=client.lead, args=(name, work), daemon=True).start()
has_begun.wait()
read_clock = time.clock_gettime
crashed_at = holdfast.now()
time.clock_gettime = lambda clock: crashed_at + (read_clock(clock) - crashed_at) * 100
raise RuntimeError("the program has crashed")
