package holdfast.internal;

import holdfast.internal.AttemptResult.Failure;

/** A stream of events could not be opened, or has ended. */
final class StreamException extends Exception {
  private static final long serialVersionUID = 1;

  final transient Failure failure;

  /** The status of a response that is not a stream, or else 0. */
  final int status;

  StreamException(Failure failure, int status) {
    super(failure.error().getMessage());
    this.failure = failure;
    this.status = status;
  }

  StreamException(AttemptResult.Kind kind, String message) {
    this(new Failure(kind, message), 0);
  }
}
