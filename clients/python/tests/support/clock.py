"""A replacement for the clock behind `holdfast.now()`."""

import time

from .waiting import TIMEOUT


class Clock:
    """While it is stopped, no call times out and no renewal is due, however slow the machine is.

    It does not affect asyncio's timers or the node.
    """

    def __init__(self) -> None:
        # A reading, and the real time from which it advances. Other threads must see both change together.
        self._state = (time.monotonic(), time.monotonic())

    def read(self) -> float:
        value, runs_from = self._state
        return value + max(0, time.monotonic() - runs_from)

    def start(self) -> None:
        self._state = (self.read(), time.monotonic())

    def stop(self) -> None:
        """Stops the clock for a minute, so that a defect ends in a timeout of the client instead of a hang."""
        self._state = (self.read(), time.monotonic() + TIMEOUT)

    def run_if(self, condition: bool) -> None:
        if condition:
            self.start()
        else:
            self.stop()

    def advance(self, seconds: float) -> None:
        value, runs_from = self._state
        self._state = (value + seconds, runs_from)
