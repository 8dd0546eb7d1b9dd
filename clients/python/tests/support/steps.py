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

    async def started(self) -> None:
        await until_async(self._began.exists)

    def let_end(self) -> None:
        self._may_end.touch()
