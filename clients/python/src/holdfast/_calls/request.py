"""The description of a call, and the response that ends it."""

import contextlib
import json
import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Literal

from .._base.json_object import Json
from .._settings.endpoints import Endpoint
from .lanes import LaneName

OWN_HEADERS = {"Holdfast-Api": "7", "User-Agent": "holdfast-python"}


@dataclass
class Request:
    method: str
    path: str
    # A function is called again for each attempt, with the duration of its long poll.
    body: Json | Callable[[float], Json] | None = None
    # The fields that identify a successful response. Any other response comes from a different server.
    expect: Mapping[str, object] = field(default_factory=dict)
    # The name in the path, after the field in which a response repeats it.
    subject: tuple[Literal["lock", "job", "group"], str] | None = None
    # Whether the call can obtain a lock, which the caller must give back if it has the wrong name.
    may_grant: bool = False
    # How long a node may hold the call open before it responds.
    poll: float = 0
    # For a call with a token: the cluster that issued it. Other calls follow the client to a new cluster.
    cluster: str | None = None
    # Set for an urgent call. Calls in different lanes never wait for each other.
    lane: LaneName | None = None
    # An abandoned request may block a lock, so the first attempt to withdraw it does not wait for a pause to end.
    is_withdrawal: bool = False
    # Whether a node's response can exceed what the client reads. For other calls, only a foreign server sends one.
    may_be_too_large: bool = False
    # Whether it only asks if the cluster is ready. A node responds without the leader, so the response time says
    # nothing about other calls. A gateway that rejects it is no sign of an outage.
    is_probe: bool = False
    attempts_max: float = math.inf
    # The number of attempts that were sent, and may therefore have taken effect.
    sent: int = 0


@dataclass(frozen=True)
class Response:
    status: int
    body: Json
    # The time just before the attempt was sent. A lease counts from here.
    sent_at: float
    endpoint: Endpoint
    # The cluster that executed the call, if it is known.
    cluster: str | None
    # The key and the extra headers that the attempt carried.
    credentials: Mapping[str, str] = field(repr=False)


def parse_object(content: bytes) -> Json | None:
    with contextlib.suppress(ValueError, RecursionError):
        body = json.loads(content)
        if isinstance(body, dict):
            return body
    return None


def parse_problem(content: bytes) -> Json | None:
    """Returns the body of an error response, or None if that is not from a Holdfast node."""
    body = parse_object(content) or {}
    return body if str(body.get("type")).startswith("urn:holdfast:error:") and "code" in body else None


def is_denial(body: Json) -> bool:
    return body.get("code") in ("unauthenticated", "forbidden")
