"""Mirrors the holders of a lock or a prefix from a watch, which one thread reads.

That thread is the only writer of the holders, so readers need no mutex. No code of the application runs on it: the
interface passes the queued changes to the listener, in a thread or task of its own.
"""

import contextlib
import contextvars
import os
import threading
from collections.abc import Iterator

from .._base.thread_cache import staying_after_fork
from .._base.waitable import Waitable
from .._errors import ClientClosed, Unavailable, logger
from .view_changes import ChangeQueue, HolderKey, ViewChange, ViewHolder, have_same_state, key_of
from .watch import Watch, WatchEvent

_END_EVENTS = ("released", "expired", "broken")


class Mirror(Waitable):
    def __init__(self, watch: Watch, *, has_listener: bool) -> None:
        super().__init__()
        self.subject = f"the view of {watch.selection!r}"
        # The error that has ended the view.
        self.failure: Exception | None = None
        self._watch = watch
        self._pid = os.getpid()
        self._changes = ChangeQueue() if has_listener else None
        self._holders: dict[HolderKey, ViewHolder] = {}
        # The state that arrives between `reset` and `synced`.
        self._incoming: dict[HolderKey, ViewHolder] | None = None
        self._is_synced = False
        self._was_synced = False
        # It grows after each change of the holders. The snapshot is valid for one version.
        self._version = 0
        self._snapshot: tuple[int, tuple[ViewHolder, ...]] = (0, ())

    # The caller's side.

    def start(self) -> None:
        # The thread outlives its cause, and must not count as part of that block or web request.
        threading.Thread(target=self._serve, name="holdfast view", daemon=True, context=contextvars.Context()).start()

    def has_state(self) -> bool:
        return self._was_synced

    def has_start_result(self) -> bool:
        return self._was_synced or self.has_ended()

    def check_started(self) -> None:
        """Raises the reason why the view has no state."""
        if self._was_synced:
            return
        if self.failure is not None:
            raise self.failure
        if self.has_ended():
            raise ClientClosed
        raise Unavailable("unreachable", f"no node sent the state for {self.subject} in time")

    def holders(self) -> tuple[ViewHolder, ...]:
        # A worker of a preloaded web application would otherwise route by the parent's last state forever.
        if self._is_inherited():
            raise RuntimeError(f"{self.subject} belongs to the parent process: open another after a fork")
        version = self._version
        cached_version, holders = self._snapshot
        if cached_version != version:
            holders = tuple(sorted(self._holders.copy().values(), key=key_of))
            self._snapshot = (version, holders)
        return holders

    def is_synced(self) -> bool:
        return self._is_synced and not self.has_ended()

    def has_ended(self) -> bool:
        return self.failure is not None or self._is_closed()

    def close(self) -> None:
        # A child process shares the socket of the stream with its parent.
        if not self._is_inherited():
            self._watch.cancellation.cancel()
            self._notify()

    def _is_closed(self) -> bool:
        return self._watch.cancellation.is_canceled or self._is_inherited()

    def _is_inherited(self) -> bool:
        return os.getpid() != self._pid

    # The listener's side.

    def has_news(self) -> bool:
        return (self._was_synced and bool(self._changes)) or self.has_ended()

    def next_change(self) -> ViewChange | None:
        """Returns None if no change is queued, or the view is closed."""
        # The listener may read the view, so it must not start before the first state is complete.
        if self._changes is None or not self._was_synced or self._is_closed():
            return None
        return self._changes.pop()

    def is_exhausted(self) -> bool:
        """Whether the listener will get no further change."""
        return self._is_closed() or (self.failure is not None and not self._changes)

    @contextlib.contextmanager
    def logging_listener_failure(self) -> Iterator[None]:
        try:
            yield
        except Exception:
            logger.exception("the listener of %s failed", self.subject)

    # The thread's side.

    def _serve(self) -> None:
        with staying_after_fork():
            try:
                for batch in self._watch.batches(on_interruption=self._report_interruption):
                    for event in self._watch.while_open(batch):
                        self._apply(event)
                    self._notify()
            except Exception as error:
                self._fail(error)
            finally:
                self._notify()

    def _fail(self, error: Exception) -> None:
        if self._is_closed():
            return
        # Before the first state, the call itself raises the error.
        if self._was_synced:
            logger.error("%s has ended, and keeps its last state: %s", self.subject, error)
        self._become_stale()
        self.failure = error

    def _report_interruption(self) -> None:
        self._become_stale()
        self._notify()

    def _apply(self, event: WatchEvent) -> None:
        if event.type == "reset":
            self._incoming = {}
            self._become_stale()
        elif event.type == "synced":
            self._become_synced()
        elif event.lock is not None and event.holder is not None and event.holder.mode != "resting":
            seen = event.holder
            holder = ViewHolder(event.lock, seen.token, seen.owner, seen.session, seen.metadata, seen.revoked)
            self._update(key_of(holder), None if event.type in _END_EVENTS else holder)

    def _update(self, key: HolderKey, holder: ViewHolder | None) -> None:
        holders = self._holders if self._incoming is None else self._incoming
        previous = holders.get(key)
        if have_same_state(previous, holder):
            return
        if holder is None:
            del holders[key]
        else:
            holders[key] = holder
        if self._incoming is None:
            self._version += 1
            self._report(previous, holder)

    def _become_stale(self) -> None:
        if self._is_synced:
            self._is_synced = False
            if self._changes is not None:
                self._changes.push_status("stale")

    def _become_synced(self) -> None:
        if self._incoming is not None:
            self._replace_holders(self._incoming)
            self._incoming = None
        if not self._is_synced:
            self._is_synced = True
            self._was_synced = True
            if self._changes is not None:
                self._changes.push_status("synced")

    def _replace_holders(self, holders: dict[HolderKey, ViewHolder]) -> None:
        previous = self._holders
        self._holders = holders
        self._version += 1
        # Removals come first, so that a listener that keeps one entry for each lock ends up with the new holder.
        for key in sorted(previous.keys() - holders.keys()):
            self._report(previous[key], None)
        for key in sorted(holders):
            if not have_same_state(previous.get(key), holders[key]):
                self._report(previous.get(key), holders[key])

    def _report(self, before: ViewHolder | None, after: ViewHolder | None) -> None:
        if self._changes is not None:
            self._changes.push(before, after)
