package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import holdfast.internal.Settings;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;

/**
 * A client of one cluster, which an application should share between its threads.
 *
 * <pre>{@code
 * try (var client = HoldfastClient.create()) {
 *   client.mutex("invoices").runLocked(grant -> sendInvoices(grant.writingToken()));
 * }
 * }</pre>
 *
 * <p>The methods that return a lock, an election, a job, a group or a watch send no request. They
 * return immutable descriptions, which can be kept and reused. A name has 1 to 512 bytes of UTF-8.
 */
public interface HoldfastClient extends AutoCloseable {
  /**
   * Creates a client from the {@code HOLDFAST_*} environment variables, as {@code
   * builder().build()} does.
   */
  static HoldfastClient create() {
    return builder().build();
  }

  /** Returns a builder whose defaults are the {@code HOLDFAST_*} environment variables. */
  static Builder builder() {
    return new Settings();
  }

  /** Returns an exclusive lock. */
  DistributedLock mutex(String name);

  /** Returns the shared mode of a read-write lock. */
  DistributedLock readLock(String name);

  /** Returns the exclusive mode of a read-write lock, which is the {@link #mutex} of that name. */
  default DistributedLock writeLock(String name) {
    return mutex(name);
  }

  /**
   * Returns a semaphore with {@code limit} permits. All its holders and waiters must use the same
   * limit.
   */
  DistributedSemaphore semaphore(String name, int limit);

  /** Returns up to 64 exclusive locks that are acquired atomically. */
  MultiLock multiLock(Collection<String> names);

  /** Returns up to 64 exclusive locks that are acquired atomically. */
  default MultiLock multiLock(String... names) {
    return multiLock(List.of(names));
  }

  /** Returns a leader election. */
  Election election(String name);

  /** Returns a job whose runs the application names and starts. */
  RunOnceJob job(String name);

  /** Returns a job whose runs follow a cron expression, which the nodes validate and evaluate. */
  ScheduledJob scheduledJob(String name, String cron);

  /** Returns a group of up to 1,000 partitions, numbered from 0. */
  PartitionGroup partitionGroup(String name, int count);

  /** Returns a group of up to 1,000 named partitions. */
  PartitionGroup partitionGroup(String name, Collection<String> partitions);

  /** Like {@link #openSession(Duration)}, with a TTL of 30 seconds. */
  default HoldfastSession openSession() throws InterruptedException {
    return openSession(Duration.ofSeconds(30));
  }

  /**
   * Opens a session, which the client renews until it is closed or lost.
   *
   * @param ttl how long the session and its locks outlive a crashed process, from one second to one
   *     day
   * @throws ClusterUnavailableException after the client's {@linkplain Builder#timeout timeout}
   */
  default HoldfastSession openSession(Duration ttl) throws InterruptedException {
    return openSession(ttl, Map.of());
  }

  /**
   * Like {@link #openSession(Duration)}, and attaches {@linkplain DistributedLock#withMetadata
   * metadata} to the session, which operators can see.
   */
  HoldfastSession openSession(Duration ttl, Map<String, ?> metadata) throws InterruptedException;

  /** Returns a session that reopens after each loss, and that can keep the process in a group. */
  ReopeningSession reopeningSession();

  /**
   * Reads all holders and waiters of a lock. It reads long lists in pages, between which the lock
   * can change.
   */
  LockDetails inspect(String name) throws InterruptedException;

  /**
   * Reads all locks whose names start with the prefix, in byte order of their names. A lock exists
   * while it is held, waited for or in cooldown. The client reads one page at a time, so the result
   * is not one snapshot.
   */
  List<LockSummary> list(String prefix) throws InterruptedException;

  /** Returns a watch of one lock. */
  LockWatch watch(String name);

  /** Returns a watch of all locks whose names start with the prefix, which may be empty. */
  LockWatch watchPrefix(String prefix);

  /**
   * Opens a live view of the holders of one lock. It returns once the view has the current holders,
   * and waits for them through an outage of any length.
   *
   * @throws HoldfastException after a denial, or if the client is closed
   */
  HolderView view(String name) throws InterruptedException;

  /**
   * Like {@link #view(String)}, and passes each change to a listener, in order and in a thread of
   * its own. The first calls may precede the return of this method, so the listener also gets the
   * view, which may be ahead of the change. Its exceptions are logged.
   *
   * <p>A slow listener does not delay the view. Once it is 1,000 changes behind, the changes of
   * each holder are merged. Closing the view or the client discards the changes that it has not
   * got.
   */
  HolderView view(String name, BiConsumer<? super ViewChange, ? super HolderView> listener)
      throws InterruptedException;

  /** Like {@link #view(String)}, for all locks whose names start with the prefix. */
  HolderView viewPrefix(String prefix) throws InterruptedException;

  /** Like {@link #view(String, BiConsumer)}, for all locks whose names start with the prefix. */
  HolderView viewPrefix(String prefix, BiConsumer<? super ViewChange, ? super HolderView> listener)
      throws InterruptedException;

  /**
   * Returns whether a node of the cluster is ready, for a readiness probe. It asks the nodes for at
   * most three seconds, but returns false at once during a known outage, or if the client is
   * closed. It does not check the key.
   */
  boolean isReachable() throws InterruptedException;

