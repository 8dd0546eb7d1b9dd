package holdfast.internal;

import holdfast.ViewChange;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import org.jspecify.annotations.Nullable;

/**
 * The changes of a view that its listener has not got yet. Once the listener is far behind, the
 * changes of each holder are merged, so the queue grows only with the number of holders.
 */
final class ChangeQueue {
  static final int UNMERGED_MAX = 1000;

  /** A change of a holder has the states from which it was derived. */
  private record Entry(ViewChange change, @Nullable HolderChange states) {}

  private final Queue<Entry> entries = new ArrayDeque<>();

  /**
   * It is at least twice the size after the last merge, so a change takes constant time on average.
   */
  private int limit = UNMERGED_MAX;

  private boolean isFinished;

  /** Ignores a change that makes no difference. */
  synchronized void add(HolderChange states) {
    append(states);
    noteAddition();
  }

  synchronized void addStatus(boolean isSynced) {
    appendStatus(isSynced);
    noteAddition();
  }

  /** Accepts no further changes. */
  synchronized void finish() {
    isFinished = true;
    notifyAll();
  }

  /** Accepts no further changes, and forgets those that are waiting. */
  synchronized void discard() {
    entries.clear();
    finish();
  }

  synchronized boolean isExhausted() {
    return isFinished && entries.isEmpty();
  }

  /** Waits for the next change. Returns null after the last one. */
  synchronized @Nullable ViewChange take() throws InterruptedException {
    while (entries.isEmpty() && !isFinished) {
      limit = UNMERGED_MAX;
      wait();
    }
    Entry next = entries.poll();
    return next == null ? null : next.change;
  }

  private void append(HolderChange states) {
    states.toViewChange().ifPresent(change -> append(new Entry(change, states)));
  }

  private void appendStatus(boolean isSynced) {
    append(new Entry(isSynced ? new ViewChange.Synced() : new ViewChange.Stale(), null));
  }

  private void append(Entry entry) {
    if (!isFinished) {
      entries.add(entry);
    }
  }

  private synchronized void noteAddition() {
    if (entries.size() > limit) {
      merge();
      limit = Math.max(UNMERGED_MAX, 2 * entries.size());
    }
    notifyAll();
  }

  /**
   * Removals come first, so that a listener that keeps holders by lock name ends up right. The
   * statuses shrink to at most three, which still alternate, and {@code Synced} follows the
   * changes.
   */
  private void merge() {
    Map<HolderChange.HolderKey, HolderChange> merged = new LinkedHashMap<>();
    List<Boolean> statuses = new ArrayList<>();
    for (Entry entry : entries) {
      if (entry.states == null) {
        statuses.add(entry.change instanceof ViewChange.Synced);
      } else {
        merged.merge(entry.states.key(), entry.states, HolderChange::then);
      }
    }
    entries.clear();
    if (!statuses.isEmpty() && !statuses.getFirst()) {
      appendStatus(/* isSynced= */ false);
    }
    merged.values().stream().filter(HolderChange::isRemoval).forEach(this::append);
    merged.values().stream().filter(states -> !states.isRemoval()).forEach(this::append);
    if (statuses.contains(true)) {
      appendStatus(/* isSynced= */ true);
      if (!statuses.getLast()) {
        appendStatus(/* isSynced= */ false);
      }
    }
  }
}
