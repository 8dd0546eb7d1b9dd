"""Views of the holders of a lock or a prefix, in both interfaces."""

import asyncio
import queue
import sys

import pytest

import holdfast
from holdfast._recipes import view_changes
from support.waiting import TIMEOUT, in_thread, until, until_async


class Changes:
    """A listener that records each change as its type, lock and token."""

    def __init__(self):
        self._received = queue.SimpleQueue()

    def __call__(self, change, _view):
        holder = change.holder
        self._received.put(change.type if holder is None else f"{change.type} {holder.lock} {holder.token}")

    def expect(self, *changes):
        assert [self._received.get(timeout=TIMEOUT) for _ in changes] == list(changes)


def send(stream, kind, lock, token, **fields):
    holder = {"token": token, "owner": None, "mode": "exclusive", "metadata": None, "heldMs": 0, "session": None}
    stream.send(kind, lock=lock, queueLength=0, holder=holder | {"sequence": token} | fields)


def keys_in(view):
    return [(holder.lock, holder.token) for holder in view.holders()]


@pytest.fixture
def node(streaming_nodes):
    return streaming_nodes(1)[0]


@pytest.fixture
def open_view(node):
    """A function that opens a view of the stub with the given holders, and returns it with its stream."""
    with holdfast.Client(node.url) as client:

        def open_view(holders, on_change):
            opening = in_thread(client.view, prefix="", on_change=on_change)
            stream = node.next_stream()
            stream.send("reset")
            for lock, token in holders.items():
                send(stream, "held", lock, token)
            stream.send("synced", "c.1.0")
            return opening.result(TIMEOUT), stream

        yield open_view


def test_a_view_follows_holders_and_hides_waiters_and_cooldowns(client, operator, name):
    changes = Changes()
    second = client.acquire(f"{name}/b", min_hold=600, owner="b", metadata={"port": 1})
    with client.view(prefix=f"{name}/", on_change=changes) as view:
        assert view.holders() == (holdfast.ViewHolder(second.name, second.token, "b", None, {"port": 1}, False),)
        assert view.is_synced and view.holders() is view.holders()
        in_thread(client.acquire, second.name)
        operator.wait_until_queued(second.name)
        first = client.acquire(f"{name}/a")
        changes.expect(f"added {second.name} {second.token}", "synced", f"added {first.name} {first.token}")
        assert keys_in(view) == [(first.name, first.token), (second.name, second.token)]

        second.set_metadata({"port": 1})
        first.set_metadata({"ready": 1})
        first.set_metadata({"ready": True})
        second.release()
        changes.expect(*[f"changed {first.name} {first.token}"] * 2, f"removed {second.name} {second.token}")
    assert view.wait() and not view.is_synced
    assert keys_in(view) == [(first.name, first.token)]


def test_a_view_keeps_its_state_through_resets_and_then_reports_only_differences(open_view, node):
    changes = Changes()
    view, stream = open_view({"a": 1, "b": 2, "c": 3}, changes)
    changes.expect("added a 1", "added b 2", "added c 3", "synced")
    stream.send("reset")
    send(stream, "held", "unfinished", 9)
    changes.expect("stale")
    stream.end()

    stream = node.next_stream()
    assert not view.is_synced and keys_in(view) == [("a", 1), ("b", 2), ("c", 3)]
    stream.send("reset")
    send(stream, "held", "a", 1, heldMs=5)
    send(stream, "held", "b", 2, revoked=True)
    send(stream, "held", "c", 4)
    send(stream, "held", "d", 5, mode="resting")
    send(stream, "released", "e", 6)
    stream.send("synced", "c.2.0")
    changes.expect("removed c 3", "changed b 2", "added c 4", "synced")

    stream.send("dropped", "c.2.0", reason="no_leader")
    changes.expect("stale")
    node.next_stream().send("synced", "c.2.0")
    changes.expect("synced")
    assert view.is_synced and keys_in(view) == [("a", 1), ("b", 2), ("c", 4)]


def test_a_denial_ends_a_view_which_keeps_its_state(open_view, node, caplog):
    changes = Changes()
    view, stream = open_view({"a": 1}, changes)
    node.respond_to_stream = lambda request: request.reject(403, "forbidden")
    stream.end()
    with pytest.raises(holdfast.AccessDenied):
        view.wait()
    changes.expect("added a 1", "synced", "stale")
    assert (view.error.code, view.is_synced, keys_in(view)) == ("forbidden", False, [("a", 1)])
    assert "has ended, and keeps its last state" in caplog.text


