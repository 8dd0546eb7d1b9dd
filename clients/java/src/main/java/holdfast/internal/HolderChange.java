package holdfast.internal;

import holdfast.ViewChange;
import holdfast.ViewedHolder;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Two states of one holder in a view. Null means that it is not listed. */
record HolderChange(HolderKey key, @Nullable ViewedHolder before, @Nullable ViewedHolder after) {
  record HolderKey(String lockName, long token) {}

  /** Returns the combined effect of this change and a later one. */
  HolderChange then(HolderChange later) {
    return new HolderChange(key, before, later.after);
  }

  boolean isRemoval() {
    return after == null;
  }

  /** Returns what a listener is told, which is nothing unless the states really differ. */
  Optional<ViewChange> toViewChange() {
    if (before == null) {
      return Optional.ofNullable(after).map(ViewChange.Added::new);
    }
    if (after == null) {
      return Optional.of(new ViewChange.Removed(before));
    }
    boolean isSame =
        before.isRevoked() == after.isRevoked() && before.metadata().equals(after.metadata());
    return isSame ? Optional.empty() : Optional.of(new ViewChange.Changed(after));
  }
}
