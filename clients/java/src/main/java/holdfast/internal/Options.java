package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import java.time.Duration;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The options that a recipe has set. Durations are in milliseconds. */
record Options(
    Map<Option, Long> values, @Nullable Consumer<? super HoldfastException> errorHandler) {
  static final Options DEFAULTS = new Options(Map.of(Option.TTL, 30_000L), null);
  static final Options JOB_DEFAULTS = DEFAULTS.with(Option.RETRY_DELAY, Duration.ofSeconds(15));
  static final Options PARTITION_DEFAULTS =
      DEFAULTS.with(Option.RESTART_DELAY, Duration.ofSeconds(1));

  Options with(Option option, Duration duration) {
    return with(option, option.check(duration));
  }

  Options with(Option option, long value) {
    Map<Option, Long> changed = new EnumMap<>(values);
    changed.put(option, option.check(value));
    return new Options(changed, errorHandler);
  }

  Options withErrorHandler(Consumer<? super HoldfastException> handler) {
    return new Options(values, requireNonNull(handler));
  }

  boolean has(Option option) {
    return values.containsKey(option);
  }

  long get(Option option) {
    return get(option, 0);
  }

  long get(Option option, long fallback) {
    return values.getOrDefault(option, fallback);
  }

  /** Returns the longest lease that a grant can have. */
  long leaseMs() {
    return Math.min(get(Option.TTL), get(Option.MAX_HOLD, Long.MAX_VALUE));
  }

  /** Returns the fields for those of the options that are set. */
  Json toJson(Option... options) {
    var json = new Json();
    for (Option option : options) {
      if (has(option)) {
        json.put(option.field, get(option));
      }
    }
    return json;
  }

  Json toAcquireBody() {
    return toJson(
        Option.TTL,
        Option.MAX_HOLD,
        Option.MIN_HOLD,
        Option.LOCK_DELAY,
        Option.LIMIT,
        Option.PERMITS,
        Option.MAX_ATTEMPTS,
        Option.RETRY_DELAY);
  }
}
