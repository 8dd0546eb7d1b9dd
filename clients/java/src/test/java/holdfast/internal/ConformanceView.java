package holdfast.internal;

import holdfast.HolderView;
import holdfast.HoldfastClient;
import holdfast.ViewChange;
import holdfast.ViewedHolder;
import java.util.function.BiConsumer;

/** Opens the view of a conformance cell, and converts its state and its changes to reports. */
final class ConformanceView {
  private ConformanceView() {}

  static HolderView open(HoldfastClient client, Json start) throws InterruptedException {
    String name = start.text("lock");
    BiConsumer<ViewChange, HolderView> listener =
        (change, _) -> ConformanceAdapter.write(start, "change", describe(change));
    return start.isTrue("prefix") ? client.viewPrefix(name, listener) : client.view(name, listener);
  }

  static Json describe(HolderView view) {
    return new Json()
        .put("synced", view.isSynced())
        .put("holders", view.holders().stream().map(ConformanceView::describe).toList());
  }

  private static Json describe(ViewChange change) {
    return switch (change) {
      case ViewChange.Added added -> describe(added.holder()).put("type", "added");
      case ViewChange.Changed changed -> describe(changed.holder()).put("type", "changed");
      case ViewChange.Removed removed -> describe(removed.holder()).put("type", "removed");
      case ViewChange.Synced _ -> new Json().put("type", "synced");
      case ViewChange.Stale _ -> new Json().put("type", "stale");
    };
  }

  private static Json describe(ViewedHolder holder) {
    return new Json()
        .put("lock", holder.lockName())
        .put("token", holder.token())
        .put("metadata", holder.metadata())
        .put("revoked", holder.isRevoked());
  }
}
