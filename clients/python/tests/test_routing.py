"""Which node the client calls."""

import pytest

import holdfast
from support.stubs import Request, stay_silent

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
