"""Which node the client calls."""

import concurrent.futures
import json
from unittest import mock

import pytest

import holdfast
from holdfast._connections.http import Connection
from support.stubs import Request, stay_silent
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock", "in_order")


def membership(*urls):
    return {"Holdfast-Cluster": "ours", "Holdfast-Members": ",".join(urls)}


@pytest.fixture
def call_after_failure(serve, clock, on_connect):
    """Lets a client hear of another member, and makes a call after its only configured node has failed."""

    def call(member, *, is_direct=True, **options):
        on_connect(lambda _port: clock.advance(1))
        node = serve(lambda request: request.succeed(membership(node.url if is_direct else "", "no URL", member.url)))
        with holdfast.Client(node.url, timeout=4, **options) as client:
            client.leader("a")
            node.respond = Request.disconnect
            client.leader("a")

    return call


def test_a_learned_member_is_used_when_the_configured_node_fails(serve, call_after_failure):
    member = serve(lambda request: request.succeed({"Holdfast-Cluster": "ours"}))
    call_after_failure(member)
    assert member.connections


@pytest.mark.parametrize(
    "options",
    [
        pytest.param({"follow_members": False}, id="with follow_members=False"),
        pytest.param({"is_direct": False}, id="behind a proxy"),
        pytest.param({"key": "hf_secret"}, id="with a key but without TLS"),
    ],
)
def test_a_learned_member_is_not_used(serve, call_after_failure, options):
    member = serve(lambda request: request.succeed({"Holdfast-Cluster": "ours"}))
    with pytest.raises(holdfast.Unavailable):
        call_after_failure(member, **options)
    assert not member.connections


def test_a_learned_member_is_not_trusted_if_it_belongs_to_another_cluster(serve, call_after_failure):
    member = serve(lambda request: request.succeed({"Holdfast-Cluster": "theirs"}))
    with pytest.raises(holdfast.Unavailable):
        call_after_failure(member)
    assert member.connections


def test_after_one_silent_learned_member_the_client_returns_to_the_node_that_it_can_reach(serve, clock, on_connect):
    silent = [serve(stay_silent) for _ in range(3)]

    def respond(request):
        headers = membership(node.url, *(member.url for member in silent))
        if len(node.methods) <= 2:
            request.reject(503, "no_leader", headers)
        else:
            request.succeed(headers)

    node = serve(respond)
    ports = on_connect(lambda port: clock.run_if(port != node.port))
    with holdfast.Client(node.url, timeout=600) as client:
        assert client.leader("a") is None
    assert [ports.count(member.port) for member in silent] == [1, 1, 0]


@pytest.fixture
def nodes(serve):
    """Three members of one cluster, of which the last is the leader."""
    nodes = [serve(stay_silent) for _ in range(3)]
    announce_leader(nodes, nodes[2].url)
    return nodes


def announce_leader(nodes, url):
    headers = membership(*urls_of(nodes)) | {"Holdfast-Leader": url}
    for node in nodes:
        node.respond = lambda request: request.succeed(headers)


def urls_of(nodes):
    return [node.url for node in nodes]


def spread_of_five_calls(client, nodes):
    """Returns the number of requests that each node gets."""
    for node in nodes:
        node.methods.clear()
    for _ in range(5):
        client.leader("a")
    return [len(node.methods) for node in nodes]


def test_the_client_follows_each_new_leader(nodes):
    with holdfast.Client(urls_of(nodes)) as client:
        assert spread_of_five_calls(client, nodes) == [1, 0, 4]
        announce_leader(nodes, f"{nodes[1].url.upper()}/")
        assert spread_of_five_calls(client, nodes) == [0, 4, 1]


def test_without_follow_leader_the_client_stays_at_a_node_until_it_fails(nodes):
    with holdfast.Client(nodes[0].url, follow_leader=False) as client:
        client.leader("a")
        nodes[0].respond = Request.disconnect
        assert spread_of_five_calls(client, nodes[1:]) == [5, 0]
    with holdfast.Client(urls_of(nodes[1:]), follow_leader=False) as client:
        assert spread_of_five_calls(client, nodes[1:]) == [5, 0]


@pytest.mark.parametrize("follow_members", [True, False])
def test_a_leader_that_is_not_configured_and_has_never_responded_is_not_followed(nodes, follow_members):
    with holdfast.Client(urls_of(nodes[:2]), follow_members=follow_members) as client:
        assert spread_of_five_calls(client, nodes) == [5, 0, 0]


