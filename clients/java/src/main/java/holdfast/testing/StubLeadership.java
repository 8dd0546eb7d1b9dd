package holdfast.testing;

import holdfast.Leadership;
import java.util.List;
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
    values.add(value);
  }
}
