package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** All threads of a client. It shares no platform thread with the application or another client. */
final class Threads {
  private static final long JOIN_TIMEOUT_MS = 1000;
  private static final long IDLE_TIMEOUT_MS = 60_000;
  private static final long SHORTAGE_IDLE_TIMEOUT_MS = 500;
  private static final long RETRY_MS = 100;
  private static final int RESERVED_THREADS = 2;

  private final Set<Thread> all = ConcurrentHashMap.newKeySet();

  /** The threads whose task has ended. Closing still waits for them while they are alive. */
  private final Queue<Thread> ending = new ConcurrentLinkedQueue<>();

  private final @Nullable ClassLoader classLoader = Thread.currentThread().getContextClassLoader();
  private final ThreadPoolExecutor renewals = newExecutor("renewal", RESERVED_THREADS);
  private final ThreadPoolExecutor requests = newExecutor("request", 0);
  private final ExecutorService callbacks = newExecutor("callback", 0);
  private final EventLoop loop;

  /** Tests replace this to simulate a limit on threads. */
  volatile Consumer<Thread> starter = Thread::start;

  Threads(Clock clock) {
    loop = new EventLoop(clock, task -> newThread("loop", task));
    loop.start();
    renewals.prestartAllCoreThreads();
  }

  EventLoop loop() {
    return loop;
  }

  /**
   * Returns the platform threads for network I/O. Renewals have their own, in case the process runs
   * out of threads.
   */
  Executor executorFor(Priority priority) {
    return priority == Priority.RENEWAL ? renewals : requests;
  }

  /**
   * Returns whether the current thread is virtual, and frees its carrier while it waits. In a
   * static initializer or below native code it does not, and could wait forever for an attempt that
   * needs that carrier.
   */
  static boolean canLeaveCarrier() {
    return Thread.currentThread().isVirtual()
        && StackWalker.getInstance().walk(frames -> frames.noneMatch(Threads::pinsCarrier));
  }

  private static boolean pinsCarrier(StackWalker.StackFrame frame) {
    return frame.isNativeMethod() || frame.getMethodName().equals("<clinit>");
  }

  /** Runs the I/O of a virtual caller. The task must end when its connection is closed. */
  void startVirtual(Runnable task) {
    Thread.ofVirtual().name("holdfast-request").inheritInheritableThreadLocals(false).start(task);
  }

  /** Runs code of the application, which may block. */
  void callBack(Runnable callback) {
    dispatch(callback, () -> loop.schedule(RETRY_MS, () -> callBack(callback)));
  }

  /** Runs a task that rarely blocks and cannot wait. Without a thread for it, the loop runs it. */
  void runAside(Runnable task) {
    dispatch(task, task);
  }

  private void dispatch(Runnable task, Runnable withoutThread) {
    loop.execute(() -> {
      try {
        callbacks.execute(task);
      } catch (RejectedExecutionException _) {
        newThread("callback", task).start();
      } catch (OutOfMemoryError _) {
        Waits.repeatWhileHeapIsFull(withoutThread);
      }
    });
  }

  /**
   * Returns a daemon thread that inherits no thread-local values from the one that happens to
   * create it.
   */
  Thread newThread(String name, Runnable task) {
    Runnable register =
        () -> {
          // A sweep of all threads would make the cost of starting many of them quadratic.
          ending.removeIf(other -> !other.isAlive() && all.remove(other));
          all.add(Thread.currentThread());
        };
    Runnable retire = () -> ending.add(Thread.currentThread());
    Runnable registered =
        () -> {
          Waits.repeatWhileHeapIsFull(register);
          try {
            task.run();
          } finally {
            Waits.repeatWhileHeapIsFull(retire);
          }
        };
    var thread = new Thread(null, registered, "holdfast-" + name, 0, false);
    thread.setDaemon(true);
    thread.setContextClassLoader(classLoader);
    return thread;
  }

  /**
   * Starts a thread, or throws {@link OutOfMemoryError}. The idle threads that a burst of requests
   * has left may be the cause, so they then end early.
   */
  void start(String name, Runnable task) {
    try {
      starter.accept(newThread(name, task));
    } catch (OutOfMemoryError noThread) {
      requests.setKeepAliveTime(SHORTAGE_IDLE_TIMEOUT_MS, MILLISECONDS);
      throw noThread;
    }
    requests.setKeepAliveTime(IDLE_TIMEOUT_MS, MILLISECONDS);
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

  private ThreadPoolExecutor newExecutor(String name, int reserved) {
    return new ThreadPoolExecutor(
        reserved,
        Integer.MAX_VALUE,
        IDLE_TIMEOUT_MS,
        MILLISECONDS,
        new SynchronousQueue<>(),
        task -> newThread(name, task));
  }
}
