package holdfast.internal;

import holdfast.ClusterUnavailableException;
import holdfast.internal.StopReason.Loss;
import holdfast.internal.StopReason.SessionLoss;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a session, and closes it once no holder relies on it. Its {@link Lease} is renewed like
 * that of a lock, and the leases of its locks consult it in every check.
 */
final class SessionKeeper implements Renewer.Subject {
  private static final Backoff CLEANUP_BACKOFF = new Backoff(100, 5000);

  final Engine engine;
  final String id;
  final String cluster;
  final Lease lease;
  final TakenLocks taken;

  /**
   * Its {@code stop} fires when the session or its member lock is lost, or when it begins to close.
   */
  final LeaseSignal signal;

  /** The acquires and the work, for which {@link #close} waits. */
  final Activities calls = new Activities();

  /**
   * The acquires and all holders. Unless the application closes the session itself, the holder of a
   * {@code HeldLock} may still be working.
   */
  final Activities users = new Activities();

  /** By token, the locks whose holders have not finished, even if they are lost. */
  private final Map<Long, LockKeeper> locks = new ConcurrentSkipListMap<>();

  private final AtomicBoolean hasEnded = new AtomicBoolean();

  /** Completes with whether the cluster has closed the session. */
  private final CompletableFuture<Boolean> closed = new CompletableFuture<>();

  private final Registration activity;
  private volatile boolean staysOpen;
  private volatile @Nullable Lease member;

  private SessionKeeper(Engine engine, Response opened, Validity validity) {
    this.engine = engine;
    id = opened.body().text("session");
    cluster = opened.cluster();
    signal = new LeaseSignal(engine, List.of(), engine.closing);
    taken = new TakenLocks(this, locks);
    lease = Lease.ofSession(engine, id, cluster, validity);
    activity = engine.pending.enter();
  }

  static SessionKeeper open(Engine engine, Options options) throws InterruptedException {
    return open(engine, options, engine.closing);
  }

  /** Opens a session, unless {@code waiting} fires first. */
  static SessionKeeper open(Engine engine, Options options, Cancellation waiting)
      throws InterruptedException {
    long deadline = engine.clock.now() + engine.timeoutMs;
    try (var opening = engine.pending.enter()) {
      // A session whose response is lost or late has no locks, so it can be left to expire.
      do {
        try {
          Response opened = engine.call(opening(engine, options), waiting);
          Validity validity = Validity.of(opened, options.get(Option.TTL));
          if (engine.clock.now() < validity.stopAt()) {
            return new SessionKeeper(engine, opened, validity).start();
          }
        } catch (RejectionException e) {
          if (!e.endsLease()) {
            throw e;
          }
        }
      } while (engine.clock.now() < deadline);
    }
    throw new ClusterUnavailableException(
        "outcome_unknown", "cannot open a session: each one expired before its response arrived");
  }

  /** Returns the request for a new session, which a partition worker also sends. */
  static Request opening(Engine engine, Options options) {
    Json body =
        options
            .toJson(Option.TTL)
            .put("name", engine.owner)
            .put("supportsRevoke", true)
            .put("requestId", Request.newId());
    if (options.metadata() != null) {
      body.put("metadata", options.metadata().json);
    }
    return Request.post("/v1/sessions", body).expecting(response -> response.has("session"));
  }

  private SessionKeeper start() {
    lease.onLoss(loss -> {
      passOn(loss);
      if (!engine.terminated.isCanceled()) { // Closing reports the sessions that it leaves.
        engine.log.warn(new SessionLoss(loss).toException().getMessage());
      }
      activity.close();
    });
    signal.stop.follow(engine.closing);
    signal.stop.onCancel(_ -> endAfter(users));
    engine.shutdown.addSession(lease);
    Renewer renewer = Renewer.start(engine, lease, this);
    engine.hints.addSession(id, lease, renewer::renewEarly);
    LateRenewalTimer.startForSession(engine, lease, id);
    return this;
  }

  @Override
  public String description() {
    return "session " + id;
  }

  String path() {
    return "/v1/sessions/" + Names.encode(id);
  }

  /** Returns a request that reads this session, and whose response has the field. */
  Request read(String suffix, String field) {
    return Request.get(path() + suffix)
        .inCluster(cluster)
        .mayBeTooLarge()
        .expecting(body -> body.has(field));
  }

  @Override
  public Request renewal() {
    return Request.post(path() + "/renew", new Json())
        .inCluster(cluster)
        .priority(Priority.RENEWAL)
        .expecting(response -> response.text("session").equals(id));
  }

  @Override
  public void beforeRenewal() {
    locks.values().forEach(LockKeeper::releaseIfAbandoned);
  }

  @Override
  public void noteRenewal(Response response) {
    taken.noteRenewal(response);
  }

  /** Makes the loss of a member lock stop all work in the session, which stays renewed. */
  void dependOn(Lease memberLease) {
    member = memberLease;
    memberLease.onLoss(_ -> check());
  }

  /** Reads the clock, so that the session's signal is up to date afterwards. */
  void check() {
    // This comes first, so that a member lock that is lost with the session is not the cause.
    Lease memberLease = member;
    Loss ofMember = memberLease == null ? null : memberLease.loss();
    Loss loss = lease.loss();
    if (loss != null && !signal.stop.isCanceled()) {
      passOn(loss); // The thread that found the loss may not have finished.
    } else if (ofMember != null) {
      signal.stop.cancel(ofMember);
    }
  }

