"""Leader election in both interfaces."""

import asyncio
import time

import pytest

pytestmark = pytest.mark.usefixtures("clock")


def test_a_leader_whose_work_keeps_failing_logs_each_failure_and_backs_off(client, name, caplog):
    terms = []

    def work(_lock):
        terms.append(time.monotonic())
        if len(terms) < 3:
            raise KeyError("typo")

    client.lead(name, work)
    assert terms[2] - terms[1] >= 1
    assert caplog.text.count("KeyError: 'typo'") == 2


def test_a_leader_campaigns_again_if_its_lock_was_broken_before_its_work_returned(client, operator, name):
    tokens = []

    def work(lock):
        tokens.append(lock.token)
        if len(tokens) == 1:
            operator.send("break", name)

    client.lead(name, work)
    assert len(tokens) == 2


async def test_closing_the_client_cancels_the_leader_and_ends_its_observers(async_client, operator, name):
    proclaimed = asyncio.Event()
    observed = asyncio.Event()
    stopped = asyncio.Event()

    async def work(lock):
        await lock.proclaim("ready")
        proclaimed.set()
        try:
            await asyncio.Future()
        finally:
            stopped.set()

    async def observe():
        async for leader in async_client.observe(name):
            if leader and leader.value == "ready":
                observed.set()

    tasks = asyncio.gather(async_client.lead(name, work), observe())
    await proclaimed.wait()
    await observed.wait()
    assert (await async_client.leader(name)).value == "ready"
    assert not stopped.is_set()
    await async_client.close()
    assert stopped.is_set()
    assert await tasks == [None, None]
    assert operator.is_free(name)


async def test_an_async_error_handler_is_awaited_and_its_exception_ends_the_campaign(async_client, operator, name):
    async def on_error(_error):
        raise KeyError

    with pytest.raises(KeyError):
        await async_client.lead(name, lambda _lock: 1 / 0, on_error=on_error)
    assert operator.is_free(name)
