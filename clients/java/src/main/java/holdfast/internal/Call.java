package holdfast.internal;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;

import holdfast.ClusterUnavailableException;
import holdfast.HoldfastException;
import holdfast.internal.AttemptResult.Failure;
import holdfast.internal.AttemptResult.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Retries one request. It tries the endpoints in rounds, and backs off after each round.
 *
 * <p>An attempt is late if it has no response after the call's patience, or sooner if it is the
 * first and {@link ResponseTimes} expects less. The call then hedges: the next attempt starts, but
 * the late one stays open, because all nodes may be slow. All of this happens on the event loop, so
 * a call needs no thread between its attempts.
 */
final class Call {
  private static final long PATIENCE_MIN_MS = 250;
  private static final long PATIENCE_MAX_MS = 2000;
  private static final int OPEN_ATTEMPTS_MAX = 4;

  /**
   * How long an attempt that is no longer needed may wait for its response, which saves its
   * connection.
   */
  private static final long GRACE_MS = 10_000;

  /** How much longer than a rejected renewal the other calls pause. */
  private static final long HEAD_START_MS = 500;

  /**
   * A renewal that has failed for this long, or for a quarter of its time, ends the notice stream.
   * Elections are shorter.
   */
  private static final long MAKE_ROOM_AFTER_MS = 3000;

  /** The delay stays short, because a disconnected waiter keeps its queue position for only 2 s. */
  private static final Backoff BACKOFF = new Backoff(25, 400);

  final long deadline;
  final long sequence;

  private final Transport transport;
  private final EventLoop loop;
  private final Request request;
  private final CompletableFuture<Void> done = new CompletableFuture<>();
  private final List<Attempt> open = new ArrayList<>();
  private final Failures failures = new Failures();

  /** The endpoints that this round has tried, with the pause that each has asked for. */
  private final Map<Pool, Long> round = new HashMap<>();

  /** The endpoints where a new connection has failed last, so that an old one gets its turn. */
  private final Set<Pool> failedWhenNew = new HashSet<>();

  private Registration timeout = Registration.NONE;
  private @Nullable Lane lane;
  private @Nullable Pool firstPool;
  private @Nullable Attempt current;
  private long beganAt;
  private long patienceMs;
  private long failingSince = Long.MAX_VALUE;
  private int rounds;
  private boolean isProbing;
  private boolean hasRotatedKey;

  // Any thread may read these once the call is done.
  private @Nullable Response response;
  private @Nullable HoldfastException error;
  private boolean isInDoubt;

  Call(Transport transport, Request request, long deadline, long sequence) {
    this.transport = transport;
    this.request = request;
    this.deadline = deadline;
    this.sequence = sequence;
    loop = transport.threads.loop();
    whenDone(loop.afterFailure(this::giveUp)::close);
  }

  /** Waits for the response. An interrupt or the cancellation ends the call. */
  Response await(Cancellation cancellation) throws InterruptedException {
    try (var listening = cancellation.onCancel(this::abort)) {
      Waits.await(done, Waits.FOREVER_MS);
    } catch (InterruptedException e) {
      abort(StopReason.INTERRUPTED);
      Waits.awaitUninterruptibly(done, Waits.FOREVER_MS);
      throw e;
    }
    return response();
  }

  void abort(StopReason reason) {
    loop.execute(() -> fail(reason.toException()));
  }

  CompletableFuture<Void> done() {
    return done;
  }

  void whenDone(Runnable listener) {
    // A future would swallow an exception of the listener, which the loop reports.
    var _ = done.thenRun(() -> loop.execute(listener));
  }

  void onFailure(Consumer<HoldfastException> listener) {
    whenDone(() -> Optional.ofNullable(error).ifPresent(listener));
  }

  void onSuccess(Consumer<Response> listener) {
    whenDone(() -> Optional.ofNullable(response).ifPresent(listener));
  }

  /**
   * Returns the response of a call that is done, or throws its error with the caller's stack trace.
   */
  Response response() {
    if (error != null) {
      throw (HoldfastException) error.fillInStackTrace();
    }
    return requireNonNull(response);
  }

