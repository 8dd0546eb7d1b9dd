package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;

/**
 * A job whose named runs are each completed by one client. Execution is at least once: if a process
 * crashes between the work and its report, the work runs again.
 */
@CheckReturnValue
public interface RunOnceJob {
  /** Returns the name of the job. */
  String name();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  RunOnceJob withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  RunOnceJob withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  RunOnceJob withLockDelay(Duration delay);

  /**
   * Limits how long a standby waits. By default, it waits until the run is done or its own turn
   * comes.
   */
  RunOnceJob withMaxWait(Duration maxWait);

  /** Gives up a run after this many failed attempts by all clients together. The default is 3. */
  RunOnceJob withMaxAttempts(int attempts);

  /**
   * Sets the backoff after the first failed attempt, which doubles with each further one. The
   * default is 15 seconds.
   */
  RunOnceJob withRetryDelay(Duration delay);

  /**
   * Sets whether completed runs are never evicted from the job's history. Set it if they are
   * requested at every start. The default is false.
   */
  RunOnceJob withKeepRuns(boolean keep);

  /**
   * Executes a run in this thread, or waits as a standby while another client does. If this method
   * returns, the run is done.
   *
   * <p>A call makes at most one attempt. It throws as {@link DistributedLock#runLocked} does, and a
   * standby or a later call then makes the next attempt. Work that continues after losing the lock
   * can overlap with that attempt. Work that was told to stop does not complete its run, unless it
   * calls {@link JobRun#markDone}.
   *
   * @param run the name of the run, such as {@code 2026-12}, with at most 128 bytes
   * @return true if this call executed the work, and false if another had completed the run
   * @throws ClusterUnavailableException if no node has confirmed the completion yet
   * @throws HoldfastException with the code {@code attempts_exhausted}, if the run was given up
   */
  @CanIgnoreReturnValue
  <X extends Exception> boolean runOnce(String run, Work<? super JobRun, X> work)
      throws X, InterruptedException;
}
