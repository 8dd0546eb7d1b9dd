package holdfast;

import java.util.Optional;

/**
 * A lock or a session is lost. The holders of a lost session get a {@link LockLostException}, and
 * its waiters a {@link SessionLostException}, so catch this type to handle both.
 */
public abstract sealed class LeaseLostException extends HoldfastException
    permits LockLostException, SessionLostException {
  private static final long serialVersionUID = 1;

  LeaseLostException(String code, String message) {
    super(code, message);
  }

  /**
   * Returns the {@linkplain HoldfastSession#id ID} of the session that is lost. It is empty if only
   * a lock is lost, even if that lock is in a session.
   */
  public abstract Optional<String> lostSessionId();

  /**
   * Returns how the lock or the session ended, such as {@code revoked}, {@code broken} or {@code
   * max_hold}, if the client could find out.
   */
  public abstract Optional<String> endedBy();
}
