"""Takes a lock with each of two clients. The arguments are a URL, the lock, and the modules that gevent omits."""

import sys

import gevent.monkey

import holdfast

url, name, *omitted = sys.argv[1:]
clients = [holdfast.Client(url, ttl=600, timeout=600) for _ in range(2)]
gevent.monkey.patch_all(ssl=False, **dict.fromkeys(omitted, False))
holdfast._calls.reachability._OUTAGE_AFTER = 600
for client in clients:
    with client, client.lock(name):
        print("held")
