package holdfast;

/**
 * A lock that the client renews until it is closed. It belongs to no thread, and interrupts none.
 */
public interface HeldLock extends Grant, AutoCloseable {
  /**
   * Releases the lock, regardless of interrupts. During an outage, it waits for at most the
   * client's timeout, and the release continues in the background. Further calls do nothing.
   *
   * @throws LockLostException if the lock was lost before this call
   */
  @Override
  void close();
}
