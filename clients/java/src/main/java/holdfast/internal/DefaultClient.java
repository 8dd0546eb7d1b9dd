package holdfast.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Election;
import holdfast.HoldfastClient;
import holdfast.MultiLock;
import holdfast.PartitionGroup;
import holdfast.RunOnceJob;
import holdfast.ScheduledJob;
import java.time.Duration;
import java.util.Collection;

/** Validates names, and creates the recipes with their defaults. */
record DefaultClient(Engine engine) implements HoldfastClient {
  private static final int LOCKS_MAX = 64;
  private static final int PARTITIONS_MAX = 1000;

  @Override
  public DistributedLock mutex(String name) {
    return new LockRecipe(engine, Names.checkLock(name), Mode.EXCLUSIVE, Options.DEFAULTS);
  }

  @Override
  public DistributedLock readLock(String name) {
    return new LockRecipe(engine, Names.checkLock(name), Mode.SHARED, Options.DEFAULTS);
  }

  @Override
  public DistributedSemaphore semaphore(String name, int limit) {
    return new LockRecipe(
        engine, Names.checkLock(name), Mode.PERMITS, Options.DEFAULTS.with(Option.LIMIT, limit));
  }

  @Override
  public MultiLock multiLock(Collection<String> names) {
    return new MultiLockRecipe(engine, Names.checkList("lock", names, LOCKS_MAX), Options.DEFAULTS);
  }

  @Override
  public Election election(String name) {
    return new ElectionRecipe(
        engine, Names.checkLock(name), Candidate.metadataOf(null), Options.DEFAULTS);
  }

  @Override
  public RunOnceJob job(String name) {
    return new JobRecipe(
        engine, Names.checkLock(name), /* keepsRuns= */ false, Options.JOB_DEFAULTS);
  }

  @Override
  public ScheduledJob scheduledJob(String name, String cron) {
    Json schedule = new Json().put("cron", requireNonNull(cron));
    return new ScheduleRecipe(engine, Names.checkLock(name), schedule, Options.JOB_DEFAULTS);
  }

  @Override
  public PartitionGroup partitionGroup(String name, int count) {
    Json list =
        new Json()
            .put("count", Option.checkRange("number of partitions", count, 1, PARTITIONS_MAX));
    return new PartitionRecipe(engine, Names.checkLock(name), list, Options.PARTITION_DEFAULTS);
  }

  @Override
  public PartitionGroup partitionGroup(String name, Collection<String> partitions) {
    Json list = new Json().put("names", Names.checkList("partition", partitions, PARTITIONS_MAX));
    return new PartitionRecipe(engine, Names.checkLock(name), list, Options.PARTITION_DEFAULTS);
  }

  @Override
  public void close() {
    engine.shutdown.close();
  }

  @Override
  public boolean closeWithin(Duration limit) {
    engine.shutdown.limit(Math.min(MILLISECONDS.convert(limit), Waits.FOREVER_MS));
    return engine.shutdown.close();
  }
}