  boolean hasSucceeded() {
    return response != null;
  }

  /**
   * Returns whether an attempt may have taken effect, apart from the one whose response ended the
   * call.
   */
  boolean isInDoubt() {
    return isInDoubt;
  }

  // The remaining methods run on the event loop.

  void enqueue(Lane lane) {
    if (done.isDone()) {
      return;
    }
    this.lane = lane;
    timeout = loop.schedule(remainingMs(), this::expire);
    lane.add(this);
  }

  void begin() {
    beganAt = transport.clock.now();
    // Several silent attempts in a row must leave time for another.
    patienceMs = Math.clamp(remainingMs() / 6, PATIENCE_MIN_MS, PATIENCE_MAX_MS);
    attemptAfter(0);
  }

  void hedgeIfAt(Pool pool) {
    if (current != null && current.pool == pool) {
      current.becomeLate();
    }
  }

  void fail(HoldfastException cause) {
    if (!done.isDone()) {
      error = cause;
      finish();
    }
  }

  private void attemptAfter(long delayMs) {
    current = null;
    loop.schedule(
        delayMs,
        () -> {
          switch (request.priority) {
            case RENEWAL -> attempt();
            case RELEASE -> transport.releaseThrottle.whenResumed(this::attempt);
            case ORDINARY, LONG_POLL -> transport.ordinaryThrottle.whenResumed(this::attempt);
          }
        });
  }

  private void attempt() {
    if (transport.router.hasReplaced(request.cluster)) {
      fail(new RejectionException("wrong_cluster", Router.REPLACED, ""));
    }
    if (done.isDone()) {
      return;
    }
    Pool pool = transport.router.pick(round.keySet());
    var history =
        new Attempt.History(
            firstPool == null, isProbing, failedWhenNew.contains(pool), hasRotatedKey);
    firstPool = requireNonNullElse(firstPool, pool);
    makeRoomAt(pool);
    current = new Attempt(transport, request, pool, patienceMs, history, this::handle);
    open.add(current);
    current.start();
  }

  /** Limits the open attempts, of which only one may wait for a connection to each endpoint. */
  private void makeRoomAt(Pool pool) {
    for (Attempt attempt : List.copyOf(open)) {
      if (attempt.pool == pool && attempt.isWaiting()) {
        attempt.abandon(0);
        open.remove(attempt);
      }
    }
    if (open.size() == OPEN_ATTEMPTS_MAX) {
      // The oldest attempt is the first to complete if everything is slow.
      isInDoubt |= open.remove(1).abandon(patienceMs);
    }
  }

  private void handle(Attempt attempt, AttemptResult result) {
    if (result instanceof Response) {
      spareAttemptsAfter(attempt);
    }
    if (attempt.hasEnded()) {
      open.remove(attempt);
    }
    if (result instanceof Failure failure && failure.kind() != Kind.REJECTED) {
      retry(attempt, failure);
      return;
    }

    if (result.isFromNode()) {
      transport.monitor.noteSuccess(attempt.pool, beganAt);
      transport.router.prefer(attempt.pool, requireNonNull(firstPool));
    }
    switch (result) {
      case Failure rejection -> error = rejection.error();
      case Response received -> accept(received);
    }
    finish();
  }

  /**
   * Saves the connections of a cluster that is merely slow. An earlier attempt was overtaken, so
   * its connection may lead to a frozen node.
   */
  private void spareAttemptsAfter(Attempt winner) {
    List<Attempt> later = open.subList(open.indexOf(winner) + 1, open.size());
    for (Attempt attempt : later) {
      isInDoubt |= attempt.abandon(GRACE_MS);
    }
    later.clear();
  }

  private void accept(Response received) {
    error = request.checkName(received.body());
    if (error == null) {
      response = received;
    } else {
      // The request has taken effect under another name, and its caller must undo that.
      isInDoubt = true;
    }
  }

