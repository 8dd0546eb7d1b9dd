package holdfast;

/**
 * A {@link HoldfastSession} is lost with all its locks, and accepts no further calls. Open a new
 * session to continue.
 */
public final class SessionLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  private final String sessionId;

  /** Creates an exception with the code {@code session_ended}. */
  public SessionLostException(String sessionId, String detail) {
    super("session_ended", "session %s is lost: %s".formatted(sessionId, detail));
    this.sessionId = sessionId;
  }

  /** Returns the {@linkplain HoldfastSession#id ID} of the session. */
  public String sessionId() {
    return sessionId;
  }
}
