"""Multi-locks in both interfaces."""

import asyncio
import threading

import pytest

import holdfast
from support.waiting import in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


@pytest.fixture
def names(name):
    return [f"{name}/a", f"{name}/b"]


def test_a_multi_lock_waits_for_all_its_locks_renews_each_and_releases_them(client, operator, clock, names):
    first, second = names
    token = operator.acquire(second)
    with pytest.raises(holdfast.LockBusy, match=r"^lock_held"):
        client.acquire_all(names, wait=0)
    assert operator.holders(first) == []

    def make_way():
        until(lambda: operator.inspect(second).get("severalCount"))
        operator.send("release", second, token=token)

    releasing = in_thread(make_way)
    with client.lock_all(iter(names)) as lock:
        clock.advance(300)
        until(lambda: lock.remaining() > 300)
        assert (lock.name, lock.token) == (first, lock.tokens[first])
        assert lock.tokens[second] == operator.holders(second)[0]["token"]
    releasing.result()
    assert operator.is_free(first)
    assert operator.is_free(second)


@pytest.mark.parametrize(("verb", "cause"), [("revoke", "revoked"), ("break", "broken")])
async def test_one_lost_lock_cancels_the_block_and_the_others_stay_held_until_it_has_ended(
    async_client, operator, clock, names, verb, cause
):
    kept, lost = names
    with pytest.raises(holdfast.LockLost) as loss:
        async with async_client.lock_all(names) as lock:
            operator.send(verb, lost, token=lock.tokens[lost])
            clock.advance(300)
            try:
                await asyncio.Future()
            finally:
                holders_during_cleanup = operator.holders(kept)
    assert len(holders_during_cleanup) == 1
    assert loss.value.ended_by == cause
    assert f"lock '{lost}' is lost" in str(loss.value)
    await async_client.close()
    assert operator.is_free(kept)
    assert operator.is_free(lost)


def test_the_release_reports_a_lock_that_had_already_ended(client, operator, names):
    kept, lost = names
    lock = client.acquire_all(names)
    operator.send("break", lost, token=lock.tokens[lost])
    with pytest.raises(holdfast.LockLost, match=f"lock '{lost}' is lost: it had already ended") as loss:
        lock.release()
    assert loss.value.ended_by == "broken"
    assert operator.is_free(kept)


@pytest.mark.parametrize(
    ("invalid", "error"),
    [("ab", TypeError), ([], ValueError), (["a", "a"], ValueError), (map(str, range(65)), ValueError)],
)
def test_invalid_names_are_rejected(client, invalid, error):
    with pytest.raises(error):
        client.lock_all(invalid)


def test_a_multi_lock_is_renewed_when_no_thread_can_be_started(client, clock, names, monkeypatch):
    def refuse(_thread):
        raise RuntimeError("can't start new thread")

    with client.lock_all(names) as lock, monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        clock.advance(300)
        until(lambda: lock.remaining() > 300)


def test_the_longest_names_fit_into_a_request_in_any_script(client, name):
    names = [f"{name}/{number:02}/" + "ж" * 240 for number in range(64)]
    with client.lock_all(names) as lock:
        assert sorted(lock.tokens) == names
