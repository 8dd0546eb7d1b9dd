"""Every way of stopping a scheduler lets its run finish, unless `drain` limits that."""

import asyncio
import os
import queue
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

import anyio
import pytest

import holdfast
from support.waiting import TIMEOUT, in_thread, until, until_async

pytestmark = pytest.mark.usefixtures("no_slowness_warnings")

# With these, the latest run of a yearly job is due at once.
DUE = {"catch_up": 400 * 86_400, "retry_delay": 0}


class Work:
    """Work that continues until the test lets it finish, or the client interrupts it."""

    def __init__(self):
        self.lock = None
        self.may_finish = threading.Event()

    def run(self, lock):
        self.lock = lock
        until(lambda: self.may_finish.is_set() or lock.lost.is_set())

    async def run_async(self, lock):
        self.lock = lock
        await until_async(self.may_finish.is_set)


def start(client, name, **options):
    work = Work()
    running = client.schedule(name, "@yearly", work.run, **DUE, **options)
    until(lambda: work.lock)
    return running, work


async def start_async(client, name):
    work = Work()
    task = asyncio.create_task(client.schedule(name, "@yearly", work.run_async, **DUE))
    await until_async(lambda: work.lock)
    return task, work


def wait_until_stopping(running):
    until(running._worker.is_stopping)


def assert_done(operator, name):
    [run] = operator.runs(name)
    assert (run["state"], run["attempt"]) == ("done", 1)


def assert_interrupted(operator, name):
    [run] = operator.runs(name)
    assert [failure["counted"] for failure in run["failures"]] == [False]


@pytest.fixture(params=["stop", "close", "exception"])
def stop(request, client):
    """Each way of stopping a blocking scheduler."""
    return {
        "stop": lambda running: running.stop(),
        "close": lambda running: client.close(),
        "exception": lambda running: running.__exit__(SystemExit, SystemExit(0), None),
    }[request.param]


def test_a_run_finishes_under_a_renewed_lease_and_can_take_other_locks(client, clock, operator, name, stop, caplog):
    running, work = start(client, name)
    stopping = in_thread(stop, running)
    wait_until_stopping(running)
    clock.advance(300)
    until(lambda: work.lock.remaining() > 300)
    with client.lock(f"{name}/other"):
        assert not stopping.done()
    work.may_finish.set()
    stopping.result(TIMEOUT)
    assert_done(operator, name)
    assert "is interrupted" not in caplog.text


def test_a_run_is_interrupted_at_the_limit(client, clock, operator, name, stop, caplog):
    running, _ = start(client, name, drain=100)
    stopping = in_thread(stop, running)
    wait_until_stopping(running)
    clock.advance(100)
    stopping.result(TIMEOUT)
    assert_interrupted(operator, name)
    assert "did not finish within drain (100 s), and is interrupted" in caplog.text


def test_an_exception_in_the_waiting_thread_ends_the_drain(client, operator, name, stop, caplog, monkeypatch):
    running, _ = start(client, name)

    def press_ctrl_c(*_):
        monkeypatch.undo()
        raise KeyboardInterrupt

    monkeypatch.setattr(running._worker, "wait_for", press_ctrl_c)
    with pytest.raises(KeyboardInterrupt):
        stop(running)
    assert running.wait(TIMEOUT)
    assert_interrupted(operator, name)
    assert "its drain was ended early" in caplog.text


@pytest.fixture
def other(url):
    with holdfast.Client(url, ttl=600, timeout=600) as other:
        yield other


def test_closing_drains_all_schedulers_at_once_and_withdraws_a_standby(client, other, operator, name):
    first, first_work = start(client, name)
    second, second_work = start(client, f"{name}-2")
    _, elsewhere = start(other, f"{name}-3")
    standby = client.schedule(f"{name}-3", "@yearly", print, **DUE)
    operator.wait_until_queued(f"{name}-3")
    closing = in_thread(client.close)
    wait_until_stopping(first)
    wait_until_stopping(second)
    assert standby.wait(TIMEOUT)
    assert operator.queue(f"{name}-3") == []
    elsewhere.may_finish.set()
    first_work.may_finish.set()
    second_work.may_finish.set()
    closing.result(TIMEOUT)
    assert_done(operator, name)
    assert_done(operator, f"{name}-2")


def test_a_lost_lock_stops_a_draining_run(client, clock, operator, name):
    errors = []
    running, _ = start(client, name, on_error=errors.append)
    closing = in_thread(client.close)
    wait_until_stopping(running)
    operator.send("revoke", name)
    clock.advance(300)
    closing.result(TIMEOUT)
    assert errors[0].ended_by == "revoked"


def test_a_run_can_close_its_own_client(client, operator, name):
    manual = client.acquire(f"{name}/other")
    running = client.schedule(name, "@yearly", lambda lock: (client.close(timeout=0), lock.check()), **DUE)
    assert running.wait(TIMEOUT)
    assert_done(operator, name)
    assert manual.lost.wait(TIMEOUT)


def test_a_drain_of_zero_interrupts_the_run_at_once(client, operator, name, caplog):
    start(client, name, drain=0)
    client.close()
    assert_interrupted(operator, name)
    assert caplog.messages == []


