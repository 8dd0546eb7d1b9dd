package holdfast;

/** The cluster's permission to hold a lock. */
public interface Grant extends StopSignal {
  /** Returns the name of the lock, which is also the resource name for a guard. */
  String lockName();

  /** Returns the token that identifies this grant. It increases with every grant. */
  long token();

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
