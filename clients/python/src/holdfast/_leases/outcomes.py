"""What the client tells the cluster about the way in which work has ended."""

import asyncio
import contextlib
import re

from .._base.json_object import Json
from .._errors import ClientClosed

DONE: Json = {"outcome": "done"}


def run_outcome(reason: BaseException | None) -> Json:
    """Returns the outcome of an attempt at a run. An orderly shutdown does not use up an attempt."""
    if reason is None:
        return DONE
    return {"outcome": "interrupted" if is_interruption(reason) else "failed", "cause": cause_of(reason)}


def is_interruption(reason: BaseException) -> bool:
    return isinstance(reason, ClientClosed | KeyboardInterrupt | asyncio.CancelledError) or is_clean_exit(reason)


def is_clean_exit(reason: BaseException | None) -> bool:
    return isinstance(reason, SystemExit) and not reason.code


def cause_of(reason: BaseException) -> str:
    text = type(reason).__name__
    # Neither an exception that cannot be printed nor a cause that the API rejects may prevent the release.
    with contextlib.suppress(Exception):
        text = f"{text}: {reason}".removesuffix(": ")
    return re.sub(r"[\s\x00-\x1f\x7f-\x9f\ud800-\udfff\ufeff]+", " ", text[:256]).strip()
