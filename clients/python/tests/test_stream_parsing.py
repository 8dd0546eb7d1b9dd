"""The decoding of streamed responses and of their events, for input in arbitrary pieces."""

import contextlib
import itertools
import json

import pytest

from holdfast._calls.event_parser import EventParser, ServerEvent
from holdfast._connections.http import NETWORK_ERRORS
from holdfast._connections.streamed_response import StreamedResponse

HEAD = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n"
CHUNKED_HEAD = HEAD + b"Transfer-Encoding: chunked\r\n\r\n"


def pieces(data, draw):
    cuts = sorted({0, len(data), *(draw.randrange(len(data)) for _ in range(draw.choice([0, 3, 200])))})
    return [data[start:end] for start, end in itertools.pairwise(cuts)]


def random_response(draw):
    """Returns a response and its events."""
    events = []
    content = b"retry: 1000\n\n"
    for number in range(draw.randint(1, 5)):
        data = {"type": "granted", "lock": "".join(draw.choices("a:\n\r é\u2028🔒", k=draw.randrange(30)))}
        events.append(ServerEvent(draw.choice([None, f"c.{number}.0"]), "granted", data))
        lines = [": comment", f"id: {events[-1].id or ''}", f"data: {json.dumps(data, ensure_ascii=False)}", "", ""]
        content += draw.choice(["\n", "\r\n"]).join(lines).encode()
    chunks = b"".join(
        b"%X%b\r\n%b\r\n" % (len(each), draw.choice([b"", b";a=b"]), each) for each in pieces(content, draw)
    )
    framings = [
        CHUNKED_HEAD + chunks + b"0\r\n\r\n",
        HEAD + b"\r\n" + content,
        HEAD + b"Content-Length: %d\r\n\r\n" % len(content) + content,
    ]
    return draw.choice(framings), events


def decode(received):
    response = StreamedResponse()
    parser = EventParser()
    return response, [event for piece in received for event in parser.feed(response.feed(piece))]


def test_the_events_do_not_depend_on_the_framing_or_on_how_the_bytes_arrive(draw):
    for _ in range(300):
        data, expected = random_response(draw)
        response, events = decode(pieces(data, draw))
        assert events == expected
        assert response.has_ended == (not data.startswith(HEAD + b"\r\n"))


def test_damaged_input_raises_only_network_errors(draw):
    for _ in range(500):
        data = bytearray(random_response(draw)[0])
        for _ in range(draw.randint(1, 4)):
            at = draw.randrange(len(data))
            data[at : at + draw.randrange(3)] = bytes(draw.choices(b'\r\n:-0f{["\xff\0', k=draw.randrange(3)))
        with contextlib.suppress(*NETWORK_ERRORS):
            decode(pieces(bytes(data), draw))


@pytest.mark.parametrize(
    ("beginning", "repeated"),
    [
        pytest.param(HEAD, b"a", id="head"),
        pytest.param(CHUNKED_HEAD, b"0", id="size of a chunk"),
        pytest.param(HEAD + b"\r\n", b"a", id="line"),
        pytest.param(HEAD + b"\r\n", b"data: %100d\n" % 1, id="lines of one event"),
    ],
)
def test_endless_input_is_rejected(beginning, repeated):
    with pytest.raises(ValueError, match=r"too long|more than 1 MiB"):
        decode([beginning, *itertools.repeat(repeated * (8192 // len(repeated)), 300)])


@pytest.mark.parametrize("data", [b"[]", b"{}", b'{"type": 1}', b"{", b"[" * 500_000], ids=lambda data: data[:12])
def test_data_that_is_not_an_event_is_rejected(data):
    with pytest.raises(ValueError):
        EventParser().feed(b"data: %b\n\n" % data)
