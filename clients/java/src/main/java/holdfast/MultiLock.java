package holdfast;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Exclusive locks that are granted together or not at all. A waiter reserves nothing, so it cannot
 * deadlock with another, but it can starve. The work must stop if any of the locks is lost.
 */
@CheckReturnValue
public interface MultiLock {
  /** Returns the names of the locks. */
  List<String> names();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  MultiLock withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  MultiLock withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  MultiLock withLockDelay(Duration delay);

  /**
   * Keeps a lock unavailable for this long after its grant, even if it is released earlier. The
   * default is 0.
   */
  MultiLock withMinHold(Duration minHold);

  /**
   * Limits the wait for a busy lock. During an outage, a call throws {@link
   * ClusterUnavailableException} after this time plus the client's timeout. By default, it waits
   * without a limit.
   */
  MultiLock withMaxWait(Duration maxWait);

  /** Like {@link DistributedLock#withMetadata}, for all locks. */
  MultiLock withMetadata(Map<String, ?> metadata);

  /** Like {@link DistributedLock#withQueueListener}. A multi-lock has no position. */
  MultiLock withQueueListener(Consumer<? super QueuePosition> listener);

  /** Like {@link DistributedLock#runLocked}, for all locks. */
  <X extends Exception> void runLocked(Work<? super MultiGrant, X> work)
      throws X, InterruptedException;

  /** Like {@link DistributedLock#callLocked}, for all locks. */
  <T extends @Nullable Object, X extends Exception> T callLocked(
      Computation<? super MultiGrant, T, X> work) throws X, InterruptedException;

  /** Like {@link DistributedLock#tryRunLocked}, for all locks. */
  <X extends Exception> boolean tryRunLocked(Work<? super MultiGrant, X> work)
      throws X, InterruptedException;

  /** Like {@link DistributedLock#acquire}, for all locks. */
  HeldMultiLock acquire() throws InterruptedException;

  /** Like {@link DistributedLock#tryAcquire}, for all locks. */
  Optional<HeldMultiLock> tryAcquire() throws InterruptedException;
}
