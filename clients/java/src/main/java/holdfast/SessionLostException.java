package holdfast;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A {@link HoldfastSession} is lost with all its locks, and accepts no further calls. Open a new
 * session to continue.
 */
public final class SessionLostException extends LeaseLostException {
  private static final long serialVersionUID = 1;

  private final String sessionId;
  private final @Nullable String endedBy;

  /** Creates an exception with the code {@code session_ended}. */
  public SessionLostException(String sessionId, String detail) {
    this(sessionId, null, detail);
  }

  /** Creates an exception that may say how the session ended. */
  public SessionLostException(String sessionId, @Nullable String endedBy, String detail) {
    super("session_ended", "session %s is lost: %s".formatted(sessionId, detail));
    this.sessionId = sessionId;
    this.endedBy = endedBy;
  }

  /** Returns the {@linkplain HoldfastSession#id ID} of the session. */
  public String sessionId() {
    return sessionId;
  }

  @Override
  public Optional<String> lostSessionId() {
    return Optional.of(sessionId);
  }

  @Override
  public Optional<String> endedBy() {
    return Optional.ofNullable(endedBy);
  }
}
