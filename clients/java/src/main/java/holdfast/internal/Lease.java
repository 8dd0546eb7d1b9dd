package holdfast.internal;

import holdfast.internal.StopReason.Loss;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether a lock, a partition or a session is still held. Its owner renews it.
 *
 * <p>A timer reports the loss, but every check also reads the clock. A stuck thread or a paused
 * process can therefore lose the lease, but cannot hide the loss.
 */
final class Lease {
  private static final int NAMES_MAX = 5;

  /** Fires when the work must stop. The lease may continue while it does. */
  final Cancellation stop = new Cancellation();

  /** Fires when the lease is lost, or no longer needed. Either is final. */
  final Cancellation end = new Cancellation();

  private final Engine engine;

  /** {@code lock} or {@code session}, for messages. */
  private final String kind;

  private final String name;
  private final String cluster;
  private final @Nullable Lease session;
  private volatile Validity validity;
  private volatile Registration timer = Registration.NONE;

  /** Starts to watch a lease, whose work must also stop when {@code parent} fires. */
  Lease(Engine engine, String name, String cluster, Validity validity, Cancellation parent) {
    this(engine, "lock", name, cluster, validity, parent);
  }

  static Lease ofSession(Engine engine, String id, String cluster, Validity validity) {
    return new Lease(engine, "session", id, cluster, validity, engine.closing);
  }

  private Lease(
      Engine engine,
      String kind,
      String name,
      String cluster,
      Validity validity,
      Cancellation parent) {
    this(engine, kind, name, cluster, validity, parent, null);
    end.closeOnCancel(engine.transport.reserveConnection());
    end.closeOnCancel(engine.transport.monitor.addUser(engine.clock.now()));
    end.closeOnCancel(
        engine.terminated.onCancel(_ -> lose("", "the client was closed before the work ended")));
  }

  private Lease(
      Engine engine,
      String kind,
      String name,
      String cluster,
      Validity validity,
      Cancellation parent,
      @Nullable Lease session) {
    this.engine = engine;
    this.kind = kind;
    this.name = name;
    this.cluster = cluster;
    this.validity = validity;
    this.session = session;
    stop.follow(end);
    stop.follow(parent);
    if (validity.deadline() != Validity.UNLIMITED) {
      end.closeOnCancel(() -> timer.close());
      end.closeOnCancel(engine.loop.afterFailure(this::watch));
      watch();
    }
  }

  /**
   * Returns the lease of a lock in this session. The caller must check it when this one is lost.
   */
  Lease forLock(GrantedLock lock, Cancellation parent) {
    return new Lease(engine, "lock", lock.name(), cluster, lock.validity(), parent, this);
  }

  String name() {
    return name;
  }

  /** Names the first few locks and sessions, for a message. */
  static String describe(List<Lease> leases) {
    List<String> names =
        leases.stream().map(lease -> lease.kind + " " + lease.name).distinct().sorted().toList();
    if (names.size() <= NAMES_MAX) {
      return String.join(", ", names);
    }
    return "%s and %s more"
        .formatted(String.join(", ", names.subList(0, NAMES_MAX)), names.size() - NAMES_MAX);
  }

  Validity validity() {
    return validity;
  }

  long remainingMs() {
    long ownMs = validity.deadline() - engine.clock.now();
    return session == null ? ownMs : Math.min(ownMs, session.remainingMs());
  }

  /** Applies a renewal, unless it has arrived too late. The deadline never moves earlier. */
  void extend(Validity renewed) {
    if (isHeld()) {
      long deadline = Math.max(validity.deadline(), renewed.deadline());
      validity = new Validity(renewed.ttlMs(), renewed.renewAt(), deadline, renewed.holdLimit());
    }
  }

  boolean isHeld() {
    check();
    return !end.isCanceled();
  }

  @Nullable Loss loss() {
    check();
    return end.reason() instanceof Loss loss ? loss : null;
  }

  void onLoss(Consumer<Loss> listener) {
    end.onCancel(why -> {
      if (why instanceof Loss loss) {
        listener.accept(loss);
      }
    });
  }

  void lose(String endedBy, String detail) {
    end.cancel(new Loss(name, endedBy, detail));
  }

  /** Records that the work has ended, and returns the loss if that came first. */
  @Nullable Loss finish() {
    check();
    end.cancel(StopReason.RELEASED);
    return loss();
  }

  /** Ends the lease if it must not be relied on any longer. */
  void check() {
    Loss ofSession = session == null ? null : session.loss();
    long now = engine.clock.now();
    Validity current = validity;
    if (ofSession != null) {
      String sessionId = ofSession.lockName();
      String detail = "its session %s is lost: %s".formatted(sessionId, ofSession.detail());
      end.cancel(new Loss(name, ofSession.endedBy(), detail, sessionId));
    } else if (engine.transport.router.hasReplaced(cluster)) {
      lose("", Router.REPLACED);
    } else if (now >= current.stopAt() && current.endsAtHoldLimit()) {
      lose("max_hold", "it reached its maximum hold time");
    } else if (now >= current.stopAt()) {
      lose("", "its lease was not renewed in time");
    }
  }

  private void watch() {
    timer.close();
    if (isHeld()) {
      timer = engine.loop.schedule(validity.stopAt() - engine.clock.now(), this::watch);
    }
  }
}
