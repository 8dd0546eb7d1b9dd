package holdfast;

import java.util.List;

/**
 * Runs of a {@link ScheduledJob} were not completed in time. Several clients may report the same
 * run.
 */
public final class RunMissedException extends HoldfastException {
  private static final long serialVersionUID = 1;

  private final String jobName;
  private final String[] runNames;
  private final String reason;

  /** Creates an exception with the code {@code run_missed}. */
  public RunMissedException(String jobName, List<String> runNames, String reason, String message) {
    super("run_missed", message);
    this.jobName = jobName;
    this.runNames = runNames.toArray(String[]::new);
    this.reason = reason;
  }

  /** Returns the name of the job. */
  public String jobName() {
    return jobName;
  }

  /** Returns up to ten of the runs, oldest first. */
  public List<String> runNames() {
    return List.of(runNames);
  }

  /**
   * Returns {@code late}, {@code early} (a wrong clock), {@code stopped} or {@code given_up}. Later
   * releases may add reasons.
   */
  public String reason() {
    return reason;
  }
}