  /** The locks come first, so that their work has its interrupt when the session reports a stop. */
  private void passOn(Loss loss) {
    locks.values().forEach(keeper -> keeper.lease.check());
    signal.stop.cancel(new SessionLoss(loss));
  }

  void ensureActive() {
    check();
    signal.ensureActive();
  }

  /**
   * Counts an acquire or the work of a {@code SessionWorker} until the result is closed. Throws if
   * the session accepts no more calls.
   */
  Registration beginCall() {
    Registration call = calls.enter();
    Registration user = users.enter();
    Registration both =
        () -> {
          call.close();
          user.close();
        };
    try {
      ensureActive();
      return both;
    } catch (RuntimeException | Error e) {
      both.close();
      throw e;
    }
  }

  /** Makes a new lock follow the session, until the result is closed. */
  Registration add(LockKeeper keeper) {
    long token = keeper.lock.token();
    locks.put(token, keeper);
    keeper.lease.check(); // The session may have been lost before it could find this lock.
    return () -> locks.remove(token);
  }

  /** Returns whether the session no longer needs releases, because it ends with all its locks. */
  boolean hasEnded() {
    return hasEnded.get();
  }

  /** Keeps the session renewed until the JVM halts, because it has detached work. */
  void keepOpen() {
    staysOpen = true;
  }

  /**
   * Starts a release or a withdrawal, and returns its first call. It is retried for as long as the
   * session is renewed, which would otherwise keep the lock held.
   */
  Call cleanUp(Request request) {
    return cleanUp(request, 0);
  }

  private Call cleanUp(Request request, int retries) {
    // After the deadline, the token may belong to a holder in a rebuilt cluster.
    Call call = engine.cleanUp(request, cluster.isEmpty() ? lease.remainingMs() : Waits.FOREVER_MS);
    call.onFailure(failure -> {
      boolean isMoot = failure instanceof RejectionException rejection && rejection.endsLease();
      if (!isMoot && lease.isHeld()) {
        engine.loop.schedule(CLEANUP_BACKOFF.delayMs(retries), () -> cleanUp(request, retries + 1));
      }
    });
    return call;
  }

  /**
   * Takes the steps of {@link holdfast.HoldfastSession#close}. Returns whether all have succeeded.
   */
  boolean close(long limitMs) {
    var _ = beginClosing();
    lease.end.closeOnCancel(engine.loop.schedule(limitMs, this::stopWaitingForWork));
    if (Execution.isInWorkOf(this) || QueueListenerCall.isInListenerOf(this)) {
      return false;
    }
    try (var warning = engine.work.warnIfSlowIn(signal.stop)) {
      while (!lease.end.isCanceled() && !closed.isDone()) {
        Waits.uninterruptibly(() -> lease.end.await(closed, engine.timeoutMs));
        abandonLostWork();
      }
    }
    return loss() == null && awaitClosed(engine.timeoutMs);
  }

  /**
   * Tells all work to stop, and closes the session once that has returned. The result completes
   * when the cluster has responded.
   */
  CompletableFuture<?> beginClosing() {
    check();
    signal.stop.cancel(StopReason.SESSION_CLOSED);
    endAfter(calls);
    return closed;
  }

  /** Returns whether the cluster has closed the session in time. */
  boolean awaitClosed(long timeoutMs) {
    if (!Waits.awaitUninterruptibly(closed, timeoutMs)) {
      engine.log.warn(
          "no node has confirmed the closing of session %s, and the client keeps trying"
              .formatted(id));
    }
    return closed.getNow(false);
  }

  /** Closing the session in the cluster would hand a revoked lock over before its deadline. */
  private void abandonLostWork() {
    List<Lease> leases = engine.work.leasesIn(signal.stop);
    if (!leases.isEmpty() && RunningWork.renewedAmong(leases).isEmpty()) {
      lease.lose("", "it is left to expire, because work that has lost its lock has not returned");
    }
  }

  private void stopWaitingForWork() {
    if (engine.work.leasesIn(signal.stop).isEmpty()) {
      return;
    }
    if (engine.exits.hasFailed()) {
      keepOpen();
      end();
    } else {
      lease.lose(
          "",
          "it is left to expire, because its work was still running when closeWithin() stopped"
              + " waiting");
    }
  }

  @Nullable SessionLoss loss() {
    Loss loss = lease.loss();
    return loss == null ? null : new SessionLoss(loss);
  }

  private void endAfter(Activities activities) {
    var _ = activities.shutDown().thenRun(this::end);
  }

  private void end() {
    if (staysOpen) {
      activity.close();
      closed.complete(false);
      return;
    }
    if (hasEnded.getAndSet(true)) {
      return;
    }
    try (activity) {
      locks.values().forEach(LockKeeper::endWithSession);
      Loss loss = lease.finish();
      // An unknown cluster may have been rebuilt, and the ID may now belong to another session.
      if (loss != null && cluster.isEmpty()) {
        closed.complete(false);
        return;
      }
      Call call = cleanUp(Request.delete(path()).inCluster(cluster));
      call.onFailure(failure ->
          engine.log.warn(
              "cannot close session %s, so it is left to expire: %s"
                  .formatted(id, failure.getMessage())));
      call.whenDone(() -> closed.complete(call.hasSucceeded()));
    }
  }
}
