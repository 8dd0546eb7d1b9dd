"""The addresses and credentials of a client, from its options or else from the HOLDFAST_* variables.

No error message contains a key or the value of a header.
"""

import codecs
import functools
import os
import re
import ssl
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from ._errors import logger

FilePath = str | os.PathLike[str]

_ENDPOINT = re.compile(
    r"""
    (?: (?P<scheme> https? ) :// )?
    (?P<host> [\w-]+ (?: \.[\w-]+ )* \.?  # a name or an IPv4 address
            | \[ [\da-f:.]+ \] )          # an IPv6 address
    (?: : (?P<port> \d{1,5} ) )?
    /?
    """,
    re.ASCII | re.IGNORECASE | re.VERBOSE,
)
_DEFAULT_PORTS = {"http": 80, "https": 443}
_KEY = re.compile(r"\A(?:hf_\w+|[\w-]+\.[\w-]+\.[\w-]+)\Z", re.ASCII)
_KEY_DESCRIPTION = "one access key (hf_...) or one JWT"
_HEADER_NAME = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_OWN_HEADER = re.compile(r"host|content-(length|type)|connection|upgrade|(transfer|accept)-encoding|holdfast-.*", re.I)
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[\w\s+/=]+-----END CERTIFICATE-----", re.ASCII)


@dataclass(frozen=True)
class Endpoint:
    scheme: str
    host: str
    port: int

    @property
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __str__(self) -> str:
        return f"{self.scheme}://{self.authority}"


def parse_endpoints(endpoints: str | Iterable[str] | None) -> list[Endpoint]:
    """Parses URLs that are separated by commas, semicolons or whitespace, as the CLI does."""
    if endpoints is None:
        endpoints = _variable("HOLDFAST_ENDPOINTS") or ""
    text = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
    if "@" in text:
        raise ValueError("an endpoint cannot have a user name or password; pass a key, or set HOLDFAST_KEY")
    entries = re.findall(r"[^\s,;]+", text)
    if not entries:
        raise ValueError("no endpoints: pass URLs such as ['http://10.0.0.1:7100'], or set HOLDFAST_ENDPOINTS")
    # An entry without a scheme uses TLS if any other does, so that such a list never sends the key in clear text.
    default_scheme = "https" if "https://" in text.lower() else "http"
    return list(dict.fromkeys(_parse_endpoint(entry, default_scheme) for entry in entries))


def _parse_endpoint(entry: str, default_scheme: str) -> Endpoint:
    match = _ENDPOINT.fullmatch(entry)
    # An address with neither a scheme nor a port is more likely a fragment of a mistyped list than a node on port 80.
    if match and (match["scheme"] or match["port"]):
        scheme = (match["scheme"] or default_scheme).lower()
        port = int(match["port"] or _DEFAULT_PORTS[scheme])
        if 0 < port < 65_536:
            return Endpoint(scheme, match["host"].strip("[]").lower(), port)
    raise ValueError(f"invalid endpoint {entry[:80]!r}: write a scheme, host and port, like http://10.0.0.1:7100")


class Credentials:
    """The access key, extra headers and trusted CAs. Files are read for each use, because they may be rotated."""

    def __init__(
        self, *, key: str | None, key_file: FilePath | None, ca_file: FilePath | None, headers: Mapping[str, str] | None
    ) -> None:
        if key is None and key_file is None:
            key = _variable("HOLDFAST_KEY")
            key_file = _variable("HOLDFAST_KEY_FILE")
        if key and key_file:
            raise ValueError("give either key (HOLDFAST_KEY) or key_file (HOLDFAST_KEY_FILE), not both")
        if key and not _KEY.search(key.strip()):
            raise ValueError(f"key (HOLDFAST_KEY) must be {_KEY_DESCRIPTION}")
        ca_file = ca_file or _variable("HOLDFAST_CA_FILE")
        self._key = key.strip() if key else None
        self._key_file = _File("key_file (HOLDFAST_KEY_FILE)", key_file, _KEY, _KEY_DESCRIPTION) if key_file else None
        self._ca_file = (
            _File("ca_file (HOLDFAST_CA_FILE)", ca_file, _CERTIFICATE, "PEM certificates") if ca_file else None
        )
        self._headers = _extra_headers(headers, has_key=bool(key or key_file))

    def headers(self) -> dict[str, str]:
        key = self._key_file.read() if self._key_file else self._key
        return self._headers | ({"Authorization": f"Bearer {key}"} if key else {})

    def tls_context(self) -> ssl.SSLContext:
        return _tls_context(self._ca_file.read() if self._ca_file else None, ssl.SSLContext)


