package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/** A leader election. Candidates lead in the order in which they began to campaign. */
@CheckReturnValue
public interface Election {
  /** Returns the name of the election. */
  String name();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  Election withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  Election withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  Election withLockDelay(Duration delay);

  /**
   * Sets the value that this candidate publishes while it leads, such as its address. It is limited
   * to 4 KiB.
   */
  Election withValue(String value);

  /** Like {@link DistributedLock#withQueueListener}, for each campaign. */
  Election withQueueListener(Consumer<? super QueuePosition> listener);

  /**
   * Passes the worker's errors, such as a {@link WorkFailedException}, to a handler instead of the
   * log. It gets one at a time, while the worker continues.
   */
  Election withErrorHandler(Consumer<? super HoldfastException> handler);

  /**
   * Campaigns in the background, and calls the work in each leadership term. The worker campaigns
   * again after losing leadership, and with a backoff after a failure or a denial.
   *
   * <p>If the work returns while leading, the worker resigns and ends. Work that only starts a
   * service must therefore call {@link StopSignal#awaitStop}, and stop the service in a {@code
   * finally} block.
   */
  @CanIgnoreReturnValue
  Worker start(Work<? super Leadership, ?> work);

  /**
   * Reads the current leader. The result may be outdated at once, so it gives no permission to
   * work.
   */
  Optional<Leader> leader() throws InterruptedException;

  /**
   * Passes the current leader, and then each change, to a listener in a background thread. A slow
   * listener skips to the current leader. The error {@code unauthenticated} ends the observer,
   * unless the key comes from a file or a supplier.
   */
  @CanIgnoreReturnValue
  Worker observe(Consumer<? super Optional<Leader>> listener);
}
