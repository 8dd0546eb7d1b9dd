"""A run whose work is complete is recorded as done, despite a shutdown, a later exception or an outage."""

import asyncio
import json
import socket
import threading

import pytest

import holdfast
from support.waiting import until, until_async


def is_done(operator, job):
    [run] = operator.runs(job)
    return run["state"] == "done"


def test_a_run_that_finishes_in_an_outage_is_done_when_the_outage_has_outlasted_its_lease(url, clock, operator, name):
    def fail_slowly(*_):
        if clock.read() < ends_at:
            clock.advance(200)
        raise ConnectionResetError

    # The node's clock does not advance, as in a real outage.
    with holdfast.Client(url, ttl=600) as client:
        with pytest.MonkeyPatch.context() as outage:
            ends_at = clock.read() + 1200
            with pytest.raises(holdfast.Unavailable):
                client.once(name, "only", lambda lock: outage.setattr(socket.socket, "send", fail_slowly))
            until(lambda: clock.read() >= ends_at)
        until(lambda: is_done(operator, name))


def test_a_marked_run_is_done_although_its_work_raises(client, operator, name):
    def work(lock):
        lock.mark_done()
        assert operator.holders(name)
        raise KeyError

    with pytest.raises(KeyError):
        client.once(name, "only", work)
    assert is_done(operator, name)


def test_work_can_mark_its_run_after_it_was_told_to_stop(client, operator, name):
    def work(lock):
        client.close()
        lock.mark_done()

    assert client.once(name, "only", work).ran
    assert is_done(operator, name)


def test_a_lost_lock_overrules_the_mark(client, clock, operator, name):
    def work(lock):
        lock.mark_done()
        operator.send("revoke", name)
        clock.advance(300)
        lock.lost.wait()
        with pytest.raises(holdfast.LockLost):
            lock.mark_done()

    with pytest.raises(holdfast.LockLost):
        client.once(name, "only", work)
    assert not is_done(operator, name)


def test_a_mark_after_the_release_is_rejected(client, name):
    def work(lock):
        raise KeyError(lock)

    with pytest.raises(KeyError) as caught:
        client.once(name, "only", work)
    with pytest.raises(holdfast.LockLost, match="was released"):
        caught.value.args[0].mark_done()


def release_in_finally(lock):
    try:
        return
    finally:
        lock.release()


@pytest.fixture
def releases():
    return []


@pytest.fixture
def gateway(serve, url, releases):
    def record(request):
        if request.path.endswith("/release"):
            releases.append(json.loads(request.content))
        request.forward(url)

    return serve(record)


def test_a_manual_release_reports_no_outcome_and_raises(gateway, releases, operator, name):
    expected = pytest.raises(RuntimeError, match=r"released without an outcome.*lock\.mark_done\(\)")
    with holdfast.Client(gateway.url, ttl=600, timeout=600) as client, expected:
        client.once(name, "only", release_in_finally)
    assert operator.is_free(name)
    assert list(releases[0]) == ["token"]


async def test_a_release_in_finally_keeps_the_error_of_the_work_and_fails_the_attempt(
    client, async_client, operator, name
):
    def work(lock):
        try:
            raise KeyError
        finally:
            lock.release()

    async def async_work(lock):
        try:
            raise KeyError
        finally:
            await lock.release()

    with pytest.raises(KeyError):
        client.once(name, "only", work, retry_delay=0)
    with pytest.raises(KeyError):
        await async_client.once(name, "only", async_work, retry_delay=0)
    assert operator.counted_failures(name) == [True, True]
    assert client.once(name, "only", lambda lock: lock.attempt, retry_delay=0).result == 3


def test_an_exit_of_scheduled_work_counts_despite_a_release_in_finally(client, operator, name):
    def work(lock):
        try:
            raise SystemExit(0)
        finally:
            lock.release()

    errors = []
    client.schedule(name, "@yearly", work, catch_up=400 * 86_400, retry_delay=600, on_error=errors.append)
    until(lambda: errors)
    [failure] = operator.runs(name)[0]["failures"]
    assert (failure["counted"], failure["cause"]) == (True, "RuntimeError: the work ended with SystemExit(0)")


def test_an_exception_from_before_the_run_does_not_fail_it(client, name):
    try:
        raise KeyError
    except KeyError:
        with pytest.raises(RuntimeError, match="released without an outcome"):
            client.once(name, "only", release_in_finally)


async def test_an_asyncio_run_that_hides_the_error_of_its_release_still_raises(gateway, releases, name):
    async def work(lock):
        with pytest.raises(RuntimeError, match="released without an outcome"):
            await lock.release()

    async with holdfast.AsyncClient(gateway.url, ttl=600, timeout=600) as client:
        with pytest.raises(RuntimeError, match="released without an outcome"):
            await client.once(name, "only", work)
    assert list(releases[0]) == ["token"]


def test_a_marked_run_can_be_released_early(client, operator, name):
    assert client.once(name, "only", lambda lock: (lock.mark_done(), lock.release())).ran
    assert is_done(operator, name)


def test_a_mark_has_no_effect_on_another_lock(client, operator, name):
    with client.lock(name) as lock:
        lock.mark_done()
    assert operator.is_free(name)


async def test_a_thread_that_outlives_its_canceled_block_can_mark_the_run(async_client, operator, name, monkeypatch):
    monkeypatch.setattr("holdfast._leases.claim._WITHDRAWAL_GRACE", 0)
    began = threading.Event()

    def work(lock):
        began.set()
        until(task.done)
        lock.mark_done()

    task = asyncio.create_task(async_client.once(name, "only", lambda lock: asyncio.to_thread(work, lock)))
    await until_async(began.is_set)
    await async_client.close()
    assert isinstance(task.exception(), holdfast.ClientClosed)
    assert is_done(operator, name)
