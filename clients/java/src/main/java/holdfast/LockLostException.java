package holdfast;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A lock is lost, or may be, so it no longer protects its work. */
public final class LockLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  private final String lockName;
  private final @Nullable String endedBy;
  private final String detail;

  /** Creates an exception with the code {@code lock_lost}. */
  public LockLostException(String lockName, @Nullable String endedBy, String detail) {
    super("lock_lost", "lock \"%s\" is lost: %s".formatted(lockName, detail));
    this.lockName = lockName;
    this.endedBy = endedBy;
    this.detail = detail;
  }

  /** Returns the name of the lock. */
  public String lockName() {
    return lockName;
  }

  /**
   * Returns how the grant ended, such as {@code revoked}, {@code broken} or {@code max_hold}, if
   * the client could find out.
   */
  public Optional<String> endedBy() {
    return Optional.ofNullable(endedBy);
  }

  /** Returns an explanation for people. Unlike the message, it has control characters unescaped. */
  public String detail() {
    return detail;
  }
}
