"""Collects the garbage that work leaves behind, because an idle or a large process may not do that for days.

A database session that a call has abandoned is part of a reference cycle. Until it is collected, it keeps its
connection and its row locks, for which the next call waits, in this process or in another.
"""

import gc
import math
import os
import threading
import time

from .._base.clock import now
from .._errors import logger

# A full collection pauses the process.
_INTERVAL_MIN = 60.0
_THREADS_PER_COLLECTION = 8
# The time for the thread and the exception of a call to go away, because they still refer to its objects.
_UNWIND_TIME = 0.5


class GarbageCollector:
    """It has no mutex, which a fork could leave locked. A race only repeats one collection."""

    def __init__(self) -> None:
        self._replaced_threads = 0
        self._collected_at = -math.inf
        # The ID of the process in which a thread waits for the next collection.
        self._pending_in: int | None = None

    def count_replaced_thread(self) -> None:
        """Counts a thread that has ended. Its idle connections block no other call, so several share a collection."""
        self._replaced_threads += 1
        if self._replaced_threads >= _THREADS_PER_COLLECTION:
            self.collect_soon()

    def collect_soon(self) -> None:
        """Collects in the background, as soon as the rate limit allows."""
        if self._pending_in == os.getpid() or not _is_enabled():
            return
        self._pending_in = os.getpid()
        try:
            threading.Thread(target=self._collect, name="holdfast garbage collector", daemon=True).start()
        except RuntimeError as error:
            # The process has run out of threads, or is exiting.
            self._pending_in = None
            logger.debug("the garbage of a call was not collected: %s", error)

    def _collect(self) -> None:
        time.sleep(_UNWIND_TIME)
        while now() < self._collected_at + _INTERVAL_MIN:
            time.sleep(_UNWIND_TIME)
        self._collected_at = now()
        self._replaced_threads = 0
        # A call that ends from here on may not unwind in time, so it needs the next collection.
        self._pending_in = None
        time.sleep(_UNWIND_TIME)
        if _is_enabled():
            gc.collect()


def _is_enabled() -> bool:
    return gc.isenabled() and gc.get_threshold()[0] != 0


collector = GarbageCollector()
