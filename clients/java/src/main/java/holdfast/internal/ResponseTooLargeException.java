package holdfast.internal;

import holdfast.HoldfastException;

/** A response exceeds what a {@link Connection} reads. */
final class ResponseTooLargeException extends HoldfastException {
  private static final long serialVersionUID = 1;

  final int status;

  ResponseTooLargeException(int status, int bytesMax) {
    super(
        "bad_answer",
        "the response is too large: the client reads less than %s MiB".formatted(bytesMax >> 20));
    this.status = status;
  }
}
