"""Replaces the metadata of a held lock. Each change has a revision, so a delayed one cannot overwrite a later one."""

import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from .._base.json_object import Json
from .._errors import HoldfastError, Unavailable
from .._settings.options import checked_metadata, with_value


@dataclass(frozen=True)
class MetadataChange:
    revision: int
    metadata: Json
    previous: Json | None


class MetadataLog:
    """Numbers the changes of one grant's metadata in the order of their calls, and remembers the latest."""

    def __init__(self, initial: Json | None) -> None:
        self.is_for_leader = False
        self._latest = initial
        self._revision = 0
        self._mutex = threading.RLock()

    def replace(self, metadata: Mapping[str, Any]) -> MetadataChange:
        """A leader keeps its value, unless the new metadata has one."""
        replacement = checked_metadata(metadata)
        with self._mutex:
            if self.is_for_leader:
                value = replacement.get("value", (self._latest or {}).get("value"))
                replacement = checked_metadata(with_value(replacement, value))
            return self._append(replacement)

    def replace_value(self, value: object) -> MetadataChange:
        with self._mutex:
            return self._append(with_value(self._latest, value))

    def publish(self, change: MetadataChange, send: Callable[[Json], object]) -> None:
        """Passes the fields of the change to `send`. A change that a later one has overtaken counts as published."""
        try:
            send({"metadata": change.metadata, "revision": change.revision})
        except Unavailable:
            # The change may still take effect.
            raise
        except HoldfastError as error:
            if error.code == "revision_stale" and change.revision < error.details["revision"] <= self._revision:
                return
            self._take_back(change)
            raise

    def _append(self, metadata: Json) -> MetadataChange:
        self._revision += 1
        change = MetadataChange(self._revision, metadata, previous=self._latest)
        self._latest = metadata
        return change

    def _take_back(self, change: MetadataChange) -> None:
        with self._mutex:
            if change.revision == self._revision:
                self._latest = change.previous
