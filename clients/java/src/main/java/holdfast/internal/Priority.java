package holdfast.internal;

/**
 * Decides which calls go first when connections or requests are scarce. Each has its own {@link
 * Lane}.
 */
enum Priority {
  /** Keeps a lease. It is never paused. */
  RENEWAL(64),
  /** Frees a lock for its next holder. It yields only to renewals. */
  RELEASE(64),
  ORDINARY(256),
  /** Waits in a lock's queue, where it would lose its position if it had to wait for a turn. */
  LONG_POLL(Integer.MAX_VALUE);

  /**
   * The most concurrent calls, which limits threads and connections during a burst or an outage.
   */
  final int callsMax;

  Priority(int callsMax) {
    this.callsMax = callsMax;
  }

  /** Returns whether such a call may use the reserved connection. */
  boolean isUrgent() {
    return this == RENEWAL || this == RELEASE;
  }

  /**
   * Returns whether such a call leaves a silent node early. Renewals and long polls gain little by
   * that, and there can be thousands of them.
   */
  boolean hedgesEarly() {
    return this == RELEASE || this == ORDINARY;
  }
}
