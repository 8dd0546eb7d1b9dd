package holdfast.internal;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A lock-free signal that fires once. Its listeners run in the thread that fires it, so they must
 * not block.
 */
final class Cancellation {
  private final AtomicReference<@Nullable StopReason> reason = new AtomicReference<>();
  private final Registry<Consumer<StopReason>> listeners = new Registry<>();

  void cancel(StopReason why) {
    if (reason.compareAndSet(null, why)) {
      notifyListeners(why);
    }
  }

  /**
   * Waits out a full heap, because a skipped listener could leave work running without its lock.
   */
  private void notifyListeners(StopReason why) {
    Consumer<StopReason> listener = null;
    while (true) {
      try {
        if (listener != null) {
          listener.accept(why);
          listener = null;
        }
        listener = listeners.takeFirst();
        if (listener == null) {
          return;
        }
      } catch (OutOfMemoryError _) {
        LockSupport.parkNanos(EventLoop.PAUSE_AFTER_FAILURE_NANOS);
      }
    }
  }

  /** Calls the listener once, and immediately if the signal has already fired. */
  Registration onCancel(Consumer<StopReason> listener) {
    var entry = listeners.add(listener);
    StopReason why = reason.get();
    if (why != null && entry.take() != null) {
      listener.accept(why);
    }
    return entry;
  }

  /** Closes a registration when the signal fires. */
  void closeOnCancel(Registration registration) {
    onCancel(_ -> registration.close());
  }

  /** Fires whenever the parent does. The parent refers to this signal until either has fired. */
  void follow(Cancellation parent) {
    closeOnCancel(parent.onCancel(this::cancel));
  }

  @Nullable StopReason reason() {
    return reason.get();
  }

  boolean isCanceled() {
    return reason.get() != null;
  }

  void throwIfCanceled() {
    StopReason why = reason.get();
    if (why != null) {
      throw why.toException();
    }
  }

  /** Waits until the time has passed, or the signal fires. */
  void sleep(long durationMs) throws InterruptedException {
    await(new CompletableFuture<>(), durationMs);
  }

  /** Waits until the future completes, the time has passed, or the signal fires. */
  void await(CompletableFuture<?> future, long timeoutMs) throws InterruptedException {
    CompletableFuture<?> either = future.copy();
    try (var listening = onCancel(_ -> either.complete(null))) {
      Waits.await(either, timeoutMs);
    }
  }
}
