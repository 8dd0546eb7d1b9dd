package holdfast.testing;

import holdfast.DistributedSemaphore;
import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.internal.Metadata;
import java.util.function.BiFunction;

/** A single lock of a {@link StubSession}, in any mode. */
final class StubLockRecipe extends StubLockingRecipe<DistributedSemaphore, Grant, HeldLock>
    implements DistributedSemaphore {
  /** A grant of a read lock. */
  static class Reader extends StubLock {
    Reader(String lockName, long token) {
      super(lockName, token);
    }

    @Override
    public long writingToken() {
      throw new IllegalStateException(
          "lock \"%s\" is not exclusive, so its holders would fence each other out"
              .formatted(lockName()));
    }
  }

  /** A grant of a semaphore. */
  static final class Permit extends Reader {
    Permit(String lockName, long token) {
      super(lockName, token);
    }

    @Override
    public long readingToken() {
      return writingToken();
    }
  }

  private final String name;
  private final BiFunction<String, Long, StubLock> newGrant;

  StubLockRecipe(
      StubSession session,
      String name,
      BiFunction<String, Long, StubLock> newGrant,
      Metadata metadata) {
    super(session, metadata);
    this.name = name;
    this.newGrant = newGrant;
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public DistributedSemaphore withPermits(int permits) {
    return this;
  }

  @Override
  DistributedSemaphore with(Metadata changed) {
    return new StubLockRecipe(session, name, newGrant, changed);
  }

  @Override
  public HeldLock acquire() {
    return session.grant(token -> newGrant.apply(name, token), metadata);
  }

  @Override
  void release(HeldLock held) {
    held.close();
  }
}
