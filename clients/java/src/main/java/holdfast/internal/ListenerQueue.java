package holdfast.internal;

import static java.util.Objects.requireNonNull;

import holdfast.ClientEvent;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Passes events to the application's listener, which may be slow or fail. All events go through the
 * event loop, so one that the loop publishes about a held lock precedes that lock's release.
 */
final class ListenerQueue {
  static final int EVENTS_MAX = 10_000;
  private static final long FLUSH_TIMEOUT_MS = 1000;

  private final @Nullable Consumer<? super ClientEvent> listener;
  private final EventLoop loop;
  private final Log log;
  private final Mailbox mailbox;
  private final AtomicInteger queued = new AtomicInteger();

  /** Only the event loop uses this. */
  private boolean isOverflowing;

  /** Only the mailbox uses this. */
  private boolean isFailing;

  ListenerQueue(@Nullable Consumer<? super ClientEvent> listener, Threads threads, Log log) {
    this.listener = listener;
    this.log = log;
    loop = threads.loop();
    mailbox = new Mailbox(threads);
  }

  boolean hasListener() {
    return listener != null;
  }

  void publish(ClientEvent event) {
    if (hasListener()) {
      loop.execute(() -> publishNow(event));
    }
  }

  /** Publishes from the event loop, ahead of the events that other threads are publishing. */
  void publishNow(ClientEvent event) {
    if (queued.get() == 0) {
      isOverflowing = false;
    }
    if (queued.get() < EVENTS_MAX) {
      mailbox.post(() -> deliver(event));
      queued.incrementAndGet();
    } else if (!isOverflowing) {
      isOverflowing = true;
      log.warn("the listener is 10,000 events behind, so newer ones are dropped: make it faster");
    }
  }

  /** Briefly waits for the events so far, because the JVM may be about to exit. */
  void flush() {
    if (hasListener()) {
      var flushed = new CompletableFuture<Void>();
      loop.execute(() -> mailbox.post(() -> flushed.complete(null)));
      Waits.awaitUninterruptibly(flushed, FLUSH_TIMEOUT_MS);
    }
  }

  private void deliver(ClientEvent event) {
    try {
      requireNonNull(listener).accept(event);
      isFailing = false;
    } catch (Throwable e) {
      if (!isFailing) {
        log.error("the listener failed on " + event, e);
      }
      isFailing = true;
    } finally {
      queued.decrementAndGet();
    }
  }
}
