"""Keeps a fork from interrupting the client's threads in OpenSSL, the resolver or an import.

A child inherits the mutexes that other threads hold at that moment, and would wait for them forever. The application
cannot avoid this, because the client opens some connections by itself.
"""

import contextlib
import os
import time
from collections.abc import Iterator

from .thread_cache import are_threads_greenlets

# A lookup can hang, and a fork must not.
_DELAY_MAX = 2.0
_CHECK_INTERVAL = 0.001

# When each section that is in progress began. It has no mutex, so a fork never delays a renewal.
_sections: dict[object, float] = {}


@contextlib.contextmanager
def delaying_forks() -> Iterator[None]:
    section = object()
    try:
        _sections[section] = time.monotonic()
        yield
    finally:
        _sections.pop(section, None)


def _wait_for_sections() -> None:
    # Greenlets survive a fork, and finish their sections in the child.
    if are_threads_greenlets():
        return
    called_at = time.monotonic()
    while sections := _sections.copy():
        if time.monotonic() >= min(called_at, max(sections.values())) + _DELAY_MAX:
            return
        time.sleep(_CHECK_INTERVAL)


# Windows has no fork.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_wait_for_sections, after_in_child=_sections.clear)
