"""A failure of the program is shown at once, and waits only a limited time for work, whose locks stay held."""

import asyncio
import contextlib
import math
import sys
import threading

import greenlet
import pytest

import holdfast
from holdfast._leases.failure import is_failure, uncaught_exception
from support.holders import hold_in_task, hold_in_thread, outlast_ttl
from support.processes import PROGRAMS, run_python
from support.waiting import TIMEOUT, in_thread, until, until_async, wait_for_background_claims

pytestmark = pytest.mark.usefixtures("clock", "no_slowness_warnings")

# With these, the latest run of a yearly job is due at once.
DUE = {"catch_up": 400 * 86_400, "retry_delay": 0}


def leave(error, *managers):
    """Raises the error in the `with` blocks of the managers, in a thread. Returns the future of that thread."""

    def run():
        with contextlib.ExitStack() as stack:
            for manager in managers:
                stack.push(manager)
            raise error

    return in_thread(run)


def pass_grace_period(clock, lock):
    until(lambda: lock._claim.grace_until < math.inf)
    clock.advance(15)


def start_worker(client, kind, name, work, **options):
    """Returns a schedule or a partition worker, and the lock of its work."""
    locks = []

    def record(lock):
        locks.append(lock)
        work(lock)

    if kind == "schedule":
        running = client.schedule(name, "@yearly", record, **DUE, **options)
    else:
        running = client.partitions(name, 1, record)
    return running, until(lambda: locks)[0]


@pytest.mark.parametrize(
    "error",
    [
        KeyError(),
        SystemExit(1),
        SystemExit(127),
        SystemExit("a message"),
        BaseException(),
        holdfast.ClientClosed(),
        BaseExceptionGroup("", [KeyboardInterrupt(), KeyError()]),
    ],
    ids=repr,
)
def test_these_are_failures(error):
    assert is_failure(error, is_closing=False)


@pytest.mark.parametrize(
    "error",
    [
        None,
        KeyboardInterrupt(),
        asyncio.CancelledError(),
        GeneratorExit(),
        greenlet.GreenletExit(),
        SystemExit(),
        SystemExit(0),
        SystemExit(128),
        SystemExit(-1),
        holdfast.ClientClosed(),
        BaseExceptionGroup("", [KeyboardInterrupt(), SystemExit(143)]),
    ],
    ids=repr,
)
def test_these_are_shutdowns(error):
    assert not is_failure(error, is_closing=isinstance(error, holdfast.ClientClosed))


def test_an_exception_that_a_test_runner_has_recorded_is_not_uncaught(monkeypatch):
    with pytest.raises(KeyError) as caught:
        raise KeyError
    monkeypatch.setattr(sys, "last_exc", caught.value, raising=False)
    assert uncaught_exception() is None


@pytest.mark.parametrize(("scope", "error"), [("client", KeyError("crash")), ("session", SystemExit(1))])
def test_a_failure_passes_blocked_work_after_15_seconds(client, operator, clock, name, gate, caplog, scope, error):
    manager = client if scope == "client" else client.session()
    locker = manager.__enter__()
    lock, _ = hold_in_thread(locker, name, gate.wait)
    leaving = leave(error, manager)
    until(lambda: lock._claim.grace_until < math.inf)
    assert lock.lost.is_set()
    assert caplog.messages == [f"closing after a failure: {error!r}"]
    assert ("Traceback" in caplog.text) == isinstance(error, Exception)
    clock.advance(14)
    assert not leaving.done()
    clock.advance(1)
    assert leaving.exception(TIMEOUT) is error
    assert f"the work under lock {name!r} has not stopped within 15 s" in caplog.messages[1]

    outlast_ttl(clock, lock)
    assert not operator.is_free(name)
    gate.set()
    assert locker.wait_closed(TIMEOUT)
    assert operator.is_free(name)


@pytest.mark.parametrize("error", [KeyboardInterrupt(), pytest.param(SystemExit(143), marks=pytest.mark.release)])
def test_a_shutdown_waits_without_a_limit(client, operator, clock, name, gate, caplog, error):
    _, run = start_worker(client, "schedule", name, lambda _lock: gate.wait())
    leaving = leave(error, client)
    until(lambda: "waiting for run" in caplog.text)
    outlast_ttl(clock, run)
    run.check()
    assert not leaving.done()
    gate.set()
    assert leaving.exception(TIMEOUT) is error
    assert operator.runs(name)[0]["state"] == "done"
    assert "failure" not in caplog.text


def test_a_failure_without_work_closes_at_once_and_logs_nothing(client, operator, name, caplog):
    with pytest.raises(KeyError), client, client.session() as session:
        session.acquire(name)
        raise KeyError
    assert client.wait_closed(0)
    assert operator.is_free(name)
    assert caplog.messages == []


def test_a_failure_is_shown_while_a_manual_lock_delays_it(client, operator, clock, name, caplog):
    lock = client.acquire(name)
    leaving = leave(KeyError(), client)
    assert lock.lost.wait(TIMEOUT)
    clock.advance(1)
    until(lambda: "closing after a failure" in caplog.text)
    until(lambda: clock.advance(1) or leaving.done())
    assert not lock._claim.lease.expiry()
    assert not operator.is_free(name)


@pytest.mark.parametrize("scope", ["client", "session"])
def test_a_failure_does_not_shorten_the_renewals_of_a_manual_lock(client, operator, clock, name, caplog, scope):
    lock = (client if scope == "client" else client.open_session()).acquire(name)
    leaving = leave(KeyError(), client)
    pass_grace_period(clock, lock)
    assert isinstance(leaving.exception(TIMEOUT), KeyError)
    assert f"the failure is raised with lock {name!r} still held" in caplog.text
    clock.advance(250)
    until(lambda: lock._claim.lease.deadline > holdfast.now() + 550)
    lock.release()
    assert client.wait_closed(TIMEOUT)
    assert operator.is_free(name)


