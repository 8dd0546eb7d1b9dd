package holdfast.internal;

import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * Allows a client one live schedule of each job, because two would take each other's runs. A
 * schedule is live until it is told to stop, so its replacement can start while it drains.
 */
final class ScheduleRegistry {
  private final ConcurrentMap<String, Cancellation> live = new ConcurrentHashMap<>();

  void add(String job, Cancellation stopping) {
    Cancellation owner = live.merge(job, stopping, (old, added) -> old.isCanceled() ? added : old);
    if (owner != stopping) {
      throw new IllegalArgumentException(
          "this client already has a schedule of job "
              + job
              + ". Give each task its own job name, or stop the other schedule first");
    }
    stopping.onCancel(_ -> live.remove(job, stopping));
  }
}
