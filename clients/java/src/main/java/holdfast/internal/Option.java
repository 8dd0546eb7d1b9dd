package holdfast.internal;

import java.time.Duration;

/** The numeric options, each with its field in the HTTP API and its range. */
enum Option {
  TTL("ttlMs", "TTL", 1000, days(1)),
  MAX_WAIT("waitMs", "maximum wait", 0, days(36_500)),
  MAX_HOLD("maxHoldMs", "maximum hold time", 1000, days(1)),
  MIN_HOLD("minHoldMs", "minimum hold time", 0, days(1)),
  LOCK_DELAY("lockDelayMs", "lock delay", 0, 3_600_000),
  LIMIT("limit", "limit", 1, 1_000_000),
  PERMITS("permits", "number of permits", 1, 1_000_000),
  MAX_ATTEMPTS("maxAttempts", "maximum number of attempts", 1, 1000),
  RETRY_DELAY("retryMs", "retry delay", 0, days(1)),
  CATCH_UP("catchUpMs", "catch-up time", 0, days(3650)),
  JITTER("jitterMs", "jitter", 0, days(3650)),
  START_DEADLINE("startDeadlineMs", "start deadline", 1000, days(3650)),
  MAX_PARTITIONS("maxPartitions", "maximum number of partitions", 1, 10_000),
  RESTART_DELAY("retryMs", "retry delay", 1, days(1)),
  HEALTHY_AFTER("healthyAfterMs", "time until work is healthy", 1, days(3650)),
  // Only the client uses these.
  DRAIN("", "drain time", 0, days(3650)),
  TIMEOUT("", "timeout", 1, days(1));

  final String field;
  private final String label;
  private final long lowest;
  private final long highest;

  Option(String field, String label, long lowest, long highest) {
    this.field = field;
    this.label = label;
    this.lowest = lowest;
    this.highest = highest;
  }

  long check(long count) {
    return checkRange(label, count, lowest, highest);
  }

  /** Returns the duration in milliseconds, rounded up. */
  long check(Duration duration) {
    checkRange(label, duration, Duration.ofMillis(lowest), Duration.ofMillis(highest));
    return duration.plusNanos(999_999).toMillis();
  }

  static <T extends Comparable<T>> T checkRange(String label, T value, T lowest, T highest) {
    if (value.compareTo(lowest) < 0 || value.compareTo(highest) > 0) {
      throw new IllegalArgumentException(
          "invalid %s %s: it must be from %s to %s".formatted(label, value, lowest, highest));
    }
    return value;
  }

  private static long days(int count) {
    return Duration.ofDays(count).toMillis();
  }
}
