package holdfast.internal;

import holdfast.HoldfastException;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** What all parts of one client share, and the order in which they shut down. */
final class Engine {
  final String owner;
  final long timeoutMs;
  final Clock clock;
  final Threads threads;
  final EventLoop loop;
  final Log log;
  final Transport transport;
  final ReentryDetector reentries;
  final ScheduleRegistry schedules;

  /** The first phase of closing, which stops only the schedulers in {@link #drains}. */
  final Cancellation draining = new Cancellation();

  /** The second phase, which stops all waits and all work. */
  final Cancellation closing = new Cancellation();

  /** The last phase, which also ends all leases. */
  final Cancellation terminated = new Cancellation();

  /** The schedulers that have a drain time. */
  final Activities drains = new Activities();

  /** The waiters, the held locks and all other workers. */
  final Activities pending = new Activities();

  /** The group of each running partition worker. */
  final Queue<String> partitionGroups = new ConcurrentLinkedQueue<>();

  /** How many unconfirmed releases have outlasted the wait of their caller. */
  final AtomicInteger overdueReleases = new AtomicInteger();

  private final Activities cleanups = new Activities();
  private final AtomicBoolean hasCloser = new AtomicBoolean();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();

  Engine(Settings settings) {
    owner = settings.ownerOrDefault();
    timeoutMs = settings.timeoutMs;
    clock = Clock.system(settings.wallClock);
    threads = new Threads(clock);
    loop = threads.loop();
    log = new Log(threads);
    reentries = new ReentryDetector(clock, log);
    schedules = new ScheduleRegistry(log);
    try {
      transport = new Transport(settings, clock, threads, log);
    } catch (RuntimeException invalid) {
      threads.close();
      throw invalid;
    }
  }

  /** Makes a call that is retried for the client's timeout, and waits for its response. */
  Response call(Request request, Cancellation cancellation) throws InterruptedException {
    try {
      cancellation.throwIfCanceled();
      return transport.send(request, timeoutMs).await(cancellation);
    } catch (HoldfastException e) {
      // The cause may be the same one that stops the calling work.
      Execution.deliverInterrupt();
      throw e;
    }
  }

  /** Starts a call that frees a lock. It continues without its caller, and closing waits for it. */
  Call cleanUp(Request request, long callTimeoutMs) {
    Registration activity = cleanups.enter();
    Call call = transport.send(request.priority(Priority.RELEASE), callTimeoutMs);
    call.whenDone(activity::close);
    return call;
  }

  /**
   * Limits each step of a shutdown that waits only for the cluster, so that a process exits before
   * it is killed.
   */
  long shutdownTimeoutMs() {
    return timeoutMs / 3;
  }

  void close() {
    if (threads.includesCurrentThread() || Execution.isInWorkOf(this)) {
      // This thread would wait for itself.
      Thread closer = threads.newThread("close", this::closeOnce);
      closer.setDaemon(false);
      closer.start();
    } else {
      closeOnce();
      Waits.awaitUninterruptibly(closed, Waits.FOREVER_MS);
    }
  }

  private void closeOnce() {
    if (hasCloser.getAndSet(true)) {
      return;
    }
    draining.cancel(StopReason.CLOSED);
    Waits.awaitUninterruptibly(drains.shutDown(), Waits.FOREVER_MS);

    closing.cancel(StopReason.CLOSED);
    long deadline = clock.now() + timeoutMs;
    if (!Waits.awaitUninterruptibly(pending.shutDown(), timeoutMs)) {
      log.warn(
          "some work has not returned, or a HeldLock was not closed, so its lock is left to expire");
    }
    long graceMs = Math.min(shutdownTimeoutMs(), deadline - clock.now());
    if (!Waits.awaitUninterruptibly(cleanups.shutDown(), graceMs)) {
      log.warn(
          "the cluster has not confirmed all releases, so some locks or requests are left to expire");
    }

    terminated.cancel(StopReason.CLOSED);
    transport.close();
    log.flush();
    threads.close();
    closed.complete(null);
  }
}
