package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.LockLostException;
import holdfast.internal.StopReason.Loss;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;

/** Renews one lock on the event loop, and then releases it. */
final class LockKeeper {
  private static final Set<String> ENDED_BY_TIME = Set.of("expired", "max_hold", "unknown");

  final GrantedLock lock;
  final Lease lease;

  private final Engine engine;
  private final Registration activity;
  private final BooleanSupplier isAbandoned;

  /** The timer or the call of the next renewal. */
  private volatile Registration renewal = Registration.NONE;

  private int failures;

  LockKeeper(Engine engine, GrantedLock lock, Cancellation working, BooleanSupplier isAbandoned) {
    this.engine = engine;
    this.lock = lock;
    this.isAbandoned = isAbandoned;
    lease = new Lease(engine, lock.name(), lock.response().cluster(), lock.validity(), working);
    activity = engine.pending.enter();
    lease.onLoss(
        loss -> {
          if (!engine.terminated.isCanceled()) { // Closing reports the locks that it leaves.
            engine.log.warn(loss.toException().getMessage());
          }
          activity.close();
        });
    lease.end.closeOnCancel(engine.reentries.register(lock));
    scheduleRenewal(lock.validity().renewAt());
    lease.end.closeOnCancel(() -> renewal.close());
    lease.end.closeOnCancel(engine.loop.afterFailure(() -> scheduleRenewal(0)));
  }

  private void scheduleRenewal(long dueAt) {
    renewal.close();
    long delayMs = Math.min(dueAt - engine.clock.now(), Router.REFRESH_INTERVAL_MS);
    renewal = engine.loop.schedule(delayMs, () -> renewIfDue(dueAt));
  }

  private void renewIfDue(long dueAt) {
    if (isAbandoned.getAsBoolean()) {
      lease.lose("", "an error in this JVM, such as a full heap, prevented its release");
    }
    if (!lease.isHeld()) {
      return;
    }
    // During a long TTL, all members that the client knows could be replaced.
    if (engine.clock.now() < dueAt && !engine.transport.router.claimRefresh()) {
      scheduleRenewal(dueAt);
      return;
    }
    Call call = engine.transport.send(lock.renewal(), lease.remainingMs());
    renewal = () -> call.abort(StopReason.RELEASED);
    call.onSuccess(this::renewed);
    call.onFailure(this::renewalFailed);
  }

  private void renewed(Response response) {
    failures = 0;
    lease.extend(lease.validity().renewedBy(response));
    scheduleRenewal(lease.validity().renewAt());
  }

  private void renewalFailed(HoldfastException failure) {
    if (failure instanceof RejectionException rejection && rejection.endsLease()) {
      lease.lose(rejection.endedBy, rejection.getMessage());
    } else if (lease.isHeld()) {
      // The lease is still valid, and a denied key may be replaced in its file.
      if (failures == 0) {
        engine.log.warn(
            "cannot renew lock \"%s\": %s".formatted(lock.name(), failure.getMessage()));
      }
      scheduleRenewal(engine.clock.now() + Backoff.RENEWAL.delayMs(failures++));
    }
  }

  /**
   * Releases the lock after its work has ended. The future has the loss, or the failure of the
   * release.
   */
  CompletableFuture<Optional<HoldfastException>> release(RunOutcome outcome) {
    try (activity) {
      Loss loss = lease.finish();
      if (loss == null) {
        Call call = sendRelease(outcome);
        return call.done().thenApply(done -> interpret(call, outcome));
      }
      // A revoked grant lasts until its deadline, and leases do not run during an outage. Either
      // would block the next holder.
      if (loss.isRevocation() || (loss.endedBy().isEmpty() && lock.isBoundToCluster())) {
        sendRelease(outcome.isOfRun() ? RunOutcome.failed(loss.toException()) : outcome);
      }
      return CompletableFuture.completedFuture(Optional.of(loss.toException()));
    }
  }

  private Call sendRelease(RunOutcome outcome) {
    // After the deadline, the token may belong to a holder in a rebuilt cluster.
    long timeoutMs = lock.isBoundToCluster() ? Waits.FOREVER_MS : lease.remainingMs();
    return engine.cleanUp(lock.request("release", outcome.toJson()), timeoutMs);
  }

  private Optional<HoldfastException> interpret(Call release, RunOutcome outcome) {
    try {
      boolean wasTaken = release.response().body().isTrue("repeated") && !release.isInDoubt();
      return wasTaken ? lost("released", "another client released it") : Optional.empty();
    } catch (HoldfastException failure) {
      if (failure instanceof RejectionException rejection && rejection.endsLease()) {
        // A lease that ran out after the work has protected all of it, but leaves a run undone.
        boolean hasRunOut = lease.remainingMs() <= 0 && ENDED_BY_TIME.contains(rejection.endedBy);
        return hasRunOut && !outcome.isOfRun()
            ? Optional.empty()
            : lost(rejection.endedBy, rejection.getMessage());
      }
      engine.log.warn(
          "cannot release lock \"%s\", so it is left to expire: %s"
              .formatted(lock.name(), failure.getMessage()));
      return Optional.of(failure);
    }
  }

  private Optional<HoldfastException> lost(String endedBy, String detail) {
    LockLostException lost = new Loss(lock.name(), endedBy, detail).toException();
    engine.log.warn(lost.getMessage());
    return Optional.of(lost);
  }
}
