package holdfast.internal;

import holdfast.ClientEvent;
import holdfast.LockLostException;
import holdfast.internal.StopReason.Loss;
import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** Tells the listener when the application gets a lock, and exactly once how that grant ends. */
final class GrantReport {
  private enum State {
    /** The application has not got the lock, or has no listener. */
    UNREPORTED,
    HELD,
    ENDED
  }

  private final Engine engine;
  private final GrantedLock lock;
  private final Lease lease;
  private final AtomicReference<State> state = new AtomicReference<>(State.UNREPORTED);
  private volatile long grantedAt;
  private volatile long releasedAt = Long.MAX_VALUE;
  private volatile Registration revocationLimit = Registration.NONE;

  GrantReport(Engine engine, GrantedLock lock, Lease lease) {
    this.engine = engine;
    this.lock = lock;
    this.lease = lease;
  }

  void begin(long waitedMs) {
    if (!engine.events.hasListener()) {
      return;
    }
    grantedAt = engine.clock.now();
    engine.events.publish(
        new ClientEvent.Grant(lock.name(), lock.token(), mode(), Duration.ofMillis(waitedMs)));
    state.set(State.HELD);
    lease.end.onCancel(this::noteEndOfLease);
  }

  /** Reports a release, or else the loss. Only the first call has an effect. */
  void end(@Nullable LockLostException loss) {
    if (!state.compareAndSet(State.HELD, State.ENDED)) {
      return;
    }
    revocationLimit.close();
    Duration held = Duration.ofMillis(Math.min(engine.clock.now(), releasedAt) - grantedAt);
    engine.events.publish(
        loss == null
            ? new ClientEvent.Release(lock.name(), lock.token(), mode(), held)
            : new ClientEvent.Loss(lock.name(), lock.token(), mode(), held, loss));
  }

  /** Reports how the lease has ended, without waiting for the response to a release. */
  void endWithLease() {
    Loss loss = lease.loss();
    end(loss == null ? null : loss.toException());
  }

  private void noteEndOfLease(StopReason reason) {
    if (!(reason instanceof Loss loss)) {
      releasedAt = engine.clock.now(); // The response to the release may still reveal a loss.
    } else if (loss.isRevocation()) {
      awaitHolder();
    } else {
      endWithLease();
    }
  }

  /** A revoked grant lasts until its holder has stopped, but not beyond its deadline. */
  private void awaitHolder() {
    Registration timer = engine.loop.schedule(lease.remainingMs(), this::endWithLease);
    Registration closing = engine.terminated.onCancel(_ -> endWithLease());
    revocationLimit =
        () -> {
          timer.close();
          closing.close();
        };
    if (state.get() == State.ENDED) {
      revocationLimit.close();
    }
  }

  private String mode() {
    return lock.mode().name().toLowerCase(Locale.ROOT);
  }
}
