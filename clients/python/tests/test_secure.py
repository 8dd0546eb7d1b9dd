"""TLS, access keys and denials."""

import ssl

import pytest

import holdfast
from holdfast._settings.tls import TlsFiles
from support.processes import free_port
from support.stubs import Request
from support.waiting import until

UNKNOWN_KEY = f"hf_{'0' * 12}_{'0' * 64}"


def deny(request):
    request.reject(401, "unauthenticated")


def test_a_denied_call_is_retried_only_if_its_key_was_rotated_meanwhile(serve, clock, tmp_path):
    key_file = tmp_path / "key"
    key_file.write_text("hf_old")
    keys = []

    def rotate_and_deny(request):
        keys.append(request.headers["Authorization"])
        key_file.write_text("hf_new")
        deny(request)

    client = holdfast.Client(serve(rotate_and_deny).url, key_file=key_file)
    with client, pytest.raises(holdfast.AccessDenied, match=r"^unauthenticated"):
        client.leader("a")
    assert keys == ["Bearer hf_old", "Bearer hf_new"]


def test_one_node_with_an_old_access_file_does_not_fail_a_call(serve, clock, in_order):
    urls = [serve(respond).url for respond in (deny, Request.succeed, Request.succeed)]
    with holdfast.Client(urls, key="hf_secret", timeout=3600) as client:
        assert client.leader("a") is None


def test_a_key_that_most_nodes_deny_is_not_tried_at_the_others(serve, clock, in_order):
    urls = [serve(respond).url for respond in (deny, deny, Request.succeed)]
    client = holdfast.Client(urls, key="hf_secret", timeout=3600)
    with client, pytest.raises(holdfast.AccessDenied, match=r"^unauthenticated"):
        client.leader("a")


def test_a_denial_ends_the_call_without_a_wait_if_the_other_node_is_down(serve, clock, in_order):
    client = holdfast.Client([serve(deny).url, f"127.0.0.1:{free_port()}"], key="hf_secret", timeout=3600)
    with client, pytest.raises(holdfast.AccessDenied, match=r"^unauthenticated"):
        client.leader("a")


def test_a_campaign_outlasts_a_denial_only_with_retry_denied_even_with_a_key_file(serve, clock, tmp_path):
    key_file = tmp_path / "key"
    key_file.write_text("hf_key")
    node = serve(lambda request: request.reject(403, "forbidden"))
    codes = []

    def on_error(error):
        codes.append(error.code)
        if len(codes) == 2:
            client.close()

    with holdfast.Client(node.url, key_file=key_file, timeout=600) as client:
        with pytest.raises(holdfast.AccessDenied, match=r"^forbidden"):
            client.lead("a", print, on_error=on_error)
        assert codes == []
        assert client.lead("a", print, on_error=on_error, retry_denied=True) is None
    assert codes == ["forbidden", "forbidden"]


def test_the_cas_of_the_system_keep_all_checks_of_this_python():
    default = ssl.create_default_context().verify_flags
    assert default in TlsFiles(authorities=None, client_certificate=[]).context().verify_flags


@pytest.mark.release
def test_the_client_uses_the_variables_of_the_cli_and_reports_each_denial(secure_node, monkeypatch, caplog):
    for variable, value in secure_node.environment.items():
        monkeypatch.setenv(variable, value)
    monkeypatch.setenv("HOLDFAST_KEY_FILE", "")
    with holdfast.Client() as client:
        with client.lock("billing/a") as lock:
            assert next(client.observe("billing/a")).token == lock.token
        with pytest.raises(holdfast.AccessDenied, match=r"^forbidden") as acquire_denial:
            client.acquire("payroll")
        with pytest.raises(holdfast.AccessDenied, match=r"^forbidden") as lead_denial:
            client.lead("payroll", print)
    with holdfast.Client(key=UNKNOWN_KEY) as client, pytest.raises(holdfast.AccessDenied, match=r"^unauthenticated"):
        next(client.observe("billing/a"))
    assert secure_node.key not in f"{acquire_denial.value} {lead_denial.value} {caplog.text}"


@pytest.mark.release
def test_a_lock_outlasts_a_key_that_is_denied_until_its_file_is_rotated(secure_node, clock, tmp_path, caplog):
    key_file = tmp_path / "key"

    def set_key(key):
        replacement = tmp_path / "next"
        replacement.write_text(f"{key}\n")
        replacement.replace(key_file)

    set_key(secure_node.key)
    clock.start()
    client = holdfast.Client(secure_node.url, key_file=key_file, ca_file=secure_node.ca_file, ttl=600)
    with client, client.lock("billing/rotated") as lock:
        set_key(UNKNOWN_KEY)
        clock.advance(300)
        until(lambda: "could not renew lock 'billing/rotated': unauthenticated" in caplog.text)
        set_key(secure_node.key)
        until(lambda: lock.remaining() > 300)


@pytest.mark.parametrize("is_variable", [False, True])
def test_with_a_ca_file_an_endpoint_without_a_scheme_uses_tls(secure_node, monkeypatch, is_variable):
    if is_variable:
        monkeypatch.setenv("HOLDFAST_CA_FILE", str(secure_node.ca_file))
    address = secure_node.url.removeprefix("https://")
    with holdfast.Client(address, key=secure_node.key, ca_file=None if is_variable else secure_node.ca_file) as client:
        assert client.leader("billing/scheme") is None
