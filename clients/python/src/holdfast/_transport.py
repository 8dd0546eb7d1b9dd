"""Sends calls to the cluster over HTTP, and retries them at other nodes until one responds.

Every call that the client makes is idempotent, so an attempt without a response can always be retried.
"""

import contextlib
import http.client
import json
import random
import socket
import ssl
import threading
import urllib.parse
import weakref
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from ._clock import backoff, now
from ._errors import ClientClosed, Unavailable, logger, rejection
from ._settings import Credentials, Endpoint

Json = dict[str, Any]

_RESPONSE_TIMEOUT = 2.0
_RESPONSE_BYTES_MAX = 16 << 20
_IDLE_CONNECTIONS_MAX = 8
# A leader election takes about a second, and is not worth a warning.
_WARN_AFTER = 3.0
_WARN_INTERVAL = 60.0
_NETWORK_ERRORS = (OSError, http.client.HTTPException, ValueError)


def lock_path(name: str) -> str:
    if not isinstance(name, str):
        raise TypeError(f"a lock name must be a string, not {name!r}")
    if name in ("", ".", "..") or len(name.encode()) > 512:
        raise ValueError(f"a lock name must have 1 to 512 bytes and cannot be '.' or '..', but is {name[:80]!r}")
    return "/v1/locks/" + urllib.parse.quote(name, safe="")


class Cancellation:
    """Lets one thread end the call or the sleep of another. The canceled call raises ClientClosed."""

    def __init__(self) -> None:
        self._event = threading.Event()
        self._sockets: list[socket.socket] = []

    @property
    def is_canceled(self) -> bool:
        return self._event.is_set()

    def cancel(self) -> None:
        self._event.set()
        for in_use in list(self._sockets):
            # SSLSocket.shutdown would also discard the TLS state, which the other thread is using.
            with contextlib.suppress(OSError):
                socket.socket.shutdown(in_use, socket.SHUT_RDWR)

    def sleep(self, duration: float) -> None:
        self._event.wait(max(0, duration))

    def check(self) -> None:
        if self.is_canceled:
            raise ClientClosed

    @contextlib.contextmanager
    def using(self, connected: socket.socket) -> Iterator[None]:
        self._sockets.append(connected)
        try:
            self.check()
            yield
        finally:
            self._sockets.remove(connected)


@dataclass
class Call:
    method: str
    path: str
    # A function is called again for each attempt.
    body: Json | Callable[[], Json] | None = None
    # The fields that identify a successful response. Any other response comes from a different server.
    expect: Mapping[str, object] = field(default_factory=dict)
    # How long a node may hold the call open before it responds.
    poll: float = 0
    # The number of attempts that were sent, and may therefore have taken effect.
    sent: int = 0


@dataclass(frozen=True)
class Response:
    status: int
    body: Json
    # The time just before the attempt was sent. A lease counts from here.
    sent_at: float


