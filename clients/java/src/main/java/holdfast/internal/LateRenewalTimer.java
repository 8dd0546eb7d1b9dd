package holdfast.internal;

import holdfast.ClientEvent;
import java.util.Optional;

/** Tells the listener when less than a third of a lease's TTL is left. */
final class LateRenewalTimer {
  private final Engine engine;
  private final Lease lease;
  private final Optional<String> sessionId;
  private volatile Registration timer = Registration.NONE;
  private long reportedDeadline;

  private LateRenewalTimer(Engine engine, Lease lease, Optional<String> sessionId) {
    this.engine = engine;
    this.lease = lease;
    this.sessionId = sessionId;
  }

  static void startForLock(Engine engine, Lease lease) {
    start(engine, lease, Optional.empty());
  }

  static void startForSession(Engine engine, Lease lease, String id) {
    start(engine, lease, Optional.of(id));
  }

  private static void start(Engine engine, Lease lease, Optional<String> sessionId) {
    if (engine.events.hasListener()) {
      var lateness = new LateRenewalTimer(engine, lease, sessionId);
      lateness.checkAfter(lateness.untilLateMs(lease.validity()));
      lease.end.closeOnCancel(() -> lateness.timer.close());
    }
  }

  private void check() {
    Validity validity = lease.validity();
    // No renewal can extend a lease beyond its maximum hold time.
    if (!lease.isHeld() || validity.endsAtHoldLimit()) {
      return;
    }
    long untilLateMs = untilLateMs(validity);
    if (untilLateMs > 0) {
      checkAfter(untilLateMs);
      return;
    }
    if (validity.deadline() != reportedDeadline) {
      reportedDeadline = validity.deadline();
      engine.events.publishNow(toEvent());
    }
    checkAfter(validity.ttlMs() / 10);
  }

  private void checkAfter(long delayMs) {
    timer = engine.loop.schedule(delayMs, this::check);
  }

  private long untilLateMs(Validity validity) {
    return validity.deadline() - validity.ttlMs() / 3 - engine.clock.now();
  }

  private ClientEvent toEvent() {
    String subject = sessionId.map(id -> "session " + id).orElse("lock \"" + lease.name() + "\"");
    String message =
        "the renewal of %s is late, and its lease ends in %s ms"
            .formatted(subject, lease.remainingMs());
    Optional<String> lockName = sessionId.isEmpty() ? Optional.of(lease.name()) : Optional.empty();
    return new ClientEvent.RenewalLate(lockName, sessionId, Printable.escape(message));
  }
}