  /**
   * Closes the client, regardless of interrupts. It never hands over a lock under running work.
   *
   * <ol>
   *   <li>Leaders, partitions and the work of reopening sessions are told to stop, and schedulers
   *       start no new run.
   *   <li>Scheduled runs in progress finish, within any {@linkplain ScheduledJob#withDrain drain
   *       time}. The rest of the client keeps working meanwhile, because they may need it.
   *   <li>All waits fail with the code {@code closed}, and all other work is told to stop.
   *   <li>The client waits without a limit until the work has returned, and renews its locks
   *       meanwhile. It does not wait for work that has lost its lock.
   *   <li>The client waits, for at most its {@linkplain Builder#timeout timeout}, until each {@link
   *       HeldLock} is closed, and the locks are released. It leaves any others to expire, with a
   *       warning.
   *   <li>The client ends its threads and connections.
   * </ol>
   *
   * <p>A {@link HoldfastSession} is closed once its last lock is released. If a {@link HeldLock}
   * remains in it, the whole session is left to expire. Close the session first to release that
   * lock.
   *
   * <p>In the thread of the client's own work, listeners or callbacks, this method returns at once,
   * and the steps run in the background.
   *
   * <p>Once any thread has called {@link System#exit}, the waits are limited. A run without a drain
   * time gets 15 seconds to finish, and work that is told to stop gets 15 seconds to return. Work
   * that has itself called {@code exit} is not awaited. The locks of unfinished work are not
   * released, and stay renewed until the JVM halts. A signal such as SIGTERM sets no limit.
   */
  @Override
  void close();

  /**
   * Like {@link #close}, but limits its waits. The limit is the drain time of the jobs that have
   * none, and then limits the wait for work and releases. It also applies to a close in progress.
   *
   * <p>The lock of work that still runs is then no longer renewed, so another holder can get it
   * while that work continues. End the process afterwards.
   *
   * @return true if the client is closed, and has released all its locks
   */
  @CanIgnoreReturnValue
  default boolean closeWithin(Duration limit) {
    close();
    return true;
  }

  /**
   * The settings of a client. Files may be replaced at any time. While one is missing or invalid,
   * its last valid content stays in use.
   */
  interface Builder {
    /**
     * Sets the URLs of all nodes, or of a load balancer. The default is {@code HOLDFAST_ENDPOINTS}.
     *
     * <p>An endpoint without a scheme means {@code https} if another one does, or if the client has
     * a CA file or an {@link SSLContext}. Otherwise it means {@code http}, which a client with a
     * key or extra headers accepts only on loopback.
     */
    Builder endpoints(Collection<String> urls);

    /**
     * Sets the URLs of all nodes, or of a load balancer. The default is {@code HOLDFAST_ENDPOINTS}.
     */
    default Builder endpoints(String... urls) {
      return endpoints(List.of(urls));
    }

    /** Sets an access key or a JWT. The default is {@code HOLDFAST_KEY}. */
    Builder key(String key);

    /** Reads the access key or JWT from a file. The default is {@code HOLDFAST_KEY_FILE}. */
    Builder keyFile(Path file);

    /**
     * Gets the access key or JWT before each request, so the supplier should cache it. If it fails
     * or is slow, the previous key stays in use.
     */
    Builder keySupplier(Supplier<String> supplier);

    /**
     * Trusts only the CAs in a PEM file. The default is {@code HOLDFAST_CA_FILE}, or else the JVM's
     * trust store.
     */
    Builder caFile(Path file);

    /**
     * Presents the certificates in a PEM file to a gateway. The default is {@code
     * HOLDFAST_CLIENT_CERT_FILE}, if {@code HOLDFAST_PRESENT_CLIENT_CERT} is {@code true}.
     */
    Builder clientCertFile(Path file);

    /**
     * Sets the private key of the client certificate. The default is {@code
     * HOLDFAST_CLIENT_KEY_FILE}, or else the certificate's file.
     */
    Builder clientKeyFile(Path file);

    /** Configures TLS instead of the PEM files. The client still verifies host names. */
    Builder sslContext(SSLContext context);

    /**
     * Adds a header to every request, for example for a gateway. The default is {@code
     * HOLDFAST_HEADERS} or {@code HOLDFAST_HEADERS_FILE}.
     */
    Builder header(String name, String value);

    /**
     * Sets the name under which operators see this client. The default is the host name and the
     * process ID.
     */
    Builder owner(String owner);

    /**
     * Limits how long a call is retried during an outage, and how long closing waits for releases.
     * It limits neither the wait for a lock nor the wait for work. The default is 15 seconds.
     */
    Builder timeout(Duration timeout);

    /**
     * Reports grants, releases, losses, late renewals and outages, for example to metrics. The
     * listener gets one event at a time and in order, in a background thread, so it cannot harm a
     * lease. Its exceptions are logged. If it falls 10,000 events behind, newer ones are dropped
     * with a warning.
     */
    Builder listener(Consumer<? super ClientEvent> listener);

    /**
     * Sets whether the client prefers the leader, which saves a network hop. The default is true.
     */
    Builder followLeader(boolean follow);

    /**
     * Sets whether a client that has reached a member directly also uses the other members. The
     * default is true.
     */
    Builder followMembers(boolean follow);

    /**
     * Creates a client, which connects when it is first used. Its threads get this thread's context
     * class loader.
     *
     * @throws IllegalArgumentException if a setting, a variable or a file is invalid
     */
    HoldfastClient build();
  }
}
