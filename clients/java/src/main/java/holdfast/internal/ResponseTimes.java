package holdfast.internal;

/**
 * Decides when a call first hedges, from the slowest recent response. A fast cluster is left early,
 * and a slow one gets no extra attempts. Only the event loop uses it.
 */
final class ResponseTimes {
  private static final long FIRST_HEDGE_MIN_MS = 500;
  private static final long FACTOR = 3;

  /**
   * A response counts in its own period and in the next. Only a response starts a period, so an
   * idle client forgets nothing.
   */
  private static final long PERIOD_MS = 5000;

  private final Clock clock;
  private boolean hasSample;
  private long periodEndsAt;
  private long slowestMs;
  private long previousSlowestMs;

  ResponseTimes(Clock clock) {
    this.clock = clock;
  }

  void record(long tookMs) {
    long now = clock.now();
    if (now >= periodEndsAt) {
      periodEndsAt = now + PERIOD_MS;
      previousSlowestMs = slowestMs;
      slowestMs = 0;
    }
    slowestMs = Math.max(slowestMs, tookMs);
    hasSample = true;
  }

  /** Returns how long a node may be silent. It is unlimited until there has been a response. */
  long firstHedgeMs() {
    if (!hasSample) {
      return Waits.FOREVER_MS;
    }
    return Math.max(FACTOR * Math.max(slowestMs, previousSlowestMs), FIRST_HEDGE_MIN_MS);
  }
}
