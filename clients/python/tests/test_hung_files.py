"""A credential file whose reads hang, as on a lost network mount, blocks no call and occupies one thread."""

import threading
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

import holdfast
from holdfast._settings.credential_reader import _Reader
from support.waiting import TIMEOUT, in_thread, until


@pytest.fixture
def hang_reads(monkeypatch, gate):
    """A function that makes reads wait for the gate. It returns the growing list of their paths."""
    paths = []
    read_bytes = Path.read_bytes

    def hang(path):
        paths.append(path)
        gate.wait()
        return read_bytes(path)

    def begin():
        monkeypatch.setattr("holdfast._settings.credential_reader.CLOCK_CHECK_INTERVAL", 0.05)
        monkeypatch.setattr("holdfast._calls.call._REREAD_WAIT", 0.05)
        monkeypatch.setattr(Path, "read_bytes", hang)
        return paths

    return begin


def test_calls_use_the_previous_key_until_the_read_returns(serve, clock, tmp_path, hang_reads, gate, caplog):
    key_file = tmp_path / "key"
    key_file.write_text("hf_old")
    keys = []

    def record(request):
        keys.append(request.headers["Authorization"])
        request.succeed()

    with holdfast.Client(serve(record).url, key_file=key_file) as client:
        hung = hang_reads()
        key_file.write_text("hf_new")
        for _ in range(3):
            in_thread(client.leader, "a").result(TIMEOUT)
        assert keys == ["Bearer hf_old"] * 3
        assert until(lambda: hung) == [key_file]
        assert caplog.text.count("on a local disk") == 1
        gate.set()
        while keys[-1] != "Bearer hf_new":
            client.leader("a")


def test_a_client_that_only_renews_is_warned_of_a_hung_read(serve, url, name, clock, key_file, hang_reads, caplog):
    gateway = serve(lambda request: request.forward(url))
    with holdfast.Client(gateway.url, key_file=key_file, ttl=600, timeout=600) as client, client.lock(name) as lock:
        hang_reads()
        for _ in range(2):
            clock.advance(300)
            until(lambda: lock.remaining() > 300)
        assert caplog.text.count("on a local disk") == 1


@pytest.fixture
def key_file(tmp_path):
    (tmp_path / "key").write_text("hf_old")
    return tmp_path / "key"


def accept_only(key, status=401, code="unauthenticated"):
    def respond(request):
        if request.headers["Authorization"] == f"Bearer {key}":
            request.succeed()
        else:
            request.reject(status, code)

    return respond


@pytest.mark.parametrize("denial", [(401, "unauthenticated"), (403, "forbidden")])
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_denial_is_not_final_while_a_newer_key_is_being_read(serve, clock, key_file, hang_reads, gate, denial, nodes):
    stubs = [serve(accept_only("hf_new", *denial)) for _ in range(nodes)]
    with holdfast.Client([stub.url for stub in stubs], key_file=key_file) as client:
        hang_reads()
        key_file.write_text("hf_new")
        call = in_thread(client.leader, "a")
        until(lambda: call.done() or sum(len(stub.methods) for stub in stubs) > nodes)
        gate.set()
        assert call.result(TIMEOUT) is None


async def test_a_slow_read_that_began_before_the_rotation_does_not_confirm_a_denial(
    serve, clock, key_file, monkeypatch, gate
):
    read_bytes = Path.read_bytes

    def read_slowly(path):
        content = read_bytes(path)
        key_file.write_text("hf_new")
        gate.wait()
        return content

    read_since = _Reader.read_since
    monkeypatch.setattr(_Reader, "read_since", lambda *args, **options: gate.set() or read_since(*args, **options))
    monkeypatch.setattr("holdfast._settings.credential_reader.CLOCK_CHECK_INTERVAL", 0.05)
    async with holdfast.AsyncClient(serve(accept_only("hf_new")).url, key_file=key_file) as client:
        monkeypatch.setattr(Path, "read_bytes", read_slowly)
        assert await client.leader("a") is None


def test_while_a_read_hangs_a_denied_call_is_retried_until_its_deadline(serve, clock, key_file, hang_reads):
    node = serve(accept_only("hf_new"))
    with holdfast.Client(node.url, key_file=key_file, timeout=10) as client:
        hang_reads()
        denied = in_thread(client.leader, "a")
        until(lambda: len(node.methods) > 1)
        clock.advance(11)
        assert isinstance(denied.exception(TIMEOUT), holdfast.AccessDenied)

        sent = len(node.methods)
        overruled = in_thread(client.leader, "a")
        until(lambda: len(node.methods) > sent)
        node.respond = accept_only("hf_old")
        assert overruled.result(TIMEOUT) is None


@pytest.mark.release
def test_the_end_of_a_drain_tells_the_run_to_stop(url, name, tmp_path, monkeypatch, hang_reads):
    (tmp_path / "headers").write_text("X-Team: billing")
    monkeypatch.setenv("HOLDFAST_HEADERS_FILE", str(tmp_path / "headers"))
    started = threading.Event()

    def work(lock):
        started.set()
        lock.lost.wait()

    due = datetime.now(UTC) - timedelta(minutes=1)
    client = holdfast.Client(url, ttl=600, timeout=600)
    client.schedule(name, f"{due.minute} {due.hour} * * *", work, catch_up=3600, drain=0.1)
    assert started.wait(TIMEOUT)
    hung = hang_reads()
    until(lambda: hung)
    in_thread(client.close).result(TIMEOUT)


@pytest.mark.release
def test_new_connections_use_the_previous_cas(secure_node, hang_reads):
    client = holdfast.Client(secure_node.url, key=secure_node.key, ca_file=secure_node.ca_file, timeout=600)
    # The connection of this grant is reserved for its renewals.
    with client, client.lock("billing/hung"):
        hung = hang_reads()
        assert in_thread(client.inspect, "billing/hung").result(TIMEOUT).holder_count == 1
        assert until(lambda: hung) == [secure_node.ca_file]
