"""The changes of a view, and the queue in which they wait for its listener."""

import itertools
import json
import threading
from collections import OrderedDict, deque
from dataclasses import dataclass
from typing import Any, Literal

type HolderKey = tuple[str, int]
type Status = Literal["synced", "stale"]

# A listener that is this many changes behind gets merged ones.
_MERGE_FROM = 1000


@dataclass(frozen=True)
class ViewHolder:
    """A holder in a view."""

    lock: str
    token: int
    owner: str | None
    session: str | None
    """The ID of its session, if it has one."""
    metadata: dict[str, Any] | None
    """All readers of the view share this object, so do not modify it."""
    revoked: bool


@dataclass(frozen=True)
class ViewChange:
    """What the listener of a view receives."""

    type: Literal["added", "changed", "removed", "synced", "stale"]
    holder: ViewHolder | None = None
    """The new state of the holder, or its last one if it was removed. It is None for `synced` and `stale`."""


def key_of(holder: ViewHolder) -> HolderKey:
    return holder.lock, holder.token


def have_same_state(first: ViewHolder | None, second: ViewHolder | None) -> bool:
    """Compares two states of one holder. None means that it is absent."""
    if first is None or second is None:
        return first is second
    # JSON tells 1 from true, unlike Python's equality.
    return first == second and json.dumps(first.metadata, sort_keys=True) == json.dumps(second.metadata, sort_keys=True)


@dataclass(frozen=True)
class _Transition:
    before: ViewHolder | None
    after: ViewHolder | None

    @property
    def holder(self) -> ViewHolder:
        holder = self.after or self.before
        assert holder is not None
        return holder

    def as_change(self) -> ViewChange:
        if self.before is None:
            return ViewChange("added", self.holder)
        return ViewChange("removed" if self.after is None else "changed", self.holder)


class ChangeQueue:
    """Each operation takes constant time. Beyond `_MERGE_FROM`, it grows by at most two entries for each holder."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._serials = itertools.count()
        self._entries: OrderedDict[int, _Transition | Status] = OrderedDict()
        # The serial of the latest entry of each holder that is still present, and those of all statuses.
        self._mergeable: dict[HolderKey, int] = {}
        self._statuses: deque[int] = deque()

    def __bool__(self) -> bool:
        return bool(self._entries)

    def push(self, before: ViewHolder | None, after: ViewHolder | None) -> None:
        transition = _Transition(before, after)
        key = key_of(transition.holder)
        with self._mutex:
            serial = self._mergeable.pop(key, None)
            if serial is None or len(self._entries) < _MERGE_FROM:
                serial = next(self._serials)
            else:
                # The merged entry keeps its position, so a removal still precedes any later addition.
                earlier = self._entries[serial]
                assert isinstance(earlier, _Transition)
                if have_same_state(earlier.before, after):
                    del self._entries[serial]
                    return
                transition = _Transition(earlier.before, after)
            self._entries[serial] = transition
            if after is not None:
                self._mergeable[key] = serial

    def push_status(self, status: Status) -> None:
        with self._mutex:
            # Statuses are dropped in pairs, so that they still alternate.
            if len(self._entries) >= _MERGE_FROM and len(self._statuses) >= 2:
                del self._entries[self._statuses.pop()]
                del self._entries[self._statuses.pop()]
            serial = next(self._serials)
            self._entries[serial] = status
            self._statuses.append(serial)

    def pop(self) -> ViewChange | None:
        with self._mutex:
            if not self._entries:
                return None
            serial, entry = self._entries.popitem(last=False)
            if not isinstance(entry, _Transition):
                self._statuses.popleft()
                return ViewChange(entry)
            if self._mergeable.get(key_of(entry.holder)) == serial:
                del self._mergeable[key_of(entry.holder)]
            return entry.as_change()
