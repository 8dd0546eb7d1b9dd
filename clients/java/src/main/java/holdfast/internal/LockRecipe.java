package holdfast.internal;

import holdfast.DistributedSemaphore;
import holdfast.Grant;
import holdfast.HeldLock;
import java.util.List;

/** A single lock in any mode. Only a semaphore is exposed with {@code withPermits}. */
final class LockRecipe extends LockingRecipe<DistributedSemaphore, Grant, HeldLock>
    implements DistributedSemaphore {
  private final Mode mode;

  LockRecipe(Engine engine, String name, Mode mode, Options options) {
    super(engine, List.of(name), options);
    this.mode = mode;
  }

  @Override
  public String name() {
    return names.getFirst();
  }

  @Override
  public DistributedSemaphore withPermits(int permits) {
    Option.checkRange("number of permits", (long) permits, 1L, options.get(Option.LIMIT));
    return with(options.with(Option.PERMITS, permits));
  }

  @Override
  DistributedSemaphore with(Options changed) {
    return new LockRecipe(engine, name(), mode, changed);
  }

  @Override
  Json acquireBody() {
    Json body = options.toAcquireBody();
    return mode == Mode.SHARED ? body.put("mode", "shared") : body;
  }

  @Override
  Grant toGrant(Holding holding) {
    return new Handles.OfGrant(holding);
  }

  @Override
  HeldLock toHeld(Holding holding) {
    return new Handles.OfHeldLock(holding);
  }
}
