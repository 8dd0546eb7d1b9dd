package holdfast.internal;

import java.io.IOException;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Queues the attempts of one priority that need a connection to one endpoint, and opens connections
 * for them. Only the event loop uses it.
 *
 * <p>Handshakes make a busy node slower, so few are in progress at once. The limit grows while they
 * take no longer than usual, because a thousand waiters must reconnect within seconds even over a
 * long round trip. A handshake serves whichever attempt is first when it ends, and continues if the
 * queue empties.
 */
final class Dialer {
  private static final int LIMIT_MIN = 4;
  private static final int LIMIT_MAX = 256;
  private static final long JITTER_MS = 20;

  /** A handshake counts toward the limit for only this long, so that hung ones block nothing. */
  private static final long COUNTED_MAX_MS = 1000;

  /** An attempt without a connection. It has left the queue when it gets one, or a failure. */
  interface Waiter {
    long patienceMs();

    /** Returns whether a connection will do that has been idle since another one failed. */
    boolean acceptsSuspect();

    void use(Connection connection, boolean isNew);

    void failToConnect(Throwable cause);
  }

  private final Pool pool;
  private final Clock clock;
  private final EventLoop loop;
  private final Executor executor;
  private final Set<Waiter> waiters = new LinkedHashSet<>();
  private final Set<Handshake> counted = new HashSet<>();

  /** The waiters that have caused a handshake that is still in progress. They cause no second. */
  private final Set<Waiter> dialing = new HashSet<>();

  private int limit = LIMIT_MIN;
  private long fastestMs = Waits.FOREVER_MS;
  private long servedAt;
  private long dialedAt;

  Dialer(Pool pool, Clock clock, EventLoop loop, Executor executor) {
    this.pool = pool;
    this.clock = clock;
    this.loop = loop;
    this.executor = executor;
  }

  /**
   * Queues a waiter. It gets a handshake beyond the limit if nothing has happened for as long as it
   * can wait, because the hung handshakes of more patient calls count for longer than its call
   * lasts.
   */
  void join(Waiter waiter) {
    waiters.add(waiter);
    dial();
    if (clock.now() - Math.max(servedAt, dialedAt) >= waiter.patienceMs() && dialing.add(waiter)) {
      new Handshake(waiter).start();
    }
  }

  void remove(Waiter waiter) {
    waiters.remove(waiter);
  }

  int queueLength() {
    return waiters.size();
  }

  @Nullable Waiter first() {
    return waiters.isEmpty() ? null : waiters.iterator().next();
  }

  void serve(Waiter waiter, Connection connection, boolean isNew) {
    waiters.remove(waiter);
    servedAt = clock.now();
    waiter.use(connection, isNew);
  }

  /** Returns the time since the queue last moved. */
  long stalledMs() {
    return clock.now() - servedAt;
  }

  /** Starts the handshakes that the waiters need and the limit allows. */
  void dial() {
    if (waiters.isEmpty() && counted.isEmpty()) {
      limit = LIMIT_MIN;
      fastestMs = Waits.FOREVER_MS;
    }
    for (Waiter waiter : waiters) {
      if (counted.size() >= Math.min(limit, waiters.size())) {
        break;
      }
      if (dialing.add(waiter)) {
        new Handshake(waiter).start();
      }
    }
  }

  /** The DNS lookup, TCP handshake and TLS handshake of one connection. */
  private final class Handshake {
    private final Connection connection = pool.newPooledConnection();
    private final long beganAt = clock.now();
    private final Waiter initiator;
    private Registration timer = Registration.NONE;

    Handshake(Waiter initiator) {
      this.initiator = initiator;
    }

    void start() {
      timer = loop.schedule(Math.min(initiator.patienceMs(), COUNTED_MAX_MS), this::overdue);
      counted.add(this);
      dialedAt = beganAt;
      try {
        executor.execute(this::connect);
      } catch (OutOfMemoryError noThread) {
        loop.execute(() -> failed(noThread));
      }
    }

    private void connect() {
      try {
        connection.connect();
        loop.execute(this::succeeded);
      } catch (IOException | RuntimeException | Error e) {
        connection.close();
        loop.execute(() -> failed(e));
      }
    }

    private void overdue() {
      stopCounting(/* wasPrompt= */ false);
      timer = loop.schedule(Connection.CONNECT_TIMEOUT_MS, connection::close);
      pool.distrust(connection);
      dial();
    }

    private void succeeded() {
      dialing.remove(initiator);
      long tookMs = clock.now() - beganAt;
      fastestMs = Math.min(fastestMs, tookMs);
      stopCounting(tookMs <= 2 * fastestMs + JITTER_MS);
      pool.putNew(connection);
    }

    /** Fails all waiters, which would otherwise learn only a few at a time that a node is down. */
    private void failed(Throwable cause) {
      dialing.remove(initiator);
      stopCounting(/* wasPrompt= */ false);
      List<Waiter> failing = List.copyOf(waiters);
      waiters.clear();
      pool.distrust(connection);
      pool.putFailed(connection);
      failing.forEach(waiter -> waiter.failToConnect(cause));
    }

    private void stopCounting(boolean wasPrompt) {
      timer.close();
      if (counted.remove(this)) {
        limit = wasPrompt ? Math.min(limit + 1, LIMIT_MAX) : Math.max(limit - 1, LIMIT_MIN);
      }
    }
  }
}
