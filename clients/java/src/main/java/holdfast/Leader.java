package holdfast;

import java.util.Optional;

/** The leader of an {@link Election}, as other clients see it. */
public interface Leader {
  /** Returns the fencing token of the leadership term. */
  long token();

  /** Returns the leader's {@linkplain HoldfastClient.Builder#owner owner}. */
  String owner();

  /**
   * Returns the published value. Clients in other languages can publish more than strings, and such
   * a value comes as JSON text.
   */
  Optional<String> value();
}
