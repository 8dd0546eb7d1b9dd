package holdfast.internal;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs callbacks of the application one at a time and in order, without blocking their sender. */
final class Mailbox {
  private final Queue<Runnable> callbacks = new ConcurrentLinkedQueue<>();
  private final AtomicInteger size = new AtomicInteger();
  private final Threads threads;

  Mailbox(Threads threads) {
    this.threads = threads;
  }

  void post(Runnable callback) {
    callbacks.add(callback);
    if (size.getAndIncrement() == 0) {
      threads.callBack(this::runNext);
    }
  }

  private void runNext() {
    try {
      callbacks.remove().run();
    } finally {
      if (size.decrementAndGet() > 0) {
        threads.callBack(this::runNext);
      }
    }
  }
}
