package holdfast.internal;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Calls the application's key supplier in another thread, so that a slow or failing supplier costs
 * no lease. The key is empty until the supplier has returned one.
 */
final class SuppliedKey implements Credential<String> {
  /** Concurrent requests share a call of the supplier, until that has taken this long. */
  private static final long HUNG_AFTER_MS = 20_000;

  private record Fetch(CompletableFuture<Void> done, long beganNanos) {
    long ageMs() {
      return NANOSECONDS.toMillis(System.nanoTime() - beganNanos);
    }
  }

  private final Supplier<String> supplier;
  private final Threads threads;
  private final Log log;
  private final AtomicBoolean hasWarned = new AtomicBoolean();
  private final AtomicReference<@Nullable Fetch> latest = new AtomicReference<>();
  private volatile String key = "";

  SuppliedKey(Supplier<String> supplier, Threads threads, Log log) {
    this.supplier = supplier;
    this.threads = threads;
    this.log = log;
  }

  @Override
  public String current(long patienceMs) {
    Fetch fetch = joinOrStart();
    if (!Waits.awaitUninterruptibly(fetch.done(), patienceMs - fetch.ageMs())
        && !hasWarned.getAndSet(true)) {
      log.warn("the keySupplier is slow, so any previous key stays in use");
    }
    return key;
  }

  @Override
  public boolean canChange() {
    return true;
  }

  /** Outlasts the patience, because each retry would otherwise miss the result of a slow call. */
  @Override
  public Optional<String> reread(long patienceMs) {
    Fetch fetch = joinOrStart();
    boolean hasReturned = Waits.awaitUninterruptibly(fetch.done(), HUNG_AFTER_MS - fetch.ageMs());
    return hasReturned ? Optional.of(key) : Optional.empty();
  }

  /** Takes no lock, for which a renewal could wait behind a virtual thread without a carrier. */
  private Fetch joinOrStart() {
    while (true) {
      Fetch running = latest.get();
      if (running != null && !running.done().isDone() && running.ageMs() <= HUNG_AFTER_MS) {
        return running;
      }
      var started = new Fetch(new CompletableFuture<>(), System.nanoTime());
      if (latest.compareAndSet(running, started)) {
        start(started);
        return started;
      }
    }
  }

  private void start(Fetch fetch) {
    try {
      threads.callBack(() -> {
        try {
          fetch();
        } finally {
          fetch.done().complete(null);
        }
      });
    } catch (OutOfMemoryError e) {
      latest.compareAndSet(fetch, null); // Otherwise the requests would wait for it.
      throw e;
    }
  }

  private void fetch() {
    try {
      key = AccessKey.parse("result of keySupplier", supplier.get());
      hasWarned.set(false);
    } catch (Throwable e) {
      if (!hasWarned.getAndSet(true)) {
        log.error("the keySupplier failed, so any previous key stays in use", e);
      }
    }
  }
}
