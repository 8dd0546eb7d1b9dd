package holdfast.internal;

import static java.util.Objects.requireNonNullElse;

import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.internal.StopReason.Loss;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Keeps one lock alive, by its own renewals or as part of a session, and then releases it. */
final class LockKeeper implements Renewer.Subject {
  private static final Set<String> ENDED_BY_TIME = Set.of("expired", "max_hold", "unknown");

  final GrantedLock lock;
  final Lease lease;
  final GrantReport report;
  final Proclaimer proclaimer;

  private final Engine engine;
  private final @Nullable SessionKeeper session;
  private final BooleanSupplier isAbandoned;
  private final long heldSince;

  // The client waits for a lock with its own lease, and a session for the locks in it.
  private final Registration activity;
  private final Registration sessionCall;
  private final Registration sessionUser;
  private volatile Registration sessionEntry = Registration.NONE;

  LockKeeper(
      Engine engine,
      GrantedLock lock,
      Options options,
      Cancellation working,
      BooleanSupplier isAbandoned) {
    this.engine = engine;
    this.lock = lock;
    session = options.session();
    this.isAbandoned = isAbandoned;
    heldSince = engine.clock.now();
    if (session == null) {
      lease = new Lease(engine, lock.name(), lock.response().cluster(), lock.validity(), working);
      activity = engine.pending.enter();
      sessionCall = Registration.NONE;
      sessionUser = Registration.NONE;
      Renewer renewer = Renewer.start(engine, lease, this);
      engine.hints.addGrant(lock.token(), lease, renewer::renewEarly);
    } else {
      lease = session.lease.forLock(lock, working);
      activity = Registration.NONE;
      sessionCall = session.calls.enter();
      sessionUser = session.users.enter();
    }
    report = new GrantReport(engine, lock, lease);
    proclaimer =
        new Proclaimer(engine, lock, lease, requireNonNullElse(options.metadata(), Metadata.EMPTY));
    if (session != null) {
      sessionEntry = session.add(this);
    }
    lease.onLoss(this::noteLoss);
    lease.end.closeOnCancel(engine.reentries.register(lock));
  }

  void reportGrant(long waitedMs) {
    report.begin(waitedMs);
    if (session == null) {
      LateRenewalTimer.startForLock(engine, lease);
    }
  }

  private void noteLoss(Loss loss) {
    // Closing reports the locks that it leaves, and a lost session is reported only once.
    if (!engine.terminated.isCanceled() && (session == null || session.loss() == null)) {
      engine.log.warn(loss.toException().getMessage());
    }
    activity.close();
  }

  @Override
  public String description() {
    return "lock \"" + lock.name() + "\"";
  }

  @Override
  public Request renewal() {
    return lock.renewal();
  }

  @Override
  public void beforeRenewal() {
    if (isAbandoned.getAsBoolean()) {
      lease.lose("", "an error in this JVM, such as a full heap, prevented its release");
    }
  }

  /** An abandoned lock in a session would never expire. */
  void releaseIfAbandoned() {
    if (isAbandoned.getAsBoolean()) {
      var _ = release(RunOutcome.NONE);
      leaveSession();
    }
  }

  boolean isHeldSince(long time) {
    return heldSince < time && !lease.end.isCanceled();
  }

  /** Records that the application releases the lock, instead of running work under it. */
  void handOver() {
    engine.shutdown.addHeldByHand(lease);
    sessionCall.close();
  }

  /**
   * Records that the lock is held until its session closes, which therefore does not wait for it.
   */
  void leaveToSession() {
    sessionCall.close();
    sessionUser.close();
  }

  /** Records that the holder has finished, which may end the session. */
  void leaveSession() {
    sessionEntry.close();
    sessionCall.close();
    sessionUser.close();
  }

  /** Closing the session releases the lock. */
  void endWithSession() {
    lease.finish();
    report.endWithLease();
  }

  /** Ends the waits of the client and the session for this lock, which stays renewed. */
  void detach() {
    if (session != null) {
      session.keepOpen();
    }
    sessionCall.close();
    sessionUser.close();
    activity.close();
  }

  /**
   * Releases the lock after its work has ended. The future has the loss, or the failure of the
   * release.
   */
  CompletableFuture<Optional<HoldfastException>> release(RunOutcome outcome) {
    try (activity) {
      Loss loss = lease.finish();
      if (loss == null && hasEndedWithSession()) {
        report.endWithLease();
        return CompletableFuture.completedFuture(Optional.empty());
      }
      if (loss == null) {
        Call call = sendRelease(outcome);
        return call.done().thenApply(_ -> reportEnd(interpret(call, outcome)));
      }
      report.endWithLease();
      if (mayBlockOthers(loss)) {
        sendRelease(outcome.isOfRun() ? RunOutcome.failed(loss.toException()) : outcome);
      }
      return CompletableFuture.completedFuture(Optional.of(loss.toException()));
    }
  }

  private Optional<HoldfastException> reportEnd(Optional<HoldfastException> failure) {
    report.end(failure.orElse(null) instanceof LockLostException lost ? lost : null);
    return failure;
  }

  /** A revoked grant lasts until its deadline, and leases do not run during an outage. */
  private boolean mayBlockOthers(Loss loss) {
    if (session != null) {
      // A lost session is closed with all its locks.
      return !session.hasEnded() && (loss.isRevocation() || session.lease.isHeld());
    }
    return loss.isRevocation() || (loss.endedBy().isEmpty() && lock.isBoundToCluster());
  }

  private boolean hasEndedWithSession() {
    return session != null && session.hasEnded();
  }

  private Call sendRelease(RunOutcome outcome) {
    if (session != null) {
      // Without its ID, the session would count the lock as lost.
      return session.cleanUp(lock.request("release", new Json().put("session", session.id)));
    }
    // After the deadline, the token may belong to a holder in a rebuilt cluster.
    long timeoutMs = lock.isBoundToCluster() ? Waits.FOREVER_MS : lease.remainingMs();
    return engine.cleanUp(lock.request("release", outcome.toJson()), timeoutMs);
  }

  private Optional<HoldfastException> interpret(Call release, RunOutcome outcome) {
    try {
      boolean wasTaken = release.response().body().isTrue("repeated") && !release.isInDoubt();
      return wasTaken ? lost("released", "another client released it") : Optional.empty();
    } catch (HoldfastException failure) {
      if (hasEndedWithSession()) {
        return Optional.empty(); // Closing the session has overtaken the release.
      }
      if (failure instanceof RejectionException rejection && rejection.endsLease()) {
        // A lease that ran out after the work has protected all of it, but leaves a run undone.
        boolean hasRunOut = lease.remainingMs() <= 0 && ENDED_BY_TIME.contains(rejection.endedBy);
        return hasRunOut && !outcome.isOfRun()
            ? Optional.empty()
            : lost(rejection.endedBy, rejection.detail);
      }
      engine.log.warn(
          "cannot release %s, %s: %s"
              .formatted(
                  description(),
                  session == null ? "so it is left to expire" : "and the client keeps trying",
                  failure.getMessage()));
      return Optional.of(failure);
    }
  }

  private Optional<HoldfastException> lost(String endedBy, String detail) {
    LockLostException lost = new Loss(lock.name(), endedBy, detail).toException();
    engine.log.warn(lost.getMessage());
    return Optional.of(lost);
  }
}
