package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Runs work in a {@link HoldfastSession}, and repeats it in a new session after each loss. With a
 * member lock, the process is in a group for as long as its work runs.
 *
 * <pre>{@code
 * client.reopeningSession().withMember("workers/" + id).start(session -> {
 *   session.election("primary").start(leadership -> coordinate(leadership));
 *   session.awaitStop();
 * });
 * }</pre>
 */
@CheckReturnValue
public interface ReopeningSession {
  /**
   * Sets how long a session and its locks outlive a crashed process, from one second to one day.
   * The default is 30 seconds.
   */
  ReopeningSession withTtl(Duration ttl);

  /**
   * Acquires this exclusive lock in each session before the work starts, as {@link
   * HoldfastSession#member}. The worker waits for it without a limit, and logs a warning if another
   * process holds it.
   *
   * <p>If the member lock is lost, the session's stop signal fires with that {@link
   * LockLostException}. All holders in the session are told to stop, and their locks stay renewed
   * until they have returned.
   */
  ReopeningSession withMember(String lockName);

  /**
   * Sets the {@linkplain DistributedLock#withMetadata metadata} of the member lock. Each session
   * starts with it, regardless of an earlier {@link Grant#setMetadata}.
   */
  ReopeningSession withMetadata(Map<String, ?> metadata);

  /**
   * Passes denials and failed work to a handler instead of the log, as {@link
   * Election#withErrorHandler} does. Failed work has the code {@code work_failed}, and is a {@link
   * WorkFailedException} if it has a member lock. A loss is not an error, and is logged as a
   * warning.
   */
  ReopeningSession withErrorHandler(Consumer<? super HoldfastException> handler);

  /**
   * Opens a session in the background, through an outage of any length, and calls the work. The
   * work is interrupted if the session or its member lock is lost, and is then repeated whether it
   * returns or throws. After a failure or a denial, it is repeated with a backoff.
   *
   * <p>The next call starts only after the work and all other work in its session have returned,
   * and the session is closed. Closing also releases each {@link HeldLock}.
   *
   * <p>If the work returns while its session is active, or closes the session itself, the worker
   * ends. Work that only starts a service or an election must therefore call {@link
   * StopSignal#awaitStop}.
   *
   * @throws IllegalArgumentException if there is metadata, but no member lock
   */
  @CanIgnoreReturnValue
  Worker start(Work<? super HoldfastSession, ?> work);
}
