package holdfast.internal;

import java.time.Duration;

/**
 * The options that all uses of a lock have.
 *
 * @param <S> the public interface of the recipe
 */
abstract class Recipe<S> {
  final Engine engine;
  final Options options;

  Recipe(Engine engine, Options options) {
    this.engine = engine;
    this.options = options;
  }

  /** Returns a copy with other options. */
  abstract S with(Options changed);

  public S withTtl(Duration ttl) {
    return with(options.with(Option.TTL, ttl));
  }

  public S withMaxHold(Duration maxHold) {
    return with(options.with(Option.MAX_HOLD, maxHold));
  }

  public S withLockDelay(Duration delay) {
    return with(options.with(Option.LOCK_DELAY, delay));
  }
}
