package holdfast.internal;

import holdfast.HeldMultiLock;
import holdfast.MultiGrant;
import holdfast.MultiLock;
import java.util.List;

/** Several locks in one request. */
final class MultiLockRecipe extends LockingRecipe<MultiLock, MultiGrant, HeldMultiLock>
    implements MultiLock {
  MultiLockRecipe(Engine engine, List<String> names, Options options) {
    super(engine, names, options);
  }

  @Override
  public List<String> names() {
    return names;
  }

  @Override
  MultiLock with(Options changed) {
    return new MultiLockRecipe(engine, names, changed);
  }

  @Override
  Json acquireBody() {
    return options.toAcquireBody().put("locks", names);
  }

  @Override
  MultiGrant toGrant(Holding holding) {
    return new Handles.OfMultiGrant(holding);
  }

  @Override
  HeldMultiLock toHeld(Holding holding) {
    return new Handles.OfHeldMultiLock(holding);
  }
}
