"""Keeps the end of a session of `run_in_session` from canceling an asyncio task twice.

The work and each block in its session must all stop. A block is usually part of the work: it runs in the same task, or
in one to which `gather` or a `TaskGroup` passes the cancellation on. A second cancellation would cut its cleanup short.
So the work is canceled first, and a block only if that cancellation has not reached it.
"""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ._leases.claim import Claim

# A cancellation takes one turn of the event loop for each `TaskGroup` on its way.
_TURNS_TO_SPREAD = 4


@dataclass
class _Block:
    task: asyncio.Task[object]
    look: Callable[[], None]
    # The cancellations that its task had when the work was told to stop.
    earlier_cancellations: int = 0


class StopOrder:
    def __init__(self, work: Claim) -> None:
        self._work = work
        self._loop = asyncio.get_running_loop()
        self._blocks: dict[Claim, _Block] = {}
        self._is_stopping = False
        self._has_spread = False

    @contextlib.contextmanager
    def including(self, claim: Claim, task: asyncio.Task[object], look: Callable[[], None]) -> Iterator[None]:
        """`look` cancels the task if its claim must stop, and `may_cancel` agrees."""
        if task.get_loop() is self._loop:
            self._blocks[claim] = _Block(task, look)
        try:
            yield
        finally:
            self._blocks.pop(claim, None)

    def may_cancel(self, claim: Claim) -> bool:
        block = self._blocks.get(claim)
        if block is None or not self._work.must_stop():
            return True
        if not self._is_stopping:
            self._begin_stop(noticed_by=claim)
        return claim is self._work or (self._has_spread and block.task.cancelling() <= block.earlier_cancellations)

    def _begin_stop(self, *, noticed_by: Claim) -> None:
        self._is_stopping = True
        for block in self._blocks.values():
            block.earlier_cancellations = block.task.cancelling()
        if noticed_by is not self._work and self._work in self._blocks:
            self._blocks[self._work].look()
        self._cancel_remaining_after(_TURNS_TO_SPREAD)

    def _cancel_remaining_after(self, turns: int) -> None:
        if turns > 0:
            self._loop.call_soon(self._cancel_remaining_after, turns - 1)
            return
        self._has_spread = True
        for block in self._blocks.values():
            block.look()
