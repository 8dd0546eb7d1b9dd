package holdfast.internal;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Election;
import holdfast.HolderView;
import holdfast.HoldfastClient;
import holdfast.HoldfastSession;
import holdfast.LockDetails;
import holdfast.LockSummary;
import holdfast.LockWatch;
import holdfast.MultiLock;
import holdfast.PartitionGroup;
import holdfast.ReopeningSession;
import holdfast.RunOnceJob;
import holdfast.ScheduledJob;
import holdfast.ViewChange;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/** Validates names, and creates the recipes with their defaults. */
record DefaultClient(Engine engine) implements HoldfastClient {
  private static final int PARTITIONS_MAX = 1000;

  private LockFactory locks() {
    return new LockFactory(engine, Options.DEFAULTS);
  }

  private LockReader reader() {
    return new LockReader(request -> engine.call(request, engine.closing).body());
  }

  @Override
  public DistributedLock mutex(String name) {
    return locks().mutex(name);
  }

  @Override
  public DistributedLock readLock(String name) {
    return locks().readLock(name);
  }

  @Override
  public DistributedSemaphore semaphore(String name, int limit) {
    return locks().semaphore(name, limit);
  }

  @Override
  public MultiLock multiLock(Collection<String> names) {
    return locks().multiLock(names);
  }

  @Override
  public Election election(String name) {
    return locks().election(name);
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
  public HoldfastSession openSession(Duration ttl, Map<String, ?> metadata)
      throws InterruptedException {
    Options options = Options.DEFAULTS.with(Option.TTL, ttl);
    return new DefaultSession(
        SessionKeeper.open(
            engine, metadata.isEmpty() ? options : options.withMetadata(Metadata.of(metadata))));
  }

  @Override
  public ReopeningSession reopeningSession() {
    return new ReopeningRecipe(engine, /* member= */ null, Options.DEFAULTS);
  }

  @Override
  public LockDetails inspect(String name) throws InterruptedException {
    return reader().inspect(Names.checkLock(name));
  }

  @Override
  public List<LockSummary> list(String prefix) throws InterruptedException {
    return reader().list(prefix);
  }

  @Override
  public LockWatch watch(String name) {
    return new WatchRecipe(engine, Watcher.Query.ofLock(name));
  }

  @Override
  public LockWatch watchPrefix(String prefix) {
    return new WatchRecipe(engine, Watcher.Query.ofPrefix(prefix));
  }

  @Override
  public HolderView view(String name) throws InterruptedException {
    return DefaultView.open(engine, Watcher.Query.ofLock(name), /* listener= */ null);
  }

  @Override
  public HolderView view(String name, BiConsumer<? super ViewChange, ? super HolderView> listener)
      throws InterruptedException {
    return DefaultView.open(engine, Watcher.Query.ofLock(name), requireNonNull(listener));
  }

  @Override
  public HolderView viewPrefix(String prefix) throws InterruptedException {
    return DefaultView.open(engine, Watcher.Query.ofPrefix(prefix), /* listener= */ null);
  }

  @Override
  public HolderView viewPrefix(
      String prefix, BiConsumer<? super ViewChange, ? super HolderView> listener)
      throws InterruptedException {
    return DefaultView.open(engine, Watcher.Query.ofPrefix(prefix), requireNonNull(listener));
  }

  @Override
  public boolean isReachable() throws InterruptedException {
    return engine.transport.monitor.reachability.ask(engine.closing);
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
