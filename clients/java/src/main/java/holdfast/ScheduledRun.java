package holdfast;

import java.time.Instant;

/** One attempt at a run of a {@link ScheduledJob}. */
public interface ScheduledRun extends JobRun {
  /** Returns the scheduled time, after which the run is named. */
  default Instant plannedAt() {
    return Instant.parse(runName());
  }
}
