"""Reading who holds and who waits."""

import json
from unittest.mock import ANY

import pytest

import holdfast
from support.waiting import in_thread

pytestmark = pytest.mark.usefixtures("clock")


def test_inspect_reports_holders_and_waiters(client, operator, name):
    with client.lock(name, shared=True, owner="a", metadata={"b": 1}) as lock, client.lock(name, shared=True):
        waiting = in_thread(operator.acquire, name, owner="c", waitMs=50_000)
        operator.wait_until_queued(name)
        info = client.inspect(name)
    waiting.result()
    assert (info.holder_count, info.waiter_count, info.in_cooldown) == (2, 1, False)
    assert info.holders[0] == holdfast.Holder(
        token=lock.token,
        owner="a",
        mode="shared",
        metadata={"b": 1},
        held_for=ANY,
        revoked=False,
        sequence=lock.sequence,
        session=None,
    )
    assert info.waiters == (
        holdfast.Waiter(owner="c", mode="exclusive", waited_for=ANY, sequence=lock.sequence + 2, session=None),
    )
    assert info.holders[0].held_for >= 0
    assert info.waiters[0].waited_for >= 0


async def test_inspect_reports_a_cooldown(client, async_client, name):
    client.acquire(name, min_hold=600).release()
    expected = holdfast.LockInfo(holders=(), holder_count=0, waiters=(), waiter_count=0, in_cooldown=True)
    assert await async_client.inspect(name) == expected


def test_inspect_does_not_count_a_permit_in_cooldown_as_a_holder(client, name):
    client.acquire(name, limit=3, min_hold=600).release()
    with client.lock(name, limit=3):
        assert client.inspect(name).holder_count == 1


def test_inspect_lists_more_holders_and_waiters_than_fit_on_a_page(client, operator, name, monkeypatch):
    monkeypatch.setattr("holdfast._recipes.inspection._PAGE_SIZE", 50)
    with client.session() as session:
        tokens = [session.acquire(name, shared=True).token for _ in range(130)]
        for _ in range(110):
            operator.send("acquire", name, session=session.id, waitMs=600_000, pollMs=0)
        for other in range(12):
            body = {"locks": [name, f"{name}-{other}"], "session": session.id, "waitMs": 600_000, "pollMs": 0}
            assert operator.call("POST", "/v1/locks/acquire", body)[0] == 202
        info = client.inspect(name)
        [summary] = [each for each in client.list_locks(name) if each.name == name]
    assert [holder.token for holder in info.holders] == tokens
    assert len({waiter.sequence for waiter in info.waiters}) == info.waiter_count == 122
    assert {each.session for each in info.holders + info.waiters} == {session.id}
    assert ([holder.token for holder in summary.holders], summary.waiter_count) == (tokens, 122)


async def test_a_listing_follows_the_cursor(client, async_client, name, monkeypatch):
    monkeypatch.setattr("holdfast._recipes.inspection._PAGE_SIZE", 2)
    prefix = f"{name}/a b&c/"
    with client.session() as session:
        session.acquire(f"{name}/other")
        for number in range(5):
            session.acquire(f"{prefix}{number}", metadata={"port": number})
        listings = list(client.list_locks(prefix)), [each async for each in async_client.list_locks(prefix)]
    for listing in listings:
        members = [(each.name, each.holders[0].metadata) for each in listing]
        assert members == [(f"{prefix}{number}", {"port": number}) for number in range(5)]


def entry(sequence):
    fields = {"owner": None, "session": None, "mode": "exclusive", "metadata": None, "heldMs": 0, "waitedMs": 0}
    return {"token": sequence, "sequence": sequence} | fields


def inspect_pages(serve, *pages):
    """Inspects a lock at a stub that sends these pages."""
    remaining = list(pages)

    def respond(request):
        request.respond(200, json.dumps({"lock": "a", "holders": [], "queue": []} | remaining.pop(0)).encode())

    with holdfast.Client(serve(respond).url) as client:
        return client.inspect("a")


def test_a_lock_that_changes_hands_between_pages_has_one_holder(serve):
    first = {"holders": [entry(1)], "queue": [entry(2), entry(3)], "queueLength": 3, "cursor": "next"}
    second = {"holders": [entry(2)], "queue": [entry(4)], "queueLength": 2, "cursor": None}
    info = inspect_pages(serve, first, second)
    assert [holder.sequence for holder in info.holders] == [2]
    assert [waiter.sequence for waiter in info.waiters] == [3, 4]


def test_the_first_read_has_a_limit_so_that_a_node_without_pages_rejects_it(serve):
    node = serve(lambda request: request.reject(400, "invalid_request") if "limit=" in request.path else None)
    with holdfast.Client(node.url) as client, pytest.raises(holdfast.HoldfastError, match="invalid_request"):
        client.inspect("a")


@pytest.mark.usefixtures("no_background_calls")
@pytest.mark.parametrize(("is_rejected", "asked"), [(False, [True]), (True, [True, False])])
def test_a_listing_asks_for_all_holders_unless_the_node_rejects_that(serve, is_rejected, asked):
    paths = []
    row = {"lock": "a", "holders": [entry(1), entry(2)], "holderCount": 2, "queueLength": 0}

    def respond(request):
        paths.append(request.path)
        if is_rejected and "allHolders" in request.path:
            request.reject(400, "invalid_request")
        else:
            request.respond(200, json.dumps({"locks": [row], "cursor": None}).encode())

    with holdfast.Client(serve(respond).url) as client:
        [lock] = client.list_locks()
    assert [holder.token for holder in lock.holders] == [1, 2]
    assert ["allHolders=true" in path for path in paths] == asked
