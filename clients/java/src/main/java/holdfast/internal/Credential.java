package holdfast.internal;

import java.util.Optional;

/** The source of a value that requests carry, and that may be rotated while the client runs. */
interface Credential<T> {
  /** Returns the current value, or the previous one if that takes too long. */
  T current(long patienceMs);

  /** Returns the current value after a denial, or nothing if it is still being read. */
  default Optional<T> reread(long patienceMs) {
    return Optional.of(current(patienceMs));
  }

  /** Returns whether the value comes from a file or a supplier, so that a denial may not last. */
  default boolean canChange() {
    return false;
  }
}
