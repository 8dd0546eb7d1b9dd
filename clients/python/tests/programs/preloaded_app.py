"""A WSGI application whose client takes a lock before Gunicorn forks its workers."""

import holdfast

client = holdfast.Client()
with client.lock("billing/migration"):
    pass


def app(_environment, respond):
    with client.lock("billing/request") as lock:
        respond("200 OK", [])
    return [lock.name.encode()]
