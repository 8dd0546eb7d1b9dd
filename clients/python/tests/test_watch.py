"""Watches in both interfaces, and what observers share with them. The conformance suite fails real nodes."""

import asyncio
import itertools
import json
from urllib.parse import parse_qs, urlsplit

import pytest

import holdfast
from support.streams import Stream
from support.waiting import TIMEOUT, in_thread, until, until_async

pytestmark = pytest.mark.usefixtures("clock", "in_order", "quick_threads", "no_backoff")

OLD_KEY = "hf_old"
NEW_KEY = "hf_new"


@pytest.fixture
def no_backoff(monkeypatch):
    for module in "watch", "observer":
        monkeypatch.setattr(f"holdfast._recipes.{module}.reconnect_delay", lambda _failures: 0.005)


def take(events, count):
    return in_thread(list, itertools.islice(events, count))


def cursor_of(stream):
    return parse_qs(urlsplit(stream.path).query).get("after", [None])[0]


def deny(request):
    request.reject(401, "unauthenticated")


def sync(request):
    Stream(request).send("synced", "c.1.0")


def test_a_watch_yields_the_state_and_then_the_changes_of_a_prefix(client, operator, name):
    first = operator.acquire(f"{name}/é +", owner="first", metadata={"port": 1})
    events = client.watch(prefix=f"{name}/")
    reset, held, synced = itertools.islice(events, 3)
    assert (reset, synced.type) == (holdfast.WatchEvent("reset", None), "synced")
    assert (held.type, held.id, held.lock, held.holder.metadata) == ("held", None, f"{name}/é +", {"port": 1})

    operator.acquire(name)
    waiter = in_thread(client.acquire, f"{name}/é +", owner="second")
    queued = next(events)
    assert (queued.type, queued.waiter.owner, queued.holder, queued.queue_length) == ("queued", "second", None, 1)
    operator.send("break", f"{name}/é +", reason="stuck")
    broken, granted = itertools.islice(events, 2)
    assert (broken.type, broken.holder.token, broken.ended_by, broken.reason) == ("broken", first, "broken", "stuck")
    assert (granted.type, granted.holder.token) == ("granted", waiter.result(TIMEOUT).token)

    assert next(client.watch(f"{name}/é +", after=broken.id)).id == granted.id
    assert [each.type for each in itertools.islice(client.watch(name, state=False), 2)] == ["reset", "synced"]


async def test_an_async_watch_yields_events_and_ends_when_the_client_closes(async_client, operator, name):
    types = []
    async for event in async_client.watch(name):
        types.append(event.type)
        if event.type == "synced":
            operator.acquire(name)
        elif event.type == "granted":
            await async_client.close()
    assert types == ["reset", "synced", "granted"]
    with pytest.raises(holdfast.ClientClosed):
        async_client.watch(name)


def test_a_watch_uses_tls_and_the_key_and_raises_a_denial(secure_options):
    with holdfast.Client(**secure_options) as client:
        assert next(client.watch(prefix="billing/")).type == "reset"
        with pytest.raises(holdfast.AccessDenied, match="forbidden"):
            next(client.watch("payroll"))


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ({}, TypeError),
        ({"name": "a", "prefix": "a"}, TypeError),
        ({"name": ""}, ValueError),
        ({"prefix": 1}, TypeError),
        ({"prefix": "a" * 513}, ValueError),
        ({"name": "a", "after": 1}, TypeError),
        ({"name": "a", "after": ""}, ValueError),
    ],
)
@pytest.mark.parametrize("kind", [holdfast.Client, holdfast.AsyncClient])
def test_invalid_arguments_fail_at_the_call(url, kind, arguments, error):
    with pytest.raises(error):
        kind(url).watch(**arguments)


def test_a_cursor_that_no_node_has_issued_is_an_error(client, name):
    with pytest.raises(holdfast.HoldfastError, match="invalid_request"):
        next(client.watch(name, after="other.1.0"))


BREAKS = {
    "an end": lambda stream, clock: stream.end(),
    "silence": lambda stream, clock: until(lambda: clock.advance(5) or not stream.is_open),
    "half an event": lambda stream, clock: stream.write(b'id: c.9.0\ndata: {"type":"progress"}\n') or stream.end(),
    "malformed JSON": lambda stream, clock: stream.write(b"id: c.9.0\ndata: {\n\n"),
    "a missing field": lambda stream, clock: stream.send("granted", "c.9.0", lock="a"),
}


@pytest.mark.parametrize("cause", BREAKS)
def test_a_broken_watch_resumes_at_another_node_and_moves_no_call(streaming_nodes, clock, name, cause, monkeypatch):
    monkeypatch.setattr("random.random", lambda: 0)
    # Advancing the clock must not end the second stream before it has begun.
    monkeypatch.setattr("holdfast._recipes.watch._OPEN_TIMEOUT", 600)
    first, second = streaming_nodes(2)
    with holdfast.Client([first.url, second.url]) as client:
        events = client.watch(name)
        beginning = take(events, 1)
        stream = first.next_stream()
        stream.write(b'id: c.1.0\ndata: {"type":"synced"}\n\nid: c.2.0\ndata: {"type":"from_a_later_release"}\n\n')
        assert beginning.result(TIMEOUT) == [holdfast.WatchEvent("synced", "c.1.0")]
        second.respond_to_stream = sync
        rest = take(events, 1)
        BREAKS[cause](stream, clock)
        assert rest.result(TIMEOUT) == [holdfast.WatchEvent("synced", "c.1.0")]
        assert "after=c.2.0" in second.paths[0]
        client.leader(name)
        assert (first.count("/v1/locks"), second.count("/v1/locks")) == (1, 0)


