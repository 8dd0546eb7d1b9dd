package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.LockHeldException;
import holdfast.QueuePosition;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Requests a lock or a multi-lock until it gets a usable grant, and withdraws each request that it
 * gives up.
 */
final class Acquisition {
  /** A frozen node is as silent as a long poll, and must not stall the caller of a free lock. */
  private static final long FIRST_POLL_MS = 200;

  /** A waiter must notice a silent node before it loses its queue position. */
  private static final long LONG_POLL_MS = 3000;

  /** After a failure, a second silent node must not go unnoticed for another long poll. */
  private static final long PROBE_POLL_MS = 100;

  /** Each attempt starts a new wait, so this does not limit the total. */
  private static final long WAIT_PER_ATTEMPT_MS = 240_000;

  private static final long WITHDRAWAL_WAIT_MS = 1000;

  /** A grant can end before its work starts, if the response is lost or late. */
  private static final Set<String> GRANT_HAS_ENDED =
      Set.of("already_released", "token_stale", "wrong_cluster");

  private final Engine engine;
  private final List<String> names;
  private final Options options;
  private final @Nullable SessionKeeper session;
  private final Json body;
  private final Cancellation waiting;
  private final long maxWaitMs;
  private final long beganAt;
  private final long waitUntil;

  /** Whether the current request may be queued, granted or in flight. */
  private boolean mayExist;

  /** Makes the client or the session wait for this acquire when it closes. */
  private Registration activity = Registration.NONE;

  private boolean wasAccepted;
  private @Nullable QueuePosition reportedPosition;

  /** Prepares a request with these fields, whose wait ends early if {@code waiting} fires. */
  Acquisition(
      Engine engine, List<String> names, Options options, Json fields, Cancellation waiting) {
    this.engine = engine;
    this.names = names;
    this.options = options;
    this.waiting = waiting;
    session = options.session();
    body = fields.copy().put("owner", engine.owner);
    maxWaitMs = options.get(Option.MAX_WAIT, Waits.FOREVER_MS);
    beganAt = engine.clock.now();
    waitUntil = beganAt + maxWaitMs;
  }

  /**
   * Waits for the locks, and starts to renew them. Their work must stop when {@code working} fires.
   * If the caller fails before the release, it must {@linkplain Holding#abandon abandon} the
   * result.
   */
  Holding acquire(Cancellation working) throws InterruptedException {
    if (!options.has(Option.MAX_WAIT)) {
      Execution.rejectReentry(engine, names, Mode.requestedBy(body));
    }
    try (var acquiring = session == null ? engine.pending.enter() : session.beginCall()) {
      activity = acquiring;
      while (true) {
        String requestId = Request.newId();
        try {
          Holding holding =
              session == null
                  ? hold(request(requestId), working)
                  : holdIn(session, requestId, working);
          if (holding != null) {
            mayExist = false;
            return holding;
          }
        } catch (HoldfastException e) {
          if (!GRANT_HAS_ENDED.contains(e.code())) {
            Execution.deliverInterrupt();
            throw e;
          }
        } finally {
          withdraw(requestId);
        }
      }
    }
  }

  /** Returns null if the grant has arrived too late. */
  private @Nullable Holding hold(List<GrantedLock> locks, Cancellation working) {
    waiting.throwIfCanceled();
    long now = engine.clock.now();
    boolean isUsable = locks.stream().allMatch(lock -> now < lock.validity().stopAt());
    return isUsable ? new Holding(engine, locks, options, working, now - beganAt) : null;
  }

  /** Returns null if the grant has ended before its work could start. */
  private @Nullable Holding holdIn(SessionKeeper session, String requestId, Cancellation working)
      throws InterruptedException {
    session.ensureActive();
    TakenLocks.LossReport before = session.taken.latest();
    Holding holding;
    try {
      holding = hold(request(requestId), working);
    } catch (RejectionException e) {
      if (e.endsLease()) {
        session.lease.lose(e.endedBy, e.detail);
        session.ensureActive();
      }
      throw e;
    }
    if (holding == null) {
      return null;
    }
    holding.keepers.forEach(keeper -> session.taken.catchUp(keeper, before));
    if (holding.keepers.stream().allMatch(keeper -> keeper.lease.isHeld())) {
      return holding;
    }
    holding.discard();
    return null;
  }

  /** Whether a node has queued or granted the request under the right name. */
  boolean wasAccepted() {
    return wasAccepted;
  }

  private List<GrantedLock> request(String requestId) throws InterruptedException {
    Response response = awaitGrant(requestId);
    Json granted = response.body();
    List<Json> entries = body.has("locks") ? granted.objects("locks") : List.of(granted);
    if (entries.size() != names.size()) {
      throw new HoldfastException("bad_answer", "the grant does not list all of " + names);
    }
    List<GrantedLock> locks = new ArrayList<>();
    for (Json entry : entries) {
      String name = entry.has("lock") ? entry.text("lock") : names.get(locks.size());
      if (!names.contains(name)) {
        throw new HoldfastException(
            "bad_answer", "the grant of %s lists lock \"%s\"".formatted(names, name));
      }

      var lock =
          new GrantedLock(
              name,
              entry.number("token"),
              Mode.requestedBy(body),
              response,
              session == null
                  ? Validity.of(response, options.leaseMs())
                  : Validity.inSession(response, options.leaseMs()));
      if (granted.isTrue("mustConfirm")) {
        send(lock.request("confirm", new Json()).priority(Priority.RENEWAL)).await(waiting);
      }
      if (engine.clock.now() >= lock.validity().renewAt()) {
        lock = lock.renewedBy(send(lock.renewal()).await(waiting));
      }
      locks.add(lock);
    }
    return locks;
  }

