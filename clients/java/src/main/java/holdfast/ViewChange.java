package holdfast;

/**
 * A change of a {@link HolderView}. A listener first gets {@link Added} for each holder, and then
 * {@link Synced}. Later releases may add types.
 */
public sealed interface ViewChange {
  /** A holder has got its lock. */
  record Added(ViewedHolder holder) implements ViewChange {}

  /** A holder has other metadata, or its grant was revoked. */
  record Changed(ViewedHolder holder) implements ViewChange {}

  /** A grant has ended. The holder is as the listener last saw it. */
  record Removed(ViewedHolder holder) implements ViewChange {}

  /** The view has caught up. This alternates with {@link Stale}. */
  record Synced() implements ViewChange {}

  /** The view may be missing changes, and keeps its holders until it has caught up. */
  record Stale() implements ViewChange {}
}
