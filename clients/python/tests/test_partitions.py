"""What is particular to Python in `partitions`. The conformance suite has the duties of every client."""

import asyncio
import itertools
import queue
import re
import sys

import pytest

import holdfast
from support.waiting import until, until_async, wait_for_background_claims, wait_for_heartbeat

pytestmark = pytest.mark.usefixtures("no_slowness_warnings")


def test_a_handler_that_blocks_or_raises_stops_neither_heartbeats_nor_restarts(client, clock, name, gate, caplog):
    calls = itertools.count()
    locks = queue.SimpleQueue()
    errors = queue.SimpleQueue()

    def work(lock):
        call = next(calls)
        if call == 0:
            raise KeyError("first")
        if call == 1:
            sys.exit(3)
        locks.put(lock)
        lock.lost.wait()

    def on_error(error):
        gate.wait()
        errors.put(repr(error))
        raise ValueError("in the handler")

    clock.start()
    with client.partitions(name, 1, work, on_error=on_error, retry_delay=0.01):
        lock = locks.get()
        clock.advance(300)
        until(lambda: lock.remaining() > 300)
        gate.set()
        assert errors.get() == "KeyError('first')"
        assert errors.get() == "RuntimeError('the work ended with SystemExit(3)')"
    assert (lock.partition, lock.name) == (0, f"{name}/partitions/0")
    assert f"the error handler of '{name}' failed" in caplog.text


def test_without_a_handler_a_failure_is_logged_with_its_partition_and_traceback(client, name, caplog):
    with client.partitions(name, ["eu"], lambda lock: lock.release()):
        until(lambda: "Traceback" in caplog.text)
    expected = f"'{name}/partitions/eu' failed.*Traceback.*RuntimeError: .*cannot release its lock"
    assert re.search(expected, caplog.text, re.DOTALL)


def test_each_worker_logs_a_warning_of_the_node_once(client, name, gate, caplog):
    def announce(lock):
        gate.set()
        lock.lost.wait()

    with (
        client.partitions(name, 1, lambda lock: lock.lost.wait()) as first,
        client.partitions(name, 2, announce) as second,
    ):
        gate.wait()
        for running in first, first, second, second:
            wait_for_heartbeat(running)
    assert len(re.findall(f"'{name}' has a warning: .*different partitions", caplog.text)) == 2


@pytest.mark.parametrize(("caller", "action"), [("work", "stop"), ("handler", "stop"), ("work", "close")])
def test_the_work_and_the_handler_can_end_their_worker(client, operator, name, gate, caplog, caller, action):
    def end(_lock_or_error):
        gate.wait()
        if action == "stop":
            running.stop()
        else:
            client.close()

    if caller == "work":
        running = client.partitions(name, 1, end, retry_delay=600)
    else:
        running = client.partitions(name, 1, lambda _lock: 1 / 0, on_error=end, retry_delay=600)
    gate.set()
    assert running.wait()
    assert caplog.text == ""
    assert operator.is_free(f"{name}/partitions/0")


def test_the_end_of_asyncio_run_hands_over_without_an_error(url, operator, name, caplog):
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    started = asyncio.Event()

    async def work(_lock):
        started.set()
        await asyncio.Future()

    async def main():
        task = asyncio.create_task(client.partitions(name, 1, work))
        await started.wait()
        return task

    asyncio.run(main())
    wait_for_background_claims(name)
    assert caplog.text == ""
    assert operator.is_free(f"{name}/partitions/0")


async def test_heartbeats_outlast_a_blocked_loop_and_an_async_handler_is_awaited(async_client, operator, clock, name):
    errors = []

    async def work(lock):
        clock.advance(300)
        until(lambda: lock.remaining() > 300)
        lock.check()
        raise KeyError("kept")

    async def on_error(error):
        errors.append(repr(error))
        await async_client.close()

    clock.start()
    assert await async_client.partitions(name, 1, work, on_error=on_error, retry_delay=600) is None
    assert errors == ["KeyError('kept')"]
    assert operator.is_free(f"{name}/partitions/0")


@pytest.fixture
def no_withdrawal_grace(monkeypatch):
    """Lets a block end without waiting for its release."""
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 0)


class AbandoningWork:
    """The first call times out, and leaves a thread that runs until the gate opens. Later calls only wait."""

    def __init__(self, gate):
        self._gate = gate
        self.events = []
        self.tokens = []

    async def run(self, lock):
        self.tokens.append(lock.token)
        if self.events:
            self.events.append("restarted")
            await asyncio.Future()
        writing = asyncio.create_task(asyncio.to_thread(self._write, lock))
        await until_async(lambda: self.events)
        await asyncio.wait_for(writing, 0.001)

    def _write(self, lock):
        lock.check()
        self.events.append("thread began")
        self._gate.wait()
        self.events.append("thread ended")


@pytest.mark.usefixtures("no_withdrawal_grace")
async def test_work_that_has_timed_out_is_restarted_only_after_its_thread_has_ended(async_client, name, gate, caplog):
    work = AbandoningWork(gate)
    task = asyncio.create_task(async_client.partitions(name, 1, work.run, retry_delay=0.01))
    await until_async(lambda: f"the release of lock '{name}/partitions/0' waits for" in caplog.text)
    gate.set()
    await until_async(lambda: "restarted" in work.events)
    assert work.events == ["thread began", "thread ended", "restarted"]
    await async_client.close()
    await task


@pytest.mark.usefixtures("no_withdrawal_grace")
async def test_work_whose_thread_outlasts_the_lease_is_restarted_with_a_new_token(async_client, name, gate):
    work = AbandoningWork(gate)
    task = asyncio.create_task(async_client.partitions(name, 1, work.run, retry_delay=0.01, ttl=2))
    await until_async(lambda: "restarted" in work.events)
    assert work.tokens[1] > work.tokens[0]
    gate.set()
    await async_client.close()
    await task


@pytest.mark.usefixtures("no_withdrawal_grace")
async def test_a_canceled_worker_keeps_a_partition_until_its_thread_has_ended(
    async_client, operator, name, gate, caplog
):
    partition = f"{name}/partitions/0"
    locks = []

    def write(lock):
        locks.append(lock)
        gate.wait()

    task = asyncio.create_task(async_client.partitions(name, 1, lambda lock: asyncio.to_thread(write, lock)))
    await until_async(lambda: locks)
    task.cancel()
    await until_async(lambda: f"the release of lock '{partition}' waits for" in caplog.text)
    assert len(operator.holders(partition)) == 1
    gate.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    await async_client.close()
    assert operator.is_free(partition)
