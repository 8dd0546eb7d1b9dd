package holdfast.internal;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/** Closes a client, in the steps that {@link holdfast.HoldfastClient#close} lists. */
final class Shutdown {
  /** Fires when a caller's limit ends the drains that have no drain time of their own. */
  final Cancellation drainLimit = new Cancellation();

  /** Fires when a caller's limit ends the wait for work and releases. */
  private final Cancellation waitLimit = new Cancellation();

  private final Engine engine;
  private final Set<Lease> heldByHand = ConcurrentHashMap.newKeySet();
  private final Set<Lease> sessions = ConcurrentHashMap.newKeySet();
  private final AtomicBoolean hasCloser = new AtomicBoolean();

  /** Completes with whether all locks were released. */
  private final CompletableFuture<Boolean> closed = new CompletableFuture<>();

  private volatile long releaseWaitMs;
  private volatile boolean hasLimit;

  Shutdown(Engine engine) {
    this.engine = engine;
    releaseWaitMs = engine.timeoutMs;
  }

  /** Records a lock that only the application can release. */
  void addHeldByHand(Lease lease) {
    heldByHand.add(lease);
    lease.end.closeOnCancel(() -> heldByHand.remove(lease));
  }

  void addSession(Lease lease) {
    sessions.add(lease);
    lease.end.closeOnCancel(() -> sessions.remove(lease));
  }

  /** Limits the drain, and then the remaining waits, even if closing has begun. */
  void limit(long limitMs) {
    hasLimit = true;
    releaseWaitMs = limitMs;
    engine.loop.schedule(limitMs, () -> drainLimit.cancel(StopReason.CLOSED));
    engine.closing.onCancel(
        reason -> engine.loop.schedule(limitMs, () -> waitLimit.cancel(reason)));
  }

  boolean hasLimit() {
    return hasLimit;
  }

  /** Returns whether the client is closed, and has released all its locks. */
  boolean close() {
    if (wouldWaitForItself()) {
      Thread closer = engine.threads.newThread("close", this::closeOnce);
      closer.setDaemon(false);
      closer.start();
    } else {
      closeOnce();
      Waits.awaitUninterruptibly(closed, Waits.FOREVER_MS);
    }
    return closed.getNow(false);
  }

  private boolean wouldWaitForItself() {
    return engine.threads.includesCurrentThread()
        || Execution.isInWorkOf(engine)
        || QueueListenerCall.isInListenerOf(engine);
  }

  private void closeOnce() {
    if (hasCloser.getAndSet(true)) {
      return;
    }
    try (var warning = engine.work.warnIfSlow((_, _) -> true)) {
      engine.draining.cancel(StopReason.CLOSED);
      Waits.awaitUninterruptibly(engine.drains.shutDown(), Waits.FOREVER_MS);
      engine.closing.cancel(StopReason.CLOSED);
      engine.work.await((_, _) -> true, waitLimit);
    }
    boolean hasReleasedAll = awaitReleases();
    if (hasReleasedAll || !engine.exits.hasFailed()) {
      terminate();
    } else {
      // The JVM is about to halt. Until then, the client renews what is still held.
      engine.events.flush();
      engine.log.flush();
    }
    closed.complete(hasReleasedAll);
  }

  private void terminate() {
    engine.terminated.cancel(StopReason.CLOSED);
    engine.transport.close();
    engine.events.flush();
    engine.log.flush();
    engine.threads.close();
  }

  private boolean awaitReleases() {
    long deadline = engine.clock.now() + releaseWaitMs;
    awaitUntil(engine.pending.shutDown(), deadline);
    boolean hasLeftLocks = warnOfHeldLocks();
    long graceDeadline = Math.min(engine.clock.now() + engine.shutdownTimeoutMs(), deadline);
    boolean isConfirmed = awaitUntil(engine.cleanups.shutDown(), graceDeadline);
    if (!isConfirmed) {
      engine.log.warn(
          "the cluster has not confirmed all releases, so some locks or requests are left to expire");
    }
    return isConfirmed && !hasLeftLocks;
  }

  private boolean awaitUntil(CompletableFuture<?> future, long deadline) {
    Waits.uninterruptibly(() -> waitLimit.await(future, deadline - engine.clock.now()));
    return future.isDone();
  }

  /** Returns whether any lock is still held. */
  private boolean warnOfHeldLocks() {
    List<Lease> working = engine.work.leases((_, _) -> true);
    if (!working.isEmpty()) {
      String when =
          engine.exits.hasFailed()
              ? "after System.exit. The renewals continue until the JVM halts"
              : "when closeWithin() stopped waiting. Call close(), or pass a longer limit";
      engine.log.warn(
          "the client leaves %s to expire, because the work was still running %s"
              .formatted(Lease.describe(working), when));
    }
    List<Lease> forgotten = List.copyOf(heldByHand);
    if (!forgotten.isEmpty()) {
      engine.log.warn(
          "close() leaves "
              + Lease.describe(forgotten)
              + " to expire, because a HeldLock was not closed. Close each HeldLock before or"
              + " while the client closes");
    }
    List<Lease> open = List.copyOf(sessions);
    for (Lease session : open) {
      engine.log.warn(
          "close() leaves session %s to expire, because a lock in it is still in use"
              .formatted(session.name()));
    }
    return !working.isEmpty() || !forgotten.isEmpty() || !open.isEmpty();
  }
}
