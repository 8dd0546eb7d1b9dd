"""Closing from code that has the context of work, and waiting for the real end."""

import asyncio
import contextvars

import pytest

import holdfast
from support.holders import hold_in_task, hold_in_thread, outlast_ttl
from support.waiting import TIMEOUT, in_thread, until_async

pytestmark = pytest.mark.usefixtures("clock", "no_slowness_warnings")


@pytest.fixture(params=["client", "session"])
def locker(request, client):
    return client if request.param == "client" else client.open_session()


@pytest.fixture(params=["client", "session"])
async def async_locker(request, async_client):
    return async_client if request.param == "client" else await async_client.open_session()


def close_in_inherited_context(locker, *arguments):
    """Calls `close` in a thread that has the current context, as each new thread has in a free-threaded build."""
    return in_thread(contextvars.copy_context().run, locker.close, *arguments)


def test_a_thread_with_the_context_of_work_waits_for_the_real_end(locker, operator, name, gate, caplog):
    other, _ = hold_in_thread(locker, f"{name}/other", gate.wait)
    with locker.lock(name) as lock:
        closing = close_in_inherited_context(locker)
        assert lock.lost.wait(TIMEOUT)
    assert not closing.done()
    gate.set()
    assert closing.result(TIMEOUT) == []
    assert operator.is_free(other.name)
    assert caplog.messages == []


def test_work_that_joins_such_a_thread_is_delayed_for_15_seconds(locker, operator, clock, name, caplog):
    with locker.lock(name) as lock:
        closing = close_in_inherited_context(locker)
        assert lock.lost.wait(TIMEOUT)
        clock.advance(14)
        assert not closing.done()
        clock.advance(1)
        assert closing.result(TIMEOUT) == [name]
        assert f"close() returns after 15 s with lock {name!r} still held, and closing continues" in caplog.text
        outlast_ttl(clock, lock)
        assert not locker.wait_closed(0)
    assert locker.wait_closed()
    assert operator.is_free(name)


def test_a_shorter_timeout_ends_that_wait_but_does_not_give_up_the_work(locker, operator, clock, name):
    with locker.lock(name) as lock:
        assert close_in_inherited_context(locker, 0).result(TIMEOUT) == [name]
        outlast_ttl(clock, lock)
    assert locker.wait_closed(TIMEOUT)
    assert operator.is_free(name)


def test_wait_closed_does_not_close(locker, operator, name, gate):
    lock, _ = hold_in_thread(locker, name, gate.wait)
    waiting = in_thread(locker.wait_closed)
    assert not locker.wait_closed(0)
    lock.check()
    in_thread(locker.close)
    assert lock.lost.wait(TIMEOUT)
    assert not waiting.done()
    gate.set()
    assert waiting.result(TIMEOUT)
    assert operator.is_free(name)


def test_work_cannot_wait_for_itself_without_a_timeout(locker, name):
    with locker.lock(name):
        assert locker.close() == [name]
        with pytest.raises(RuntimeError, match="would wait for the work that has called it"):
            locker.wait_closed()


def test_a_session_is_closed_with_its_client(client):
    session = client.open_session()
    client.close()
    assert session.wait_closed(0)


def test_a_release_that_no_node_confirms_is_reported(serve, url, name):
    gateway = serve(lambda request: request.forward(url))
    client = holdfast.Client(gateway.url, ttl=600, timeout=600)
    session = client.open_session()
    session.acquire(name)
    gateway.respond = lambda request: request.reject(401, "unauthenticated")
    assert session.close() == [name]
    client.close()


async def test_a_task_from_the_exception_handler_waits_for_all_work(async_locker, operator, name, gate, caplog):
    loop = asyncio.get_running_loop()
    closings = []
    loop.set_exception_handler(lambda *_: closings.append(asyncio.create_task(async_locker.close())))

    async def fail_in_callback():
        loop.call_soon(lambda: 1 / 0)
        await asyncio.Future()

    other, other_task = await hold_in_task(
        async_locker, f"{name}/other", lambda: holdfast.uninterrupted(until_async(gate.is_set))
    )
    _, task = await hold_in_task(async_locker, name, fail_in_callback)
    with pytest.raises(holdfast.ClientClosed):
        await task
    [closing] = closings
    assert not closing.done()
    gate.set()
    assert await closing == []
    assert operator.is_free(other.name)
    assert isinstance(other_task.exception(), holdfast.ClientClosed)
    assert caplog.messages == []


async def test_a_block_that_awaits_a_closing_subtask_is_delayed_for_15_seconds(async_locker, operator, clock, name):
    held = []

    async def close():
        held.extend(await async_locker.close())

    lock, task = await hold_in_task(async_locker, name, lambda: holdfast.uninterrupted(close()))
    await lock.lost.wait()
    clock.advance(15)
    with pytest.raises(holdfast.ClientClosed):
        await task
    assert held == [name]
    assert await async_locker.wait_closed()
    assert operator.is_free(name)


async def test_the_task_of_a_block_does_not_wait(async_locker, operator, name):
    with pytest.raises(holdfast.ClientClosed):
        async with async_locker.lock(name):
            assert await async_locker.close() == [name]
            with pytest.raises(RuntimeError, match="would wait for the work"):
                await async_locker.wait_closed()
            await asyncio.Future()
    assert await async_locker.wait_closed(TIMEOUT)
    assert operator.is_free(name)
