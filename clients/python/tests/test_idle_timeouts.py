"""No call takes what a server wrote to an idle or unused connection for its response."""

import json
import socket

import pytest

import holdfast
from holdfast._connections.http import Connection
from holdfast._connections.readiness import wait_until_readable
from support.stubs import Request
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.usefixtures("clock")


def response(status, content=b""):
    return b"HTTP/1.1 %d Error\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s" % (status, len(content), content)


def rejection(detail):
    problem = {"type": "urn:holdfast:error:invalid_request", "code": "invalid_request", "detail": detail}
    return response(400, json.dumps(problem).encode())


TIMEOUTS = {
    "node": rejection("the request took too long to arrive"),
    "proxy": response(408),
}
REJECTIONS = {"rejection": rejection("go away"), "proxy's 400": response(400)}
ALL_MESSAGES = TIMEOUTS | REJECTIONS | {"result": response(200, b'{"lock": "a", "holders": [{"token": 1}]}')}


def cases(messages):
    return pytest.mark.parametrize("message", messages.values(), ids=messages.keys())


def pool_of(client):
    return client._process.transport.router.current


@pytest.fixture(params=["idle", "unused"])
def spare(request, serve, on_connect, gate):
    """A client with a single connection that no call uses, with the client's and the stub's end of that connection."""
    held = []
    node = serve(held.append)
    with holdfast.Client(node.url, timeout=600) as client:
        pool = pool_of(client)
        first = in_thread(client.leader, "a")
        until(lambda: held)
        node.respond = Request.succeed
        ports = on_connect(lambda _port: gate.wait())
        second = in_thread(client.leader, "a")
        until(lambda: ports)
        held[0].succeed()
        assert first.result(TIMEOUT) is second.result(TIMEOUT) is None
        gate.set()
        until(lambda: pool._unused and len(node.connections) == 2)
        stacks = [pool._idle, pool._unused]
        number = ["idle", "unused"].index(request.param)
        stacks[1 - number].take_all()[0].close()
        connection, _ = stacks[number]._stack[0]
        yield client, connection.socket, node.connections[number]


@cases(ALL_MESSAGES)
def test_a_call_leaves_a_connection_to_which_the_server_has_written(spare, message):
    client, near, far = spare
    far.sendall(message)
    assert wait_until_readable(near, TIMEOUT)
    assert client.leader("a") is None
    assert pool_of(client).failed_at < 0, "the client must not fail over"


@cases(TIMEOUTS | REJECTIONS)
def test_a_timeout_that_crosses_the_request_is_not_its_response(spare, message, monkeypatch):
    client, near, far = spare
    send = Connection.send

    def stall_and_send(connection, *arguments):
        if connection.socket is near:
            far.sendall(message)
        send(connection, *arguments)

    monkeypatch.setattr(Connection, "send", stall_and_send)
    assert client.leader("a") is None
    assert pool_of(client).failed_at < 0, "the client must not fail over"


@cases(ALL_MESSAGES)
async def test_a_new_connection_can_time_out_while_the_process_is_stopped(serve, message, monkeypatch):
    node = serve(Request.succeed)
    create = Connection.__init__

    def create_and_stall(connection, connected: socket.socket, *arguments):
        create(connection, connected, *arguments)
        monkeypatch.setattr(Connection, "__init__", create)
        until(lambda: node.connections)[0].sendall(message)
        assert wait_until_readable(connected, TIMEOUT)

    monkeypatch.setattr(Connection, "__init__", create_and_stall)
    async with holdfast.AsyncClient(node.url, timeout=600) as client:
        assert await client.leader("a") is None
    assert node.methods == ["GET"]


@cases(TIMEOUTS)
def test_a_timeout_is_not_final_on_a_new_connection_either(serve, message):
    node = serve(lambda request: request.succeed() if request.connection_number else request.wfile.write(message))
    with holdfast.Client(node.url, timeout=600) as client:
        assert client.leader("a") is None


@pytest.mark.parametrize(("connection", "attempts"), [("keep-alive", 1), ("close", 2)])
def test_a_rejection_of_the_request_itself_is_final(serve, connection, attempts):
    node = serve(Request.succeed)
    with holdfast.Client(node.url, timeout=600) as client:
        client.leader("a")
        node.respond = lambda request: request.reject(400, "invalid_request", {"Connection": connection})
        with pytest.raises(holdfast.HoldfastError, match=r"^invalid_request"):
            client.leader("a")
    assert len(node.methods) == 1 + attempts


def test_the_client_leaves_an_address_that_closes_new_connections(serve, on_connect, monkeypatch):
    closing, healthy = serve(Request.succeed), serve(Request.succeed)
    found = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", node.server_address) for node in (closing, healthy)]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
    create = Connection.__init__

    def create_and_close(connection, connected: socket.socket, endpoint, address):
        create(connection, connected, endpoint, address)
        if len(ports) == 1:
            until(lambda: closing.connections)[0].shutdown(socket.SHUT_WR)
            assert wait_until_readable(connected, TIMEOUT)

    monkeypatch.setattr(Connection, "__init__", create_and_close)
    ports = on_connect(lambda _port: None)
    with holdfast.Client(closing.url, timeout=600) as client:
        assert client.leader("a") is None
    assert ports == [closing.port, healthy.port]