@pytest.mark.parametrize(("drain", "limit"), [(None, 15), (100, 100), (5, 5)])
@pytest.mark.parametrize("scope", ["client", "schedule"])
def test_a_run_gets_its_drain_time_or_15_seconds(client, operator, clock, name, caplog, scope, drain, limit):
    running, run = start_worker(client, "schedule", name, lambda lock: lock.lost.wait(), drain=drain)
    leaving = leave(KeyError(), client if scope == "client" else running)
    until(lambda: f"waiting up to {limit} s" in caplog.text)
    assert caplog.messages[0] == "closing after a failure: KeyError()"
    clock.advance(limit - 1)
    run.check()
    clock.advance(1)
    assert isinstance(leaving.exception(TIMEOUT), KeyError)
    assert operator.counted_failures(name) == [False]


def test_nested_blocks_show_a_failure_once_and_share_the_grace_period(client, operator, clock, name, gate, caplog):
    running, lock = start_worker(client, "partitions", name, lambda _lock: gate.wait())
    leaving = leave(KeyError(), client, running)
    pass_grace_period(clock, lock)
    assert isinstance(leaving.exception(TIMEOUT), KeyError)
    assert caplog.text.count("closing after a failure") == 1
    outlast_ttl(clock, lock)
    gate.set()
    assert client.wait_closed(TIMEOUT)
    assert operator.is_free(lock.name)


def test_work_that_stops_is_released_beside_work_that_does_not(client, operator, clock, name, gate):
    may_stop = threading.Event()
    blocked, _ = hold_in_thread(client, f"{name}/blocked", gate.wait)
    stopping, thread = hold_in_thread(client, name, may_stop.wait)
    leaving = leave(KeyError(), client)
    assert stopping.lost.wait(TIMEOUT)
    may_stop.set()
    thread.result(TIMEOUT)
    pass_grace_period(clock, blocked)
    assert isinstance(leaving.exception(TIMEOUT), KeyError)
    assert (operator.is_free(name), operator.is_free(blocked.name)) == (True, False)


async def test_a_failure_interrupts_an_asyncio_run_that_waits_for_the_program(async_client, operator, clock, name):
    rows = asyncio.Queue(1)

    async def export(_lock):
        while True:
            await rows.put("row")

    async def pass_drain():
        await until_async(lambda: async_client._process.live_scheduler(name) is None)
        clock.advance(15)

    with pytest.raises(KeyError):
        async with async_client:
            scheduler = asyncio.create_task(async_client.schedule(name, "@yearly", export, **DUE))
            await rows.get()
            timer = asyncio.create_task(pass_drain())
            raise KeyError
    await asyncio.gather(scheduler, timer)
    assert operator.counted_failures(name) == [False]


@pytest.mark.parametrize("kind", ["lock", "session", "schedule", "partitions"])
def test_the_end_of_asyncio_run_releases_nothing_under_a_step_that_it_cancels(url, operator, clock, name, gate, kind):
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    locks = []
    tasks = []

    async def work(lock=None):
        locks.append(lock)
        # This stands for a step that waits for a subprocess, which outlives a cancellation.
        await holdfast.uninterrupted(asyncio.sleep(600))

    async def start(stack):
        if kind == "schedule":
            tasks.append(asyncio.create_task(client.schedule(name, "@yearly", work, drain=0, **DUE)))
        elif kind == "partitions":
            tasks.append(asyncio.create_task(client.partitions(name, 1, work)))
        else:
            locker = client if kind == "lock" else await stack.enter_async_context(client.session())
            lock, task = await hold_in_task(locker, name, work)
            tasks.append(task)
            return lock
        return (await until_async(lambda: locks))[0]

    async def main():
        async with client, contextlib.AsyncExitStack() as stack:
            lock = await start(stack)
            in_thread(pass_grace_period, clock, lock)
            raise KeyError(lock.name)

    with pytest.raises(KeyError) as failure:
        asyncio.run(main())
    assert asyncio.run(client.wait_closed(TIMEOUT))
    wait_for_background_claims(name)
    assert len(operator.holders(failure.value.args[0])) == 1


@pytest.mark.parametrize("scope", ["client", "session"])
async def test_the_thread_of_such_a_step_keeps_its_renewals(
    async_client, operator, clock, name, gate, scope, monkeypatch
):
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 0)
    steps = []

    async def work():
        steps.append(asyncio.create_task(asyncio.to_thread(gate.wait)))
        await holdfast.uninterrupted(steps[0])

    with pytest.raises(KeyError):
        async with async_client if scope == "client" else async_client.session() as locker:
            lock, task = await hold_in_task(locker, name, work)
            in_thread(pass_grace_period, clock, lock)
            raise KeyError
    task.cancel()
    steps[0].cancel()
    await asyncio.wait([task])
    for _ in range(3):
        clock.advance(250)
        await until_async(lambda: lock._claim.lease.deadline > holdfast.now() + 550)
    assert not operator.is_free(name)


@pytest.mark.parametrize("kind", ["run", pytest.param("leader", marks=pytest.mark.release), "closing leader"])
def test_an_uncaught_exception_ends_a_process_whose_work_is_blocked(url, operator, name, kind):
    result = run_python(PROGRAMS / "crash_during_work.py", url, name, kind, timeout=TIMEOUT)
    assert result.returncode == 1
    assert "RuntimeError: the program has crashed" in result.stderr
    assert f"the process exits without releasing lock {name!r}" in result.stderr
    assert not operator.is_free(name)
