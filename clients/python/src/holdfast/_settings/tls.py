"""Builds the TLS context from PEM files.

OpenSSL checks one certificate at a time, because it silently skips what it cannot read in a whole file.
"""

import contextlib
import functools
import os
import re
import ssl
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from .._base.forks import delaying_forks
from .files import Reloading, Source

_SHARED_MEMORY = "/dev/shm"
# It also matches a marker outside a well-formed block, which then fails to load.
_CERTIFICATE = re.compile(r"(?m)^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----|CERTIFICATE-----")
_PEM_BLOCK = re.compile(rb"(?s)-----BEGIN .*?-----END ")
_EMPTY_LINES = re.compile(rb"(?>\r\n|\r|\n)(?:[ \t]*(?>\r\n|\r|\n))+")
_ENCRYPTED_KEY = re.compile(r"BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED")
_BLOCK_RULE = "with BEGIN and END on lines of their own, without indentation or a byte order mark"


@dataclass(frozen=True)
class _ClientCertificate:
    chain: Source
    key: Source

    def load_into(self, context: ssl.SSLContext) -> None:
        with _as_file(self.chain) as chain, _as_file(self.key) as key:
            # Without a password, OpenSSL would prompt for one if an encrypted key has just replaced this one.
            context.load_cert_chain(chain, key, password="")


class TlsFiles:
    def __init__(self, *, authorities: Source | None, client_certificate: list[Source]) -> None:
        """`client_certificate` has no file, one with the certificate and its key, or one with each."""
        self._authorities = Reloading([authorities], _parse_authorities) if authorities else None
        self._certificate = Reloading(client_certificate, _parse_client_certificate) if client_certificate else None

    @delaying_forks()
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
        context = ssl.create_default_context(cadata=authorities)
        # The strict profile, which is the default, rejects private CAs that the nodes and the other clients accept.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    # The nodes also trust an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if certificate:
        certificate.load_into(context)
    return context


def _parse_authorities(sources: list[Source]) -> str:
    [source] = sources
    return _certificates_in(_without_empty_lines(source))


def _parse_client_certificate(sources: list[Source]) -> _ClientCertificate:
    chain = _without_empty_lines(sources[0])
    key = _without_empty_lines(sources[-1])
    _certificates_in(chain)
    if _ENCRYPTED_KEY.search(key.text):
        raise ValueError(f"{key} has an encrypted private key; decrypt it with `openssl pkey`")
    certificate = _ClientCertificate(chain, key)
    try:
        certificate.load_into(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    except OSError as error:
        # OpenSSL reports a key of another type as one without a certificate.
        if re.search(r"mismatch|no certificate assigned", str(error)):
            raise ValueError(f"{key} has a private key that does not match the first certificate of {chain}") from None
        raise ValueError(
            f"cannot use {chain} with {key}, which must contain a private key in PEM {_BLOCK_RULE}: {error}"
        ) from None
    return certificate


def _without_empty_lines(source: Source) -> Source:
    """A double conversion of line endings leaves empty lines inside the blocks, which OpenSSL rejects."""
    content = _PEM_BLOCK.sub(lambda block: _EMPTY_LINES.sub(b"\n", block[0]), source.content)
    return source if content == source.content else replace(source, path=None, content=content)


def _is_der_certificate(source: Source) -> bool:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=source.content)
    except ssl.SSLError, ValueError:  # The latter is for an empty file.
        return False
    return True


@functools.lru_cache(maxsize=8)
def _certificates_in(source: Source) -> str:
    """Returns all certificates in the file, or raises ValueError."""
    if _is_der_certificate(source):
        raise ValueError(
            f"{source} is a DER certificate, which is a binary format: "
            "convert it to PEM with `openssl x509 -inform der -in FILE -out FILE.pem`"
        )
    blocks = _CERTIFICATE.findall(source.text)
    if not blocks:
        raise ValueError(f"{source} must contain PEM certificates")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for number, block in enumerate(blocks, 1):
        try:
            context.load_verify_locations(cadata=block)
        except ssl.SSLError, TypeError:  # The latter is for text that is not ASCII.
            raise ValueError(
                f"{source} has an unreadable certificate {number}: "
                f"it must be a complete CERTIFICATE block {_BLOCK_RULE}"
            ) from None
    return "\n".join(blocks)


@contextlib.contextmanager
def _as_file(source: Source) -> Iterator[Path]:
    """Yields a file with the content of the source, because `ssl` cannot load a key from memory.

    It prefers the original file, because a copy needs a writable directory and can outlive a killed process.
    """
    if source.path and _is_current(source):
        yield source.path
        if not _is_current(source):
            raise OSError("the client certificate changed while it was being loaded")
        return
    # Shared memory keeps the key off the disk, and is writable in a container with a read-only file system.
    parent = _SHARED_MEMORY if os.access(_SHARED_MEMORY, os.W_OK) else None
    with tempfile.TemporaryDirectory(dir=parent) as directory:
        path = Path(directory, "content.pem")
        path.write_bytes(source.content)
        yield path


def _is_current(source: Source) -> bool:
    try:
        return source.reread() == source
    except ValueError:
        return False
