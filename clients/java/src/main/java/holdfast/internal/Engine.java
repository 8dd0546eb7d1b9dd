package holdfast.internal;

import holdfast.HoldfastException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;

/** What all parts of one client share. */
final class Engine {
  final String owner;
  final long timeoutMs;
  final Clock clock;
  final Threads threads;
  final EventLoop loop;
  final Log log;
  final ListenerQueue events;
  final RenewalHints hints;
  final Transport transport;
  final ReentryDetector reentries;
  final ScheduleRegistry schedules = new ScheduleRegistry();
  final RunningWork work;
  final ExitWatcher exits;
  final Shutdown shutdown;

  /**
   * The first phase of closing, which stops candidates, reopening sessions, partitions and the
   * requests of schedulers.
   */
  final Cancellation draining = new Cancellation();

  /** The second phase, which stops all other waits and work. */
  final Cancellation closing = new Cancellation();

  /** The last phase, which also ends all leases. */
  final Cancellation terminated = new Cancellation();

  /** The schedulers, until their drain has ended. */
  final Activities drains = new Activities();

  /** The waiters, the held locks and the workers. */
  final Activities pending = new Activities();

  /** The group of each running partition worker. */
  final Queue<String> partitionGroups = new ConcurrentLinkedQueue<>();

  /** How many unconfirmed releases have outlasted the wait of their caller. */
  final AtomicInteger overdueReleases = new AtomicInteger();

  /** The releases and withdrawals in progress. */
  final Activities cleanups = new Activities();

  Engine(Settings settings, Clock clock) {
    this.clock = clock;
    owner = settings.ownerOrDefault();
    timeoutMs = settings.timeoutMs;
    threads = new Threads(clock);
    loop = threads.loop();
    log = new Log(threads);
    events = new ListenerQueue(settings.listener, threads, log);
    reentries = new ReentryDetector(clock, log);
    hints = new RenewalHints(clock, loop);
    try {
      transport = new Transport(settings, clock, threads, log, events, hints);
    } catch (RuntimeException invalid) {
      threads.close();
      throw invalid;
    }
    work = new RunningWork(loop, log);
    exits = new ExitWatcher(this, settings.exitGraceMs);
    shutdown = new Shutdown(this);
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
}
