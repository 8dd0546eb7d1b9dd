package holdfast;

/**
 * A multi-lock that the client renews until it is closed. It belongs to no thread, and interrupts
 * none.
 */
public interface HeldMultiLock extends MultiGrant, AutoCloseable {
  /** Releases all locks, as {@link HeldLock#close} does. */
  @Override
  void close();
}
