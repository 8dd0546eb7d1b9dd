package holdfast;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.function.Consumer;

/**
 * Says when work must stop: its lock is lost or released, its partition moves, or its worker,
 * session or client closes. The signal is final.
 *
 * <p>When the signal reports a stop, {@link Work} already has its interrupt. The work can therefore
 * call {@link Thread#interrupted}, and then clean up undisturbed.
 */
public interface StopSignal {
  /**
   * Returns whether the work may continue. It reads the clock and sends no request, so it is cheap,
   * and correct after a pause.
   */
  @CheckReturnValue
  boolean isActive();

  /**
   * Throws unless the work may continue.
   *
   * @throws LockLostException if the lock is lost, or may be
   * @throws SessionLostException if this is a session that is lost
   * @throws HoldfastException with the code {@code closed}, {@code moved} or {@code released}
   */
  void ensureActive();

  /**
   * Waits until the work must stop.
   *
   * @throws InterruptedException if the thread is interrupted first, which the client does to
   *     {@link Work} that must stop
   */
  void awaitStop() throws InterruptedException;

  /**
   * Calls back once with the reason why the work must stop, even if that has already happened, but
   * not for a release. The callback runs in a thread of the client, where it may block. Its
   * exceptions are logged. A release does not wait for it.
   */
  void onStop(Consumer<? super HoldfastException> callback);
}
