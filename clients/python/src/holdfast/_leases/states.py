"""The lifecycles of clients, claims and workers, and the transitions that each of them allows.

A claim has two sides that advance independently. The application drives the caller's side, and the claim's thread
drives the protocol's side:

    caller:    WAITING     WORKING     FINISHED
    protocol:  ACQUIRING   HOLDING     RELEASING   ENDED

A lost lock and a closing client do not change the caller's state. They ask the work to stop, and the caller stays
WORKING until it has.
"""

from collections.abc import Mapping, Set
from enum import Enum, IntEnum, auto


class ClientState(IntEnum):
    """A client passes through these in order."""

    OPEN = auto()
    DRAINING = auto()
    """Scheduled runs finish, and can still acquire locks. No worker or campaign can start."""
    STOPPING = auto()
    """All work has been asked to stop, and keeps its locks until it has."""
    CLOSED = auto()
    """Every lock has been released, or is left to expire."""


class CallerState(Enum):
    WAITING = auto()
    """The caller has not received the grant."""
    WORKING = auto()
    """The caller has received the grant, and may be working under it."""
    FINISHED = auto()
    """The work has returned or raised, or the caller has released the lock."""
    GAVE_UP = auto()
    """The caller has left without the grant, so no work has run."""


class ProtocolState(Enum):
    NEW = auto()
    """The thread has not begun, and nothing has been sent."""
    ACQUIRING = auto()
    """The thread waits for the grant."""
    HOLDING = auto()
    """The grant is ready to use, and is kept until its work has ended."""
    WITHDRAWING = auto()
    """The thread cancels a request whose grant the caller never received."""
    RELEASING = auto()
    """The thread sends the release, and the caller waits for the result."""
    RETRYING_RELEASE = auto()
    """The caller has been told that no node responds. Only closing the client may wait for the retries."""
    RELEASING_LOST = auto()
    """A lost grant may still exist. The thread waits for its work, and then briefly tries to release it."""
    RETRYING_LOST = auto()
    """That release has failed, and nothing waits for its retries."""
    ENDED = auto()
    """The thread sends nothing more."""


class WorkerState(Enum):
    NEW = auto()
    """The thread has not begun, and nothing has been sent."""
    RUNNING = auto()
    """The worker starts the work that the node assigns."""
    DRAINING = auto()
    """A scheduler starts no new run, and leaves the current one alone."""
    STOPPING = auto()
    """Any remaining work has been asked to stop, and the worker hands over when it has."""
    ENDED = auto()
    """The thread sends nothing more."""


_TRANSITIONS: Mapping[Enum, Set[Enum]] = {
    # The caller's side of a claim.
    CallerState.WAITING: {CallerState.WORKING, CallerState.GAVE_UP},
    CallerState.WORKING: {CallerState.FINISHED},
    CallerState.FINISHED: set(),
    CallerState.GAVE_UP: set(),
    # The protocol's side. A second call of `release` leads from RETRYING_RELEASE back to RELEASING.
    ProtocolState.NEW: {ProtocolState.ACQUIRING},
    ProtocolState.ACQUIRING: {ProtocolState.HOLDING, ProtocolState.WITHDRAWING, ProtocolState.ENDED},
    ProtocolState.HOLDING: {
        ProtocolState.RELEASING,
        ProtocolState.RELEASING_LOST,
        ProtocolState.WITHDRAWING,
        ProtocolState.ENDED,
    },
    ProtocolState.WITHDRAWING: {ProtocolState.ENDED},
    ProtocolState.RELEASING: {ProtocolState.RETRYING_RELEASE, ProtocolState.ENDED},
    ProtocolState.RETRYING_RELEASE: {ProtocolState.RELEASING, ProtocolState.ENDED},
    ProtocolState.RELEASING_LOST: {ProtocolState.RETRYING_LOST, ProtocolState.ENDED},
    ProtocolState.RETRYING_LOST: {ProtocolState.ENDED},
    ProtocolState.ENDED: set(),
    # A worker.
    WorkerState.NEW: {WorkerState.RUNNING, WorkerState.ENDED},
    WorkerState.RUNNING: {WorkerState.DRAINING, WorkerState.STOPPING, WorkerState.ENDED},
    WorkerState.DRAINING: {WorkerState.STOPPING, WorkerState.ENDED},
    WorkerState.STOPPING: {WorkerState.ENDED},
    WorkerState.ENDED: set(),
}


def transition[State: (CallerState, ProtocolState, WorkerState)](current: State, *, to: State) -> State:
    """Checks a transition, and returns the new state. A signal handler may just have made the same transition."""
    if to is not current and to not in _TRANSITIONS[current]:
        raise AssertionError(f"there is no transition from {current} to {to}")
    return to
