package holdfast;

import java.util.List;

/**
 * The grants of a {@link MultiLock}, each with its own fencing token. They share one stop signal.
 */
public interface MultiGrant extends StopSignal {
  /** Returns the grants in the order of {@link MultiLock#names}. */
  List<Grant> grants();

  /** Returns the {@linkplain Grant#sequence sequence number} that all the grants have. */
  default long sequence() {
    return grants().getFirst().sequence();
  }

  /** Returns the grant of one of the locks. */
  default Grant grant(String lockName) {
    return grants().stream()
        .filter(grant -> grant.lockName().equals(lockName))
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("the multi-lock has no lock " + lockName));
  }
}
