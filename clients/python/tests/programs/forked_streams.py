"""Forks with open streams, has a lock revoked in each process, and exits without closing the client.

The arguments are a URL, a name for the locks, and `gevent` or `threads`.
"""

import sys

url, name, library = sys.argv[1:]
if library == "gevent":
    import gevent.monkey

    gevent.monkey.patch_all()

import contextlib  # noqa: E402
import itertools  # noqa: E402
import os  # noqa: E402
import time  # noqa: E402

import holdfast  # noqa: E402
from holdfast._calls.request import Request  # noqa: E402

holdfast._calls.reachability._OUTAGE_AFTER = 600
heard = []
client = holdfast.Client(url, ttl=3600, timeout=600, listener=lambda event: heard.append(type(event).__name__))


def wait_until(condition):
    while not condition():
        time.sleep(0.01)


def wait_for_notices():
    monitor = client._process.transport.monitor
    wait_until(lambda: monitor.vouches_until > holdfast.now() + 1)


def lose_lock(role):
    wait_for_notices()
    with contextlib.suppress(holdfast.LockLost), client.lock(f"{name}/{role}") as lock:
        client._call(Request("POST", f"/v1/locks/{name}%2F{role}/revoke", {}), client._cancellation())
        lock.lost.wait()
    wait_until(lambda: len(heard) == 2)
    print(f"{role}:", *heard, flush=True)


events = client.watch(f"{name}/parent")
seen = list(itertools.islice(events, 2))
view = client.view(f"{name}/parent")
wait_for_notices()
inherited = client._process.transport
if (child := os.fork()) == 0:
    if library == "gevent":
        # The parent's greenlets notice the fork when they next wake up.
        wait_until(
            lambda: not (inherited.monitor._thread._running.locked() or inherited._probe_thread._running.locked())
        )
    for read in events.__next__, view.holders:
        try:
            read()
        except RuntimeError as error:
            print("child:", error)
    lose_lock("child")
    sys.exit()
assert os.waitpid(child, 0)[1] == 0
lose_lock("parent")
seen += itertools.islice(events, 2)
print("parent:", *(event.type for event in seen))