  private void retry(Attempt attempt, Failure failure) {
    isInDoubt |= attempt.hasEnded() && failure.mayHaveTakenEffect();
    hasRotatedKey |= attempt.hasFoundNewerKey();
    if (failure.kind() != Kind.STALE) {
      failures.record(attempt.pool, failure);
      transport.lastFailure = failure.error().getMessage();
      failures.finalError(transport.router.size()).ifPresent(this::fail);
    }
    if (failure.kind() != Kind.STALE && failure.kind() != Kind.DENIED) {
      failingSince = Math.min(failingSince, transport.clock.now() - attempt.overdueMs());
      if (failures.endpointCount() * 2 > transport.router.size()) {
        transport.monitor.reachability.noteFailure(failingSince, failures::toString);
      }
      if (needsSlotOfStream()) {
        transport.monitor.makeRoomAt(attempt.pool);
      }
    }
    if (attempt == current) {
      attemptAfter(failure.kind() == Kind.STALE ? 0 : advanceRound(attempt, failure));
    }
  }

  private boolean needsSlotOfStream() {
    long afterMs = Math.min(MAKE_ROOM_AFTER_MS, (deadline - beganAt) / 4);
    return request.priority == Priority.RENEWAL && transport.clock.now() - beganAt >= afterMs;
  }

  /** Returns the delay before the next attempt. */
  private long advanceRound(Attempt attempt, Failure failure) {
    if (attempt.hasPooledConnection()) {
      failedWhenNew.remove(attempt.pool);
    } else {
      failedWhenNew.add(attempt.pool);
    }
    isProbing = failure.retryAfterMs() == 0;
    round.put(attempt.pool, failure.retryAfterMs());
    if (round.size() < transport.router.size()) {
      return 0;
    }
    long pauseMs = round.values().stream().filter(ms -> ms > 0).min(Long::compare).orElse(0L);
    if (round.containsValue(0L)) {
      // An endpoint that has not asked for a pause may work again at any moment.
      pauseMs = Math.min(pauseMs, 1000);
    }
    round.clear();
    long backoffMs = BACKOFF.delayMs(rounds++);
    if (pauseMs > 0) {
      return Math.max(backoffMs, pauseClient(pauseMs));
    }
    return failure.kind() == Kind.SILENT ? 0 : backoffMs;
  }

  /**
   * Pauses the client's calls of this priority and below. Returns the delay of a renewal, which
   * cannot wait as long.
   */
  private long pauseClient(long pauseMs) {
    transport.ordinaryThrottle.pause(pauseMs);
    if (request.priority == Priority.RELEASE) {
      transport.releaseThrottle.pause(Math.min(pauseMs, PATIENCE_MAX_MS));
    }
    if (request.priority != Priority.RENEWAL) {
      return 0;
    }
    long delayMs = Math.min(pauseMs, remainingMs() / 4);
    transport.ordinaryThrottle.pause(delayMs + HEAD_START_MS);
    transport.releaseThrottle.pause(Math.min(delayMs, PATIENCE_MAX_MS) + HEAD_START_MS);
    return delayMs;
  }

  private void giveUp() {
    if (!done.isDone()) {
      isInDoubt = true;
      fail(
          new ClusterUnavailableException(
              "outcome_unknown",
              "the call was abandoned after an error in this JVM, such as a full heap"));
    }
  }

  private void expire() {
    abandonAttempts();
    String causes = failures.isEmpty() ? transport.lastFailure : failures.toString();
    fail(
        new ClusterUnavailableException(
            isInDoubt ? "outcome_unknown" : "unreachable",
            "no node completed %s %s in time: %s".formatted(request.method, request.path, causes)));
  }

  private void finish() {
    abandonAttempts();
    timeout.close();
    if (lane != null) {
      lane.remove(this);
    }
    done.complete(null);
  }

  private void abandonAttempts() {
    // A connection may be the only one that renewals have, so it gets time to become idle.
    long graceMs = request.priority.isUrgent() ? patienceMs : 0;
    for (Attempt attempt : open) {
      isInDoubt |= attempt.abandon(graceMs);
    }
    open.clear();
  }

  private long remainingMs() {
    return deadline - transport.clock.now();
  }
}
