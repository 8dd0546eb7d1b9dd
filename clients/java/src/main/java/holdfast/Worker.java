package holdfast;

import java.util.concurrent.CompletionStage;

/**
 * A candidate, a reopening session, an observer, a watch, a view, a scheduler or a partition
 * worker. It runs in the background, and keeps the JVM alive, until it or its client is closed.
 *
 * <p>It outlasts outages, failed work and most denials. An error that no retry can fix ends it, and
 * goes to both the log and the error handler.
 */
public interface Worker extends AutoCloseable {
  /**
   * Returns true until the worker has ended and its work has returned, and thus also during a
   * drain. Closing the client ends a worker even if its work hangs.
   */
  boolean isRunning();

  /**
   * Starts no more work, and interrupts a leader, the work of a session, or the partitions. A
   * scheduled run finishes, within any {@linkplain ScheduledJob#withDrain drain time}. This method
   * does not wait.
   */
  void stop();

  /**
   * Waits until the worker has ended.
   *
   * @throws HoldfastException if an error has ended it
   */
  void await() throws InterruptedException;

  /**
   * Returns a stage that completes when the worker has ended, and exceptionally if an error has
   * ended it.
   */
  CompletionStage<Void> termination();

  /**
   * Stops the worker, and waits regardless of interrupts until its work has returned. It waits for
   * at most the client's timeout for work that has lost its lock, and for the error handler. In the
   * worker's own work or error handler, it does not wait. After {@link System#exit}, all waits for
   * a worker that is stopped have the limits of {@link HoldfastClient#close}.
   */
  @Override
  void close();
}
