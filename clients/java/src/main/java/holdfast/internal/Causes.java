package holdfast.internal;

import java.util.Objects;
import java.util.stream.Stream;

/** The chain of an exception and its causes. */
final class Causes {
  /** The chain can be circular. */
  private static final int LENGTH_MAX = 32;

  private Causes() {}

  static Stream<Throwable> of(Throwable thrown) {
    return Stream.iterate(thrown, Objects::nonNull, Throwable::getCause).limit(LENGTH_MAX);
  }
}
