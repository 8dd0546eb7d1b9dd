"""Inspects and breaks the idle connections of a client."""

import math

from holdfast._base.cancellation import shut_down


def pools_of(client):
    return list(client._process.transport.router.pools.values())


def break_connections(client):
    for pool in pools_of(client):
        for stack in pool._idle, pool._reserved, pool._unused:
            for connection, _ in stack._stack:
                shut_down(connection.socket)


def close_connections(client):
    for pool in pools_of(client):
        while connection := pool.take_idle(reserved=True, idle_after=-math.inf):
            connection.close()
