"""What `lead` and `run_in_session` share: they report the errors of their work, back off, and start it again."""

from collections.abc import Callable

from .._base.clock import backoff, now
from .._errors import AccessDenied, HoldfastError, logger

type ErrorHandler = Callable[[Exception], object]

# An attempt that lasted this long was healthy, so the backoff starts over.
_STABLE_AFTER = 60.0


class Supervisor:
    def __init__(self, on_error: ErrorHandler | None, *, retry_denied: bool) -> None:
        self._retry_denied = retry_denied
        self._on_error = on_error
        self._failures = 0
        self._began = now()
        # The backoff before the next claim.
        self.delay = 0.0
        # What `on_error` returned for the latest exception. The asyncio interface awaits it.
        self.handler_result: object = None

    def _retry_acquire(self, error: Exception, *, message: str) -> None:
        """Follows an error that has kept the work from starting. Raises it if trying again would not fix it."""
        is_denied = self._retry_denied and isinstance(error, AccessDenied)
        if not (is_denied or (isinstance(error, HoldfastError) and error.code in ("lock_lost", "quota_exceeded"))):
            raise error
        if is_denied and self._on_error is not None:
            self.handler_result = self._on_error(error)
        else:
            logger.warning("%s, and is retried: %s", message, error)
        self._back_off(longest=8 if is_denied else 32)

    def _retry_work(self, error: Exception, *, message: str) -> None:
        self._report(error, message=message)
        self._back_off(longest=32)

    def _retry_after_loss(self, *, delay: float) -> None:
        self._failures = 0
        self._began = now()
        self.delay = delay

    def _report(self, error: Exception, *, message: str) -> None:
        if self._on_error is not None:
            self.handler_result = self._on_error(error)
        else:
            logger.error("%s", message, exc_info=error)

    def _back_off(self, *, longest: float) -> None:
        self._failures = 1 if now() - self._began > _STABLE_AFTER else self._failures + 1
        self._began = now()
        self.delay = backoff(self._failures, first=1, longest=longest)
