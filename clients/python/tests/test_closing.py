"""Closing a client."""

import asyncio
import contextlib
import queue
import signal
import socket
import threading

import pytest

import holdfast
from support.holders import hold_in_thread, outlast_ttl
from support.processes import PROGRAMS, run_python
from support.waiting import TIMEOUT, in_thread, until, until_async, wait_for_background_claims

pytestmark = pytest.mark.usefixtures("no_slowness_warnings")


def test_closing_ends_waits_and_waits_for_other_threads(client, operator, clock, name, gate):
    operator.acquire(f"{name}/busy")
    waiter = in_thread(client.acquire, f"{name}/busy", wait=None)
    observer = in_thread(list, client.observe(f"{name}/busy"))
    lock, worker = hold_in_thread(client, f"{name}/work", gate.wait)
    operator.wait_until_queued(f"{name}/busy")

    closing = in_thread(client.close)
    assert lock.lost.wait()
    assert isinstance(waiter.exception(), holdfast.ClientClosed)
    observer.result()
    assert operator.queue(f"{name}/busy") == []
    assert len(operator.holders(lock.name)) == 1

    gate.set()
    assert closing.result() == []
    assert operator.is_free(lock.name)
    worker.result()


def test_closing_renews_for_work_without_a_limit_and_says_so_once(client, operator, clock, name, gate, caplog):
    locks = [hold_in_thread(client, f"{name}/{number}", gate.wait)[0] for number in range(7)]
    closing = in_thread(client.close)
    assert locks[0].lost.wait()
    assert caplog.messages == []
    outlast_ttl(clock, *locks)
    until(lambda: caplog.messages)
    assert not closing.done()
    gate.set()
    closing.result(TIMEOUT)
    assert all(operator.is_free(lock.name) for lock in locks)
    [message] = caplog.messages
    assert message.startswith(f"close() has waited 15 s for the work under lock '{name}/0', ")
    assert f"lock '{name}/4' and 2 more, and keeps renewing" in message


def test_closing_waits_for_the_batch_of_a_partition_without_a_limit(client, operator, clock, name, gate):
    locks = queue.SimpleQueue()
    running = client.partitions(name, 1, lambda lock: (locks.put(lock), gate.wait()))
    lock = locks.get(timeout=TIMEOUT)
    closing = in_thread(client.close)
    assert lock.lost.wait()
    outlast_ttl(clock, lock)
    assert not closing.done()
    assert not running._worker.is_given_up
    gate.set()
    assert closing.result(TIMEOUT) == []
    assert operator.is_free(lock.name)


def test_closing_signals_a_manual_lock_and_waits_for_its_release(client, operator, clock, name, caplog):
    lock = client.acquire(name)
    closing = in_thread(client.close)
    assert lock.lost.wait()
    with pytest.raises(holdfast.ClientClosed):
        lock.check()
    clock.advance(250)
    until(lambda: lock._claim.lease.deadline > holdfast.now() + 550)
    assert not closing.done()
    lock.release()
    closing.result(TIMEOUT)
    assert operator.is_free(name)
    assert caplog.messages == []


def test_forgotten_manual_locks_are_left_to_expire_after_the_timeout_of_the_client(url, operator, clock, name, caplog):
    client = holdfast.Client(url, ttl=600)
    locks = [client.acquire(f"{name}/a"), client.acquire_all([f"{name}/b", f"{name}/c"])]
    closing = in_thread(client.close)
    until(lambda: clock.advance(0.5) or closing.done())
    wait_for_background_claims(name)
    [message] = caplog.messages
    assert message.startswith(f"close() leaves lock '{name}/a', lock '{name}/b' to expire, because their holders")
    with pytest.raises(holdfast.LockLost, match="closed before its holder released it"):
        locks[0].release()
    assert [len(operator.holders(f"{name}/{each}")) for each in "abc"] == [1, 1, 1]
    assert in_thread(client.close).result(TIMEOUT) == closing.result() == [f"{name}/{each}" for each in "abc"]


def test_a_manual_lock_is_renewed_for_as_long_as_work_runs(client, operator, clock, name, gate):
    manual = client.acquire(f"{name}/manual")
    lock, worker = hold_in_thread(client, name, lambda: (gate.wait(), manual.release()))
    closing = in_thread(client.close)
    assert manual.lost.wait()
    outlast_ttl(clock, lock, manual)
    gate.set()
    worker.result(TIMEOUT)
    closing.result(TIMEOUT)
    assert operator.is_free(manual.name)


def test_a_timeout_leaves_the_lock_of_running_work_to_expire_and_ends_an_earlier_close(
    client, operator, clock, name, caplog
):
    with pytest.raises(holdfast.LockLost, match="the work did not stop") as loss, client.lock(name) as lock:
        unlimited = in_thread(client.close)
        assert lock.lost.wait()
        in_thread(client.close, timeout=0).result(TIMEOUT)
        unlimited.result(TIMEOUT)
    assert loss.value.ended_by is None
    wait_for_background_claims(name)
    assert len(operator.holders(name)) == 1
    assert f"lock {name!r} is left to expire, because its work was still running" in caplog.text


