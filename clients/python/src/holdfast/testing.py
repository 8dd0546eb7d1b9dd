"""pytest fixtures for code with locks. Enable them with `pytest_plugins = ["holdfast.testing"]` in conftest.py."""

import contextlib
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from ._base.clock import now
from ._blocking import Client
from ._calls.request import Request
from ._core import BaseClient, BaseSession
from ._errors import LockLost
from ._leases.claim import Claim, open_claims
from ._leases.session import MemberClaim, SessionClaim
from ._leases.session_protocol import closing_request
from ._settings.names import lock_path

__all__ = ["holdfast_client", "holdfast_url", "lose_lock", "lose_session"]

_START_TIMEOUT = 60.0
_CLOSE_TIMEOUT = 15.0


@pytest.fixture(scope="session")
def holdfast_url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a temporary node. Override this fixture to use a node that you start yourself."""
    program = shutil.which("holdfast")
    if program is None:
        pytest.fail(
            "the holdfast command is not in PATH: install Node.js and the full holdfast package, "
            "or override the fixture holdfast_url"
        )
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    command = [program, "dev", "--port", str(port), "--data", str(tmp_path_factory.mktemp("holdfast"))]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HOLDFAST_")}
    log = tmp_path_factory.mktemp("holdfast-log") / "node.log"
    url = f"http://127.0.0.1:{port}"
    with log.open("w") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as node:
        try:
            until = now() + _START_TIMEOUT
            while f"listening on {url}" not in log.read_text("utf-8", "replace"):
                if node.poll() is not None or now() > until:
                    pytest.fail(f"holdfast dev did not start:\n{log.read_text('utf-8', 'replace')}", pytrace=False)
                time.sleep(0.05)
            yield url
        finally:
            node.terminate()


@pytest.fixture
def holdfast_client(holdfast_url: str) -> Iterator[Client]:
    """A client of the temporary node. After the test, it stops its work, releases its locks and is closed."""
    client = Client(holdfast_url, key="", client_cert_file="")
    yield client
    _end_test(client)
    client.close(_CLOSE_TIMEOUT)


def _end_test(client: BaseClient) -> None:
    """Interrupts scheduled runs, and releases forgotten locks. Either would delay the next test."""
    client._process.stop()
    for activity in client._process.activities():
        if isinstance(activity, SessionClaim):
            activity.close_with_locks()
        elif isinstance(activity, Claim) and activity.is_held_manually() and not isinstance(activity, MemberClaim):
            activity.finish(None)


@pytest.fixture
def lose_lock(holdfast_client: Client) -> Callable[[str], None]:
    """A function that breaks a lock that this process holds. Its holders know of the loss when the function returns."""

    def lose(name: str) -> None:
        tokens = {holder.token for holder in holdfast_client.inspect(name).holders}
        claims = [each for each in open_claims() if each.tokens().get(name) in tokens]
        if not claims:
            pytest.fail(f"this process does not hold lock {name!r} on the node at holdfast_url")
        for claim in claims:
            claim.lose(LockLost("the test broke it", {"endedBy": "broken"}))
            request = Request(
                "POST", f"{lock_path(name)}/break", {"token": claim.tokens()[name]}, cluster=claim.cluster
            )
            holdfast_client._call(request, holdfast_client._cancellation())

    return lose


@pytest.fixture
def lose_session(holdfast_client: Client) -> Callable[[BaseSession[Any] | str], None]:
    """A function that ends a session of this process, given the session or the name of a lock that it holds.

    The session and its holders know of the loss when the function returns.
    """

    def lose(target: BaseSession[Any] | str) -> None:
        sessions = _sessions_holding(holdfast_client, target) if isinstance(target, str) else [target._session]
        live_sessions = [session for session in sessions if session.is_alive()]
        if not live_sessions:
            pytest.fail(f"this process has no live session for {target!r} on the node at holdfast_url")
        for session in live_sessions:
            session.lose(LockLost("it was closed", {"endedBy": "session_closed"}))
            # The session's own thread may close it first.
            with contextlib.suppress(LockLost):
                holdfast_client._call(closing_request(session.id, session.cluster), holdfast_client._cancellation())

    return lose


def _sessions_holding(client: Client, name: str) -> list[SessionClaim]:
    ids = {holder.session for holder in client.inspect(name).holders}
    return [each for each in open_claims() if isinstance(each, SessionClaim) and each.id in ids]
