package holdfast;

/** One attempt at a run of a job. */
public interface JobRun extends Grant {
  /** Returns the name of the run, which suits an idempotency key. */
  String runName();

  /** Returns the number of this attempt, starting at 1. */
  int attempt();

  /**
   * Records the run as done however the work ends, unless the lock is lost. Call it after the
   * result is committed, and thus outside a {@code @Transactional} method.
   */
  void markDone();
}
