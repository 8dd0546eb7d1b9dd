"""Derives from a client's recent response times how long a node may be silent before a new call hedges."""

import math

from .._base.clock import now

_DELAY_MIN = 0.5
_SAFETY_FACTOR = 3
# The slowest response is forgotten with this half-life, but no single response takes more than a fifth off it.
_HALF_LIFE = 10.0
_DECAY_MAX = 0.8


class ResponseTimes:
    """It has no mutex, because a race only loses one sample."""

    def __init__(self) -> None:
        # It is infinite until a response has shown how fast the cluster is.
        self.hedge_delay = math.inf
        self._slowest = 0.0
        self._recorded_at = -math.inf

    def record(self, duration: float) -> None:
        moment = now()
        decay = max(_DECAY_MAX, 0.5 ** ((moment - self._recorded_at) / _HALF_LIFE))
        self._slowest = max(duration, self._slowest * decay)
        self._recorded_at = moment
        self.hedge_delay = max(_DELAY_MIN, _SAFETY_FACTOR * self._slowest)
