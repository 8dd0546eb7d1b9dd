"""What watches and observers share: the path of their stream, and the ways in which they end."""

import contextlib
import urllib.parse
from collections.abc import Iterator, Mapping

from .._base.cancellation import Forked
from .._base.clock import backoff
from .._errors import ClientClosed, HoldfastError, logger
from .._settings.credential_reader import CredentialReader


def events_path(query: Mapping[str, str]) -> str:
    return "/v1/events?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)


def reconnect_delay(failures: int) -> float:
    return backoff(failures, first=0.1, longest=2)


@contextlib.contextmanager
def ending_with_client() -> Iterator[None]:
    """A closed client ends the iteration without an error."""
    try:
        yield
    except ClientClosed:
        pass
    except Forked:
        raise RuntimeError("this watch or observer belongs to the parent process: start another after a fork") from None


class KeyWait:
    """Lets a subscription that has worked outlast a rejected key, if that comes from a file and may be replaced."""

    def __init__(self, credentials: CredentialReader, subject: str) -> None:
        self._may_change = credentials.has_header_files
        self._subject = subject
        self.has_worked = False
        self._has_warned = False

    def record_success(self) -> None:
        self.has_worked = True
        self._has_warned = False

    def survive(self, denial: HoldfastError) -> None:
        """Raises the denial, unless the subscription should try again."""
        if not (denial.code == "unauthenticated" and self.has_worked and self._may_change):
            raise denial
        if not self._has_warned:
            self._has_warned = True
            logger.warning("%s waits for a valid key in the key file or headers file: %s", self._subject, denial)