def test_closing_does_not_wait_for_work_that_has_lost_its_lock(client, operator, clock, name, gate):
    lock, _ = hold_in_thread(client, name, gate.wait)
    closing = in_thread(client.close)
    assert lock.lost.wait()
    clock.advance(600)
    closing.result(TIMEOUT)


def test_work_that_closes_its_client_waits_for_no_work_and_keeps_its_lock(client, operator, clock, name, gate):
    other, _ = hold_in_thread(client, f"{name}/other", gate.wait)
    with client.lock(name) as lock:
        assert client.close() == [name, other.name]
        assert lock.lost.is_set()
        outlast_ttl(clock, lock, other)
    assert operator.is_free(name)
    gate.set()
    assert client.wait_closed(TIMEOUT)
    assert operator.is_free(other.name)


def test_the_timeout_of_a_close_inside_work_applies_only_to_other_work(client, operator, clock, name, gate):
    other, _ = hold_in_thread(client, f"{name}/other", gate.wait)
    with client.lock(name) as lock:
        client.close(timeout=0)
        until(lambda: other._claim.is_abandoned)
        outlast_ttl(clock, lock)
    assert operator.is_free(name)


def test_a_signal_handler_on_the_thread_of_the_work_can_close_the_client(client, operator, name):
    previous = signal.signal(signal.SIGUSR1, lambda *_: client.close())
    try:
        with client.lock(name) as lock:
            signal.raise_signal(signal.SIGUSR1)
            assert lock.lost.is_set()
            assert len(operator.holders(name)) == 1
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert operator.is_free(name)


def test_ctrl_c_ends_the_wait_but_not_the_renewals(client, operator, clock, name, gate):
    lock, worker = hold_in_thread(client, name, gate.wait)

    def press_ctrl_c(*_):
        del lock._claim.wait_for
        raise KeyboardInterrupt

    lock._claim.wait_for = press_ctrl_c
    with pytest.raises(KeyboardInterrupt):
        client.close()
    outlast_ttl(clock, lock)
    gate.set()
    worker.result(TIMEOUT)
    assert operator.is_free(name)


async def test_a_cancellation_ends_the_wait_but_not_the_renewals(async_client, operator, clock, name, gate):
    locks = []

    async def hold():
        async with async_client.lock(name) as lock:
            locks.append(lock)
            await holdfast.uninterrupted(until_async(gate.is_set))

    block = asyncio.create_task(hold())
    [lock] = await until_async(lambda: locks)
    closing = asyncio.create_task(async_client.close())
    await lock.lost.wait()
    closing.cancel()
    await asyncio.wait([closing])
    outlast_ttl(clock, lock)
    gate.set()
    with pytest.raises(holdfast.ClientClosed):
        await block
    assert operator.is_free(name)


def test_closing_does_not_wait_for_a_block_whose_event_loop_was_closed(url, clock, name, caplog):
    client = holdfast.AsyncClient(url, ttl=600)
    block = client.lock(name)
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        loop.run_until_complete(block.__aenter__())
    closing = in_thread(asyncio.run, client.close())
    until(lambda: clock.advance(0.5) or closing.done())
    assert f"closed without releasing lock {name!r}" in caplog.text


@pytest.mark.release
def test_a_process_that_closes_inside_a_block_exits_after_the_other_work(url, name):
    result = run_python(PROGRAMS / "close_inside_block.py", url, name, timeout=TIMEOUT)
    assert result.stdout == "the other work has ended\n"


def test_a_revoked_lock_is_also_left_to_expire(url, operator, clock, name, caplog):
    client = holdfast.Client(url, timeout=0.1, ttl=600)
    with pytest.raises(holdfast.LockLost, match="revoked"), client.lock(name):
        operator.send("revoke", name)
        clock.advance(300)
        until(lambda: "is lost" in caplog.text)
        clock.start()
        in_thread(client.close).result()
        clock.stop()
    wait_for_background_claims(name)
    assert len(operator.holders(name)) == 1


def test_the_end_of_asyncio_run_does_not_release_a_partition_that_closing_has_given_up(
    url, operator, clock, name, caplog
):
    client = holdfast.AsyncClient(url, ttl=600)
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
        await client.close(timeout=0)

    asyncio.run(main())
    until(lambda: not any(name in thread.name for thread in threading.enumerate()))
    assert len(operator.holders(f"{name}/partitions/long")) == 1
    assert f"lock '{name}/partitions/long' is left to expire" in caplog.text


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
        lock.mark_done()
        with pytest.MonkeyPatch.context() as outage:
            outage.setattr(socket.socket, "send", fail_slowly)
            with pytest.raises(holdfast.Unavailable):
                lock.release()
            assert lock._claim.is_cleaned_up() is not waits

    with holdfast.Client(url, ttl=ttl) as client:
        if is_run:
            client.once(name, "only", release_in_outage)
        else:
            release_in_outage(client.acquire(name))
