"""Ports, programs and servers that do not outlive the tests."""

import atexit
import contextlib
import os
import random
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import holdfast

from .waiting import until

REPOSITORY = Path(__file__).parents[4]
PROGRAMS = Path(__file__).parents[1] / "programs"

_ports = random.SystemRandom()


def free_port() -> int:
    """Reserves a TCP port. As in the TypeScript tests, the UDP port of that number is a lock between test processes."""
    while True:
        address = ("127.0.0.1", _ports.randrange(15_000, 30_000))
        reservation = socket.socket(type=socket.SOCK_DGRAM)
        atexit.register(reservation.close)
        with contextlib.suppress(OSError):
            reservation.bind(address)
            socket.create_server(address).close()
            return address[1]


def guide_programs() -> list[str]:
    return re.findall(r"(?ms)^```python\n(.*?)^```$", (REPOSITORY / "docs/guides/python.md").read_text())


def python_environment() -> dict[str, str]:
    """Makes another Python process import the client under test."""
    return os.environ | {"PYTHONPATH": str(Path(holdfast.__file__).parents[1])}


def run_python(*arguments: str | Path, **options: Any) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-W", "error::ResourceWarning", *arguments]
    return subprocess.run(command, env=python_environment(), capture_output=True, text=True, **options)


class ServerProcess:
    """A running server. `options` are those of `subprocess.Popen`."""

    def __init__(
        self, command: Sequence[str | Path], *, log: Path, stop_signal: int = signal.SIGKILL, **options: Any
    ) -> None:
        self._log = log
        self._stop_signal = stop_signal
        with log.open("w") as output:
            self._process = subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True, **options)
        # The input of this shell closes even if pytest is killed.
        watch = f"read -r _; kill -{stop_signal:d} {self._process.pid}"
        self._watcher = subprocess.Popen(["sh", "-c", watch], stdin=subprocess.PIPE, start_new_session=True)

    @property
    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def wait_until(self, is_ready: Callable[[], bool]) -> None:
        until(lambda: self._process.poll() is not None or is_ready())
        assert self._process.returncode is None, f"the server has exited:\n{self.log}"

    def close(self) -> None:
        with self._watcher, self._process:
            self._process.send_signal(self._stop_signal)
            self._watcher.kill()
