package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs all timers and tasks one at a time, and owns the state of calls and connections. Its tasks
 * never block, and never call the application.
 *
 * <p>The loop has its own thread, but a request thread may {@linkplain #assist assist} it before
 * and after its I/O. That halves the handovers between threads in a call. The application's threads
 * and virtual threads never assist, so they cannot delay a renewal.
 *
 * <p>The JDK's scheduled executor would not do. Its timers stop during a suspension, and its queue
 * has a lock, for which renewals could wait behind a virtual thread that gets no carrier.
 */
final class EventLoop implements Executor {
  /** A parked thread does not notice a suspension, so it reads the clock this often. */
  private static final long PARK_MAX_MS = 500;

  static final long PAUSE_AFTER_FAILURE_NANOS = 50_000_000;

  private record Key(long dueAt, long sequence) implements Comparable<Key> {
    @Override
    public int compareTo(Key other) {
      return dueAt == other.dueAt
          ? Long.compare(sequence, other.sequence)
          : Long.compare(dueAt, other.dueAt);
    }
  }

  private final ConcurrentSkipListMap<Key, Runnable> tasks = new ConcurrentSkipListMap<>();
  private final Registry<Runnable> repairs = new Registry<>();
  private final AtomicLong sequence = new AtomicLong();

  /**
   * Held by the thread that runs the tasks. That thread looks for due tasks again after unlocking,
   * so a task that is added meanwhile needs no wakeup.
   */
  private final ReentrantLock turn = new ReentrantLock();

  private final Clock clock;
  private final Thread thread;
  private volatile boolean isStopped;
  private volatile @Nullable Throwable taskFailure;

  /** The I/O that the assisting thread does after its turn. */
  private @Nullable Runnable assistantJob;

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
    if (enqueue(task)) {
      wake();
    }
  }

  /**
   * Like {@link #execute}, but wakes no thread. If the result is true, the caller must see to it
   * that some thread calls {@link #assist} or {@link #wake}.
   */
  boolean enqueue(Runnable task) {
    Key key = add(0, task);
    if (isStopped && tasks.remove(key) != null) {
      task.run();
      return false;
    }
    return !turn.isLocked();
  }

  void wake() {
    LockSupport.unpark(thread);
  }

  /**
   * Runs the due tasks in this request thread, unless another thread is running them. It stops
   * early if a task {@linkplain #offerToAssistant offers} a job, and returns that job.
   */
  @Nullable Runnable assist() {
    if (isStopped || !turn.tryLock()) {
      return null;
    }
    Runnable job = null;
    try {
      try {
        runDueTasks();
      } finally {
        job = assistantJob;
        assistantJob = null;
        turn.unlock();
      }
      if (untilDueMs() <= 0) {
        wake();
      }
    } catch (RuntimeException | Error _) {
      wake(); // The loop's own thread repairs and reports a failed task.
    }
    return job;
  }

  /** Returns whether the thread of the current task will run this job, which may block. */
  boolean offerToAssistant(Runnable job) {
    boolean isAssisting = turn.isHeldByCurrentThread() && !thread.equals(Thread.currentThread());
    if (!isAssisting || assistantJob != null) {
      return false;
    }
    assistantJob = job;
    return true;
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
    boolean needsWakeup = delayMs > 0 ? delayMs < PARK_MAX_MS : !turn.isLocked();
    if (needsWakeup) {
      wake();
    }
    return () -> tasks.remove(key);
  }

  /**
   * Runs a repair whenever a task has failed, usually on a full heap. That task may have been
   * anyone's.
   */
  Registration afterFailure(Runnable repair) {
    return repairs.add(repair);
  }

  void stop() {
    isStopped = true;
    wake();
  }

  private Key add(long delayMs, Runnable task) {
    var key = new Key(clock.now() + Math.max(delayMs, 0), sequence.incrementAndGet());
    tasks.put(key, task);
    return key;
  }

  private void run() {
    while (!isStopped) {
      try {
        takeTurn();
        LockSupport.parkNanos(MILLISECONDS.toNanos(Math.min(untilDueMs(), PARK_MAX_MS)));
      } catch (RuntimeException | Error _) {
        // The leases depend on this thread. The next round reports a failed task.
        LockSupport.parkNanos(PAUSE_AFTER_FAILURE_NANOS);
      }
    }
    takeTurn();
  }

  private void takeTurn() {
    turn.lock();
    try {
      recover();
      runDueTasks();
    } finally {
      turn.unlock();
    }
  }

  private void recover() {
    Throwable failure = taskFailure;
    if (failure != null) {
      repairs.values().forEach(Runnable::run);
      taskFailure = null;
      thread.getUncaughtExceptionHandler().uncaughtException(thread, failure);
    }
  }

  private long untilDueMs() {
    var next = tasks.firstEntry();
    return next == null ? PARK_MAX_MS : next.getKey().dueAt() - clock.now();
  }

  /** No task runs between a failure and the repairs. */
  private void runDueTasks() {
    while (taskFailure == null && assistantJob == null) {
      var next = tasks.firstEntry();
      if (next == null || next.getKey().dueAt() > clock.now()) {
        return;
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
  }
}
