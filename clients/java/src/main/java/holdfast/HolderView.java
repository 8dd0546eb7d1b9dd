package holdfast;

import java.util.List;

/**
 * A live copy of the holders of one lock, or of all locks with a prefix, such as the members of a
 * group. It reads one {@linkplain LockWatch watch} in the background, and hides its resets and
 * resumptions. Like a watch, it keeps the JVM alive until it or its client is closed, and a denial
 * ends it.
 *
 * <p>A listed holder may already have stopped, so a view gives no permission to work.
 */
public interface HolderView extends Worker {
  /**
   * Returns an immutable snapshot, ordered by lock name and then by token. It sends no request, and
   * is cached until the next change. During an outage, and after the view has ended, it is the last
   * known state.
   */
  List<ViewedHolder> holders();

  /**
   * Returns whether the view is up to date, as far as the client knows. It is false from an
   * interruption of the watch until the view has caught up, and after the view has ended.
   */
  boolean isSynced();
}
