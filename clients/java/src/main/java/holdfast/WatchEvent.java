package holdfast;

import java.util.Optional;

/** An event of a {@link LockWatch}. Later releases may add types. */
public sealed interface WatchEvent {
  /**
   * Returns the position for {@link LockWatch#withAfter}, which is valid at every node. It is empty
   * from a {@link Reset} until {@link Synced}.
   */
  Optional<String> id();

  /** Returns the name of the event in the manual, such as {@code granted} or {@code reset}. */
  String type();

  /** Events may have been missed, so discard your state. The current state follows. */
  record Reset(Optional<String> id) implements WatchEvent {
    @Override
    public String type() {
      return "reset";
    }
  }

  /** The watch has caught up after a {@link Reset}. */
  record Synced(Optional<String> id) implements WatchEvent {
    @Override
    public String type() {
      return "synced";
    }
  }

  /**
   * An event about a holder, or about a cooldown, whose holder has the mode {@code resting}.
   *
   * @param type {@code held}, {@code granted}, {@code changed}, {@code revoked}, {@code released},
   *     {@code expired}, {@code broken}, {@code resting} or {@code rested}
   * @param queueLength the number of waiters after the event
   * @param isRevoked whether the grant is revoked, which lasts until the holder has stopped
   * @param endedBy how the grant has ended, if it has
   * @param reason the reason that was given for revoking or breaking the lock
   */
  record HolderEvent(
      Optional<String> id,
      String type,
      String lockName,
      int queueLength,
      LockSummary.Holder holder,
      boolean isRevoked,
      Optional<String> endedBy,
      Optional<String> reason)
      implements WatchEvent {}

  /**
   * An event about a request in a lock's queue.
   *
   * @param type {@code waiting}, {@code queued} or {@code left}
   * @param queueLength the number of waiters after the event
   */
  record WaiterEvent(
      Optional<String> id,
      String type,
      String lockName,
      int queueLength,
      LockSummary.Contender waiter)
      implements WatchEvent {}
}