def test_a_watch_starts_over_after_an_unfinished_reset_and_after_a_restore(streaming_nodes):
    def reject_cursor(request):
        node.respond_to_stream = open_stream
        problem = {"type": "urn:holdfast:error:invalid_request", "code": "invalid_request", "field": "after"}
        request.respond(400, json.dumps(problem).encode())

    [node] = streaming_nodes(1)
    open_stream = node.respond_to_stream
    with holdfast.Client(node.url) as client:
        in_thread(list, client.watch("a", after="c.1.0"))
        stream = node.next_stream()
        assert cursor_of(stream) == "c.1.0"
        stream.send("reset")
        stream.end()

        stream = node.next_stream()
        assert cursor_of(stream) is None
        stream.send("synced", "c.2.0")
        node.respond_to_stream = reject_cursor
        stream.end()
        assert cursor_of(node.next_stream()) is None
        assert "after=c.2.0" in node.paths[2]


def test_a_long_interruption_is_logged_once_and_raises_nothing(streaming_nodes, clock, caplog):
    def fail(request):
        clock.advance(1)
        if len(node.paths) > 30:
            sync(request)
        else:
            request.respond(403 if len(node.paths) % 2 else 502)

    [node] = streaming_nodes(1)
    node.respond_to_stream = fail
    with holdfast.Client(node.url) as client:
        assert next(client.watch("a")).type == "synced"
    [warning] = caplog.messages
    assert "the watch of 'a' is interrupted" in warning


def test_a_busy_consumer_leaves_the_events_in_the_socket_and_is_not_timed_out(streaming_nodes, clock):
    [node] = streaming_nodes(1)
    with holdfast.Client(node.url) as client:
        events = client.watch("a")
        beginning = take(events, 1)
        stream = node.next_stream()
        stream.send("synced", "c.0.0")
        beginning.result(TIMEOUT)
        sending = in_thread(lambda: [stream.send("synced", f"c.{index}.0", pad="x" * 500_000) for index in range(40)])
        clock.advance(3600)
        assert next(events).id == "c.0.0"
        assert not sending.done()
        assert [event.id for event in itertools.islice(events, 39)] == [f"c.{index}.0" for index in range(1, 40)]
        assert len(node.paths) == 1


def test_leaving_the_loop_closes_the_stream(streaming_nodes):
    [node] = streaming_nodes(1)
    node.respond_to_stream = sync
    with holdfast.Client(node.url) as client:
        for _ in client.watch("a"):
            break
        until(lambda: node.stub.open_connections == 0)


async def test_canceling_the_task_closes_the_stream(streaming_nodes):
    [node] = streaming_nodes(1)
    async with holdfast.AsyncClient(node.url) as client:
        reading = asyncio.ensure_future(anext(client.watch("a")))
        await until_async(lambda: node.paths)
        reading.cancel()
        await until_async(lambda: node.stub.open_connections == 0)


def test_a_denial_ends_a_watch_only_once_most_nodes_agree(streaming_nodes, monkeypatch):
    monkeypatch.setattr("random.random", lambda: 0)
    nodes = streaming_nodes(3)
    nodes[0].respond_to_stream = deny
    nodes[1].respond_to_stream = nodes[2].respond_to_stream = sync
    with holdfast.Client([node.url for node in nodes], key=OLD_KEY) as client:
        assert next(client.watch("a")).type == "synced"
        nodes[1].respond_to_stream = deny
        with pytest.raises(holdfast.AccessDenied):
            next(client.watch("a"))
    assert nodes[2].paths == []


@pytest.mark.parametrize("method", ["watch", "observe"])
@pytest.mark.parametrize("has_file", [False, True])
def test_a_rejected_key_ends_a_subscription_unless_it_can_be_replaced(
    streaming_nodes, tmp_path, caplog, method, has_file
):
    def accept_new_key(request):
        if request.headers["Authorization"] != f"Bearer {NEW_KEY}":
            deny(request)
        elif "events" in request.path:
            sync(request)
        else:
            holder = {"mode": "exclusive", "token": 1, "owner": None, "metadata": None}
            request.respond(200, json.dumps({"lock": "a", "holders": [holder]}).encode())

    [node] = streaming_nodes(1)
    node.respond_to_call = lambda request: request.succeed()
    key_file = tmp_path / "key"
    key_file.write_text(OLD_KEY)
    with holdfast.Client(node.url, **({"key_file": key_file} if has_file else {"key": OLD_KEY})) as client:
        items = take(getattr(client, method)("a"), 2)
        stream = node.next_stream()
        node.respond_to_call = node.respond_to_stream = accept_new_key
        stream.send("synced", "c.1.0")
        stream.end()
        if not has_file:
            assert isinstance(items.exception(TIMEOUT), holdfast.AccessDenied)
            return
        until(lambda: len(node.paths) > 8)
        with pytest.raises(holdfast.AccessDenied):
            next(getattr(client, method)("a"))
        (tmp_path / "next").write_text(NEW_KEY)
        (tmp_path / "next").replace(key_file)
        assert len(items.result(TIMEOUT)) == 2
    assert caplog.text.count("waits for a valid key") == 1


def test_an_observer_polls_behind_a_gateway_that_blocks_the_stream(streaming_nodes, operator, name):
    [node] = streaming_nodes(1)
    node.respond_to_stream = lambda request: request.respond(403)
    with holdfast.Client(node.url) as client:
        leaders = client.observe(name)
        assert next(leaders) is None
        change = in_thread(next, leaders)
        until(lambda: node.count("/v1/events"))
        token = operator.acquire(name)
        assert change.result(TIMEOUT).token == token
