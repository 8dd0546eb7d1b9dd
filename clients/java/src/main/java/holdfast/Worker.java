package holdfast;

import java.util.concurrent.CompletionStage;

/**
 * A candidate, an observer, a scheduler or a partition worker. It runs in the background, and keeps
 * the JVM alive, until it or its client is closed.
 *
 * <p>It outlasts outages, denials and failed work. An error that no retry can fix ends it, and goes
 * to both the log and the error handler.
 */
public interface Worker extends AutoCloseable {
  /**
   * Returns true until the worker has ended and its work has returned, and thus also during a
   * drain. Closing the client ends a worker even if its work hangs.
   */
  boolean isRunning();

  /**
   * Starts no more work, and interrupts the current work after any drain time. This method does not
   * wait.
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
   * Stops the worker, and waits regardless of interrupts, for at most the drain time of a run in
   * progress plus the client's timeout. In the worker's own work or error handler, it does not
   * wait.
   *
   * <p>Work that still runs after that time keeps its lock, until it returns or the client closes.
   * To wait without a limit, call {@link #stop} and {@link #await}.
   */
  @Override
  void close();
}
