"""Leader election: when a candidate campaigns again."""

from .._errors import ClientClosed, LockLost
from .._leases.claim import Claim
from .supervisor import Supervisor


class Campaign(Supervisor):
    """Decides how `lead` continues after a term, or the wait for one, has ended with an exception."""

    def continues_after(self, claim: Claim, error: Exception) -> bool:
        """Returns False if the client was closed. Raises an error that campaigning again would not fix."""
        self.handler_result = None
        if claim.is_inherited():
            raise error
        if isinstance(error, ClientClosed) and claim.is_closing:
            return False
        if not claim.is_taken:
            self._retry_acquire(error, message=f"the campaign for {claim.name!r} failed")
        elif isinstance(error, LockLost) and error.details.get("lock") == claim.name:
            self._retry_after_loss(delay=0)
        else:
            self._retry_work(error, message=f"the leader of {claim.name!r} failed, and has stepped down")
        return True
