"""A worker makes its mistakes visible at startup, and tells the application and the operator what they need."""

import asyncio
import functools
import queue

import pytest

import holdfast
from support.waiting import TIMEOUT

ARGUMENTS = {"schedule": ["@yearly"], "partitions": [1], "once": ["only"], "lead": []}


@pytest.mark.parametrize("method", ARGUMENTS)
@pytest.mark.parametrize("work", [None, lambda: None, lambda lock, other: None], ids=["none", "too-few", "too-many"])
async def test_work_that_cannot_be_called_is_rejected(client, async_client, name, method, work):
    with pytest.raises(TypeError, match="the work must"):
        getattr(client, method)(name, *ARGUMENTS[method], work)
    with pytest.raises(TypeError, match="the work must"):
        await getattr(async_client, method)(name, *ARGUMENTS[method], work)


def test_decorated_partial_and_built_in_work_is_accepted(client, name):
    def work(session, lock):
        return session

    @functools.wraps(work)
    def with_session(lock):
        return work("session", lock)

    for run, each in enumerate([with_session, functools.partial(work, "session"), str, lambda *_, option=1: None]):
        assert client.once(name, str(run), each).ran


async def test_a_rejected_schedule_reaches_the_handler_and_the_caller(async_client, name):
    errors = []
    with pytest.raises(holdfast.HoldfastError, match="61") as caught:
        await async_client.schedule(name, "61 * * * *", print, on_error=errors.append)
    assert errors == [caught.value]


@pytest.mark.parametrize(
    ("method", "argument"),
    [("schedule", "61 * * * *"), ("schedule", 61), ("partitions", ["eu", "eu"]), ("partitions", 0)],
)
async def test_a_task_that_is_not_awaited_logs_its_rejection(async_client, name, method, argument, caplog):
    task = asyncio.create_task(getattr(async_client, method)(name, argument, print))
    await asyncio.wait([task])
    [message] = caplog.messages
    assert name in message
    assert str(task.exception()) in message


def test_a_session_has_the_name_of_its_owner(client, operator, name):
    with client.partitions(name, 1, lambda lock: lock.lost.wait(), owner="web-1:17"):
        [worker] = operator.get(f"/v1/partitions/{name}")["workers"]
        assert operator.get(f"/v1/sessions/{worker['session']}")["name"] == "web-1:17"


def test_the_handler_learns_why_a_partition_was_revoked(client, operator, name):
    errors = queue.SimpleQueue()
    events = queue.SimpleQueue()

    def work(lock):
        events.put(lock.name)
        lock.lost.wait()

    with client.partitions(name, 1, work, on_error=errors.put):
        operator.send("revoke", events.get(timeout=TIMEOUT), reason="wrong file")
        error = errors.get(timeout=TIMEOUT)
    assert error.ended_by == "revoked"
    assert "wrong file" in error.detail
