package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.StopSignal;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The stop signal of one call of some work, which depends on one or more leases. */
final class LeaseSignal implements StopSignal {
  final Engine engine;
  final Cancellation stop = new Cancellation();

  private final List<Lease> leases;

  LeaseSignal(Engine engine, List<Lease> leases) {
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
    return stop.isCanceled() ? stop.reason() : engine.closing.reason();
  }

  @Override
  public boolean isActive() {
    return reason() == null;
  }

  @Override
  public void ensureActive() {
    StopReason reason = reason();
    if (reason != null) {
      throw reason.toException();
    }
  }

  @Override
  public void awaitStop() throws InterruptedException {
    stop.sleep(Waits.FOREVER_MS);
    Execution.takeInterrupt(this);
  }

  @Override
  public void onStop(Consumer<? super HoldfastException> callback) {
    requireNonNull(callback);
    stop.onCancel(
        reason -> {
          if (!reason.equals(StopReason.RELEASED)) {
            engine.threads.callBack(() -> call(callback, reason));
          }
        });
  }

  private void call(Consumer<? super HoldfastException> callback, StopReason reason) {
    try {
      callback.accept(reason.toException());
    } catch (Throwable e) {
      engine.log.error("an onStop callback failed", e);
    }
  }
}
