package holdfast.internal;

import holdfast.HoldfastException;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Repeats the rounds of a candidate or a reopening session, with a backoff after each failure. A
 * round waits for a lock or a session, calls the work, and releases what it holds.
 */
final class Repeater {
  private static final Backoff BACKOFF = new Backoff(1000, 32_000);
  private static final long HEALTHY_AFTER_MS = 60_000;

  /** A valid key may still arrive, and a quota or the heap may free up. */
  private static final Set<String> TEMPORARY =
      Set.of("unauthenticated", "forbidden", "not_owner", "quota_exceeded", "outcome_unknown");

  private final Supervisor supervisor;
  private int failures;
  private boolean wasAccepted;

  Repeater(Supervisor supervisor) {
    this.supervisor = supervisor;
  }

  /** Runs one round after another until the worker stops. The result completes with the last. */
  CompletableFuture<Void> repeat(Supervisor.Task round) throws InterruptedException {
    CompletableFuture<Void> latest = CompletableFuture.completedFuture(null);
    while (!supervisor.stopping.isCanceled()) {
      var ended = new CompletableFuture<Void>();
      latest = ended;
      supervisor.spawn(round, () -> ended.complete(null));
      supervisor.stopping.await(ended, Waits.FOREVER_MS);
    }
    return latest;
  }

  /** Waits for the lock of a round, and records whether a node has accepted its name. */
  Holding acquire(Acquisition acquisition, Cancellation working) throws InterruptedException {
    try {
      return acquisition.acquire(working);
    } finally {
      wasAccepted |= acquisition.wasAccepted();
    }
  }

  /** Throws the failure of a call if no later round can succeed. */
  void throwIfFatal(HoldfastException failure) {
    boolean isNewMismatch = wasAccepted && failure.code().equals("bad_answer");
    if (!TEMPORARY.contains(failure.code()) && !isNewMismatch) {
      throw failure;
    }
  }

  /** Resets the backoff after work that has lasted. */
  void noteWork(long lastedMs) {
    if (lastedMs > HEALTHY_AFTER_MS) {
      failures = 0;
    }
  }

  /** Reports a failure, and returns the delay before the next round. */
  long report(HoldfastException failure) {
    supervisor.report(failure);
    return BACKOFF.delayMs(failures++);
  }

  void pause(long delayMs) {
    // The work may have left its thread interrupted.
    Waits.uninterruptibly(() -> supervisor.stopping.sleep(delayMs));
  }
}
