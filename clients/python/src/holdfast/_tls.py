"""Builds the TLS context from PEM files as people save and join them.

The blocks are rewritten in the strict form that OpenSSL needs, because it silently skips what it cannot read.
"""

import base64
import contextlib
import functools
import os
import re
import ssl
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from ._errors import logger
from ._files import Reloading, Source

_SHARED_MEMORY = "/dev/shm"
_LABEL = "(?:TRUSTED |X509 )?CERTIFICATE"
# It also matches a block that has lost one of its markers.
_CERTIFICATE = re.compile(
    rf"-----BEGIN (?P<label>{_LABEL})-----(?P<body>[^-]*)(?P<end>-----END {_LABEL}-----)?|END {_LABEL}(?! )"
)
_KEY = re.compile(r"-----BEGIN (?P<label>(?:RSA |EC )?PRIVATE KEY)-----(?P<body>[^-]*)-----END (?P=label)-----")
_ENCRYPTED_KEY = re.compile(r"BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED")


@dataclass(frozen=True)
class _ClientCertificate:
    chain: str
    key: str = field(repr=False)
    chain_source: Source
    key_source: Source

    def load_into(self, context: ssl.SSLContext) -> None:
        """Prefers the original files, because a copy needs a writable directory and can outlive a killed process."""
        if paths := self._usable_paths():
            # Without a password, OpenSSL would prompt for one if an encrypted key has just replaced this one.
            context.load_cert_chain(*paths, password="")
            if not self._usable_paths():
                raise OSError("the client certificate changed while it was being loaded")
        else:
            with _as_file(self.chain) as chain, _as_file(self.key) as key:
                context.load_cert_chain(chain, key)

    def _usable_paths(self) -> tuple[Path, Path] | None:
        """Returns None unless the files still have this chain and key, in the strict form."""
        chain = self.chain_source.path
        key = self.key_source.path
        joined = (self.chain + self.key, self.key + self.chain)
        if chain and key and _consists_of(chain, (self.chain, *joined)) and _consists_of(key, (self.key, *joined)):
            return chain, key
        return None


class TlsFiles:
    def __init__(self, *, authorities: Source | None, client_certificate: list[Source]) -> None:
        """`client_certificate` has no file, one with the certificate and its key, or one with each."""
        self._authorities = Reloading([authorities], _parse_authorities) if authorities else None
        self._certificate = Reloading(client_certificate, _parse_client_certificate) if client_certificate else None

    def context(self) -> ssl.SSLContext:
        """Returns the context for a new connection."""
        authorities = self._authorities.read() if self._authorities else None
        certificate = self._certificate.read() if self._certificate else None
        return _create_context(authorities, certificate, ssl.SSLContext)


@functools.lru_cache(maxsize=8)
def _create_context(authorities: str | None, certificate: _ClientCertificate | None, _kind: type) -> ssl.SSLContext:
    """The class is part of the cache key, because gevent replaces it and cannot use an earlier context."""
    if authorities is None:
        context = ssl.create_default_context()
    else:
        context = _trusting(authorities)
        # Since Python 3.13, the strict profile rejects private CAs that the nodes and the other clients accept.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    # The nodes also trust an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if certificate:
        certificate.load_into(context)
    return context


def _trusting(certificates: str) -> ssl.SSLContext:
    if not certificates:
        # With an empty `cadata`, `create_default_context` would load the system's CAs.
        return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if "BEGIN TRUSTED" not in certificates:
        return ssl.create_default_context(cadata=certificates)
    # `cadata` skips certificates with trust settings.
    with _as_file(certificates) as path:
        return ssl.create_default_context(cafile=path)


def _parse_authorities(sources: list[Source], is_reload: bool) -> str:
    """Returns the readable certificates. The others cause only a warning, because the client may not need them."""
    [source] = sources
    certificates = _certificates_in(source)
    if not any(certificates):
        problem = f"{source} has no readable certificate"
        if is_reload:
            raise ValueError(problem)
        logger.warning("%s, so no https:// endpoint is trusted until the file is replaced", problem)
        return ""
    *_, last = _CERTIFICATE.finditer(source.text)
    if is_reload and last["label"] and not last["end"]:
        raise ValueError(f"{source} ends in the middle of a certificate")
    for number, certificate in enumerate(certificates, 1):
        if certificate is None:
            logger.warning("%s has an unreadable certificate %d, which is skipped", str(source), number)
    return "".join(filter(None, certificates))


def _parse_client_certificate(sources: list[Source], _is_reload: bool) -> _ClientCertificate:
    source = sources[0]
    key_source = sources[-1]
    chain = _certificates_in(source)
    if None in chain:
        raise ValueError(f"{source} has an unreadable certificate {chain.index(None) + 1}")
    certificate = _ClientCertificate("".join(filter(None, chain)), _private_key_in(key_source), source, key_source)
    try:
        certificate.load_into(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    except OSError as error:
        # OpenSSL reports a key of another type as one without a certificate.
        if re.search(r"mismatch|no certificate assigned", str(error)):
            raise ValueError(
                f"{key_source} has a private key that does not match the first certificate of {source}"
            ) from None
        raise ValueError(f"cannot use {source} with the private key of {key_source}: {error}") from None
    return certificate


@functools.lru_cache(maxsize=8)
def _certificates_in(source: Source) -> tuple[str | None, ...]:
    """Returns None in place of each unreadable certificate. Raises ValueError if the text has no marker of one."""
    certificates = tuple(_read_certificate(block) for block in _CERTIFICATE.finditer(source.text))
    if not certificates:
        raise ValueError(f"{source} must contain PEM certificates")
    return certificates


def _read_certificate(block: re.Match[str]) -> str | None:
    if not block["end"]:
        return None
    try:
        certificate = _normalize(block)
        _trusting(certificate)
    except (ValueError, OSError):
        return None
    return certificate


def _private_key_in(source: Source) -> str:
    if _ENCRYPTED_KEY.search(source.text):
        raise ValueError(f"{source} has an encrypted private key; decrypt it with `openssl pkey`")
    if block := _KEY.search(source.text):
        with contextlib.suppress(ValueError):
            return _normalize(block)
    raise ValueError(f"{source} must contain a private key in PEM")


def _normalize(block: re.Match[str]) -> str:
    """Raises ValueError if the body is not base64."""
    body = "".join(block["body"].split())
    base64.b64decode(body, validate=True)
    lines = [f"-----BEGIN {block['label']}-----", *re.findall(".{1,64}", body), f"-----END {block['label']}-----"]
    return "\n".join(lines) + "\n"


def _consists_of(path: Path, alternatives: tuple[str, ...]) -> bool:
    try:
        content = path.read_bytes().replace(b"\r\n", b"\n").rstrip() + b"\n"
    except OSError:
        return False
    return any(content == text.encode() for text in alternatives)


@contextlib.contextmanager
def _as_file(text: str) -> Iterator[str]:
    """Yields a private temporary file, because `ssl` cannot load a key from memory."""
    # Shared memory keeps the key off the disk, and is writable in a container with a read-only file system.
    parent = _SHARED_MEMORY if os.access(_SHARED_MEMORY, os.W_OK) else None
    with tempfile.TemporaryDirectory(dir=parent) as directory:
        path = Path(directory, "content.pem")
        path.write_text(text, encoding="ascii")
        yield str(path)
