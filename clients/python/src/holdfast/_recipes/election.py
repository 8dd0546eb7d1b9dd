"""Leader election: when a candidate campaigns again."""

from collections.abc import Callable

from .._base.clock import backoff, now
from .._errors import AccessDenied, ClientClosed, HoldfastError, LockLost, logger
from .._leases.claim import Claim

type ErrorHandler = Callable[[Exception], object]

# A campaign that lasted this long was healthy, so the backoff starts over.
_STABLE_AFTER = 60.0


class Campaign:
    """Decides how `lead` continues after a term, or the wait for one, has ended with an exception."""

    def __init__(self, on_error: ErrorHandler | None, *, retry_denied: bool) -> None:
        self._retry_denied = retry_denied
        self._on_error = on_error
        self._failures = 0
        self._began = now()
        # The backoff before the next claim.
        self.delay = 0.0
        # What `on_error` returned for the latest exception. The asyncio interface awaits it.
        self.handler_result: object = None

    def continues_after(self, claim: Claim, error: Exception) -> bool:
        """Returns False if the client was closed. Raises an error that campaigning again would not fix."""
        self.handler_result = None
        if claim.is_inherited():
            raise error
        if isinstance(error, ClientClosed) and claim.is_closing:
            return False
        was_lost = isinstance(error, LockLost) and error.details.get("lock") == claim.name
        is_denied = self._retry_denied and isinstance(error, AccessDenied) and not claim.is_taken
        if is_denied and self._on_error is not None:
            self.handler_result = self._on_error(error)
        elif not claim.is_taken:
            if not (is_denied or (isinstance(error, HoldfastError) and error.code in ("lock_lost", "quota_exceeded"))):
                raise error
            logger.warning("the campaign for %r failed, and is retried: %s", claim.name, error)
        elif not was_lost and self._on_error is not None:
            self.handler_result = self._on_error(error)
        elif not was_lost:
            logger.error("the leader of %r failed, and has stepped down", claim.name, exc_info=error)
        self._failures = 0 if was_lost else 1 if now() - self._began > _STABLE_AFTER else self._failures + 1
        self._began = now()
        self.delay = backoff(self._failures, first=1, longest=8 if is_denied else 32) if self._failures else 0
        return True
