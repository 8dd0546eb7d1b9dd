"""A credential file whose reads hang, as on a lost network mount, blocks no call and occupies one thread."""

import threading
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest

import holdfast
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
        monkeypatch.setattr("holdfast._credential_reader.CLOCK_CHECK_INTERVAL", 0.05)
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


@pytest.mark.release
def test_the_end_of_a_drain_tells_the_run_to_stop(url, name, tmp_path, monkeypatch, hang_reads):
    (tmp_path / "headers").write_text("X-Team: billing")
    monkeypatch.setenv("HOLDFAST_HEADERS_FILE", str(tmp_path / "headers"))
    started = threading.Event()

    def work(lock):
        started.set()
        lock.lost.wait()

    due = datetime.now(timezone.utc) - timedelta(minutes=1)
    client = holdfast.Client(url, ttl=600, timeout=600)
    client.schedule(name, f"{due.minute} {due.hour} * * *", work, catch_up=3600, drain=0.1)
    assert started.wait(TIMEOUT)
    hung = hang_reads()
    until(lambda: hung)
    in_thread(client.close).result(TIMEOUT)


@pytest.mark.release
def test_new_connections_use_the_previous_cas(secure_node, hang_reads):
    with holdfast.Client(secure_node.url, key=secure_node.key, ca_file=secure_node.ca_file, timeout=600) as client:
        # The connection of this grant is reserved for its renewals.
        client.acquire("billing/hung")
        hung = hang_reads()
        assert in_thread(client.inspect, "billing/hung").result(TIMEOUT).holder_count == 1
        assert until(lambda: hung) == [secure_node.ca_file]
