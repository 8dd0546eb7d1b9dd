package holdfast;

/** A holder in a {@link HolderView}, which its lock name and token identify. */
public interface ViewedHolder extends LockSummary.Holder {
  /** Returns the full name of the lock. */
  String lockName();

  /** Returns whether the grant is revoked, which lasts until the holder has stopped. */
  boolean isRevoked();
}
