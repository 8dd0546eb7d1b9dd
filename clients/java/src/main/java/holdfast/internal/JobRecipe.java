package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.JobRun;
import holdfast.RunOnceJob;
import holdfast.Work;
import java.time.Duration;
import java.util.List;

/** A run-once job, which makes a {@link RunAttempt} in the caller's thread. */
final class JobRecipe extends Recipe<RunOnceJob> implements RunOnceJob {
  private final String name;
  private final boolean keepsRuns;

  JobRecipe(Engine engine, String name, boolean keepsRuns, Options options) {
    super(engine, options);
    this.name = name;
    this.keepsRuns = keepsRuns;
  }

  @Override
  RunOnceJob with(Options changed) {
    return new JobRecipe(engine, name, keepsRuns, changed);
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public RunOnceJob withMaxWait(Duration maxWait) {
    return with(options.with(Option.MAX_WAIT, maxWait));
  }

  @Override
  public RunOnceJob withMaxAttempts(int attempts) {
    return with(options.with(Option.MAX_ATTEMPTS, attempts));
  }

  @Override
  public RunOnceJob withRetryDelay(Duration delay) {
    return with(options.with(Option.RETRY_DELAY, delay));
  }

  @Override
  public RunOnceJob withKeepRuns(boolean keep) {
    return new JobRecipe(engine, name, keep, options);
  }

  @Override
  public <X extends Exception> boolean runOnce(String run, Work<? super JobRun, X> work)
      throws X, InterruptedException {
    requireNonNull(work);
    Json body = RunAttempt.acquireBody(options, Names.check("run name", run, 128));
    if (keepsRuns) {
      body.put("keep", true);
    }
    Holding holding;
    try {
      holding =
          new Acquisition(engine, List.of(name), options, body, engine.closing)
              .acquire(engine.closing);
    } catch (RejectionException e) {
      if (e.code().equals("already_done")) {
        return false;
      }
      throw e;
    }
    try {
      RunAttempt.Report report = new RunAttempt(holding, run).execute(work);
      report.result().<X>get();
      throwUnlessDone(report);
      return true;
    } finally {
      holding.abandon();
    }
  }

  /**
   * Work that has returned normally may have been stopped, or its completion may not be recorded.
   */
  private static void throwUnlessDone(RunAttempt.Report report) throws InterruptedException {
    if (!report.outcome().equals(RunOutcome.DONE)) {
      StopReason stop = report.result().stop();
      if (stop != null) {
        throw stop.toException();
      }
      Thread.interrupted();
      throw new InterruptedException("the work was interrupted, so its run is not done");
    }
    if (report.releaseFailure() != null) {
      throw report.releaseFailure();
    }
  }
}
