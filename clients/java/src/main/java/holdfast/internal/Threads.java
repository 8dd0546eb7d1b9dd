package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;

/** All threads of a client. It shares none with the application or with another client. */
final class Threads {
  private static final long JOIN_TIMEOUT_MS = 1000;

  private final Queue<Thread> all = new ConcurrentLinkedQueue<>();
  private final @Nullable ClassLoader classLoader = Thread.currentThread().getContextClassLoader();
  private final ExecutorService renewals = newPool("renewal");
  private final ExecutorService requests = newPool("request");
  private final ExecutorService callbacks = newPool("callback");
  private final EventLoop loop;

  Threads(Clock clock) {
    loop = new EventLoop(clock, task -> newThread("loop", task));
    loop.start();
  }

  EventLoop loop() {
    return loop;
  }

  /**
   * Returns the pool for network I/O. Renewals have their own, in case the process runs out of
   * threads.
   */
  Executor poolFor(Priority priority) {
    return priority == Priority.RENEWAL ? renewals : requests;
  }

  /** Runs code of the application, which may block. */
  void callBack(Runnable callback) {
    loop.execute(
        () -> {
          try {
            callbacks.execute(callback);
          } catch (RejectedExecutionException closed) {
            newThread("callback", callback).start();
          }
        });
  }

  /**
   * Returns a daemon thread that inherits no thread-local values from the one that happens to
   * create it.
   */
  Thread newThread(String name, Runnable task) {
    var thread = new Thread(null, task, "holdfast-" + name, 0, false);
    thread.setDaemon(true);
    thread.setContextClassLoader(classLoader);
    all.removeIf(other -> other.getState() == Thread.State.TERMINATED);
    all.add(thread);
    return thread;
  }

  boolean includesCurrentThread() {
    return all.contains(Thread.currentThread());
  }

  /** Ends the idle threads, and briefly waits for the others. */
  void close() {
    loop.stop();
    List.of(renewals, requests, callbacks).forEach(ExecutorService::shutdown);
    all.remove(Thread.currentThread());
    long deadline = System.nanoTime() + MILLISECONDS.toNanos(JOIN_TIMEOUT_MS);
    for (Thread thread : all) {
      Waits.uninterruptibly(() -> NANOSECONDS.timedJoin(thread, deadline - System.nanoTime()));
    }
  }

  private ExecutorService newPool(String name) {
    return Executors.newCachedThreadPool(task -> newThread(name, task));
  }
}
