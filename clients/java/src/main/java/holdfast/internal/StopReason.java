package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.SessionLostException;
import org.jspecify.annotations.Nullable;

/** Why work or a wait must stop. */
sealed interface StopReason {
  StopReason CLOSED = new Orderly("closed", "the client is closed");
  StopReason SESSION_CLOSED = new Orderly("closed", "the session is closed");
  StopReason WORKER_STOPPED = new Orderly("closed", "the worker is stopped");
  StopReason EXITING = new Orderly("closed", "the program has called System.exit");
  StopReason MOVED = new Orderly("moved", "the partition moves to another worker");
  StopReason RELEASED = new Orderly("released", "the lock is released");
  StopReason INTERRUPTED = new Orderly("aborted", "the thread was interrupted");
  StopReason SUPERSEDED = new Orderly("aborted", "the run is no longer due");

  /** Returns a new exception each time, because try-with-resources fails if one is thrown twice. */
  HoldfastException toException();

  /** The lock still protects the work while that stops. */
  record Orderly(String code, String message) implements StopReason {
    @Override
    public HoldfastException toException() {
      return new HoldfastException(code, message);
    }
  }

  /** Ends the waits of a session whose lease is lost. Its holders get a {@link Loss} instead. */
  record SessionLoss(Loss ofLease) implements StopReason {
    @Override
    public SessionLostException toException() {
      return new SessionLostException(ofLease.lockName(), ofLease.knownEndedBy(), ofLease.detail());
    }
  }

  /**
   * The lock no longer protects the work.
   *
   * @param endedBy empty if it is unknown
   * @param lostSessionId the session with which the lock is lost, if any
   */
  record Loss(String lockName, String endedBy, String detail, @Nullable String lostSessionId)
      implements StopReason {
    Loss(String lockName, String endedBy, String detail) {
      this(lockName, endedBy, detail, null);
    }

    static Loss of(LockLostException lost) {
      return new Loss(
          lost.lockName(),
          lost.endedBy().orElse(""),
          lost.detail(),
          lost.lostSessionId().orElse(null));
    }

    boolean isRevocation() {
      return endedBy.equals("revoked");
    }

    @Override
    public LockLostException toException() {
      return new LockLostException(lockName, knownEndedBy(), detail, lostSessionId);
    }

    private @Nullable String knownEndedBy() {
      return endedBy.isEmpty() ? null : endedBy;
    }
  }
}
