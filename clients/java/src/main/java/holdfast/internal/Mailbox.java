package holdfast.internal;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;

/** Runs callbacks of the application one at a time and in order, without blocking their sender. */
final class Mailbox {
  private final Queue<Runnable> callbacks = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isBusy = new AtomicBoolean();
  private final Runnable dispatch = this::dispatch;
  private final Threads threads;

  Mailbox(Threads threads) {
    this.threads = threads;
  }

  void post(Runnable callback) {
    callbacks.add(callback);
    dispatch();
  }

  private void dispatch() {
    if (callbacks.isEmpty() || isBusy.getAndSet(true)) {
      return;
    }
    try {
      threads.callBack(this::runNext);
    } catch (OutOfMemoryError e) {
      // Otherwise, no later callback would ever run.
      isBusy.set(false);
      throw e;
    }
  }

  private void runNext() {
    try {
      Runnable callback = callbacks.poll();
      if (callback != null) {
        callback.run();
      }
    } finally {
      isBusy.set(false);
      Waits.repeatWhileHeapIsFull(dispatch);
    }
  }
}
