package holdfast;

import static java.util.Objects.requireNonNullElse;

import holdfast.internal.Printable;
import org.jspecify.annotations.Nullable;

/** A failed call, or the reason why work must stop. */
public class HoldfastException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;

  /** Creates an exception without a cause. */
  public HoldfastException(String code, String message) {
    this(code, message, null);
  }

  /** Creates an exception with a cause. */
  public HoldfastException(String code, String message, @Nullable Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /**
   * Returns the code from the manual's error reference, such as {@code forbidden} or {@code
   * closed}. Later releases may add codes.
   */
  public String code() {
    return code;
  }

  /** Returns one line, in which control characters are escaped. */
  @Override
  public String getMessage() {
    return Printable.escape(requireNonNullElse(super.getMessage(), code));
  }
}
