package holdfast;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The holders of a lock. They may have changed as soon as they are read, so this gives no
 * permission to work.
 */
public interface LockSummary {
  /** Returns the full name of the lock. */
  String name();

  /** Returns all holders in token order. A lock in cooldown has none. */
  List<Holder> holders();

  /** Returns the number of queued requests. */
  int queueLength();

  /** A request that holds a lock, or waits for it. */
  interface Contender {
    /** Returns the request's {@linkplain Grant#sequence sequence number}. */
    long sequence();

    /** Returns the {@linkplain HoldfastSession#id ID} of its session, if it has one. */
    Optional<String> sessionId();

    /** Returns its client's {@linkplain HoldfastClient.Builder#owner owner}. */
    String owner();

    /** Returns {@code exclusive}, {@code shared} or {@code permits}. */
    String mode();
  }

  /** A request that holds a lock. */
  interface Holder extends Contender {
    /** Returns the fencing token of its grant. */
    long token();

    /**
     * Returns its {@linkplain DistributedLock#withMetadata metadata}, which may be empty. A number
     * is a {@link Long} if it is whole, and otherwise a {@link Double}.
     */
    Map<String, @Nullable Object> metadata();
  }
}
