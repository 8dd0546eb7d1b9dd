package holdfast.internal;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A value that is parsed from files whenever their content changes. While they are missing or
 * invalid, the last valid value stays in use. One thread reads at a time, so a read that hangs
 * blocks only that thread.
 */
final class Reloader<T> implements Supplier<T>, Credential<T> {
  /** How long a read may take before other threads continue with the previous value. */
  private static final long PATIENCE_MS = 250;

  private static final long HUNG_AFTER_MS = 1000;

  interface Parser<T> {
    /** Throws {@link IllegalArgumentException} for invalid content. */
    T parse(List<String> texts);
  }

  private final List<SettingFile> files;
  private final Parser<T> parser;
  private final Log log;
  private final Lock reading = new ReentrantLock();
  private final AtomicBoolean hasWarnedOfHang = new AtomicBoolean();
  private volatile @Nullable Long readBeganNanos;
  private volatile T value;
  private List<String> texts;
  private String lastWarning = "";

  Reloader(List<SettingFile> files, Log log, Parser<T> parser) {
    this.files = files;
    this.parser = parser;
    this.log = log;
    texts = read();
    value = parser.parse(texts);
  }

  @Override
  public T get() {
    return reread(PATIENCE_MS - readAgeMs()).orElse(value);
  }

  @Override
  public T current(long patienceMs) {
    return get();
  }

  @Override
  public boolean canChange() {
    return true;
  }

  /** Reads the files, unless the read of another thread outlasts the patience. */
  @Override
  public Optional<T> reread(long patienceMs) {
    if (awaitTurn(patienceMs)) {
      try {
        readBeganNanos = System.nanoTime();
        reload();
        return Optional.of(value);
      } finally {
        readBeganNanos = null;
        hasWarnedOfHang.set(false);
        reading.unlock();
      }
    }
    if (readAgeMs() >= HUNG_AFTER_MS && !hasWarnedOfHang.getAndSet(true)) {
      log.warn(
          "a read of "
              + files.getFirst().setting
              + " hangs, so its previous content stays in use: keep the file on a local disk");
    }
    return Optional.empty();
  }

  private boolean awaitTurn(long patienceMs) {
    try {
      return reading.tryLock(patienceMs, MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private long readAgeMs() {
    Long began = readBeganNanos;
    return began == null ? 0 : NANOSECONDS.toMillis(System.nanoTime() - began);
  }

  private void reload() {
    try {
      List<String> current = read();
      if (!current.equals(texts)) {
        value = parser.parse(current);
        texts = current;
      }
      lastWarning = "";
    } catch (IllegalArgumentException e) {
      String warning = e.getMessage() + "; its previous content stays in use";
      if (!warning.equals(lastWarning)) {
        log.warn(warning);
      }
      lastWarning = warning;
    }
  }

  private List<String> read() {
    return files.stream().map(SettingFile::read).toList();
  }
}
