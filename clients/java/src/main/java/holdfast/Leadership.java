package holdfast;

/** One leadership term in an {@link Election}. */
public interface Leadership extends Grant {
  /**
   * Replaces the value that this leader publishes, for the rest of its term. The other fields of
   * its {@linkplain #setMetadata metadata} stay as they are.
   */
  void proclaim(String value) throws InterruptedException;
}
