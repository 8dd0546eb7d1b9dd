package holdfast;

/** A lock was not free within the maximum wait. */
public final class LockHeldException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /** Creates an exception with the code {@code lock_held} or {@code wait_timeout}. */
  public LockHeldException(String code, String message) {
    super(code, message);
  }
}