  /** Repeats the request while it is queued. Its ID keeps the queue position, at any node. */
  private Response awaitGrant(String requestId) throws InterruptedException {
    // Asking for the position costs a waiter one more request.
    long pollMs = options.queueListener() == null ? FIRST_POLL_MS : 0;
    Response response = poll(requestId, pollMs, Priority.ORDINARY);
    wasAccepted = true;
    if (!response.isQueued()) {
      return response;
    }
    // A call that is merely slow does not count, because a stream would add to the cluster's load.
    try (var monitored = engine.transport.monitor.addUser(response.sentAt())) {
      return pollWhileQueued(requestId, response, pollMs);
    }
  }

  private Response pollWhileQueued(String requestId, Response first, long firstPollMs)
      throws InterruptedException {
    Response response = first;
    long pollMs = firstPollMs;
    boolean hasWarned = false;
    while (response.isQueued()) {
      hasWarned = hasWarned || engine.reentries.warnIfHeld(names);
      reportPosition(response.body());
      // Cluster time stops during an outage, so the cluster may consider the wait far from over.
      if (engine.clock.now() > waitUntil + 1000) {
        throw new LockHeldException(
            "wait_timeout",
            "lock \"%s\" was not free within %s ms".formatted(names.getFirst(), maxWaitMs));
      }
      // A node that is shutting down ends a poll at once.
      waiting.sleep(response.sentAt() + Math.min(pollMs, PROBE_POLL_MS) - engine.clock.now());
      pollMs = LONG_POLL_MS;
      response = poll(requestId, pollMs, Priority.LONG_POLL);
    }
    return response;
  }

  private void reportPosition(Json queued) {
    var listener = options.queueListener();
    var position = new QueuePosition(queued.number("sequence"), (int) queued.number("position"));
    if (listener == null || position.equals(reportedPosition)) {
      return;
    }
    reportedPosition = position;
    try (var watching = engine.exits.watch(waiting::isCanceled, activity::close)) {
      QueueListenerCall.run(engine, session, () -> listener.accept(position));
    } catch (RuntimeException e) {
      engine.log.error("a queue listener failed", e);
    }
  }

  private Response poll(String requestId, long pollMs, Priority priority)
      throws InterruptedException {
    String path = body.has("locks") ? "/v1/locks" : Names.lockPath(names.getFirst());
    Request request =
        Request.post(path + "/acquire", share -> attemptBody(requestId, shorten(pollMs, share)))
            .priority(priority)
            .inCluster(session == null ? "" : session.cluster)
            .expecting(response -> response.text("requestId").equals(requestId));
    if (!body.has("locks")) {
      request.about("lock", names.getFirst());
    }
    Call call = send(request);
    try {
      return call.await(waiting);
    } catch (LockHeldException busy) {
      // The node knows only the wait of the last attempt.
      throw maxWaitMs == 0 || !options.has(Option.MAX_WAIT)
          ? busy
          : new LockHeldException(
              busy.code(),
              "%s (the maximum wait was %s ms)".formatted(busy.getMessage(), maxWaitMs));
    } finally {
      mayExist |= call.isInDoubt() || call.hasSucceeded();
    }
  }

  private static long shorten(long pollMs, double share) {
    return Math.min(pollMs, Math.max(PROBE_POLL_MS, Math.round(pollMs * share)));
  }

  private Json attemptBody(String requestId, long pollMs) {
    Json attempt = body.copy().put("requestId", requestId);
    if (maxWaitMs == 0) {
      return attempt;
    }
    // A wait of 0 would turn a retry into a try-lock.
    long waitMs = Math.clamp(waitUntil - engine.clock.now(), 1, WAIT_PER_ATTEMPT_MS);
    // The poll outlasts a short wait, so that the node ends it with a rejection.
    return attempt.put("waitMs", waitMs).put("pollMs", Math.min(pollMs, waitMs + FIRST_POLL_MS));
  }

  private Call send(Request request) throws InterruptedException {
    waiting.throwIfCanceled();
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    return engine.transport.send(request, waitUntil + engine.timeoutMs - engine.clock.now());
  }

  /**
   * Cancels a request that could otherwise block the lock. During an outage, that continues in the
   * background.
   */
  private void withdraw(String requestId) {
    if (!mayExist) {
      return;
    }
    mayExist = false;
    String query = session == null ? "" : "?session=" + Names.encode(session.id);
    Request request =
        Request.delete(Names.lockPath(names.getFirst()) + "/requests/" + requestId + query)
            .expecting(response -> response.has("state"));
    if (session != null) {
      Call call = session.cleanUp(request.inCluster(session.cluster));
      Waits.awaitUninterruptibly(call.done(), WITHDRAWAL_WAIT_MS);
      return;
    }
    Call call = engine.cleanUp(request, engine.timeoutMs);
    call.onFailure(failure ->
        engine.log.warn(
            "cannot withdraw a request for lock \"%s\", so it is left to expire: %s"
                .formatted(names.getFirst(), failure.getMessage())));
    Waits.awaitUninterruptibly(call.done(), WITHDRAWAL_WAIT_MS);
  }
}
