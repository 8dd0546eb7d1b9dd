"""The credentials of a client, from its options or else from the HOLDFAST_* variables.

No error message contains a key or the value of a header.
"""

import functools
import re
import ssl
from collections.abc import Iterable, Mapping

from .._errors import logger
from .endpoints import Endpoint
from .environment import chosen_ca_file, read_variable
from .files import FilePath, Reloading, Source
from .tls import TlsFiles

_KEY = re.compile(r"\A(?:hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)\Z", re.ASCII)
_CUT_OFF_KEY = re.compile(r"hf_[0-9a-f]{1,12}(?:_[0-9a-f]{0,63})?")
_KEY_DESCRIPTION = "one access key (hf_...) or one JWT"
_HEADER_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_OWN_HEADER = re.compile(r"host|content-(length|type)|connection|upgrade|(transfer|accept)-encoding|holdfast-.*", re.I)


class Credentials:
    """The access key, extra headers and TLS files. Files are read for each use, because they may be rotated."""

    def __init__(
        self,
        endpoints: list[Endpoint],
        *,
        key: str | None,
        key_file: FilePath | None,
        ca_file: FilePath | None,
        client_cert_file: FilePath | None,
        client_key_file: FilePath | None,
        headers: Mapping[str, str] | None,
    ) -> None:
        self._key = _follow_key(key, key_file)
        self._headers = _follow_headers(headers, has_key=self._key is not None)
        self.initial_headers = self.headers()
        if self.initial_headers:
            _reject_implicit_clear_text(endpoints, secret="the access key" if self._key else "the extra headers")
        self.has_header_files = isinstance(self._key, Reloading) or isinstance(self._headers, Reloading)
        ca_file = chosen_ca_file(ca_file)
        authorities = Source.open("ca_file (HOLDFAST_CA_FILE)", ca_file) if ca_file else None
        client_certificate = _open_client_certificate(endpoints, client_cert_file, client_key_file)
        self._tls = TlsFiles(authorities=authorities, client_certificate=client_certificate)
        self.has_tls_files = authorities is not None or bool(client_certificate)

    def headers(self) -> dict[str, str]:
        headers = self._headers.read() if isinstance(self._headers, Reloading) else self._headers
        key = self._key.read() if isinstance(self._key, Reloading) else self._key
        return headers | ({"Authorization": f"Bearer {key}"} if key else {})

    def tls_context(self) -> ssl.SSLContext:
        return self._tls.context()


def _reject_implicit_clear_text(endpoints: list[Endpoint], *, secret: str) -> None:
    for endpoint in endpoints:
        if endpoint.scheme == "http" and not endpoint.has_scheme and not endpoint.is_loopback():
            address = endpoint.authority + endpoint.prefix
            raise ValueError(
                f'the endpoint "{address}" has no scheme, and {secret} would be sent in clear text: '
                f"write https://{address}, or http://{address} on a trusted network"
            )


def _follow_key(key: str | None, path: FilePath | None) -> Reloading[str] | str | None:
    if key is None and path is None:
        key = read_variable("HOLDFAST_KEY")
        path = read_variable("HOLDFAST_KEY_FILE")
    if key and path:
        raise ValueError("give either key (HOLDFAST_KEY) or key_file (HOLDFAST_KEY_FILE), not both")
    if path:
        return Reloading([Source.open("key_file (HOLDFAST_KEY_FILE)", path)], _parse_key)
    if key and not _KEY.search(key.strip()):
        raise ValueError(f"key (HOLDFAST_KEY) must be {_KEY_DESCRIPTION}")
    return key.strip() if key else None


def _parse_key(sources: list[Source]) -> str:
    [source] = sources
    key = source.text.strip()
    if not _KEY.search(key):
        raise ValueError(f"{source} must contain {_KEY_DESCRIPTION}")
    if _CUT_OFF_KEY.fullmatch(key):
        raise ValueError(f"{source} ends in the middle of a key")
    return key


