package holdfast.internal;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * Warns once for each job of which a client has several live schedules. A schedule is live until it
 * is told to stop, so one that drains does not count.
 */
final class ScheduleRegistry {
  private final Log log;
  private final ConcurrentMap<String, Integer> liveCounts = new ConcurrentHashMap<>();
  private final Set<String> warnedJobs = ConcurrentHashMap.newKeySet();

  ScheduleRegistry(Log log) {
    this.log = log;
  }

  void add(String job, Cancellation stopping) {
    int liveCount = liveCounts.merge(job, 1, Integer::sum);
    stopping.onCancel(
        reason -> liveCounts.computeIfPresent(job, (key, count) -> count == 1 ? null : count - 1));
    if (liveCount > 1 && warnedJobs.add(job)) {
      log.warn(
          "this client has several schedules of job \""
              + job
              + "\". When more than one is due, only one of them executes the run, so give each"
              + " task its own job name");
    }
  }
}
