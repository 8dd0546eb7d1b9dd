package holdfast;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A lock is lost, or may be, so it no longer protects its work. */
public final class LockLostException extends LeaseLostException {
  private static final long serialVersionUID = 1;

  private final String lockName;
  private final @Nullable String endedBy;
  private final String detail;
  private final @Nullable String lostSessionId;

  /** Creates an exception with the code {@code lock_lost}. */
  public LockLostException(String lockName, @Nullable String endedBy, String detail) {
    this(lockName, endedBy, detail, null);
  }

  /** Creates an exception for a lock that may be lost together with its session. */
  public LockLostException(
      String lockName, @Nullable String endedBy, String detail, @Nullable String lostSessionId) {
    super("lock_lost", "lock \"%s\" is lost: %s".formatted(lockName, detail));
    this.lockName = lockName;
    this.endedBy = endedBy;
    this.detail = detail;
    this.lostSessionId = lostSessionId;
  }

  /** Returns the name of the lock. */
  public String lockName() {
    return lockName;
  }

  @Override
  public Optional<String> lostSessionId() {
    return Optional.ofNullable(lostSessionId);
  }

  @Override
  public Optional<String> endedBy() {
    return Optional.ofNullable(endedBy);
  }

  /** Returns an explanation for people. Unlike the message, it has control characters unescaped. */
  public String detail() {
    return detail;
  }
}
