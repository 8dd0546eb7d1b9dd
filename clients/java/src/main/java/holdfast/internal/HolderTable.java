package holdfast.internal;

import holdfast.LockSummary;
import holdfast.ViewedHolder;
import holdfast.WatchEvent;
import holdfast.WatchEvent.HolderEvent;
import holdfast.internal.HolderChange.HolderKey;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The state of a view: it applies the events of a watch, and queues the resulting changes. */
final class HolderTable {
  private static final Set<String> ENDS = Set.of("released", "expired", "broken");

  private static final Comparator<ViewedHolder> ORDER =
      Comparator.comparing(ViewedHolder::lockName).thenComparingLong(ViewedHolder::token);

  private record Row(
      String lockName,
      long token,
      long sequence,
      Optional<String> sessionId,
      String owner,
      String mode,
      Map<String, @Nullable Object> metadata,
      boolean isRevoked)
      implements ViewedHolder {}

  private final ChangeQueue changes;
  private Map<HolderKey, ViewedHolder> holders = new LinkedHashMap<>();

  /** From a reset until the watch has caught up, the state that will replace the holders. */
  private @Nullable Map<HolderKey, ViewedHolder> replacement;

  private volatile @Nullable List<ViewedHolder> snapshot;
  private volatile boolean isSynced;

  HolderTable(ChangeQueue changes) {
    this.changes = changes;
  }

  List<ViewedHolder> holders() {
    List<ViewedHolder> cached = snapshot;
    return cached != null ? cached : takeSnapshot();
  }

  boolean isSynced() {
    return isSynced;
  }

  synchronized void apply(WatchEvent event) {
    switch (event) {
      case WatchEvent.Reset _ -> {
        markStale();
        replacement = new LinkedHashMap<>();
      }
      case WatchEvent.Synced _ -> {
        if (replacement != null) {
          replaceAll(replacement);
          replacement = null;
        }
        setStatus(/* isNowSynced= */ true);
      }
      case HolderEvent change -> update(change);
      case WatchEvent.WaiterEvent _ -> {}
    }
  }

  synchronized void markStale() {
    setStatus(/* isNowSynced= */ false);
  }

  private synchronized List<ViewedHolder> takeSnapshot() {
    List<ViewedHolder> sorted = snapshot;
    if (sorted == null) {
      sorted = holders.values().stream().sorted(ORDER).toList();
      snapshot = sorted;
    }
    return sorted;
  }

  private void setStatus(boolean isNowSynced) {
    if (isSynced != isNowSynced) {
      isSynced = isNowSynced;
      changes.addStatus(isNowSynced);
    }
  }

  private void update(HolderEvent event) {
    if (event.holder().mode().equals("resting")) {
      return;
    }
    var key = new HolderKey(event.lockName(), event.holder().token());
    Map<HolderKey, ViewedHolder> target = replacement == null ? holders : replacement;
    ViewedHolder after = ENDS.contains(event.type()) ? null : toRow(event);
    ViewedHolder before = after == null ? target.remove(key) : target.put(key, after);
    if (replacement == null) {
      snapshot = null;
      changes.add(new HolderChange(key, before, after));
    }
  }

  /** Removals come first, so that a listener that keeps holders by lock name ends up right. */
  private void replaceAll(Map<HolderKey, ViewedHolder> current) {
    Map<HolderKey, ViewedHolder> previous = holders;
    holders = current;
    snapshot = null;
    previous.forEach((key, before) -> {
      if (!current.containsKey(key)) {
        changes.add(new HolderChange(key, before, null));
      }
    });
    current.forEach((key, after) -> changes.add(new HolderChange(key, previous.get(key), after)));
  }

  private static ViewedHolder toRow(HolderEvent event) {
    LockSummary.Holder holder = event.holder();
    return new Row(
        event.lockName(),
        holder.token(),
        holder.sequence(),
        holder.sessionId(),
        holder.owner(),
        holder.mode(),
        holder.metadata(),
        event.isRevoked());
  }
}
