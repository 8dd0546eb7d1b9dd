"""Locks in the asyncio interface."""

import asyncio
import contextlib
import multiprocessing
import re
import threading
import tracemalloc
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import pytest

import holdfast
from support.processes import PROGRAMS, run_python
from support.waiting import until, until_async

pytestmark = pytest.mark.usefixtures("clock")


async def test_a_lock_is_renewed_while_the_event_loop_is_blocked(async_client, operator, clock, name):
    async with async_client.lock(name) as lock:
        clock.advance(300)
        until(lambda: lock.remaining() > 300)
        clock.advance(400)
        await asyncio.sleep(0.01)
        lock.check()
    assert operator.is_free(name)


async def test_a_lost_lock_cancels_the_block_and_leaves_the_task_usable(async_client, operator, clock, name):
    has_cleaned_up = False
    with pytest.raises(holdfast.LockLost) as loss:
        async with async_client.lock(name), async_client.lock(f"{name}/inner"):
            try:
                operator.send("revoke", name)
                clock.advance(300)
                await asyncio.Future()
            finally:
                await asyncio.sleep(0.01)
                has_cleaned_up = True
    await asyncio.sleep(0.01)
    assert has_cleaned_up
    assert loss.value.ended_by == "revoked"
    assert asyncio.current_task().cancelling() == 0
    await async_client.close()
    assert operator.is_free(name)
    assert operator.is_free(f"{name}/inner")


@pytest.mark.parametrize("is_canceled_again", [False, True])
async def test_work_that_swallows_the_cancellation_still_raises(async_client, clock, name, is_canceled_again):
    async def hold():
        async with async_client.lock(name, max_hold=300):
            clock.advance(300)
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Future()
            if is_canceled_again:
                task.cancel()
                await asyncio.Future()

    task = asyncio.create_task(hold())
    await asyncio.wait([task])
    if is_canceled_again:
        assert task.cancelled()
    else:
        assert isinstance(task.exception(), holdfast.LockLost)
        assert task.exception().ended_by == "max_hold"


async def test_canceling_a_task_withdraws_its_request(async_client, operator, name, monkeypatch):
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 600)
    async with async_client.lock(name):
        waiter = asyncio.create_task(async_client.acquire(name, wait=None))
        await until_async(lambda: operator.queue(name))
        waiter.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiter
        assert operator.queue(name) == []


async def test_an_early_release_cancels_nothing(async_client, name):
    async with async_client.lock(name) as lock:
        with pytest.raises(holdfast.LockBusy, match=r"catch holdfast\.LockBusy"):
            async with async_client.try_lock(name):
                pytest.fail("the block ran without the lock")
        assert not await lock.lost.wait(0.01)
        await lock.release()
        await asyncio.sleep(0.01)
    assert await lock.lost.wait()


async def test_many_tasks_exclude_each_other_and_one_of_them_executes_a_run(async_client, name):
    tokens = []

    async def work(lock):
        tokens.append(lock.token)
        await asyncio.sleep(0.001)
        tokens.append(lock.token)

    async def hold():
        async with async_client.lock(name, wait=None) as lock:
            await work(lock)

    await asyncio.gather(*(hold() for _ in range(40)))
    outcomes = await asyncio.gather(*(async_client.once(name, "only", work) for _ in range(5)))
    assert len(tokens) == 82
    assert tokens == sorted(tokens)
    assert sum(outcome.ran for outcome in outcomes) == 1


async def in_executor(function):
    await asyncio.get_running_loop().run_in_executor(None, function)


async def in_plain_thread(function):
    threading.Thread(target=function).start()
    await asyncio.Future()


