package holdfast;

import java.util.Map;

/** The cluster's permission to hold a lock. */
public interface Grant extends StopSignal {
  /** Returns the name of the lock, which is also the resource name for a guard. */
  String lockName();

  /** Returns the token that identifies this grant. It increases with every grant. */
  long token();

  /**
   * Returns the sequence number of the request, which the cluster assigned when it arrived. A lock
   * serves its waiters in that order. It is 0 for a partition or a stub. Never use it for fencing,
   * because a multi-lock can be overtaken by a later request.
   */
  default long sequence() {
    return 0;
  }

  /**
   * Returns the fencing token for a guarded write, which equals {@link #token}.
   *
   * @throws IllegalStateException for a read lock or a semaphore, whose holders would fence each
   *     other out
   */
  long writingToken();

  /**
   * Returns the fencing token for a guarded read, which is the same for all concurrent readers.
   *
   * @throws IllegalStateException for a semaphore
   */
  long readingToken();

  /**
   * Replaces the whole {@linkplain DistributedLock#withMetadata metadata} of this grant, for
   * example to announce that the holder is ready or draining. Of concurrent calls, the last one
   * prevails. A {@link Leadership} keeps its value, unless the metadata has a field {@code value}.
   *
   * <p>It works for as long as the lock is held, even if the work was told to stop and its
   * interrupt is pending. A revoked lock is held until its holder has stopped, or until its
   * deadline.
   *
   * @throws IllegalArgumentException if the metadata is invalid or too large
   * @throws LockLostException if the lock is lost
   * @throws HoldfastException with the code {@code released} after the release
   * @throws ClusterUnavailableException after the client's timeout
   */
  void setMetadata(Map<String, ?> metadata) throws InterruptedException;
}
