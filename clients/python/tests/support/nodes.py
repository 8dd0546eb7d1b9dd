"""Real nodes from the build of this checkout, and the calls of an operator to them."""

import contextlib
import http.client
import json
import os
import ssl
import subprocess
import urllib.parse
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .processes import REPOSITORY, ServerProcess, free_port
from .waiting import TIMEOUT, until

Json = dict[str, Any]

SERVER = REPOSITORY / "build/src/main.js"
CLI = REPOSITORY / "build/src/cli/main.js"


class Operator:
    """Calls the HTTP API of one node without the client under test."""

    def __init__(self, url: str, *, ca_file: Path | None = None) -> None:
        self._authority = urllib.parse.urlsplit(url).netloc
        self._tls = ssl.create_default_context(cafile=ca_file) if ca_file else None

    def call(self, method: str, path: str, body: Json | None = None) -> tuple[int, Any]:
        """Returns the status and the body of the response, which is parsed if it is JSON."""
        if self._tls:
            connection = http.client.HTTPSConnection(self._authority, timeout=TIMEOUT, context=self._tls)
        else:
            connection = http.client.HTTPConnection(self._authority, timeout=TIMEOUT)
        with contextlib.closing(connection):
            if body is None:
                connection.request(method, path)
            else:
                connection.request(method, path, json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
        return response.status, json.loads(text) if "json" in response.getheader("Content-Type", "") else text

    def get(self, path: str) -> Json:
        status, body = self.call("GET", path)
        assert status == 200, body
        return body

    def send(self, verb: str, lock: str, **fields: object) -> Json:
        """Sends a command, such as `revoke` or `break`, which must succeed."""
        status, body = self.call("POST", f"/v1/locks/{_quote(lock)}/{verb}", fields)
        assert status < 300, body
        return body

    def acquire(self, lock: str, **fields: object) -> int:
        return self.send("acquire", lock, ttlMs=600_000, **fields)["token"]

    def inspect(self, lock: str) -> Json:
        return self.get(f"/v1/locks/{_quote(lock)}")

    def holders(self, lock: str) -> list[Json]:
        return self.inspect(lock)["holders"]

    def queue(self, lock: str) -> list[Json]:
        return self.inspect(lock)["queue"]

    def is_free(self, lock: str) -> bool:
        view = self.inspect(lock)
        return not view["holders"] and not view["queue"]

    def wait_until_queued(self, lock: str, count: int = 1) -> None:
        until(lambda: len(self.queue(lock)) == count)

    def runs(self, job: str) -> list[Json]:
        return self.get(f"/v1/jobs/{_quote(job)}")["runs"]

    def counted_failures(self, job: str) -> list[bool]:
        """Returns for each failure of the job's only run whether it has used an attempt."""
        [run] = self.runs(job)
        return [failure["counted"] for failure in run["failures"]]

    def is_ready(self) -> bool:
        try:
            status, _ = self.call("GET", "/readyz")
        except ConnectionError:
            return False
        return status == 200


@contextlib.contextmanager
def run_node(directory: Path, *flags: str, ca_file: Path | None = None) -> Iterator[str]:
    """Runs a cluster of one node, and yields its URL. A node whose flags turn on TLS needs `ca_file`."""
    assert SERVER.exists(), f"the server is not built: run `npm ci && npm run build` in {REPOSITORY}"
    address = f"127.0.0.1:{free_port()}"
    url = f"https://{address}" if ca_file else f"http://{address}"
    settings = ["--id=n1", f"--members=n1=127.0.0.1:{free_port()}", f"--http={address}", f"--data={directory / 'data'}"]
    # In a short test, V8's optimizing compiler only adds CPU time.
    command = ["node", "--no-opt", SERVER, *settings, *flags]
    with contextlib.closing(ServerProcess(command, log=directory / "node.log")) as node:
        node.wait_until(Operator(url, ca_file=ca_file).is_ready)
        yield url


@dataclass(frozen=True)
class SecureNode:
    """A node that requires TLS and access keys. `key` may hold the locks below `billing/`."""

    url: str
    key: str
    ca_file: Path

    @property
    def environment(self) -> dict[str, str]:
        return {"HOLDFAST_ENDPOINTS": self.url, "HOLDFAST_KEY": self.key, "HOLDFAST_CA_FILE": str(self.ca_file)}


@contextlib.contextmanager
def run_secure_node(directory: Path) -> Iterator[SecureNode]:
    access_file = directory / "access.json"
    ca_file = directory / "ca.pem"
    run_cli("tls", "ca", "--dir", directory)
    run_cli("tls", "cert", "n1", "--host", "127.0.0.1", "--dir", directory)
    key = run_cli("key", "add", "billing", "--hold", "billing/", "--file", access_file)
    flags = [f"--http-cert={directory}/n1.pem", f"--http-key={directory}/n1.key", f"--access-file={access_file}"]
    with run_node(directory, *flags, ca_file=ca_file) as url:
        yield SecureNode(url, key, ca_file)


def run_cli(*arguments: str | os.PathLike[str]) -> str:
    """Runs the `holdfast` command, and returns its output."""
    return subprocess.check_output(["node", CLI, *arguments], text=True).strip()


def _quote(name: str) -> str:
    return urllib.parse.quote(name, safe="")
