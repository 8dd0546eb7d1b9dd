package holdfast.internal;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Election;
import holdfast.MultiLock;
import java.util.Collection;

/** Creates the recipes that both a client and a session have. */
record LockFactory(Engine engine, Options defaults) {
  DistributedLock mutex(String name) {
    return new LockRecipe(engine, Names.checkLock(name), Mode.EXCLUSIVE, defaults);
  }

  DistributedLock readLock(String name) {
    return new LockRecipe(engine, Names.checkLock(name), Mode.SHARED, defaults);
  }

  DistributedSemaphore semaphore(String name, int limit) {
    return new LockRecipe(
        engine, Names.checkLock(name), Mode.PERMITS, defaults.with(Option.LIMIT, limit));
  }

  MultiLock multiLock(Collection<String> names) {
    return new MultiLockRecipe(engine, Names.checkMultiLock(names), defaults);
  }

  Election election(String name) {
    return new ElectionRecipe(
        engine, Names.checkLock(name), defaults.withMetadata(Metadata.EMPTY.withValue(null)));
  }
}
