"""A temporary PostgreSQL server."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .processes import ServerProcess, free_port

# PostgreSQL refuses to run as root.
_USER = "postgres" if os.getuid() == 0 else None


class Postgres:
    def __init__(self, directory: Path) -> None:
        self.port = free_port()
        self.url = f"postgresql://holdfast@127.0.0.1:{self.port}/postgres"
        self._directory = directory
        initdb = [_program("initdb"), "--pgdata=data", "--username=holdfast", "--auth=trust", "--encoding=UTF8"]
        subprocess.run([*initdb, "--no-locale", "--no-sync"], cwd=directory, user=_USER, check=True)
        self._start()

    def restart(self) -> None:
        """Ends all connections, and returns when the server accepts new ones."""
        self.close()
        self._start()

    def close(self) -> None:
        self._server.close()

    def _start(self) -> None:
        settings = [f"--port={self.port}", "--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--fsync=off"]
        self._server = ServerProcess(
            [_program("postgres"), "-D", "data", *settings],
            log=self._directory / "postgres.log",
            # SIGINT requests a fast shutdown, which does not wait for open connections.
            stop_signal=signal.SIGINT,
            cwd=self._directory,
            user=_USER,
        )
        self._server.wait_until(lambda: "ready to accept connections" in self._server.log)


@contextlib.contextmanager
def run_postgres() -> Iterator[Postgres]:
    # Another user cannot enter the temporary directories of pytest.
    with tempfile.TemporaryDirectory(prefix="holdfast-postgres-") as directory:
        if _USER:
            shutil.chown(directory, _USER)
        with contextlib.closing(Postgres(Path(directory))) as postgres:
            yield postgres


def _program(name: str) -> str | Path:
    """Debian installs each version in its own directory, outside PATH."""
    program = max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"), default=shutil.which(name))
    assert program, f"this test needs PostgreSQL, but {name} is not in PATH"
    return program
