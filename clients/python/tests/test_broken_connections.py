"""A TLS connection that breaks does not affect the other connections of its thread."""

import contextlib
import socket
import ssl
from types import SimpleNamespace

import pytest

from holdfast._connections.http import Connection
from support.nodes import run_cli
from support.waiting import TIMEOUT, in_thread


@pytest.fixture
def connect(tmp_path):
    run_cli("tls", "ca", "--dir", tmp_path)
    run_cli("tls", "cert", "n1", "--host", "127.0.0.1", "--dir", tmp_path)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "n1.pem", tmp_path / "n1.key")
    # Reading the session tickets of TLS 1.3 would clear OpenSSL's errors.
    server.maximum_version = ssl.TLSVersion.TLSv1_2
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.load_verify_locations(tmp_path / "ca.pem")
    endpoint = SimpleNamespace(prefix="", authority="127.0.0.1", scheme="https")

    def connect():
        near, far = socket.socketpair()
        accepted = in_thread(lambda: server.wrap_socket(far, server_side=True))
        connected = sockets.enter_context(client.wrap_socket(near, server_hostname="127.0.0.1"))
        return Connection(connected, endpoint, None), sockets.enter_context(accepted.result(TIMEOUT))

    with contextlib.ExitStack() as sockets:
        yield connect


def test_a_failed_write_does_not_fail_the_wait_for_another_response(connect):
    broken, gateway = connect()
    healthy, _ = connect()
    gateway.close()
    with pytest.raises(OSError):
        broken.send("GET", "/", {})
    healthy.send("GET", "/", {})
    assert healthy.receive(wait=0, read_timeout=TIMEOUT) is None


def test_a_failed_write_of_the_application_costs_at_most_one_attempt(connect):
    foreign, peer = connect()
    first, _ = connect()
    second, _ = connect()
    peer.close()
    with pytest.raises(OSError):
        foreign.socket.sendall(b"x")
    with contextlib.suppress(BrokenPipeError):
        first.receive(wait=0, read_timeout=TIMEOUT)
    assert second.receive(wait=0, read_timeout=TIMEOUT) is None
