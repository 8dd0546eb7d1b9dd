"""Tells the failure of a program from its shutdown.

A shutdown waits for work without a limit, because a supervisor has asked for it and will end the process. No supervisor
knows of a failure, and the work may be waiting for the code that has failed. So each wait after a failure has a limit.
"""

import asyncio
import sys

from .._errors import ClientClosed

GRACE_PERIOD = 15.0
"""After a failure: the drain time of a schedule that has none, and then the time that work gets to stop."""


def is_failure(error: BaseException | None, *, is_closing: bool) -> bool:
    """Whether the exception is a failure. Once closing has begun, ClientClosed is the way in which work stops."""
    match error:
        case None | KeyboardInterrupt() | asyncio.CancelledError() | GeneratorExit():
            return False
        case SystemExit(code=int(code)):
            # By convention, a higher code reports a signal.
            return 1 <= code <= 127
        case SystemExit(code=message):
            return message is not None
        case BaseExceptionGroup(exceptions=parts):
            return any(is_failure(part, is_closing=is_closing) for part in parts)
        case ClientClosed():
            return not is_closing
        case _:
            # This is the cancellation of gevent and eventlet.
            greenlet = sys.modules.get("greenlet")
            return greenlet is None or not isinstance(error, greenlet.GreenletExit)


def uncaught_exception() -> BaseException | None:
    """Returns the exception that has ended the main thread. The interpreter does not reveal a SystemExit."""
    error: BaseException | None = getattr(sys, "last_exc", None)
    if error is None or error.__traceback__ is None or hasattr(sys, "ps1"):
        return None
    # Test runners and consoles also record exceptions there, which have not passed the outermost frame.
    return error if error.__traceback__.tb_frame.f_back is None else None
