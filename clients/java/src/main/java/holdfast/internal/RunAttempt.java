package holdfast.internal;

import holdfast.HoldfastException;
import holdfast.ScheduledRun;
import holdfast.Work;
import org.jspecify.annotations.Nullable;

/** One attempt at a run of a job, which reports its outcome with the release. */
final class RunAttempt extends Handles.OfGrant implements ScheduledRun {
  /**
   * How an attempt has ended. The cluster has recorded the outcome unless the release has failed.
   */
  record Report(
      WorkResult<?> result, RunOutcome outcome, @Nullable HoldfastException releaseFailure) {}

  private final Holding holding;
  private final String run;
  private volatile boolean isMarkedDone;

  RunAttempt(Holding holding, String run) {
    super(holding);
    this.holding = holding;
    this.run = run;
  }

  static Json acquireBody(Options options, String run) {
    return options.toAcquireBody().put("once", run).put("confirm", true);
  }

  /** Runs the work in a thread of the application, which may interrupt it to shut down. */
  Report execute(Work<? super ScheduledRun, ?> work) {
    return execute(work, /* isScheduled= */ false);
  }

  /**
   * Runs the work in a scheduler's thread, where an interrupt that the client did not send is a
   * failure.
   */
  Report executeScheduled(Work<? super ScheduledRun, ?> work) {
    return execute(
        grant -> {
          work.run(grant);
          if (Thread.currentThread().isInterrupted() && !isMarkedDone && isActive()) {
            throw new InterruptedException("the work returned with its thread interrupted");
          }
        },
        /* isScheduled= */ true);
  }

  private Report execute(Work<? super ScheduledRun, ?> work, boolean isScheduled) {
    holding.reportGrant();
    WorkResult<?> result = Execution.run(holding.signal, holding, Execution.bind(work, this));
    RunOutcome outcome = outcomeOf(result, isScheduled);
    HoldfastException releaseFailure = holding.release(outcome);
    return new Report(result.afterRelease(releaseFailure), outcome, releaseFailure);
  }

  private RunOutcome outcomeOf(WorkResult<?> result, boolean isScheduled) {
    boolean wasInterrupted =
        result.thrown() instanceof InterruptedException || Thread.currentThread().isInterrupted();
    if (isMarkedDone) {
      return RunOutcome.DONE;
    } else if (result.stop() != null) {
      return RunOutcome.interrupted(result.stop());
    } else if (wasInterrupted && !isScheduled) {
      // The application has stopped the work, which may have returned without finishing.
      return RunOutcome.interrupted(StopReason.INTERRUPTED);
    }
    return result.thrown() == null ? RunOutcome.DONE : RunOutcome.failed(result.thrown());
  }

  @Override
  public String runName() {
    return run;
  }

  @Override
  public int attempt() {
    return (int) holding.first().lock.response().body().number("attempt");
  }

  @Override
  public void markDone() {
    isMarkedDone = true;
  }

  @Override
  public String toString() {
    return super.toString() + " for run " + run;
  }
}
