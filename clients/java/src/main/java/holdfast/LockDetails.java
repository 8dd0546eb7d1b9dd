package holdfast;

import java.util.List;

/** The holders and the waiters of a lock. */
public interface LockDetails extends LockSummary {
  /** Returns all queued requests, in the order in which they will be served. */
  List<Contender> waiters();

  /** Returns the requests that wait for this lock as part of a multi-lock, outside its queue. */
  List<Contender> multiLockWaiters();
}