@pytest.mark.parametrize(
    ("drain", "timeout", "expected"),
    [
        (None, None, r"waiting for run '\S+' of job '\S+' to finish before stopping\. Set drain to limit this wait"),
        (100, 50, r"waiting up to 100 s \(drain\) for run .* to finish before stopping"),
        (None, 50, r"waiting up to 50 s \(timeout\) for run .* to finish before stopping"),
    ],
)
def test_closing_says_at_once_which_run_it_awaits(client, clock, name, caplog, drain, timeout, expected):
    _, work = start(client, name, drain=drain)
    closing = in_thread(client.close, timeout)
    until(lambda: caplog.messages)
    work.may_finish.set()
    closing.result(TIMEOUT)
    [message] = caplog.messages
    assert re.fullmatch(expected, message)


def test_the_timeout_of_close_limits_a_drain(client, clock, operator, name):
    running, _ = start(client, name)
    closing = in_thread(client.close, timeout=100)
    wait_until_stopping(running)
    clock.advance(100)
    closing.result(TIMEOUT)
    assert_interrupted(operator, name)


def test_leaders_and_partitions_stop_during_the_drain_and_none_can_start(client, operator, name):
    locks = queue.SimpleQueue()

    def work_until_stopped(lock):
        locks.put(lock)
        lock.lost.wait()

    leader = in_thread(client.lead, f"{name}/leader", work_until_stopped)
    partitions = client.partitions(f"{name}-group", 1, work_until_stopped)
    held = [locks.get(timeout=TIMEOUT), locks.get(timeout=TIMEOUT)]
    _, work = start(client, name)
    closing = in_thread(client.close)
    leader.result(TIMEOUT)
    assert partitions.wait(TIMEOUT)
    assert all(operator.is_free(lock.name) for lock in held)

    client.lead(f"{name}/leader", locks.put)
    assert locks.empty()
    with pytest.raises(holdfast.ClientClosed):
        client.schedule(f"{name}-late", "@yearly", print)
    work.lock.check()
    work.may_finish.set()
    closing.result(TIMEOUT)
    assert_done(operator, name)


@pytest.mark.parametrize(("drain", "error"), [(-1, ValueError), (True, TypeError), ("10m", TypeError)])
def test_an_invalid_limit_is_rejected(client, name, drain, error):
    with pytest.raises(error, match="drain must be"):
        client.schedule(name, "@yearly", print, drain=drain)


def test_the_exit_of_the_interpreter_drains(url, operator, name):
    command = [sys.executable, "-u", Path(__file__).parent / "programs/exit_during_run.py", url, name]
    environment = os.environ | {"PYTHONPATH": str(Path(holdfast.__file__).parents[1])}
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdout.readline() == "began\n"
        program.send_signal(signal.SIGTERM)
        assert program.wait(TIMEOUT) == 0
    assert_done(operator, name)


@pytest.fixture(params=["cancel", "close"])
def stop_async(request, async_client):
    """Each way of stopping an asyncio scheduler. It returns the task that waits for the drain."""

    async def stop(task):
        if request.param == "cancel":
            task.cancel()
        else:
            task = asyncio.create_task(async_client.close())
        # This lets the task begin its drain, and shows that the client still works.
        async with async_client.lock("drain/other"):
            return task

    return stop


async def test_an_asyncio_run_is_not_canceled(async_client, operator, name, stop_async):
    task, work = await start_async(async_client, name)
    stopping = await stop_async(task)
    work.lock.check()
    work.may_finish.set()
    await asyncio.wait([stopping])
    assert_done(operator, name)
    assert stopping.cancelled() == (stopping is task)


async def test_a_second_cancellation_ends_the_drain(async_client, operator, name, stop_async, caplog):
    task, _ = await start_async(async_client, name)
    stopping = await stop_async(task)
    stopping.cancel()
    with pytest.raises(asyncio.CancelledError):
        await stopping
    assert_interrupted(operator, name)
    assert "its drain was ended early" in caplog.text


async def test_a_canceled_scope_of_anyio_drains(async_client, operator, name, caplog):
    work = Work()

    async def finish_during_drain():
        await until_async(lambda: "waiting for run" in caplog.text)
        work.may_finish.set()

    finishing = asyncio.create_task(finish_during_drain())
    async with anyio.create_task_group() as group:
        group.start_soon(lambda: async_client.schedule(name, "@yearly", work.run_async, **DUE))
        await until_async(lambda: work.lock)
        group.cancel_scope.cancel()
    await finishing
    assert_done(operator, name)


async def test_a_subtask_of_a_run_can_close_the_client(async_client, operator, name, monkeypatch):
    monkeypatch.setattr("holdfast._closing._INHERITED_WAIT", 0)
    await async_client.schedule(name, "@yearly", lambda lock: asyncio.gather(async_client.close()), **DUE)
    assert_done(operator, name)


def test_the_end_of_asyncio_run_cancels_the_work_itself_and_uses_no_attempt(url, operator, name, caplog):
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    asyncio.run(start_async(client, name))
    asyncio.run(client.close())
    assert_interrupted(operator, name)
    assert "its drain was ended early" in caplog.text
