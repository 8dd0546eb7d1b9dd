package holdfast;

import java.time.Duration;
import java.util.Optional;

/**
 * An event for a client's {@linkplain HoldfastClient.Builder#listener listener}. Each {@link Grant}
 * is followed by exactly one {@link Release} or {@link Loss}. Later releases may add types.
 */
public sealed interface ClientEvent {
  /**
   * The application has got a lock, by any recipe. A multi-lock has an event for each of its locks.
   *
   * @param mode {@code exclusive}, {@code shared} or {@code permits}
   * @param waited the time since the acquire began, which is zero for a partition
   */
  record Grant(String lockName, long token, String mode, Duration waited) implements ClientEvent {}

  /** A grant has ended without a loss, even if no node has confirmed its release. */
  record Release(String lockName, long token, String mode, Duration held) implements ClientEvent {}

  /**
   * A grant is lost. A revoked grant lasts until its holder has stopped, or until its deadline, and
   * is reported then.
   */
  record Loss(String lockName, long token, String mode, Duration held, LockLostException error)
      implements ClientEvent {
    /** Returns the {@linkplain LockLostException#endedBy cause}, or {@code unknown}. */
    public String endedBy() {
      return error.endedBy().orElse("unknown");
    }
  }

  /**
   * Less than a third of the TTL is left of a lock or a session, because no renewal has succeeded.
   * The event is not repeated until one has.
   */
  record RenewalLate(Optional<String> lockName, Optional<String> sessionId, String message)
      implements ClientEvent {}

  /** No node has been usable for three seconds. */
  record Unreachable(String message) implements ClientEvent {}

  /** The cluster has responded again after {@link Unreachable}. */
  record Recovered(String message) implements ClientEvent {}
}
