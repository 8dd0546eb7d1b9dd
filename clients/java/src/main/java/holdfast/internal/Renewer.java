package holdfast.internal;

import holdfast.HoldfastException;

/** Renews the lease of a lock or a session on the event loop, until that lease ends. */
final class Renewer {
  /** The lock or the session. */
  interface Subject {
    /** Names it in a message. */
    String description();

    Request renewal();

    /** Runs whenever the renewer wakes up, and may end the lease. */
    void beforeRenewal();

    /** Runs before a response extends the lease. */
    default void noteRenewal(Response response) {}
  }

  private enum State {
    WAITING,
    RENEWING,
    /** A hint has arrived during a renewal, which the cluster may have handled before its cause. */
    RENEWING_OUTDATED
  }

  private final Engine engine;
  private final Lease lease;
  private final Subject subject;

  /** The timer or the call of the next renewal. */
  private volatile Registration renewal = Registration.NONE;

  private State state = State.WAITING;
  private int failures;

  private Renewer(Engine engine, Lease lease, Subject subject) {
    this.engine = engine;
    this.lease = lease;
    this.subject = subject;
  }

  static Renewer start(Engine engine, Lease lease, Subject subject) {
    var renewer = new Renewer(engine, lease, subject);
    renewer.scheduleRenewal(lease.validity().renewAt());
    lease.end.closeOnCancel(() -> renewer.renewal.close());
    lease.end.closeOnCancel(engine.loop.afterFailure(() -> renewer.scheduleRenewal(0)));
    return renewer;
  }

  /** Renews now, or after the renewal in progress. Only the event loop may call this. */
  void renewEarly() {
    if (state == State.WAITING) {
      scheduleRenewal(0);
    } else {
      state = State.RENEWING_OUTDATED;
    }
  }

  private void scheduleRenewal(long dueAt) {
    renewal.close();
    state = State.WAITING;
    long delayMs = Math.min(dueAt - engine.clock.now(), Router.REFRESH_INTERVAL_MS);
    renewal = engine.loop.schedule(delayMs, () -> renewIfDue(dueAt));
  }

  private void renewIfDue(long dueAt) {
    subject.beforeRenewal();
    if (!lease.isHeld()) {
      return;
    }
    // During a long TTL, all members that the client knows could be replaced.
    if (engine.clock.now() < dueAt && !engine.transport.router.claimRefresh()) {
      scheduleRenewal(dueAt);
      return;
    }
    Call call = engine.transport.send(subject.renewal(), lease.remainingMs());
    state = State.RENEWING;
    renewal = () -> call.abort(StopReason.RELEASED);
    call.onSuccess(this::renewed);
    call.onFailure(this::renewalFailed);
  }

  private void renewed(Response response) {
    failures = 0;
    subject.noteRenewal(response);
    lease.extend(lease.validity().renewedBy(response));
    scheduleRenewal(state == State.RENEWING_OUTDATED ? 0 : lease.validity().renewAt());
  }

  private void renewalFailed(HoldfastException failure) {
    if (failure instanceof RejectionException rejection && rejection.endsLease()) {
      lease.lose(rejection.endedBy, rejection.detail);
    } else if (lease.isHeld()) {
      // The lease is still valid, and a denied key may be replaced in its file.
      if (failures == 0) {
        engine.log.warn(
            "cannot renew %s: %s".formatted(subject.description(), failure.getMessage()));
      }
      scheduleRenewal(engine.clock.now() + Backoff.RENEWAL.delayMs(failures++));
    }
  }
}