def _certificate_variables() -> tuple[str | None, str | None]:
    """These variables need an opt-in, because they may be meant for another program."""
    certificate = read_variable("HOLDFAST_CLIENT_CERT_FILE")
    key = read_variable("HOLDFAST_CLIENT_KEY_FILE")
    opt_in = (read_variable("HOLDFAST_PRESENT_CLIENT_CERT") or "").lower()
    if opt_in in ("true", "yes", "1"):
        return certificate, key
    if (certificate or key) and opt_in not in ("false", "no", "0"):
        logger.warning(
            "HOLDFAST_CLIENT_CERT_FILE and HOLDFAST_CLIENT_KEY_FILE are ignored: "
            "set HOLDFAST_PRESENT_CLIENT_CERT to true to use them, or to false to silence this warning"
        )
    return None, None


def _open_client_certificate(
    endpoints: list[Endpoint], certificate: FilePath | None, key: FilePath | None
) -> list[Source]:
    certificate_option = "client_cert_file (HOLDFAST_CLIENT_CERT_FILE)"
    key_option = "client_key_file (HOLDFAST_CLIENT_KEY_FILE)"
    has_option = certificate is not None or key is not None
    if not has_option:
        certificate, key = _certificate_variables()

    def report(problem: str) -> None:
        if has_option:
            raise ValueError(problem)
        logger.warning("%s", problem)

    if not certificate:
        if key:
            report(f"{key_option} has no effect, because {certificate_option} is not set")
        return []
    if all(endpoint.scheme == "http" for endpoint in endpoints):
        report(f"{certificate_option} has no effect, because no endpoint starts with https://")
        return []
    sources = [Source.open(certificate_option, certificate)]
    if key:
        # The path may be a misplaced key in base64.
        sources.append(Source.open(key_option, key, hides_path=True))
    return sources


def _follow_headers(given: Mapping[str, str] | None, *, has_key: bool) -> Reloading[dict[str, str]] | dict[str, str]:
    if given is not None:
        if not isinstance(given, Mapping) or not all(isinstance(each, str) for pair in given.items() for each in pair):
            raise TypeError("headers must be a mapping from names to strings")
        return _check_headers(given.items(), "headers", has_key=has_key)
    text = read_variable("HOLDFAST_HEADERS")
    path = read_variable("HOLDFAST_HEADERS_FILE")
    if path is None:
        return _parse_headers(text or "", "HOLDFAST_HEADERS", has_key=has_key)
    if text is not None:
        raise ValueError("set either HOLDFAST_HEADERS or HOLDFAST_HEADERS_FILE, not both")
    # The path may be a misplaced header.
    source = Source.open("HOLDFAST_HEADERS_FILE", path, hides_path=True)
    return Reloading([source], functools.partial(_parse_headers_file, has_key=has_key))


def _parse_headers_file(sources: list[Source], *, has_key: bool) -> dict[str, str]:
    [source] = sources
    headers = _parse_headers(source.text, str(source), has_key=has_key)
    if not headers:
        raise ValueError(f"{source} contains no header")
    return headers


def _parse_headers(text: str, option: str, *, has_key: bool) -> dict[str, str]:
    pairs = []
    for line in map(str.strip, re.split(r"[\r\n]", text)):
        if not line or line.startswith("#"):
            continue
        name, colon, value = line.partition(":")
        if not colon:
            raise ValueError(f"{option} must have one header in each line, as 'Name: value'")
        pairs.append((name, value.strip()))
    return _check_headers(pairs, option, has_key=has_key)


def _check_headers(pairs: Iterable[tuple[str, str]], option: str, *, has_key: bool) -> dict[str, str]:
    """An invalid name is not quoted either, because it may be a misplaced value."""
    headers: dict[str, str] = {}
    for name, value in pairs:
        if not _HEADER_NAME.fullmatch(name):
            raise ValueError(f"{option}: a name must be an HTTP token, such as X-Gateway-Key")
        if _OWN_HEADER.fullmatch(name) or (has_key and name.lower() == "authorization"):
            raise ValueError(f"{option}: the client sets {name} itself")
        if not (value.isascii() and value.isprintable()):
            raise ValueError(f"{option}: the value of {name} must be ASCII without control characters")
        if name.title() in headers:
            raise ValueError(f"{option}: {name} is given twice")
        headers[name.title()] = value.strip()
    return headers
