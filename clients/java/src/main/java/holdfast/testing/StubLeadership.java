package holdfast.testing;

import static java.util.Objects.requireNonNull;

import holdfast.Leadership;
import holdfast.internal.Metadata;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;

/** A leadership term. */
public final class StubLeadership extends StubLock implements Leadership {
  private final List<String> values = new CopyOnWriteArrayList<>();

  /** Creates a current term. */
  public StubLeadership(String electionName, long token) {
    super(electionName, token);
  }

  /** Returns the values that were passed to {@link #proclaim}. */
  public List<String> proclaimedValues() {
    return List.copyOf(values);
  }

  @Override
  public void proclaim(String value) {
    requireNonNull(value);
    changeMetadata(latest -> latest.withValue(value));
    values.add(value);
  }

  @Override
  public void setMetadata(Map<String, ?> fields) {
    changeMetadata(Metadata.of(fields)::keepingValueOf);
  }
}
