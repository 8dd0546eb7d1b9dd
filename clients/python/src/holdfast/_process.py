"""The connections, activities and calls of a client in one process. A child gets its own after a fork."""

import os
import socket
import threading
import weakref
from collections.abc import MutableMapping

from ._base.cancellation import Cancellation
from ._base.thread_cache import ThreadCache
from ._base.waitable import Waitable
from ._calls.transport import Transport
from ._errors import ClientClosed
from ._exit import is_too_late
from ._leases.activity import Activity
from ._leases.claim import Claim, held_locks
from ._leases.states import ClientState
from ._recipes.schedule import Scheduler
from ._recipes.worker import close_all


class Process(Waitable):
    def __init__(self, transport: Transport, threads: ThreadCache, state: ClientState) -> None:
        super().__init__()
        self.transport = transport
        self.state = state
        self.default_owner = f"{socket.gethostname()}:{os.getpid()}"
        # Whether a call of `close` has said which work it waits for.
        self.has_reported_wait = False
        self._threads = threads
        self._mutex = threading.RLock()
        # An activity stays alive as long as its thread runs, and a cancellation as long as its call.
        self._activities: weakref.WeakSet[Activity] = weakref.WeakSet()
        # The blocks by the identity of their thread or task, and by lock name. Their claims keep each entry alive.
        self._blocks: MutableMapping[tuple[int, str], weakref.WeakSet[Claim]] = weakref.WeakValueDictionary()
        self._latest_schedulers: weakref.WeakValueDictionary[str, Scheduler] = weakref.WeakValueDictionary()
        self._cancellations: weakref.WeakSet[Cancellation] = weakref.WeakSet()
        # The claims that were open, or left to expire, at any step of closing.
        self._closed_claims: set[Claim] = set()
        # The threads of a client that was never closed must not keep its connections open.
        weakref.finalize(self, transport.monitor.close).atexit = False

    def activities(self) -> list[Activity]:
        with self._mutex:
            return list(self._activities)

    def is_closed(self) -> bool:
        return self.state is ClientState.CLOSED

    def held_locks(self) -> list[str]:
        """Returns the names of the locks that closing has not released."""
        return held_locks(self._closed_claims.copy())

    def add_block(self, claim: Claim) -> list[Claim]:
        """Returns the other open blocks that its thread or task has for any of its locks."""
        holder = claim.holder
        if holder is None:
            return []
        others: list[Claim] = []
        with self._mutex:
            for name in claim.names:
                blocks = self._blocks.setdefault((id(holder), name), weakref.WeakSet())
                others.extend(other for other in blocks if other.depends_on(holder))
                blocks.add(claim)
                claim.block_sets.append(blocks)
        return others

    def live_scheduler(self, job: str) -> Scheduler | None:
        """Returns the scheduler of the job that has not been told to stop."""
        with self._mutex:
            scheduler = self._latest_schedulers.get(job)
        return None if scheduler is None or scheduler.is_stopping() else scheduler

    def start(self, activity: Activity) -> None:
        rejected_from = ClientState.DRAINING if activity.is_continuous else ClientState.STOPPING
        with self._mutex:
            if self.state >= rejected_from or is_too_late():
                activity.close()
                raise ClientClosed
            if isinstance(activity, Scheduler):
                self._add_scheduler(activity)
            self._activities.add(activity)
        activity.start(self._threads)

    def new_cancellation(self) -> Cancellation:
        """Returns a cancellation for a call, which `stop` will cancel."""
        cancellation = Cancellation()
        with self._mutex:
            self._cancellations.add(cancellation)
            if self.state >= ClientState.STOPPING:
                cancellation.cancel()
        return cancellation

    def advance(self, state: ClientState) -> None:
        """Enters the state, unless another call of `close` is already beyond it."""
        with self._mutex:
            self.state = max(self.state, state)
        claims = [each for each in self.activities() if isinstance(each, Claim)]
        self._closed_claims |= {each for each in claims if each.is_left_to_expire() or not each.is_cleaned_up()}
        self._notify()

    def stop(self) -> None:
        """Ends all calls and waits, and asks all work to stop."""
        self.advance(ClientState.STOPPING)
        with self._mutex:
            cancellations = list(self._cancellations)
        for cancellation in cancellations:
            cancellation.cancel()
        close_all(self.activities())
        self._threads.close()

    def _add_scheduler(self, scheduler: Scheduler) -> None:
        if self.live_scheduler(scheduler.name) is not None:
            raise ValueError(
                f"this client already has a schedule of job {scheduler.name!r}. "
                "Give each task its own job name, or stop the other schedule first"
            )
        self._latest_schedulers[scheduler.name] = scheduler
