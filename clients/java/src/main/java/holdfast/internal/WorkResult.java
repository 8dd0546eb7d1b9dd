package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.LeaseLostException;
import holdfast.LockLostException;
import holdfast.internal.StopReason.Loss;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedByInterruptException;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * How work has ended.
 *
 * @param stop why the work was told to stop, or null if it was not
 */
record WorkResult<T extends @Nullable Object>(
    @Nullable T value, @Nullable Throwable thrown, @Nullable StopReason stop) {
  /** Adds a loss that only the release has revealed. */
  WorkResult<T> afterRelease(@Nullable HoldfastException failure) {
    if (!(failure instanceof LockLostException lost)) {
      return this;
    }
    if (stop == null && thrown instanceof InterruptedException) {
      // The loss replaces this exception, and must not swallow the application's interrupt.
      Thread.currentThread().interrupt();
    }
    return new WorkResult<>(value, thrown, Loss.of(lost));
  }

  boolean isLost() {
    return stop instanceof Loss;
  }

  /** Returns what the work threw, unless that is only its reaction to being stopped. */
  @Nullable Throwable failure() {
    if (thrown == null || stop == null) {
      return thrown;
    }
    String code = stop.toException().code();
    boolean isReaction =
        Causes.of(thrown)
            .anyMatch(cause ->
                isInterrupt(cause)
                    || repeatsLoss(cause)
                    || (cause instanceof HoldfastException e && e.code().equals(code)));
    boolean hasOtherErrors = !Arrays.stream(thrown.getSuppressed()).allMatch(this::repeatsLoss);
    return isReaction && !hasOtherErrors ? null : thrown;
  }

  /** The loss of a session reaches the work from each lock that it uses or closes. */
  private boolean repeatsLoss(Throwable error) {
    return isLost() && error instanceof LeaseLostException;
  }

  /**
   * Returns the work's value, or throws the loss, the reason why the work gave up, or its own
   * exception.
   */
  @SuppressWarnings({"unchecked", "NullAway"}) // The value and the exception are those of the work.
  <X extends Exception> T get() throws X {
    if (thrown instanceof Error error) {
      throw error;
    }
    if (isLost() || (thrown != null && failure() == null)) {
      HoldfastException reason = stop.toException();
      if (thrown != null) {
        reason.addSuppressed(thrown);
      }
      throw reason;
    }
    if (thrown != null) {
      throw (X) thrown;
    }
    return value;
  }

  private static boolean isInterrupt(Throwable thrown) {
    return thrown instanceof InterruptedException
        || thrown instanceof ClosedByInterruptException
        || (thrown instanceof InterruptedIOException
            && !(thrown instanceof SocketTimeoutException));
  }
}
