package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.internal.Dialer.Waiter;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;

/**
 * Pools the connections to one endpoint. Only the event loop uses the pool.
 *
 * <p>The endpoint may be a load balancer, so a new connection can succeed where an old one failed.
 * The reverse happens when DNS fails or a gateway is full. A failure therefore closes no other
 * connection. It only makes the idle ones suspect, and a call returns to those if a new connection
 * fails as well, or if a late response shows that the node was only slow.
 */
final class Pool {
  /** Connections count toward the identity's quota. */
  private static final long IDLE_TIMEOUT_MS = 90_000;

  /** A node closes a connection without a request in its first minute, which costs an attempt. */
  private static final long UNUSED_TIMEOUT_MS = 20_000;

  private static final int IDLE_MAX = 256;

  private record Idle(Connection connection, Registration timer) {}

  final Endpoint endpoint;

  /** When any attempt last got a response here. */
  long respondedAt;

  private final Tls tls;
  private final Resolver resolver;
  private final EventLoop loop;
  private final BooleanSupplier hasReservation;

  /** In the order in which their waiters get a connection. */
  private final Map<Priority, Dialer> dialers = new EnumMap<>(Priority.class);

  /** The best connection is the last. */
  private final List<Idle> idle = new ArrayList<>();

  private final Set<Connection> busy = new HashSet<>();

  /** The connections that have worked or were opened since one like them last failed. */
  private final Set<Connection> trusted = new HashSet<>();

  Pool(Endpoint endpoint, Tls tls, Clock clock, Threads threads, BooleanSupplier hasReservation) {
    this.endpoint = endpoint;
    this.tls = tls;
    this.hasReservation = hasReservation;
    loop = threads.loop();
    resolver = new Resolver(endpoint.host());
    for (Priority priority : List.of(Priority.RENEWAL, Priority.RELEASE, Priority.ORDINARY)) {
      dialers.put(priority, new Dialer(this, clock, loop, threads.executorFor(priority)));
    }
  }

  /**
   * Returns a connection outside the pool, which is not connected yet. Any thread may call this.
   */
  Connection newConnection() {
    return new Connection(endpoint, resolver, tls);
  }

  Connection newPooledConnection() {
    Connection connection = newConnection();
    busy.add(connection);
    return connection;
  }

  Dialer dialerFor(Priority priority) {
    return requireNonNull(dialers.get(priority.isUrgent() ? priority : Priority.ORDINARY));
  }

  /** Gives the waiter an idle connection, or else the first that is opened or freed. */
  void request(Priority priority, Waiter waiter) {
    if (!serveFromIdle(priority, waiter)) {
      dialerFor(priority).join(waiter);
    }
  }

  /**
   * Returns the share of a long poll for which an attempt may occupy its connection. While there
   * are fewer connections than waiters, each waiter then still polls at its usual rate. With whole
   * polls, the last ones would get their turn only after losing their queue positions.
   */
  double pollShare() {
    return (double) busy.size() / (busy.size() + dialerFor(Priority.ORDINARY).queueLength());
  }

  /**
   * Passes a new connection to the most urgent waiter. It has not proved itself, so it does not
   * replace the reserved one.
   */
  void putNew(Connection connection) {
    for (Dialer dialer : dialers.values()) {
      Waiter waiter = dialer.first();
      if (waiter != null) {
        dialer.serve(waiter, connection, /* isNew= */ true);
        serveWaiters();
        return;
      }
    }
    putUnused(connection);
  }

  void putUnused(Connection connection) {
    trusted.add(connection);
    put(connection, 0, UNUSED_TIMEOUT_MS);
  }

  void putWorking(Connection connection) {
    trusted.add(connection);
    put(connection, idle.size(), IDLE_TIMEOUT_MS);
  }

  void putFailed(Connection connection) {
    put(connection, 0, UNUSED_TIMEOUT_MS);
  }

  /**
   * Makes the next attempt open a new connection, to the next IP address. Returns the connections
   * that have become suspect.
   */
  Set<Connection> distrust(Connection failed) {
    resolver.avoid(failed.ip());
    // A new connection says nothing about the old ones, and those that fail together count once.
    if (!trusted.contains(failed)) {
      return Set.of();
    }
    Set<Connection> suspects = Set.copyOf(trusted);
    trusted.clear();
    return suspects;
  }

  void trustAgain(Set<Connection> suspects) {
    for (Connection connection : suspects) {
      if (connection.isConnected()) {
        trusted.add(connection);
      }
    }
  }

  void close() {
    busy.forEach(Connection::close);
    while (!idle.isEmpty()) {
      discard(removeIdle(0));
    }
  }

  private void put(Connection connection, int index, long timeoutMs) {
    busy.remove(connection);
    if (connection.isConnected()) {
      idle.add(index, new Idle(connection, loop.schedule(timeoutMs, () -> expire(connection))));
    } else {
      discard(connection);
    }
    serveWaiters();
    if (idle.size() > IDLE_MAX) {
      discard(removeIdle(0));
    }
  }

  private void serveWaiters() {
    dialers.forEach((priority, dialer) -> {
      Waiter waiter = dialer.first();
      while (waiter != null && serveFromIdle(priority, waiter)) {
        waiter = dialer.first();
      }
      dialer.dial();
    });
  }

  /**
   * Passes on the best idle connection that the waiter may use, and returns whether there was one.
   */
  private boolean serveFromIdle(Priority priority, Waiter waiter) {
    int reserved = !priority.isUrgent() && hasReservation.getAsBoolean() ? 1 : 0;
    for (int index = idle.size() - 1 - reserved; index >= 0; index--) {
      if (waiter.acceptsSuspect() || trusted.contains(idle.get(index).connection())) {
        Connection connection = removeIdle(index);
        busy.add(connection);
        dialerFor(priority).serve(waiter, connection, /* isNew= */ false);
        return true;
      }
    }
    return false;
  }

  private Connection removeIdle(int index) {
    Idle entry = idle.remove(index);
    entry.timer().close();
    return entry.connection();
  }

  private void expire(Connection connection) {
    idle.removeIf(entry -> entry.connection() == connection);
    discard(connection);
  }

  private void discard(Connection connection) {
    trusted.remove(connection);
    connection.close();
  }
}
