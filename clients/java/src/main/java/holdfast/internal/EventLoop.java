package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The thread that runs all timers, and owns the state of calls and connections. Its tasks never
 * block, and never call the application.
 *
 * <p>The JDK's scheduled executor would not do. Its timers stop during a suspension, and its queue
 * has a lock, for which renewals could wait behind a virtual thread that gets no carrier.
 */
final class EventLoop implements Executor {
  /** A parked thread does not notice a suspension, so it reads the clock this often. */
  private static final long PARK_MAX_MS = 500;

  static final long PAUSE_AFTER_FAILURE_NANOS = 50_000_000;

  private record Key(long dueAt, long sequence) {}

  private final ConcurrentSkipListMap<Key, Runnable> tasks =
      new ConcurrentSkipListMap<>(
          Comparator.comparingLong(Key::dueAt).thenComparingLong(Key::sequence));
  private final Map<Long, Runnable> repairs = new ConcurrentSkipListMap<>();
  private final AtomicLong sequence = new AtomicLong();
  private final Clock clock;
  private final Thread thread;
  private volatile boolean isStopped;
  private @Nullable Throwable taskFailure;

  EventLoop(Clock clock, Function<Runnable, Thread> newThread) {
    this.clock = clock;
    thread = newThread.apply(this::run);
  }

  void start() {
    thread.start();
  }

  /** Runs a task soon. Once the loop has stopped, the caller's thread runs it. */
  @Override
  public void execute(Runnable task) {
    Key key = add(0, task);
    if (isStopped && tasks.remove(key) != null) {
      task.run();
    }
  }

  /** Waits for the result of a task, in a thread of the client that may block. */
  <T> T call(Supplier<T> task) throws InterruptedException {
    CompletableFuture<T> result = CompletableFuture.supplyAsync(task, this);
    Waits.await(result, Waits.FOREVER_MS);
    return result.join();
  }

  /** Runs a task after a delay, unless the loop stops first. */
  Registration schedule(long delayMs, Runnable task) {
    Key key = add(delayMs, task);
    return () -> tasks.remove(key);
  }

  /**
   * Runs a repair whenever a task has failed, usually on a full heap. That task may have been
   * anyone's.
   */
  Registration afterFailure(Runnable repair) {
    long key = sequence.incrementAndGet();
    repairs.put(key, repair);
    return () -> repairs.remove(key);
  }

  void stop() {
    isStopped = true;
    LockSupport.unpark(thread);
  }

  private Key add(long delayMs, Runnable task) {
    var key = new Key(clock.now() + Math.max(delayMs, 0), sequence.incrementAndGet());
    tasks.put(key, task);
    if (delayMs < PARK_MAX_MS) {
      LockSupport.unpark(thread);
    }
    return key;
  }

  private void run() {
    while (!isStopped) {
      try {
        recover();
        long idleMs = Math.min(runDueTasks(), PARK_MAX_MS);
        LockSupport.parkNanos(MILLISECONDS.toNanos(idleMs));
      } catch (RuntimeException | Error _) {
        // The leases depend on this thread. The next round reports a failed task.
        LockSupport.parkNanos(PAUSE_AFTER_FAILURE_NANOS);
      }
    }
    runDueTasks();
  }

  private void recover() {
    Throwable failure = taskFailure;
    if (failure != null) {
      List.copyOf(repairs.values()).forEach(Runnable::run);
      taskFailure = null;
      thread.getUncaughtExceptionHandler().uncaughtException(thread, failure);
    }
  }

  /** Returns the time until the next task is due. */
  private long runDueTasks() {
    for (var next = tasks.firstEntry(); next != null; next = tasks.firstEntry()) {
      long dueInMs = next.getKey().dueAt() - clock.now();
      if (dueInMs > 0) {
        return dueInMs;
      }
      try {
        if (tasks.remove(next.getKey()) != null) {
          next.getValue().run();
        }
      } catch (RuntimeException | Error e) {
        taskFailure = e;
        throw e;
      }
    }
    return PARK_MAX_MS;
  }
}
