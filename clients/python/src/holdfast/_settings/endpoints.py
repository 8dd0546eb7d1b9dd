"""The addresses of the nodes or gateways, from the options of a client or else from HOLDFAST_ENDPOINTS."""

import ipaddress
import re
from collections.abc import Iterable
from dataclasses import dataclass, field

from .environment import chosen_ca_file, read_variable
from .files import FilePath

_ENDPOINT = re.compile(
    r"""
    (?: (?P<scheme> https? ) :// )?
    (?P<host> [\w-]+ (?: \.[\w-]+ )* \.?  # a name or an IPv4 address
            | \[ [\da-f:.]+ \] )          # an IPv6 address
    (?: : (?P<port> \d{1,5} ) )?
    (?P<prefix> (?: / (?! \.\.? (?: / | $ ) ) [\w.~%:+-]+ )* )  # no segment is . or ..
    /?
    """,
    re.ASCII | re.IGNORECASE | re.VERBOSE,
)
_DEFAULT_PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True)
class Endpoint:
    scheme: str
    host: str
    port: int
    # A gateway's path prefix, such as "/locks".
    prefix: str = ""
    # Whether the application has written the scheme.
    has_scheme: bool = field(default=True, compare=False)

    @property
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def is_loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost" or self.host.endswith(".localhost")

    def __str__(self) -> str:
        return f"{self.scheme}://{self.authority}{self.prefix}"


def parse_endpoints(endpoints: str | Iterable[str] | None, *, ca_file: FilePath | None = None) -> list[Endpoint]:
    """Parses URLs that are separated by commas, semicolons or whitespace, as the CLI does."""
    if endpoints is None:
        endpoints = read_variable("HOLDFAST_ENDPOINTS") or ""
    text = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
    if "@" in text:
        raise ValueError("an endpoint cannot have a user name or password; pass a key, or set HOLDFAST_KEY")
    entries = re.findall(r"[^\s,;]+", text)
    if not entries:
        raise ValueError("no endpoints: pass URLs such as ['http://10.0.0.1:7100'], or set HOLDFAST_ENDPOINTS")
    # An entry without a scheme uses TLS if another entry or a CA file shows that the cluster does.
    default_scheme = "https" if "https://" in text.lower() or chosen_ca_file(ca_file) else "http"
    return list(dict.fromkeys(_parse_endpoint(entry, default_scheme) for entry in entries))


def _parse_endpoint(entry: str, default_scheme: str) -> Endpoint:
    match = _ENDPOINT.fullmatch(entry)
    # An address with neither a scheme nor a port is more likely a fragment of a mistyped list than a node on port 80.
    if match and (match["scheme"] or match["port"]):
        scheme = (match["scheme"] or default_scheme).lower()
        port = int(match["port"] or _DEFAULT_PORTS[scheme])
        if match["prefix"].endswith("/v1"):
            raise ValueError(f"invalid endpoint {entry[:80]!r}: remove /v1, which the client adds itself")
        if 0 < port < 65_536:
            return Endpoint(
                scheme, match["host"].strip("[]").lower(), port, match["prefix"], has_scheme=bool(match["scheme"])
            )
    raise ValueError(f"invalid endpoint {entry[:80]!r}: write a URL like http://10.0.0.1:7100 or https://host/locks")