@pytest.mark.parametrize("address", ["", "no URL", "http://127.0.0.1:99999"])
def test_an_invalid_address_of_the_leader_is_ignored(nodes, address):
    announce_leader(nodes, address)
    with holdfast.Client(urls_of(nodes)) as client:
        assert spread_of_five_calls(client, nodes) == [5, 0, 0]


@pytest.mark.parametrize(
    "fail",
    [
        pytest.param(Request.disconnect, id="unreachable"),
        pytest.param(lambda request: request.reject(503, "overloaded"), id="overloaded"),
        pytest.param(lambda request: request.reject(401, "unauthenticated"), id="old access file"),
        pytest.param(lambda request: request.succeed({"Holdfast-Cluster": "theirs"}), id="another cluster"),
    ],
)
def test_a_leader_that_has_failed_is_followed_again_only_after_five_minutes(nodes, clock, fail):
    nodes[2].respond = fail
    with holdfast.Client(urls_of(nodes)) as client:
        assert spread_of_five_calls(client, nodes) == [5, 0, 1]
        announce_leader(nodes, nodes[2].url)
        clock.advance(299)
        assert spread_of_five_calls(client, nodes) == [5, 0, 0]
        clock.advance(2)
        assert spread_of_five_calls(client, nodes) == [1, 0, 4]


def test_a_free_lock_is_granted_elsewhere_before_a_frozen_node_has_used_a_long_poll(
    serve, url, name, clock, monkeypatch
):
    # The caller does not wait for this read in the background, so it must not advance the clock.
    monkeypatch.setattr("holdfast._connections.pool._LATE_RESPONSE_TIMEOUT", 0)
    frozen = serve(stay_silent)

    def receive(connection, **timeouts):
        """Lets the clock advance only by the client's waits for the frozen node."""
        if connection.address != frozen.server_address:
            return original(connection, **timeouts)
        clock.advance(timeouts["wait"])
        return None

    original = Connection.receive
    began = holdfast.now()
    with mock.patch.object(Connection, "receive", receive), holdfast.Client([frozen.url, url]) as client:
        lock = client.acquire(name)
        assert holdfast.now() - began == pytest.approx(2.2)
        lock.release()


def test_only_the_first_poll_of_a_waiter_is_short(serve, url, name, operator):
    polls = []

    def record(request):
        if request.path.endswith("/acquire"):
            polls.append(json.loads(request.content)["pollMs"])
        request.forward(url)

    token = operator.acquire(name)
    with holdfast.Client(serve(record).url, ttl=600) as client:
        acquiring = in_thread(client.acquire, name)
        until(lambda: len(polls) >= 2)
        operator.send("release", name, token=token)
        acquiring.result().release()
    assert polls[:2] == [200, 3000]


def end_wait(request):
    problem = {"type": "urn:holdfast:error:wait_timeout", "code": "wait_timeout", "status": 423}
    request.respond(423, json.dumps(problem).encode())


def test_a_wait_that_the_node_has_ended_is_withdrawn_in_the_background(serve, name, gate):
    def respond(request):
        if request.command == "DELETE":
            gate.wait()
            request.respond(204)
        elif len(node.methods) == 1:
            request.respond(202, request.content)
        else:
            end_wait(request)

    node = serve(respond)
    with holdfast.Client(node.url) as client:
        try:
            assert isinstance(in_thread(client.acquire, name).exception(TIMEOUT), holdfast.LockBusy)
            until(lambda: "DELETE" in node.methods)
        finally:
            gate.set()


def test_a_wait_with_an_unanswered_attempt_is_withdrawn_before_the_caller_can_exit(serve, name, gate):
    def respond(request):
        if request.command == "DELETE":
            gate.wait()
            request.respond(204)
        else:
            end_wait(request)

    node = serve(respond)
    with holdfast.Client([serve(Request.disconnect).url, node.url]) as client:
        acquiring = in_thread(client.acquire, name)
        try:
            until(lambda: "DELETE" in node.methods)
            assert concurrent.futures.wait([acquiring], timeout=0.05).not_done
        finally:
            gate.set()
        assert isinstance(acquiring.exception(TIMEOUT), holdfast.LockBusy)
