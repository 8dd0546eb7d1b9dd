package holdfast.testing;

import holdfast.HoldfastException;
import holdfast.StopSignal;
import java.util.function.Consumer;

/** The stop signal that a stub of a lock or a session gives to its work. */
abstract class StubHolder implements StopSignal {
  /** Fires when the work must stop. Its locks may still be held. */
  final StubSignal stop = new StubSignal();

  /** Tells the work to stop, as closing the client does. */
  public void stop() {
    stop.fire(StubSignal.STOPPED);
  }

  @Override
  public boolean isActive() {
    return stop.isActive();
  }

  @Override
  public void ensureActive() {
    stop.ensureActive();
  }

  @Override
  public void awaitStop() throws InterruptedException {
    stop.awaitStop();
  }

  @Override
  public void onStop(Consumer<? super HoldfastException> callback) {
    stop.onStop(callback);
  }
}
