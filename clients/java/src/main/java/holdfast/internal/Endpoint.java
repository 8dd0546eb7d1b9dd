package holdfast.internal;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Pools the connections to one address. Only the event loop uses the pool.
 *
 * <p>The address may be a load balancer, so a new connection can succeed where an old one failed.
 * The reverse happens when DNS fails or a gateway is full. A failure therefore closes no other
 * connection. It only makes the idle ones suspect, and a call returns to those if a new connection
 * fails as well.
 */
final class Endpoint {
  /** Connections count toward the identity's quota. */
  private static final long IDLE_TIMEOUT_MS = 90_000;

  /**
   * A node sends an error on a connection without any request for a minute, which would pass for a
   * response.
   */
  private static final long FAILED_TIMEOUT_MS = 20_000;

  private static final int IDLE_MAX = 256;

  private record Idle(Connection connection, Registration timer) {}

  final Address address;

  private final Tls tls;
  private final Resolver resolver;
  private final EventLoop loop;

  /** The best connection is the last. */
  private final List<Idle> idle = new ArrayList<>();

  private final Set<Connection> busy = new HashSet<>();

  /** The connections that have worked since one like them last failed. */
  private final Set<Connection> trusted = new HashSet<>();

  Endpoint(Address address, Tls tls, EventLoop loop) {
    this.address = address;
    this.tls = tls;
    this.loop = loop;
    resolver = new Resolver(address.host());
  }

  /**
   * Returns a connection outside the pool, which is not connected yet. Any thread may call this.
   */
  Connection newConnection() {
    return new Connection(address, resolver, tls);
  }

  /** Returns the best idle connection after the reserved ones, or else a new one. */
  Connection take(int reserved, boolean acceptsSuspect) {
    int index = idle.size() - 1 - reserved;
    boolean isUsable =
        index >= 0 && (acceptsSuspect || trusted.contains(idle.get(index).connection()));
    Connection connection = isUsable ? removeIdle(index) : newConnection();
    busy.add(connection);
    return connection;
  }

  void putWorking(Connection connection) {
    trusted.add(connection);
    put(connection, idle.size(), IDLE_TIMEOUT_MS);
  }

  void putFailed(Connection connection) {
    put(connection, 0, FAILED_TIMEOUT_MS);
  }

  /** Makes the next attempt open a new connection, to the next IP address. */
  void distrust(Connection failed) {
    resolver.avoid(failed.ip());
    // A new connection says nothing about the old ones, and those that fail together count once.
    if (trusted.contains(failed)) {
      trusted.clear();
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
    if (!connection.isConnected()) {
      discard(connection);
      return;
    }
    idle.add(index, new Idle(connection, loop.schedule(timeoutMs, () -> expire(connection))));
    if (idle.size() > IDLE_MAX) {
      discard(removeIdle(0));
    }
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
