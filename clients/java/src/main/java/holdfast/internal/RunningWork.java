package holdfast.internal;

import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiPredicate;
import java.util.stream.Stream;

/**
 * The calls of a client's work that have not returned. Closing waits for those that still hold a
 * lock. The methods select work by its signal and its thread.
 */
final class RunningWork {
  private static final long SLOW_MS = 15_000;

  private final Map<LeaseSignal, Thread> threads = new ConcurrentHashMap<>();
  private final EventLoop loop;
  private final Log log;

  RunningWork(EventLoop loop, Log log) {
    this.loop = loop;
    this.log = log;
  }

  /** Records that this thread runs the work of a signal, until the result is closed. */
  Registration add(LeaseSignal signal) {
    Registration running = () -> threads.remove(signal);
    threads.put(signal, Thread.currentThread());
    return running;
  }

  /** Returns the leases that are still renewed for the work. */
  List<Lease> leases(BiPredicate<LeaseSignal, Thread> isSelected) {
    return renewedAmong(signals(isSelected).flatMap(signal -> signal.leases.stream()).toList());
  }

  private Stream<LeaseSignal> signals(BiPredicate<LeaseSignal, Thread> isSelected) {
    return threads.entrySet().stream()
        .filter(entry -> isSelected.test(entry.getKey(), entry.getValue()))
        .map(Map.Entry::getKey);
  }

  /** Returns the leases, even lost ones, under which the work of a session is running. */
  List<Lease> leasesIn(Cancellation scope) {
    return threads.keySet().stream()
        .filter(signal -> signal.scope == scope)
        .flatMap(signal -> signal.leases.stream())
        .toList();
  }

  static List<Lease> renewedAmong(List<Lease> leases) {
    return leases.stream().filter(lease -> !lease.end.isCanceled()).toList();
  }

  /**
   * Waits until the work has returned, has lost its locks or is detached, or until the limit fires.
   */
  void await(BiPredicate<LeaseSignal, Thread> isSelected, Cancellation limit) {
    for (LeaseSignal signal : signals(isSelected).toList()) {
      for (Lease lease : signal.leases) {
        CompletableFuture<Void> ended = signal.detached.copy();
        lease.end.onCancel(_ -> ended.complete(null));
        Waits.uninterruptibly(() -> limit.await(ended, Waits.FOREVER_MS));
      }
    }
  }

  /** Says once which work a slow shutdown waits for, unless the result is closed first. */
  Registration warnIfSlow(BiPredicate<LeaseSignal, Thread> isSelected) {
    return loop.schedule(SLOW_MS, () -> warnOf(leases(isSelected)));
  }

  Registration warnIfSlowIn(Cancellation scope) {
    return loop.schedule(SLOW_MS, () -> warnOf(renewedAmong(leasesIn(scope))));
  }

  private void warnOf(List<Lease> leases) {
    if (!leases.isEmpty()) {
      log.warn(
          "close() has waited 15 s for the work under "
              + Lease.describe(leases)
              + ", and keeps renewing until that work returns. Make the work stop when it is"
              + " interrupted, or call closeWithin() on the client");
    }
  }
}
