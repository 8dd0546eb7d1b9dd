"""Only one of the threads in `lost.wait()` wakes up often, and yet all of them notice a suspension."""

import os

import pytest

from holdfast._loss_waits import _waits
from support.waiting import TIMEOUT, in_thread, until


@pytest.mark.parametrize("oldest_leaves", [False, True])
def test_the_oldest_wait_notices_a_suspension_for_the_others(client, name, clock, monkeypatch, oldest_leaves):
    sleepers = []

    def sleep_long(*, threads):
        sleepers.append(threads)
        return 3600

    monkeypatch.setattr("holdfast._loss_waits.waiting_check_interval", sleep_long)
    monkeypatch.setattr("holdfast._protocol.background_interval", lambda: 3600)
    monkeypatch.setitem(_waits, os.getpid(), [])
    locks = [client.acquire(f"{name}-{index}", ttl=ttl) for index, ttl in enumerate([3000, 3000, 600])]
    waits = []
    for lock in locks:
        waits.append(in_thread(lock.lost.wait))
        until(lambda: len(_waits[os.getpid()]) == len(waits))
    until(lambda: len(sleepers) == 2)
    if oldest_leaves:
        locks[0].release()
        assert waits[0].result(TIMEOUT)

    clock.advance(700)
    assert waits[2].result(TIMEOUT)
    assert not waits[1].done()
