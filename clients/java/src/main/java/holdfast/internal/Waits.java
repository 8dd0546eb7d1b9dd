package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;

/**
 * Blocking waits for futures. The methods of a future would not do: in a {@code ForkJoinPool} they
 * run other tasks meanwhile, which would then get the interrupts of the waiting work.
 */
final class Waits {
  /** A century, which is small enough to be added to a time. */
  static final long FOREVER_MS = Duration.ofDays(36_500).toMillis();

  interface Wait {
    void run() throws InterruptedException;
  }

  private Waits() {}

  /** Returns whether the future has completed in time. */
  static boolean await(CompletableFuture<?> future, long timeoutMs) throws InterruptedException {
    var done = new CountDownLatch(1);
    var _ = future.whenComplete((_, _) -> done.countDown());
    return done.await(timeoutMs, MILLISECONDS);
  }

  static boolean awaitUninterruptibly(CompletableFuture<?> future, long timeoutMs) {
    long began = System.nanoTime();
    uninterruptibly(
        () -> await(future, timeoutMs - NANOSECONDS.toMillis(System.nanoTime() - began)));
    return future.isDone();
  }

  /**
   * Repeats an idempotent step until the heap has room for it. Call it only in the client's own
   * threads, because a thread of the application may itself hold the memory.
   */
  static void repeatWhileHeapIsFull(Runnable step) {
    while (true) {
      try {
        step.run();
        return;
      } catch (OutOfMemoryError _) {
        LockSupport.parkNanos(EventLoop.PAUSE_AFTER_FAILURE_NANOS);
      }
    }
  }

  /** Repeats a wait after each interrupt, and then restores the thread's interrupt status. */
  static void uninterruptibly(Wait wait) {
    boolean wasInterrupted = false;
    while (true) {
      try {
        wait.run();
        break;
      } catch (InterruptedException _) {
        wasInterrupted = true;
      }
    }
    if (wasInterrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
