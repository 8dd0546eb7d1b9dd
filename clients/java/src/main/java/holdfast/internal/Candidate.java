package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.HoldfastException;
import holdfast.Leadership;
import holdfast.LeaseLostException;
import holdfast.Work;
import holdfast.WorkFailedException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Campaigns in an election, and runs the work in each leadership term. */
final class Candidate {
  private final Supervisor supervisor;
  private final Repeater repeater;
  private final Engine engine;
  private final String name;
  private final Options options;
  private final Json body;
  private final Work<? super Leadership, ?> work;

  Candidate(Supervisor supervisor, String name, Options options, Work<? super Leadership, ?> work) {
    this.supervisor = supervisor;
    this.name = name;
    this.options = options;
    this.work = work;
    repeater = new Repeater(supervisor);
    engine = supervisor.engine;
    body = options.toAcquireBody();
  }

  void run() throws InterruptedException {
    CompletableFuture<Void> latest = repeater.repeat(this::campaign);
    StopReason reason = requireNonNull(supervisor.stopping.reason());
    if (reason.toException() instanceof LeaseLostException lost) {
      // An error handler that campaigns in a new session must not start a term beside this one.
      engine.closing.await(latest, Waits.FOREVER_MS);
      throw lost;
    }
  }

  private void campaign() throws InterruptedException {
    var acquisition = new Acquisition(engine, List.of(name), options, body, supervisor.stopping);
    Holding holding;
    try {
      holding = repeater.acquire(acquisition, supervisor.stopping);
    } catch (LeaseLostException _) {
      return; // The main loop reports the loss of the session or of its member lock.
    } catch (HoldfastException e) {
      repeater.throwIfFatal(e);
      repeater.pause(repeater.report(e));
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
    repeater.noteWork(engine.clock.now() - electedAt);
    Throwable failure = result.failure();
    if (failure != null) {
      repeater.pause(repeater.report(new WorkFailedException(term, failure)));
    } else if (result.stop() == null) {
      supervisor.stop();
    }
  }

  private static final class Term extends Handles.OfGrant implements Leadership {
    Term(Holding holding) {
      super(holding);
    }

    @Override
    public void proclaim(String value) throws InterruptedException {
      proclaimer.proclaim(requireNonNull(value), signal);
    }

    @Override
    public void setMetadata(Map<String, ?> metadata) throws InterruptedException {
      proclaimer.setMetadata(Metadata.of(metadata)::keepingValueOf, signal);
    }
  }
}
