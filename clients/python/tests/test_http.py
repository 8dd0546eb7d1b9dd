"""Requests and responses on one connection. The response parser is compared with `http.client`."""

import http.client
import io
import select
import socket

import pytest

import holdfast
from holdfast._connections.http import Connection, HttpResponse, parse_simple_response
from holdfast._settings.endpoints import Endpoint
from support.waiting import TIMEOUT, in_thread

USUAL_STATUS_LINES = [b"HTTP/1.1 200 OK", b"HTTP/1.1 202 Accepted", b"HTTP/1.1 409 Conflict", b"HTTP/1.1 503 "]
UNUSUAL_STATUS_LINES = [
    b"HTTP/1.0 200 OK",
    b"HTTP/1.1 200",
    b"HTTP/1.1 2000 OK",
    b"HTTP/1.1 204 No Content",
    b"HTTP/1.1 304 Not Modified",
    b"HTTP/1.1 100 Continue",
    b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK",
]
USUAL_HEADERS = [b"Connection: keep-alive", b"holdfast-cluster: c1", b"Content-Type: application/json", b"X: a: b"]
UNUSUAL_HEADERS = [
    b"Connection: close",
    b"CONNECTION: Keep-Alive, Close",
    b"Transfer-Encoding: chunked",
    b"content-length: 2",
    b"Content-Length: -1",
    b"Content-Type: multipart/mixed; boundary=a",
    b"Holdfast-Cluster: c2",
    b"Empty:",
    b"Before:  space",
    b"After: space ",
    b"Name : space",
    b"Folded: a\r\n b",
    b"Latin: \xe9\x85",
    b"no colon",
    b"\r\n".join(b"Many-%d: a" % number for number in range(101)),
]
CONTENTS = [b"", b"{}", '{"lock": "é"}'.encode(), b"2\r\n{}\r\n0\r\n\r\n", b"\r\n\r\n", b"HTTP/1.1 200 OK\r\n\r\n"]


def draw_response(draw):
    content = draw.choice(CONTENTS)
    headers = draw.sample(USUAL_HEADERS, draw.randrange(5)) + draw.sample(UNUSUAL_HEADERS, draw.choice([0, 0, 1, 2]))
    if draw.random() < 0.9:
        headers.append(b"Content-Length: %d" % len(content))
    draw.shuffle(headers)
    status_line = draw.choice(USUAL_STATUS_LINES if draw.random() < 0.8 else UNUSUAL_STATUS_LINES)
    response = bytearray(b"\r\n".join([status_line, *headers, b"", content]))
    for _ in range(draw.choice([0, 0, 1, 3])):
        at = draw.randrange(len(response) + 1)
        response[at : at + draw.randrange(2)] = draw.choice([b"", b"\r", b"\n", b" ", b"\t", b":", draw.randbytes(1)])
    return bytes(response)


class RecordedSocket(io.BytesIO):
    """Delivers a response, of which the first `arrived` bytes come in one piece."""

    def __init__(self, response, arrived=None):
        super().__init__(response)
        self._arrived = arrived

    def recv(self, size):
        return self.read(min(size, self._arrived))

    def recv_into(self, buffer):
        return self.readinto(buffer)

    def makefile(self, _mode):
        return self

    def gettimeout(self):
        return 0

    def setblocking(self, _flag):
        pass

    def settimeout(self, _timeout):
        pass


def parse_with_http_client(data):
    with http.client.HTTPResponse(RecordedSocket(data)) as response:
        response.begin()
        headers = {name.lower(): response.getheader(name) for name, _ in response.getheaders()}
        return HttpResponse(response.status, headers, response.read(len(data)), response.will_close)


def parse_with_connection(data, arrived):
    connection = Connection(RecordedSocket(data, arrived), Endpoint("http", "node", 80), address=None)
    return connection.receive(wait=0, read_timeout=1)


def outcome(parse, *arguments):
    try:
        return parse(*arguments)
    except (http.client.HTTPException, ValueError) as error:
        return type(error)


@pytest.mark.parametrize("runs", [2000, pytest.param(20_000, marks=pytest.mark.release)])
def test_any_response_is_parsed_as_by_http_client_wherever_it_is_split(draw, runs):
    simple = 0
    for _ in range(runs):
        data = draw_response(draw)
        arrived = draw.choice([len(data), len(data), len(data) - 1, draw.randrange(1, len(data))])
        assert outcome(parse_with_connection, data, arrived) == outcome(parse_with_http_client, data), (data, arrived)
        simple += parse_simple_response(data[:arrived]) is not None
    assert 0.05 < simple / runs < 0.95, "both parsers must get their share"


@pytest.mark.parametrize("has_poll", [True, False])
def test_a_request_that_exceeds_the_buffer_of_its_socket_arrives_whole_and_gets_its_response(monkeypatch, has_poll):
    monkeypatch.setattr("holdfast._connections.http._SEND_TIMEOUT", TIMEOUT)
    if not has_poll:
        monkeypatch.delattr(select, "poll")
    content = bytes(range(255)) * 10_000 + b"\xff"
    near, far = socket.socketpair()

    def read_request():
        received = b""
        while not received.endswith(b"\xff"):
            received += far.recv(1 << 20)
        return received

    with near, far:
        connection = Connection(near, Endpoint("http", "node", 80), address=None)
        request = in_thread(read_request)
        connection.send("POST", "/", {}, content)
        assert request.result(TIMEOUT).partition(b"\r\n\r\n")[2] == content
        assert connection.receive(wait=0.001, read_timeout=TIMEOUT) is None
        in_thread(far.sendall, b"HTTP/1.1 204 No Content\r\n\r\n")
        assert connection.receive(wait=TIMEOUT, read_timeout=TIMEOUT).status == 204


def test_the_responses_of_a_real_node_need_no_http_client(client, clock, name, monkeypatch):
    monkeypatch.delattr(http.client, "HTTPResponse")
    with client.lock(name), pytest.raises(holdfast.LockBusy):
        client.acquire(name, wait=0)
