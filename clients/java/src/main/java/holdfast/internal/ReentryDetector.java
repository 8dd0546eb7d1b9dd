package holdfast.internal;

import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Warns of a thread that waits behind a grant that it has acquired itself. That is not always a
 * deadlock: another thread may close a {@code HeldLock}, or free a permit. A pool's thread may also
 * have acquired the grant for another task.
 */
final class ReentryDetector {
  private static final long WARNING_INTERVAL_MS = 30_000;
  private static final String POSSIBLE_CAUSES =
      "either another task acquired it on this reused thread and has not released it yet, or this"
          + " call is nested under that lock and may wait forever, because locks are not reentrant";

  private record Entry(long threadId, String lock, long token) {}

  private final NavigableSet<Entry> held =
      new ConcurrentSkipListSet<>(
          Comparator.comparingLong(Entry::threadId)
              .thenComparing(Entry::lock)
              .thenComparingLong(Entry::token));
  private final AtomicLong nextWarningAt = new AtomicLong();
  private final Clock clock;
  private final Log log;

  ReentryDetector(Clock clock, Log log) {
    this.clock = clock;
    this.log = log;
  }

  /** Attributes a grant to this thread, until the result is closed. */
  Registration register(GrantedLock lock) {
    var entry = new Entry(Thread.currentThread().threadId(), lock.name(), lock.token());
    held.add(entry);
    return () -> held.remove(entry);
  }

  /** Checks a queued request of this thread, and returns whether it has logged a warning. */
  boolean warnIfHeld(List<String> names) {
    Thread thread = Thread.currentThread();
    for (String name : names) {
      if (hasAcquired(thread.threadId(), name) && claimWarning()) {
        log.warn(
            "thread \"%s\" waits for lock \"%s\", which it already holds: %s"
                .formatted(thread.getName(), name, POSSIBLE_CAUSES));
        return true;
      }
    }
    return false;
  }

  private boolean hasAcquired(long threadId, String name) {
    return !held.subSet(new Entry(threadId, name, 0), new Entry(threadId, name, Long.MAX_VALUE))
        .isEmpty();
  }

  private boolean claimWarning() {
    long now = clock.now();
    long dueAt = nextWarningAt.get();
    return now >= dueAt && nextWarningAt.compareAndSet(dueAt, now + WARNING_INTERVAL_MS);
  }
}
