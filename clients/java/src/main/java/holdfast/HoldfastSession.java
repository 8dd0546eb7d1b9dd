package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.time.Duration;
import java.util.Collection;
import java.util.List;

/**
 * Keeps any number of locks alive with one lease, like a session of ZooKeeper or etcd. Its locks
 * share one deadline, and end together if the process crashes or the session is lost. A lock that
 * is revoked or reaches its maximum hold time does not end the others.
 *
 * <pre>{@code
 * try (var session = client.openSession(Duration.ofSeconds(10))) {
 *   HeldLock membership = session.mutex("members/" + address).acquire();
 *   session.mutex("invoices").runLocked(grant -> sendInvoices(grant.writingToken()));
 * }
 * }</pre>
 *
 * <p>Its locks and elections work like those of {@link HoldfastClient}, except that their {@code
 * withTtl} throws {@link IllegalStateException}. Every acquire is a separate holder, so the threads
 * that share a session exclude each other too.
 *
 * <p>When the session is lost, its holders get {@link LockLostException}. Its own stop signal, its
 * waiters, its candidates and all later calls get {@link SessionLostException}. Both are a {@link
 * LeaseLostException}. To continue in a new session, use {@link HoldfastClient#reopeningSession}.
 */
public interface HoldfastSession extends StopSignal, AutoCloseable {
  /** Returns the name by which the cluster knows the session, such as {@code s-17}. */
  String id();

  /**
   * Returns the {@linkplain ReopeningSession#withMember member lock}, which is held until the
   * session is closed.
   *
   * @throws IllegalStateException if the session has none
   */
  Grant member();

  /** Like {@link HoldfastClient#mutex}, in this session. */
  DistributedLock mutex(String name);

  /** Like {@link HoldfastClient#readLock}, in this session. */
  DistributedLock readLock(String name);

  /** Like {@link HoldfastClient#writeLock}, in this session. */
  default DistributedLock writeLock(String name) {
    return mutex(name);
  }

  /** Like {@link HoldfastClient#semaphore}, in this session. */
  DistributedSemaphore semaphore(String name, int limit);

  /** Like {@link HoldfastClient#multiLock(Collection)}, in this session. */
  MultiLock multiLock(Collection<String> names);

  /** Like {@link HoldfastClient#multiLock(Collection)}, in this session. */
  default MultiLock multiLock(String... names) {
    return multiLock(List.of(names));
  }

  /** Like {@link HoldfastClient#election}, but a candidate ends with this session. */
  Election election(String name);

  /**
   * Closes the session, regardless of interrupts. It never hands over a lock under running work.
   *
   * <ol>
   *   <li>The session's waits fail with the code {@code closed}, and its holders are told to stop.
   *   <li>The client waits without a limit until the session's work has returned, and renews the
   *       session meanwhile. It stops waiting if the session is lost. Work that has lost its lock
   *       gets only the client's timeout, or as long as other work runs. The session is then left
   *       to expire.
   *   <li>One request releases all remaining locks, including each {@link HeldLock}. Stop using
   *       them before you close the session. During an outage, this step continues in the
   *       background after the client's timeout.
   * </ol>
   *
   * <p>In the thread of the session's own work or queue listeners, this method returns at once, and
   * the session ends when all its work has returned. After {@link System#exit}, the wait has the
   * limit of {@link HoldfastClient#close}.
   *
   * @throws SessionLostException from the first call, if the session is lost
   */
  @Override
  void close();

  /**
   * Like {@link #close}, but waits for work only until the limit. The session is then no longer
   * renewed, so other holders can get its locks while that work continues. End the process
   * afterwards.
   *
   * @return true if the session has released all its locks, and false otherwise, also if it is lost
   */
  @CanIgnoreReturnValue
  boolean closeWithin(Duration limit);
}
