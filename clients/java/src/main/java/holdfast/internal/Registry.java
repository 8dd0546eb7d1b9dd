package holdfast.internal;

import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A lock-free collection in the order of insertion, from which each value can be removed in
 * constant time. A removal only empties the value's entry, and later insertions sweep up the empty
 * entries. Skip lists in its place cost each lock about 5% more CPU time.
 */
final class Registry<T> {
  private static final int SWEEP_INTERVAL_MIN = 64;

  /** The place of one value. Closing it removes the value. */
  static final class Entry<T> implements Registration {
    private final AtomicReference<@Nullable T> value;

    private Entry(T value) {
      this.value = new AtomicReference<>(value);
    }

    /** Removes the value, and returns it to only one caller. */
    @Nullable T take() {
      return value.getAndSet(null);
    }

    @Override
    public void close() {
      value.set(null);
    }
  }

  private final Queue<Entry<T>> entries = new ConcurrentLinkedQueue<>();
  private final AtomicInteger untilSweep = new AtomicInteger(SWEEP_INTERVAL_MIN);

  Entry<T> add(T value) {
    if (untilSweep.decrementAndGet() <= 0) {
      sweep();
    }
    var entry = new Entry<>(value);
    // This comes last, so that a full heap leaves no value that nothing can remove.
    entries.add(entry);
    return entry;
  }

  /** Returns the oldest value, or null if there is none. */
  @Nullable T first() {
    for (Entry<T> entry = entries.peek(); entry != null; entry = entries.peek()) {
      T value = entry.value.get();
      if (value != null) {
        return value;
      }
      entries.remove(entry);
    }
    return null;
  }

  /** Removes the oldest value and returns it, or null if there is none. */
  @Nullable T takeFirst() {
    for (Entry<T> entry = entries.poll(); entry != null; entry = entries.poll()) {
      T value = entry.take();
      if (value != null) {
        return value;
      }
    }
    return null;
  }

  List<T> values() {
    return entries.stream().map(entry -> entry.value.get()).filter(Objects::nonNull).toList();
  }

  /** Counts the empty entries too. */
  int entryCount() {
    return entries.size();
  }

  /** The interval grows with the values, so that an insertion takes constant time on average. */
  private void sweep() {
    untilSweep.set(SWEEP_INTERVAL_MIN);
    entries.removeIf(entry -> entry.value.get() == null);
    untilSweep.addAndGet(entryCount());
  }
}
