package holdfast.testing;

import holdfast.Computation;
import holdfast.Work;
import holdfast.internal.Metadata;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The ways to hold a lock or a multi-lock in a {@link StubSession}.
 *
 * @param <G> what work gets
 * @param <H> what the caller of {@code acquire} gets
 */
abstract class StubLockingRecipe<S, G, H extends G> extends StubRecipe<S> {
  StubLockingRecipe(StubSession session, Metadata metadata) {
    super(session, metadata);
  }

  public abstract H acquire();

  abstract void release(H held);

  public S withMinHold(Duration minHold) {
    return with(metadata);
  }

  public S withMaxWait(Duration maxWait) {
    return with(metadata);
  }

  public S withMetadata(Map<String, ?> fields) {
    return with(Metadata.of(fields));
  }

  public Optional<H> tryAcquire() {
    return Optional.of(acquire());
  }

  public <X extends Exception> void runLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    var _ = tryRunLocked(work);
  }

  public <X extends Exception> boolean tryRunLocked(Work<? super G, X> work)
      throws X, InterruptedException {
    return this.<Boolean, X>callLocked(grant -> {
      work.run(grant);
      return true;
    });
  }

  public <T extends @Nullable Object, X extends Exception> T callLocked(
      Computation<? super G, T, X> work) throws X, InterruptedException {
    H held = acquire();
    try {
      return work.call(held);
    } finally {
      release(held);
      // The loss of the member lock fails the call, although its own lock was held to the end.
      session.throwIfLost();
    }
  }
}
