"""Closing a client."""

import asyncio
import queue
import socket
import threading

import pytest

import holdfast
from support.waiting import in_thread, until, until_async, wait_for_background_requests


def test_closing_ends_waits_releases_manual_locks_and_waits_for_other_threads(client, operator, clock, name, gate):
    locks = queue.SimpleQueue()

    def work():
        with client.lock(f"{name}/work") as lock:
            locks.put(lock)
            gate.wait()

    operator.acquire(f"{name}/busy")
    manual = client.acquire(f"{name}/manual")
    waiter = in_thread(client.acquire, f"{name}/busy", wait=None)
    observer = in_thread(list, client.observe(f"{name}/busy"))
    worker = in_thread(work)
    lock = locks.get()
    operator.wait_until_queued(f"{name}/busy")

    closing = in_thread(client.close)
    assert lock.lost.wait()
    assert isinstance(waiter.exception(), holdfast.ClientClosed)
    observer.result()
    assert operator.queue(f"{name}/busy") == []
    assert len(operator.holders(lock.name)) == 1

    gate.set()
    closing.result()
    assert operator.is_free(lock.name)
    assert operator.is_free(manual.name)
    worker.result()
    with pytest.raises(holdfast.ClientClosed):
        manual.check()


def test_work_that_ignores_the_closing_keeps_its_lock_until_it_expires(url, operator, clock, name):
    client = holdfast.Client(url, timeout=0.1, ttl=600)
    with pytest.raises(holdfast.LockLost, match="the work did not stop") as loss, client.lock(name):
        clock.start()
        in_thread(client.close).result()
    assert loss.value.ended_by is None
    wait_for_background_requests(name)
    assert len(operator.holders(name)) == 1


def test_a_revoked_lock_is_also_left_to_expire(url, operator, clock, name, caplog):
    client = holdfast.Client(url, timeout=0.1, ttl=600)
    with pytest.raises(holdfast.LockLost, match="revoked"), client.lock(name):
        operator.send("revoke", name)
        clock.advance(300)
        until(lambda: "is lost" in caplog.text)
        clock.start()
        in_thread(client.close).result()
        clock.stop()
    wait_for_background_requests(name)
    assert len(operator.holders(name)) == 1


def test_the_end_of_asyncio_run_does_not_release_a_partition_that_closing_has_given_up(
    url, operator, clock, name, caplog
):
    client = holdfast.AsyncClient(url, timeout=0.1, ttl=600)
    started = []

    async def work(lock):
        started.append(lock.partition)
        step = asyncio.sleep(600)
        await (holdfast.uninterrupted(step) if lock.partition == "long" else step)

    async def main():
        worker = asyncio.create_task(client.partitions(name, ["long", "short"], work))
        await until_async(lambda: len(started) == 2)
        worker.cancel()
        await until_async(lambda: operator.is_free(f"{name}/partitions/short"))
        await client.close()

    asyncio.run(main())
    until(lambda: not any(name in thread.name for thread in threading.enumerate()))
    assert len(operator.holders(f"{name}/partitions/long")) == 1
    assert f"closed without releasing lock '{name}/partitions/long'" in caplog.text


@pytest.mark.parametrize(
    ("is_run", "ttl", "waits"),
    [(False, 600, False), (False, 86_400, True), (True, 600, True)],
    ids=["expired lock", "valid lock", "expired run"],
)
def test_closing_waits_for_a_failed_release_beyond_the_deadline_only_for_a_run(url, clock, name, is_run, ttl, waits):
    began_at = clock.read()

    def fail_slowly(*_):
        if clock.read() == began_at:
            clock.advance(1000)
        raise ConnectionResetError

    def release_in_outage(lock):
        with pytest.MonkeyPatch.context() as outage:
            outage.setattr(socket.socket, "send", fail_slowly)
            with pytest.raises(holdfast.Unavailable):
                lock.release()
            assert lock._request.is_cleaned_up() is not waits

    with holdfast.Client(url, ttl=ttl) as client:
        if is_run:
            client.once(name, "only", release_in_outage)
        else:
            release_in_outage(client.acquire(name))
