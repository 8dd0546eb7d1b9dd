"""What asyncio adds to sessions: canceled blocks, and the threads that outlive them."""

import asyncio
import threading

import pytest

import holdfast
from support.sessions import TTL, is_open, renew
from support.waiting import TIMEOUT, until_async

pytestmark = pytest.mark.usefixtures("clock")


async def start_block(session, name, work=None):
    """Returns a task that holds the lock, once its work has begun."""
    began = asyncio.Event()

    async def hold():
        async with session.lock(name) as lock:
            began.set()
            await (work(lock) if work else asyncio.Event().wait())

    task = asyncio.create_task(hold())
    await asyncio.wait_for(began.wait(), TIMEOUT)
    return task


async def test_a_lost_session_cancels_all_its_blocks(async_client, clock, name):
    with pytest.raises(holdfast.LockLost, match=r"^lock_lost: session"):
        async with async_client.session() as session:
            tasks = [await start_block(session, f"{name}/{number}") for number in range(3)]
            manual = await session.acquire(name)
            clock.advance(TTL)
            results = await asyncio.gather(*tasks, return_exceptions=True)
            assert [type(each) for each in results] == [holdfast.LockLost] * 3
            assert await manual.lost.wait(0) and await session.lost.wait(0)


async def test_a_revocation_cancels_only_its_block(async_client, operator, clock, name):
    async with async_client.session() as session:
        revoked, kept = await start_block(session, name), await start_block(session, f"{name}/kept")
        operator.send("revoke", name, token=operator.holders(name)[0]["token"])
        renew(session, clock)
        with pytest.raises(holdfast.LockLost, match="revoked"):
            await revoked
        assert operator.is_free(name)
        assert not kept.done()
    with pytest.raises(holdfast.ClientClosed):
        await kept
    assert not is_open(operator, session)


async def test_a_canceled_wait_is_withdrawn(async_client, operator, name):
    operator.acquire(name)
    async with async_client.session() as session:
        waiting = asyncio.create_task(session.acquire(name))
        await until_async(lambda: operator.queue(name))
        waiting.cancel()
        await until_async(lambda: not operator.queue(name))


async def test_closing_waits_for_the_thread_of_a_canceled_block(async_client, operator, clock, name, gate):
    session = await async_client.open_session()
    working = await start_block(session, name, lambda _lock: asyncio.to_thread(gate.wait))
    closing = asyncio.create_task(session.close())
    [member] = session._session.activities()
    await until_async(member.has_caller_left)
    for _ in range(3):
        renew(session, clock)
        await until_async(lambda: member.lease.deadline == session._session.lease.deadline)
    assert not closing.done()
    assert not operator.is_free(name)
    gate.set()
    await closing
    with pytest.raises(holdfast.ClientClosed):
        await working
    assert not is_open(operator, session)


async def test_a_thread_that_may_be_unrelated_delays_the_release_only_as_an_expiry_would(
    async_client, operator, clock, name, gate, monkeypatch
):
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 0)
    async with async_client.session() as session:
        locks = asyncio.Queue()
        task = await start_block(session, name, lambda lock: asyncio.gather(locks.put(lock), asyncio.Event().wait()))
        lock = await locks.get()
        checked = threading.Event()
        threading.Thread(target=lambda: (lock.check(), checked.set(), gate.wait()), daemon=True).start()
        await until_async(checked.is_set)
        task.cancel()
        await asyncio.wait([task])
        await until_async(lambda: lock._claim.lease._own_deadline < float("inf"))
        renew(session, clock)
        assert not operator.is_free(name)
        renew(session, clock)
        await until_async(lambda: operator.is_free(name))


async def test_a_canceled_close_still_closes_the_session_after_its_work(async_client, operator, name):
    may_end = asyncio.Event()
    session = await async_client.open_session()
    working = await start_block(session, name, lambda _lock: holdfast.uninterrupted(may_end.wait()))
    closing = asyncio.create_task(session.close())
    await session.lost.wait()
    closing.cancel()
    await asyncio.wait([closing])
    assert not operator.is_free(name)
    may_end.set()
    with pytest.raises(holdfast.ClientClosed):
        await working
    await until_async(lambda: not is_open(operator, session))