class Transport:
    def __init__(self, endpoints: list[Endpoint], credentials: Credentials) -> None:
        self._endpoints = endpoints
        self._credentials = credentials
        # Clients start at different nodes, which spreads the load.
        self._current = random.choice(endpoints)
        self._mutex = threading.RLock()
        self._idle: dict[Endpoint, list[http.client.HTTPConnection]] = {endpoint: [] for endpoint in endpoints}
        self._close_idle = weakref.finalize(self, _close_all, self._idle)
        self._clusters: dict[Endpoint, str] = {}
        self._warned_at: float | None = None
        # The ID of the cluster that the client uses, once a node has responded.
        self.cluster: str | None = None

    def close(self) -> None:
        """Closes the idle connections. Later calls still work, but do not keep theirs."""
        with self._mutex:
            self._close_idle()

    def call(self, call: Call, *, until: float, cancellation: Cancellation) -> Response:
        """Returns a 200 or 202 response, raises a rejection, or raises Unavailable once the time `until` has passed."""
        began = now()
        failures: dict[Endpoint, str] = {}
        code = "unreachable"
        attempt = 0
        while True:
            cancellation.check()
            endpoint, rounds = self._current, attempt // len(self._endpoints)
            # One silent node must not use up all the time. Later rounds wait longer, in case all nodes are just slow.
            patience = min(_RESPONSE_TIMEOUT + min(rounds, 3), max(0.25, (until - now()) / 2))
            try:
                response = self._exchange(endpoint, call, patience, cancellation)
            except _NETWORK_ERRORS as error:
                cancellation.check()
                failures[endpoint] = _describe(error)
            else:
                if response.status < 500:
                    return self._accept(response)
                code = str(response.body["code"])
                failures[endpoint] = f"{code}: {response.body.get('detail')}"
            self._fail_over(endpoint)
            causes = "; ".join(f"{where}: {why}" for where, why in failures.items())
            if now() >= until:
                raise Unavailable(code, f"no node completed {call.method} {call.path} in time ({causes})")
            if now() - began > _WARN_AFTER and (self._warned_at is None or now() - self._warned_at > _WARN_INTERVAL):
                self._warned_at = now()
                logger.warning("the cluster is unavailable, and the client keeps trying (%s)", causes)
            # The delay stays short, because the cluster keeps the queue position of a disconnected waiter for 2 s.
            attempt += 1
            if attempt >= len(self._endpoints):
                cancellation.sleep(min(until - now(), backoff(rounds + 1, first=0.025, longest=0.4)))

    def event_types(self, path: str, cancellation: Cancellation) -> Iterator[str]:
        """Yields the type of each server-sent event. When the stream ends, the client moves to another node."""
        endpoint = self._current
        try:
            with contextlib.closing(self._connect(endpoint, _RESPONSE_TIMEOUT)) as connection:
                # An idle stream has a heartbeat every three seconds.
                connection.sock.settimeout(10)
                with cancellation.using(connection.sock):
                    connection.request("GET", path, headers=self._headers())
                    with connection.getresponse() as stream:
                        if stream.status != 200:
                            logger.warning("%s responded to GET %s with status %d", endpoint, path, stream.status)
                        while line := stream.readline(_RESPONSE_BYTES_MAX):
                            if line.startswith(b"event:"):
                                yield line.removeprefix(b"event:").strip().decode()
        except _NETWORK_ERRORS as error:
            logger.debug("the event stream from %s failed: %s", endpoint, error)
        self._fail_over(endpoint)

    def _fail_over(self, failed: Endpoint) -> None:
        with self._mutex:
            # Concurrent calls fail together, and must not skip the next node.
            if self._current == failed:
                self._current = self._endpoints[(self._endpoints.index(failed) + 1) % len(self._endpoints)]

    def _headers(self) -> dict[str, str]:
        return {"Holdfast-Api": "5", "User-Agent": "holdfast-python", **self._credentials.headers()}

    def _accept(self, response: Response) -> Response:
        if self._warned_at is not None:
            self._warned_at = None
            logger.info("the cluster is available again")
        if response.status >= 400:
            raise rejection(response.body)
        return response

    def _exchange(self, endpoint: Endpoint, call: Call, patience: float, cancellation: Cancellation) -> Response:
        with self._mutex:
            idle = self._idle[endpoint].pop() if self._idle[endpoint] else None
        if idle is not None:
            # A node or a proxy may have closed an idle connection, which says nothing about its health.
            with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
                return self._send(endpoint, idle, call, patience, cancellation)
            cancellation.check()
        return self._send(endpoint, self._connect(endpoint, patience), call, patience, cancellation)

    def _connect(self, endpoint: Endpoint, timeout: float) -> http.client.HTTPConnection:
        connection: http.client.HTTPConnection
        if endpoint.scheme == "https":
            context = self._credentials.tls_context()
            connection = http.client.HTTPSConnection(endpoint.host, endpoint.port, timeout=timeout, context=context)
        else:
            connection = http.client.HTTPConnection(endpoint.host, endpoint.port, timeout=timeout)
        connection.connect()
        return connection

    def _send(
        self,
        endpoint: Endpoint,
        connection: http.client.HTTPConnection,
        call: Call,
        patience: float,
        cancellation: Cancellation,
    ) -> Response:
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(connection.close)
            connection.sock.settimeout(call.poll + patience)
            headers, content = self._headers(), None
            if call.body is not None:
                headers["Content-Type"] = "application/json"
                content = json.dumps(call.body() if callable(call.body) else call.body).encode()
            with cancellation.using(connection.sock):
                call.sent += 1
                sent_at = now()
                connection.request(call.method, call.path, content, headers)
                with connection.getresponse() as reply:
                    body = _parse(reply.status, reply.read(_RESPONSE_BYTES_MAX), call.expect)
            self._check_cluster(endpoint, reply.getheader("Holdfast-Cluster"))
            with self._mutex:
                idle = self._idle[endpoint]
                if self._close_idle.alive and not reply.will_close and len(idle) < _IDLE_CONNECTIONS_MAX:
                    idle.append(connection)
                    cleanup.pop_all()
            return Response(reply.status, body, sent_at)

    def _check_cluster(self, endpoint: Endpoint, cluster: str | None) -> None:
        """Rejects a node of another cluster, whose locks would protect nothing. Some proxies strip the header."""
        if cluster is None:
            return
        with self._mutex:
            self._clusters[endpoint] = cluster
            # A restore creates a new cluster at the same addresses, and the client must follow it.
            if self.cluster is None or list(self._clusters.values()).count(cluster) > len(self._endpoints) / 2:
                self.cluster = cluster
            if cluster != self.cluster:
                raise ValueError(f"it belongs to cluster {cluster}, not to {self.cluster}")


def _parse(status: int, content: bytes, expect: Mapping[str, object]) -> Json:
    with contextlib.suppress(ValueError, RecursionError):
        body = json.loads(content)
        if isinstance(body, dict):
            if status >= 400 and str(body.get("type")).startswith("urn:holdfast:error:") and "code" in body:
                return body
            if status in (200, 202) and expect.items() <= body.items():
                return body
    raise ValueError(f"the response with status {status} is not from a Holdfast node")


def _describe(error: Exception) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted: {error.verify_message}; check ca_file or HOLDFAST_CA_FILE"
    return str(error)[:200] or type(error).__name__


def _close_all(idle: Mapping[Endpoint, list[http.client.HTTPConnection]]) -> None:
    for connections in idle.values():
        while connections:
            connections.pop().close()
