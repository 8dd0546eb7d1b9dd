package holdfast.internal;

import java.util.Map;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.Leadership;
import holdfast.SessionLostException;
import holdfast.Work;
import holdfast.WorkFailedException;
import holdfast.internal.StopReason.SessionLoss;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** Campaigns in an election, and runs the work in each leadership term. */
final class Candidate {
  private static final Backoff BACKOFF = new Backoff(1000, 32_000);
  private static final long HEALTHY_AFTER_MS = 60_000;

  /** A valid key may still arrive, and a quota or the heap may free up. */
  private static final Set<String> TEMPORARY =
      Set.of("unauthenticated", "forbidden", "not_owner", "quota_exceeded", "outcome_unknown");

  private final Supervisor supervisor;
  private final Engine engine;
  private final String name;
  private final Options options;
  private final Json body;
  private final Work<? super Leadership, ?> work;
  private int failures;
  private boolean wasAccepted;

  Candidate(Supervisor supervisor, String name, Options options, Work<? super Leadership, ?> work) {
    this.supervisor = supervisor;
    this.name = name;
    this.options = options;
    this.work = work;
    engine = supervisor.engine;
    body = options.toAcquireBody();
  }

  void run() throws InterruptedException {
    CompletableFuture<Void> latest = CompletableFuture.completedFuture(null);
    while (!supervisor.stopping.isCanceled()) {
      var ended = new CompletableFuture<Void>();
      latest = ended;
      supervisor.spawn(this::campaign, () -> ended.complete(null));
      supervisor.stopping.await(ended, Waits.FOREVER_MS);
    }
    if (supervisor.stopping.reason() instanceof SessionLoss loss) {
      // An error handler that campaigns in a new session must not start a term beside this one.
      engine.closing.await(latest, Waits.FOREVER_MS);
      throw loss.toException();
    }
  }

  private void campaign() throws InterruptedException {
    var acquisition = new Acquisition(engine, List.of(name), options, body, supervisor.stopping);
    Holding holding;
    try {
      holding = acquisition.acquire(supervisor.stopping);
      wasAccepted = true;
    } catch (SessionLostException _) {
      return; // The main loop reports it.
    } catch (HoldfastException e) {
      wasAccepted |= acquisition.wasAccepted();
      boolean isNewMismatch = wasAccepted && e.code().equals("bad_answer");
      if (!TEMPORARY.contains(e.code()) && !isNewMismatch) {
        throw e;
      }
      backOff(e);
      return;
    }
    try {
      lead(holding);
    } finally {
      holding.abandon();
    }
  }

  private void lead(Holding holding) {
    long electedAt = engine.clock.now();
    var term = new Term(holding);
    WorkResult<?> result = holding.run(Execution.bind(work, term));
    if (engine.clock.now() - electedAt > HEALTHY_AFTER_MS) {
      failures = 0;
    }
    Throwable failure = result.failure();
    if (failure != null) {
      backOff(new WorkFailedException(term, failure));
    } else if (result.stop() == null) {
      supervisor.stop();
    }
  }

  private void backOff(HoldfastException failure) {
    supervisor.report(failure);
    long delayMs = BACKOFF.delayMs(failures++);
    // The work may have left its thread interrupted.
    Waits.uninterruptibly(() -> supervisor.stopping.sleep(delayMs));
  }

  private static final class Term extends Handles.OfGrant implements Leadership {
    Term(Holding holding) {
      super(holding);
    }

    @Override
    public void proclaim(String value) throws InterruptedException {
      requireNonNull(value);
      changeMetadata(latest -> latest.withValue(value));
    }

    @Override
    public void setMetadata(Map<String, ?> metadata) throws InterruptedException {
      changeMetadata(Metadata.of(metadata)::keepingValueOf);
    }
  }
}
