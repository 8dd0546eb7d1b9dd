"""Replacing the metadata of a held lock."""

import asyncio
import json
import queue

import pytest

import holdfast
from support.sessions import TTL
from support.waiting import until

pytestmark = pytest.mark.usefixtures("clock")


def metadata_of(operator, name):
    [holder] = operator.holders(name)
    return holder["metadata"]


def test_a_holder_replaces_the_whole_metadata_of_all_its_locks(client, operator, name):
    names = [f"{name}/a", f"{name}/b"]
    with client.lock_all(names, metadata={"value": 1, "zone": "a"}) as lock:
        lock.set_metadata({"state": "ready"})
        assert [metadata_of(operator, each) for each in names] == [{"state": "ready"}] * 2
    with pytest.raises(holdfast.LockLost, match="was released"):
        lock.set_metadata({})


def test_a_leader_keeps_its_value_as_the_first_field(client, operator, name):
    published = []

    def work(lock):
        for update, argument in [
            (lock.set_metadata, {"state": "ready"}),
            (lock.proclaim, "second"),
            (lock.set_metadata, {"zone": "b", "value": "third"}),
        ]:
            update(argument)
            published.append(list(metadata_of(operator, name).items()))

    client.lead(name, work, value="first", metadata={"zone": "a"})
    assert published == [
        [("value", "first"), ("state", "ready")],
        [("value", "second"), ("state", "ready")],
        [("value", "third"), ("zone", "b")],
    ]


def test_a_rejected_value_is_not_kept(client, operator, name):
    def work(lock):
        with pytest.raises(holdfast.HoldfastError, match="invalid_request"):
            lock.proclaim("x" * 5000)
        lock.set_metadata({"state": "ready"})
        assert metadata_of(operator, name) == {"value": "first", "state": "ready"}

    client.lead(name, work, value="first", on_error=lambda error: pytest.fail(repr(error)))


@pytest.mark.parametrize(
    ("metadata", "error"),
    [(None, TypeError), ([("a", 1)], TypeError), ({"a": object()}, TypeError), ({"a": "é" * 2048}, ValueError)],
)
def test_invalid_metadata_fails_at_the_call(client, name, metadata, error):
    with client.lock(name) as lock, pytest.raises(error):
        lock.set_metadata(metadata)


def test_work_can_announce_that_it_drains_while_its_client_closes(client, operator, name):
    with client.lock(name) as lock:
        client.close()
        assert lock.lost.is_set()
        lock.set_metadata({"state": "draining"})
        assert metadata_of(operator, name) == {"state": "draining"}


def test_a_revoked_lock_accepts_metadata_until_its_deadline(client, operator, clock, name):
    lock = client.acquire(name)
    operator.send("revoke", name, token=lock.token)
    clock.advance(TTL / 2)
    assert lock.lost.wait()
    lock.set_metadata({"state": "draining"})
    clock.advance(TTL / 2)
    with pytest.raises(holdfast.LockLost, match="revoked"):
        lock.set_metadata({"state": "too late"})
    assert metadata_of(operator, name) == {"state": "draining"}


def test_restarted_work_of_a_partition_continues_the_revisions_of_its_grant(client, operator, clock, name):
    clock.start()
    calls = queue.SimpleQueue()

    def work(lock):
        lock.set_metadata({"call": calls.qsize()})
        calls.put(lock)
        if calls.qsize() == 2:
            lock.lost.wait()

    with client.partitions(name, 1, work, retry_delay=0.001, on_error=calls.put):
        until(lambda: calls.qsize() == 2)
        first, second = calls.get(), calls.get()
        assert first.token == second.token
        assert metadata_of(operator, second.name) == {"call": 1}


async def test_an_update_that_a_later_one_overtakes_succeeds(serve, url, operator, name, gate):
    def delay_first_update(request):
        if request.path.endswith("/proclaim") and json.loads(request.content)["revision"] == 1:
            gate.wait()
        request.forward(url)

    async with holdfast.AsyncClient(serve(delay_first_update).url, ttl=TTL) as client, client.lock(name) as lock:
        first = asyncio.create_task(lock.set_metadata({"call": 1}))
        await asyncio.create_task(lock.set_metadata({"call": 2}))
        gate.set()
        await first
        assert metadata_of(operator, name) == {"call": 2}


def test_an_update_that_another_caller_has_overtaken_fails(client, operator, name):
    with client.lock(name) as lock:
        operator.send("proclaim", name, token=lock.token, metadata={}, revision=5)
        with pytest.raises(holdfast.HoldfastError, match="revision_stale"):
            lock.set_metadata({"call": 1})
