package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.StopSignal;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The stop signal of one call of some work, which depends on one or more leases. */
final class LeaseSignal implements StopSignal {
  final Engine engine;
  final Cancellation stop = new Cancellation();
  final List<Lease> leases;

  /** The closing of the client, or the end of the session. */
  final Cancellation scope;

  /**
   * Completes when the {@link ExitWatcher} ends the waits for the work. Canceling it ends them for
   * work that has returned, but whose lease continues.
   */
  final CompletableFuture<Void> detached = new CompletableFuture<>();

  /** The work that this signal interrupts. A {@code HeldLock} has none. */
  volatile @Nullable Execution execution;

  LeaseSignal(Engine engine, List<Lease> leases, Cancellation scope) {
    this.scope = scope;
    this.engine = engine;
    this.leases = leases;
    leases.forEach(lease -> stop.follow(lease.stop));
  }

  /** Returns why the work must stop. A loss outranks an earlier reason. */
  @Nullable StopReason reason() {
    for (Lease lease : leases) {
      StopReason loss = lease.loss();
      if (loss != null) {
        return loss;
      }
    }
    // Closing reaches the locks one by one, and the work may have learned of it from another.
    if (stop.isCanceled()) {
      return stop.reason();
    }
    return scope.isCanceled() ? scope.reason() : engine.closing.reason();
  }

  /**
   * Returns whether a reason to stop is already known. It neither reads the clock nor needs memory.
   */
  boolean hasFired() {
    for (int i = 0; i < leases.size(); i++) {
      if (leases.get(i).end.isCanceled()) {
        return true;
      }
    }
    return stop.isCanceled() || scope.isCanceled() || engine.closing.isCanceled();
  }

  @Override
  public boolean isActive() {
    if (reason() == null) {
      return true;
    }
    interruptWork();
    return false;
  }

  @Override
  public void ensureActive() {
    StopReason reason = reason();
    if (reason != null) {
      interruptWork();
      throw reason.toException();
    }
  }

  @Override
  public void awaitStop() throws InterruptedException {
    stop.sleep(Waits.FOREVER_MS);
    interruptWork();
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
  }

  @Override
  public void onStop(Consumer<? super HoldfastException> callback) {
    requireNonNull(callback);
    stop.onCancel(reason -> {
      if (!reason.equals(StopReason.RELEASED)) {
        engine.threads.callBack(() -> call(callback, reason));
      }
    });
  }

  private void call(Consumer<? super HoldfastException> callback, StopReason reason) {
    try {
      interruptWork();
      callback.accept(reason.toException());
    } catch (Throwable e) {
      engine.log.error("an onStop callback failed", e);
    }
  }

  /**
   * Precedes every report of the stop, also to another thread, which may pass it on to the work.
   */
  private void interruptWork() {
    Execution.deliverInterrupt();
    Execution work = execution;
    if (work != null) {
      work.awaitInterrupt();
    }
  }
}
