package holdfast.internal;

import holdfast.ClusterUnavailableException;
import holdfast.HoldfastException;
import holdfast.LockLostException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The locks of one acquire, from their grant to their release. */
final class Holding {
  /** The releases of one outage share one timeout, and the later ones wait only this long. */
  private static final long BRIEF_WAIT_MS = 250;

  final Engine engine;
  final List<LockKeeper> keepers;
  final LeaseSignal signal;

  private final long waitedMs;
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private volatile boolean isAbandoned;

  Holding(
      Engine engine,
      List<GrantedLock> locks,
      Options options,
      Cancellation working,
      long waitedMs) {
    this.engine = engine;
    this.waitedMs = waitedMs;
    try {
      keepers =
          locks.stream()
              .map(lock -> new LockKeeper(engine, lock, options, working, () -> isAbandoned))
              .toList();
      signal =
          new LeaseSignal(
              engine, keepers.stream().map(keeper -> keeper.lease).toList(), options.scope(engine));
    } catch (RuntimeException | Error e) {
      abandon();
      throw e;
    }
  }

  LockKeeper first() {
    return keepers.getFirst();
  }

  /** Tells the listener that the application is about to get the locks. */
  void reportGrant() {
    for (LockKeeper keeper : keepers) {
      keeper.reportGrant(waitedMs);
    }
  }

  /** Calls the work, and then releases the locks. */
  <T extends @Nullable Object> WorkResult<T> run(Callable<T> work) {
    reportGrant();
    WorkResult<T> result = Execution.run(signal, this, work);
    return result.afterRelease(release(RunOutcome.NONE));
  }

  /**
   * Gives up any lock that was not released. A full heap can fail any step between the grant and
   * the release, and the lock would then be renewed forever. This needs no memory.
   */
  void abandon() {
    isAbandoned = true;
  }

  /** Forgets locks that no caller has got. Withdrawing their request releases them. */
  void discard() {
    for (LockKeeper keeper : keepers) {
      keeper.lease.finish();
      keeper.leaveSession();
    }
  }

  /** Releases locks whose work the client did not call. */
  void close() {
    if (!isClosed.getAndSet(true) && release(RunOutcome.NONE) instanceof LockLostException lost) {
      throw (LockLostException) lost.fillInStackTrace();
    }
  }

  /**
   * Releases all locks, regardless of interrupts. Returns a loss if there is one, or else any other
   * failure.
   */
  @Nullable HoldfastException release(RunOutcome outcome) {
    try {
      HoldfastException failure = releaseAndWait(outcome);
      keepers.forEach(LockKeeper::leaveSession);
      return failure;
    } finally {
      abandon();
    }
  }

  private @Nullable HoldfastException releaseAndWait(RunOutcome outcome) {
    long waitMs = releaseWaitMs(outcome);
    var releases = keepers.stream().map(keeper -> keeper.release(outcome)).toList();
    var all = CompletableFuture.allOf(releases.toArray(CompletableFuture<?>[]::new));
    HoldfastException failure = null;
    if (!Waits.awaitUninterruptibly(all, waitMs)) {
      engine.overdueReleases.incrementAndGet();
      var _ = all.thenRun(engine.overdueReleases::decrementAndGet);
      failure =
          new ClusterUnavailableException(
              "outcome_unknown",
              "no node has confirmed the release of lock \"%s\", and the client keeps trying"
                  .formatted(first().lock.name()));
      engine.log.warn(failure.getMessage());
      keepers.forEach(keeper -> keeper.report.endWithLease());
    }
    for (var release : releases) {
      failure = release.getNow(Optional.empty()).orElse(failure);
      if (failure instanceof LockLostException) {
        break;
      }
    }
    return failure;
  }

  private long releaseWaitMs(RunOutcome outcome) {
    if (engine.overdueReleases.get() > 0 && !outcome.equals(RunOutcome.DONE)) {
      return BRIEF_WAIT_MS;
    }
    return signal.reason() == null ? engine.timeoutMs : engine.shutdownTimeoutMs();
  }
}
