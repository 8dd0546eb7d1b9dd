package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * Partitions that are shared evenly among workers in any language. A partition moves only after its
 * work has returned, or its lease has ended.
 */
@CheckReturnValue
public interface PartitionGroup {
  /** Returns the name of the group. */
  String name();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  PartitionGroup withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  PartitionGroup withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  PartitionGroup withLockDelay(Duration delay);

  /** Limits how many partitions this worker takes. By default, there is no limit. */
  PartitionGroup withMaxPartitions(int count);

  /**
   * Sets the delay before work is restarted, which doubles with each failure in a row, up to 32
   * times as much. The default is one second.
   */
  PartitionGroup withRetryDelay(Duration delay);

  /**
   * Sets how long work must run for its next failure to be the first in a row. The default is three
   * minutes, or 32 retry delays if that is more.
   */
  PartitionGroup withHealthyAfter(Duration duration);

  /**
   * Passes the worker's errors, such as a {@link WorkFailedException}, to a handler instead of the
   * log. It gets one at a time, while the worker continues.
   */
  PartitionGroup withErrorHandler(Consumer<? super HoldfastException> handler);

  /**
   * Joins the group in the background, and calls the work in a new thread for each partition. The
   * work should continue until it is told to stop, and is restarted if it ends earlier. After three
   * failures in a row, another worker takes the partition.
   */
  @CanIgnoreReturnValue
  Worker start(Work<? super Partition, ?> work);
}
