"""Describes why an attempt has failed, and what to check in the settings of TLS or of a gateway.

A gateway's response is never quoted, because it may repeat a secret header.
"""

import re
import ssl
from collections.abc import Mapping

from .._connections.http import HttpResponse
from .._settings.endpoints import Endpoint

_CERTIFICATE_ADVICE = (
    "a gateway may require a valid client certificate; check client_cert_file or HOLDFAST_CLIENT_CERT_FILE, "
    "which is ignored unless HOLDFAST_PRESENT_CLIENT_CERT is true"
)
_CERTIFICATE_ALERT = re.compile(r"alert (?:[a-z ]*certificate|unknown ca|handshake failure)")
_CERTIFICATE_PAGE = re.compile(rb"(?:SSL|TLS|client) certificate", re.IGNORECASE)
# OpenSSL's X509_V_ERR codes for the dates of a certificate, and for its host name or IP address.
_DATE_ERRORS = (9, 10)
_NAME_ERRORS = (62, 64)


def describe_causes(causes: Mapping[Endpoint, str]) -> str:
    return "; ".join(f"{endpoint}: {cause}" for endpoint, cause in causes.items())


def describe_error(error: Exception) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        if error.verify_code in _NAME_ERRORS:
            return f"its certificate does not match its address: {error.verify_message}"
        if error.verify_code in _DATE_ERRORS:
            return f"its {error.verify_message}"
        return f"its certificate is not trusted: {error.verify_message}; check ca_file or HOLDFAST_CA_FILE"
    if isinstance(error, ssl.SSLError) and (alert := _CERTIFICATE_ALERT.search(str(error))):
        return f"the TLS handshake was rejected ({alert[0]}): {_CERTIFICATE_ADVICE}"
    return str(error)[:400] or type(error).__name__


def describe_foreign(reply: HttpResponse, endpoint: Endpoint, path: str) -> str:
    description = f"the response with status {reply.status} is not from a Holdfast node"
    if 400 <= reply.status < 500 and _CERTIFICATE_PAGE.search(reply.content):
        return f"{description}: {_CERTIFICATE_ADVICE}"
    if reply.status in (400, 404) and (suspicion := suspect_path(endpoint, path, verb="rejected")):
        return f"{description}: {suspicion}"
    return description


def suspect_path(endpoint: Endpoint, path: str, *, verb: str = "decoded") -> str:
    """Says what a gateway may have done to a path that was not found. Returns "" if the path gives no reason."""
    suspicions = []
    if endpoint.prefix:
        suspicions.append(f"the gateway may not serve and strip the path prefix {endpoint.prefix}")
    if "%2F" in path:
        suspicions.append(
            f"a proxy or gateway may have {verb} the %2F in the lock's name; make it pass paths on unchanged"
        )
    return ", or ".join(suspicions)


def describe_mismatch(kind: str, *, requested: str, received: object) -> str:
    return (
        f"the response is about {kind} {received!r} instead of {requested!r}: "
        "a gateway or proxy has probably changed the encoding of the path; make it pass paths on unchanged"
    )
