package holdfast.internal;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Reads the notices of one node while the client holds, waits or has a listener. A notice says that
 * a lease should be renewed, or that the leader has changed. The node is not the one that the
 * client calls, because a frozen leader cannot report its own replacement.
 *
 * <p>A notice is only advice. It starts a renewal or a hedge early, but never ends a lease or a
 * call. Without the stream, the usual timeouts apply, so its failures are not reported.
 *
 * <p>Any thread may call {@link #addUser}. All else happens on the event loop.
 */
final class Monitor implements NoticeStream.Handler {
  /** Shorter waits and leases cost no connection. */
  private static final long CONNECT_AFTER_MS = 1000;

  private static final long DISCONNECT_AFTER_MS = 30_000;
  private static final long REVIEW_INTERVAL_MS = 500;
  private static final long BACKOFF_MIN_MS = 4000;
  private static final long BACKOFF_MAX_MS = 240_000;
  private static final long HEALTHY_AFTER_MS = 30_000;

  /** A node that knows no leader for this long, although calls succeed, is cut off. */
  private static final long CUT_OFF_AFTER_MS = 3000;

  /** A node sends a heartbeat every three seconds. */
  private static final long HEARTBEAT_OVERDUE_MS = 4000;

  /** After a change of leader, the streams of all clients must not leave its node at once. */
  private static final long MOVE_AFTER_MIN_MS = 5000;

  private static final long MOVE_AFTER_MAX_MS = 30_000;
  private static final long NEVER = Long.MAX_VALUE;

  /** The leases of the client. */
  interface Leases {
    void renew(List<Long> tokens, List<String> sessions);

    /** Makes up for the hints that were sent while no stream was open. */
    void renewAll();
  }

  /** A wait or a lease, with the leader that was known when it began. */
  private record User(long since, String leader) {}

  final Reachability reachability;

  private final Transport transport;
  private final Router router;
  private final Clock clock;
  private final EventLoop loop;
  private final Leases leases;
  private final boolean hasListener;
  private final Registry<User> users = new Registry<>();

  /** The endpoints whose streams have failed, which are tried last. */
  private final Set<Pool> failed = new HashSet<>();

  private Registration timer = Registration.NONE;
  private @Nullable NoticeStream stream;
  private long neededUntil;
  private long connectAt;
  private long backoffMs = BACKOFF_MIN_MS;
  private long openedAt = NEVER;
  private long leaderlessSince = NEVER;
  private long moveAt = NEVER;
  private long lastNoticeAt;

  /**
   * Unlike the backoff, this outlasts the end of an outage, because a full gateway looks like one.
   */
  private long suspendedUntil;

  /** The address with which the next notice of a leader is compared, or empty. */
  private String leader = "";

  Monitor(Transport transport, Log log, ListenerQueue events, Leases leases) {
    this.transport = transport;
    this.leases = leases;
    router = transport.router;
    clock = transport.clock;
    loop = transport.threads.loop();
    hasListener = events.hasListener();
    reachability = new Reachability(transport, log, events);
  }

  /** Runs the monitor until the cancellation fires, which must happen on the event loop. */
  void start(Cancellation closed) {
    loop.execute(this::review);
    closed.closeOnCancel(loop.afterFailure(this::review));
    closed.onCancel(_ -> {
      timer.close();
      disconnect();
    });
  }

  /** Counts a wait or a lease until the result is closed. */
  Registration addUser(long since) {
    return users.add(new User(since, router.leader()));
  }

  /** Returns whether a stream is open or being opened. */
  boolean hasStream() {
    return stream != null;
  }

  /** Follows every call that a node has completed. */
  void noteSuccess(Pool pool, long beganAt) {
    noteReachable();
    if (stream != null && pool != stream.pool && beganAt - CUT_OFF_AFTER_MS >= leaderlessSince) {
      onEnd(/* isRejection= */ false);
    }
  }

  /**
   * Ends a healthy stream at an endpoint where a renewal keeps failing. A gateway may limit the
   * requests in progress, and an open stream occupies one of its slots.
   */
  void makeRoomAt(Pool pool) {
    long now = clock.now();
    boolean isHealthy = hasLeaderNotice() && now - lastNoticeAt < HEARTBEAT_OVERDUE_MS;
    if (stream != null && stream.pool == pool && isHealthy) {
      disconnect();
      suspendedUntil = now + randomMs(BACKOFF_MAX_MS / 4, BACKOFF_MAX_MS);
    }
  }

  @Override
  public void onNotice(EventParser.Event notice) {
    lastNoticeAt = clock.now();
    Json data = notice.data();
    switch (notice.type()) {
      case "leader" -> noteLeader(data.text("leader"));
      case "renew" -> leases.renew(data.numbers("tokens"), data.texts("sessions"));
      case "dropped" -> onEnd(data.text("reason").equals("overloaded"));
      default -> {}
    }
  }

  @Override
  public void onEnd(boolean isRejection) {
    long now = clock.now();
    if (now - HEALTHY_AFTER_MS >= openedAt) {
      backoffMs = BACKOFF_MIN_MS;
      failed.clear();
    }
    if (isRejection) {
      backoffMs = BACKOFF_MAX_MS;
    }
    if (stream != null) {
      failed.add(stream.pool);
    }
    disconnect();
    connectAt = now + randomMs(backoffMs / 4, backoffMs);
    backoffMs = Math.min(2 * backoffMs, BACKOFF_MAX_MS);
  }

  /** Opens, moves or closes the stream. */
  private void review() {
    timer.close();
    long now = clock.now();
    User oldest = users.first();
    long neededInMs = oldest == null ? NEVER : oldest.since() + CONNECT_AFTER_MS - now;
    timer =
        loop.schedule(
            neededInMs > 0 ? Math.min(neededInMs, REVIEW_INTERVAL_MS) : REVIEW_INTERVAL_MS,
            this::review);
    if (oldest != null && neededInMs <= 0) {
      if (now >= neededUntil) {
        leader = oldest.leader(); // The leader may have failed since then.
      }
      neededUntil = now + DISCONNECT_AFTER_MS;
    }
    if (hasListener) {
      neededUntil = now + DISCONNECT_AFTER_MS;
      transport.refreshMembersIfDue();
    }

    if (leader.isEmpty()) {
      leader = router.leader();
    }

    if (now >= neededUntil || isDueToMove(now)) {
      disconnect();
    }
    if (now < neededUntil && !hasStream() && now >= Math.max(connectAt, suspendedUntil)) {
      connect();
    }
    reachability.review(hasLeaderNotice());
  }

  /** Returns whether an open stream names a leader. */
  private boolean hasLeaderNotice() {
    return openedAt != NEVER && leaderlessSince == NEVER;
  }

  /** The end of an outage has probably removed the reason why the stream has failed. */
  private void noteReachable() {
    if (reachability.noteSuccess()) {
      connectAt = Math.min(connectAt, clock.now() + randomMs(BACKOFF_MIN_MS / 4, BACKOFF_MIN_MS));
      backoffMs = BACKOFF_MIN_MS;
    }
  }

  private boolean isDueToMove(long now) {
    if (stream == null || stream.pool != router.preferred() || router.size() == 1) {
      moveAt = NEVER;
    } else if (moveAt == NEVER) {
      moveAt = now + randomMs(MOVE_AFTER_MIN_MS, MOVE_AFTER_MAX_MS);
    }
    return now >= moveAt;
  }

  private void connect() {
    Set<Pool> avoided = new HashSet<>(failed);
    avoided.add(router.preferred());
    if (router.pickForStream(avoided).isEmpty()) {
      failed.clear();
      avoided = Set.of(router.preferred());
    }
    stream =
        new NoticeStream(transport, router.pickForStream(avoided).orElse(router.preferred()), this);
    stream.start();
  }

  private void disconnect() {
    if (stream != null) {
      stream.close();
    }
    stream = null;
    openedAt = NEVER;
    leaderlessSince = NEVER;
  }

  /** The address is empty if the node knows no leader. That node alone may be cut off. */
  private void noteLeader(String address) {
    if (openedAt == NEVER) {
      openedAt = clock.now();
      leases.renewAll();
    }
    if (address.isEmpty()) {
      leaderlessSince = Math.min(leaderlessSince, clock.now());
      return;
    }
    leaderlessSince = NEVER;
    noteReachable();
    if (!leader.isEmpty() && !leader.equals(address)) {
      leaveFormerLeader(address);
    }
    leader = address;
  }

  private void leaveFormerLeader(String successor) {
    // Behind gateways, the client cannot tell which endpoint leads to the former leader. It
    // suspects the one that it calls, unless a response has already named the successor.
    Pool suspect = router.leader().equals(successor) ? null : router.preferred();
    Pool former = router.find(leader).orElse(suspect);
    router.learnLeader(successor);
    if (former != null && stream != null && former != stream.pool) {
      transport.hedgeCallsAt(former);
    }
  }

  private static long randomMs(long lowest, long highest) {
    return ThreadLocalRandom.current().nextLong(lowest, highest);
  }
}
