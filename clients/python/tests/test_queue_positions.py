"""Sequence numbers, and what a waiting caller is told."""

import asyncio
import json
import queue
import threading

import pytest

import holdfast
from support.waiting import TIMEOUT, in_thread

pytestmark = pytest.mark.usefixtures("clock")


def test_every_grant_has_its_sequence_number(client, operator, name):
    def is_reported(lock):
        return lock.sequence == operator.holders(name)[0]["sequence"]

    with client.lock(name) as lock:
        assert is_reported(lock)
    with client.lock_all([name, f"{name}-2"]) as lock:
        assert is_reported(lock)
    assert client.once(name, "run", is_reported).result


def test_a_waiter_is_told_each_position_in_its_own_thread(client, operator, name, monkeypatch):
    monkeypatch.setattr("holdfast._leases.protocol._POLL", 0.1)
    positions = queue.SimpleQueue()
    token = operator.acquire(name)
    ahead = in_thread(client.acquire, name)
    operator.wait_until_queued(name)

    def acquire():
        caller = threading.current_thread()
        return client.acquire(name, on_queued=lambda each: positions.put((each, threading.current_thread() is caller)))

    waiting = in_thread(acquire)
    first = positions.get(timeout=TIMEOUT)
    operator.send("release", name, token=token)
    second = positions.get(timeout=TIMEOUT)
    ahead.result(TIMEOUT).release()
    sequence = waiting.result(TIMEOUT).sequence
    assert [first, second] == [(holdfast.QueuePosition(sequence, position), True) for position in (2, 1)]
    assert positions.empty()


@pytest.mark.parametrize(("on_queued", "poll_ms"), [(None, 200), (pytest.fail, 0)])
def test_a_free_lock_takes_one_call_with_or_without_a_handler(serve, url, name, on_queued, poll_ms):
    bodies = []

    def record(request):
        bodies.append(json.loads(request.content))
        request.forward(url)

    with holdfast.Client(serve(record).url) as client, client.lock(name, on_queued=on_queued):
        assert [body["pollMs"] for body in bodies] == [poll_ms]


def test_a_failing_handler_does_not_end_the_wait(client, operator, name, caplog):
    token = operator.acquire(name)

    def fail(_position):
        operator.send("release", name, token=token)
        raise ValueError("no terminal")

    with client.lock(name, on_queued=fail):
        assert "no terminal" in caplog.text


async def test_an_async_handler_is_awaited_and_a_multi_lock_has_no_position(async_client, operator, name):
    token = operator.acquire(name)
    positions = []

    async def release_holder(position):
        await asyncio.sleep(0)
        positions.append(position)
        operator.send("release", name, token=token)

    async with async_client.lock_all([name, f"{name}-2"], on_queued=release_holder) as lock:
        assert positions == [holdfast.QueuePosition(lock.sequence, None)]
