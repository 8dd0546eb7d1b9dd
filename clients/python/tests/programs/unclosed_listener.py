"""Takes a lock twice with a listener that prints, and exits without closing the client.

The arguments are a URL, a name for the lock, and `threads` or `gevent`. Under gevent, a native thread takes it first.
"""

import sys

url, name, library = sys.argv[1:]
if library == "gevent":
    import gevent.monkey

    gevent.monkey.patch_all()

import atexit  # noqa: E402
import threading  # noqa: E402
import time  # noqa: E402

import holdfast  # noqa: E402

holdfast._calls.reachability._OUTAGE_AFTER = 600
holdfast._calls.listener.CATCH_UP_WAIT = 30
is_exiting = threading.Event()
atexit.register(is_exiting.set)


def report(event):
    if library == "threads":
        is_exiting.wait()
        time.sleep(0.1)
    print(type(event).__name__)


def take_lock():
    client.acquire(name).release()


client = holdfast.Client(url, ttl=3600, timeout=600, listener=report)
if library == "gevent":
    gevent.get_hub().threadpool.apply(take_lock)
else:
    take_lock()
take_lock()