def _extra_headers(given: Mapping[str, str] | None, *, has_key: bool) -> dict[str, str]:
    """Validates the headers. An invalid name is not quoted either, because it may be a misplaced value."""
    option = "headers (HOLDFAST_HEADERS or HOLDFAST_HEADERS_FILE)"
    if given is None:
        pairs = _headers_from_environment()
    elif isinstance(given, Mapping) and all(isinstance(each, str) for pair in given.items() for each in pair):
        pairs = list(given.items())
    else:
        raise TypeError("headers must be a mapping from names to strings")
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


def _headers_from_environment() -> list[tuple[str, str]]:
    text = _variable("HOLDFAST_HEADERS")
    path = _variable("HOLDFAST_HEADERS_FILE")
    if path is None:
        return _parse_headers(text or "", source="HOLDFAST_HEADERS")
    if text is not None:
        raise ValueError("set either HOLDFAST_HEADERS or HOLDFAST_HEADERS_FILE, not both")
    source = "the file in HOLDFAST_HEADERS_FILE"
    try:
        pairs = _parse_headers(_read_text(Path(path)), source=source)
    except OSError as error:
        # The original error quotes the path, which may be a misplaced header.
        raise ValueError(f"cannot read {source}: {error.strerror}") from None
    if not pairs:
        raise ValueError(f"{source} contains no header")
    return pairs


def _parse_headers(text: str, *, source: str) -> list[tuple[str, str]]:
    pairs = []
    for line in text.split("\n"):
        name, colon, value = line.strip().partition(":")
        if colon:
            pairs.append((name, value))
        elif name:
            raise ValueError(f"{source} must have one header in each line, as 'Name: value'")
    return pairs


@functools.lru_cache(maxsize=8)
def _tls_context(certificates: str | None, _kind: type) -> ssl.SSLContext:
    """The class is part of the cache key, because gevent replaces it and cannot use an earlier context."""
    context = ssl.create_default_context(cadata=certificates)
    # The nodes also trust an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


class _File:
    """A credential in a file. While the file is missing or invalid, the last valid content stays in use."""

    def __init__(self, option: str, path: FilePath, form: re.Pattern[str], description: str) -> None:
        if re.search(r"hf_\w{40}|eyJ[\w-]+\.eyJ|-----BEGIN", os.fspath(path)):
            raise ValueError(f"{option} must be the name of a file, not its content")
        self._option = option
        self._form = form
        self._description = description
        self._path = Path(path).absolute()
        self._content = self._load()
        # A pipe, such as `<(command)`, can be read only once.
        self._is_reloadable = self._path.is_file()
        self._has_warned = False

    def read(self) -> str:
        try:
            if self._is_reloadable:
                self._content = self._load()
                self._has_warned = False
        except ValueError as error:
            if not self._has_warned:
                logger.warning("%s; its previous content stays in use", error)
            self._has_warned = True
        return self._content

    def _load(self) -> str:
        try:
            text = _read_text(self._path)
        except OSError as error:
            raise ValueError(f"{self._option}: cannot read {self._path}: {error.strerror}") from error
        found = self._form.findall(text.strip())
        if not found:
            raise ValueError(f"{self._option}: {self._path} must contain {self._description}")
        return "\n".join(found)


def _read_text(path: Path) -> str:
    data = path.read_bytes()
    # PowerShell writes UTF-16.
    return data.decode("utf-16" if data.startswith(codecs.BOM_UTF16_LE) else "utf-8-sig", errors="replace")


def _variable(name: str) -> str | None:
    # Docker Compose passes an unset variable as an empty string.
    return os.environ.get(name, "").strip() or None
