package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.QueuePosition;
import java.time.Duration;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The options that a recipe has set. Durations are in milliseconds.
 *
 * @param session the session that keeps the lock alive, whose TTL is then among the values
 */
record Options(
    Map<Option, Long> values,
    @Nullable SessionKeeper session,
    @Nullable Metadata metadata,
    @Nullable Consumer<? super QueuePosition> queueListener,
    @Nullable Consumer<? super HoldfastException> errorHandler) {
  static final Options DEFAULTS = new Options(Map.of(Option.TTL, 30_000L), null, null, null, null);
  static final Options JOB_DEFAULTS = DEFAULTS.with(Option.RETRY_DELAY, Duration.ofSeconds(15));
  static final Options PARTITION_DEFAULTS =
      DEFAULTS.with(Option.RESTART_DELAY, Duration.ofSeconds(1));

  /** Returns the defaults of a lock in a session. */
  static Options in(SessionKeeper session) {
    return new Options(
        Map.of(Option.TTL, session.lease.validity().ttlMs()), session, null, null, null);
  }

  Options with(Option option, Duration duration) {
    if (option == Option.TTL && session != null) {
      throw new IllegalStateException(
          "a lock in a session has the session's TTL: pass it to openSession()");
    }
    return with(option, option.check(duration));
  }

  Options with(Option option, long value) {
    Map<Option, Long> changed = new EnumMap<>(values);
    changed.put(option, option.check(value));
    return new Options(changed, session, metadata, queueListener, errorHandler);
  }

  Options withErrorHandler(Consumer<? super HoldfastException> handler) {
    return new Options(values, session, metadata, queueListener, requireNonNull(handler));
  }

  Options withQueueListener(Consumer<? super QueuePosition> listener) {
    return new Options(values, session, metadata, requireNonNull(listener), errorHandler);
  }

  Options withMetadata(Metadata changed) {
    return new Options(values, session, changed, queueListener, errorHandler);
  }

  /** Returns the signal that ends all waits and work with these options. */
  Cancellation scope(Engine engine) {
    return session == null ? engine.closing : session.signal.stop;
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
    Json body =
        toJson(
            Option.MAX_HOLD,
            Option.MIN_HOLD,
            Option.LOCK_DELAY,
            Option.LIMIT,
            Option.PERMITS,
            Option.MAX_ATTEMPTS,
            Option.RETRY_DELAY);
    if (metadata != null) {
      body.put("metadata", metadata.json);
    }
    return session == null ? body.putAll(toJson(Option.TTL)) : body.put("session", session.id);
  }
}
