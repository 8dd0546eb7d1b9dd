package holdfast;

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
}
