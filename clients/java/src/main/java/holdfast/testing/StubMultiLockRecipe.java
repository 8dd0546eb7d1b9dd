package holdfast.testing;

import holdfast.Grant;
import holdfast.HeldMultiLock;
import holdfast.HoldfastException;
import holdfast.MultiGrant;
import holdfast.MultiLock;
import holdfast.internal.Metadata;
import java.util.List;
import java.util.function.Consumer;

/** A multi-lock of a {@link StubSession}. */
final class StubMultiLockRecipe extends StubLockingRecipe<MultiLock, MultiGrant, HeldMultiLock>
    implements MultiLock {
  /** The locks stop together, so the first has the signal of all. */
  private record Held(List<StubLock> locks) implements HeldMultiLock {
    @Override
    public List<Grant> grants() {
      return List.copyOf(locks);
    }

    @Override
    public boolean isActive() {
      return locks.getFirst().isActive();
    }

    @Override
    public void ensureActive() {
      locks.getFirst().ensureActive();
    }

    @Override
    public void awaitStop() throws InterruptedException {
      locks.getFirst().awaitStop();
    }

    @Override
    public void onStop(Consumer<? super HoldfastException> callback) {
      locks.getFirst().onStop(callback);
    }

    @Override
    public void close() {
      closeFrom(0);
    }

    /** Closes the remaining locks even if one throws its loss. */
    private void closeFrom(int index) {
      if (index < locks.size()) {
        try (StubLock lock = locks.get(index)) {
          closeFrom(index + 1);
        }
      }
    }
  }

  private final List<String> names;

  StubMultiLockRecipe(StubSession session, List<String> names, Metadata metadata) {
    super(session, metadata);
    this.names = names;
  }

  @Override
  public List<String> names() {
    return names;
  }

  @Override
  MultiLock with(Metadata changed) {
    return new StubMultiLockRecipe(session, names, changed);
  }

  @Override
  public HeldMultiLock acquire() {
    List<StubLock> locks =
        names.stream()
            .map(name -> session.grant(token -> new StubLock(name, token), metadata))
            .toList();
    for (StubLock lock : locks) {
      lock.stop.whenFired(why -> locks.forEach(other -> other.stop.fire(why)));
    }
    return new Held(locks);
  }

  @Override
  void release(HeldMultiLock held) {
    held.close();
  }
}
