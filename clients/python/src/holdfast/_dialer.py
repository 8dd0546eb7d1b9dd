"""Resolves the name of one endpoint, chooses among its addresses, and opens a connection."""

import contextlib
import math
import socket
import threading
from typing import Any

from ._clock import now
from ._credential_reader import CredentialReader
from ._errors import logger
from ._handshakes import Handshake
from ._http import Connection
from ._settings import Endpoint


class Dialer:
    def __init__(self, endpoint: Endpoint, credentials: CredentialReader) -> None:
        self.endpoint = endpoint
        self._credentials = credentials
        self._mutex = threading.RLock()
        # The family of each address from the last successful lookup.
        self._families: dict[object, int] = {}
        self._lookup: threading.Thread | None = None
        # When each address of the host last failed.
        self._address_failures: dict[object, float] = {}

    def connect(self, handshake: Handshake) -> Connection:
        """Opens a connection, and prefers the address that has gone longest without a failure."""
        families = self._resolve(patience=handshake.patience / 4)
        with self._mutex:
            self._address_failures = {address: self._address_failures.get(address, -math.inf) for address in families}
            addresses = sorted(families, key=self._address_failures.__getitem__)
        failure = OSError("its name has no address")
        for address in addresses:
            handshake.address = address
            try:
                return Connection(self._open(families[address], address, handshake), self.endpoint, address)
            except OSError as error:
                self.avoid(address)
                failure = error
                if isinstance(error, TimeoutError):
                    break
        raise failure

    def avoid(self, address: object) -> None:
        with self._mutex:
            self._address_failures[address] = now()

    def _resolve(self, *, patience: float) -> dict[object, int]:
        """Returns the previous addresses if the lookup fails or is slow. A late result serves the next connection."""

        def look_up() -> None:
            try:
                found = socket.getaddrinfo(self.endpoint.host, self.endpoint.port, type=socket.SOCK_STREAM)
                self._families = {address: family for family, *_, address in found}
            except OSError as error:
                if not self._families:
                    raise
                logger.debug("the lookup of %s failed, so its last addresses stay in use: %s", self.endpoint, error)

        if not self._families:
            look_up()
            return self._families
        # A lookup has no timeout, and can take longer than a lease.
        if (lookup := self._lookup) is None or not lookup.is_alive():
            lookup = threading.Thread(target=look_up, name=f"holdfast {self.endpoint}", daemon=True)
            try:
                lookup.start()
            except RuntimeError:
                # The process has run out of threads, or is exiting.
                look_up()
                return self._families
            self._lookup = lookup
        lookup.join(patience)
        return self._families

    def _open(self, family: int, address: Any, handshake: Handshake) -> socket.socket:
        with contextlib.ExitStack() as cleanup:
            opened = cleanup.enter_context(socket.socket(family))
            opened.settimeout(handshake.timeout)
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            began = now()
            opened.connect(address)
            handshake.round_trip = now() - began
            if self.endpoint.scheme == "https":
                opened = self._credentials.tls_context().wrap_socket(opened, server_hostname=self.endpoint.host)
            cleanup.pop_all()
            return opened
