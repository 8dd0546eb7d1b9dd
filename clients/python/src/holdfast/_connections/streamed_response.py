"""Decodes an HTTP response piece by piece, for a stream that may never end.

`http.client` would keep the mutex of its buffer while it waits for the next piece. A forked child that inherits such a
buffer can never close it.
"""

import http.client
import io
import math
import re

from .http import HttpResponse

_HEAD_BYTES_MAX = 64 << 10
_CHUNK_LINE_BYTES_MAX = 1024
_STATUS_LINE = re.compile(rb"HTTP/1\.[01] ([2-5]\d\d)(?: .*)?\r\n")
_CHUNK_LINE = re.compile(rb"([0-9a-fA-F]{1,16})[ \t]*(?:;.*)?")


class StreamedResponse:
    """It does no I/O. Invalid input raises ValueError or HTTPException."""

    def __init__(self) -> None:
        # It is set once the whole head has arrived, and has no content.
        self.head: HttpResponse | None = None
        self.has_ended = False
        self._unparsed = b""
        self._is_chunked = False
        # The bytes that are missing from the current chunk, or from content without chunks.
        self._missing: float = math.inf

    def feed(self, received: bytes) -> bytes:
        """Returns the content among these bytes. No bytes mean that the server has closed the connection."""
        self._unparsed += received
        if self.head is None:
            self._take_head()
        content = b""
        if self.head is not None and not self.has_ended:
            content = self._take_chunks() if self._is_chunked else self._take_content()
        self.has_ended |= not received or (not self._is_chunked and self._missing == 0)
        return content

    def _take_head(self) -> None:
        head, separator, rest = self._unparsed.partition(b"\r\n\r\n")
        if len(head) > _HEAD_BYTES_MAX:
            raise ValueError("the head of the response is too long")
        if not separator:
            return
        lines = io.BytesIO(head + separator)
        status_line = _STATUS_LINE.fullmatch(lines.readline())
        if status_line is None:
            raise ValueError("the response has no valid status line")
        message = http.client.parse_headers(lines)
        headers = {name.lower(): ", ".join(message.get_all(name, [])) for name in message}
        self._is_chunked = headers.get("transfer-encoding", "").lower() == "chunked"
        if self._is_chunked:
            self._missing = 0
        elif headers.get("content-length", "").isdecimal():
            self._missing = int(headers["content-length"])
        self.head = HttpResponse(int(status_line[1]), headers, b"", will_close=True)
        self._unparsed = rest

    def _take_content(self) -> bytes:
        size = int(min(self._missing, len(self._unparsed)))
        content = self._unparsed[:size]
        self._unparsed = self._unparsed[size:]
        self._missing -= size
        return content

    def _take_chunks(self) -> bytes:
        content = self._take_content()
        while self._missing == 0 and not self.has_ended:
            line, separator, rest = self._unparsed.partition(b"\r\n")
            if len(line) > _CHUNK_LINE_BYTES_MAX:
                raise ValueError("the size of a chunk is too long")
            if not separator:
                break
            self._unparsed = rest
            # An empty line is the end of the previous chunk.
            if line:
                self._begin_chunk(line)
                content += self._take_content()
        return content

    def _begin_chunk(self, line: bytes) -> None:
        size = _CHUNK_LINE.fullmatch(line)
        if size is None:
            raise ValueError("the size of a chunk is invalid")
        self._missing = int(size[1], 16)
        self.has_ended = self._missing == 0
