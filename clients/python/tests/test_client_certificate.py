"""How a client certificate gets into the TLS context. The connection cases of the conformance suite present it."""

import shutil
import ssl
import tempfile

import pytest

import holdfast
from holdfast._settings.files import Source
from holdfast._settings.tls import TlsFiles
from support.nodes import run_cli


@pytest.fixture(scope="module")
def issued(tmp_path_factory):
    directory = tmp_path_factory.mktemp("issued")
    run_cli("tls", "ca", "--dir", directory)
    run_cli("tls", "cert", "client", "--host", "127.0.0.1", "--dir", directory)
    return directory


@pytest.fixture
def pair(issued, tmp_path):
    shutil.copytree(issued, tmp_path, dirs_exist_ok=True)
    return tmp_path / "client.pem", tmp_path / "client.key"


def follow(*paths):
    return TlsFiles(authorities=None, client_certificate=[Source.open("a setting", path) for path in paths])


def test_ordinary_files_need_no_writable_directory(pair, tmp_path, monkeypatch):
    joined = tmp_path / "joined.pem"
    joined.write_text("".join(path.read_text() for path in pair), newline="\r\n")
    monkeypatch.setattr(tempfile, "mkdtemp", lambda *_: pytest.fail("a file was copied"))
    follow(*pair).context()
    follow(joined).context()


@pytest.mark.parametrize("line_end", [b"\n\n", b"\r\n\r\n", b"\r\r\n"])
def test_files_with_an_empty_line_after_each_line_are_accepted(pair, tmp_path, line_end):
    ca_file = tmp_path / "ca.pem"
    for path in (ca_file, *pair):
        path.write_bytes(path.read_bytes().replace(b"\n", line_end))
    certificate = [Source.open("a setting", path) for path in pair]
    files = TlsFiles(authorities=Source.open("a setting", ca_file), client_certificate=certificate)
    assert len(files.context().get_ca_certs()) == 1


@pytest.mark.parametrize("option", ["ca_file", "client_cert_file"])
def test_the_error_for_a_der_certificate_names_the_conversion(issued, tmp_path, option):
    path = tmp_path / "ca.crt"
    path.write_bytes(ssl.PEM_cert_to_DER_cert((issued / "ca.pem").read_text()))
    with pytest.raises(ValueError, match=f"in {option} .* is a DER certificate.*openssl x509 -inform der -in FILE"):
        holdfast.Client("https://127.0.0.1:1", **{option: path})


def test_a_key_that_is_removed_before_the_first_connection_stays_in_use(pair, caplog):
    certificate, key = pair
    files = follow(certificate, key)
    key.unlink()
    files.context()
    assert "stays in use" in caplog.text


def test_a_context_is_discarded_if_a_file_changes_while_it_is_loaded(pair, monkeypatch):
    certificate, key = pair
    files = follow(certificate, key)
    monkeypatch.setattr(ssl.SSLContext, "load_cert_chain", lambda *_, **__: certificate.write_text(""))
    with pytest.raises(OSError, match="changed while"):
        files.context()


@pytest.mark.parametrize(("on", "off"), [("True", "FALSE"), ("yes", "no"), ("1", "0")])
def test_the_opt_in_has_the_spellings_of_other_boolean_variables(monkeypatch, caplog, on, off):
    monkeypatch.setenv("HOLDFAST_CLIENT_CERT_FILE", "missing.pem")
    monkeypatch.setenv("HOLDFAST_PRESENT_CLIENT_CERT", on)
    with pytest.raises(ValueError, match="cannot read"):
        holdfast.Client("https://127.0.0.1:1")
    monkeypatch.setenv("HOLDFAST_PRESENT_CLIENT_CERT", off)
    holdfast.Client("https://127.0.0.1:1")
    assert caplog.text == ""


def test_a_demand_for_a_certificate_names_the_opt_in(serve, clock):
    gateway = serve(lambda request: request.respond(400, b"No required SSL certificate was sent"))
    client = holdfast.Client(gateway.url, timeout=0)
    with client, pytest.raises(holdfast.Unavailable, match="HOLDFAST_PRESENT_CLIENT_CERT"):
        client.leader("a")
