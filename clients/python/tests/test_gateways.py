"""Extra headers, rate limits, and gateways that change paths."""

import threading
import time
import traceback
from email.utils import formatdate
from urllib.parse import urlsplit

import pytest

import holdfast
from holdfast._calls.call import _pause
from support.waiting import TIMEOUT, in_thread, until


@pytest.mark.parametrize(
    ("headers", "expected"), [(None, "from: variable"), ({"x-gateway-key": "from: option"}, "from: option")]
)
def test_every_call_has_the_headers_of_the_option_or_else_of_the_variable(
    serve, url, name, clock, monkeypatch, headers, expected
):
    monkeypatch.setenv("HOLDFAST_HEADERS", "X-Other: 1\r\nX-Gateway-Key: from: variable\n")
    seen = set()

    def record(request):
        seen.add((urlsplit(request.path).path.split("/")[-1], request.headers["X-Gateway-Key"]))
        request.forward(url)

    with holdfast.Client(serve(record).url, headers=headers, ttl=600, timeout=600) as client, client.lock(name) as lock:
        clock.advance(300)
        until(lambda: lock.remaining() > 300)
        client.inspect(name)
        until(lambda: ("notices", expected) in seen)
    assert seen == {(call, expected) for call in ("acquire", "renew", "notices", name, "release")}


@pytest.mark.parametrize(
    ("headers", "message"),
    [
        ({"X secret": "secret"}, "must be an HTTP token"),
        ({"X\n": "secret"}, "must be an HTTP token"),
        ({"HOST": "secret"}, "sets HOST itself"),
        ({"Holdfast-Cluster": "secret"}, "sets Holdfast-Cluster itself"),
        ({"Authorization": "secret"}, "sets Authorization itself"),
        ({"X": "secret\r\nX: 1"}, "value of X must be ASCII without control characters"),
        ({"X": "secret\n"}, "value of X must be ASCII without control characters"),
        ({"X": "secret\x7f"}, "value of X must be ASCII without control characters"),
        ({"X": b"secret"}, "mapping"),
        ({"X": "secret", "x": "secret"}, "twice"),
        (None, "'Name: value'"),
    ],
)
def test_invalid_headers_are_rejected_and_no_error_contains_a_value(monkeypatch, headers, message):
    monkeypatch.setenv("HOLDFAST_HEADERS", "secret")
    with pytest.raises((TypeError, ValueError), match=message) as failure:
        holdfast.Client("localhost:1", key="hf_key", headers=headers)
    assert "secret" not in str(failure.value)


def headers_sent(serve, **options):
    seen = []

    def record(request):
        seen.append(request.headers)
        request.succeed()

    with holdfast.Client(serve(record).url, **options) as client:
        client.leader("a")
    return seen[0]


def test_a_client_without_a_key_can_send_its_own_authorization(serve):
    assert headers_sent(serve, headers={"Authorization": "secret"})["Authorization"] == "secret"


def test_headers_come_from_a_file_unless_the_option_is_given(serve, tmp_path, monkeypatch):
    file = tmp_path / "headers"
    file.write_text("X-Other: 1\r\n\nX-Gateway-Key: from: file\n")
    monkeypatch.setenv("HOLDFAST_HEADERS_FILE", str(file))
    monkeypatch.setenv("HOLDFAST_HEADERS", "")
    assert headers_sent(serve)["X-Gateway-Key"] == "from: file"
    assert "X-Gateway-Key" not in headers_sent(serve, headers={})


@pytest.mark.parametrize(
    ("content", "variable", "message"),
    [
        ("X: secret", "Y: secret", "not both"),
        (None, "", "cannot read the file in HOLDFAST_HEADERS_FILE: No such file"),
        ("\n", "", "contains no header"),
        ("secret", "", "HOLDFAST_HEADERS_FILE must have one header in each line"),
        ("Host: secret", "", "HOLDFAST_HEADERS_FILE.*sets Host itself"),
    ],
)
def test_an_invalid_file_is_rejected_without_its_name_or_content(tmp_path, monkeypatch, content, variable, message):
    file = tmp_path / "secret"
    if content is not None:
        file.write_text(content)
    monkeypatch.setenv("HOLDFAST_HEADERS_FILE", str(file))
    monkeypatch.setenv("HOLDFAST_HEADERS", variable)
    with pytest.raises(ValueError, match=message) as failure:
        holdfast.Client("localhost:1")
    assert "secret" not in "".join(traceback.format_exception(failure.value))


def test_the_error_names_a_proxy_that_decodes_the_slash_in_a_name(serve, url):
    def decode(request):
        request.path = request.path.replace("%2F", "/")
        request.forward(url)

    client = holdfast.Client(serve(decode).url, timeout=600)
    with client, pytest.raises(holdfast.HoldfastError, match=r"^not_found.*proxy or gateway may have decoded the %2F"):
        client.acquire("a/b")


@pytest.mark.parametrize(
    ("retry_after", "seconds"),
    [
        ("3", 3),
        (formatdate(1007, usegmt=True), 7),
        ("86400", 30),
        ("0", 0.25),
        ("", 0.25),
        ("soon", 0.25),
        ("-1", 0.25),
        ("²", 0.25),
    ],
)
def test_retry_after_is_read_as_seconds_or_as_a_date_within_limits(monkeypatch, retry_after, seconds):
    monkeypatch.setattr(time, "time", lambda: 1000)
    assert _pause(retry_after) == seconds


def test_a_withdrawal_gets_one_attempt_during_the_pause_that_a_gateway_has_asked_for(serve, clock, monkeypatch):
    gateway = serve(lambda request: request.respond(429, headers={"Retry-After": "30"}))
    client = holdfast.Client(gateway.url, timeout=600)
    began = holdfast.now()
    pauses = threading.Semaphore(0)
    may_continue = threading.Event()

    def sleep(cancellation, duration):
        if duration >= 30:
            pauses.release()
            until(lambda: cancellation.is_canceled or may_continue.is_set())

    monkeypatch.setattr("holdfast._base.cancellation.Cancellation.sleep", sleep)
    acquiring = in_thread(client.acquire, "a")
    assert pauses.acquire(timeout=TIMEOUT)
    closing = in_thread(client.close)
    assert pauses.acquire(timeout=TIMEOUT)
    assert gateway.methods == ["POST", "DELETE"]
    assert holdfast.now() == began

    gateway.respond = lambda request: request.respond(204)
    clock.advance(31)
    may_continue.set()
    closing.result()
    assert isinstance(acquiring.exception(), holdfast.ClientClosed)
