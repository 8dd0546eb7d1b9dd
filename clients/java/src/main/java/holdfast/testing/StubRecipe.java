package holdfast.testing;

import holdfast.QueuePosition;
import holdfast.internal.Metadata;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * The options that all uses of a lock in a {@link StubSession} have. Only the metadata has an
 * effect.
 *
 * @param <S> the public interface of the recipe
 */
abstract class StubRecipe<S> {
  final StubSession session;
  final Metadata metadata;

  StubRecipe(StubSession session, Metadata metadata) {
    this.session = session;
    this.metadata = metadata;
  }

  /** Returns a copy with other metadata. */
  abstract S with(Metadata changed);

  public S withTtl(Duration ttl) {
    throw new IllegalStateException("a lock in a session has the session's TTL");
  }

  public S withMaxHold(Duration maxHold) {
    return with(metadata);
  }

  public S withLockDelay(Duration delay) {
    return with(metadata);
  }

  public S withQueueListener(Consumer<? super QueuePosition> listener) {
    return with(metadata);
  }
}
