"""The client after `truststore.inject_into_ssl()`. On Linux, the tests also take the path of macOS and Windows."""

import math
import threading
from types import SimpleNamespace

import pytest
import truststore

import holdfast
from holdfast._connections import connector
from support.pools import close_connections, pools_of
from support.waiting import until

pytestmark = pytest.mark.usefixtures("clock")

TTL = 600


@pytest.fixture
def wraps(monkeypatch):
    """Records the timeout and the certificate of each socket that truststore wraps, and waits for `may_finish`."""
    seen = SimpleNamespace(timeouts=[], certificates=[], may_finish=threading.Event())
    seen.may_finish.set()
    wrap_socket = truststore.SSLContext.wrap_socket

    def record(context, opened, **options):
        seen.timeouts.append(opened.gettimeout())
        seen.may_finish.wait()
        secured = wrap_socket(context, opened, **options)
        seen.certificates.append(secured.version() and secured.getpeercert())
        return secured

    monkeypatch.setattr(truststore.SSLContext, "wrap_socket", record)
    yield seen
    seen.may_finish.set()


@pytest.mark.parametrize("has_native_verifier", [True, False])
def test_truststore_performs_the_handshake_only_where_it_verifies_the_certificate(
    secure_options, name, wraps, monkeypatch, has_native_verifier
):
    monkeypatch.setattr(connector, "_HAS_NATIVE_VERIFIER", has_native_verifier)
    with holdfast.Client(**secure_options) as client:
        client.acquire(f"billing/{name}").release()
    assert {bool(certificate) for certificate in wraps.certificates} == {has_native_verifier}


def test_a_renewal_neither_waits_for_a_handshake_of_truststore_nor_shortens_it(
    secure_options, name, clock, wraps, monkeypatch
):
    monkeypatch.setattr(connector, "_HAS_NATIVE_VERIFIER", True)
    with holdfast.Client(**secure_options, ttl=TTL) as client, client.lock(f"billing/{name}") as lock:
        [pool] = pools_of(client)
        busy = pool.take_idle(reserved=True, idle_after=-math.inf)
        close_connections(client)
        wraps.timeouts.clear()
        wraps.may_finish.clear()
        clock.advance(TTL / 2)
        until(lambda: wraps.timeouts)
        pool.put_back(busy, reserved=True, is_renewal=False)
        try:
            until(lambda: lock.remaining() > TTL / 2)
        finally:
            wraps.may_finish.set()
    assert set(wraps.timeouts) == {5}
