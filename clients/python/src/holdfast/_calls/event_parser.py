"""Parses the server-sent events of a node, whose data is always a JSON object with a `type`."""

import json
from dataclasses import dataclass

from .._base.json_object import Json

# Real events are far smaller.
_EVENT_BYTES_MAX = 1 << 20


@dataclass(frozen=True)
class ServerEvent:
    id: str | None
    type: str
    data: Json


class EventParser:
    def __init__(self) -> None:
        self._partial_line = bytearray()
        self._id = ""
        self._data = bytearray()

    def feed(self, content: bytes) -> list[ServerEvent]:
        """Returns the events that the content completes. Raises ValueError for a malformed or oversized one."""
        events = []
        *line_ends, rest = content.split(b"\n")
        for line_end in line_ends:
            self._extend_line(line_end)
            line = bytes(self._partial_line).removesuffix(b"\r")
            self._partial_line.clear()
            if line:
                self._take_field(line)
            elif self._data:
                events.append(self._complete_event())
        self._extend_line(rest)
        return events

    def _extend_line(self, part: bytes) -> None:
        if len(self._data) + len(self._partial_line) + len(part) > _EVENT_BYTES_MAX:
            raise ValueError(f"an event has more than {_EVENT_BYTES_MAX >> 20} MiB")
        self._partial_line += part

    def _take_field(self, line: bytes) -> None:
        name, _, value = line.partition(b":")
        if name == b"id":
            self._id = value.strip().decode()
        elif name == b"data":
            self._data += value + b"\n"

    def _complete_event(self) -> ServerEvent:
        try:
            data = json.loads(self._data.decode())
        except RecursionError:
            raise ValueError("an event is nested too deeply") from None
        self._data.clear()
        if not isinstance(data, dict) or not isinstance(data.get("type"), str):
            raise ValueError("an event has no type")
        return ServerEvent(self._id or None, data["type"], data)