def test_a_view_without_a_state_is_never_returned(node):
    client = holdfast.Client(node.url)
    with pytest.raises(holdfast.Unavailable):
        client.view("a", timeout=0)
    node.respond_to_stream = lambda request: request.reject(403, "forbidden")
    with pytest.raises(holdfast.AccessDenied):
        client.view("a")
    node.respond_to_stream = lambda _request: client.close()
    with pytest.raises(holdfast.ClientClosed):
        client.view("a")


def test_a_blocked_listener_does_not_delay_the_view_and_then_gets_merged_changes(open_view, gate, monkeypatch):
    monkeypatch.setattr(view_changes, "_MERGE_FROM", 1)
    changes = Changes()
    view, stream = open_view({"a": 1}, lambda *arguments: (changes(*arguments), gate.wait()))
    changes.expect("added a 1")
    for load in range(50):
        send(stream, "changed", "a", 1, metadata={"load": load})
    send(stream, "released", "a", 1)
    for token in range(2, 50):
        send(stream, "granted", "a", token)
        send(stream, "released", "a", token)
    send(stream, "granted", "a", 50)
    until(lambda: keys_in(view) == [("a", 50)])
    gate.set()
    changes.expect("synced", "removed a 1", "added a 50")


def test_merged_changes_lead_a_listener_to_the_same_state_in_bounded_memory(draw, monkeypatch):
    monkeypatch.setattr(view_changes, "_MERGE_FROM", 5)
    pending = view_changes.ChangeQueue()
    actual, seen = {}, {}
    statuses = ["stale"]
    is_synced = False

    def deliver(change):
        if (holder := change.holder) is None:
            assert change.type != statuses[-1]
            statuses.append(change.type)
            return
        previous = seen.pop(holder.lock, None)
        assert (previous and previous.token) == (None if change.type == "added" else holder.token)
        if change.type != "removed":
            assert holder != previous
            seen[holder.lock] = holder

    for _ in range(5000):
        lock = draw.choice("abc")
        before = actual.pop(lock, None)
        token = before.token if before else draw.randrange(3)
        after = holdfast.ViewHolder(lock, token, None, None, {"load": draw.randrange(3)}, False)
        if after != before:
            actual[lock] = after
        pending.push(before, actual.get(lock))
        if draw.random() < 0.2:
            is_synced = not is_synced
            pending.push_status("synced" if is_synced else "stale")
        assert len(pending._entries) <= 5 + 2 * 9 + 2
        while draw.random() < 0.3 and pending:
            deliver(pending.pop())
    while pending:
        deliver(pending.pop())
    assert (seen, statuses[-1] == "synced") == (actual, is_synced)


def test_a_listener_may_fail_read_the_view_and_close_it(open_view, caplog):
    calls = []

    def listen(change, view):
        calls.append(keys_in(view))
        if change.holder.lock == "a":
            raise KeyError("typo")
        view.close()

    view, _ = open_view({"a": 1, "b": 2}, listen)
    assert view.wait()
    assert calls == [[("a", 1), ("b", 2)]] * 2
    assert "KeyError: 'typo'" in caplog.text


def test_a_listener_that_calls_exit_does_not_end_the_view(open_view, caplog):
    changes = Changes()
    _, stream = open_view({"a": 1}, lambda change, view: (changes(change, view), sys.exit(1)))
    send(stream, "released", "a", 1)
    changes.expect("added a 1", "synced", "removed a 1")
    assert "SystemExit: 1" in caplog.text


async def test_only_the_cancellation_of_its_own_task_ends_an_async_view(async_client, operator, name, caplog):
    tasks = []

    async def listen(change, _view):
        tasks.append(asyncio.current_task())
        connection = asyncio.Future()
        if change.type == "synced":
            connection.cancel()
        await connection

    async with async_client.view(name, on_change=listen) as view:
        operator.acquire(name)
        await until_async(lambda: len(tasks) == 2 or not view.is_synced)
        assert view.is_synced and "CancelledError" in caplog.text
        tasks[0].cancel()
        assert await view.wait()


async def test_an_async_view_awaits_its_listener_and_ends_with_its_client(async_client, operator, name):
    changes = asyncio.Queue()
    may_return = asyncio.Event()

    async def listen(change, _view):
        await changes.put(change.type)
        await may_return.wait()

    async with async_client.view(name, on_change=listen) as view:
        token = operator.acquire(name)
        await until_async(view.holders)
        assert await changes.get() == "synced" and changes.empty()
        may_return.set()
        assert await changes.get() == "added"
    assert not view.is_synced

    view = await async_client.view(name)
    assert view.is_synced and not await view.wait(0)
    await async_client.close()
    assert not view.is_synced and await view.wait()
    assert keys_in(view) == [(name, token)]


async def test_an_async_view_that_was_not_awaited_does_not_look_empty(async_client, name):
    with pytest.raises(RuntimeError, match="not open"):
        async_client.view(name).holders()
