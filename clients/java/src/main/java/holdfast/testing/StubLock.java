package holdfast.testing;

import holdfast.internal.Metadata;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

import holdfast.HeldLock;
import holdfast.HoldfastException;
import holdfast.LockLostException;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * An exclusive lock that is held until the test ends it. It interrupts no thread, and runs
 * callbacks in the thread that stops it.
 */
public class StubLock implements HeldLock {
  private final String lockName;
  private final long token;
  private final CompletableFuture<Supplier<HoldfastException>> reason = new CompletableFuture<>();
  private final CountDownLatch stopped = new CountDownLatch(1);
  private final Queue<Consumer<? super HoldfastException>> callbacks =
      new ConcurrentLinkedQueue<>();
  private final AtomicBoolean isClosed = new AtomicBoolean();
  private final AtomicReference<Metadata> metadata = new AtomicReference<>(Metadata.EMPTY);

  /** Creates a held lock. */
  public StubLock(String lockName, long token) {
    this.lockName = lockName;
    this.token = token;
  }

  /** Tells the work to stop, as a revocation does. */
  public void lose() {
    signal(() -> new LockLostException(lockName, "revoked", "the test has revoked it"));
  }

  /** Tells the work to stop, as closing the client does. */
  public void stop() {
    signal(() -> new HoldfastException("closed", "the test has stopped the work"));
  }

  /** Returns whether {@link #close} was called. */
  public boolean isClosed() {
    return isClosed.get();
  }

  /** Returns the latest metadata, as other clients would read it. */
  public Map<String, @Nullable Object> metadata() {
    return metadata.get().toMap();
  }

  @Override
  public String lockName() {
    return lockName;
  }

  @Override
  public long token() {
    return token;
  }

  @Override
  public long writingToken() {
    return token;
  }

  @Override
  public long readingToken() {
    return token;
  }

  @Override
  public void setMetadata(Map<String, ?> fields) {
    changeMetadata(_ -> Metadata.of(fields));
  }

  void changeMetadata(UnaryOperator<Metadata> change) {
    metadata.updateAndGet(change);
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

  @Override
  public void close() {
    signal(() -> new HoldfastException("released", "the lock is released"));
    if (!isClosed.getAndSet(true) && reason.join().get() instanceof LockLostException lost) {
      throw lost;
    }
  }

  private void signal(Supplier<HoldfastException> why) {
    reason.complete(why);
    stopped.countDown();
    runCallbacks();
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
