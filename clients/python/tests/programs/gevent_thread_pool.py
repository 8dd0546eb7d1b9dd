"""Uses a thread cache in a native thread of gevent's pool, and then in the main thread."""

import threading

import gevent
import gevent.monkey

from holdfast._base.thread_cache import ThreadCache

gevent.monkey.patch_all(ssl=False)
cache = ThreadCache()


def call() -> None:
    has_run = threading.Event()
    cache.run(has_run.set, name="test")
    print(has_run.wait(10))


gevent.get_hub().threadpool.apply(call)
call()
