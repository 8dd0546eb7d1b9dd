package holdfast;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A lock with a FIFO queue. The client renews its lease until it is released.
 *
 * <p>It is not reentrant: {@link Work} that requests its own lock in a conflicting mode, without a
 * maximum wait, gets an {@link IllegalStateException}. Any other wait of a thread behind its own
 * grant logs a warning. It does not implement {@link java.util.concurrent.locks.Lock}, which has no
 * fencing token and cannot report a loss.
 */
@CheckReturnValue
public interface DistributedLock {
  /** Returns the name of the lock. */
  String name();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  DistributedLock withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  DistributedLock withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  DistributedLock withLockDelay(Duration delay);

  /**
   * Keeps a lock unavailable for this long after its grant, even if it is released earlier. The
   * default is 0.
   */
  DistributedLock withMinHold(Duration minHold);

  /**
   * Limits the wait for a busy lock. During an outage, a call throws {@link
   * ClusterUnavailableException} after this time plus the client's timeout. By default, it waits
   * without a limit.
   */
  DistributedLock withMaxWait(Duration maxWait);

  /**
   * Attaches data to each grant, which other clients can read with {@link HoldfastClient#inspect}.
   * The values are strings, numbers, booleans, null, or collections and maps of these. It is
   * limited to 4 KiB of JSON.
   */
  DistributedLock withMetadata(Map<String, ?> metadata);

  /**
   * Calls a listener as soon as a request is queued, and then at most every three seconds if its
   * position has changed. It is not called if the lock is free. It runs in the waiting thread, and
   * must return quickly, because the request is not polled meanwhile. Its exceptions are logged.
   */
  DistributedLock withQueueListener(Consumer<? super QueuePosition> listener);

  /**
   * Waits for the lock, calls the work in this thread, and then releases the lock. A release that
   * fails is only logged, because the work was protected.
   *
   * @throws LockHeldException if the maximum wait has passed
   * @throws LockLostException if the lock was lost before the work returned, even if the work
   *     succeeded. An exception of the work is attached as suppressed.
   * @throws HoldfastException with the code {@code closed}, if closing the client has ended the
   *     wait, or has made the work give up
   * @throws InterruptedException if the application interrupts this thread. A waiter then leaves
   *     the queue.
   */
  <X extends Exception> void runLocked(Work<? super Grant, X> work) throws X, InterruptedException;

  /**
   * Like {@link #runLocked}, but returns the result of the work.
   *
   * @throws IllegalArgumentException if the result is a stream, a reactive publisher or an
   *     unfinished future, which would run without the lock
   */
  <T extends @Nullable Object, X extends Exception> T callLocked(
      Computation<? super Grant, T, X> work) throws X, InterruptedException;

  /**
   * Like {@link #runLocked}, but returns false if the lock is busy. It waits only if a maximum wait
   * is set.
   */
  <X extends Exception> boolean tryRunLocked(Work<? super Grant, X> work)
      throws X, InterruptedException;

  /**
   * Waits for the lock. The caller must watch the result for a loss, and close it.
   *
   * @throws LockHeldException if the maximum wait has passed
   * @throws InterruptedException if this thread is interrupted. It then leaves the queue.
   */
  HeldLock acquire() throws InterruptedException;

  /**
   * Like {@link #acquire}, but returns nothing if the lock is busy. It waits only if a maximum wait
   * is set.
   *
   * <pre>{@code
   * try (HeldLock lock = mutex.tryAcquire().orElse(null)) {
   *   if (lock != null) {
   *     refreshCache(lock);
   *   }
   * }
   * }</pre>
   */
  Optional<HeldLock> tryAcquire() throws InterruptedException;
}
