"""Streams of a client that calls the leader, while another cluster takes over its only configured endpoint."""

import itertools
import json

import pytest

import holdfast
from support.streams import Stream, StreamingNode
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock", "quick_threads")


@pytest.fixture
def nodes(serve, monkeypatch):
    """The configured node, another follower and the leader. A stream tries them in this order."""
    monkeypatch.setattr("random.random", lambda: 0)
    monkeypatch.setattr("holdfast._calls.routing.Router.is_doubtful", lambda _router, _endpoint: False)
    monkeypatch.setattr("holdfast._recipes.watch.reconnect_delay", lambda _failures: 0.005)
    monkeypatch.setattr("holdfast._recipes.observer.reconnect_delay", lambda _failures: 0.005)
    nodes = [StreamingNode(serve, real_url="") for _ in range(3)]
    headers = {
        "Holdfast-Cluster": "first",
        "Holdfast-Members": ",".join(node.url for node in nodes),
        "Holdfast-Leader": nodes[2].url,
    }
    for node in nodes:
        node.respond_to_call = lambda request: request.succeed(headers)
        node.respond_to_stream = sync_as("first")
    return nodes


@pytest.fixture
def client(nodes, clock, quick_threads):
    with holdfast.Client(nodes[0].url) as client:
        client.leader("a")
        router_of(client).current = router_of(client).pool_at(nodes[2].url)
        client.leader("a")
        nodes[0].respond_to_stream = sync_as("second", then_end=True)
        yield client


def router_of(client):
    return client._process.transport.router


def sync_as(cluster, *, then_end=False):
    def respond(request):
        stream = Stream(request, {"Holdfast-Cluster": cluster})
        stream.send("synced", f"{cluster}.1.0")
        if then_end:
            stream.end()

    return respond


def ids_of(events, count):
    return [event.id for event in in_thread(list, itertools.islice(events, count)).result(TIMEOUT)]


def test_the_notice_stream_never_switches_clusters(client, nodes):
    reader = client._process.transport.monitor._reader
    for node in nodes:
        node.respond_to_stream = sync_as("second")
    for _ in range(7):
        with pytest.raises(ValueError, match="belongs to cluster second"), reader.open("/v1/notices", timeout=TIMEOUT):
            pass
    assert nodes[0].count("notices") > 1
    assert router_of(client).cluster == "first"


def test_an_observer_leaves_the_choice_of_the_cluster_to_its_calls(client, nodes):
    for node in nodes[1:]:
        node.respond_to_stream = lambda request: request.respond(502)
    in_thread(list, client.observe("a"))
    until(lambda: nodes[0].count("events") > 2 or router_of(client).cluster != "first")
    assert router_of(client).cluster == "first"


@pytest.mark.parametrize("working", [1, 2])
def test_a_watch_stays_with_its_cluster_while_one_node_opens_streams(client, nodes, working):
    nodes[working].respond_to_stream = sync_as("first", then_end=True)
    nodes[3 - working].respond_to_stream = lambda request: request.respond(502)
    assert ids_of(client.watch("a"), 6) == ["first.1.0"] * 6
    assert nodes[0].count("events") > 1
    assert router_of(client).cluster == "first"


def test_a_watch_stays_with_a_cluster_that_has_no_room_for_its_stream(client, nodes):
    for node in nodes[1:]:
        node.respond_to_stream = lambda request: request.reject(503, "overloaded", {"Holdfast-Cluster": "first"})
    in_thread(list, client.watch("a"))
    until(lambda: nodes[0].count("events") > 2 or router_of(client).cluster != "first")
    assert router_of(client).cluster == "first"


@pytest.mark.parametrize("others", ["replaced", "gone", "without a leader"])
def test_a_watch_follows_the_new_cluster_once_all_endpoints_have_failed(client, nodes, others):
    def reject_old_cursor(request):
        if "after=first" in request.path:
            problem = {"type": "urn:holdfast:error:invalid_request", "code": "invalid_request", "field": "after"}
            request.respond(400, json.dumps(problem).encode(), {"Holdfast-Cluster": "second"})
        else:
            sync_as("second")(request)

    nodes[0].respond_to_stream = sync_as("first", then_end=True)
    events = client.watch("a")
    assert ids_of(events, 1) == ["first.1.0"]
    nodes[0].respond_to_stream = reject_old_cursor
    nodes[1].respond_to_stream = nodes[2].respond_to_stream = {
        "replaced": reject_old_cursor,
        "gone": lambda request: request.disconnect(),
        "without a leader": lambda request: request.reject(503, "no_leader", {"Holdfast-Cluster": "first"}),
    }[others]
    assert ids_of(events, 1) == ["second.1.0"]
    assert router_of(client).cluster == "second"
