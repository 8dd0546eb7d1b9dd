package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.WatchEvent;
import holdfast.internal.AttemptResult.Failure;
import holdfast.internal.AttemptResult.Kind;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Opens one stream of lock events after another, each resuming after the last event. Like a {@link
 * Call}, it tries the endpoints in rounds. It outlasts any outage, and ends only after a rejection.
 */
final class Watcher {
  private static final Backoff BACKOFF = new Backoff(100, 2000);

  /** The first round leaves a frozen node soon, and later ones wait for a slow cluster. */
  private static final int FIRST_ROUND_TIMEOUT_MS = 2000;

  /**
   * What a watch asks for.
   *
   * @param kind {@code lock} or {@code prefix}
   */
  record Query(String kind, String name, boolean includesState) {
    static Query ofLock(String name) {
      return new Query("lock", Names.checkLock(name), /* includesState= */ true);
    }

    static Query ofPrefix(String prefix) {
      return new Query("prefix", Names.checkPrefix(prefix), /* includesState= */ true);
    }

    Request toRequest(String cursor) {
      String path = "/v1/events?%s=%s&state=%s".formatted(kind, Names.encode(name), includesState);
      return Request.get(cursor.isEmpty() ? path : path + "&after=" + Names.encode(cursor));
    }
  }

  private final Supervisor supervisor;
  private final Engine engine;
  private final Router router;
  private final Query query;
  private final Consumer<? super WatchEvent> listener;
  private final Runnable onStreamFailure;
  private Interruption interruption = new Interruption();
  private String cursor;
  private boolean hasStarted;

  /** The failures since the last event. */
  private static final class Interruption {
    final Set<Pool> round = new HashSet<>();
    Failures failures = new Failures();
    long beganAt;
    int attempts;
    boolean isFirstRound = true;
    boolean isReported;
  }

  Watcher(
      Supervisor supervisor,
      Query query,
      String after,
      Consumer<? super WatchEvent> listener,
      Runnable onStreamFailure) {
    this.supervisor = supervisor;
    this.query = query;
    this.listener = listener;
    this.onStreamFailure = onStreamFailure;
    cursor = after;
    engine = supervisor.engine;
    router = engine.transport.router;
  }

  void run() throws InterruptedException {
    while (!supervisor.stopping.isCanceled()) {
      Pool pool = engine.loop.call(this::pickPool);
      try {
        follow(pool);
      } catch (StreamException e) {
        if (!supervisor.stopping.isCanceled()) {
          onStreamFailure.run();
          handleFailure(pool, e.failure);
        }
      }
    }
  }

  private Pool pickPool() {
    Optional<Pool> untried = router.pickForStream(interruption.round);
    if (untried.isPresent()) {
      return untried.get();
    }
    interruption.round.clear();
    interruption.failures = new Failures();
    interruption.isFirstRound = false;
    return router.pickForStream(Set.of()).orElseThrow();
  }

  private void follow(Pool pool) throws StreamException, InterruptedException {
    int timeoutMs =
        interruption.isFirstRound ? FIRST_ROUND_TIMEOUT_MS : StreamReader.SILENCE_MAX_MS;
    try (var stream = new StreamReader(engine.transport, pool, supervisor.stopping)) {
      stream.open(query.toRequest(cursor), cursor, timeoutMs, !interruption.isFirstRound);
      while (true) {
        EventParser.Event event = stream.next();
        if (supervisor.stopping.isCanceled()) {
          return; // The reader may have buffered further events.
        }
        accept(event);
      }
    }
  }

  private void accept(EventParser.Event received) throws StreamException {
    WatchEvent event = WatchEvents.from(received);
    cursor = received.id();
    if (received.type().equals("dropped")) {
      throw new StreamException(Kind.UNKNOWN, "the node has ended the stream");
    }
    hasStarted = true;
    if (interruption.attempts > 0) {
      endInterruption();
    }
    if (event == null) {
      // During a long watch, all members that the client knows could be replaced.
      engine.loop.execute(engine.transport::refreshMembersIfDue);
    } else {
      supervisor.callListener(listener, event);
    }
  }

  private void endInterruption() {
    if (interruption.isReported) {
      engine.log.info(supervisor + " has resumed");
    }
    interruption = new Interruption();
  }

  private void handleFailure(Pool pool, Failure failure) throws InterruptedException {
    if (interruption.attempts == 0) {
      interruption.beganAt = engine.clock.now();
    }
    if (failure.kind() == Kind.REJECTED) {
      handleRejection(failure.error());
    }
    interruption.round.add(pool);
    interruption.failures.record(pool, failure);
    interruption.failures.finalError(engine.loop.call(router::size)).ifPresent(this::handleDenial);
    if (!interruption.isReported && engine.clock.now() - interruption.beganAt > engine.timeoutMs) {
      interruption.isReported = true;
      supervisor.warn("cannot stream events, and keeps trying: " + interruption.failures);
    }
    long backoffMs = BACKOFF.delayMs(interruption.attempts++);
    supervisor.stopping.sleep(Math.max(backoffMs, failure.retryAfterMs()));
  }

  /** A node has issued the cursor, so its rejection means that the cluster was restored. */
  private void handleRejection(HoldfastException error) {
    if (!hasStarted || cursor.isEmpty() || !error.code().equals("invalid_request")) {
      throw error;
    }
    cursor = "";
  }

  private void handleDenial(HoldfastException error) {
    if (!hasStarted
        || !error.code().equals("unauthenticated")
        || !engine.transport.canKeyChange()) {
      throw error;
    }
    if (!interruption.isReported) {
      interruption.isReported = true;
      supervisor.report(error);
    }
  }
}
