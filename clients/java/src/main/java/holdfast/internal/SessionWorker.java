package holdfast.internal;

import holdfast.ClusterUnavailableException;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.HoldfastSession;
import holdfast.LeaseLostException;
import holdfast.Work;
import holdfast.WorkFailedException;
import holdfast.internal.StopReason.Loss;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Runs work in one session after another. Each round opens a session, acquires the member lock,
 * calls the work, and closes the session. The next round begins only after that.
 */
final class SessionWorker {
  /** Even the first delay has jitter, because a whole fleet loses its sessions at once. */
  private static final Backoff REOPENING = new Backoff(250, 4000);

  /** The loss of a session that has lasted this long does not add to the backoff. */
  private static final long STABLE_AFTER_MS = 10_000;

  /** How long an outage may delay the check for an unreported loss. */
  private static final long LOSS_CHECK_TIMEOUT_MS = 1000;

  private final Supervisor supervisor;
  private final Repeater repeater;
  private final Engine engine;
  private final @Nullable String memberName;
  private final Options options;
  private final Work<? super HoldfastSession, ?> work;
  private int losses;

  SessionWorker(
      Supervisor supervisor,
      @Nullable String memberName,
      Options options,
      Work<? super HoldfastSession, ?> work) {
    this.supervisor = supervisor;
    this.memberName = memberName;
    this.options = options;
    this.work = work;
    repeater = new Repeater(supervisor);
    engine = supervisor.engine;
  }

  void run() throws InterruptedException {
    var _ = repeater.repeat(() -> repeater.pause(runRound()));
  }

  /** Returns the delay before the next round. */
  private long runRound() throws InterruptedException {
    try {
      SessionKeeper session = open();
      try {
        supervisor.adopt(session);
        return runIn(session);
      } finally {
        Waits.repeatWhileHeapIsFull(() -> close(session));
      }
    } catch (HoldfastException e) {
      repeater.throwIfFatal(e);
      return repeater.report(e);
    }
  }

  private SessionKeeper open() throws InterruptedException {
    Options ofSession = Options.DEFAULTS.with(Option.TTL, options.get(Option.TTL));
    for (boolean hasWarned = false; ; hasWarned = true) {
      try {
        return SessionKeeper.open(engine, ofSession, supervisor.stopping);
      } catch (ClusterUnavailableException e) {
        if (!hasWarned) {
          supervisor.warn("cannot open a session, and keeps trying: " + e.getMessage());
        }
        supervisor.stopping.sleep(REOPENING.delayMs(0));
      }
    }
  }

  private long runIn(SessionKeeper session) throws InterruptedException {
    long openedAt = engine.clock.now();
    try (var call = session.beginCall()) {
      Holding member = memberName == null ? null : join(session, memberName);
      long startedAt = engine.clock.now();
      var handle = new DefaultSession(session, member);
      WorkResult<?> result = callWork(session, member, handle, call);
      repeater.noteWork(engine.clock.now() - startedAt);
      if (result.stop() == null) {
        result = new WorkResult<>(null, result.thrown(), findUnreportedLoss(session, member));
      }

      boolean hasClosedSession = StopReason.SESSION_CLOSED.equals(session.signal.stop.reason());
      Throwable failure = result.failure();
      if (hasClosedSession || (result.stop() == null && failure == null)) {
        supervisor.stop();
      }
      if (failure != null && !result.isLost()) {
        return repeater.report(toError(member == null ? null : handle.member(), failure));
      }
      if (failure != null) {
        engine.log.warn(supervisor + ": the work threw after the loss", failure);
      }
    } catch (LeaseLostException _) {
      // The session was lost before the work could start, and has logged that.
    }
    if (engine.clock.now() - openedAt > STABLE_AFTER_MS) {
      losses = 0;
    }
    return REOPENING.delayMs(losses++);
  }

  private Holding join(SessionKeeper session, String name) throws InterruptedException {
    try (var warning = new JoinWarning(engine, name)) {
      Options ofLock = Options.in(session).withQueueListener(warning);
      if (options.metadata() != null) {
        ofLock = ofLock.withMetadata(options.metadata());
      }
      Cancellation stop = session.signal.stop;
      var acquisition =
          new Acquisition(engine, List.of(name), ofLock, ofLock.toAcquireBody(), stop);
      Holding member = repeater.acquire(acquisition, stop);
      member.first().leaveToSession();
      session.dependOn(member.first().lease);
      member.reportGrant();
      return member;
    }
  }

  /** Closing the client waits for the work while its session is renewed, even without a member. */
  private WorkResult<?> callWork(
      SessionKeeper session, @Nullable Holding member, HoldfastSession handle, Registration call) {
    List<Lease> leases =
        member == null ? List.of(session.lease) : List.of(session.lease, member.first().lease);
    var signal = new LeaseSignal(engine, leases, session.signal.stop);
    signal.stop.follow(session.signal.stop);
    var _ =
        signal.detached.thenRun(() -> {
          session.keepOpen();
          call.close();
        });
    WorkResult<?> result =
        Execution.run(
            signal,
            member,
            () -> {
              // The work has its interrupt before either of its handles reports a stop.
              session.signal.execution = signal.execution;
              if (member != null) {
                member.signal.execution = signal.execution;
              }
              work.run(handle);
              return null;
            });
    // The session outlasts this work, and closing waits for its other holders by themselves.
    signal.detached.cancel(/* mayInterruptIfRunning= */ false);
    return result;
  }

  /**
   * Asks the cluster whether the session and its member lock still exist. Work can learn of a loss
   * in another way, such as a rejected write, and return before the next renewal.
   */
  private @Nullable Loss findUnreportedLoss(SessionKeeper session, @Nullable Holding member) {
    Call read = engine.transport.send(session.read("/tokens", "tokens"), LOSS_CHECK_TIMEOUT_MS);
    if (!Waits.awaitUninterruptibly(read.done(), LOSS_CHECK_TIMEOUT_MS)) {
      return null;
    }
    try {
      List<Long> tokens = read.response().body().numbers("tokens");
      if (member != null && !tokens.contains(member.first().lock.token())) {
        member.first().lease.lose("", "its session no longer holds it");
        return member.first().lease.loss();
      }
    } catch (HoldfastException e) {
      if (e instanceof RejectionException rejection && rejection.endsLease()) {
        session.lease.lose(rejection.endedBy, rejection.detail);
        return session.lease.loss();
      }
    }
    return null;
  }

  private HoldfastException toError(@Nullable Grant member, Throwable failure) {
    return member == null
        ? new HoldfastException("work_failed", "the work in a session threw " + failure, failure)
        : new WorkFailedException(member, failure);
  }

  /**
   * Waits until all work in the session has returned, and the cluster has closed the session. Only
   * a worker that stops does not wait for the end of an outage.
   */
  private void close(SessionKeeper session) {
    CompletableFuture<?> closed = session.beginClosing();
    Waits.uninterruptibly(
        () -> engine.terminated.await(session.calls.shutDown(), Waits.FOREVER_MS));
    Waits.uninterruptibly(() -> supervisor.stopping.await(closed, Waits.FOREVER_MS));
    if (!engine.terminated.isCanceled()) {
      session.awaitClosed(engine.shutdownTimeoutMs());
    }
  }
}
