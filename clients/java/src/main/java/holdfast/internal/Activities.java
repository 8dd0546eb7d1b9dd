package holdfast.internal;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** Counts the things in progress that a shutdown must wait for. */
final class Activities {
  private final AtomicInteger count = new AtomicInteger();
  private final CompletableFuture<Void> idle = new CompletableFuture<>();

  /** Keeps the count above zero until the shutdown begins. */
  private final Registration untilShutdown = enter();

  Registration enter() {
    var hasLeft = new AtomicBoolean();
    Registration activity =
        () -> {
          if (!hasLeft.getAndSet(true) && count.decrementAndGet() == 0) {
            idle.complete(null);
          }
        };
    // This comes last, so that a full heap leaves no count that nothing can end.
    count.incrementAndGet();
    return activity;
  }

  /** Returns a future that completes as soon as nothing is in progress. */
  CompletableFuture<Void> shutDown() {
    untilShutdown.close();
    return idle;
  }
}
