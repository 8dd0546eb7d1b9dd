"""A piece of work whose start and end a test controls, also in another process."""

from pathlib import Path

from .waiting import until, until_async


class Step:
    def __init__(self, path: Path) -> None:
        self._began = path.with_suffix(".began")
        self._may_end = path.with_suffix(".may-end")

    def run(self) -> None:
        self._began.touch()
        until(self._may_end.exists)

    def command(self) -> list[str | Path]:
        """The same work as a program. It also ends with its parent."""
        script = 'touch "$0"; while [ ! -e "$1" ] && kill -0 $PPID; do sleep 0.05; done'
        return ["sh", "-c", script, self._began, self._may_end]

    async def started(self) -> None:
        await until_async(self._began.exists)

    def let_end(self) -> None:
        self._may_end.touch()
