"""Stubs of nodes whose event streams the test writes itself."""

import json
import queue

from .stubs import Request
from .waiting import TIMEOUT


class Stream:
    """An open response with server-sent events."""

    def __init__(self, request: Request, headers=None) -> None:
        self.path = request.path
        self._socket = request.connection
        request.send_response_only(200)
        for name, value in {
            "Content-Type": "text/event-stream",
            "Transfer-Encoding": "chunked",
            **(headers or {}),
        }.items():
            request.send_header(name, value)
        request.end_headers()

    @property
    def is_open(self) -> bool:
        return self._socket.fileno() >= 0

    def send(self, kind: str, event_id: str = "", **fields: object) -> None:
        self.write(f"id: {event_id}\nevent: {kind}\ndata: {json.dumps({'type': kind, **fields})}\n\n".encode())

    def write(self, content: bytes) -> None:
        self._socket.sendall(b"%x\r\n%b\r\n" % (len(content), content))

    def end(self) -> None:
        self.write(b"")


class StreamingNode:
    """Opens a stream for each request for one, and passes all other requests to a real node."""

    def __init__(self, serve, real_url: str) -> None:
        self.paths: list[str] = []
        self.respond_to_stream = lambda request: self._streams.put(Stream(request))
        self.respond_to_call = lambda request: request.forward(real_url)
        self._streams: queue.SimpleQueue[Stream] = queue.SimpleQueue()
        self.stub = serve(self._respond)
        self.url = self.stub.url

    def next_stream(self) -> Stream:
        return self._streams.get(timeout=TIMEOUT)

    def count(self, part_of_path: str) -> int:
        return sum(part_of_path in path for path in self.paths)

    def _respond(self, request: Request) -> None:
        self.paths.append(request.path)
        if request.path.startswith(("/v1/notices", "/v1/events")):
            self.respond_to_stream(request)
        else:
            self.respond_to_call(request)
