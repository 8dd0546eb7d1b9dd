package holdfast;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import java.util.function.Consumer;

/**
 * A watch of one lock, or of all locks with a prefix. A lock may have changed again when its event
 * arrives, so an event gives no permission to work.
 */
@CheckReturnValue
public interface LockWatch {
  /**
   * Resumes an earlier watch after the event with this {@linkplain WatchEvent#id ID}. By default,
   * the watch starts with a {@link WatchEvent.Reset}.
   */
  LockWatch withAfter(String eventId);

  /**
   * Sets whether the current holders and waiters follow each {@link WatchEvent.Reset}. The default
   * is true.
   */
  LockWatch withState(boolean includesState);

  /**
   * Passes the watch's errors, such as an exception of its listener, to a handler instead of the
   * log.
   */
  LockWatch withErrorHandler(Consumer<? super HoldfastException> handler);

  /**
   * Passes each event to a listener, in order and in a thread of its own. The watch uses one
   * connection, and resumes without gaps or duplicates after node failures and outages. If the
   * missed events are no longer available, it continues with a {@link WatchEvent.Reset}.
   *
   * <p>The client reads the next event only after the listener has returned, so a slow listener
   * costs no memory and delays nothing else. If the listener throws, the watch reports that and
   * continues.
   *
   * <p>A rejection, such as {@code forbidden}, ends the worker. If a key from a file or a supplier
   * stops being valid, the watch reports that once, and waits for a new key.
   */
  @CanIgnoreReturnValue
  Worker start(Consumer<? super WatchEvent> listener);
}
