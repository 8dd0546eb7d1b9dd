package holdfast.internal;

import holdfast.ClientEvent;
import holdfast.HoldfastException;
import java.util.function.Supplier;

/**
 * The {@link Monitor}'s knowledge of whether the cluster is reachable. Only failing calls start an
 * outage, and a response or a notice of a leader ends it. If the application makes no calls, this
 * class probes the nodes instead. Only the event loop uses it, except for {@link #ask}.
 */
final class Reachability {
  /** A leader election takes about a second, and is no outage. */
  private static final long OUTAGE_AFTER_MS = 3000;

  private static final long WARNING_INTERVAL_MS = 30_000;
  private static final long ASK_TIMEOUT_MS = 3000;

  /** Long enough for each attempt to have the full patience of a call. */
  private static final long PROBE_TIMEOUT_MS = 12_000;

  private static final long FIRST_PROBE_MS = 1000;
  private static final long PROBE_INTERVAL_MS = 5000;
  private static final long OUTAGE_PROBE_INTERVAL_MS = 1500;

  private final Transport transport;
  private final Clock clock;
  private final Log log;
  private final ListenerQueue events;
  private volatile boolean isInOutage;
  private boolean isOutageLogged;
  private long nextWarningAt;
  private long succeededAt;

  /** When a call has last told something about the cluster. */
  private long checkedAt;

  /** When a stream was last known to be open at a node that has a leader. */
  private long vouchedAt;

  private boolean isProbing;

  Reachability(Transport transport, Log log, ListenerQueue events) {
    this.transport = transport;
    this.log = log;
    this.events = events;
    clock = transport.clock;
    vouchedAt = clock.now();
  }

  /** Finds out whether a node is ready, in a thread of the application. */
  boolean ask(Cancellation closing) throws InterruptedException {
    if (isInOutage || closing.isCanceled()) {
      return false;
    }
    // A call with so short a timeout would hedge at a cluster that is merely slow.
    var limit = new Cancellation();
    EventLoop loop = transport.threads.loop();
    try (var timer = loop.schedule(ASK_TIMEOUT_MS, () -> limit.cancel(StopReason.INTERRUPTED));
        var listening = closing.onCancel(limit::cancel)) {
      transport.send(Request.readiness(), PROBE_TIMEOUT_MS).await(limit);
      return true;
    } catch (HoldfastException _) {
      return false;
    }
  }

  /** Follows each failed or late attempt of a call that most endpoints have failed. */
  void noteFailure(long failingSince, Supplier<String> causes) {
    long now = clock.now();
    checkedAt = now;
    if (now - Math.max(failingSince, succeededAt) < OUTAGE_AFTER_MS) {
      return;
    }
    if (!isInOutage) {
      isInOutage = true;
      events.publish(new ClientEvent.Unreachable(Printable.escape(describeOutage(causes))));
    }
    if (now >= nextWarningAt) {
      nextWarningAt = now + WARNING_INTERVAL_MS;
      isOutageLogged = true;
      log.warn(describeOutage(causes));
    }
  }

  /** Returns whether this success has ended an outage. */
  boolean noteSuccess() {
    succeededAt = clock.now();
    checkedAt = succeededAt;
    if (!isInOutage) {
      return false;
    }
    isInOutage = false;
    String message = "the cluster is available again";
    events.publish(new ClientEvent.Recovered(message));
    if (isOutageLogged) {
      isOutageLogged = false;
      log.info(message);
    }
    return true;
  }

  /** Probes during an outage, and for a listener while no stream would tell of one. */
  void review(boolean hasStreamWithLeader) {
    long now = clock.now();
    if (hasStreamWithLeader) {
      vouchedAt = now;
    }
    if (!isProbing && (isInOutage || events.hasListener()) && now >= probeAt()) {
      Call probe = transport.send(Request.readiness(), PROBE_TIMEOUT_MS);
      probe.whenDone(this::endProbe);
      isProbing = true;
    }
  }

  private long probeAt() {
    if (isInOutage) {
      return checkedAt + OUTAGE_PROBE_INTERVAL_MS;
    }
    long firstAt = vouchedAt + FIRST_PROBE_MS;
    return checkedAt < firstAt ? firstAt : checkedAt + PROBE_INTERVAL_MS;
  }

  private void endProbe() {
    isProbing = false;
    checkedAt = clock.now();
  }

  private static String describeOutage(Supplier<String> causes) {
    return "the cluster is unavailable, and the client keeps trying: " + causes.get();
  }
}
