package holdfast;

/**
 * No node completed a call within the client's timeout. The message has the cause at each endpoint.
 */
public final class ClusterUnavailableException extends HoldfastException {
  private static final long serialVersionUID = 1;

  /**
   * Creates an exception with the code {@code unreachable}, or {@code outcome_unknown} if the call
   * may have taken effect.
   */
  public ClusterUnavailableException(String code, String message) {
    super(code, message);
  }
}