@pytest.mark.parametrize(
    ("cause", "delegate", "error"),
    [
        ("revocation", asyncio.to_thread, holdfast.LockLost),
        ("closing", in_executor, holdfast.ClientClosed),
        ("closing", in_plain_thread, holdfast.ClientClosed),
        ("other code", asyncio.to_thread, asyncio.CancelledError),
    ],
)
async def test_a_canceled_block_keeps_its_locks_until_its_thread_has_ended(
    async_client, operator, clock, name, gate, cause, delegate, error
):
    names = [name, f"{name}/inner"]
    began = threading.Event()
    closing = None

    def step(*locks):
        if cause == "other code":
            for lock in locks:
                lock.check()
        began.set()
        gate.wait()

    async def hold():
        async with async_client.lock(names[0]) as outer, async_client.lock(names[1]) as inner:
            await delegate(lambda: step(outer, inner))

    task = asyncio.create_task(hold())
    await until_async(began.is_set)
    if cause == "revocation":
        operator.send("revoke", name)
        clock.advance(300)
    elif cause == "closing":
        closing = asyncio.create_task(async_client.close())
    else:
        task.cancel()
    with pytest.raises(error) as raised:
        await task
    if cause == "revocation":
        assert raised.value.ended_by == "revoked"
    assert [len(operator.holders(each)) for each in names] == [1, 1]

    gate.set()
    await (closing or async_client.close())
    assert [operator.is_free(each) for each in names] == [True, True]


async def test_a_release_that_waits_for_a_thread_names_the_function_and_the_option(
    async_client, operator, clock, name, gate, caplog
):
    began = threading.Event()

    def write():
        began.set()
        gate.wait()

    with pytest.raises(holdfast.ClientClosed):
        async with async_client.lock(name):
            writing = asyncio.create_task(asyncio.to_thread(write))
            await until_async(began.is_set)
            clock.start()
            closing = asyncio.create_task(async_client.close())
            await asyncio.Future()
    await until_async(lambda: "waits for" in caplog.text)
    warning = r"waits for test_asyncio\.\S*write in thread 'asyncio_0'\. .*AsyncClient\(delegates_work=False\)"
    assert re.search(warning, caplog.text)
    assert len(operator.holders(name)) == 1
    gate.set()
    await asyncio.gather(writing, closing, async_client.close())
    assert operator.is_free(name)


async def test_a_block_does_no_work_for_each_function_that_was_queued_before_it(async_client, name, gate):
    async with async_client.lock(name):
        pass
    with ThreadPoolExecutor(1) as pool:
        for _ in range(10_000):
            pool.submit(gate.wait)
        tracemalloc.start()
        try:
            async with async_client.lock(name):
                _, peak_bytes = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
            gate.set()
    assert peak_bytes < 200_000


async def test_a_process_pool_still_works_in_a_block_that_delegates_no_work(url, name):
    async with holdfast.AsyncClient(url, timeout=600, delegates_work=False) as client, client.lock(name):
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
            assert await asyncio.get_running_loop().run_in_executor(pool, abs, -1) == 1
            assert await asyncio.to_thread(abs, -2) == 2


async def test_unrelated_work_does_not_delay_the_release_after_a_timeout(async_client, operator, name, gate):
    async def hold():
        async with async_client.lock(name):
            await asyncio.to_thread(int)
            asyncio.current_task().cancel()
            await asyncio.Future()

    unrelated = asyncio.create_task(asyncio.to_thread(gate.wait))
    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(hold())
    assert operator.is_free(name)
    gate.set()
    await unrelated


async def test_an_idle_pool_delays_no_release(async_client, operator, name):
    await asyncio.to_thread(int)
    with pytest.raises(holdfast.ClientClosed):
        async with async_client.lock(name):
            await asyncio.to_thread(int)
            closing = asyncio.create_task(async_client.close())
            await asyncio.Future()
    assert operator.is_free(name)
    await closing


def test_a_client_can_be_created_after_the_main_thread_has_ended(url):
    result = run_python(PROGRAMS / "after_main_thread.py", url)
    assert (result.stdout, result.stderr) == ("created\n", "")
