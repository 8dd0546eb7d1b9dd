package holdfast.testing;

import holdfast.ScheduledRun;

/** An attempt at a run of a job. */
public final class StubRun extends StubLock implements ScheduledRun {
  private final String runName;
  private final int attempt;
  private volatile boolean isMarkedDone;

  /**
   * Creates an attempt. A scheduled run is named after its time, such as {@code
   * 2030-01-01T02:30:00Z}.
   */
  public StubRun(String jobName, long token, String runName, int attempt) {
    super(jobName, token);
    this.runName = runName;
    this.attempt = attempt;
  }

  /** Returns whether {@link #markDone} was called. */
  public boolean isMarkedDone() {
    return isMarkedDone;
  }

  @Override
  public String runName() {
    return runName;
  }

  @Override
  public int attempt() {
    return attempt;
  }

  @Override
  public void markDone() {
    isMarkedDone = true;
  }
}
