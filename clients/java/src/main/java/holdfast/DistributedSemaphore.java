package holdfast;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;

/** A lock that several holders share, each with some of its permits. */
@CheckReturnValue
public interface DistributedSemaphore extends DistributedLock {
  /** Sets how many permits to acquire. The default is 1. */
  DistributedSemaphore withPermits(int permits);

  @Override
  DistributedSemaphore withTtl(Duration ttl);

  @Override
  DistributedSemaphore withMaxHold(Duration maxHold);

  @Override
  DistributedSemaphore withLockDelay(Duration delay);

  @Override
  DistributedSemaphore withMinHold(Duration minHold);

  @Override
  DistributedSemaphore withMaxWait(Duration maxWait);

  @Override
  DistributedSemaphore withMetadata(Map<String, ?> metadata);

  @Override
  DistributedSemaphore withQueueListener(Consumer<? super QueuePosition> listener);
}
