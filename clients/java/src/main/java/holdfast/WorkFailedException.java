package holdfast;

/** The work of a {@link Worker} has thrown the cause of this exception. */
public final class WorkFailedException extends HoldfastException {
  private static final long serialVersionUID = 1;

  private final transient Grant grant;

  /** Creates an exception with the code {@code work_failed}. */
  public WorkFailedException(Grant grant, Throwable cause) {
    super("work_failed", "the work under %s threw %s".formatted(grant, cause), cause);
    this.grant = grant;
  }

  /**
   * Returns the {@link Leadership}, {@link ScheduledRun}, {@link Partition} or {@linkplain
   * HoldfastSession#member member lock} of the work. It is not serialized.
   */
  public Grant grant() {
    return grant;
  }
}
