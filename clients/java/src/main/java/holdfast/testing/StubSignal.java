package holdfast.testing;

import holdfast.HoldfastException;
import holdfast.LeaseLostException;
import holdfast.StopSignal;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The stop signal of a stub. Each use of its reason creates a new exception, as in the client. */
final class StubSignal implements StopSignal {
  static final Supplier<HoldfastException> STOPPED =
      () -> new HoldfastException("closed", "the test has stopped the work");
  static final Supplier<HoldfastException> RELEASED =
      () -> new HoldfastException("released", "the lock is released");

  private final CompletableFuture<Supplier<HoldfastException>> reason = new CompletableFuture<>();
  private final CountDownLatch stopped = new CountDownLatch(1);
  private final Queue<Consumer<? super HoldfastException>> callbacks =
      new ConcurrentLinkedQueue<>();

  /** Only the first reason counts. */
  void fire(Supplier<HoldfastException> why) {
    reason.complete(why);
    stopped.countDown();
    runCallbacks();
  }

  /** Passes the reason on when the signal fires, before any callback of the application runs. */
  void whenFired(Consumer<Supplier<HoldfastException>> follower) {
    var _ = reason.thenAccept(follower);
  }

  void throwIfLost() {
    if (reason.isDone() && reason.join().get() instanceof LeaseLostException lost) {
      throw lost;
    }
  }

  @Override
  public boolean isActive() {
    return !reason.isDone();
  }

  @Override
  public void ensureActive() {
    if (reason.isDone()) {
      throw reason.join().get();
    }
  }

  @Override
  public void awaitStop() throws InterruptedException {
    stopped.await();
  }

  @Override
  public void onStop(Consumer<? super HoldfastException> callback) {
    callbacks.add(callback);
    if (reason.isDone()) {
      runCallbacks();
    }
  }

  private void runCallbacks() {
    HoldfastException why = reason.join().get();
    for (var callback = callbacks.poll(); callback != null; callback = callbacks.poll()) {
      if (!why.code().equals("released")) {
        callback.accept(why);
      }
    }
  }
}
