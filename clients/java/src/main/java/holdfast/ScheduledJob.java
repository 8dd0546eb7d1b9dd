package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.time.ZoneId;
import java.util.function.Consumer;

/**
 * A job whose scheduled runs are each completed by one client, in any language, or reported as a
 * {@link RunMissedException}. Execution is at least once. After an outage or a slow run, only the
 * latest due run is executed. Give each task its own job name, because all schedules of a name
 * share its runs.
 *
 * <p>By default, a run gets three attempts by all clients together, 15 and 30 seconds apart, so an
 * outage of a minute can cost the run. With {@code withMaxAttempts(8)}, the attempts span 32
 * minutes. They end when the next run is due. Work that continues after losing the lock can overlap
 * with later attempts and runs.
 */
@CheckReturnValue
public interface ScheduledJob {
  /** Returns the name of the job. */
  String name();

  /**
   * Sets how long a lock outlives a crashed holder, from one second to one day. It does not limit
   * the work. The default is 30 seconds.
   */
  ScheduledJob withTtl(Duration ttl);

  /** Ends each grant after this time, regardless of renewals. By default, there is no limit. */
  ScheduledJob withMaxHold(Duration maxHold);

  /** Keeps a lock unavailable for this long after its holder has lost it. The default is 0. */
  ScheduledJob withLockDelay(Duration delay);

  /** Gives up a run after this many failed attempts by all clients together. The default is 3. */
  ScheduledJob withMaxAttempts(int attempts);

  /**
   * Sets the backoff after the first failed attempt, which doubles with each further one. The
   * default is 15 seconds.
   */
  ScheduledJob withRetryDelay(Duration delay);

  /**
   * Sets the time zone of the cron expression, such as {@code Europe/Berlin}. The default is UTC.
   */
  ScheduledJob withTimeZone(ZoneId zone);

  /**
   * Lets a starting worker execute the latest run if that was due within this time. The default is
   * 30 seconds if the job executed the previous run, and otherwise 0.
   */
  ScheduledJob withCatchUp(Duration catchUp);

  /**
   * Delays each run by up to this time, which spreads the jobs that share a schedule. The default
   * is 0.
   */
  ScheduledJob withJitter(Duration jitter);

  /**
   * Skips a run that has not begun this long after it was due. By default, a run can begin until
   * the next is due.
   */
  ScheduledJob withStartDeadline(Duration deadline);

  /**
   * Limits how long the current run may continue after the worker or the client is told to stop.
   * The work is then interrupted, and another client repeats its run. Zero interrupts it at once.
   *
   * <p>By default, there is no limit. Set one below the grace period of your supervisor if a run
   * can outlast that, because a run that is killed uses up an attempt.
   */
  ScheduledJob withDrain(Duration drain);

  /**
   * Passes the worker's errors, such as a {@link WorkFailedException}, to a handler instead of the
   * log. It gets one at a time, while the worker continues.
   */
  ScheduledJob withErrorHandler(Consumer<? super HoldfastException> handler);

  /**
   * Starts a scheduler in the background, which calls the work in a new thread for each attempt. An
   * invalid cron expression ends it.
   *
   * @throws IllegalArgumentException if the client has another scheduler of this job, which has not
   *     been told to stop
   */
  @CanIgnoreReturnValue
  Worker start(Work<? super ScheduledRun, ?> work);
}
