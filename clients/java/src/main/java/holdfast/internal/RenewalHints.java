package holdfast.internal;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Stream;

/**
 * Renews leases early when the {@link Monitor} says so. The response to that renewal tells the
 * holder of a revocation. Any thread may add a lease, and all else happens on the event loop.
 */
final class RenewalHints implements Monitor.Leases {
  /** The least time between two early renewals of a lease. */
  private static final long INTERVAL_MS = 250;

  /** Limits the renewals after a stream has opened to about 50 a second. */
  private static final long SPREAD_PER_LEASE_MS = 20;

  private final Map<Long, Entry> grants = new ConcurrentSkipListMap<>();
  private final Map<String, Entry> sessions = new ConcurrentSkipListMap<>();
  private final Clock clock;
  private final EventLoop loop;

  RenewalHints(Clock clock, EventLoop loop) {
    this.clock = clock;
    this.loop = loop;
  }

  /** Follows the hints for a grant without a session, until its lease ends. */
  void addGrant(long token, Lease lease, Runnable renew) {
    add(grants, token, new Entry(lease, renew));
  }

  /** Follows the hints for a session and its locks, until its lease ends. */
  void addSession(String id, Lease lease, Runnable renew) {
    add(sessions, id, new Entry(lease, renew));
  }

  /** Most hints name the leases of other processes with the same identity. */
  @Override
  public void renew(List<Long> tokens, List<String> sessionIds) {
    long now = clock.now();
    Stream.concat(tokens.stream().map(grants::get), sessionIds.stream().map(sessions::get))
        .filter(Objects::nonNull)
        .forEach(entry -> entry.renewAt(now));
  }

  @Override
  public void renewAll() {
    List<Entry> entries =
        Stream.concat(grants.values().stream(), sessions.values().stream()).toList();
    long now = clock.now();
    long spreadMs = INTERVAL_MS + SPREAD_PER_LEASE_MS * entries.size();
    for (Entry entry : entries) {
      long dueAt = now + ThreadLocalRandom.current().nextLong(spreadMs);
      long regularAt = entry.lease.validity().renewAt();
      // A regular renewal that is already in flight may precede the missed hint.
      if (regularAt <= now || regularAt > dueAt) {
        entry.renewAt(dueAt);
      }
    }
  }

  private static <K> void add(Map<K, Entry> entries, K key, Entry entry) {
    entries.put(key, entry);
    entry.lease.end.closeOnCancel(() -> entries.remove(key, entry));
  }

  private final class Entry {
    private final Lease lease;
    private final Runnable renew;
    private Registration timer = Registration.NONE;
    private long allowedAt;

    Entry(Lease lease, Runnable renew) {
      this.lease = lease;
      this.renew = renew;
    }

    /** Replaces any early renewal that is pending. */
    void renewAt(long dueAt) {
      timer.close();
      timer = loop.schedule(Math.max(dueAt, allowedAt) - clock.now(), this::renewNow);
    }

    private void renewNow() {
      allowedAt = clock.now() + INTERVAL_MS;
      if (lease.isHeld()) {
        renew.run();
      }
    }
  }
}
